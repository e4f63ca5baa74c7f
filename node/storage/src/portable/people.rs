//! Teams, people and invitations.
//!
//! A change that takes several statements takes rights away in the first ones, and gives them in the last ones.

use async_trait::async_trait;
use stint_model::access::person::{Address, Membership, Person, PersonId, Rank, Role, Stamp, Team};
use stint_model::access::ports::people_store::{Holding, Invitation, Inviter, NewPerson, PeopleStore};
use stint_model::access::{ApiKeyHash, OwnerId};
use stint_model::links::short_domain::DomainId;
use stint_model::ports::store_error::StoreError;
use stint_model::values::color::DarkColor;
use stint_model::values::label::Title;
use stint_model::values::timestamp::UnixMs;

use super::teams::{self, team};
use super::{Portable, Statements, Value, number, text};
use crate::columns::moment;

/// A query for the [`PersonRow`]s of the people who meet a condition.
macro_rules! people_where {
    ($condition:literal) => {
        concat!(
            "SELECT people.id, address, people.name, password_hash, stamp, is_operator, is_removed,
                    owner_id, owners.name AS owner_name, role
             FROM people LEFT JOIN memberships ON person_id = people.id LEFT JOIN owners ON owners.id = owner_id
             WHERE ",
            $condition,
            " ORDER BY address, people.id, owner_id"
        )
    };
}

/// A query for the [`InvitationRow`]s that meet a condition, and haven't expired at `$2`.
macro_rules! invitations_where {
    ($condition:literal) => {
        concat!(
            "SELECT hash, owner_id, name AS owner_name, address, role, inviter_id, inviter_key, expires_at
             FROM invitations JOIN owners ON owners.id = owner_id WHERE removed_at IS NULL AND expires_at > $2 AND ",
            $condition,
            " ORDER BY address"
        )
    };
}

/// A person with one of their memberships, if they have any.
#[derive(Debug, sqlx_macros::FromRow)]
struct PersonRow {
    id: i64,
    address: String,
    name: String,
    password_hash: Option<String>,
    stamp: i64,
    is_operator: bool,
    is_removed: bool,
    owner_id: Option<i32>,
    owner_name: Option<String>,
    role: Option<String>,
}

/// One row of `invitations`, with its team's name.
#[derive(Debug, sqlx_macros::FromRow)]
struct InvitationRow {
    hash: Vec<u8>,
    owner_id: i32,
    owner_name: String,
    address: String,
    role: Option<String>,
    inviter_id: Option<i64>,
    inviter_key: Option<String>,
    expires_at: i64,
}

/// Groups rows, one for each membership, into people. The rows of each person must be adjacent.
fn people(rows: Vec<PersonRow>) -> Result<Vec<Person>, StoreError> {
    let mut people: Vec<Person> = Vec::new();
    for row in rows {
        let role = row.role.as_deref().map(str::parse::<Role>).transpose();
        let role = role.map_err(|_| StoreError::Corrupt { what: "memberships.role" })?;
        let membership = row.owner_id.zip(row.owner_name).map(|owner| Membership { team: team(owner), role });
        match people.last_mut() {
            Some(person) if person.id.0 == row.id => person.memberships.extend(membership),
            _ => people.push(Person {
                id: PersonId(row.id),
                address: Address::from_stored(row.address),
                name: Title::from_stored(row.name),
                password_hash: row.password_hash,
                stamp: Stamp(row.stamp),
                is_operator: row.is_operator,
                is_removed: row.is_removed,
                memberships: membership.into_iter().collect(),
            }),
        }
    }
    Ok(people)
}

fn invitation(row: InvitationRow) -> Result<Invitation, StoreError> {
    let corrupt = || StoreError::Corrupt { what: "invitations" };
    let key = row.inviter_key.and_then(|key| hex::decode(key).ok()?.try_into().ok()).map(ApiKeyHash);
    Ok(Invitation {
        hash: row.hash.try_into().map_err(|_| corrupt())?,
        team: team((row.owner_id, row.owner_name)),
        address: Address::from_stored(row.address),
        rank: row.role.as_deref().map(str::parse).transpose().map_err(|_| corrupt())?,
        inviter: row.inviter_id.map(PersonId).map(Inviter::Person).or(key.map(Inviter::Key)).ok_or_else(corrupt)?,
        expires_at: moment(row.expires_at)?,
    })
}

