//! A client for any number of namespaces. They share the settings, and have threads only while they wait for a server.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::http::Http;
use crate::refill::Refill;
use crate::shared::Shared;
use crate::stock::Stock;
use crate::{Builder, Error, Ids};

/// Issues the IDs of any number of namespaces, such as one for each tenant.
///
/// Clones are cheap and share the reserved IDs. Dropping the last one [closes](Self::close) the client.
#[derive(Clone)]
pub struct Client(Arc<Inner>);

/// The state that all clones of a client share. Background threads don't hold it, so it is dropped with the last clone.
struct Inner {
    process: u32,
    servers: Vec<String>,
    http: Arc<Http>,
    reserve: Duration,
    patience: Duration,
    /// The state of each namespace, by name. `None` once the client is closed.
    namespaces: Mutex<Option<HashMap<String, Arc<Shared>>>>,
}

impl Client {
    /// Creates a client with the default options.
    ///
    /// # Errors
    ///
    /// As for [`Builder::build_client`].
    pub fn new(servers: impl IntoIterator<Item = impl AsRef<str>>, key: impl AsRef<str>) -> Result<Self, Error> {
        Self::builder(servers, key).build_client()
    }

    /// Returns a builder for a client with other options. End with [`Builder::build_client`].
    pub fn builder(servers: impl IntoIterator<Item = impl AsRef<str>>, key: impl AsRef<str>) -> Builder {
        Ids::builder(servers, key, "")
    }

    /// Returns an ID of this namespace that nobody else gets. It may block the thread.
    ///
    /// # Errors
    ///
    /// As for [`Ids::next`].
    pub fn next(&self, namespace: &str) -> Result<i64, Error> {
        self.namespace(namespace)?.next()
    }

    /// Like [`next`](Self::next), but waits without blocking the thread.
    ///
    /// # Errors
    ///
    /// As for [`Ids::next`].
    pub async fn next_async(&self, namespace: &str) -> Result<i64, Error> {
        self.namespace(namespace)?.next_async().await
    }

    /// Like [`Ids::close`], for all namespaces.
    pub fn close(&self) {
        self.0.close();
    }

    pub(crate) fn with(servers: Vec<String>, http: Http, reserve: Duration, patience: Duration) -> Self {
        let (http, namespaces) = (Arc::new(http), Mutex::new(Some(HashMap::new())));
        Self(Arc::new(Inner { process: std::process::id(), servers, http, reserve, patience, namespaces }))
    }

    pub(crate) fn check_process(&self) -> Result<(), Error> {
        if self.0.is_forked() { Err(Error::Forked) } else { Ok(()) }
    }

    pub(crate) fn namespace(&self, name: &str) -> Result<Arc<Shared>, Error> {
        self.check_process()?;
        let Inner { servers, http, reserve, patience, namespaces, .. } = &*self.0;
        let mut namespaces = namespaces.lock().unwrap_or_else(PoisonError::into_inner);
        let shared = namespaces.as_mut().ok_or(Error::Closed)?.entry(name.to_owned()).or_insert_with(|| {
            let refill = Refill::new(servers.clone(), Arc::clone(http), name.to_owned());
            Arc::new(Shared::new(Stock::new(*reserve, name == "snowflake"), refill, *patience))
        });
        Ok(Arc::clone(shared))
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

impl Inner {
    /// After a fork, the child must touch nothing: the IDs and the socket are still its parent's, and a lock may be
    /// held by a thread that the child doesn't have.
    fn is_forked(&self) -> bool {
        std::process::id() != self.process
    }

    fn close(&self) {
        if self.is_forked() {
            return;
        }
        let namespaces = self.namespaces.lock().unwrap_or_else(PoisonError::into_inner).take();
        for shared in namespaces.unwrap_or_default().values() {
            shared.close();
        }
        self.http.interrupt();
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.close();
    }
}
