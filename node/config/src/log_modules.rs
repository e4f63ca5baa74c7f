//! Keeps operators' log filters working when a module moves to another crate.

/// Pairs of a module's path in an earlier release and its current path. A log filter may also begin an old path with
/// `stint::` instead of its crate's name.
const MOVED: [(&str, &str); 26] = [
    ("stint::import", "stint_import"),
    ("stint::service", "stint_service"),
    ("stint::storage", "stint_storage"),
    ("stint::admin", "stint_api::admin"),
    ("stint::http", "stint_api::http"),
    ("stint::problem", "stint_api::problem"),
    ("stint::resp", "stint_api::resp"),
    ("stint::http::ui", "stint_pages"),
    ("stint::tasks", "stint_service::tasks"),
    ("stint::client", "stint_cli::client"),
    ("stint_adapters::cache", "stint_redis::cache"),
    ("stint_adapters::clicks", "stint_clicks"),
    ("stint_adapters::ids", "stint_id_sources"),
    ("stint_adapters::limits", "stint_redis::limits"),
    ("stint_adapters::oidc", "stint_oidc"),
    ("stint_adapters::redis_server", "stint_redis::server"),
    ("stint_process::batch", "stint_tasks::batch"),
    ("stint_process::cleanup", "stint_tasks::cleanup"),
    ("stint_process::lifecycle", "stint_tasks::lifecycle"),
    ("stint_process::shares", "stint_tasks::shares"),
    ("stint_process::hosts_file", "stint_service::links::targets::hosts_file"),
    ("stint_process::keys_file", "stint_service::access::keys_file"),
    ("stint_process::failing", "stint_telemetry::failing"),
    ("stint_process::metrics", "stint_telemetry::metrics"),
    ("stint_process::tls", "stint_config::tls"),
    ("stint_process::telemetry::traces", "stint_telemetry::traces"),
];

/// The current paths of the moved modules that `name` selects. As in any filter, `name` selects by prefix.
pub(super) fn current_names(name: &str) -> impl Iterator<Item = String> {
    MOVED.into_iter().filter_map(move |(released, current)| {
        let (name, released) = match name.strip_prefix("stint::") {
            Some(module) => (module, released.split_once("::")?.1),
            None => (name, released),
        };
        match name.strip_prefix(released) {
            Some(inner) => Some(format!("{current}{inner}")),
            None => (released.starts_with(name) && !current.starts_with(name)).then(|| current.to_owned()),
        }
    })
}
