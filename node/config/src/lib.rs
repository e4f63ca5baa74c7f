//! Loads and validates Stint's configuration: defaults < file < environment < flags, merged setting by setting.
//!
//! Every value records its source, so each problem is reported in one line that names the setting and its source. All
//! problems are reported together. Callers pass in the environment and the file access, so that tests can fake both.
//!
//! Begin with `config.default.toml`, which declares every setting with its default, its roles and its meaning.
//! [`Config`] has a field for each section, `load.rs` merges the sources, and `rules.rs` validates the values.

mod allocator;
mod auth;
mod cache;
mod cluster;
mod database;
mod declarations;
mod dev;
mod environment;
mod error;
mod http;
mod ids;
mod layers;
mod links;
mod load;
mod log;
mod manual;
mod pages;
mod ports;
mod rules;
mod secret;
mod serve;
mod show;
mod source;
mod sso;
mod text;
pub mod tls;
mod value;
mod warnings;

#[cfg(test)]
mod tests;

use ::http::HeaderName;
pub use auth::{AnonymousCreate, AuthConfig};
pub use cache::{CacheConfig, RedisUrl};
pub use cluster::{ClusterConfig, HostPort, Peer, TlsConfig};
pub use database::{DatabaseConfig, DatabaseUrl};
pub use environment::{ClientEnvironment, client_environment, unicode_variables};
pub use error::ConfigError;
pub use http::{HttpConfig, LimitsConfig};
pub use ids::{IdSourceKind, IdsConfig};
pub use links::LinksConfig;
pub use load::{Inputs, Loaded, load};
pub use log::{LogConfig, LogFilter, LogFormat, TraceConfig};
pub use manual::with_current_tables;
pub use pages::{Color, PagesConfig};
pub use secret::Secret;
use serde::{Deserialize, Serialize};
pub use source::{Disk, Flag, ReadFile, Source};
pub use sso::SsoConfig;
use stint_model::links::statistics::retention::Retention;
pub use value::{ByteSize, ListenAddress, Network, RateLimit, Span, WebUrl};

/// The exit code of all configuration and usage errors (`EX_USAGE` of sysexits).
pub const EXIT_USAGE: u8 = 64;

/// The role of the process. A few defaults depend on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Role {
    /// All functions in one process with embedded storage.
    Dev,
    /// A stateless node, with links or only with IDs.
    Serve,
    /// A member of the allocators' group.
    Allocator,
}

impl Role {
    /// The settings whose defaults for this role differ from `config.default.toml`.
    fn defaults(self) -> &'static [(&'static str, &'static str)] {
        match self {
            // No drain delay: these roles usually have no proxy in front that must notice a shutdown.
            Self::Dev | Self::Allocator => &[("http.drain_delay", "0s")],
            Self::Serve => &[("http.listen", "0.0.0.0:8080")],
        }
    }

    /// The command, as users type it.
    pub const fn command(self) -> &'static str {
        match self {
            Self::Dev => "stint dev",
            Self::Serve => "stint serve",
            Self::Allocator => "stint allocator",
        }
    }
}

/// The whole configuration. `config.default.toml` describes every setting.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The public port.
    pub http: HttpConfig,
    /// The same routes over TLS.
    pub https: PortConfig,
    /// The names and targets of links.
    pub links: LinksConfig,
    /// The look of the pages.
    pub pages: PagesConfig,
    /// The admin port.
    pub admin: AdminConfig,
    /// The port for the Redis protocol.
    pub resp: PortConfig,
    /// Access without an API key, and the admin key.
    pub auth: AuthConfig,
    /// Single sign-on.
    pub sso: SsoConfig,
    /// The source of link keys and IDs.
    pub ids: IdsConfig,
    /// The allocators.
    pub cluster: ClusterConfig,
    /// The code key.
    pub codes: CodesConfig,
    /// Postgres.
    pub database: DatabaseConfig,
    /// The caches for redirects.
    pub cache: CacheConfig,
    /// Click counting.
    pub clicks: ClicksConfig,
    pub log: LogConfig,
    pub trace: TraceConfig,
}

/// Section `admin`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AdminConfig {
    /// The address for metrics, readiness checks and the log level.
    #[serde(with = "text::one")]
    pub listen: ListenAddress,
}

/// Sections `https` and `resp`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct PortConfig {
    /// The address to listen on. `None` disables the port.
    #[serde(with = "text::optional")]
    pub listen: Option<ListenAddress>,
    /// The file with the certificate chain for TLS.
    #[serde(with = "text::optional")]
    pub cert: Option<String>,
    /// The file with the TLS certificate's private key.
    #[serde(with = "text::optional")]
    pub key: Option<String>,
}

/// Section `codes`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct CodesConfig {
    /// The code key, 32 hexadecimal digits.
    #[serde(with = "text::optional")]
    pub key: Option<Secret>,
}

/// Section `clicks`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct ClicksConfig {
    /// How many links can have clicks that wait in memory to be counted.
    pub queue_size: usize,
    /// How many days statistics are kept.
    pub keep_days: u16,
    /// How many days the statistics of quarter hours are kept.
    pub keep_quarter_hour_days: u16,
    /// Whether `keep_days` and `keep_quarter_hour_days` were set, if only to their defaults.
    #[serde(skip)]
    is_retention_explicit: [bool; 2],
    /// The shortest time between two rounds of counting.
    #[serde(with = "text::one")]
    pub count_interval: Span,
    /// The MaxMind file that maps IP addresses to countries.
    #[serde(with = "text::optional")]
    pub country_database: Option<String>,
    /// The header in which a trusted proxy names the visitor's country.
    #[serde(with = "text::optional")]
    pub country_header: Option<HeaderName>,
}

impl ClicksConfig {
    /// The retention of days, and of quarter hours.
    pub fn retention(&self) -> [Retention; 2] {
        let days = [self.keep_days, self.keep_quarter_hour_days];
        [0, 1].map(|index| Retention { days: days[index], is_explicit: self.is_retention_explicit[index] })
    }
}
