//! A slow scrape delays nothing but other scrapes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use stint_api::admin::{Admin, router};
use stint_config::{LogConfig, LogFormat};
use stint_service::health::{Component, Condition, Health};
use stint_tasks::lifecycle::Readiness;
use stint_telemetry::log;
use stint_telemetry::metrics::{AdminMetrics, Registry};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::support::{Client, eventually};

/// Blocks the thread of each scrape until the test lets it go on.
#[derive(Debug)]
struct Gate {
    arrivals: AtomicUsize,
    passes: Semaphore,
}

impl Component for Gate {
    fn name(&self) -> &'static str {
        "gate"
    }

    fn condition(&self) -> Condition {
        self.arrivals.fetch_add(1, Ordering::SeqCst);
        // This panics on a worker thread.
        drop(Handle::current().block_on(self.passes.acquire()));
        Condition::Healthy
    }
}

#[tokio::test]
async fn scrapes_are_rendered_one_at_a_time_and_not_on_a_worker_thread() {
    let gate = Arc::new(Gate { arrivals: AtomicUsize::new(0), passes: Semaphore::new(0) });
    let registry = Registry::new().unwrap();
    let config = LogConfig { format: LogFormat::Json, filter: "info".parse().unwrap() };
    let admin = Admin {
        metrics: AdminMetrics::new(&registry),
        registry,
        health: Health::new(vec![Arc::clone(&gate) as _]),
        cluster: None,
        readiness: Readiness::default(),
        log_level: log::subscriber(&config, false, std::io::sink).1,
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::new(format!("http://{}", listener.local_addr().unwrap()), None);
    let arrivals = || gate.arrivals.load(Ordering::SeqCst);

    let scraping = async {
        // The first scraper hangs up while its thread is busy.
        tokio::select! {
            answer = client.get("/metrics") => panic!("the gate is closed, but the answer is {}", answer.status),
            () = eventually("the first scrape has begun", || async { arrivals() == 1 }) => {}
        }
        let mut second = Box::pin(client.get("/metrics"));
        let _ = timeout(Duration::from_millis(200), &mut second).await;
        let meanwhile = (client.get("/livez").await.status.as_u16(), arrivals());
        gate.passes.close();
        assert_eq!(meanwhile, (200, 1));
        assert!(second.await.text().contains("stint_build_info"));
    };
    tokio::select! {
        () = scraping => {}
        ended = axum::serve(listener, router(admin)) => panic!("the server has ended: {ended:?}"),
    }
}
