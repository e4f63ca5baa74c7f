//! Decides what each column contains, from the names that people and other shorteners give it.

use std::fmt;
use std::str::FromStr;

use super::products::Product;
use super::xlsx::LINE_BREAK;

/// What a column contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The target.
    Url,
    /// A name.
    Alias,
    /// Short URLs, whose paths are names.
    ShortUrl,
    /// Further names.
    FormerCodes,
    /// The generated code of a link that has an alias too.
    DrawnCode,
    /// A secret that follows the name in its short URL.
    SecretKey,
    /// The host of its short URL.
    Domain,
    /// The title.
    Title,
    /// The notes.
    Notes,
    /// The tags.
    Tags,
    /// When the link was created.
    CreatedAt,
    /// How often it was followed.
    Clicks,
    /// When it begins to work.
    ValidFrom,
    /// When it expires.
    ExpiresAt,
    /// How often it can be followed.
    MaxVisits,
    /// How much of that is used.
    Visits,
    /// Its password, the hash of it, or whether it has one.
    Password,
    /// Whether it is disabled, banned or archived.
    Disabled,
    /// The opposite.
    Enabled,
    /// Whether it was deleted.
    Deleted,
    /// A word such as `active` or `deleted`.
    Status,
    /// Whether it passes on the visitor's query.
    ForwardQuery,
    /// Whether it passes on a longer path.
    ForwardPath,
    /// Its rules, as JSON.
    Rules,
    /// The target for iPhones and iPads.
    IosUrl,
    /// The target for Android.
    AndroidUrl,
    /// A UTM parameter for the target. The heading says which.
    Utm,
    /// Whether it has options that the table lacks.
    HasOptions,
    /// Nothing that is imported.
    Ignore,
}

/// A text is not the name of a [`Field`].
#[derive(Debug, thiserror::Error)]
#[error("use one of {}", Field::all().map(|field| field.to_string()).collect::<Vec<_>>().join(", "))]
pub struct UnknownField;

const FIELDS: [(Field, &str); 29] = [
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
    (Field::ExpiresAt, "expires_at"),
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
    (Field::IosUrl, "ios_url"),
    (Field::AndroidUrl, "android_url"),
    (Field::Utm, "utm"),
    (Field::HasOptions, "has_options"),
    (Field::Ignore, "ignore"),
];

/// The [`plain`] names of columns. Every column with one of the first names gets the field. Otherwise only one does:
/// that with the earliest of the second names. So `url` is the target, unless there is also a `long_url`.
const NAMES: [(Field, &str, &str); 28] = [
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
    (Field::IosUrl, "", "iosurl"),
    (Field::AndroidUrl, "", "androidurl"),
    (
        Field::Utm,
        "utmsource utmmedium utmcampaign utmterm utmcontent utmid utmsourceplatform utmcreativeformat \
         utmmarketingtactic",
        "",
    ),
    (Field::HasOptions, "", "hasoptions"),
];

/// A column, and what it becomes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// Its name, or its number if it has none.
    pub name: String,
    /// What it contains.
    pub field: Field,
}

/// The columns of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mapping {
    pub(super) columns: Vec<Column>,
    /// The columns with names of links. The first name that a row has is its alias.
    pub(super) names: Vec<usize>,
    pub(super) product: Option<Product>,
    /// For each column, whether it is known what it contains, even if it isn't imported.
    pub(super) is_decided: Vec<bool>,
    /// The options that all links of the product have, although no column says so.
    pub(super) implied: &'static [Field],
}

impl Field {
    /// All fields.
    pub fn all() -> impl Iterator<Item = Self> {
        FIELDS.into_iter().map(|(field, _)| field)
    }

    /// What a column with this name contains if it is alone.
    pub(super) fn named(name: &str) -> Option<Self> {
        let name = plain(name);
        let has = |names: &str| names.split_ascii_whitespace().any(|known| known == name);
        NAMES.into_iter().find(|(_, all, one)| has(all) || has(one)).map(|(field, ..)| field)
    }

