//! `stint demo`: an ID cluster of three processes on this machine. It says what to type, and what happens to the group.

mod members;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use stint_cli::args::{Command, HealthcheckArgs, Invocation};
use stint_cli::client::{Connection, Console, run_healthcheck, run_namespaces};
use stint_config::{Disk, Inputs, Role, Secret, WebUrl, load};
use stint_model::ports::coordination::Allocator;
use tokio::time::{sleep, timeout};

use self::members::{Member, Members, SIZE};
use super::{print_output, take_signals};
use crate::app::allocators_client;

const NAMESPACE: &str = "orders";
const STARTED_WITHIN: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) async fn run() -> anyhow::Result<ExitCode> {
    let mut signals = take_signals()?;
    let mut members = Members::start()?;
    tokio::select! {
        // Signals are checked first: a service manager signals the members too, and their exit is then no failure.
        biased;
        () = signals.next() => {}
        shown = Box::pin(show(&mut members)) => shown?,
    }
    drop(members);
    print_output("\nAll members have stopped, and their data is deleted.\n")
}

/// Prints instructions, and then each change of the leader and each exit of a member, until no member is left.
async fn show(members: &mut Members) -> anyhow::Result<()> {
    print_output(&format!("Starting {SIZE} members, each with `stint allocator --serve-ids` …\n"))?;
    let inputs = Inputs { role: Role::Serve, file: None, flags: &[], files: &Disk };
    let loaded = load(inputs, members.environment.clone()).map_err(|problems| anyhow!("{problems}"))?;
    let group = allocators_client(&loaded.config.cluster)?;
    let Ok(prepared) = timeout(STARTED_WITHIN, Box::pin(prepare(members))).await else {
        let logs: Vec<_> = members.running.iter().map(Member::last_words).collect();
        bail!("the members weren't ready within a minute; their logs end with:\n{}", logs.join("\n"));
    };
    prepared?;
    print_output(&overview(members))?;
    let mut leader = None;
    while !members.running.is_empty() {
        let has_majority = members.running.len() > SIZE / 2;
        if has_majority
            && let Some(now) = leader_of(&*group, members).await
            && leader.replace(now.number) != Some(now.number)
        {
            print_output(&instructions(now, members))?;
        }
        sleep(POLL_INTERVAL).await;
        while let Some((member, status)) = members.take_ended() {
            let outlook = match members.running.len() {
                0 => "",
                1 => " Without a majority, the last one issues only the IDs that it has reserved.",
                _ if leader == Some(member.number) => " The others elect a new leader.",
                _ => " The others continue.",
            };
            // Only a member that ended by itself has logged a reason.
            let reason = status.code().filter(|code| *code != 0).map(|_| format!("{}\n", member.last_words()));
            let reason = reason.unwrap_or_default();
            print_output(&format!("\nMember {} has ended ({status}).{outlook}\n{reason}", member.number))?;
        }
    }
    Ok(())
}

/// Waits until all members are ready, and creates the namespace.
async fn prepare(members: &mut Members) -> anyhow::Result<()> {
    let (mut stdout, mut stderr) = (std::io::sink(), std::io::sink());
    let mut silent = Console { stdout: &mut stdout, stderr: &mut stderr, progress: false };
    let admin_ports: Vec<_> = members.running.iter().map(|member| member.ports.admin).collect();
    for admin in admin_ports {
        let check = HealthcheckArgs { url: format!("http://{admin}/readyz").parse().context("the admin port")? };
        while run_healthcheck(&check, &mut silent).await != ExitCode::SUCCESS {
            if let Some((member, status)) = members.take_ended() {
                bail!("member {} has ended ({status}):\n{}", member.number, member.last_words());
            }
            sleep(POLL_INTERVAL).await;
        }
    }
    let Command::Namespaces(create) = Invocation::parse(["stint", "namespaces", "create", NAMESPACE])?.command else {
        unreachable!("these arguments name that command")
    };
    let server = WebUrl::of_listener(members.running[0].ports.http);
    let connection = Connection::to_server(server, Some(Secret::new(members.key.as_str())));
    let code = run_namespaces(&create, &connection, &mut silent).await?;
    ensure!(code == ExitCode::SUCCESS, "can't create the namespace `{NAMESPACE}`");
    Ok(())
}

/// The leader, if its process is running. Just after a leader has exited, the other members still report it as leader.
async fn leader_of<'a>(group: &dyn Allocator, members: &'a Members) -> Option<&'a Member> {
    let leader = group.status().await.ok()?.leader?;
    members.running.iter().find(|member| member.number == leader)
}

fn overview(members: &Members) -> String {
    let line = |member: &Member| {
        let (number, pid, ports) = (member.number, member.pid(), &member.ports);
        format!("  {number:<8}{pid:<9}http://{:<17}{:<17}http://{}/metrics", ports.http, ports.resp, ports.admin)
    };
    let lines: Vec<_> = members.running.iter().map(line).collect();
    format!(
        "\n  member  process  HTTP                    Redis protocol   metrics\n{}\n\nThe namespace `{NAMESPACE}` exists. \
         Data and logs are in {}. Ctrl-C stops all members and deletes it.\n",
        lines.join("\n"),
        members.dir().display()
    )
}

/// The commands for the user to try. They request IDs from followers, so that they still work after the leader is
/// killed.
fn instructions(leader: &Member, members: &Members) -> String {
    let mut followers = members.running.iter().filter(|member| member.number != leader.number);
    let first = followers.next().unwrap_or(leader);
    let (http, resp, key) = (first.ports.http, followers.next().unwrap_or(first).ports.resp, &members.key);
    let next = if members.running.len() > SIZE / 2 + 1 {
        "Kill the leader, and get IDs again"
    } else {
        "Killing this leader too ends the majority. The last member then issues only the IDs that it has reserved"
    };
    format!(
        "\nMember {} leads. Get IDs in another terminal; each member has its own block of them:\n\
         \x20   curl -s -X POST http://{http}/api/v1/namespaces/{NAMESPACE}/next -H 'X-Api-Key: {key}'; echo\n\
         \x20   redis-cli -h {} -p {} --no-auth-warning -a {key} INCR {NAMESPACE}\n\
         {next}:\n\
         \x20   kill -9 {}\n",
        leader.number,
        resp.ip(),
        resp.port(),
        leader.pid()
    )
}
