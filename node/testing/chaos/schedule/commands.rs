//! Every command line that the operator uses. A test compares them with the program's definition of its commands, so
//! that no new command or flag escapes the schedules.
//!
//! The lines leave out the program's name, and how to reach the server or the group. Their words contain no spaces.

#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::path::Path;

use fastrand::Rng;

use super::catalog::{Definition, Kind, SERVICE_POOL, SNOWFLAKE, TENANTS};
use super::machines::Ports;

/// Stint's default epoch, in Unix milliseconds.
const DEFAULT_EPOCH_MS: u64 = 1_514_736_000_000;
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

pub(super) const FOUND_GROUP: &str = "cluster init";
pub(super) const GROUP_STATUS: &str = "cluster status";
pub(super) const GROUP_STATUS_AS_JSON: &str = "cluster status --json";
pub(super) const RESET_TIME: &str = "cluster reset-time";
pub(super) const MIGRATE: &str = "migrate";
pub(super) const LIST_NAMESPACES: &str = "namespaces list --json";
pub(super) const LIST_PATTERNS: &str = "patterns list --json";

/// Starts a member. `peers` are the group's founders.
pub(super) fn start_member(number: u64, ports: Ports, data: &Path, peers: &str, serves_ids: bool) -> String {
    let Ports { rpc, admin, http, resp } = ports;
    let mut line = format!("allocator --node-id {number} --peers {peers} --data-dir {}", data.display());
    add(&mut line, "--listen", Some(loopback(rpc)));
    add(&mut line, "--admin-listen", Some(loopback(admin)));
    if serves_ids {
        line += " --serve-ids";
        add(&mut line, "--http-listen", Some(loopback(http)));
        add(&mut line, "--resp-listen", Some(loopback(resp)));
    }
    line
}

/// Starts a node. `source` is that of its link keys, and `snowflake` also turns on Snowflake IDs.
pub(super) fn start_node(ports: Ports, allocators: &str, source: &str, has_links: bool) -> String {
    let mut line = format!("serve --allocators {allocators} --ids {source}");
    add(&mut line, "--listen", Some(loopback(ports.http)));
    add(&mut line, "--admin-listen", Some(loopback(ports.admin)));
    switch(&mut line, "--ids-only", !has_links);
    line
}

pub(super) fn start_dev(ports: Ports, data: &Path) -> String {
    let mut line = format!("dev --data-dir {}", data.display());
    add(&mut line, "--listen", Some(loopback(ports.http)));
    add(&mut line, "--admin-listen", Some(loopback(ports.admin)));
    line
}

/// Makes the start of a shortener or of `stint dev` declare a loss.
pub(super) fn with_repair(start: &str) -> String {
    format!("{start} --repair-ids")
}

/// Creates a namespace or a pattern. `is_new` says that its name has never issued IDs.
pub(super) fn create(definition: &Definition, is_new: bool, random: &mut Rng) -> String {
    let Definition { name, kind, start, stride, remainder, max, is_int53, quota, max_block } = definition;
    let mut line = if definition.is_pattern() {
        format!("patterns create {name}* --max-namespaces {}", random.usize(TENANTS..100))
    } else {
        format!("namespaces create {name}")
    };
    line += match kind {
        Kind::Normal => "",
        Kind::Ordered => " --ordered",
        Kind::Compact => " --compact",
        // The name decides, so that a namespace that is created again keeps the form of its IDs.
        Kind::Periodic if name.ends_with(['0', '2', '4', '6', '8']) => " --kind periodic --period year --digits 7",
        Kind::Periodic => " --kind periodic --period day --digits 7 --time-zone Asia/Tokyo",
        // A restore pauses the short IDs, and skips the long ones.
        Kind::Scrambled if random.bool() => " --kind scrambled --digits 8",
        Kind::Scrambled => " --kind scrambled --digits 18",
    };
    if kind.is_counter() {
        add(&mut line, "--start", Some(start));
    }
    if *stride > 1 {
        add(&mut line, "--stride", Some(stride));
        add(&mut line, if random.bool() { "--remainder" } else { "--offset" }, Some(remainder));
    }
    add(&mut line, "--max", *max);
    add(&mut line, "--quota", *quota);
    add(&mut line, "--max-block", *max_block);
    switch(&mut line, "--int53", *is_int53);
    switch(&mut line, "--never-existed", is_new && random.bool());
    line
}

/// A random change of a namespace whose floor is `floor`, other than of its `max`.
pub(super) fn change_namespace(name: &str, floor: u64, random: &mut Rng) -> String {
    match random.u8(..6) {
        0 => format!("namespaces set {name} --quota {}", random.u64(100..100_000)),
        1 => remove_quota(name),
        2 => format!("namespaces set {name} --max-block {}", random.u64(1..300)),
        3 => format!("namespaces set {name} --floor {}", floor + random.u64(..500)),
        4 => retire(name),
        _ => reinstate(name),
    }
}

