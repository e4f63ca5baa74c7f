//! The stored form of a link: the columns of the table `links`, and the conversions from a link to a row and back.
//!
//! Both stores build their statements from [`columns`], and write every column with every change. So deleting a link
//! erases all its content, and the triggers on `url` see each change, whichever field it concerns.

use std::borrow::Cow;

use stint_model::access::OwnerId;
use stint_model::links::alias::Alias;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent, Naming, VisitLimit};
use stint_model::links::ports::link_store::NewLink;
use stint_model::links::redirect::sparse::{Fields, Sparse};
use stint_model::links::short_domain::Place;
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::{Notes, Tags, Title};
use stint_model::values::timestamp::UnixMs;

use super::columns::{key, moment};

/// The columns of `links` that no request sets. They aren't in [`columns`], so statements list them explicitly.
pub(super) const BOOKKEEPING: [&str; 4] = ["key", "owner_id", "version", "created_at"];

/// A row as it is read. The databases have different types for small numbers (`N`) and for tags (`T`).
#[derive(Debug, sqlx_macros::FromRow)]
pub(super) struct Row<N, T> {
    pub(super) key: i64,
    owner_id: N,
    /// The link's version. NULL means version 1: the link was never changed.
    version: Option<N>,
    created_at: i64,
    alias: Option<String>,
    naming: Option<String>,
    domain_id: Option<N>,
    url: Option<String>,
    expires_at: Option<i64>,
    max_visits: Option<i64>,
    visits: Option<i64>,
    title: Option<String>,
    notes: Option<String>,
    tags: Option<T>,
    disabled: Option<String>,
    options: Option<String>,
}

/// Tags as a database returns them.
pub(super) trait StoredTags {
    fn read(self) -> Result<Tags, StoreError>;
}

/// The value of a column as it is written. `None` is NULL.
#[derive(Debug)]
pub(super) enum Cell<'a> {
    Integer(Option<i64>),
    Text(Option<Cow<'a, str>>),
    Tags(Option<&'a Tags>),
}

/// All columns except those for [`BOOKKEEPING`], with their values.
pub(super) type Cells<'a> = [(&'static str, Cell<'a>); 12];

/// The names and types of the columns, in the order in which every link has them.
pub(super) fn columns() -> Cells<'static> {
    cells(None, None, &Sparse::default(), Place::default())
}

/// Builds a comma-separated SQL list with an entry for each of the [`columns`], such as `alias = $3, naming = $4`.
/// `item` gets the column's number (counted from `first`), name and type.
pub(super) fn list(first: usize, item: impl Fn(usize, &str, &Cell<'_>) -> String) -> String {
    let items: Vec<String> = (first..).zip(columns()).map(|(number, (name, cell))| item(number, name, &cell)).collect();
    items.join(", ")
}

/// What to write for a new link.
pub(super) fn of_new(new: &NewLink) -> Cells<'_> {
    cells(new.alias.as_ref(), new.content.as_ref(), &new.naming, new.place)
}

/// What to write for a changed link.
pub(super) fn of_changed(link: &Link) -> Cells<'_> {
    let Link { key: _, alias, owner: _, version: _, created_at: _, content, naming, place } = link;
    cells(alias.as_ref(), content.as_ref(), naming, *place)
}

fn cells<'a>(
    alias: Option<&'a Alias>,
    content: Option<&'a LinkContent>,
    naming: &Sparse<Naming>,
    place: Place,
) -> Cells<'a> {
    let LinkContent { url, expires_at, limit, title, notes, tags, disabled, options } =
        content.unwrap_or(LinkContent::blank());
    [
        ("alias", text(alias.map(Alias::as_str))),
        ("naming", text(naming.to_stored())),
        ("domain_id", Cell::Integer(place.to_stored().map(i64::from))),
        ("url", text(content.map(|_| url.as_str()))),
        ("expires_at", Cell::Integer(expires_at.map(UnixMs::get))),
        ("max_visits", Cell::Integer(limit.map(|limit| limit.max))),
        ("visits", Cell::Integer(limit.map(|limit| limit.visits))),
        ("title", text(title.as_ref().map(Title::as_str))),
        ("notes", text(notes.as_ref().map(Notes::as_str))),
        ("tags", Cell::Tags((!tags.is_empty()).then_some(tags))),
        ("disabled", text(disabled.as_ref().map(Disabled::to_stored))),
        ("options", text(options.to_stored())),
    ]
}

fn text<'a>(text: Option<impl Into<Cow<'a, str>>>) -> Cell<'a> {
    Cell::Text(text.map(Into::into))
}

impl<N: Into<i64>, T: StoredTags> TryFrom<Row<N, T>> for Link {
    type Error = StoreError;

    fn try_from(row: Row<N, T>) -> Result<Self, StoreError> {
        let content = match row.url {
            None => None,
            Some(url) => Some(LinkContent {
                url: TargetUrl::from_stored(&url),
                expires_at: row.expires_at.map(moment).transpose()?,
                limit: row.max_visits.map(|max| VisitLimit { max, visits: row.visits.unwrap_or(0) }),
                title: row.title.map(Title::from_stored),
                notes: row.notes.map(Notes::from_stored),
                tags: row.tags.map(T::read).transpose()?.unwrap_or_default(),
                disabled: row.disabled.as_deref().map(read_disabled).transpose()?,
                options: read_fields(row.options.as_deref())?,
            }),
        };
        Ok(Self {
            key: key(row.key)?,
            alias: row.alias.map(Alias::from_stored),
            owner: OwnerId(row.owner_id.into()),
            version: row.version.map_or(1, N::into),
            created_at: moment(row.created_at)?,
            content,
            naming: read_fields(row.naming.as_deref())?,
            place: read_place(row.domain_id.map(N::into))?,
        })
    }
}

fn read_place(number: Option<i64>) -> Result<Place, StoreError> {
    number
        .map(i32::try_from)
        .transpose()
        .map(Place::from_stored)
        .map_err(|_| StoreError::Corrupt { what: "links.domain_id" })
}

fn read_disabled(text: &str) -> Result<Disabled, StoreError> {
    Disabled::from_stored(text).ok_or(StoreError::Corrupt { what: "links.disabled" })
}

fn read_fields<T: Fields>(json: Option<&str>) -> Result<Sparse<T>, StoreError> {
    Sparse::from_stored(json).ok_or(StoreError::Corrupt { what: "links.options or links.naming" })
}
