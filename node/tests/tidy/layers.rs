//! Rules on which module may use which. Tests are exempt, because they build what they need from several layers. Which
//! crate may use which is defined in their `Cargo.toml`.

use std::collections::{BTreeSet, HashMap};

use crate::Violation;
use crate::source::{Name, Source, crate_of};

/// The modules of `node`, and which others each may use. If you add a module, add it here. `lib` and `app`, which
/// connects the others, may use all of them.
const LAYERS: [(&str, &[&str]); 29] = [
    ("domain", &[]),
    ("ports", &["domain"]),
    ("batch", &["ports"]),
    ("shares", &["domain"]),
    ("service", &["domain", "ports", "batch", "shares", "cache::memory", "keys_file", "metrics::KeyMetrics"]),
    ("problem", &["domain", "ports", "batch", "shares", "service"]),
    ("import", &["domain"]),
    ("keys_file", &["domain", "ports", "metrics"]),
    ("hosts_file", &["domain", "ports", "metrics"]),
    ("redis_server", &["config::RedisUrl", "ports"]),
    ("storage", &["domain", "ports", "batch", "metrics"]),
    ("cache", &["domain", "ports", "batch", "metrics", "redis_server"]),
    ("clicks", &["domain", "ports", "batch", "metrics", "redis_server"]),
    ("limits", &["domain", "ports", "redis_server"]),
    ("oidc", &["config::Secret", "domain", "ports"]),
    ("ids", &["domain", "ports", "batch", "metrics", "redis_server"]),
    (
        "http",
        &[
            "domain",
            "ports",
            "batch",
            "shares",
            "service",
            "problem",
            "clicks::Agent",
            "clicks::AgentKind",
            "clicks::Collector",
            "clicks::Countries",
            "clicks::Profile",
            "clicks::Target",
            "clicks::Visit",
            "import",
            "metrics",
            "telemetry",
        ],
    ),
    ("resp", &["domain", "service", "problem", "metrics"]),
    ("admin", &["service", "metrics", "lifecycle", "telemetry"]),
    ("tasks", &["domain", "ports", "batch", "service", "metrics"]),
    // A client depends only on the HTTP API, and not on the server's code. They share the reader for imports.
    ("client", &["cli", "config", "import", "ports"]),
    ("metrics", &[]),
    ("lifecycle", &["ports"]),
    ("config", &["domain::admission", "domain::label", "domain::person", "domain::target_url"]),
    ("telemetry", &["config", "ports"]),
    ("cli", &["config", "import"]),
    ("data_dir", &["domain", "ports"]),
    ("main", &["program"]),
    ("program", &["app", "cli", "client", "config", "http", "keys_file", "lifecycle", "ports", "telemetry"]),
];

/// The upper layers of `http`, from the lowest to the highest. None of its modules may use one in a higher layer. Those
/// that aren't listed are below all of these.
const HTTP_LAYERS: [&[&str]; 4] = [&["html"], &["routes"], &["ui"], &["layers", "router", "server", "shortcut"]];

/// Crates that only some files of `node` may use. A directory stands for all its files.
const HOMES: [(&str, &[&str]); 6] = [
    ("sqlx", &["storage/"]),
    (
        "redis",
        &[
            "cache/redis.rs",
            "cache/redis/",
            "clicks/",
            "ids/redis_blocks.rs",
            "ids/redis_blocks/",
            "limits/shared.rs",
            "redis_server.rs",
            "redis_server/",
        ],
    ),
    ("axum", &["http.rs", "http/", "admin.rs"]),
    ("openidconnect", &["oidc.rs", "oidc/"]),
    ("snowflake_rs", &["ids/snowflake/"]),
    // Other files use the traits that `ports` passes on.
    ("stint_allocator", &["app/", "metrics/raft.rs", "ports.rs"]),
];

/// Exceptions to [`HOMES`]: what `app` needs to configure `http`.
const ALLOWED_IN_APP: [&str; 1] = ["axum::http::StatusCode"];

/// What `domain` may use besides the standard library: the rules of `idgen`, and pure parsers and hashes.
const PARSERS: [&str; 14] = [
    "hex",
    "idna",
    "jiff",
    "percent_encoding",
    "postcard",
    "serde",
    "serde_json",
    "sha2",
    "stint_idgen",
    "thiserror",
    "unicode_normalization",
    "unicode_security",
    "url",
    "wildmatch",
];

/// Modules use only the layers below them.
pub(crate) fn modules(source: &Source) -> Vec<Violation> {
    let layer = source.top_module();
    if source.within("node").is_none() || ["lib", "app"].contains(&layer) {
        return Vec::new();
    }
    let Some((_, below)) = LAYERS.iter().find(|(name, _)| *name == layer) else {
        return vec![Violation::new(
            &source.path,
            0,
            format!("the module `{layer}` has no layer; add it to LAYERS in tests/tidy/layers.rs"),
        )];
    };
    let is_in = |name: &Name, module: &str| {
        let segments = module.split("::").count();
        name.path[1..].iter().take(segments).eq(module.split("::"))
    };
    let reaches_too_far = |name: &&Name| {
        name.path[0] == "crate" && !is_in(name, layer) && !below.iter().any(|module| is_in(name, module))
    };
    let report = |name: &Name| {
        let shown = name.path.join("::");
        Violation::new(&source.path, name.line, format!("`{layer}` must not use `{shown}`; it may use only {below:?}"))
    };
    source.names().filter(reaches_too_far).map(report).collect()
}