pub(super) fn remove_quota(name: &str) -> String {
    format!("namespaces set {name} --no-quota")
}

pub(super) fn set_max(name: &str, max: u64) -> String {
    format!("namespaces set {name} --max {max}")
}

pub(super) fn retire(name: &str) -> String {
    format!("namespaces retire {name}")
}

pub(super) fn reinstate(name: &str) -> String {
    format!("namespaces reinstate {name}")
}

pub(super) fn resume_namespace(name: &str, floor: u64) -> String {
    format!("namespaces set {name} --resume --floor {floor}")
}

/// Prints the floor that is above all scrambled IDs on its standard input.
pub(super) fn find_scrambled_floor(name: &str) -> String {
    format!("namespaces counters {name} --only-floor")
}

/// A random change of a pattern whose floor is `floor`.
pub(super) fn change_pattern(prefix: &str, floor: u64, random: &mut Rng) -> String {
    if random.bool() {
        limit_tenants(prefix, random.usize(..2 * TENANTS))
    } else {
        format!("patterns set {prefix}* --floor {}", floor + random.u64(..500))
    }
}

pub(super) fn limit_tenants(prefix: &str, most: usize) -> String {
    format!("patterns set {prefix}* --max-namespaces {most}")
}

pub(super) fn resume_pattern(prefix: &str, floor: u64) -> String {
    format!("patterns set {prefix}* --resume --floor {floor}")
}

pub(super) fn resume_pattern_from_file(prefix: &str, highest_ids: &Path, is_dry_run: bool) -> String {
    let mut line = format!("patterns set {prefix}* --resume --complete --highest-ids {}", highest_ids.display());
    switch(&mut line, "--dry-run", is_dry_run);
    line
}

pub(super) fn create_pool(name: &str, random: &mut Rng) -> String {
    format!("pools create {name} --first {} --size {}", random.u8(..4), random.u8(4..10))
}

/// A random change of a pool. `step` is the number of the operator's step, so that the epoch keeps moving earlier.
pub(super) fn change_pool(step: u32, random: &mut Rng) -> String {
    match random.u8(..4) {
        0 => create_pool(&format!("pool-{step}"), random),
        1 => format!("pools set {SERVICE_POOL} --first {} --size {}", random.u8(..4), random.u8(4..10)),
        2 => format!("pools set {SNOWFLAKE} --first {} --size {}", random.u8(..8), random.u16(200..1_000)),
        _ => format!("pools set {SNOWFLAKE} --epoch-ms {}", DEFAULT_EPOCH_MS - u64::from(step) * DAY_MS),
    }
}

pub(super) fn resume_pool() -> String {
    format!("pools set {SERVICE_POOL} --resume")
}

/// Creates a service's API key, in the database or in a `file`.
pub(super) fn create_key(name: &str, file: Option<&Path>) -> String {
    let mut line = format!("keys create --name {name} --scopes ids --namespaces *");
    add(&mut line, "--file", file.map(Path::display));
    line
}

pub(super) fn rotate_key(id: u64) -> String {
    format!("keys rotate {id} --grace 10s")
}

pub(super) fn revoke_key(id: u64) -> String {
    format!("keys revoke {id}")
}

pub(super) fn add_member(number: u64, address: &str) -> String {
    format!("cluster add {number}={address}")
}

pub(super) fn remove_member(number: u64) -> String {
    format!("cluster remove {number}")
}

pub(super) fn transfer(to: Option<u64>) -> String {
    to.map_or_else(|| "cluster transfer".to_owned(), |number| format!("cluster transfer {number}"))
}

pub(super) fn recover(since: Option<jiff::Timestamp>) -> String {
    let mut line = "cluster recover --yes".to_owned();
    add(&mut line, "--since", since);
    line
}

pub(super) fn export(file: &Path) -> String {
    format!("cluster export {}", file.display())
}

pub(super) fn import(file: &Path, is_dry_run: bool) -> String {
    let mut line = format!("cluster import {}", file.display());
    switch(&mut line, "--dry-run", is_dry_run);
    line
}

pub(super) fn loopback(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

fn add(line: &mut String, flag: &str, value: Option<impl std::fmt::Display>) {
    if let Some(value) = value {
        write!(line, " {flag} {value}").expect("a string can grow");
    }
}

fn switch(line: &mut String, flag: &str, is_on: bool) {
    if is_on {
        write!(line, " {flag}").expect("a string can grow");
    }
}
