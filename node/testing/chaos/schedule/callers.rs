//! The services of a schedule. Each requests IDs in its own way, one call after the other, from any server and for any
//! namespace. The operator can keep some or all of them away.

mod http;
mod leases;
mod python;
mod redis;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use fastrand::Rng;
use parking_lot::Mutex;
use stint_testbed::http::Client;
use tokio::sync::RwLock;
use tokio::task::JoinSet;

use self::http::{HttpCaller, Key};
use self::leases::LeaseHolder;
use self::python::{PythonClient, Usage};
use self::redis::RedisCaller;
use super::catalog::SENTINEL;
use super::history::{Answer, Call, Event, History, Proof};
use crate::pace::wait;

pub(super) const ADMIN_KEY: &str = crate::load::KEY;
/// The witness whose API key the operator rotates.
pub(super) const WITNESS_WITH_SERVICE_KEY: &str = "witness-with-service-key";
/// The callers that send tokens with each request for IDs.
pub(super) const WITNESSES: [&str; 4] = ["witness", "client-on-demand", "objects-on-demand", WITNESS_WITH_SERVICE_KEY];

/// How long a caller waits for an answer. A process may be paused for longer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);

/// A process that answers callers.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) name: String,
    pub(super) url: String,
    pub(super) admin: Client,
    pub(super) has_snowflakes: bool,
    http: Client,
    resp_address: String,
}

/// A name under which callers request IDs.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) name: String,
    pub(super) is_ordered: bool,
}

/// Who may call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Admitted {
    #[default]
    Everybody,
    /// The callers without tokens.
    NoWitness,
    /// Those, and [`WITNESS_WITH_SERVICE_KEY`].
    OneWitness,
    Nobody,
}

/// What the operator has told the services.
#[derive(Clone, Debug, Default)]
pub(super) struct Instructions {
    pub(super) targets: Vec<Target>,
    pub(super) service_key: String,
    /// When this rises, the services drop their reserved IDs and their leases, as at a restart.
    pub(super) restarts: u32,
    /// The only server that the services use, as if a load balancer had taken the others out. The Python clients have
    /// their own list of servers, and ignore this.
    pub(super) only_server: Option<Server>,
}

/// A service that sends tokens, and calls only when the operator says so.
#[derive(Debug)]
pub(super) struct RareWitness {
    server: Server,
    caller: HttpCaller,
}

/// What a caller needs for one call.
#[derive(Debug)]
struct Request<'a> {
    server: &'a Server,
    target: &'a Target,
    count: u64,
    instructions: &'a Instructions,
}

/// What came of a call.
#[derive(Debug)]
struct Outcome {
    namespace: String,
    proof: Proof,
    answer: Answer,
}

#[async_trait]
trait Caller: Send {
    /// Whether this caller can use the namespace.
    fn uses(&self, target: &Target) -> bool;

    /// Makes one call. An error is a fault of the test itself.
    async fn call(&mut self, request: Request<'_>, random: &mut Rng) -> anyhow::Result<Outcome>;
}

/// The operator's handle on all callers. Clones share it.
#[derive(Clone, Debug)]
pub(super) struct Callers {
    servers: Arc<[Server]>,
    instructions: Arc<Mutex<Instructions>>,
    /// Each call holds the lock for reading, so a change waits until the calls in progress have ended.
    admitted: Arc<RwLock<Admitted>>,
    history: History,
}

impl Server {
    pub(super) fn new(name: &str, http: &str, resp_address: String, admin: &str, has_snowflakes: bool) -> Self {
        let url = format!("http://{http}");
        let admin = Client::new(format!("http://{admin}"), None);
        Self { name: name.to_owned(), http: Client::new(&url, None), url, admin, has_snowflakes, resp_address }
    }
}

impl Target {
    pub(super) fn sentinel() -> Self {
        Self { name: SENTINEL.to_owned(), is_ordered: true }
    }
}

impl RareWitness {
    pub(super) const fn at(server: Server) -> Self {
        Self { server, caller: HttpCaller::with_tokens(Key::Admin) }
    }

    /// Requests one ID of the sentinel. Returns whether it got it.
    pub(super) async fn call(&mut self, callers: &Callers, random: &mut Rng) -> bool {
        let target = Target::sentinel();
        let instructions = callers.instructions.lock().clone();
        let request = Request { server: &self.server, target: &target, count: 1, instructions: &instructions };
        let name = format!("rare-witness-of-{}", self.server.name);
        callers.record(&name, &mut self.caller, request, random).await.unwrap_or(false)
    }
}

impl Request<'_> {
    fn outcome(&self, proof: Proof, answer: Answer) -> Outcome {
        Outcome { namespace: self.target.name.clone(), proof, answer }
    }
}

