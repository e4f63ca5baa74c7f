//! The fields that a column can contain, and the headings that people and other shorteners give them.

pub(crate) mod labels;

use std::fmt;
use std::str::FromStr;

use stint_model::links::link::field::LinkField;

/// What a column contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The target.
    Url,
    /// A name of the link, such as `summer1`.
    Alias,
    /// Short URLs, whose paths are names.
    ShortUrl,
    /// Additional names of the link.
    FormerCodes,
    /// The generated code of a link that has an alias too.
    DrawnCode,
    /// A secret that follows the name in its short URL.
    SecretKey,
    /// The host of the link's short URL.
    Domain,
    Title,
    Notes,
    Tags,
    /// When the link was created.
    CreatedAt,
    /// How often the link was followed.
    Clicks,
    /// When the link begins to work.
    ValidFrom,
    /// The time of day for the date in `ValidFrom`.
    ValidTime,
    /// When the link expires.
    ExpiresAt,
    /// The time of day for the date in `ExpiresAt`.
    ExpiresTime,
    /// Where visitors go once the link has expired or is used up.
    ExpiredUrl,
    /// How often the link may be followed.
    MaxVisits,
    /// How many of the link's `max_visits` are used.
    Visits,
    /// The link's password, its hash, or whether the link has a password.
    Password,
    /// Whether the link is disabled, banned or archived.
    Disabled,
    /// Whether the link is active: the opposite of `Disabled`.
    Enabled,
    /// Whether the link was deleted.
    Deleted,
    /// A word such as `active` or `deleted`.
    Status,
    /// Whether the link passes the visitor's query on to the target.
    ForwardQuery,
    /// Whether the link appends the rest of the requested path to the target.
    ForwardPath,
    /// The link's redirect rules, as JSON.
    Rules,
    /// The length of a random name, for a row without a name.
    AliasLength,
    /// 301, 302, 307 or 308.
    RedirectStatus,
    /// The headline of the preview in chats.
    SocialTitle,
    /// The text of the preview in chats.
    SocialDescription,
    /// The address of the image in the preview.
    SocialImage,
    /// The target for iPhones and iPads.
    IosUrl,
    /// The target for Android.
    AndroidUrl,
    /// A UTM parameter for the target. The heading says which.
    Utm,
    /// Whether the link has options, such as a password, for which the table has no column.
    HasOptions,
    /// The hashes from which an update tells the edited cells of a table that Stint has saved.
    SavedCells,
    /// The column isn't imported.
    Ignore,
}

/// A text is not the name of a [`Field`].
#[derive(Debug, thiserror::Error)]
#[error("use one of {}", Field::all().map(|field| field.to_string()).collect::<Vec<_>>().join(", "))]
pub struct UnknownField;

const FIELDS: [(Field, &str); 38] = [
    (Field::Url, "url"),
    (Field::Alias, "alias"),
    (Field::ShortUrl, "short_url"),
    (Field::FormerCodes, "former_codes"),
    (Field::DrawnCode, "drawn_code"),
    (Field::SecretKey, "secret_key"),
    (Field::Domain, "domain"),
    (Field::Title, "title"),
    (Field::Notes, "notes"),
    (Field::Tags, "tags"),
    (Field::CreatedAt, "created_at"),
    (Field::Clicks, "clicks"),
    (Field::ValidFrom, "valid_from"),
    (Field::ValidTime, "valid_time"),
    (Field::ExpiresAt, "expires_at"),
    (Field::ExpiresTime, "expires_time"),
    (Field::ExpiredUrl, "expired_url"),
    (Field::MaxVisits, "max_visits"),
    (Field::Visits, "visits"),
    (Field::Password, "password"),
    (Field::Disabled, "disabled"),
    (Field::Enabled, "enabled"),
    (Field::Deleted, "deleted"),
    (Field::Status, "status"),
    (Field::ForwardQuery, "forward_query"),
    (Field::ForwardPath, "forward_path"),
    (Field::Rules, "rules"),
    (Field::AliasLength, "alias_length"),
    (Field::RedirectStatus, "redirect_status"),
    (Field::SocialTitle, "social_title"),
    (Field::SocialDescription, "social_description"),
    (Field::SocialImage, "social_image"),
    (Field::IosUrl, "ios_url"),
    (Field::AndroidUrl, "android_url"),
    (Field::Utm, "utm"),
    (Field::HasOptions, "has_options"),
    (Field::SavedCells, "saved_cells"),
    (Field::Ignore, "ignore"),
];

