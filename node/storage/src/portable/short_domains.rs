//! Further short domains.

use async_trait::async_trait;
use stint_model::domain::access::OwnerId;
use stint_model::domain::alias::Alias;
use stint_model::domain::label::Title;
use stint_model::domain::short_domain::{DomainId, DomainName, DomainSettings, Logo, ShortDomain};
use stint_model::domain::target_url::TargetUrl;
use stint_model::ports::link_store::StoreError;
use stint_model::ports::short_domain_store::{Registered, ShortDomainStore};

use super::{Portable, Row, Statements, Value, number, text};

const CORRUPT: StoreError = StoreError::Corrupt { what: "short_domains" };
/// How often a registration is tried. Each failure means that another one has succeeded.
const TRIES: usize = 64;

/// One row with only the version if that is `$1`, or if there are no domains.
const LIST: &str = "
    SELECT value AS version, id, host, is_ready, is_http, port, short_domains.name, teams, is_closed,
           home_url, unknown_url, expired_url, logo
    FROM settings LEFT JOIN short_domains ON value <> coalesce($1, '?') WHERE settings.name = 'domains_version'";
const UPDATE: &str = "
    UPDATE short_domains SET is_http = $2, port = $3, name = $4, teams = $5, is_closed = $6,
                             home_url = $7, unknown_url = $8, expired_url = $9
    WHERE host = $1 RETURNING id";
/// With a sequence, a lower number could be committed after a higher one. SQLite's parser needs the `WHERE`.
const INSERT: &str = "
    INSERT INTO short_domains
        (id, is_ready, host, is_http, port, name, teams, is_closed, home_url, unknown_url, expired_url)
    SELECT coalesce(max(id), 0) + 1, false, $1, $2, $3, $4, $5, $6, $7, $8, $9 FROM short_domains WHERE true
    ON CONFLICT DO NOTHING RETURNING id";
const REMOVE: &str = "
    UPDATE short_domains SET host = NULL, name = NULL, teams = NULL, logo = NULL,
                             home_url = NULL, unknown_url = NULL, expired_url = NULL
    WHERE id = $1 AND NOT is_ready AND NOT EXISTS (SELECT 1 FROM aliases WHERE alias > $2 AND alias < $3) RETURNING id";

/// What differs between the database of one node and that of several.
pub(crate) trait Nodes: Statements {
    /// Runs a query that no replica may answer.
    fn read_latest<R: Row>(
        &self,
        operation: &'static str,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> impl Future<Output = Result<Vec<R>, StoreError>> + Send;

    /// See [`ShortDomainStore::has_older_nodes`].
    fn find_older_nodes(&self) -> impl Future<Output = Result<bool, StoreError>> + Send;
}

#[derive(sqlx_macros::FromRow)]
struct DomainRow {
    version: String,
    id: Option<i64>,
    host: Option<String>,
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
impl<S: Nodes> ShortDomainStore for Portable<S> {
    async fn changed_short_domains(&self, version: Option<&str>) -> Result<Option<Registered>, StoreError> {
        let found = registered(self.0.read_latest("look for changed domains", LIST, &[Value::Text(version)]).await?)?;
        Ok((version != Some(found.version.as_str())).then_some(found))
    }

    async fn recent_short_domains(&self) -> Result<Registered, StoreError> {
        registered(self.0.read("list short domains", LIST, &[Value::Text(None)]).await?)
    }

    async fn put_short_domain(&self, host: &DomainName, settings: &DomainSettings) -> Result<DomainId, StoreError> {
        let DomainSettings { is_http, port, name, teams, is_closed, home_url, unknown_url, expired_url } = settings;
        let teams =
            teams.as_ref().map(|teams| teams.iter().map(|team| team.0.to_string()).collect::<Vec<_>>().join(","));
        let values = [
            text(host.as_str()),
            Value::Flag(*is_http),
            Value::Number(port.map(i64::from)),
            Value::Text(name.as_ref().map(Title::as_str)),
            Value::Text(teams.as_deref()),
            Value::Flag(*is_closed),
            Value::Text(home_url.as_ref().map(TargetUrl::as_str)),
            Value::Text(unknown_url.as_ref().map(TargetUrl::as_str)),
            Value::Text(expired_url.as_ref().map(TargetUrl::as_str)),
        ];
        for _ in 0..TRIES {
            for statement in [UPDATE, INSERT] {
                if let Some((id,)) = self.0.write::<(i64,)>("save a short domain", statement, &values).await? {
                    return domain_id(id);
                }
            }
        }
        Err(CORRUPT)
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

    async fn remove_short_domain(&self, domain: DomainId) -> Result<bool, StoreError> {
        let (above, below) = Alias::bounds_on(domain);
        let values = [number(domain.get()), text(&above), text(&below)];
        Ok(self.0.write::<()>("remove a short domain", REMOVE, &values).await?.is_some())
    }

    async fn has_older_nodes(&self) -> Result<bool, StoreError> {
        self.0.find_older_nodes().await
    }
}

fn registered(rows: Vec<DomainRow>) -> Result<Registered, StoreError> {
    let mut all = Registered::default();
    for row in rows {
        all.version.clone_from(&row.version);
        let Some(id) = row.id.map(domain_id).transpose()? else { continue };
        all.newest = all.newest.max(Some(id));
        all.domains.extend(row.into_domain(id)?);
    }
    Ok(all)
}

impl DomainRow {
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
        Ok(Some(ShortDomain::new(id, host, self.is_ready == Some(true), settings, logo)))
    }
}

fn domain_id(number: i64) -> Result<DomainId, StoreError> {
    i32::try_from(number).ok().and_then(DomainId::new).ok_or(CORRUPT)
}
