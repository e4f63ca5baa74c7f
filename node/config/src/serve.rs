//! Checks the configuration for `stint serve`, and for the commands that ask the allocators directly.

use super::allocator::NO_SECRET;
use super::error::ConfigError;
use super::load::Loaded;
use super::{Config, IdSourceKind, Role};

impl Loaded {
    /// Checks that `stint serve` has all required settings, and that they fit together.
    ///
    /// # Errors
    /// Every problem, in one line each, with the setting and its source.
    pub fn check_serve(&self) -> Result<(), ConfigError> {
        let mut problems = self.fallback_problems();
        problems.extend(self.source_problems());
        problems.extend(self.client_problems());
        problems.extend(self.shared_ports(Role::Serve));
        if !self.config.ids.only && self.config.database.primary_urls.is_empty() {
            problems.push(self.problem(
                "database.primary_urls",
                "is missing: links are stored in Postgres; set DATABASE_URL, or serve only IDs with --ids-only",
            ));
        }
        if self.config.ids.only && self.config.auth.admin_key.is_none() && self.config.auth.keys_path.is_none() {
            problems.push(self.problem(
                "auth.admin_key",
                "is missing: a node without a database needs STINT_ADMIN_KEY or `auth.keys_path`",
            ));
        }
        if !self.config.ids.only && self.config.codes.key.is_none() {
            problems.push(self.problem(
                "codes.key",
                "is missing: set the same STINT_CODE_KEY on all nodes, and never change it; for a new deployment, \
                 create it with `openssl rand -hex 16`",
            ));
        }
        ConfigError::check(problems)
    }

    /// A line for each server that a source of IDs needs, but that isn't configured.
    fn source_problems(&self) -> Vec<String> {
        use IdSourceKind::{Raft, Redis, Snowflake};
        let Config { ids, cluster, cache, .. } = &self.config;
        let fallbacks = ids.fallback.iter().map(|source| (format!("ids.fallback {source}"), *source));
        let sources: Vec<_> = if ids.only {
            vec![("--ids-only".to_owned(), Raft)]
        } else {
            std::iter::once((format!("ids.source {}", ids.source), ids.source)).chain(fallbacks).collect()
        };
        let needs: [(&str, bool, &[IdSourceKind], &str); 2] = [
            (
                "cluster.allocators",
                cluster.allocators.is_empty(),
                &[Raft, Snowflake],
                "the allocators; name them with --allocators \
                 allocator-1:7101,allocator-2:7101,allocator-3:7101 or STINT_CLUSTER__ALLOCATORS",
            ),
            ("cache.redis_url", cache.redis_url.is_none(), &[Redis], "Redis, which counts its blocks; set REDIS_URL"),
        ];
        let mut problems = Vec::new();
        for (key, _, kinds, what) in needs.into_iter().filter(|(_, is_missing, ..)| *is_missing) {
            if let Some((who, _)) = sources.iter().find(|(_, source)| kinds.contains(source)) {
                problems.push(self.problem(key, format_args!("is missing: {who} needs {what}")));
            }
        }
        problems
    }

    /// A line for each fallback that would fail together with the preferred source.
    fn fallback_problems(&self) -> Vec<String> {
        let ids = &self.config.ids;
        if ids.only {
            return Vec::new();
        }
        let mut earlier = vec![ids.source];
        let mut problems = Vec::new();
        for &source in &ids.fallback {
            match source {
                IdSourceKind::Snowflake => problems.push(
                    "snowflake can't be a fallback: without the allocators it works for seconds, but raft works for \
                     `ids.headroom`; use raft, or set `ids.source` to snowflake",
                ),
                IdSourceKind::Redis if earlier.contains(&IdSourceKind::Postgres) => problems.push(
                    "redis can't be a fallback for postgres: both need the Postgres primary, so they fail together; \
                     put redis first, or remove it",
                ),
                _ => {}
            }
            earlier.push(source);
        }
        problems.into_iter().map(|problem| self.problem("ids.fallback", problem)).collect()
    }

    pub(super) fn serve_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let http = &self.config.http;
        if http.public_url.is_none() && !self.config.ids.only {
            let assumed = http.public_url_at(http.listen.get());
            let message = format!(
                "is not set: short URLs begin with {assumed}; behind a proxy, set the URL that visitors use \
                 (--public-url)"
            );
            warnings.push(self.problem("http.public_url", message));
        }
        let ids = &self.config.ids;
        let has_other_source = matches!(ids.source, IdSourceKind::Redis | IdSourceKind::Postgres);
        if ids.only && has_other_source {
            let message = "has no effect: with --ids-only, all IDs come from the allocators";
            warnings.push(self.problem("ids.source", message));
        }
        let limits = &http.limits;
        let by_address = [limits.anonymous, limits.guess, limits.follow].iter().any(Option::is_some);
        if by_address && http.public_url.is_some() && http.trusted_proxies.is_empty() {
            let message = "is not set: behind a proxy, all clients seem to have one address, and share its rate limits";
            warnings.push(self.problem("http.trusted_proxies", message));
        }
        if self.config.cluster.secret.is_none() && !self.config.cluster.allocators.is_empty() {
            warnings.push(self.problem("cluster.secret", NO_SECRET));
        }
        warnings
    }

    /// Checks that a command can ask the allocators directly.
    ///
    /// # Errors
    /// Every problem, in one line each, with the setting and its source.
    pub fn check_allocators_client(&self) -> Result<(), ConfigError> {
        ConfigError::check(self.client_problems().into_iter().collect())
    }

    fn client_problems(&self) -> Option<String> {
        let cluster = &self.config.cluster;
        let is_exposed = cluster.allocators.iter().any(|allocator| !allocator.is_loopback());
        (is_exposed && cluster.secret.is_none()).then(|| {
            let message =
                "is missing: allocators on other machines require it; set the same STINT_CLUSTER_SECRET everywhere";
            self.problem("cluster.secret", message)
        })
    }
}
