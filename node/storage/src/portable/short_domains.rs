//! Further short domains, and their other hosts. Each host is a row.

use async_trait::async_trait;
use stint_model::access::OwnerId;
use stint_model::links::alias::{Alias, OwnWords};
use stint_model::links::ports::short_domain_store::{Registered, ShortDomainStore};
use stint_model::links::short_domain::{DomainId, DomainName, DomainSettings, Logo, OtherHost, ShortDomain};
use stint_model::links::target_url::TargetUrl;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::Title;

use super::{Portable, Statements, Value, number, text};

const CORRUPT: StoreError = StoreError::Corrupt { what: "short_domains" };
/// How often registering a domain or host is tried. An attempt fails only if a concurrent registration has won.
const TRIES: usize = 64;

/// Selects all short domains and the version of their list. If the version is still `$1`, or there are no domains, the
/// result is one row with only the version.
const LIST: &str = "
    SELECT value AS version, id, host, serves, inherits_names, given_words, is_ready, is_http, port,
           short_domains.name, teams, is_closed, home_url, unknown_url, expired_url, logo
    FROM settings LEFT JOIN short_domains ON value <> coalesce($1, '?') WHERE settings.name = 'domains_version'";
const UPDATE: &str = "
    UPDATE short_domains SET is_http = $2, port = $3, name = $4, teams = $5, is_closed = $6,
                             home_url = $7, unknown_url = $8, expired_url = $9
    WHERE host = $1 AND serves IS NULL RETURNING id";
/// Updates a domain's settings if they still have the old values `$10` to `$17` (compare-and-swap).
const CHANGE: &str = "
    UPDATE short_domains SET is_http = $2, port = $3, name = $4, teams = $5, is_closed = $6,
                             home_url = $7, unknown_url = $8, expired_url = $9
    WHERE host = $1 AND serves IS NULL
      AND (is_http, port, name, teams, is_closed, home_url, unknown_url, expired_url)
          IS NOT DISTINCT FROM ($10, $11, $12, $13, $14, $15, $16, $17)
    RETURNING id";
/// Inserts a domain with the ID `max(id) + 1`. With a sequence, a lower ID could be committed after a higher one.
/// SQLite's parser needs the `WHERE`.
const INSERT: &str = "
    INSERT INTO short_domains
        (id, is_ready, host, is_http, port, name, teams, is_closed, home_url, unknown_url, expired_url)
    SELECT coalesce(max(id), 0) + 1, false, $1, $2, $3, $4, $5, $6, $7, $8, $9 FROM short_domains WHERE true
    ON CONFLICT DO NOTHING RETURNING id";
const ADD_HOST: &str = "
    INSERT INTO short_domains (id, is_ready, is_http, is_closed, host, serves, inherits_names)
    SELECT (SELECT coalesce(max(id), 0) + 1 FROM short_domains), false, false, true, $1, $2, $3
    WHERE $2 IS NULL OR EXISTS (SELECT 1 FROM short_domains WHERE id = $2 AND is_ready)
    ON CONFLICT DO NOTHING RETURNING id";
const REMOVE: &str = "
    UPDATE short_domains SET host = NULL, name = NULL, teams = NULL, logo = NULL,
                             home_url = NULL, unknown_url = NULL, expired_url = NULL
    WHERE (id = $1 OR serves = $1) AND EXISTS (SELECT 1 FROM short_domains WHERE id = $1 AND NOT is_ready)
      AND NOT EXISTS (SELECT 1 FROM aliases WHERE alias > $2 AND alias < $3)
    RETURNING id";

#[derive(sqlx_macros::FromRow)]
struct DomainRow {
    version: String,
    id: Option<i64>,
    host: Option<String>,
    serves: Option<i64>,
    inherits_names: Option<bool>,
    given_words: Option<i64>,
    is_ready: Option<bool>,
    is_http: Option<bool>,
    port: Option<i64>,
    name: Option<String>,
    teams: Option<String>,
    is_closed: Option<bool>,
    home_url: Option<String>,
    unknown_url: Option<String>,
    expired_url: Option<String>,
    logo: Option<Vec<u8>>,
}

