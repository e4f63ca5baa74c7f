//! English names of countries (ISO 3166-1) and languages (ISO 639).

/// Each code with its name, separated by `|`.
const COUNTRIES: &str = "\
    AD Andorra|AE United Arab Emirates|AF Afghanistan|AG Antigua & Barbuda|AI Anguilla|AL Albania|AM Armenia|\
    AO Angola|AQ Antarctica|AR Argentina|AS American Samoa|AT Austria|AU Australia|AW Aruba|AX Åland Islands|\
    AZ Azerbaijan|BA Bosnia & Herzegovina|BB Barbados|BD Bangladesh|BE Belgium|BF Burkina Faso|BG Bulgaria|\
    BH Bahrain|BI Burundi|BJ Benin|BL St Barthélemy|BM Bermuda|BN Brunei|BO Bolivia|BQ Caribbean Netherlands|\
    BR Brazil|BS Bahamas|BT Bhutan|BV Bouvet Island|BW Botswana|BY Belarus|BZ Belize|CA Canada|CC Cocos Islands|\
    CD Congo (Kinshasa)|CF Central African Republic|CG Congo (Brazzaville)|CH Switzerland|CI Côte d’Ivoire|\
    CK Cook Islands|CL Chile|CM Cameroon|CN China|CO Colombia|CR Costa Rica|CU Cuba|CV Cape Verde|CW Curaçao|\
    CX Christmas Island|CY Cyprus|CZ Czechia|DE Germany|DJ Djibouti|DK Denmark|DM Dominica|DO Dominican Republic|\
    DZ Algeria|EC Ecuador|EE Estonia|EG Egypt|EH Western Sahara|ER Eritrea|ES Spain|ET Ethiopia|FI Finland|\
    FJ Fiji|FK Falkland Islands|FM Micronesia|FO Faroe Islands|FR France|GA Gabon|GB United Kingdom|GD Grenada|\
    GE Georgia|GF French Guiana|GG Guernsey|GH Ghana|GI Gibraltar|GL Greenland|GM Gambia|GN Guinea|GP Guadeloupe|\
    GQ Equatorial Guinea|GR Greece|GS South Georgia|GT Guatemala|GU Guam|GW Guinea-Bissau|GY Guyana|HK Hong Kong|\
    HM Heard & McDonald Islands|HN Honduras|HR Croatia|HT Haiti|HU Hungary|ID Indonesia|IE Ireland|IL Israel|\
    IM Isle of Man|IN India|IO British Indian Ocean Territory|IQ Iraq|IR Iran|IS Iceland|IT Italy|JE Jersey|\
    JM Jamaica|JO Jordan|JP Japan|KE Kenya|KG Kyrgyzstan|KH Cambodia|KI Kiribati|KM Comoros|KN St Kitts & Nevis|\
    KP North Korea|KR South Korea|KW Kuwait|KY Cayman Islands|KZ Kazakhstan|LA Laos|LB Lebanon|LC St Lucia|\
    LI Liechtenstein|LK Sri Lanka|LR Liberia|LS Lesotho|LT Lithuania|LU Luxembourg|LV Latvia|LY Libya|MA Morocco|\
    MC Monaco|MD Moldova|ME Montenegro|MF St Martin|MG Madagascar|MH Marshall Islands|MK North Macedonia|ML Mali|\
    MM Myanmar|MN Mongolia|MO Macao|MP Northern Mariana Islands|MQ Martinique|MR Mauritania|MS Montserrat|\
    MT Malta|MU Mauritius|MV Maldives|MW Malawi|MX Mexico|MY Malaysia|MZ Mozambique|NA Namibia|NC New Caledonia|\
    NE Niger|NF Norfolk Island|NG Nigeria|NI Nicaragua|NL Netherlands|NO Norway|NP Nepal|NR Nauru|NU Niue|\
    NZ New Zealand|OM Oman|PA Panama|PE Peru|PF French Polynesia|PG Papua New Guinea|PH Philippines|PK Pakistan|\
    PL Poland|PM St Pierre & Miquelon|PN Pitcairn|PR Puerto Rico|PS Palestine|PT Portugal|PW Palau|PY Paraguay|\
    QA Qatar|RE Réunion|RO Romania|RS Serbia|RU Russia|RW Rwanda|SA Saudi Arabia|SB Solomon Islands|SC Seychelles|\
    SD Sudan|SE Sweden|SG Singapore|SH St Helena|SI Slovenia|SJ Svalbard & Jan Mayen|SK Slovakia|SL Sierra Leone|\
    SM San Marino|SN Senegal|SO Somalia|SR Suriname|SS South Sudan|ST São Tomé & Príncipe|SV El Salvador|\
    SX Sint Maarten|SY Syria|SZ Eswatini|TC Turks & Caicos Islands|TD Chad|TF French Southern Territories|TG Togo|\
    TH Thailand|TJ Tajikistan|TK Tokelau|TL Timor-Leste|TM Turkmenistan|TN Tunisia|TO Tonga|TR Türkiye|\
    TT Trinidad & Tobago|TV Tuvalu|TW Taiwan|TZ Tanzania|UA Ukraine|UG Uganda|UM US Outlying Islands|\
    US United States|UY Uruguay|UZ Uzbekistan|VA Vatican City|VC St Vincent & the Grenadines|VE Venezuela|\
    VG British Virgin Islands|VI US Virgin Islands|VN Vietnam|VU Vanuatu|WF Wallis & Futuna|WS Samoa|XK Kosovo|\
    YE Yemen|YT Mayotte|ZA South Africa|ZM Zambia|ZW Zimbabwe";
