//! Finds the configuration's errors and warnings for each role. For example, there is a warning for a setting that the
//! role doesn't use.

use super::Role;
use super::error::ConfigError;
use super::load::Loaded;
use super::source::Source;

/// Settings that only allocators use.
const ALLOCATOR_SETTINGS: &str = "cluster.listen cluster.peers cluster.serve_ids";
/// Settings that are only used with Postgres.
const POSTGRES_SETTINGS: &str = "database.replica_urls database.pool_size";
/// Settings for the communication between the nodes of a cluster.
const CLUSTER_SETTINGS: &str = "cluster.allocators cluster.secret cluster.previous_secret cluster.round_trip \
     cluster.id cluster.tls.cert cluster.tls.key cluster.tls.ca";
/// Settings that are only used by nodes with a data directory.
const DATA_DIR_SETTINGS: &str = "cluster.node_id cluster.data_dir cluster.ordered_window";
/// Settings that are only used by nodes with a public port.
const PUBLIC_PORT_SETTINGS: &str = "http.listen http.public_url http.trusted_proxies http.redirect_status \
     http.drain_delay http.max_body_size http.request_timeout \
     http.limits.create http.limits.anonymous http.limits.guess http.limits.follow \
     pages.name pages.color pages.logo pages.languages resp.listen resp.cert resp.key auth.keys_path ids.warm \
     auth.anonymous_create auth.admin_key ids.source ids.fallback ids.headroom ids.min_block ids.max_block \
     cluster.allocators codes.key database.primary_urls cache.redis_url cache.l1_entries cache.l1_ttl \
     clicks.queue_size clicks.keep_days clicks.keep_quarter_hour_days clicks.country_database clicks.country_header \
     clicks.count_interval trace.endpoint trace.one_in https.listen https.cert https.key";
/// The settings of the public port that an allocator uses with `cluster.serve_ids`.
const ID_PORT_SETTINGS: &str = "http.listen http.public_url http.trusted_proxies http.drain_delay http.max_body_size \
     http.request_timeout http.limits.guess pages.name pages.color pages.logo resp.listen resp.cert resp.key \
     auth.keys_path auth.admin_key ids.warm ids.source ids.headroom ids.min_block ids.max_block cluster.allocators \
     trace.endpoint trace.one_in https.listen https.cert https.key";
/// Settings for single sign-on.
const SSO_SETTINGS: &str = "sso.issuer sso.client_id sso.client_secret sso.label sso.scopes sso.ca sso.domains \
     sso.only sso.groups sso.groups_claim sso.default_team sso.default_role sso.roles sso.operator_groups";

impl Role {
    pub(super) fn unused(self) -> Vec<&'static str> {
        let lists: &[&'static str] = match self {
            Self::Dev => &[POSTGRES_SETTINGS, ALLOCATOR_SETTINGS, CLUSTER_SETTINGS],
            Self::Serve => &[ALLOCATOR_SETTINGS, DATA_DIR_SETTINGS],
            Self::Allocator => &[POSTGRES_SETTINGS, PUBLIC_PORT_SETTINGS, SSO_SETTINGS],
        };
        let mut keys: Vec<_> = lists.iter().flat_map(|list| list.split(' ')).collect();
        keys.sort_unstable();
        keys.dedup();
        keys
    }
}

impl Loaded {
    /// Checks that the role can run with this configuration.
    ///
    /// # Errors
    /// Every problem, in one line each, with the setting and its source.
    pub fn check(&self, role: Role) -> Result<(), ConfigError> {
        match role {
            Role::Dev => self.check_dev(),
            Role::Serve => self.check_serve(),
            Role::Allocator => self.check_allocator(false),
        }
    }

    /// The warnings for this role and configuration, one line each.
    pub fn warnings(&self, role: Role) -> Vec<String> {
        let mut warnings = self.unused(role);
        warnings.extend(self.config.trace.warning());
        warnings.extend(self.https_warning(role));
        match role {
            Role::Dev => {}
            Role::Serve => warnings.extend(self.serve_warnings()),
            Role::Allocator => warnings.extend(self.allocator_warnings()),
        }
        warnings
    }

    fn unused(&self, role: Role) -> Vec<String> {
        // Defaults of the role don't count, because the user didn't set them.
        let given = |key: &&'static str| self.source(key).is_some_and(|source| *source != Source::Role);
        let serves_ids = role == Role::Allocator && self.config.cluster.serve_ids;
        let is_for_ids = |key: &str| serves_ids && ID_PORT_SETTINGS.split(' ').any(|used| used == key);
        let unused = role.unused().into_iter().filter(given).filter(|key| !is_for_ids(key));
        unused.map(|key| self.problem(key, format_args!("`{}` doesn't use this setting", role.command()))).collect()
    }
}
