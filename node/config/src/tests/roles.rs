//! Tests of the errors and warnings of each role.

use std::assert_matches;

use super::{Case, Role};
use crate::ConfigError;

const SECRET: (&str, &str) = ("STINT_CLUSTER_SECRET", "sixteen-letters!");
const THREE: &str = "1=a:7101,2=b:7101,3=c:7101";
const CODE_KEY: (&str, &str) = ("STINT_CODE_KEY", "000102030405060708090a0b0c0d0e0f");
const DATABASE: (&str, &str) = ("DATABASE_URL", "postgres://h/d");
const NO_DATABASE: &str = "`database.primary_urls`: is missing: links are stored in Postgres; set DATABASE_URL, or \
     serve only IDs with --ids-only";

type Flags<'a> = &'a [(&'static str, &'static str, &'a str)];

fn lines(checked: Result<(), ConfigError>) -> Vec<String> {
    checked.err().map_or_default(|error| error.problems().to_vec())
}

/// The errors and warnings of `stint allocator` for these settings.
fn allocator(environment: &[(&str, &str)], flags: Flags<'_>, bootstrap: bool) -> (Vec<String>, Vec<String>) {
    let loaded = Case { role: Some(Role::Allocator), environment, flags, ..Case::default() }.load();
    (lines(loaded.check_allocator(bootstrap)), loaded.warnings(Role::Allocator))
}

fn serve(environment: &[(&str, &str)]) -> (Vec<String>, Vec<String>) {
    let loaded = Case { role: Some(Role::Serve), environment, ..Case::default() }.load();
    (lines(loaded.check_serve()), loaded.warnings(Role::Serve))
}

#[test]
fn each_mistake_in_an_allocator_s_settings_is_reported_in_one_line() {
    let refused = |environment: &[(&str, &str)], bootstrap| allocator(environment, &[], bootstrap).0;
    let nothing: [&str; 0] = [];
    assert_eq!(refused(&[], false), nothing);
    assert_eq!(refused(&[SECRET, ("STINT_CLUSTER__PEERS", THREE)], true), nothing);
    assert_eq!(
        refused(&[], true),
        ["`cluster.peers`: is missing: --bootstrap needs a list of all first members, such as --peers \
             1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101"]
    );
    let peers = "1=a:7101,2=0.0.0.0:7101,3=a:7101";
    assert_eq!(
        refused(&[SECRET, ("STINT_CLUSTER__PEERS", peers), ("STINT_CLUSTER__NODE_ID", "4")], true),
        [
            "`cluster.peers` (environment variable STINT_CLUSTER__PEERS): other nodes can't connect to 0.0.0.0:7101: \
             use the host name or IP address of node 2",
            "`cluster.peers` (environment variable STINT_CLUSTER__PEERS): nodes 1 and 3 have the same address, a:7101",
            "`cluster.peers` (environment variable STINT_CLUSTER__PEERS): must contain this node, 4 \
             (`cluster.node_id`, --node-id), but contains only 1, 2, 3",
        ]
    );
}

#[test]
fn an_allocator_needs_a_secret_unless_all_members_are_on_one_machine() {
    let without = "`cluster.secret`: is missing: other machines can reach this allocator; set the same \
         STINT_CLUSTER_SECRET on all allocators and nodes";
    let warning =
        "`cluster.secret`: is not set: any program on this machine can use the allocators; set STINT_CLUSTER_SECRET";
    for (listen, peers) in
        [("0.0.0.0:7101", ""), ("10.0.0.1:7101", ""), ("127.0.0.1:7101", "1=127.0.0.1:1,2=b:1,3=c:1")]
    {
        let environment = [("STINT_CLUSTER__LISTEN", listen), ("STINT_CLUSTER__PEERS", peers)];
        assert_eq!(allocator(&environment, &[], false).0, [without], "{listen} {peers}");
    }
    let here = "1=localhost:7101,2=127.0.0.1:7102,3=[::1]:7103";
    let (refused, warnings) = allocator(&[("STINT_CLUSTER__PEERS", here)], &[], true);
    assert_eq!((refused, warnings), (vec![], vec![warning.to_owned()]));
}

#[test]
fn an_allocator_warns_of_settings_that_are_probably_mistakes() {
    let flags: Flags<'_> = &[("--peers", "cluster.peers", "1=a:7101,2=b:9000")];
    let environment = [SECRET, ("STINT_IDS__MIN_BLOCK", "7"), ("REDIS_URL", "redis://r")];
    assert_eq!(
        allocator(&environment, flags, true).1,
        [
            "`cache.redis_url` (environment variable REDIS_URL): `stint allocator` doesn't use this setting",
            "`ids.min_block` (environment variable STINT_IDS__MIN_BLOCK): `stint allocator` doesn't use this setting",
            "`cluster.peers` (flag --peers): use an odd number of voters: 2 survive no more failures than 1 would",
            "`cluster.listen`: only this machine can connect to 127.0.0.1:7101, but `cluster.peers` names a:7101",
        ]
    );
    let environment = [SECRET, ("STINT_CLUSTER__LISTEN", "0.0.0.0:9000"), ("STINT_CLUSTER__PEERS", THREE)];
    assert!(allocator(&environment, &[], true).1.is_empty(), "the port of a container can differ from its public port");
}

#[test]
fn each_mistake_in_a_shortener_s_settings_is_reported_in_one_line() {
    assert_eq!(
        serve(&[]).0,
        [
            "`cluster.allocators`: is missing: ids.source raft needs the allocators; name them with --allocators \
             allocator-1:7101,allocator-2:7101,allocator-3:7101 or STINT_CLUSTER__ALLOCATORS",
            NO_DATABASE,
            "`codes.key`: is missing: set the same STINT_CODE_KEY on all nodes, and never change it; for a new \
             deployment, create it with `openssl rand -hex 16`",
        ]
    );
    assert_eq!(
        serve(&[("STINT_IDS__ONLY", "true"), ("STINT_CLUSTER__ALLOCATORS", "localhost:7101")]).0,
        ["`auth.admin_key`: is missing: a node without a database needs STINT_ADMIN_KEY or `auth.keys_path`"]
    );
    let exposed = [CODE_KEY, DATABASE, ("STINT_CLUSTER__ALLOCATORS", "127.0.0.1:7101,b:7101")];
    assert_eq!(
        serve(&exposed).0,
        ["`cluster.secret`: is missing: allocators on other machines require it; set the same STINT_CLUSTER_SECRET \
             everywhere"]
    );
}

#[test]
fn the_two_ports_of_a_node_must_have_different_addresses() {
    let refused = |role, listen: (&str, &str), admin: &str| {
        let environment =
            [CODE_KEY, DATABASE, listen, ("STINT_ADMIN__LISTEN", admin), ("STINT_IDS__SOURCE", "postgres")];
        let environment = if role == Role::Serve { &environment[..] } else { &environment[2..4] };
        lines(Case { role: Some(role), environment, ..Case::default() }.load().check(role))
    };
    for (role, key, variable) in [
        (Role::Dev, "http.listen", "STINT_HTTP__LISTEN"),
        (Role::Serve, "http.listen", "STINT_HTTP__LISTEN"),
        (Role::Allocator, "cluster.listen", "STINT_CLUSTER__LISTEN"),
    ] {
        let taken = |admin: &str| {
            format!(
                "`admin.listen` (environment variable STINT_ADMIN__LISTEN): {admin} is already used by `{key}`: choose \
                 another port"
            )
        };
        assert_eq!(refused(role, (variable, "127.0.0.1:80"), "127.0.0.1:80"), [taken("127.0.0.1:80")]);
        assert_eq!(refused(role, (variable, "127.0.0.1:80"), "0.0.0.0:80"), [taken("0.0.0.0:80")]);
        for free in ["127.0.0.1:81", "127.0.0.2:80"] {
            assert_eq!(refused(role, (variable, "127.0.0.1:80"), free), [""; 0]);
        }
        assert_eq!(refused(role, (variable, "127.0.0.1:0"), "127.0.0.1:0"), [""; 0], "port 0 selects two ports");
    }
}

#[test]
fn each_source_of_ids_reports_the_servers_that_are_not_configured() {
    const ALLOCATORS: (&str, &str) = ("STINT_CLUSTER__ALLOCATORS", "localhost:7101");
    const REDIS: (&str, &str) = ("REDIS_URL", "redis://r");
    let refused = |source: &str, fallback: &str, servers: &[(&str, &str)]| {
        let ids = [("STINT_IDS__SOURCE", source), ("STINT_IDS__FALLBACK", fallback)];
        let environment = [&ids[..], &[CODE_KEY], servers].concat();
        serve(&environment).0
    };
    let no_allocators = |who: &str| {
        format!(
            "`cluster.allocators`: is missing: {who} needs the allocators; name them with --allocators \
             allocator-1:7101,allocator-2:7101,allocator-3:7101 or STINT_CLUSTER__ALLOCATORS"
        )
    };
    let no_redis =
        |who: &str| format!("`cache.redis_url`: is missing: {who} needs Redis, which counts its blocks; set REDIS_URL");
    for source in ["raft", "snowflake"] {
        assert_eq!(refused(source, "", &[DATABASE]), [no_allocators(&format!("ids.source {source}"))]);
        assert_eq!(refused(source, "", &[ALLOCATORS]), [NO_DATABASE]);
        assert_eq!(refused(source, "", &[ALLOCATORS, DATABASE]), [""; 0]);
    }
    assert_eq!(refused("redis", "", &[]), [no_redis("ids.source redis"), NO_DATABASE.to_owned()]);
    assert_eq!(refused("redis", "", &[DATABASE]), [no_redis("ids.source redis")]);
    assert_eq!(refused("postgres", "", &[REDIS]), [NO_DATABASE]);
    assert_eq!(
        refused("raft", "redis,postgres", &[ALLOCATORS]),
        [no_redis("ids.fallback redis"), NO_DATABASE.to_owned()]
    );
    assert_eq!(refused("postgres", "raft", &[DATABASE]), [no_allocators("ids.fallback raft")]);
    for (source, fallback) in
        [("raft", "redis,postgres"), ("redis", "raft"), ("redis", "postgres"), ("snowflake", "raft")]
    {
        assert_eq!(refused(source, fallback, &[ALLOCATORS, DATABASE, REDIS]), [""; 0], "{source}, {fallback}");
    }
}

#[test]
fn a_node_that_only_issues_ids_needs_the_allocators_whatever_the_source_of_link_keys() {
    let allocators = ("STINT_CLUSTER__ALLOCATORS", "localhost:7101");
    for (source, fallback) in [("raft", ""), ("snowflake", ""), ("redis", "postgres"), ("postgres", "redis")] {
        let ids = [("STINT_IDS__ONLY", "true"), ("STINT_IDS__SOURCE", source), ("STINT_IDS__FALLBACK", fallback)];
        let environment = [&ids[..], &[SECRET, ("STINT_ADMIN_KEY", "sixteen-letters!")]].concat();
        let refused = serve(&environment).0;
        assert_matches!(&refused[..], [line] if line.contains("--ids-only needs the allocators"));
        let (refused, warnings) = serve(&[&environment[..], &[allocators]].concat());
        assert_eq!(refused, [""; 0], "{source}");
        let is_unused = warnings.iter().any(|line| line.contains("all IDs come from the allocators"));
        assert_eq!(is_unused, matches!(source, "redis" | "postgres"), "{warnings:?}");
    }
}

#[test]
fn a_fallback_that_can_not_help_is_refused() {
    let refused = |source, fallback| {
        let servers = [CODE_KEY, ("STINT_CLUSTER__ALLOCATORS", "localhost:7101"), DATABASE, ("REDIS_URL", "redis://r")];
        let ids = [("STINT_IDS__SOURCE", source), ("STINT_IDS__FALLBACK", fallback)];
        serve(&[&ids[..], &servers].concat()).0
    };
    let line = |problem| format!("`ids.fallback` (environment variable STINT_IDS__FALLBACK): {problem}");
    let snowflake = "snowflake can't be a fallback: without the allocators it works for seconds, but raft works for \
         `ids.headroom`; use raft, or set `ids.source` to snowflake";
    let redis = "redis can't be a fallback for postgres: both need the Postgres primary, so they fail together; put \
         redis first, or remove it";
    assert_eq!(refused("raft", "snowflake"), [line(snowflake)]);
    assert_eq!(refused("postgres", "redis"), [line(redis)]);
    assert_eq!(refused("raft", "postgres,redis,snowflake"), [line(redis), line(snowflake)]);
}

#[test]
fn a_shortener_warns_of_missing_and_unused_settings() {
    let allocators = ("STINT_CLUSTER__ALLOCATORS", "localhost:7101");
    let local = [CODE_KEY, DATABASE, allocators, ("STINT_CLUSTER__NODE_ID", "2")];
    let (refused, warnings) = serve(&local);
    assert!(refused.is_empty(), "{refused:?}");
    assert_eq!(
        warnings,
        [
            "`cluster.node_id` (environment variable STINT_CLUSTER__NODE_ID): `stint serve` doesn't use this setting",
            "`http.public_url`: is not set: short URLs begin with http://127.0.0.1:8080; behind a proxy, set the URL \
             that visitors use (--public-url)",
            "`cluster.secret`: is not set: any program on this machine can use the allocators; set \
             STINT_CLUSTER_SECRET",
        ]
    );
}

#[test]
fn a_node_without_links_does_not_warn_of_their_settings() {
    let allocators = ("STINT_CLUSTER__ALLOCATORS", "localhost:7101");
    let ids = [("STINT_IDS__ONLY", "true"), SECRET, allocators, ("STINT_ADMIN_KEY", "sixteen-letters!")];
    assert_eq!(serve(&ids), (vec![], vec![]));
}

/// The settings in a manifest: its lines `STINT_…: value`.
fn settings(manifest: &str) -> Vec<(&str, &str)> {
    let pairs = manifest.lines().filter_map(|line| line.trim().split_once(": "));
    pairs.filter(|(name, _)| name.starts_with("STINT_")).map(|(name, value)| (name, value.trim_matches('"'))).collect()
}

#[test]
fn the_settings_for_nodes_on_kubernetes_are_complete() {
    let [ids_only, shortener] = ["ids-only", "shortener"]
        .map(|name| std::fs::read_to_string(format!("../../compose/kubernetes/{name}.yaml")).unwrap());
    let mut ids_only = settings(&ids_only);
    ids_only.extend([SECRET, ("STINT_ADMIN_KEY", "sixteen-letters!")]);
    assert_eq!(serve(&ids_only), (vec![], vec![]));
    let mut shortener = settings(&shortener);
    shortener.extend([SECRET, CODE_KEY, DATABASE]);
    assert_eq!(serve(&shortener), (vec![], vec![]));
}

#[test]
fn dev_warns_only_of_settings_that_it_does_not_use() {
    let warnings = |environment| Case { environment, ..Case::default() }.load().warnings(Role::Dev);
    assert_matches!(warnings(&[("STINT_IDS__MIN_BLOCK", "7"), ("STINT_HTTP__DRAIN_DELAY", "1s")])[..], []);
    assert_eq!(
        warnings(&[SECRET]),
        ["`cluster.secret` (environment variable STINT_CLUSTER_SECRET): `stint dev` doesn't use this setting"]
    );
}

#[test]
fn an_allocator_that_serves_ids_is_also_an_id_only_node_of_its_group() {
    let (serves, peers) = (("STINT_CLUSTER__SERVE_IDS", "true"), ("STINT_CLUSTER__PEERS", THREE));
    let config = |environment: &[(&str, &str)]| {
        Case { role: Some(Role::Allocator), environment, ..Case::default() }.load().config
    };
    let group = |environment: &[(&str, &str)]| {
        config(environment).cluster.allocators.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(group(&[serves, peers]), ["a:7101", "b:7101", "c:7101"]);
    assert_eq!(group(&[serves, ("STINT_CLUSTER__LISTEN", "[::]:7104")]), ["[::1]:7104"]);
    assert_eq!(group(&[serves, peers, ("STINT_CLUSTER__ALLOCATORS", "d:7101")]), ["d:7101"]);
    assert_matches!(group(&[peers])[..], []);
    let node = config(&[serves]);
    assert!(node.ids.only && !node.http.listen.is_loopback() && !node.http.drain_delay.get().is_zero());

    let (problems, _) = allocator(&[serves, peers], &[], true);
    let keys: Vec<_> = problems.iter().filter_map(|line| line.split(':').next()).collect();
    assert_eq!(keys, ["`cluster.secret`", "`auth.admin_key`"]);
    let complete = [serves, peers, SECRET, DATABASE, ("STINT_ADMIN_KEY", "sixteen-letters!")];
    let (problems, warnings) = allocator(&complete, &[], true);
    assert!(problems.is_empty(), "{problems:?}");
    let unused: Vec<_> = warnings.iter().filter(|line| line.contains("doesn't use")).collect();
    assert_matches!(&unused[..], [line] if line.contains("DATABASE_URL"));
}

#[test]
fn each_role_warns_of_exactly_the_changed_settings_that_it_does_not_use() {
    let given = [
        ("STINT_LINKS__IGNORE_CASE", "true"),
        ("STINT_HTTP__CORS_ORIGINS", "*"),
        ("STINT_HTTP__DRAIN_DELAY", "1s"),
        ("STINT_IDS__ONLY", "true"),
        ("STINT_CLUSTER__NODE_ID", "2"),
    ];
    for (role, serves_ids, expected) in [
        (Role::Dev, "false", &["ids.only"][..]),
        (Role::Serve, "false", &["cluster.node_id"]),
        (Role::Allocator, "false", &["http.cors_origins", "ids.only", "links.ignore_case"]),
        (Role::Allocator, "true", &["links.ignore_case"]),
    ] {
        let unused = |file, environment: &[(&str, &str)]| -> Vec<String> {
            let environment = [environment, &[("STINT_CLUSTER__SERVE_IDS", serves_ids)]].concat();
            let loaded = Case { role: Some(role), file, environment: &environment, ..Case::default() }.load();
            let warnings = loaded.warnings(role).into_iter().filter(|line| line.contains("doesn't use"));
            warnings.map(|line| line.split('`').nth(1).unwrap().to_owned()).collect()
        };
        assert_eq!(unused(None, &given), expected, "{role:?}");
        assert_eq!(unused(Some(crate::layers::DEFAULTS_FILE), &[]), [""; 0], "{role:?}");
    }
}

#[test]
fn a_collector_that_can_not_be_used_is_named_in_a_warning() {
    let (endpoint, url) = ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://collector:4318");
    let about_traces = |environment: &[(&str, &str)]| {
        serve(environment).1.into_iter().find(|it| it.starts_with("no traces")).unwrap_or_default()
    };
    assert!(about_traces(&[(endpoint, "collector:4318")]).contains("isn't a URL"));
    assert!(about_traces(&[(endpoint, url), ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")]).contains("isn't http/protobuf"));
    assert_eq!(about_traces(&[(endpoint, "collector:4318"), ("OTEL_SDK_DISABLED", "true")]), "");
    assert_eq!(about_traces(&[(endpoint, url)]), "");
    let named = Case { environment: &[("OTEL_RESOURCE_ATTRIBUTES", "a=b,service.name=go%20links")], ..Case::default() };
    assert_eq!(named.load().config.trace.service_name.as_deref(), Some("go links"));
}
