//! The history of links and the bin, and what else an edit writes in the same way in both databases.

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::json;
use stint_idgen::Key;
use stint_model::links::alias::Alias;
use stint_model::links::bin::Binned;
use stint_model::links::history::{Actor, History};
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent, VisitLimit};
use stint_model::links::ports::link_search::PAGE_BYTES;
use stint_model::links::ports::link_store::{Edit, ListPosition, Records};
use stint_model::links::ports::record_store::{BinPage, BinQuery, RecordStore};
use stint_model::links::redirect::RedirectOptions;
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::{Notes, Tags, Title};
use stint_model::values::timestamp::UnixMs;

use super::{Portable, Statements, Value, number, text};
use crate::columns::{key, moment};

/// Selects the edit history and the bin entry of the link `$1`. Always returns one [`RecordsRow`].
pub(crate) const FIND: &str = "
    SELECT (SELECT entries FROM link_history WHERE key = $1), deleted_at, deleted_by, content
    FROM (SELECT 1) AS one LEFT JOIN link_bin ON link_bin.key = $1";

/// A link's edit history, and `deleted_at`, `deleted_by` and `content` from `link_bin`.
pub(crate) type RecordsRow = (Option<String>, Option<i64>, Option<String>, Option<String>);

/// A page of the bin, up to `$5` bytes. Both databases know the length of a value without reading it.
macro_rules! bin_page {
    ($whose:literal) => {
        concat!(
            "SELECT key, link_bin.deleted_at, deleted_by, content FROM (
                 SELECT key, sum(bytes) OVER (ORDER BY deleted_at DESC, key DESC) - bytes AS bytes_before FROM (
                     SELECT key, deleted_at, octet_length(content) AS bytes FROM link_bin
                     WHERE (deleted_at, key) < ($1, $2) AND deleted_at > $3 ",
            $whose,
            " ORDER BY deleted_at DESC, key DESC LIMIT $4) AS sorted
             ) AS counted JOIN link_bin USING (key) WHERE bytes_before < $5 ORDER BY 2 DESC, 1 DESC"
        )
    };
}

/// The content of a link in the bin. A new field must be optional, because older rows lack it.
#[derive(Serialize, Deserialize)]
struct StoredContent {
    url: TargetUrl,
    expires_at: Option<UnixMs>,
    /// The visit limit, as `(max_visits, visits)`.
    limit: Option<(i64, i64)>,
    title: Option<String>,
    notes: Option<String>,
    tags: Vec<String>,
    disabled: Option<String>,
    options: RedirectOptions,
}

/// An edit's writes to the history, the bin and the owner columns. They must follow the update of the link's row, whose
/// trigger may erase the old history and bin entry.
pub(crate) struct EditWrites<'a> {
    before: &'a Link,
    edit: &'a Edit,
    history: Option<String>,
    binned: Option<(Binned, String)>,
}

#[async_trait]
impl<S: Statements> RecordStore for Portable<S> {
    async fn find_records(&self, key: Key) -> Result<Records, StoreError> {
        let row: Option<RecordsRow> = self.0.read("read a link's history", FIND, &[number(key.get())]).await?.pop();
        records(row.unwrap_or_default())
    }

    async fn note_creator(&self, key: Key, creator: Actor) -> Result<(), StoreError> {
        let insert = "INSERT INTO link_history (key, entries)
                      SELECT key, $2 FROM links WHERE key = $1 AND coalesce(version, 1) = 1
                      ON CONFLICT (key) DO NOTHING RETURNING key";
        let history = History::created_by(creator).to_stored();
        self.0.write::<()>("record who created a link", insert, &[number(key.get()), text(&history)]).await.map(drop)
    }

    async fn list_bin(&self, query: BinQuery) -> Result<BinPage<Key>, StoreError> {
        let BinQuery { owner, with_anonymous, after, now, limit } = query;
        let (at, last) = after.map_or((i64::MAX, i64::MAX), |after| (after.created_at.get(), after.key.get()));
        let expired = Binned::expired_up_to(now).get();
        let mut values = vec![number(at), number(last), number(expired), number(limit), number(PAGE_BYTES)];
        values.extend(owner.map(|owner| number(owner.0)));
        let sql = match owner {
            Some(_) if with_anonymous => bin_page!("AND owner_id IN ($6, 0)"),
            Some(_) => bin_page!("AND owner_id = $6"),
            None => bin_page!(""),
        };
        let rows: Vec<(i64, i64, Option<String>, String)> = self.0.read("list the bin", sql, &values).await?;
        let is_full = rows.len() >= limit || rows.iter().map(|row| row.3.len()).sum::<usize>() >= PAGE_BYTES;
        let mut links = Vec::with_capacity(rows.len());
        for (link, at, by, content) in rows {
            links.push((key(link)?, binned(at, by, &content)?));
        }
        let last = links.last().filter(|_| is_full);
        let next = last.map(|(key, binned)| ListPosition { created_at: binned.deleted_at, key: *key });
        Ok(BinPage { links, next })
    }

    async fn erase_expired(&self, now: UnixMs) -> Result<bool, StoreError> {
        // A trigger erases the history.
        let delete = "DELETE FROM link_bin WHERE deleted_at <= $1 AND key IN
                          (SELECT key FROM link_bin WHERE deleted_at <= $1 ORDER BY deleted_at, key LIMIT 100)
                      RETURNING key";
        let expired = number(Binned::expired_up_to(now).get());
        Ok(self.0.write::<()>("erase old links in the bin", delete, &[expired]).await?.is_some())
    }

