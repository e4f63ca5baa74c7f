//! Creates, renames and removes teams.

use stint_model::access::OwnerId;
use stint_model::access::person::{REMOVED_TEAM, Team};
use stint_model::access::ports::people_store::Holding;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;

use super::{Statements, number, text};

/// A query for what keeps the team `$1` from being removed at the time `$2`: one row for each [`Holding`], such as
/// `links`.
macro_rules! holdings {
    () => {
        "SELECT 'people' WHERE EXISTS (
             SELECT 1 FROM memberships JOIN people ON people.id = person_id
             WHERE owner_id = $1 AND role IS NOT NULL AND NOT is_operator AND NOT is_removed)
         UNION ALL SELECT 'keys' WHERE EXISTS (
             SELECT 1 FROM api_keys
             WHERE owner_id = $1 AND revoked_at IS NULL AND (expires_at IS NULL OR expires_at > $2))
         UNION ALL SELECT 'links' WHERE EXISTS (SELECT 1 FROM links WHERE owner_id = $1 AND url IS NOT NULL)
         UNION ALL SELECT 'bin' WHERE EXISTS (SELECT 1 FROM link_bin WHERE owner_id = $1)
         UNION ALL SELECT 'domain' WHERE EXISTS (
             SELECT 1 FROM short_domains WHERE (',' || teams || ',') LIKE ('%,' || CAST($1 AS text) || ',%'))"
    };
}

/// The team in a row of `owners`.
pub(super) fn team((id, name): (i32, String)) -> Team {
    Team { id: OwnerId(id.into()), name: Title::from_stored(name) }
}

pub(super) async fn find_team(database: &impl Statements, name: &str) -> Result<Option<Team>, StoreError> {
    let find = "SELECT id, name FROM owners WHERE name = $1 AND removed_at IS NULL";
    Ok(database.read("find a team", find, &[text(name)]).await?.pop().map(team))
}

/// Finds or creates the team with this name. Passing the placeholder name of a removed team restores that team.
pub(super) async fn put_team(database: &impl Statements, name: &Title) -> Result<Team, StoreError> {
    // Reads first: an insert uses up an ID even if the team exists, and single sign-on calls this at each sign-in.
    if let Some(team) = find_team(database, name.as_str()).await? {
        return Ok(team);
    }
    let name = [text(name.as_str())];
    let insert =
        "INSERT INTO owners (name) VALUES ($1) ON CONFLICT (name) DO UPDATE SET removed_at = NULL RETURNING id, name";
    database.write("create a team", insert, &name).await?.map(team).ok_or(StoreError::Corrupt { what: "owners" })
}

pub(super) async fn rename_team(database: &impl Statements, team: &Team, name: &Title) -> Result<bool, StoreError> {
    let update = "UPDATE owners SET name = $3 WHERE id = $1 AND name = $2
                  AND NOT EXISTS (SELECT 1 FROM owners AS other WHERE other.name = $3 AND other.id <> $1) RETURNING id";
    let values = [number(team.id.0), text(team.name.as_str()), text(name.as_str())];
    Ok(database.write::<(i32,)>("rename a team", update, &values).await?.is_some())
}

pub(super) async fn holdings(
    database: &impl Statements,
    team: OwnerId,
    now: UnixMs,
) -> Result<Vec<Holding>, StoreError> {
    let values = [number(team.0), number(now.get())];
    let rows: Vec<(String,)> = database.read("find what a team has", holdings!(), &values).await?;
    let all = [
        ("people", Holding::People),
        ("keys", Holding::Keys),
        ("links", Holding::Links),
        ("bin", Holding::Bin),
        ("domain", Holding::Domain),
    ];
    Ok(all.into_iter().filter(|(name, _)| rows.iter().any(|(row,)| row == name)).map(|(_, holding)| holding).collect())
}

pub(super) async fn remove_team(database: &impl Statements, team: OwnerId, now: UnixMs) -> Result<bool, StoreError> {
    const REMOVE: &str = "remove a team";
    let mark = concat!(
        "UPDATE owners SET removed_at = $2, name = $3 WHERE id = $1 AND NOT EXISTS (",
        holdings!(),
        ") RETURNING id"
    );
    let name = format!("{REMOVED_TEAM}{}", team.0);
    let values = [number(team.0), number(now.get()), text(&name)];
    if database.write::<(i32,)>(REMOVE, mark, &values).await?.is_none() {
        return Ok(false);
    }
    for delete in [
        "DELETE FROM invitations WHERE owner_id = $1",
        "DELETE FROM shared_statistics WHERE owner_id = $1",
        "DELETE FROM memberships WHERE owner_id = $1",
    ] {
        database.write::<()>(REMOVE, delete, &values[..1]).await?;
    }
    // Revokes the team's expired API keys, which could otherwise be rotated into working keys.
    let revoke = "UPDATE api_keys SET revoked_at = $2 WHERE owner_id = $1 AND revoked_at IS NULL";
    database.write::<()>(REMOVE, revoke, &values[..2]).await?;
    Ok(true)
}
