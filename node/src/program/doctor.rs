//! `stint doctor`: decides whether to ask a running node or to try the connections.

use std::path::Path;
use std::process::ExitCode;

use stint_api::diagnosis::Diagnosis;
use stint_cli::args::DoctorArgs;
use stint_cli::client::{Connection, ask_for_diagnosis, print_diagnosis};
use stint_config::{Config, Role, Secret, WebUrl};

use super::{ask_for_server, configuration, console, environment, report_problems, tokio_runtime};
use crate::app::rehearse_start;

/// What `stint doctor` examines: a running node, or a configuration whose connections it tries itself.
enum Subject {
    Running(Connection),
    Settings(Box<Config>),
}

pub(super) fn run(file: Option<&Path>, args: &DoctorArgs) -> anyhow::Result<ExitCode> {
    let diagnosis = match subject(file, args) {
        Ok(Subject::Running(node)) => tokio_runtime()?.block_on(ask_for_diagnosis(&node))?,
        Ok(Subject::Settings(config)) => {
            serde_json::to_value(Diagnosis::from(&tokio_runtime()?.block_on(rehearse_start(&config))))?
        }
        Err(code) => return Ok(code),
    };
    print_diagnosis(&diagnosis, args.json, &mut console())
}

/// Decides from the arguments and the configuration what to examine. If the configuration has problems, prints them and
/// returns the exit code.
fn subject(file: Option<&Path>, args: &DoctorArgs) -> Result<Subject, ExitCode> {
    let (environment, flags) = (environment()?, args.flags());
    let mut loaded = configuration(file, Role::Serve, &flags)?;
    let key = args.key.clone().or(environment.key).or_else(|| loaded.config.auth.admin_key.clone());
    let names_settings = file.is_some() || !flags.is_empty();
    if let Some(url) = args.server.clone().or_else(|| environment.server.filter(|_| !names_settings)) {
        return Ok(Subject::Running(Connection::to_server(url, key)));
    }
    let Config { cluster, database, ids, .. } = &mut loaded.config;
    // `--ids-only` is usually a flag, so it has to be inferred from the settings. An allocator's settings have
    // `cluster.peers` instead of `cluster.allocators`.
    ids.only |= cluster.serve_ids || database.primary_urls.is_empty();
    if ids.only && cluster.allocators.is_empty() {
        cluster.allocators = cluster.peers.iter().map(|peer| peer.address.clone()).collect();
        if cluster.allocators.is_empty() && environment.has_servers {
            return Err(ask_for_server());
        }
        if cluster.allocators.is_empty() {
            return Ok(Subject::Running(local_node(&configuration(file, Role::Dev, &[])?.config, key)));
        }
    }
    let checked = if ids.only { loaded.check_allocators_client() } else { loaded.check_serve() };
    checked.map_err(|problems| report_problems(&problems))?;
    Ok(Subject::Settings(Box::new(loaded.config)))
}

/// A connection to the running `stint dev` with these settings. No other process can open its database.
fn local_node(config: &Config, key: Option<Secret>) -> Connection {
    let saved = || std::fs::read_to_string(config.cluster.data_dir.join("admin.key")).ok();
    let key = key.or_else(|| Some(Secret::new(saved()?.trim().to_owned())));
    Connection::to_server(WebUrl::of_listener(config.http.listen.get()), key)
}
