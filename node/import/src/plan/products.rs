//! Recognises other shorteners by their columns, and knows what these mean there. The lists follow each product's
//! schema. A column that is in none of them, and has no usual heading, is watched like any unknown one.

use crate::field::Field;

/// The sets of headings that identify each product. A heading with a capital letter must match exactly.
const PRODUCTS: [(Product, &str); 19] = [
    (Product::Stint, "shorturl hasoptions"),
    (Product::Stint, "shorturl savedcells"),
    (Product::Polr, "shorturl longurl secretkey"),
    (Product::Bitly, "customlink"),
    (Product::Bitly, "custombitlinks"),
    (Product::Bitly, "bitlink"),
    (Product::Bitly, "link longurl"),
    (Product::Shlink, "shortcode longurl"),
    (Product::Shlink, "shortcode originalurl datecreated"),
    (Product::Shlink, "createdAt shortUrl longUrl tags visits"),
    (Product::Yourls, "keyword url timestamp"),
    (Product::Yourls, "shorturl url timestamp ip"),
    (Product::Yourls, "source target hits"),
    (Product::Kutt, "address target"),
    (Product::Dub, "shortlink destinationurl"),
    (Product::Dub, "domain key url"),
    (Product::ShortIo, "idstring originalurl"),
    (Product::Sink, "id slug url createdAt updatedAt"),
    (Product::Golink, "short long lastedit"),
];

/// The product that wrote a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Product {
    Stint,
    Bitly,
    Shlink,
    Yourls,
    Kutt,
    Dub,
    ShortIo,
    Polr,
    Sink,
    Golink,
}

impl Product {
    pub(crate) fn with_columns(has_column: impl Fn(&str) -> bool) -> Option<Self> {
        PRODUCTS.into_iter().find(|(_, names)| names.split(' ').all(&has_column)).map(|(product, _)| product)
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Stint => "Stint",
            Self::Bitly => "Bitly",
            Self::Shlink => "Shlink",
            Self::Yourls => "YOURLS",
            Self::Kutt => "Kutt",
            Self::Dub => "Dub",
            Self::ShortIo => "Short.io",
            Self::Polr => "Polr",
            Self::Sink => "Sink",
            Self::Golink => "golink",
        }
    }

    /// The columns whose headings alone don't say what they contain.
    pub(crate) const fn columns(self) -> &'static [(Field, &'static str)] {
        match self {
            Self::Stint | Self::Bitly | Self::ShortIo => &[],
            // `import_original_short_code` only keeps Shlink from importing a link twice. It doesn't redirect.
            Self::Shlink => &[(
                Field::Ignore,
                "id longurlhash importsource importoriginalshortcode authorapikeyid titlewasautoresolved crawlable \
                 hasredirectrules redirectrules visitssummarynonbots visitssummarybots",
            )],
            Self::Yourls => &[(Field::Ignore, "ip")],
            Self::Kutt => &[(Field::Ignore, "id uuid userid bannedbyid updatedat")],
            Self::Dub => &[(Field::IosUrl, "ios"), (Field::AndroidUrl, "android")],
            Self::Polr => &[
                (Field::Alias, "shorturl"),
                (Field::SecretKey, "secretkey"),
                (Field::Ignore, "id ip creator iscustom isapi updatedat longurlhash"),
            ],
            // Sink warns the visitors of an unsafe link. Stint has no such page, so it mustn't just redirect them.
            Self::Sink => &[
                (Field::IosUrl, "apple"),
                (Field::AndroidUrl, "google"),
                (Field::Disabled, "unsafe"),
                (Field::Ignore, "id updatedat image cloaking"),
            ],
            Self::Golink => &[(Field::Alias, "short"), (Field::Url, "long"), (Field::Ignore, "lastedit owner")],
        }
    }

    /// Whether the table is really an export of a product that can run in a folder, such as `example.com/go/`. A
    /// hand-made table can have `keyword` or `shortCode` too, so this also asks for columns that nobody types.
    pub(crate) fn may_have_folder(self, has_column: impl Fn(&str) -> bool) -> bool {
        match self {
            Self::Shlink => has_column("datecreated") || has_column("createdat") && has_column("shorturl"),
            Self::Yourls => has_column("ip"),
            _ => false,
        }
    }

    /// The options that are on for all links of this product, unless a column says otherwise.
    pub(crate) fn implied(self, has_column: impl Fn(&str) -> bool) -> &'static [Field] {
        match self {
            Self::Shlink if self.may_have_folder(&has_column) && !has_column("forwardquery") => &[Field::ForwardQuery],
            Self::Golink => &[Field::ForwardQuery, Field::ForwardPath],
            _ => &[],
        }
    }
}