    pub(super) const fn is_name(self) -> bool {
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
pub(super) fn plain(name: &str) -> String {
    let name = name.strip_suffix(')').and_then(|name| name.rsplit_once('(')).map_or(name, |(name, _)| name);
    name.chars()
        .filter(|c| !c.is_whitespace() && !"_-#.*:?\u{feff}".contains(*c))
        .flat_map(char::to_lowercase)
        .collect()
}

/// What the user has chosen for a column.
pub(super) fn chosen(choices: &[(String, Field)], name: &str) -> Option<Field> {
    choices.iter().rfind(|(chosen, _)| plain(chosen) == plain(name)).map(|(_, field)| *field)
}

/// Columns that get their fields one after the other.
struct Assignment {
    names: Vec<String>,
    fields: Vec<Option<Field>>,
    /// The columns, in the order in which they got a field.
    order: Vec<usize>,
}

impl Assignment {
    /// Gives the field to the first free column with this name. Returns whether there was one.
    fn give(&mut self, name: &str, field: Field) -> bool {
        let free = self.names.iter().zip(&self.fields).position(|(own, field)| own == name && field.is_none());
        if let Some(at) = free {
            self.fields[at] = Some(field);
            self.order.push(at);
        }
        free.is_some()
    }

    fn has(&self, field: Field) -> bool {
        self.fields.contains(&Some(field))
    }

    fn has_column(&self, name: &str) -> bool {
        self.names.iter().any(|own| own == name)
    }

    fn replace(&mut self, old: Field, new: Field) {
        self.fields.iter_mut().filter(|field| **field == Some(old)).for_each(|field| *field = Some(new));
    }

    /// Names that mean something only next to others.
    fn complete(&mut self, product: Option<Product>) {
        if !self.has(Field::Url) && self.has_column("from") && self.give("to", Field::Url) {
            self.give("from", Field::ShortUrl);
        }
        let has_names = self.fields.iter().flatten().any(|field| field.is_name());
        if !has_names && ["target", "destination", "dest"].iter().any(|name| self.has_column(name)) {
            self.give("source", Field::Alias);
        }
        // Without its domain, a name would work at another address.
        if self.has(Field::Alias) && !self.has(Field::Domain) && !self.has(Field::ShortUrl) {
            self.give("domainid", Field::Domain);
        }
        if product == Some(Product::Kutt) && !self.has(Field::Title) {
            self.give("description", Field::Title);
        }
        if !self.has(Field::Notes) {
            self.give("description", Field::Notes);
        }
        if !self.has(Field::Clicks) {
            self.replace(Field::Visits, Field::Clicks);
        }
        // A table of Stint with these columns has all options, or says which one it lacks.
        if self.has(Field::Rules) && self.has(Field::Password) {
            self.replace(Field::HasOptions, Field::Ignore);
        }
    }
}

impl Mapping {
    /// Maps the columns with these names. The user's choices come first.
    pub(super) fn new(names: &[impl AsRef<str>], choices: &[(String, Field)]) -> Self {
        let name = |(at, name): (usize, &str)| {
            if name.is_empty() { (at + 1).to_string() } else { name.replace(LINE_BREAK, " ") }
        };
        let names: Vec<String> = names.iter().map(|name| name.as_ref().trim()).enumerate().map(name).collect();
        let fields: Vec<_> = names.iter().map(|name| chosen(choices, name)).collect();
        let order = (0..names.len()).filter(|at| fields[*at].is_some()).collect();
        let by_user: Vec<Field> = fields.iter().flatten().copied().collect();
        let mut found = Assignment { names: names.iter().map(|name| plain(name)).collect(), fields, order };
        let product = Product::with_columns(|name| found.has_column(name) || names.iter().any(|own| own == name));
        for (field, own) in product.map(Product::columns).unwrap_or_default() {
            for name in own.split_ascii_whitespace().filter(|_| *field != Field::Url || !by_user.contains(field)) {
                found.give(name, *field);
            }
        }
        let given: Vec<Field> = found.fields.iter().flatten().copied().collect();
        for (field, all, one) in NAMES {
            let mut has_one = given.contains(&field);
            for name in all.split_ascii_whitespace() {
                while found.give(name, field) {
                    has_one = true;
                }
            }
            for name in one.split_ascii_whitespace() {
                has_one = has_one || found.give(name, field);
            }
        }
        found.complete(product);
        let implied = product.map(|product| product.implied(|name| found.has_column(name))).unwrap_or_default();
        let is_decided = found.fields.iter().map(Option::is_some).collect();
        let Assignment { fields, order: mut ranked, .. } = found;
        ranked.retain(|at| fields[*at].is_some_and(Field::is_name));
        ranked.sort_by_key(|at| fields[*at]);
        let column = |(name, field): (String, Option<Field>)| Column { name, field: field.unwrap_or(Field::Ignore) };
        Self {
            columns: names.into_iter().zip(fields).map(column).collect(),
            names: ranked,
            product,
            is_decided,
            implied,
        }
    }

    /// The first column with this field.
    pub(super) fn find(&self, field: Field) -> Option<usize> {
        self.columns.iter().position(|column| column.field == field)
    }

    /// The first column with this [`plain`] name.
    pub(super) fn find_named(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| plain(&column.name) == name)
    }

    /// Whether a table of a database with these columns is one of links.
    pub(super) fn has_links(&self) -> bool {
        self.find(Field::Url).is_some() && !self.names.is_empty()
    }

    /// How many columns are imported.
    pub(super) fn known(&self) -> usize {
        self.columns.iter().filter(|column| column.field != Field::Ignore).count()
    }
}
