//! Changes and deletes links. One transaction writes the new version, everything that belongs to it, the rows that
//! reserve new names, the history, and an entry in `changes`.

use sqlx::{PgConnection, Postgres};
use stint_idgen::Key;
use stint_model::links::link::Link;
use stint_model::links::ports::link_store::{Edit, EditRefusal, Editor};
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Tags;
use tokio::time::Instant;

use super::create::{create_pointer, has_lost_race};
use super::row::{self, LinkRow, Statement, owner_id, select_links};
use super::statements::MAX_RETRY_TIME;
use super::{PgStore, PgTransaction, failed};
use crate::link_row::{self, Cell};
use crate::new_links::target_hash;
use crate::portable::bind;
use crate::portable::records::{self, EditWrites};

static LOCK: Statement = Statement::new(|| select_links("FROM links WHERE key = $1 FOR UPDATE"));
/// Writes a link, and adds the change to the change record. If the record's sequence is behind its rows, as after a
/// logical move, nodes have read past the new number. The change is then also recorded after the highest number.
static WRITE: Statement = Statement::new(|| {
    let values =
        link_row::list(3, |number, name, cell| format!("{name} = {}", row::stored(&format!("${number}"), cell)));
    format!(
        "WITH changed AS (INSERT INTO changes (key, version) VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING seq),
         repeated AS (
             INSERT INTO changes (seq, key, version) OVERRIDING SYSTEM VALUE
             SELECT highest + 1, $1, $2 FROM (SELECT max(seq) AS highest FROM changes) AS record
             WHERE highest > coalesce((SELECT seq FROM changed), 0)
         )
         UPDATE links SET version = $2, {values} WHERE key = $1"
    )
});

const OPERATION: &str = "change a link";

/// The outcome of an edit's transaction.
enum Attempt {
    Done(Box<Result<Link, EditRefusal>>),
    /// Another transaction came first, so this one had no effect.
    LostRace(sqlx::Error),
}

impl PgStore {
    /// Edits a link.
    ///
    /// If the connection breaks, the change may have been made. The caller gets an error that says so, and can repeat
    /// the change.
    ///
    /// An edit that loses a race is repeated alone, because it could lose to this node's other edits again and again.
    /// If the change record's sequence is behind its rows, all edits race for the same number. A hand-over always runs
    /// alone, because it changes the owners against which other edits check their new names. So does an edit with
    /// several new names, because two edits that take the same names in different orders would deadlock.
    pub(super) async fn change(
        &self,
        by: &Editor,
        key: Key,
        edit: Edit,
    ) -> Result<Result<Link, EditRefusal>, StoreError> {
        if !matches!(edit, Edit::HandOver { .. }) && edit.new_pointers().len() <= 1 {
            let _shared = self.editing.read().await;
            if let Attempt::Done(edited) = self.attempt(by, key, &edit).await? {
                return Ok(*edited);
            }
        }
        let _alone = self.editing.write().await;
        let started = Instant::now();
        loop {
            match self.attempt(by, key, &edit).await? {
                Attempt::Done(edited) => return Ok(*edited),
                Attempt::LostRace(_) if started.elapsed() < MAX_RETRY_TIME => {}
                Attempt::LostRace(error) => return Err(failed(OPERATION)(error)),
            }
        }
    }

    async fn attempt(&self, by: &Editor, key: Key, edit: &Edit) -> Result<Attempt, StoreError> {
        let started = Instant::now();
        let (primary, transaction) = self.servers.begin(OPERATION, &[]).await?;
        let edited = match self.servers.run_on(&primary, edit_link(transaction, by, key, edit)).await {
            Err(error) if has_lost_race(&error) => return Ok(Attempt::LostRace(error)),
            edited => edited.map_err(failed(OPERATION))?,
        };
        let confirmed = match edited {
            Ok(_) => self.servers.confirm_if_slow(&primary, started).await,
            // The edit may be refused because an earlier attempt made it. Wait until that commit is replicated.
            Err(_) => self.servers.confirm(&primary).await,
        };
        confirmed.map_err(failed(OPERATION))?;
        Ok(Attempt::Done(Box::new(edited)))
    }
}

