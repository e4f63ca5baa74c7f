//! The commands `allocator`, `serve` and `migrate` of the real program: what each refuses, and how it starts and stops.

use super::startup::error_line;
use crate::support::{Program, eventually, last_line, run};

const SECRET: (&str, &str) = ("STINT_CLUSTER_SECRET", "sixteen-letters!");
const CODE_KEY: (&str, &str) = ("STINT_CODE_KEY", "000102030405060708090a0b0c0d0e0f");
const DATABASE: (&str, &str) = ("DATABASE_URL", "postgres://127.0.0.1:1/stint");
/// Environment variables.
type Variables<'a> = &'a [(&'a str, &'a str)];
/// Flags, environment variables, and the expected error line.
type Mistake<'a> = (&'a [&'a str], Variables<'a>, &'a str);

const THREE: &str = "1=127.0.0.1:7101,2=127.0.0.1:7102,3=127.0.0.1:7103";

#[tokio::test]
async fn a_secret_that_can_be_guessed_is_refused_wherever_it_is_set() {
    let dir = tempfile::tempdir().unwrap();
    let [file, config] = ["key", "stint.toml"].map(|name| dir.path().join(name).to_str().unwrap().to_owned());
    std::fs::write(&file, "guess-me\n").unwrap();
    std::fs::write(&config, "[auth]\nadmin_key = \"guess-me\"\n").unwrap();
    let check: [&str; 2] = ["config", "check"];
    for (arguments, environment) in [
        (&check[..], &[("STINT_ADMIN_KEY", "guess-me")][..]),
        (&check, &[("STINT_AUTH__ADMIN_KEY", "guess-me")]),
        (&check, &[("STINT_ADMIN_KEY_FILE", &file)]),
        (&["config", "check", "--config", &config], &[]),
        (&check, &[("STINT_CLUSTER_SECRET", "guess-me")]),
        (&check, &[("STINT_CLUSTER_SECRET_FILE", &file)]),
    ] {
        let said = last_line(&run(arguments, environment).await, 64);
        assert!(said.contains("must have at least 16 characters (it has 8)"), "{environment:?}: {said}");
        assert!(!said.contains("guess-me"), "{said}");
    }
}

#[tokio::test]
async fn a_wrong_allocator_setting_prints_one_error_line_and_exits_with_64() {
    let cases: [Mistake<'_>; 9] = [
        (
            &["--bootstrap"],
            &[],
            "`cluster.peers`: is missing: --bootstrap needs a list of all first members, such as --peers \
             1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101",
        ),
        (
            &["--node-id", "4", "--peers", THREE, "--bootstrap"],
            &[],
            "`cluster.peers` (flag --peers): must contain this node, 4 (`cluster.node_id`, --node-id), but contains \
             only 1, 2, 3",
        ),
        (
            &["--peers", "1:127.0.0.1:7101"],
            &[],
            "`cluster.peers` (flag --peers): \"1:127.0.0.1:7101\" is not a member such as 1=allocator-1:7101",
        ),
        (
            &["--peers", "1=0.0.0.0:7101"],
            &[SECRET],
            "`cluster.peers` (flag --peers): other nodes can't connect to 0.0.0.0:7101: use the host name or IP \
             address of node 1",
        ),
        (
            &["--listen", "0.0.0.0:7101"],
            &[],
            "`cluster.secret`: is missing: other machines can reach this allocator; set the same STINT_CLUSTER_SECRET \
             on all allocators and nodes",
        ),
        (
            &[],
            &[("STINT_CLUSTER_SECRET", "short")],
            "`cluster.secret` (environment variable STINT_CLUSTER_SECRET): must have at least 16 characters (it has 5)",
        ),
        (&["--node-id", "one"], &[], "`cluster.node_id` (flag --node-id): \"one\" is not a whole number"),
        (
            &["--listen", "allocator-1:7101"],
            &[],
            "`cluster.listen` (flag --listen): \"allocator-1:7101\" is not an address such as 127.0.0.1:8080",
        ),
        (
            &[],
            &[("STINT_CLUSTER__PEER", "1=a:7101")],
            "unknown key `cluster.peer` (environment variable STINT_CLUSTER__PEER); did you mean `cluster.peers`?",
        ),
    ];
    for (flags, environment, expected) in cases {
        let line = error_line(&[&["allocator"], flags].concat(), environment, 64).await;
        assert_eq!(line, format!("configuration: {expected}\n"), "{flags:?}");
    }
}

#[tokio::test]
async fn a_wrong_shortener_setting_prints_one_error_line_and_exits_with_64() {
    let local = ["--allocators", "127.0.0.1:7101"];
    let cases: [Mistake<'_>; 8] = [
        (
            &[],
            &[CODE_KEY, DATABASE],
            "`cluster.allocators`: is missing: ids.source raft needs the allocators; name them with --allocators \
             allocator-1:7101,allocator-2:7101,allocator-3:7101 or STINT_CLUSTER__ALLOCATORS",
        ),
        (
            &["--allocators", "http://a:7101"],
            &[CODE_KEY, DATABASE, SECRET],
            "`cluster.allocators` (flag --allocators): \"http://a:7101\" is not a host and port such as \
             allocator-1:7101",
        ),
        (
            &["--allocators", "127.0.0.1:7101,b:7101"],
            &[CODE_KEY, DATABASE],
            "`cluster.secret`: is missing: allocators on other machines require it; set the same STINT_CLUSTER_SECRET \
             everywhere",
        ),
        (
            &local,
            &[CODE_KEY],
            "`database.primary_urls`: is missing: links are stored in Postgres; set DATABASE_URL, or serve only IDs \
             with --ids-only",
        ),
        (
            &local,
            &[DATABASE],
            "`codes.key`: is missing: set the same STINT_CODE_KEY on all nodes, and never change it; for a new \
             deployment, create it with `openssl rand -hex 16`",
        ),
        (
            &["--ids-only", "--allocators", "127.0.0.1:7101"],
            &[],
            "`auth.admin_key`: is missing: a node without a database needs STINT_ADMIN_KEY or `auth.keys_path`",
        ),
        (
            &["--ids", "rafd", "--allocators", "127.0.0.1:7101"],
            &[CODE_KEY, DATABASE],
            "`ids.source` (flag --ids): \"rafd\" is not one of raft, redis, postgres and snowflake",
        ),
        (
            &local,
            &[CODE_KEY, DATABASE, ("STINT_HTTP__LISEN", "x")],
            "unknown key `http.lisen` (environment variable STINT_HTTP__LISEN); did you mean `http.listen`?",
        ),
    ];
    for (flags, environment, expected) in cases {
        let line = error_line(&[&["serve"], flags].concat(), environment, 64).await;
        assert_eq!(line, format!("configuration: {expected}\n"), "{flags:?}");
    }
}

/// What a command refuses without contacting other servers. `config check` must report the same errors.
#[tokio::test]
async fn the_check_of_a_configuration_refuses_what_the_start_refuses() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().to_str().unwrap();
    let serve = [
        CODE_KEY,
        SECRET,
        DATABASE,
        ("STINT_ADMIN_KEY", "the-admin-key-of-the-tests"),
        ("STINT_CLUSTER__ALLOCATORS", "127.0.0.1:1"),
        ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
        ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
    ];
    let own = [
        SECRET,
        ("STINT_CLUSTER__DATA_DIR", data),
        ("STINT_CLUSTER__LISTEN", "127.0.0.1:0"),
        ("STINT_HTTP__LISTEN", "127.0.0.1:0"),
        ("STINT_ADMIN__LISTEN", "127.0.0.1:0"),
    ];
    let tls = ["CERT", "KEY", "CA"].map(|file| (format!("STINT_CLUSTER__TLS__{file}"), "/nowhere.pem"));
    let tls = tls.each_ref().map(|(name, file)| (name.as_str(), *file));
    let (address, public) = (crate::support::free_address(), ("STINT_HTTP__LISTEN", "STINT_ADMIN__LISTEN"));
    let same_port = [(public.0, address.as_str()), (public.1, &address)];
    let allocators_port = [("STINT_CLUSTER__LISTEN", address.as_str()), (public.1, &address)];
    let mistakes: [(&str, Variables<'_>, Variables<'_>); 13] = [
        ("dev", &own, &[("STINT_PAGES__LANGUAGES", "German")]),
        ("serve", &serve, &[("DATABASE_URL", "")]),
        ("serve", &serve, &[("DATABASE_URL", "postgres://127.0.0.1:1/stint?sslmode=strict")]),
        ("serve", &serve, &[("DATABASE_URL", "postgres://127.0.0.1:1/stint?sslmode=require&sslrootcert=/nowhere.pem")]),
        ("serve", &serve, &[("STINT_DATABASE__REPLICA_URLS", "postgres://127.0.0.1:1/stint?sslmode=strict")]),
        ("serve", &serve, &[("REDIS_URL", "redis://127.0.0.1:1/first")]),
        ("serve", &serve, &[("REDIS_URL", "redis+sentinel://127.0.0.1:1")]),
        ("serve", &serve, &tls),
        ("serve", &serve, &same_port),
        ("serve", &serve, &[("STINT_IDS__ONLY", "true"), ("STINT_ADMIN_KEY", "")]),
        ("dev", &own, &same_port),
        ("allocator", &own, &tls),
        ("allocator", &own, &allocators_port),
    ];
    for (role, settings, mistake) in mistakes {
        let given = |name: &str| mistake.iter().any(|(other, _)| *other == name);
        let settings = settings.iter().copied().filter(|(name, _)| !given(name));
        let settings: Vec<_> = settings.chain(mistake.iter().copied()).filter(|(_, value)| !value.is_empty()).collect();
        let (started, checked) =
            (run(&[role], &settings).await, run(&["config", "check", "--role", role], &settings).await);
        let last =
            |output: &std::process::Output| String::from_utf8_lossy(&output.stderr).lines().last().map(str::to_owned);
        assert!(!started.status.success(), "{role} {mistake:?}: {started:?}");
        assert_eq!((checked.status, last(&checked)), (started.status, last(&started)), "{role} {mistake:?}");
    }
    for (role, settings) in [("serve", &serve[..]), ("dev", &own), ("allocator", &own)] {
        assert_eq!(run(&["config", "check", "--role", role], settings).await.stdout, b"ok\n", "{role}");
    }
}