#[async_trait]
impl<S: Statements> ShortDomainStore for Portable<S> {
    async fn changed_short_domains(&self, version: Option<&str>) -> Result<Option<Registered>, StoreError> {
        let found = registered(self.0.read_latest("look for changed domains", LIST, &[Value::Text(version)]).await?)?;
        Ok((version != Some(found.version.as_str())).then_some(found))
    }

    async fn recent_short_domains(&self) -> Result<Registered, StoreError> {
        registered(self.0.read("list short domains", LIST, &[Value::Text(None)]).await?)
    }

    async fn put_short_domain(&self, host: &DomainName, settings: &DomainSettings) -> Result<DomainId, StoreError> {
        let teams = stored_teams(settings);
        let values: Vec<_> = [text(host.as_str())].into_iter().chain(values(settings, teams.as_deref())).collect();
        for _ in 0..TRIES {
            for statement in [UPDATE, INSERT] {
                if let Some((id,)) = self.0.write::<(i64,)>("save a short domain", statement, &values).await? {
                    return domain_id(id);
                }
            }
        }
        Err(CORRUPT)
    }

    async fn change_short_domain(
        &self,
        host: &DomainName,
        before: &DomainSettings,
        settings: &DomainSettings,
    ) -> Result<bool, StoreError> {
        let (teams, teams_before) = (stored_teams(settings), stored_teams(before));
        let mut all = vec![text(host.as_str())];
        all.extend(values(settings, teams.as_deref()));
        all.extend(values(before, teams_before.as_deref()));
        Ok(self.0.write::<()>("save a short domain", CHANGE, &all).await?.is_some())
    }

    async fn add_host(
        &self,
        host: &DomainName,
        serves: Option<DomainId>,
        inherits_names: bool,
    ) -> Result<(), StoreError> {
        let serves = Value::Number(serves.map(|domain| domain.get().into()));
        let values = [text(host.as_str()), serves, Value::Flag(inherits_names)];
        let is_settled = "SELECT id FROM short_domains WHERE host = $1 OR (id = $2 AND NOT is_ready)";
        for _ in 0..TRIES {
            if self.0.write::<()>("add a host", ADD_HOST, &values).await?.is_some()
                || !self.0.read_latest::<()>("look for a host", is_settled, &values[..2]).await?.is_empty()
            {
                return Ok(());
            }
        }
        Err(CORRUPT)
    }

    async fn give_words(&self, domain: DomainId, words: OwnWords) -> Result<(), StoreError> {
        let set = "UPDATE short_domains SET given_words = given_words | $2 WHERE id = $1";
        self.0.write::<()>("save a short domain", set, &[number(domain.get()), number(words.0)]).await.map(drop)
    }

    async fn set_domain_ready(&self, domain: DomainId, is_ready: bool) -> Result<(), StoreError> {
        let set = "UPDATE short_domains SET is_ready = $2 WHERE id = $1";
        self.0.write::<()>("save a short domain", set, &[number(domain.get()), Value::Flag(is_ready)]).await.map(drop)
    }

    async fn set_domain_logo(&self, domain: DomainId, logo: Option<&Logo>) -> Result<(), StoreError> {
        let set = "UPDATE short_domains SET logo = CASE WHEN $2 THEN $3 END WHERE id = $1";
        let image: &[u8] = logo.map_or(&[][..], |logo| &logo.image()[..]);
        let values = [number(domain.get()), Value::Flag(logo.is_some()), Value::Bytes(image)];
        self.0.write::<()>("save a logo", set, &values).await.map(drop)
    }

    async fn domain_has_names(&self, domain: DomainId) -> Result<bool, StoreError> {
        let find = "SELECT key FROM aliases WHERE alias > $1 AND alias < $2 LIMIT 1";
        let (above, below) = Alias::bounds_on(domain);
        Ok(!self
            .0
            .read_latest::<()>("look for a domain's links", find, &[text(&above), text(&below)])
            .await?
            .is_empty())
    }