/// The fields of dates whose time of day can have a column of its own, each with the field of that column.
pub(crate) const DAYS_AND_TIMES: [(Field, Field); 2] =
    [(Field::ValidFrom, Field::ValidTime), (Field::ExpiresAt, Field::ExpiresTime)];

/// Each field with two lists of [`plain`] headings. Every column in the first list gets the field. If there is none,
/// the earliest match in the second list gets it. So `url` is the target, unless there is also a `long_url`.
pub(crate) const NAMES: [(Field, &str, &str); 35] = [
    (
        Field::Url,
        "",
        "longurl destinationurl destination targeturl target originalurl original redirectsto redirectto \
         forwardsto url link longlink originallink destinationlink redirecturl finalurl landingpage landingpageurl \
         dest",
    ),
    (
        Field::Alias,
        "alias customslug customalias custombackhalf code shortcode slug keyword backhalf slashtag shortid",
        "key path address originalpath",
    ),
    (Field::ShortUrl, "customlink customlinks custombitlink custombitlinks customurl brandedlink", ""),
    (Field::ShortUrl, "shorturl shortlink bitlink shortenedurl shortenedlink tinyurl", "short link url"),
    (Field::FormerCodes, "formercodes othernames", ""),
    (Field::DrawnCode, "", "drawncode"),
    (Field::Domain, "", "shortdomain domain"),
    (Field::Title, "", "title"),
    (Field::Notes, "", "notes note comment comments remarks remark"),
    (Field::Tags, "", "tags tag"),
    (Field::CreatedAt, "", "createdat created datecreated creationdate createddate createdon timestamp"),
    (
        Field::Clicks,
        "",
        "clicks visitcount clickcount totalclicks visitssummarytotal visitscount hits engagements totalengagements",
    ),
    (Field::ValidFrom, "", "validfrom validsince metavalidsince startsat startdate activefrom"),
    (
        Field::ExpiresAt,
        "",
        "expiresat expires expirationdate expirydate validuntil metavaliduntil expirein expireat expireson expiry \
         expiration expirationat enddate endsat validto activeuntil",
    ),
    (Field::ExpiredUrl, "", "expiredurl"),
    (Field::MaxVisits, "", "maxvisits maxclicks visitlimit clicklimit clickslimit metamaxvisits"),
    (Field::Visits, "", "visits"),
    (Field::Password, "password passwordhash haspassword passwordprotected", ""),
    (
        Field::Disabled,
        "disabled isdisabled disabledat banned isbanned archived isarchived archivedat blocked inactive suspended \
         paused expired",
        "",
    ),
    (Field::Enabled, "enabled isenabled active isactive", ""),
    (Field::Deleted, "deleted isdeleted deletedat", ""),
    (Field::Status, "status linkstatus", ""),
    (Field::ForwardQuery, "", "forwardquery redirectwithquery"),
    (Field::ForwardPath, "", "forwardpath"),
    (Field::Rules, "", "rules"),
    (Field::AliasLength, "", "aliaslength"),
    (Field::RedirectStatus, "", "redirectstatus"),
    (Field::SocialTitle, "", "socialtitle"),
    (Field::SocialDescription, "", "socialdescription"),
    (Field::SocialImage, "", "socialimage"),
    (Field::IosUrl, "", "iosurl"),
    (Field::AndroidUrl, "", "androidurl"),
    (
        Field::Utm,
        "utmsource utmmedium utmcampaign utmterm utmcontent utmid utmsourceplatform utmcreativeformat \
         utmmarketingtactic",
        "",
    ),
    (Field::HasOptions, "", "hasoptions"),
    (Field::SavedCells, "", "savedcells"),
];

impl Field {
    pub fn all() -> impl Iterator<Item = Self> {
        FIELDS.into_iter().map(|(field, _)| field)
    }

    /// The field for a column with this heading, without regard to the other columns.
    pub fn named(name: &str) -> Option<Self> {
        let name = plain(name);
        let has = |names: &str| names.split_ascii_whitespace().any(|known| known == name);
        NAMES
            .into_iter()
            .find(|(_, all, one)| has(all) || has(one))
            .map(|(field, ..)| field)
            .or_else(|| Self::labelled(&name))
    }