/// Runs a statement that returns nothing.
async fn run<S: Statements>(
    store: &S,
    operation: &'static str,
    sql: &'static str,
    values: &[Value<'_>],
) -> Result<(), StoreError> {
    store.write::<()>(operation, sql, values).await.map(drop)
}

#[async_trait]
impl<S: Statements> PeopleStore for Portable<S> {
    async fn default_domain(&self, team: OwnerId) -> Result<Option<DomainId>, StoreError> {
        let find = "SELECT domain_id FROM default_domains WHERE owner_id = $1";
        let mut rows: Vec<(i32,)> = self.0.read("find a team's default domain", find, &[number(team.0)]).await?;
        Ok(rows.pop().and_then(|(id,)| DomainId::new(id)))
    }

    async fn set_default_domain(&self, team: OwnerId, domain: Option<DomainId>) -> Result<(), StoreError> {
        let set = "INSERT INTO default_domains (owner_id, domain_id) VALUES ($1, $2)
                   ON CONFLICT (owner_id) DO UPDATE SET domain_id = $2";
        let id = i64::from(domain.map_or(0, DomainId::get));
        self.0.write::<()>("save a team's default domain", set, &[number(team.0), number(id)]).await.map(drop)
    }

    async fn team_color(&self, team: OwnerId) -> Result<Option<DarkColor>, StoreError> {
        let find = "SELECT color FROM team_colors WHERE owner_id = $1";
        let mut rows: Vec<(String,)> = self.0.read("find a team's colour", find, &[number(team.0)]).await?;
        Ok(rows.pop().and_then(|(color,)| color.parse().ok()))
    }

    async fn set_team_color(&self, team: OwnerId, color: DarkColor) -> Result<(), StoreError> {
        let set =
            "INSERT INTO team_colors (owner_id, color) VALUES ($1, $2) ON CONFLICT (owner_id) DO UPDATE SET color = $2";
        let color = color.to_string();
        self.0.write::<()>("save a team's colour", set, &[number(team.0), text(&color)]).await.map(drop)
    }

    async fn teams(&self) -> Result<Vec<Team>, StoreError> {
        let list = "SELECT id, name FROM owners WHERE id > 0 AND removed_at IS NULL ORDER BY name";
        Ok(self.0.read("list teams", list, &[]).await?.into_iter().map(team).collect())
    }

    async fn team_name(&self, id: OwnerId) -> Result<Option<Title>, StoreError> {
        let find = "SELECT id, name FROM owners WHERE id = $1 AND removed_at IS NULL";
        Ok(self.0.read("find a team", find, &[number(id.0)]).await?.pop().map(|row| team(row).name))
    }

    async fn find_team(&self, name: &str) -> Result<Option<Team>, StoreError> {
        teams::find_team(&self.0, name).await
    }

    async fn put_team(&self, name: &Title) -> Result<Team, StoreError> {
        teams::put_team(&self.0, name).await
    }

    async fn rename_team(&self, team: &Team, name: &Title) -> Result<bool, StoreError> {
        teams::rename_team(&self.0, team, name).await
    }

    async fn holdings(&self, team: OwnerId, now: UnixMs) -> Result<Vec<Holding>, StoreError> {
        teams::holdings(&self.0, team, now).await
    }

    async fn remove_team(&self, team: OwnerId, now: UnixMs) -> Result<bool, StoreError> {
        teams::remove_team(&self.0, team, now).await
    }

    async fn has_passwords(&self) -> Result<bool, StoreError> {
        let find = "SELECT id FROM people WHERE password_hash IS NOT NULL LIMIT 1";
        Ok(!self.0.read::<(i64,)>("find anybody with a password", find, &[]).await?.is_empty())
    }

    /// While the primary is down, this reads a replica. So a person who was removed seconds before the outage may still
    /// be found.
    async fn find_person(&self, id: PersonId) -> Result<Option<Person>, StoreError> {
        Ok(people(self.0.read("find a person", people_where!("people.id = $1"), &[number(id.0)]).await?)?.pop())
    }

    async fn find_by_address(&self, address: &Address) -> Result<Option<Person>, StoreError> {
        let find = people_where!("address = $1 AND password_hash IS NOT NULL");
        Ok(people(self.0.read("find a person", find, &[text(address.as_str())]).await?)?.pop())
    }

    async fn find_vouched(&self, issuer: &str, subject: &str) -> Result<Option<Person>, StoreError> {
        let find = people_where!("issuer = $1 AND subject = $2");
        Ok(people(self.0.read("find a person", find, &[text(issuer), text(subject)]).await?)?.pop())
    }

    async fn all_people(&self, address: Option<&Address>) -> Result<Vec<Person>, StoreError> {
        let list = people_where!("address = coalesce($1, address)");
        people(self.0.read("list people", list, &[Value::Text(address.map(Address::as_str))]).await?)
    }

    async fn list_people(&self, team: OwnerId, for_operator: bool) -> Result<Vec<Person>, StoreError> {
        let list = people_where!(
            "people.id IN (SELECT own.person_id FROM memberships AS own WHERE own.owner_id = $1)
             OR ($2 AND is_operator)"
        );
        people(self.0.read("list people", list, &[number(team.0), Value::Flag(for_operator)]).await?)
    }

    async fn insert_person(&self, new: NewPerson<'_>, password_hash: &str) -> Result<Option<PersonId>, StoreError> {
        let insert = "INSERT INTO people (address, name, stamp, password_hash, is_operator, is_removed)
                      VALUES ($1, $2, $3, $4, false, false) ON CONFLICT DO NOTHING RETURNING id";
        let NewPerson { address, name, stamp } = new;
        let values = [text(address.as_str()), text(name.as_str()), number(stamp.0), text(password_hash)];
        Ok(self.0.write("save a person", insert, &values).await?.map(|(id,)| PersonId(id)))
    }

    async fn put_vouched(
        &self,
        new: NewPerson<'_>,
        issuer: &str,
        subject: &str,
    ) -> Result<Option<PersonId>, StoreError> {
        let put = "INSERT INTO people (address, name, stamp, issuer, subject, is_operator, is_removed)
                   VALUES ($1, $2, $3, $4, $5, false, false) ON CONFLICT (issuer, subject) DO UPDATE
                   SET address = excluded.address, name = excluded.name WHERE NOT people.is_removed RETURNING id";
        let NewPerson { address, name, stamp } = new;
        let values = [text(address.as_str()), text(name.as_str()), number(stamp.0), text(issuer), text(subject)];
        Ok(self.0.write("save a person", put, &values).await?.map(|(id,)| PersonId(id)))
    }

    async fn rename_person(&self, id: PersonId, name: &Title) -> Result<(), StoreError> {
        let update = "UPDATE people SET name = $2 WHERE id = $1";
        run(&self.0, "rename a person", update, &[number(id.0), text(name.as_str())]).await
    }

    async fn set_password(&self, person: &Person, password_hash: &str, stamp: Stamp) -> Result<bool, StoreError> {
        let resets = "DELETE FROM invitations WHERE address = $1 AND role IS NULL";
        run(&self.0, "withdraw invitations", resets, &[text(person.address.as_str())]).await?;
        let update = "UPDATE people SET password_hash = $4, stamp = $5
                      WHERE id = $1 AND stamp = $2 AND is_operator = $3 RETURNING id";
        let values = [
            number(person.id.0),
            number(person.stamp.0),
            Value::Flag(person.is_operator),
            text(password_hash),
            number(stamp.0),
        ];
        Ok(self.0.write::<(i64,)>("change a password", update, &values).await?.is_some())
    }

    async fn set_operator(&self, id: PersonId, is_operator: bool) -> Result<(), StoreError> {
        let update = "UPDATE people SET is_operator = $2 WHERE id = $1 AND NOT is_removed";
        run(&self.0, "change a role", update, &[number(id.0), Value::Flag(is_operator)]).await
    }

    async fn set_role(&self, id: PersonId, team: OwnerId, role: Option<Role>) -> Result<(), StoreError> {
        let Some(role) = role else {
            let delete = "DELETE FROM memberships WHERE person_id = $1 AND owner_id = $2 AND role IS NOT NULL";
            return run(&self.0, "change a role", delete, &[number(id.0), number(team.0)]).await;
        };
        let put = "INSERT INTO memberships (person_id, owner_id, role) VALUES ($1, $2, $3)
                   ON CONFLICT (person_id, owner_id) DO UPDATE SET role = excluded.role
                   WHERE memberships.role IS NOT NULL";
        run(&self.0, "change a role", put, &[number(id.0), number(team.0), text(role.as_str())]).await
    }

    async fn end_sessions(&self, id: PersonId, stamp: Stamp) -> Result<(), StoreError> {
        let update = "UPDATE people SET stamp = $2 WHERE id = $1";
        run(&self.0, "end the sessions of a person", update, &[number(id.0), number(stamp.0)]).await
    }

    async fn end_rights(&self, id: PersonId, stamp: Stamp) -> Result<(), StoreError> {
        const END: &str = "end the rights of a person";
        let values = [number(id.0), number(stamp.0)];
        run(&self.0, END, "UPDATE people SET is_operator = false, stamp = $2 WHERE id = $1", &values).await?;
        run(&self.0, END, "DELETE FROM memberships WHERE person_id = $1 AND role IS NOT NULL", &values[..1]).await
    }

    async fn remove_person(&self, person: &Person, team: Option<OwnerId>, stamp: Stamp) -> Result<(), StoreError> {
        const REMOVE: &str = "remove a person";
        let id = number(person.id.0);
        match (team, person.is_from_provider()) {
            (None, false) => run(&self.0, REMOVE, "DELETE FROM people WHERE id = $1", &[id]).await?,
            (None, true) => {
                let mark = "UPDATE people SET is_removed = true, is_operator = false, address = '', name = $2
                            WHERE id = $1";
                run(&self.0, REMOVE, mark, &[id, text(&person.erased_name())]).await?;
                run(&self.0, REMOVE, "DELETE FROM memberships WHERE person_id = $1", &[id]).await?;
            }
            (Some(team), false) => self.set_role(person.id, team, None).await?,
            (Some(team), true) => {
                let mark = "INSERT INTO memberships (person_id, owner_id) VALUES ($1, $2)
                            ON CONFLICT (person_id, owner_id) DO UPDATE SET role = NULL";
                run(&self.0, REMOVE, mark, &[id, number(team.0)]).await?;
            }
        }
        self.end_sessions(person.id, stamp).await
    }

    async fn let_back_in(&self, id: PersonId, team: Option<OwnerId>) -> Result<(), StoreError> {
        const LET_IN: &str = "let a person back in";
        let id = number(id.0);
        if let Some(team) = team {
            let delete = "DELETE FROM memberships WHERE person_id = $1 AND owner_id = $2 AND role IS NULL";
            return run(&self.0, LET_IN, delete, &[id, number(team.0)]).await;
        }
        let roles = "DELETE FROM memberships WHERE person_id IN (SELECT id FROM people WHERE id = $1 AND is_removed)";
        run(&self.0, LET_IN, roles, &[id]).await?;
        run(&self.0, LET_IN, "UPDATE people SET is_removed = false WHERE id = $1", &[id]).await
    }

    async fn tidy_person(&self, id: PersonId) -> Result<(), StoreError> {
        let id = [number(id.0)];
        let withdraw = "
            DELETE FROM invitations
            WHERE inviter_id = $1 AND NOT EXISTS (SELECT 1 FROM people WHERE id = $1 AND is_operator)
              AND (role = 'operator' OR owner_id NOT IN (
                  SELECT own.owner_id FROM memberships AS own JOIN people ON people.id = own.person_id
                  WHERE own.person_id = $1 AND own.role = 'admin' AND NOT is_removed))";
        run(&self.0, "withdraw invitations", withdraw, &id).await?;
        let forget = "DELETE FROM people WHERE id = $1 AND NOT is_operator AND NOT is_removed
                      AND NOT EXISTS (SELECT 1 FROM memberships WHERE person_id = $1)
                      AND (password_hash IS NOT NULL OR NOT EXISTS (
                          SELECT 1 FROM api_keys WHERE made_by = $1 AND revoked_at IS NULL
                          UNION ALL SELECT 1 FROM shared_statistics WHERE made_by = $1))";
        run(&self.0, "forget a person", forget, &id).await
    }

    async fn put_invitation(&self, invitation: &Invitation, now: UnixMs) -> Result<(), StoreError> {
        run(&self.0, "forget invitations", "DELETE FROM invitations WHERE expires_at <= $1", &[number(now.get())])
            .await?;
        let put = "INSERT INTO invitations (hash, owner_id, address, role, inviter_id, inviter_key, expires_at)
                   VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (owner_id, address) DO UPDATE
                   SET hash = excluded.hash, role = excluded.role, inviter_id = excluded.inviter_id,
                       inviter_key = excluded.inviter_key, expires_at = excluded.expires_at";
        let (person, key) = match invitation.inviter {
            Inviter::Person(id) => (Some(id.0), None),
            Inviter::Key(hash) => (None, Some(hex::encode(hash.0))),
        };
        let values = [
            Value::Bytes(&invitation.hash),
            number(invitation.team.id.0),
            text(invitation.address.as_str()),
            Value::Text(invitation.rank.map(Rank::as_str)),
            Value::Number(person),
            Value::Text(key.as_deref()),
            number(invitation.expires_at.get()),
        ];
        run(&self.0, "save an invitation", put, &values).await
    }

    async fn find_invitation(&self, hash: &[u8; 32], now: UnixMs) -> Result<Option<Invitation>, StoreError> {
        let values = [Value::Bytes(hash), number(now.get())];
        self.0
            .read("find an invitation", invitations_where!("hash = $1"), &values)
            .await?
            .pop()
            .map(invitation)
            .transpose()
    }

    async fn list_invitations(&self, team: OwnerId, now: UnixMs) -> Result<Vec<Invitation>, StoreError> {
        let (list, values) = (invitations_where!("owner_id = $1"), [number(team.0), number(now.get())]);
        self.0.read("list invitations", list, &values).await?.into_iter().map(invitation).collect()
    }

    async fn invitations_made_by(
        &self,
        person: PersonId,
        team: Option<OwnerId>,
        now: UnixMs,
    ) -> Result<Vec<Invitation>, StoreError> {
        let list = invitations_where!("inviter_id = $1 AND owner_id = coalesce($3, owner_id)");
        let values = [number(person.0), number(now.get()), Value::Number(team.map(|team| team.0))];
        self.0.read("list invitations", list, &values).await?.into_iter().map(invitation).collect()
    }

    async fn use_invitation(&self, hash: &[u8; 32]) -> Result<bool, StoreError> {
        let delete = "DELETE FROM invitations WHERE hash = $1 RETURNING expires_at";
        Ok(self.0.write::<(i64,)>("use an invitation", delete, &[Value::Bytes(hash)]).await?.is_some())
    }

    async fn withdraw_invitations(&self, address: &Address, team: Option<OwnerId>) -> Result<(), StoreError> {
        let delete = "DELETE FROM invitations WHERE address = $1 AND owner_id = coalesce($2, owner_id)";
        let values = [text(address.as_str()), Value::Number(team.map(|team| team.0))];
        run(&self.0, "withdraw invitations", delete, &values).await
    }
}