    async fn keys_below(&self, name: &Alias, limit: usize) -> Result<Vec<Key>, StoreError> {
        // The range of all aliases with the prefix `name/`: in ASCII, `0` follows `/`.
        let (first, end) = (format!("{name}/"), format!("{name}0"));
        let list = "SELECT key FROM aliases WHERE alias > $1 AND alias < $2 ORDER BY alias LIMIT $3";
        let values = [text(&first), text(&end), number(limit)];
        let rows: Vec<(i64,)> = self.0.read("find the names below a link", list, &values).await?;
        rows.into_iter().map(|(found,)| key(found)).collect()
    }
}

impl<'a> EditWrites<'a> {
    /// `before` is the link before the edit, and `records` are its history and bin entry after the edit.
    pub(crate) fn new(before: &'a Link, edit: &'a Edit, records: Option<Records>) -> Self {
        let history = records.as_ref().map(|records| records.history.to_stored());
        let binned = records.and_then(|records| records.binned).map(|binned| {
            let content = json!(StoredContent::new(&binned.content)).to_string();
            (binned, content)
        });
        Self { before, edit, history, binned }
    }

    /// The statements with their parameters.
    pub(crate) fn statements(&self) -> Vec<(&'static str, Vec<Value<'_>>)> {
        let (link, owner) = (number(self.before.key.get()), number(self.before.owner.0));
        let mut all = Vec::new();
        if let Some(history) = &self.history {
            let put = "INSERT INTO link_history (key, entries) VALUES ($1, $2)
                       ON CONFLICT (key) DO UPDATE SET entries = excluded.entries";
            all.push((put, vec![link, text(history)]));
        }
        if let Some((Binned { deleted_at, deleted_by, .. }, content)) = &self.binned {
            let put =
                "INSERT INTO link_bin (key, owner_id, deleted_at, deleted_by, content) VALUES ($1, $2, $3, $4, $5)";
            let by = Value::Text(deleted_by.as_deref());
            all.push((put, vec![link, owner, number(deleted_at.get()), by, text(content)]));
        }
        if let Edit::Reclaim { idempotency: Some(request), now, .. } = self.edit {
            let put = "INSERT INTO idempotency (owner_id, idempotency_key, request_hash, link_key, created, created_at)
                       VALUES ($1, $2, $3, $4, true, $5) ON CONFLICT DO NOTHING";
            let hash = Value::Bytes(&request.request_hash);
            all.push((put, vec![owner, text(&request.key), hash, link, number(now.get())]));
        }
        if let Edit::HandOver { to, pointers, .. } = self.edit {
            let (to, created_at) = (number(to.0), number(self.before.created_at.get()));
            // The rows for the link's additional names (`pointers`) change owner without a new version. Their owner is
            // never read from a cache: it only matters when the store checks a new name for conflicts.
            for row in std::iter::once(&self.before.key).chain(pointers) {
                all.push(("UPDATE links SET owner_id = $2 WHERE key = $1", vec![number(row.get()), to]));
            }
            let note = "INSERT INTO former_owners (key, version, owner_id) VALUES ($1, $2, $3)";
            all.push((note, vec![link, number(self.before.version), owner]));
            all.push(("UPDATE click_totals SET owner_id = $2 WHERE key = $1", vec![link, to]));
            for tag in self.before.content_or_blank().tags.iter() {
                let retag = "UPDATE link_tags SET owner_id = $2
                             WHERE key = $1 AND owner_id = $3 AND tag = $4 AND created_at = $5";
                all.push((retag, vec![link, to, owner, text(tag), created_at]));
            }
        }
        all
    }
}

impl StoredContent {
    fn new(content: &LinkContent) -> Self {
        let LinkContent { url, expires_at, limit, title, notes, tags, disabled, options } = content;
        Self {
            url: url.clone(),
            expires_at: *expires_at,
            limit: limit.map(|VisitLimit { max, visits }| (max, visits)),
            title: title.as_ref().map(ToString::to_string),
            notes: notes.as_ref().map(ToString::to_string),
            tags: tags.iter().map(str::to_owned).collect(),
            disabled: disabled.as_ref().map(Disabled::to_stored),
            options: RedirectOptions::clone(options),
        }
    }
}

/// Converts the result of [`FIND`].
pub(crate) fn records((history, at, by, content): RecordsRow) -> Result<Records, StoreError> {
    let binned = at.zip(content).map(|(at, content)| binned(at, by, &content)).transpose()?;
    Ok(Records { history: History::from_stored(history.as_deref()), binned })
}

fn binned(deleted_at: i64, deleted_by: Option<String>, json: &str) -> Result<Binned, StoreError> {
    const CORRUPT: StoreError = StoreError::Corrupt { what: "link_bin.content" };
    let StoredContent { url, expires_at, limit, title, notes, tags, disabled, options } =
        serde_json::from_str(json).map_err(|_| CORRUPT)?;
    let content = LinkContent {
        url,
        expires_at,
        limit: limit.map(|(max, visits)| VisitLimit { max, visits }),
        title: title.map(Title::from_stored),
        notes: notes.map(Notes::from_stored),
        tags: Tags::from_stored(tags),
        disabled: disabled.map(|text| Disabled::from_stored(&text).ok_or(CORRUPT)).transpose()?,
        options: options.into(),
    };
    Ok(Binned { content, deleted_at: moment(deleted_at)?, deleted_by })
}
