//! Reads the settings and files that decide where links lead, and who can sign in to manage them.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use metrics::Gauge;
use stint_clicks::Countries;
use stint_config::Config;
use stint_model::links::hosts::HostSet;
use stint_service::links::targets::hosts_file::HostsFile;
use stint_service::links::targets::own_host::OwnHost;
use stint_service::links::targets::{DomainList, DomainLists, ListSource, TargetPolicy};
use stint_tasks::lifecycle::Tasks;
use stint_telemetry::failing::TaskMonitor;

use super::sso::SsoSettings;

/// What the configuration says about links.
pub(super) struct LinkSettings {
    pub(super) targets: Arc<TargetPolicy>,
    pub(super) countries: Option<Arc<Countries>>,
    pub(super) ignore_case: bool,
    pub(super) sso: Option<SsoSettings>,
    /// The files with lists of domains, each with `true` for an allowlist or `false` for a blocklist.
    files: Vec<(HostsFile, bool)>,
}

impl LinkSettings {
    /// Reads the files for a node whose public ports are at `listener` and `https`.
    pub(super) fn read(config: &Config, listener: SocketAddr, https: Option<SocketAddr>) -> anyhow::Result<Self> {
        let links = &config.links;
        let url = config.http.public_url_at(listener).as_str().parse().context("the public URL (http.public_url)")?;
        let targets = Arc::new(TargetPolicy {
            own_host: OwnHost::new(&url, https.into_iter().chain([listener]))
                .context("the public URL (http.public_url) has no host")?,
            schemes: links.schemes.iter().map(ToString::to_string).collect(),
            allow_private: links.allow_private,
            lists: DomainLists::default(),
        });
        let mut files = Vec::new();
        for (paths, allows, setting) in [
            (&links.blocklists, false, "the blocked domains (links.blocklists)"),
            (&links.allowlists, true, "the allowed domains (links.allowlists)"),
        ] {
            for path in paths {
                let (file, hosts) = HostsFile::open(Path::new(path)).context(setting)?;
                targets.lists.replace(ListSource::File(files.len()), list(hosts, allows));
                files.push((file, allows));
            }
        }
        let open = |file: &String| Countries::open(Path::new(file)).map(Arc::new);
        let countries = config.clicks.country_database.as_ref().map(open).transpose();
        let countries = countries.context("the countries (clicks.country_database)")?;
        let sso = SsoSettings::read(&config.sso, config.http.public_url_at(listener).as_str())?;
        Ok(Self { targets, countries, sso, ignore_case: links.ignore_case, files })
    }

    /// Starts following the changes of the files with domains.
    pub(super) fn watch_files(&mut self, background: &Tasks, broken: &Gauge, monitor: &TaskMonitor) {
        for (number, (file, allows)) in self.files.drain(..).enumerate() {
            let targets = Arc::clone(&self.targets);
            let apply = move |hosts| targets.lists.replace(ListSource::File(number), list(hosts, allows));
            background.start_endless("list of domains", file.watch(broken.clone(), monitor.clone(), apply));
        }
    }
}

fn list(hosts: HostSet, allows: bool) -> DomainList {
    let empty = DomainList::default();
    if allows { DomainList { allowed: hosts, ..empty } } else { DomainList { blocked: hosts, ..empty } }
}
