//! `stint cluster …`: decides whether the command goes through a node or to the allocators themselves.

use std::path::Path;
use std::process::ExitCode;

use stint_cli::args::ClusterCommand;
use stint_cli::client::{Connection, GroupAccess, run_cluster, run_import_rehearsal};
use stint_config::{ClientEnvironment, Role};
use stint_model::ports::coordination::Availability as _;
use stint_telemetry::log::print_error;

use super::{configuration, console, environment, report_problems, run_with_target, tokio_runtime};
use crate::app::allocators_client;

/// Runs `stint cluster …`. It talks to the named server. If none is named and allocators are configured, it asks them
/// directly.
pub(super) fn run(file: Option<&Path>, command: &ClusterCommand) -> anyhow::Result<ExitCode> {
    if let ClusterCommand::Import(args) = command
        && args.dry_run
    {
        return run_import_rehearsal(&args.file, &mut console());
    }
    let group = command.group();
    let ask_server = async |connection: &Connection| {
        run_cluster(command, &GroupAccess::Server(connection.clone()), &mut console()).await
    };
    let environment = match environment() {
        Ok(environment) => environment,
        Err(code) => return Ok(code),
    };
    // These commands talk directly to the allocators, so they ignore STINT_SERVER.
    let is_direct = matches!(command, ClusterCommand::Init(_) | ClusterCommand::Export(_) | ClusterCommand::Import(_));
    let environment = if is_direct { ClientEnvironment::default() } else { environment };
    if let Some(target) = group.named_server(&environment) {
        return run_with_target(file, target, ask_server);
    }
    let loaded = match configuration(file, Role::Serve, &group.flags()) {
        Ok(loaded) => loaded,
        Err(code) => return Ok(code),
    };
    // Nodes run `stint cluster record` before each start, and must also start while the allocators are down.
    if let (ClusterCommand::Record(_), Some(id)) = (command, &loaded.config.cluster.id) {
        print_error(&format!("group {id} is recorded already (cluster.id)"));
        return Ok(ExitCode::SUCCESS);
    }
    if loaded.config.cluster.allocators.is_empty() {
        return run_with_target(file, group.client.target(&environment), ask_server);
    }
    if let Err(problems) = loaded.check_allocators_client() {
        return Ok(report_problems(&problems));
    }
    tokio_runtime()?.block_on(async {
        let allocators = allocators_client(&loaded.config.cluster)?;
        let outcome = run_cluster(command, &GroupAccess::Allocators(allocators.clone()), &mut console()).await;
        if outcome.is_err()
            && !allocators.was_reached()
            && let Some(mismatch) = allocators.find_tls_mismatch().await
        {
            anyhow::bail!(
                "no allocator answered: {mismatch}; check STINT_CLUSTER__TLS__CERT, STINT_CLUSTER__TLS__KEY and \
                 STINT_CLUSTER__TLS__CA"
            );
        }
        outcome
    })
}