/// Edits a link, and commits unless the edit is refused.
async fn edit_link(
    mut transaction: PgTransaction,
    by: &Editor,
    key: Key,
    edit: &Edit,
) -> Result<Result<Link, EditRefusal>, sqlx::Error> {
    let Some(before) = lock(&mut transaction, key).await? else { return Ok(Err(EditRefusal::NotApplicable)) };
    let row = sqlx::query_as(records::FIND).bind(key.get()).fetch_one(&mut *transaction).await?;
    let (after, kept) = match by.make(edit, &before, records::records(row).map_err(row::decode_error)?) {
        Ok(made) => made,
        Err(refusal) => return Ok(Err(refusal)),
    };
    for (index, pointer) in edit.new_pointers().iter().enumerate() {
        if let Err(outcome) = create_pointer(&mut transaction, pointer).await? {
            return Ok(Err(EditRefusal::Pointer(index, outcome)));
        }
    }
    write(&mut transaction, &before, &after).await?;
    let writes = EditWrites::new(&before, edit, kept);
    for (statement, values) in writes.statements() {
        bind::<Postgres, ()>(statement, &values).fetch_all(&mut *transaction).await?;
    }
    transaction.commit().await?;
    Ok(Ok(after))
}

/// Reads a link and locks it until the transaction ends.
async fn lock(connection: &mut PgConnection, key: Key) -> Result<Option<Link>, sqlx::Error> {
    let row: Option<LinkRow> = sqlx::query_as(LOCK.as_str()).bind(key.get()).fetch_optional(connection).await?;
    row.map(row::link).transpose()
}

/// Writes the new version of a link, with everything that belongs to it.
async fn write(connection: &mut PgConnection, before: &Link, after: &Link) -> Result<(), sqlx::Error> {
    // Each change needs a new version number. After 2^31 changes, this is an error, not an overflow.
    let version = i32::try_from(after.version).map_err(|_| StoreError::Corrupt { what: "a version past 2^31" });
    let mut write = sqlx::query(WRITE.as_str()).bind(after.key.get()).bind(version.map_err(row::decode_error)?);
    for (_, cell) in link_row::of_changed(after) {
        write = if let Cell::Integer(number) = cell { write.bind(number) } else { write.bind(row::text(&cell)) };
    }
    write.execute(&mut *connection).await?;
    for hash in after.lost_hashes(before) {
        let forget = sqlx::query("DELETE FROM targets WHERE hash = $1 AND key = $2");
        forget.bind(target_hash(before.owner, hash)).bind(before.key.get()).execute(&mut *connection).await?;
    }
    rewrite_tags(connection, before, after.content.as_ref().map(|content| &content.tags)).await
}

async fn rewrite_tags(connection: &mut PgConnection, before: &Link, tags: Option<&Tags>) -> Result<(), sqlx::Error> {
    let old = before.content.as_ref().map(|content| &content.tags);
    if old == tags {
        return Ok(());
    }
    let statements = [
        ("DELETE FROM link_tags WHERE owner_id = $1 AND created_at = $2 AND key = $3 AND tag = ANY($4)", old),
        ("INSERT INTO link_tags (owner_id, created_at, key, tag) SELECT $1, $2, $3, unnest($4::text[])", tags),
    ];
    for (statement, tags) in statements {
        let tags: Vec<&str> = tags.into_iter().flat_map(Tags::iter).collect();
        if !tags.is_empty() {
            sqlx::query(statement)
                .bind(owner_id(before.owner))
                .bind(before.created_at.get())
                .bind(before.key.get())
                .bind(tags)
                .execute(&mut *connection)
                .await?;
        }
    }
    Ok(())
}