impl Callers {
    pub(super) fn new(servers: Vec<Server>, history: History) -> Self {
        Self { servers: servers.into(), instructions: Arc::default(), admitted: Arc::default(), history }
    }

    /// Starts all callers. A task ends only with an error.
    pub(super) fn start(&self, random: &mut Rng) -> JoinSet<anyhow::Result<()>> {
        let urls: Vec<_> = self.servers.iter().map(|server| server.url.clone()).collect();
        let [witness, client_on_demand, objects_on_demand, witness_with_service_key] = WITNESSES;
        // Each with the least admission that lets it call.
        let callers: [(&str, Admitted, Box<dyn Caller>); 10] = [
            ("http-1", Admitted::NoWitness, Box::new(HttpCaller::without_tokens())),
            ("http-2", Admitted::NoWitness, Box::new(HttpCaller::without_tokens())),
            ("redis", Admitted::NoWitness, Box::new(RedisCaller)),
            ("leases-1", Admitted::NoWitness, Box::new(LeaseHolder::default())),
            ("leases-2", Admitted::NoWitness, Box::new(LeaseHolder::default())),
            (witness_with_service_key, Admitted::OneWitness, Box::new(HttpCaller::with_tokens(Key::Service))),
            (witness, Admitted::Everybody, Box::new(HttpCaller::with_tokens(Key::Admin))),
            (client_on_demand, Admitted::Everybody, Box::new(PythonClient::new(&urls, Usage::OnDemand))),
            (objects_on_demand, Admitted::Everybody, Box::new(PythonClient::new(&urls, Usage::ObjectsOnDemand))),
            ("client", Admitted::Everybody, Box::new(PythonClient::new(&urls, Usage::Reserving))),
        ];
        let mut tasks = JoinSet::new();
        for (name, needs, caller) in callers {
            tasks.spawn(self.clone().keep_calling(name, needs, caller, random.fork()));
        }
        tasks
    }

    /// Changes who may call. Returns once the calls in progress have ended.
    pub(super) async fn admit(&self, admitted: Admitted) {
        *self.admitted.write().await = admitted;
        self.history.note(format!("admit {admitted:?}"));
    }

    pub(super) fn instruct(&self, change: impl FnOnce(&mut Instructions)) {
        change(&mut self.instructions.lock());
    }

    pub(super) fn targets(&self) -> Vec<Target> {
        self.instructions.lock().targets.clone()
    }

    /// Requests IDs for the operator, without tokens. Returns whether it got them.
    pub(super) async fn draw(&self, server: &Server, target: &Target, count: u64, random: &mut Rng) -> bool {
        let instructions = self.instructions.lock().clone();
        let request = Request { server, target, count, instructions: &instructions };
        self.record("operator", &mut HttpCaller::without_tokens(), request, random).await.unwrap_or(false)
    }

    async fn keep_calling(
        self,
        name: &'static str,
        needs: Admitted,
        mut caller: Box<dyn Caller>,
        mut random: Rng,
    ) -> anyhow::Result<()> {
        loop {
            wait(Duration::from_millis(random.u64(5..40))).await;
            let admitted = self.admitted.read().await;
            if !admitted.includes(needs) {
                continue;
            }
            let instructions = self.instructions.lock().clone();
            let usable: Vec<_> = instructions.targets.iter().filter(|target| caller.uses(target)).collect();
            let sentinel = usable.iter().find(|target| target.name == SENTINEL);
            // The first namespace is the one that the operator works on.
            let target = match random.u8(..4) {
                0 => usable.first(),
                1 if sentinel.is_some() => sentinel,
                _ => random.choice(&usable),
            };
            let Some(target) = target else { continue };
            let any_server = &self.servers[random.usize(..self.servers.len())];
            let server = instructions.only_server.as_ref().unwrap_or(any_server);
            let count = if random.bool() { 1 } else { random.u64(2..20) };
            let request = Request { server, target, count, instructions: &instructions };
            self.record(name, &mut *caller, request, &mut random).await?;
        }
    }

    /// Makes a call and records it. Returns whether it got IDs.
    async fn record(
        &self,
        name: &str,
        caller: &mut dyn Caller,
        request: Request<'_>,
        random: &mut Rng,
    ) -> anyhow::Result<bool> {
        let began = self.history.now();
        let server = request.server.name.clone();
        let Outcome { namespace, proof, answer } = caller.call(request, random).await?;
        let has_ids = matches!(answer, Answer::Ids(_));
        self.history.record(Event::Call(Call { caller: name.to_owned(), server, namespace, began, proof, answer }));
        Ok(has_ids)
    }
}

impl Admitted {
    const fn includes(self, needed: Self) -> bool {
        match self {
            Self::Everybody => true,
            Self::OneWitness => !matches!(needed, Self::Everybody),
            Self::NoWitness => matches!(needed, Self::NoWitness),
            Self::Nobody => false,
        }
    }
}