    /// The column for a field of a link.
    pub(crate) const fn of(field: LinkField) -> Option<Self> {
        Some(match field {
            LinkField::Url => Self::Url,
            LinkField::Title => Self::Title,
            LinkField::Notes => Self::Notes,
            LinkField::Tags => Self::Tags,
            LinkField::ValidFrom => Self::ValidFrom,
            LinkField::ExpiresAt => Self::ExpiresAt,
            LinkField::ExpiredUrl => Self::ExpiredUrl,
            LinkField::MaxVisits => Self::MaxVisits,
            LinkField::Password => Self::Password,
            LinkField::Disabled => Self::Disabled,
            LinkField::ForwardQuery => Self::ForwardQuery,
            LinkField::ForwardPath => Self::ForwardPath,
            LinkField::Rules => Self::Rules,
            LinkField::RedirectStatus => Self::RedirectStatus,
            LinkField::SocialTitle => Self::SocialTitle,
            LinkField::SocialDescription => Self::SocialDescription,
            LinkField::SocialImage => Self::SocialImage,
            LinkField::OtherNames => Self::FormerCodes,
            LinkField::Social => return None,
        })
    }

    /// All headings that have a meaning by themselves, in lower case and without punctuation.
    pub fn headings() -> impl Iterator<Item = &'static str> {
        NAMES.into_iter().flat_map(|(_, all, one)| all.split_ascii_whitespace().chain(one.split_ascii_whitespace()))
    }

    /// The name in the API, such as `social.title` for the column `social_title`.
    pub(crate) fn api_name(self) -> String {
        self.to_string().replace("social_", "social.")
    }

    /// Whether the cells are free text.
    pub(crate) const fn is_text(self) -> bool {
        matches!(self, Self::Title | Self::Notes | Self::Tags | Self::SocialTitle | Self::SocialDescription)
    }

    /// Whether a second column with this field would overwrite the first, instead of adding to it.
    pub const fn has_one_column(self) -> bool {
        !self.is_name()
            && !matches!(
                self,
                Self::Utm
                    | Self::Password
                    | Self::Disabled
                    | Self::Enabled
                    | Self::Deleted
                    | Self::Status
                    | Self::Ignore
            )
    }

    pub(crate) const fn is_name(self) -> bool {
        matches!(self, Self::Alias | Self::ShortUrl | Self::FormerCodes | Self::DrawnCode)
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(FIELDS.iter().find(|(field, _)| field == self).map_or("", |(_, name)| name))
    }
}

impl FromStr for Field {
    type Err = UnknownField;

    fn from_str(text: &str) -> Result<Self, UnknownField> {
        FIELDS.into_iter().find(|(_, name)| *name == text).map(|(field, _)| field).ok_or(UnknownField)
    }
}

/// A column's name in lower case, without punctuation and without a remark such as `(UTC)`.
pub(crate) fn plain(name: &str) -> String {
    let name = name.strip_suffix(')').and_then(|name| name.rsplit_once('(')).map_or(name, |(name, _)| name);
    name.chars()
        .filter(|c| !c.is_whitespace() && !"_-#.*:?\u{feff}".contains(*c))
        .flat_map(char::to_lowercase)
        .collect()
}

/// The field that the user has chosen for the column at this index, by its heading or its number. A choice that is
/// exactly one heading applies to no other, so `URL (live)` doesn't mean `URL (staging)`. The last choice wins.
pub(crate) fn chosen_among(choices: &[(String, Field)], at: usize, headings: &[String]) -> Option<Field> {
    let name = &headings[at];
    let means_it = |chosen: &str| plain(chosen) == plain(name) || chosen.parse() == Ok(at + 1);
    let applies = |chosen: &String| chosen == name || means_it(chosen) && !headings.contains(chosen);
    choices.iter().rfind(|(chosen, _)| applies(chosen)).map(|(_, field)| *field)
}

/// The column that a choice such as `2` means, counted from 1.
pub(crate) fn by_number<'a, T>(chosen: &str, columns: &'a [T]) -> Option<&'a T> {
    columns.get(chosen.parse::<usize>().ok()?.checked_sub(1)?)
}

/// The field that the user has chosen for this heading, without regard to other columns.
pub(crate) fn chosen(choices: &[(String, Field)], name: &str) -> Option<Field> {
    choices.iter().rfind(|(chosen, _)| plain(chosen) == plain(name)).map(|(_, field)| *field)
}

/// Adds the `newer` choices, and removes the earlier ones for the same columns.
pub fn with_choices(mut choices: Vec<(String, Field)>, newer: &[(String, Field)]) -> Vec<(String, Field)> {
    choices.retain(|(name, _)| newer.iter().all(|(new, _)| !new.eq_ignore_ascii_case(name)));
    choices.extend_from_slice(newer);
    choices
}

pub(crate) fn is_among(heading: &str, words: &str) -> bool {
    words.split_ascii_whitespace().any(|word| word == heading)
}

pub(crate) fn has_part(heading: &str, parts: &str) -> bool {
    parts.split_ascii_whitespace().any(|part| heading.contains(part))
}