    async fn remove_host(&self, domain: DomainId, host: DomainId) -> Result<bool, StoreError> {
        let (above, below) = Alias::bounds_on(domain);
        let values = [number(host.get()), text(&above), text(&below)];
        Ok(self.0.write::<()>("remove a short domain", REMOVE, &values).await?.is_some())
    }
}

fn stored_teams(settings: &DomainSettings) -> Option<String> {
    settings.teams.as_ref().map(|teams| teams.iter().map(|team| team.0.to_string()).collect::<Vec<_>>().join(","))
}

/// A domain's settings as SQL parameters, in the order that [`INSERT`], [`UPDATE`] and [`CHANGE`] expect.
fn values<'a>(settings: &'a DomainSettings, teams: Option<&'a str>) -> [Value<'a>; 8] {
    let DomainSettings { is_http, port, name, teams: _, is_closed, home_url, unknown_url, expired_url } = settings;
    [
        Value::Flag(*is_http),
        Value::Number(port.map(i64::from)),
        Value::Text(name.as_ref().map(Title::as_str)),
        Value::Text(teams),
        Value::Flag(*is_closed),
        Value::Text(home_url.as_ref().map(TargetUrl::as_str)),
        Value::Text(unknown_url.as_ref().map(TargetUrl::as_str)),
        Value::Text(expired_url.as_ref().map(TargetUrl::as_str)),
    ]
}

fn registered(mut rows: Vec<DomainRow>) -> Result<Registered, StoreError> {
    let mut all = Registered::default();
    // Domains come before their other hosts.
    rows.sort_by(|one, other| (one.serves, &one.host).cmp(&(other.serves, &other.host)));
    for row in rows {
        all.version.clone_from(&row.version);
        let Some(id) = row.id.map(domain_id).transpose()? else { continue };
        all.newest = all.newest.max(Some(id));
        match row.serves.map(domain_id).transpose()? {
            None => all.domains.extend(row.into_domain(id)?),
            Some(serves) => {
                if let Some(domain) = all.domains.iter_mut().find(|domain| domain.id == serves) {
                    domain.other_hosts.extend(row.into_other_host(id));
                }
            }
        }
    }
    Ok(all)
}

impl DomainRow {
    /// `None` if the host was removed.
    fn into_other_host(self, number: DomainId) -> Option<OtherHost> {
        let (inherits_names, is_ready) = (self.inherits_names == Some(true), self.is_ready == Some(true));
        Some(OtherHost { number, host: self.host?, inherits_names, is_ready })
    }

    /// `None` if the domain was removed.
    fn into_domain(self, id: DomainId) -> Result<Option<ShortDomain>, StoreError> {
        let Some(host) = self.host else { return Ok(None) };
        let read_teams = |teams: String| -> Result<Vec<OwnerId>, StoreError> {
            teams.split_terminator(',').map(|team| team.parse().map(OwnerId).map_err(|_| CORRUPT)).collect()
        };
        let settings = DomainSettings {
            is_http: self.is_http == Some(true),
            port: self.port.map(u16::try_from).transpose().map_err(|_| CORRUPT)?,
            name: self.name.map(Title::from_stored),
            teams: self.teams.map(read_teams).transpose()?,
            is_closed: self.is_closed == Some(true),
            home_url: self.home_url.as_deref().map(TargetUrl::from_stored),
            unknown_url: self.unknown_url.as_deref().map(TargetUrl::from_stored),
            expired_url: self.expired_url.as_deref().map(TargetUrl::from_stored),
        };
        // A logo that this version can't read must not stop the redirects.
        let logo = self.logo.and_then(|image| Logo::new(&image).ok());
        Ok(Some(ShortDomain {
            inherits_names: self.inherits_names == Some(true),
            given_words: OwnWords(self.given_words.unwrap_or(0)),
            ..ShortDomain::new(id, host, self.is_ready == Some(true), settings, logo)
        }))
    }
}

fn domain_id(number: i64) -> Result<DomainId, StoreError> {
    i32::try_from(number).ok().and_then(DomainId::new).ok_or(CORRUPT)
}
