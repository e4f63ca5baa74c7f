//! An allocator behind a connection that tests can cut, and a minimal HTTP client.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use async_trait::async_trait;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;
use stint_allocator::group::{Group, GroupOptions};
use stint_idgen::allocator::{Command, IdOrigin, NamespaceName, Reply};
use stint_model::ports::clock::SystemClock;
use stint_model::ports::coordination::{
    Allocator, AuditStream, Availability, ClusterStatus, CoordinationError, MemberChange, MemberError,
};
use stint_model::ports::entropy::OsEntropy;
use tempfile::TempDir;

/// A group with one allocator, as a node on another machine sees it.
#[derive(Debug)]
pub(super) struct CuttableAllocator {
    group: Group,
    is_cut: AtomicBool,
    requests: AtomicU64,
    _dir: TempDir,
}

impl CuttableAllocator {
    pub(super) async fn open() -> Arc<Self> {
        let dir = tempfile::tempdir().unwrap();
        let options = GroupOptions::new(Arc::new(SystemClock), Arc::new(OsEntropy));
        let group = Group::open_single(&dir.path().join("raft"), 1, options).await.unwrap();
        Arc::new(Self { group, is_cut: AtomicBool::new(false), requests: AtomicU64::new(0), _dir: dir })
    }

    pub(super) fn cut(&self) {
        self.is_cut.store(true, Ordering::Relaxed);
    }

    pub(super) async fn close(&self) {
        self.group.stop().await;
    }

    /// How many requests the allocator has received.
    pub(super) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    fn connect(&self) -> Result<&Group, CoordinationError> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        if self.is_cut.load(Ordering::Relaxed) {
            Err(CoordinationError::Unavailable { source: "cut off".into() })
        } else {
            Ok(&self.group)
        }
    }
}

#[async_trait]
impl Allocator for CuttableAllocator {
    stint_testbed::allocator_without_losses!();

    fn cluster_id(&self) -> Option<Arc<str>> {
        self.group.cluster_id()
    }

    async fn submit(&self, command: Command) -> Result<Reply, CoordinationError> {
        self.connect()?.submit(command).await
    }

    async fn status(&self) -> Result<ClusterStatus, CoordinationError> {
        self.connect()?.status().await
    }

    async fn find_origin(&self, namespace: &NamespaceName, id: u64) -> Result<Option<IdOrigin>, CoordinationError> {
        self.connect()?.find_origin(namespace, id).await
    }

    async fn audit(&self, after: Option<u64>, follow: bool) -> Result<AuditStream, CoordinationError> {
        self.connect()?.audit(after, follow).await
    }

    async fn change_members(&self, change: MemberChange) -> Result<(), MemberError> {
        self.connect()?.change_members(change).await
    }
}

impl Availability for CuttableAllocator {
    fn availability(&self) -> Result<(), String> {
        if self.is_cut.load(Ordering::Relaxed) { Err("cut off".to_owned()) } else { self.group.availability() }
    }
}

/// Sends one request. Returns its status and body.
pub(super) async fn send(
    server: SocketAddr,
    method: &str,
    path: &str,
    key: Option<&str>,
    body: Option<Value>,
) -> (u16, String) {
    let client: Client<_, Full<Bytes>> = Client::builder(TokioExecutor::new()).build_http();
    let mut request = Request::builder().method(method).uri(format!("http://{server}{path}"));
    if let Some(key) = key {
        request = request.header("x-api-key", key);
    }
    if body.is_some() {
        request = request.header("content-type", "application/json");
    }
    let body = body.map_or_default(|body| body.to_string());
    let response = client.request(request.body(Full::from(body)).unwrap()).await.unwrap();
    let status = response.status().as_u16();
    let body = response.into_body().collect().await.unwrap().to_bytes();
    (status, String::from_utf8(body.to_vec()).unwrap())
}