#[tokio::test]
async fn wrong_values_that_only_their_users_recognize_have_the_exit_code_of_a_wrong_setting() {
    for (mistake, named) in
        [(("STINT_PAGES__LANGUAGES", "German"), "pages.languages"), (("STINT_PAGES__LOGO", "logo.txt"), "pages.logo")]
    {
        let settings = [CODE_KEY, DATABASE, ("STINT_IDS__SOURCE", "postgres"), mistake];
        let line = error_line(&["config", "check", "--role", "serve"], &settings, 64).await;
        assert!(line.contains(named), "{line}");
    }
}

#[tokio::test]
async fn the_check_prints_warnings_beside_its_ok() {
    let output =
        run(&["config", "check", "--role", "allocator"], &[SECRET, ("STINT_LINKS__IGNORE_CASE", "true")]).await;
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(0), b"ok\n".as_slice()));
    assert_eq!(
        String::from_utf8(output.stderr).unwrap(),
        "warning: `links.ignore_case` (environment variable STINT_LINKS__IGNORE_CASE): `stint allocator` doesn't use \
         this setting\n"
    );
}

#[tokio::test]
async fn the_check_of_a_node_without_links_reads_no_files_of_links() {
    let common = [SECRET, ("STINT_ADMIN_KEY", "the-admin-key-of-the-tests"), ("STINT_LINKS__BLOCKLISTS", "/nowhere")];
    for (role, own) in [
        ("allocator", &[("STINT_CLUSTER__SERVE_IDS", "true")][..]),
        ("serve", &[("STINT_IDS__ONLY", "true"), ("STINT_CLUSTER__ALLOCATORS", "127.0.0.1:1")]),
    ] {
        let output = run(&["config", "check", "--role", role], &[&common[..], own].concat()).await;
        assert_eq!(output.stdout, b"ok\n", "{output:?}");
    }
}