/// Inside `http`, modules use none that is higher in [`HTTP_LAYERS`].
pub(crate) fn inside_http(source: &Source) -> Vec<Violation> {
    let (Some(_), "http", Some(own)) = (source.within("node"), source.top_module(), source.module.get(1)) else {
        return Vec::new();
    };
    let height = |module: &str| HTTP_LAYERS.iter().position(|layer| layer.contains(&module));
    let report = |name: &Name| match &name.path[..] {
        [root, top, used, ..] if root == "crate" && top == "http" && height(used) > height(own) => {
            let why = format!("`http::{own}` must not use `http::{used}`; the layers, upwards, are {HTTP_LAYERS:?}");
            Some(Violation::new(&source.path, name.line, why))
        }
        _ => None,
    };
    source.names().filter_map(report).collect()
}

/// Drivers and frameworks are used only in the files of [`HOMES`].
pub(crate) fn homes(source: &Source) -> Vec<Violation> {
    let Some(file) = source.within("node") else { return Vec::new() };
    let is_at_home = |places: &[&str]| {
        places.iter().any(|place| if place.ends_with('/') { file.starts_with(place) } else { file == *place })
    };
    let mut violations = Vec::new();
    for (name, places) in HOMES.iter().filter(|(_, places)| !is_at_home(places)) {
        for named in source.names().filter(|named| named.path[0] == *name) {
            let shown = named.path.join("::");
            if !(file.starts_with("app/") && ALLOWED_IN_APP.contains(&shown.as_str())) {
                violations.push(Violation::new(
                    &source.path,
                    named.line,
                    format!("`{shown}` may be used only in {places:?}"),
                ));
            }
        }
    }
    violations
}

/// The files of a crate don't import each other in a circle. A file may use its parent modules, because it is a part of
/// them.
pub(crate) fn circles(sources: &[Source]) -> Vec<Violation> {
    let files = sources.iter().filter(|source| source.path.contains("/src/"));
    let files: HashMap<_, _> = files.map(|source| ((crate_of(&source.path), &source.module[..]), source)).collect();
    let imported = |source: &Source, name: &Name| {
        let module = name.path.strip_prefix(&["crate".to_owned()])?;
        let file = |length| files.get(&(crate_of(&source.path), &module[..length]));
        let file = (1..=module.len()).rev().find_map(file)?;
        (!source.module.starts_with(&file.module)).then_some(file.path.as_str())
    };
    let mut imports: BTreeSet<(&str, &str)> = BTreeSet::new();
    for source in files.values() {
        imports.extend(source.names().filter_map(|name| Some((source.path.as_str(), imported(source, name)?))));
    }
    // A file that imports nothing, or that nothing imports, is in no circle.
    loop {
        let (importing, imported): (BTreeSet<_>, BTreeSet<_>) = imports.iter().copied().unzip();
        let before = imports.len();
        imports.retain(|(file, import)| imported.contains(file) && importing.contains(import));
        if imports.len() == before {
            break;
        }
    }
    let report = |(file, import)| Violation::new(file, 0, format!("its import of `{import}` is part of a circle"));
    imports.into_iter().map(report).collect()
}

/// `domain` uses only the standard library, `idgen` and parsers. `dependencies` are those of `node`.
pub(crate) fn domain(source: &Source, dependencies: &BTreeSet<String>) -> Vec<Violation> {
    if source.within("node").is_none() || source.top_module() != "domain" {
        return Vec::new();
    }
    let is_foreign = |name: &&Name| dependencies.contains(&name.path[0]) && !PARSERS.contains(&name.path[0].as_str());
    let report = |name: &Name| {
        Violation::new(
            &source.path,
            name.line,
            format!("`domain` must not use `{}`; it may use only {PARSERS:?}", name.path[0]),
        )
    };
    source.names().filter(is_foreign).map(report).collect()
}

