//! What is said about each kind of work that a node drops.

use stint_telemetry::losses::DroppedWork;

use super::Advice;

pub(super) fn advice(loss: DroppedWork, count: u64) -> Advice {
    let (fact, action) = match loss {
        DroppedWork::Connections => (
            "this node closes new connections, because it has reached http.max_connections",
            "Raise http.max_connections, add nodes, or find the client that keeps connections open.",
        ),
        DroppedWork::AdminConnections => (
            "this node’s admin port closes new connections, because it has reached http.max_connections",
            "Find the client that keeps connections open. Until then, health checks and scrapes fail.",
        ),
        DroppedWork::Accepts => (
            "this node can’t accept new connections",
            "Raise its limit of open files (ulimit -n), or lower http.max_connections.",
        ),
        DroppedWork::Requests => (
            "this node refuses requests, because several callers together have reached one of its limits",
            "Add nodes, and check whether the database is slow. Each refusal names the limit.",
        ),
        DroppedWork::Downloads => {
            ("this node cuts off downloads", "Search its log for “cut off”, which names the cause.")
        }
        DroppedWork::Clicks => (
            "this node drops clicks",
            "Check whether the database is down or slow, and Redis if you use it. If not, raise clicks.queue_size.",
        ),
        DroppedWork::ClickDetails => (
            "this node counts clicks without their referrer, country and other details",
            "Check whether the database is down or slow, and Redis if you use it. If not, this node is overloaded.",
        ),
        DroppedWork::ClickChunks => (
            "chunks of clicks in Redis are damaged or too old, and aren’t counted",
            "Look at them in the stream stint:clicks:aside.",
        ),
        DroppedWork::ClickStreams => (
            "Redis keeps losing the clicks that wait there",
            "Find out why Redis restarts or is flushed, and check its eviction policy.",
        ),
        DroppedWork::Records => (
            "entries are missing from the audit log or from the histories of links",
            "Repair the database. The node’s log has the error, and each administrative request.",
        ),
        DroppedWork::CacheWrites => (
            "this node can’t write to the cache in Redis fast enough",
            "Check the load of Redis and its network. Until then, the database has more to do.",
        ),
        DroppedWork::Spans => {
            ("this node drops traces", "Repair the collector (trace.endpoint), or raise trace.one_in.")
        }
        DroppedWork::LogLines => (
            "this node drops log lines",
            "Repair what reads its standard error, or free some space on the disk with the log.",
        ),
    };
    let section = match loss {
        DroppedWork::Clicks => "stintclicksshed",
        DroppedWork::ClickChunks => "stintclicksmovedaside",
        _ => "stintworkdropped",
    };
    let detail = format!("stint_dropped_total{{what=\"{}\"}} has risen by {count}", loss.name());
    Advice { kind: "work-dropped", fact: fact.to_owned(), detail, action: action.to_owned(), section, is_urgent: true }
}
