//! The HTTP clients, and the connections that each user opens before the load.
//!
//! Each user has its own connections, as in k6. With one pool for all users, a low rate would keep reusing a single
//! connection. Behind a TCP load balancer, that tests only one of the servers.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::{StreamExt, stream};
use reqwest::{Client, redirect};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use rustls_platform_verifier::Verifier;
use tokio::time::timeout;

use crate::resp;
use crate::targets::Target;
use crate::wire::{Api, Reply, TIMEOUT};

/// Stint closes a connection that was idle for 30 s. If a user sent a request at that very moment, it would fail.
const MAX_IDLE: Duration = Duration::from_secs(15);

/// How many users connect at the same time, so that no server's queue of new connections overflows.
const AT_A_TIME: usize = 32;

/// A target that takes longer to accept a user isn't waited for. The load will show what is wrong with it.
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// The files that the program needs besides the users' connections.
const OTHER_FILES: u64 = 128;

/// Creates HTTP clients. They share the certificate authorities, because loading those takes milliseconds.
#[derive(Clone, Debug)]
pub(crate) struct Clients(ClientConfig);

/// The connections of one user.
#[derive(Debug)]
pub(crate) struct UserConnections {
    /// The index of the user's target.
    pub(crate) target: usize,
    pub(crate) http: Client,
    pub(crate) redis: resp::Connection,
}

impl Clients {
    /// Clients that trust the system's certificate authorities, and those in `ca_file`.
    pub(crate) fn new(ca_file: Option<&Path>) -> anyhow::Result<Self> {
        let own = ca_file.map(read_authorities).transpose()?.unwrap_or_default();
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder =
            ClientConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
        let builder = match (Verifier::new_with_extra_roots(own, provider), ca_file) {
            (Ok(verifier), _) => builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)),
            (Err(error), Some(path)) => {
                return Err(error).with_context(|| format!("--ca-file {} can't be used", path.display()));
            }
            // The system has no certificates, as in a small container image. `http` URLs still work.
            (Err(_), None) => builder.with_root_certificates(RootCertStore::empty()),
        };
        Ok(Self(builder.with_no_client_auth()))
    }

    /// A client with a new pool of connections. It follows no redirects, and uses no proxy.
    pub(crate) fn create(&self) -> anyhow::Result<Client> {
        Client::builder()
            .tls_backend_preconfigured(self.0.clone())
            .redirect(redirect::Policy::none())
            .no_proxy()
            .user_agent(concat!("stint-loadtest/", env!("CARGO_PKG_VERSION")))
            .timeout(TIMEOUT)
            .pool_idle_timeout(MAX_IDLE)
            .build()
            .context("the HTTP client can't be created")
    }

    /// Spreads `count` users over the targets, and connects each, so that no timed request includes a handshake.
    pub(crate) async fn connect_users(&self, targets: &[Target], count: u32) -> anyhow::Result<Vec<UserConnections>> {
        let mut users = Vec::new();
        for (_, target) in (0..count).zip((0..targets.len()).cycle()) {
            users.push(UserConnections { target, http: self.create()?, redis: resp::Connection::default() });
        }
        let mut by_target: Vec<Vec<_>> = targets.iter().map(|_| Vec::new()).collect();
        for user in &mut users {
            by_target[user.target].push(user);
        }
        let connecting = targets.iter().zip(by_target).map(|(target, users)| connect_to(target, users));
        futures_util::future::join_all(connecting).await;
        Ok(users)
    }
}

/// Connects the users of one target, and gives up when one of them has to wait too long. A user without a connection
/// opens one for its first request.
async fn connect_to(target: &Target, users: Vec<&mut UserConnections>) {
    let attempts = stream::iter(users).map(|user| timeout(CONNECT_WITHIN, user.connect(target)));
    attempts.buffer_unordered(AT_A_TIME).all(async |attempt| attempt.is_ok()).await;
}

impl UserConnections {
    async fn connect(&mut self, target: &Target) {
        match &target.port {
            Some(port) => self.redis.open(port).await,
            // reqwest connects only for a request.
            None => drop(Reply::to(Api::new(self.http.clone(), None).health(&target.base)).await),
        }
    }
}

fn read_authorities(path: &Path) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let pem = std::fs::read(path).with_context(|| format!("--ca-file {} can't be read", path.display()))?;
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(&pem).collect::<Result<_, _>>().unwrap_or_default();
    ensure!(!certificates.is_empty(), "--ca-file {} contains no PEM certificate", path.display());
    Ok(certificates)
}

/// Raises the limit of open files as far as it goes, because the usual 1,024 are too few for thousands of users.
pub(crate) fn allow_connections(users: u32, targets: usize) -> anyhow::Result<()> {
    // A user may also follow its new links through the next target.
    let needed = u64::from(users) * if targets > 1 { 2 } else { 1 } + OTHER_FILES;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_none_or(|current| current >= needed) {
        return Ok(());
    }
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum.or(Some(needed)), maximum });
    ensure!(
        raised.is_ok() && maximum.is_none_or(|maximum| maximum >= needed),
        "{users} users need {needed} open files, which is more than this process may have: lower --users, or raise the \
         hard limit (ulimit -Hn)"
    );
    Ok(())
}