/// The names in `[dependencies]`, as they are written in code.
pub(crate) fn dependencies(manifest: &str) -> BTreeSet<String> {
    let lines = manifest.lines().skip_while(|line| *line != "[dependencies]").skip(1);
    let lines = lines.take_while(|line| !line.starts_with('[')).filter(|line| !line.is_empty());
    let name = |line: &str| line.split(['.', ' ', '=']).next().unwrap_or_default().replace('-', "_");
    lines.map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lines with violations in a file with this text.
    fn lines(rule: impl Fn(&Source) -> Vec<Violation>, path: &str, text: &str) -> Vec<usize> {
        rule(&Source::parse(path, text)).into_iter().map(|violation| violation.line).collect()
    }

    #[test]
    fn a_layer_that_names_one_above_it_is_reported_with_its_line() {
        let text = "use crate::domain::link::Link;\nuse crate::ports::clock::Clock;\n";
        assert_eq!(lines(modules, "node/src/domain/x.rs", text), [2]);
        assert_eq!(lines(modules, "node/src/service/x.rs", text), [0; 0]);
        let upwards = "fn f() {\n    crate::http::document();\n    super::super::app::start();\n}";
        assert_eq!(lines(modules, "node/src/service/x.rs", upwards), [2, 3]);
        assert_eq!(lines(modules, "node/src/app.rs", upwards), [0; 0]);
        assert_eq!(lines(modules, "node/src/service/x.rs", "use crate::{domain, metrics::IdMetrics};"), [1]);
        assert_eq!(lines(modules, "node/src/ids/x.rs", "use crate::metrics::IdMetrics;"), [0; 0]);
        assert_eq!(lines(modules, "node/src/storage/x.rs", "use crate::*;"), [1]);
        assert_eq!(lines(modules, "node/src/service/x.rs", "use crate::cache::{memory::A, redis::B};"), [1]);
        assert_eq!(lines(modules, "node/src/http/x.rs", "use crate::storage::sqlite::SqliteStore;"), [1]);
    }

    #[test]
    fn an_adapter_named_by_the_program_or_a_server_type_named_by_a_client_is_reported() {
        let text = "use stint::app;\nuse stint::storage::sqlite::SqliteStore;\n";
        assert_eq!(lines(modules, "node/src/program.rs", text), [2]);
        assert_eq!(lines(modules, "node/src/client/x.rs", "use crate::config::Secret;\nuse crate::domain::link;"), [2]);
    }

    #[test]
    fn a_route_that_names_a_page_is_reported() {
        let text = "use crate::http::html::message;\nuse crate::http::routes::links;\nuse crate::http::ui::home;\n";
        assert_eq!(lines(inside_http, "node/src/http/ui/x.rs", text), [0; 0]);
        assert_eq!(lines(inside_http, "node/src/http/routes/x.rs", text), [3]);
        assert_eq!(lines(inside_http, "node/src/http/html/x.rs", text), [2, 3]);
        assert_eq!(lines(inside_http, "node/src/http/state.rs", text), [1, 2, 3]);
        assert_eq!(lines(inside_http, "node/src/http/ui.rs", "use super::router::router;"), [1]);
    }

    #[test]
    fn tests_may_name_any_layer() {
        let text = "#[cfg(test)]\nmod tests {\n    use crate::storage::sqlite::SqliteStore;\n}\n";
        assert_eq!(lines(modules, "node/src/ids/x.rs", text), [0; 0]);
    }

    #[test]
    fn a_module_without_a_layer_is_reported() {
        assert_eq!(lines(modules, "node/src/util.rs", "//! Odds and ends."), [0]);
    }

    #[test]
    fn a_driver_outside_its_home_is_reported() {
        assert_eq!(lines(homes, "node/src/http/x.rs", "use axum::Json;\nuse sqlx::query;"), [2]);
        assert_eq!(lines(homes, "node/src/storage/x.rs", "fn f() {\n  sqlx::query(\"\") }"), [0; 0]);
        assert_eq!(lines(homes, "node/src/ids/x.rs", "fn f() {\n  stint_allocator::group::open() }"), [2]);
        assert_eq!(lines(homes, "node/src/cache/x.rs", "use redis::Client;"), [1]);
        assert_eq!(lines(homes, "node/src/app/api.rs", "use axum::http::StatusCode;\nuse axum::Json;"), [2]);
    }

    #[test]
    fn a_framework_in_the_domain_is_reported() {
        let known = dependencies("[dependencies]\ntoml = \"1\"\nurl = \"2\"\n[dev-dependencies]\nx = \"1\"\n");
        assert_eq!(known, ["toml", "url"].map(str::to_owned).into());
        let text = "use url::Url;\nfn f() {\n    toml::from_str(\"\") }";
        let rule = |source: &Source| domain(source, &known);
        assert_eq!(lines(rule, "node/src/domain/x.rs", text), [3]);
        assert_eq!(lines(rule, "node/src/http/x.rs", text), [0; 0]);
    }

    #[test]
    fn files_that_import_each_other_are_reported() {
        let parse = |(path, text)| Source::parse(path, text);
        let files = [
            ("node/src/a.rs", "use crate::b::B;\nuse crate::a::part::Part;"),
            ("node/src/b.rs", "fn f() { crate::c::d() }"),
            ("node/src/c.rs", "use super::a;\nuse crate::e::E;"),
            // These are in no circle: a part of a module, a file that imports one, and a file of another crate.
            ("node/src/a/part.rs", "use super::A;"),
            ("node/src/e.rs", "use f::F;"),
            ("node/src/f.rs", "use crate::a::A;"),
            ("loadtest/src/c.rs", "use crate::b::B;"),
            ("loadtest/src/b.rs", "use crate::a::A;"),
        ];
        let violations = circles(&files.map(parse));
        let files: Vec<_> = violations.iter().map(|violation| violation.file.as_str()).collect();
        assert_eq!(files, ["node/src/a.rs", "node/src/b.rs", "node/src/c.rs"]);
    }
}
