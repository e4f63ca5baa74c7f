//! The operator uses every command and flag of the program, unless the lists below say why not.
//!
//! That the operator calls each function of `commands` is checked by the compiler's lint for dead code.

use std::collections::BTreeSet;

use clap::parser::ValueSource;
use stint_cli::args::Invocation;

use super::*;

/// The commands and flags that the operator leaves out. An entry includes all that begins with its words.
const LEFT_OUT: [(&str, &str); 24] = [
    ("links", "it changes no namespace"),
    ("domains", "it changes no namespace"),
    ("config", "it only reads"),
    ("doctor", "it only reads"),
    ("healthcheck", "it only reads"),
    ("openapi", "it only reads"),
    ("namespaces show", "it only reads"),
    ("pools list", "it only reads"),
    ("pools leases", "it only reads"),
    ("keys list", "it only reads"),
    ("keys token", "it only reads"),
    ("ids", "the callers send its request themselves"),
    ("demo", "it starts a separate cluster"),
    ("move", "it ends the setup; the tests of whole nodes compare the IDs before and after it"),
    ("cluster record", "it writes to Kubernetes, and not to the group"),
    ("allocator --bootstrap", "the manual forbids it in production; the episodes use it"),
    ("allocator --bootstrap-once", "only the Helm chart uses it, and `.ci/kind` tests that"),
    ("allocator --stop-with-stdin", "it only ends the process"),
    ("serve --adopt-database", "the schedules never replace the database"),
    ("serve --public-url", "it only changes the text of short URLs"),
    ("dev --public-url", "it only changes the text of short URLs"),
    ("keys create --owner", "owners have links, and no IDs"),
    ("keys create --expires-at", "a key that has expired is refused like one that was revoked"),
    ("keys rotate --expires-at", "a key that has expired is refused like one that was revoked"),
];

/// The flags that only say where a command goes, or how it prints.
const FOR_ANY_COMMAND: [&str; 6] = ["config", "server", "key", "allocators", "data-dir", "json"];

/// One line from each function, with random arguments.
fn lines(random: &mut Rng) -> Vec<String> {
    let ports = Ports { rpc: 1, admin: 2, http: 3, resp: 4 };
    let file = Path::new("file");
    let kind = random.choice(Kind::ALL).unwrap();
    let counter = random.choice(Kind::COUNTERS).unwrap();
    let fixed = [FOUND_GROUP, GROUP_STATUS, GROUP_STATUS_AS_JSON, RESET_TIME, MIGRATE, LIST_NAMESPACES, LIST_PATTERNS];
    let mut lines = vec![
        start_member(1, ports, file, "1=a:1", random.bool()),
        with_repair(&start_node(ports, "a:1", "raft", random.bool())),
        with_repair(&start_dev(ports, file)),
        create(&Definition::namespace(kind, 1, random), true, random),
        create(&Definition::pattern(counter, 1, random), true, random),
        change_namespace("a", 1, random),
        set_max("a", 1),
        resume_namespace("a", 1),
        find_scrambled_floor("a"),
        change_pattern("a.", 1, random),
        resume_pattern("a.", 1),
        resume_pattern_from_file("a.", file, random.bool()),
        change_pool(1, random),
        resume_pool(),
        create_key("a", Some(file)),
        rotate_key(1),
        revoke_key(1),
        add_member(1, "a:1"),
        remove_member(1),
        transfer(Some(1)),
        recover(Some(jiff::Timestamp::UNIX_EPOCH)),
        export(file),
        import(file, random.bool()),
    ];
    lines.extend(fixed.map(str::to_owned));
    lines
}

/// Each command below `command`, such as `pools set`, and each of its flags, such as `pools set --size`.
fn offered(command: &clap::Command, name: &str) -> Vec<String> {
    if command.has_subcommands() {
        let below = |sub: &clap::Command| offered(sub, format!("{name} {}", sub.get_name()).trim_start());
        return command.get_subcommands().flat_map(below).collect();
    }
    let flags = command.get_arguments().filter_map(clap::Arg::get_long).filter(|flag| !FOR_ANY_COMMAND.contains(flag));
    flags.map(|flag| format!("{name} --{flag}")).chain([name.to_owned()]).collect()
}

/// The command of a line and its flags, in the form of [`offered`].
fn used(definition: &mut clap::Command, line: &str) -> Vec<String> {
    let parsed = definition.try_get_matches_from_mut(["stint"].into_iter().chain(line.split(' ')));
    let parsed = parsed.unwrap_or_else(|error| panic!("{line}: {error}"));
    let mut matches = &parsed;
    let mut command = &*definition;
    let mut words = Vec::new();
    while let Some((word, below)) = matches.subcommand() {
        words.push(word);
        command = command.find_subcommand(word).unwrap();
        matches = below;
    }
    let name = words.join(" ");
    let flags = command.get_arguments().filter(|flag| flag.get_long().is_some_and(|long| long != "help"));
    let given = flags.filter(|flag| matches.value_source(flag.get_id().as_str()) == Some(ValueSource::CommandLine));
    given.map(|flag| format!("{name} --{}", flag.get_long().unwrap())).chain([name.clone()]).collect()
}

#[test]
fn the_operator_uses_every_command_and_flag_that_can_affect_ids() {
    let mut definition = Invocation::definition();
    let mut unused: BTreeSet<String> = offered(&definition, "").into_iter().collect();
    let mut random = Rng::with_seed(1);
    for _ in 0..60 {
        for line in lines(&mut random) {
            for entry in used(&mut definition, &line) {
                unused.remove(&entry);
            }
        }
    }
    for (words, _reason) in LEFT_OUT {
        let before = unused.len();
        unused.retain(|entry| entry != words && !entry.starts_with(&format!("{words} ")));
        assert!(unused.len() < before, "`{words}` is used or gone, so take it off the list");
    }
    assert!(unused.is_empty(), "let the operator of `make chaos` use these, or say why not: {unused:#?}");
}
