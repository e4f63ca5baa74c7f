//! All that happens in a schedule. Each event is checked at once, and written to a file.

use std::fmt;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::catalog::Form;
use super::checker::Checker;

/// How many of the operator's steps, and how many calls, a report shows.
const SHOWN_STEPS: usize = 30;
const SHOWN_CALLS: usize = 8;

#[derive(Clone, Debug)]
pub(super) enum Event {
    /// What the operator has done or seen, for the reader of a report.
    Note(String),
    /// The operator is about to create this namespace, or the namespaces with this prefix.
    Defined {
        name: String,
        form: Form,
    },
    /// The operator is about to change the `max` of a namespace.
    MaxRequested {
        namespace: String,
        max: u64,
    },
    MaxConfirmed {
        namespace: String,
        max: u64,
    },
    /// All snapshots that the group will continue from are taken. Later entries will be lost.
    SnapshotsTaken,
    /// The machines return to their snapshots, which Stint can't tell from the originals.
    RolledBack,
    /// A restore, an import or a declared loss begins. Stint knows of it from the start, so no ID may repeat.
    RecoveryBegun,
    /// Stint has been told of the rollback, and the nodes have had their time to hear of it.
    LossKnown,
    /// The services were restarted, and the namespaces resumed.
    Repaired,
    /// A process has ended without being told to.
    Exited {
        process: String,
        last_line: String,
    },
    Call(Call),
}

/// A request for IDs.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) caller: String,
    pub(super) server: String,
    pub(super) namespace: String,
    pub(super) began: Duration,
    pub(super) proof: Proof,
    pub(super) answer: Answer,
}

/// What a call has done to reveal a rollback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    None,
    /// The IDs come from the caller's own reserve or lease, so it may not have called at all.
    FromReserve,
    /// The caller has sent its tokens. The node may have had no leader to check them.
    Sent,
    /// The caller has sent its tokens, and the answer has replaced them.
    Checked,
}

#[derive(Clone, Debug)]
pub(super) enum Answer {
    Ids(Vec<u64>),
    /// A refusal, with the type of its problem or its message.
    Refused(String),
    /// No answer, or a temporary error.
    Failed(String),
}

/// The events of one schedule. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct History {
    began: Instant,
    inner: Arc<Mutex<Inner>>,
    violated: CancellationToken,
}

#[derive(Debug)]
struct Inner {
    events: Vec<(Duration, Event)>,
    checker: Checker,
    violation: Option<String>,
    file: File,
}

impl History {
    pub(super) fn new(file: &Path) -> std::io::Result<Self> {
        let inner =
            Inner { events: Vec::new(), checker: Checker::default(), violation: None, file: File::create(file)? };
        Ok(Self { began: Instant::now(), inner: Arc::new(Mutex::new(inner)), violated: CancellationToken::new() })
    }

    /// The time since the schedule began.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    pub(super) fn note(&self, text: impl Into<String>) {
        self.record(Event::Note(text.into()));
    }

    pub(super) fn record(&self, event: Event) {
        let mut inner = self.inner.lock();
        let now = self.now();
        // The file only helps to explain a failure.
        let _ = writeln!(inner.file, "{}", line(now, &event));
        let checked = inner.checker.check(now, &event);
        inner.events.push((now, event));
        if let Err(broken) = checked
            && inner.violation.is_none()
        {
            let events = inner.events_before(broken.namespace.as_deref(), broken.earlier);
            inner.violation = Some(format!("{}\nthe events that led to it:\n{events}", broken.rule));
            self.violated.cancel();
        }
    }

    /// Resolves once a rule is broken.
    pub(super) async fn violated(&self) {
        self.violated.cancelled().await;
    }

    /// The first broken rule, with the events that led to it.
    pub(super) fn violation(&self) -> Option<String> {
        self.inner.lock().violation.clone()
    }

    pub(super) fn last_steps(&self) -> String {
        self.inner.lock().events_before(None, None)
    }

    /// Whether there is such a call that began after `since`.
    pub(super) fn has_call(&self, since: Duration, matches: impl Fn(&Call) -> bool) -> bool {
        let inner = self.inner.lock();
        let mut recent = inner.events.iter().rev().take_while(|(at, _)| *at > since);
        recent.any(|(_, event)| matches!(event, Event::Call(call) if call.began > since && matches(call)))
    }

    /// All IDs of a namespace that callers have got, as a service would find them in its table.
    pub(super) fn ids_of(&self, namespace: &str) -> Vec<u64> {
        self.inner.lock().checker.ids_of(namespace)
    }

    pub(super) fn summary(&self) -> String {
        let mut ids = 0;
        let mut calls = 0;
        let mut losses = 0;
        for (_, event) in &self.inner.lock().events {
            match event {
                Event::Call(Call { answer: Answer::Ids(issued), .. }) => {
                    calls += 1;
                    ids += issued.len();
                }
                Event::RolledBack | Event::RecoveryBegun => losses += 1,
                _ => {}
            }
        }
        format!("{} s, {losses} losses, {ids} IDs in {calls} answers", self.now().as_secs())
    }
}

impl Inner {
    /// The last steps, the last calls for `namespace`, and the event at the time `earlier`.
    fn events_before(&self, namespace: Option<&str>, earlier: Option<Duration>) -> String {
        let mut steps = 0;
        let mut calls = 0;
        let mut lines = Vec::new();
        for (at, event) in self.events.iter().rev() {
            let is_shown = match event {
                Event::Call(call) if Some(call.namespace.as_str()) == namespace => {
                    calls += 1;
                    calls <= SHOWN_CALLS || Some(*at) == earlier
                }
                Event::Call(_) => false,
                _ => {
                    steps += 1;
                    steps <= SHOWN_STEPS
                }
            };
            if is_shown {
                lines.push(line(*at, event));
            }
        }
        lines.reverse();
        lines.join("\n")
    }
}

fn line(at: Duration, event: &Event) -> String {
    let at = at.as_secs_f64();
    match event {
        Event::Note(text) => format!("{at:8.3}  {text}"),
        Event::Call(call) => format!("{at:8.3}    {call}"),
        other => format!("{at:8.3}  {other:?}"),
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { caller, server, namespace, began, proof, answer } = self;
        write!(f, "{caller} asked {server} at {:.3} for {namespace} (tokens: {proof:?}): ", began.as_secs_f64())?;
        match answer {
            Answer::Ids(ids) => match &ids[..] {
                [first, _, _, _, .., last] => write!(f, "{} IDs, from {first} to {last}", ids.len()),
                few => write!(f, "{few:?}"),
            },
            Answer::Refused(why) => write!(f, "refused: {why}"),
            Answer::Failed(why) => write!(f, "failed: {why}"),
        }
    }
}
