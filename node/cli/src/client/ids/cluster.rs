//! `stint cluster …`: shows and changes the allocators' group, through a server or by asking the allocators directly.

mod export;
mod kubernetes;
mod layout;
mod recovery;
#[cfg(test)]
mod tests;

use serde_json::Value;
use stint_api::http::ids::wire::cluster::ClusterResponse;
use stint_model::ids::ports::id_source;
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::ports::coordination::{CoordinationError, Listed, MemberChange, MemberError};

pub(crate) use self::export::rehearse_import;
use crate::args::ClusterCommand;
use crate::client::error::ClientError;
use crate::client::http::{Answer, ApiClient, BRIEF, Call};
use crate::client::record::Record;
use crate::client::{Console, GroupAccess};

pub(crate) async fn run(
    command: &ClusterCommand,
    access: &GroupAccess,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let (change, done) = match command {
        ClusterCommand::Status(args) => return status(args.json, access, console).await,
        ClusterCommand::Record(args) => return kubernetes::record(args, access, console).await,
        ClusterCommand::Export(args) => return export::export(&args.file, access, console).await,
        ClusterCommand::Import(args) => return export::import(&args.file, access, console).await,
        ClusterCommand::Init(_) => return init(access, console).await,
        ClusterCommand::Recover(args) => return recovery::recover(args, access, console).await,
        ClusterCommand::ResetTime(_) => return reset_time(access, console).await,
        ClusterCommand::Add(args) => {
            let (node_id, address) = (args.member.node_id, args.member.address.to_string());
            let done = format!("node {node_id} ({address}) is a voter now");
            (MemberChange::Add { node_id, address }, done)
        }
        ClusterCommand::Remove(args) => {
            let done = format!("node {} is no longer a member; its number must not be used again", args.node_id);
            (MemberChange::Remove { node_id: args.node_id }, done)
        }
        ClusterCommand::Transfer(args) => {
            let done =
                args.node_id.map_or_else(|| "another node leads now".to_owned(), |to| format!("node {to} leads now"));
            (MemberChange::Transfer { to: args.node_id }, done)
        }
    };
    match access {
        GroupAccess::Allocators(allocators) => allocators.change_members(change).await.map_err(member_error)?,
        GroupAccess::Server(connection) => {
            request(&connection.client(BRIEF)?, change).await.map_err(client_error)?;
        }
    }
    console.note(done);
    // The transfer has worked, also if the status can't be read.
    if matches!(command, ClusterCommand::Transfer(_))
        && let Ok((cluster, _)) = read_status(access).await
        && let Some(warning) = layout::preferred_voter(&cluster)
    {
        console.note(warning);
    }
    Ok(())
}

async fn init(access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let (cluster_id, is_new) = export::allocators(access)?.init().await?;
    let cluster_id = crate::client::table::printable(&cluster_id);
    console.note(if is_new {
        format!("founded group {cluster_id}")
    } else {
        format!("group {cluster_id} exists already, so nothing was changed")
    });
    Ok(())
}

/// Sends the change to a server. If the response is lost, only a removal is repeated.
async fn request(client: &ApiClient, change: MemberChange) -> Result<(), ClientError> {
    let node = |node_id: u64| ("node_id", Value::from(node_id));
    let call = match change {
        MemberChange::Add { node_id, address } => {
            let member = Record::from_iter([node(node_id), ("address", address.into())]);
            Call::post("/api/v1/cluster/members", &member, None)
        }
        MemberChange::Remove { node_id } => Call::delete(format!("/api/v1/cluster/members/{node_id}")),
        MemberChange::Transfer { to } => {
            Call::post("/api/v1/cluster/leader", &to.map(node).into_iter().collect::<Record>(), None)
        }
    };
    client.send(&call, Answer::success).await.map(drop)
}

fn member_error(error: MemberError) -> anyhow::Error {
    let is_unknown = matches!(error, MemberError::Coordination(CoordinationError::OutcomeUnknown { .. }));
    with_hint(error.into(), is_unknown)
}

fn client_error(error: ClientError) -> anyhow::Error {
    let is_unknown = matches!(error, ClientError::Broken { .. } | ClientError::TimedOut { .. });
    with_hint(error.into(), is_unknown)
}

fn with_hint(error: anyhow::Error, is_unknown: bool) -> anyhow::Error {
    if is_unknown { error.context("the group may have changed, see `stint cluster status`") } else { error }
}

async fn reset_time(access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    #[derive(serde::Deserialize)]
    struct Reset {
        set_back_ms: u64,
    }
    let set_back_ms = match access {
        GroupAccess::Allocators(allocators) => id_source::reset_time(&**allocators).await?,
        GroupAccess::Server(connection) => {
            let call = Call::repeatable_post("/api/v1/cluster/reset-time", &serde_json::json!({}));
            connection.client(BRIEF)?.json::<Reset>(&call).await?.set_back_ms
        }
    };
    if set_back_ms == 0 {
        // A slow answer makes the client repeat the command, so an earlier attempt may have reset the time.
        console.note("the group's time is not ahead of its clocks now; if it was before, make a new export or backup");
    } else {
        console.note(format_args!(
            "set the group's time back by {}; nodes lease new worker IDs within 30 s, and the old ones stay blocked \
             until their leases end; make a new export or backup now",
            layout::span(set_back_ms)
        ));
    }
    Ok(())
}

async fn status(json: bool, access: &GroupAccess, console: &mut Console<'_>) -> anyhow::Result<()> {
    let (cluster, shown) = read_status(access).await?;
    if json { console.print(shown) } else { console.print_lines(layout::lines(&cluster)) }
}

/// The status of the group, both parsed and as JSON text.
async fn read_status(access: &GroupAccess) -> anyhow::Result<(ClusterResponse, String)> {
    Ok(match access {
        GroupAccess::Allocators(allocators) => {
            let cluster = ClusterResponse::new(allocators.tested_status(&Listed::All).await?, SystemClock.unix_ms());
            let shown = serde_json::to_string(&cluster)?;
            (cluster, shown)
        }
        GroupAccess::Server(connection) => {
            let answer = connection.client(BRIEF)?.send(&Call::get("/api/v1/cluster"), Answer::success).await?;
            (answer.json()?, String::from_utf8_lossy(&answer.body).trim_end().to_owned())
        }
    })
}