#[tokio::test]
async fn several_mistakes_are_reported_at_once() {
    let output = run(&["serve"], &[]).await;
    assert_eq!(output.status.code(), Some(64));
    let said = String::from_utf8(output.stderr).unwrap();
    let keys = ["`cluster.allocators`", "`database.primary_urls`", "`codes.key`"];
    assert_eq!(said.lines().count(), keys.len(), "{said}");
    assert!(keys.iter().all(|key| said.contains(key)), "{said}");
}

#[tokio::test]
async fn the_configuration_of_each_role_is_checked_and_shown() {
    let line = error_line(&["config", "check", "--role", "serve"], &[CODE_KEY, DATABASE], 64).await;
    assert!(line.contains("`cluster.allocators`"), "{line}");
    let variables = [CODE_KEY, DATABASE, SECRET, ("STINT_CLUSTER__ALLOCATORS", "a:7101,b:7101")];
    let output = run(&["config", "check", "--role", "serve"], &variables).await;
    assert_eq!((output.status.code(), output.stdout.as_slice()), (Some(0), b"ok\n".as_slice()));
    let output = run(&["config", "show", "--role", "serve"], &variables).await;
    let shown = String::from_utf8(output.stdout).unwrap();
    assert!(shown.contains("listen = \"0.0.0.0:8080\" # default of this command"), "{shown}");
    assert!(!shown.contains(SECRET.1), "{shown}");
}