const LANGUAGES: &str = "\
    aa Afar|ab Abkhazian|af Afrikaans|am Amharic|ar Arabic|as Assamese|az Azerbaijani|ba Bashkir|be Belarusian|\
    bg Bulgarian|bn Bangla|bo Tibetan|br Breton|bs Bosnian|ca Catalan|ceb Cebuano|ckb Central Kurdish|co Corsican|\
    cs Czech|cy Welsh|da Danish|de German|dv Divehi|el Greek|en English|eo Esperanto|es Spanish|et Estonian|\
    eu Basque|fa Persian|fi Finnish|fil Filipino|fo Faroese|fr French|fy Western Frisian|ga Irish|\
    gd Scottish Gaelic|gl Galician|gn Guarani|gsw Swiss German|gu Gujarati|ha Hausa|haw Hawaiian|he Hebrew|\
    hi Hindi|hr Croatian|ht Haitian Creole|hu Hungarian|hy Armenian|id Indonesian|ig Igbo|is Icelandic|it Italian|\
    iw Hebrew|ja Japanese|jv Javanese|ka Georgian|kk Kazakh|km Khmer|kn Kannada|ko Korean|ku Kurdish|ky Kyrgyz|\
    la Latin|lb Luxembourgish|lo Lao|lt Lithuanian|lv Latvian|mg Malagasy|mi Māori|mk Macedonian|ml Malayalam|\
    mn Mongolian|mr Marathi|ms Malay|mt Maltese|my Burmese|nb Norwegian|ne Nepali|nl Dutch|nn Norwegian Nynorsk|\
    no Norwegian|ny Nyanja|oc Occitan|or Odia|pa Punjabi|pl Polish|ps Pashto|pt Portuguese|qu Quechua|rm Romansh|\
    ro Romanian|ru Russian|rw Kinyarwanda|sc Sardinian|sd Sindhi|se Northern Sami|si Sinhala|sk Slovak|\
    sl Slovenian|sm Samoan|sn Shona|so Somali|sq Albanian|sr Serbian|st Southern Sotho|su Sundanese|sv Swedish|\
    sw Swahili|ta Tamil|te Telugu|tg Tajik|th Thai|tk Turkmen|tl Filipino|tr Turkish|tt Tatar|ug Uyghur|\
    uk Ukrainian|ur Urdu|uz Uzbek|vi Vietnamese|xh Xhosa|yi Yiddish|yo Yoruba|zh Chinese|zu Zulu";

/// The name of the country with this code.
pub(crate) fn country(code: &str) -> &str {
    find(COUNTRIES, code)
}

/// The name of the language with this code.
pub(crate) fn language(code: &str) -> &str {
    find(LANGUAGES, code)
}

/// The code of the country with this name, in any case. Any other text is returned as it is.
pub(crate) fn country_code(name: &str) -> &str {
    code(COUNTRIES, name)
}

/// The code of the language with this name, in any case. Any other text is returned as it is.
pub(crate) fn language_code(name: &str) -> &str {
    code(LANGUAGES, name)
}

fn code<'a>(names: &'static str, name: &'a str) -> &'a str {
    let mut entries = names.split('|').filter_map(|entry| entry.split_once(' '));
    entries.find(|(_, known)| known.eq_ignore_ascii_case(name)).map_or(name, |(code, _)| code)
}

/// Looks up the name for `code` in the table `names`. An unknown code is returned as it is.
fn find<'a>(names: &'static str, code: &'a str) -> &'a str {
    names.split('|').find_map(|entry| entry.strip_prefix(code)?.strip_prefix(' ')).unwrap_or(code)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_names_and_unknown_ones_are_shown_as_they_are() {
        assert_eq!(["DE", "ZW", "AD", "??", ""].map(country), ["Germany", "Zimbabwe", "Andorra", "??", ""]);
        assert_eq!(["de", "fil", "zu", "x"].map(language), ["German", "Filipino", "Zulu", "x"]);
        assert_eq!([country_code("united states"), language_code("German"), country_code("at")], ["US", "de", "at"]);
        assert!(COUNTRIES.split('|').chain(LANGUAGES.split('|')).all(|entry| entry.contains(' ')));
    }
}
