//! The startup checks that need no running node. `stint config check` runs them, to report errors before a start.

use stint_config::{Config, Role};
use stint_model::domain::warning::Warning;
use stint_storage::postgres::servers::Servers;

use super::api::configured_keys;
use super::brand::{brand, languages};
use super::coordination::certificates;
use super::frontend::resp_tls;
use super::link_settings::LinkSettings;
use super::serve::{database_servers, redis_server};

/// Reads addresses and files in the same way as a start in this role. Connects to nothing and writes nothing.
///
/// # Errors
/// The error with which the start would fail.
pub fn check_start(config: &Config, role: Role) -> anyhow::Result<Vec<Warning>> {
    let mut warnings = Vec::new();
    if role != Role::Allocator || config.cluster.serve_ids {
        brand(&config.pages)?;
        languages(&config.pages)?;
        let settings = LinkSettings::read(config, config.http.listen.get())?;
        warnings.extend(settings.countries.and_then(|countries| countries.warning()));
        configured_keys(config)?;
        resp_tls(&config.resp)?;
    }
    if role == Role::Dev {
        return Ok(warnings);
    }
    certificates(&config.cluster)?;
    if role == Role::Serve && !config.ids.only {
        redis_server(config)?;
        Servers::check_options(&database_servers(config))?;
    }
    Ok(warnings)
}