#[tokio::test]
async fn a_cluster_command_asks_the_allocators_that_are_named_or_configured() {
    let missing = "configuration: `cluster.secret`: is missing: allocators on other machines require it; set the same \
                   STINT_CLUSTER_SECRET everywhere\n";
    assert_eq!(error_line(&["cluster", "status", "--allocators", "b:7101"], &[], 64).await, missing);
    let configured = [("STINT_CLUSTER__ALLOCATORS", "b:7101")];
    assert_eq!(error_line(&["cluster", "remove", "2"], &configured, 64).await, missing);
    let line = error_line(&["cluster", "transfer", "--allocators", "127.0.0.1:1"], &[], 1).await;
    assert!(line.starts_with("stint: ") && !line.contains("8080"), "{line}");
    let line = error_line(&["cluster", "status", "--server", "http://127.0.0.1:1"], &configured, 1).await;
    assert!(line.contains("http://127.0.0.1:1"), "--server overrides the environment: {line}");
}

#[tokio::test]
async fn an_allocator_starts_says_that_it_is_ready_and_stops_when_asked() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let arguments = ["--peers", "1=127.0.0.1:7101", "--bootstrap", "--listen", "127.0.0.1:0"];
    let program = Program::start_allocator(&data, &arguments).await;
    assert!(program.banner.contains("runs allocator 1"), "{}", program.banner);
    let admin = program.admin_client();
    eventually("the group has a leader", || async { admin.get("/readyz").await.status == 200 }).await;
    assert_eq!(admin.get("/livez").await.text(), "ok\n");
    assert!(admin.get("/metrics").await.text().contains("stint_build_info"));
    let again = ["allocator", "--data-dir", data.to_str().unwrap(), "--admin-listen", "127.0.0.1:0"];
    let line = error_line(&[&again[..], &arguments].concat(), &[SECRET], 1).await;
    assert!(line.contains("in use by another process"), "{line}");
    assert_eq!(program.terminate().await, Some(0));
}
