//! Finds out to which short domains an import can send links.
//!
//! The result is saved with the progress. A continued import uses it again, because it must send the same requests even
//! if a domain was registered in between.

use std::collections::BTreeSet;

use anyhow::ensure;
use serde::{Deserialize, Serialize};
use stint_import::{Domains, MAX_HOSTS, Refusal, Row};

use crate::client::error::ClientError;
use crate::client::http::ApiClient;
use crate::client::links::domains::{Listed, is_registered, list, other_hosts, takes_links};
use crate::client::record::FieldText as _;

/// What an import knows about hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hosts {
    pub(super) domains: Domains,
    /// The hosts for which the server was already asked whether they are short domains.
    asked: BTreeSet<String>,
}

impl Hosts {
    /// Fetches the server's short domains. `chosen` is the value of `--domain`.
    pub(super) async fn of_server(client: &ApiClient, chosen: Option<&str>, is_update: bool) -> anyhow::Result<Self> {
        let Listed { first_host, public_url, ignore_case, domains: listed } = match (list(client).await, chosen) {
            (Ok(listed), _) => listed,
            // Without a valid API key, links can at most be created on the first domain (the public URL's host).
            (Err(error), None) if matches!(error.status(), Some(401 | 403)) => return Ok(Self::default()),
            (Err(error), _) => return Err(error.into()),
        };
        let default = chosen.filter(|host| *host != first_host).map(str::to_owned);
        let mut domains = Domains {
            first: Some(first_host),
            public_url: Some(public_url),
            ignore_case,
            default,
            ..Domains::default()
        };
        for domain in &listed {
            let hosts = if takes_links(domain) { &mut domains.open } else { &mut domains.closed };
            hosts.insert(domain.text("host"));
            hosts.extend(other_hosts(domain));
            domains.urls.insert(domain.text("host"), domain.text("url"));
            domains.other_hosts.extend(other_hosts(domain).into_iter().map(|other| (other, domain.text("host"))));
        }
        if let Some(host) = &domains.default {
            ensure!(
                domains.takes_rows(host, is_update),
                "{host} is no short domain on which this API key can create links; see `stint domains list`"
            );
        }
        Ok(Self { domains, asked: BTreeSet::new() })
    }

    /// Checks whether these hosts are other teams' domains, which the server doesn't list. Returns whether any is.
    pub(super) async fn ask(&mut self, client: &ApiClient, hosts: Vec<String>) -> Result<bool, ClientError> {
        let before = self.domains.closed.len();
        for host in hosts {
            if self.is_new(&host) {
                if is_registered(client, &host).await? {
                    self.domains.closed.insert(host.clone());
                }
                self.asked.insert(host);
            }
        }
        Ok(self.domains.closed.len() > before)
    }

    /// Refuses rows for short domains on which the team can't create links, including hosts that the import's preview
    /// didn't see. Returns whether the server was asked about new hosts.
    pub(super) async fn check(&mut self, client: &ApiClient, rows: &mut [Row]) -> Result<bool, ClientError> {
        let hosts = rows.iter().flat_map(|row| &row.routes).map(|route| &route.host);
        let new: Vec<String> = hosts.filter(|host| self.is_new(host)).cloned().collect();
        let is_asked = !new.is_empty();
        self.ask(client, new).await?;
        for row in rows {
            // A row of an update stays on its closed domain, where it can change a link that exists.
            let mut moved = row.routes.iter().filter(|route| route.to != route.host);
            if let Some(route) = moved.find(|route| self.domains.closed.contains(&route.host)) {
                row.link = Err(Refusal::closed_domain(&route.host));
            }
        }
        Ok(is_asked)
    }

    fn is_new(&self, host: &str) -> bool {
        self.domains.first.is_some()
            && self.asked.len() < MAX_HOSTS
            && !(host.is_empty() || self.domains.has(host) || self.asked.contains(host))
    }
}
