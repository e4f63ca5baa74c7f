//! The log: structured events on stderr, with a filter that can be changed while the process runs.

mod queue;
mod quoting;
mod slow_statements;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{self, IsTerminal, Write as _};
use std::panic::PanicHookInfo;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use metrics::Counter;
use parking_lot::Mutex;
use tracing::Subscriber;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::Registry;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, fmt, reload};

use stint_config::{LogConfig, LogFilter, LogFormat};
use stint_model::health::warning::Warning;

use self::queue::{Queue, QueueWriter};
use self::quoting::QuotedFields;
use self::slow_statements::SlowStatements;
pub use self::slow_statements::report_slow_statements;

/// The target of the lines about administrative changes, by which log collectors select them.
pub const AUDIT_TARGET: &str = "stint::service::audit";
/// How long an exit or a panic waits for the log's reader.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The lines for stderr, once the log has started.
static STDERR: OnceLock<&'static Queue> = OnceLock::new();

/// The filter of a running log, which can be changed.
#[derive(Debug, Clone)]
pub struct LogLevel {
    handle: reload::Handle<Targets, Registry>,
    filter: Arc<Mutex<LogFilter>>,
}

/// The filter is invalid. The previous one stays in force.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct BadFilter(String);

/// Why the log can't be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("the log was already started")]
    AlreadyStarted(#[from] tracing_subscriber::util::TryInitError),
    #[error("can't start the thread that writes the log")]
    Thread(#[from] io::Error),
}

/// Starts the process's log on stderr. Call it once, and [`flush`] before the process exits.
pub fn start(config: &LogConfig) -> Result<LogLevel, StartError> {
    let queue: &Queue = Box::leak(Box::default());
    let (subscriber, level) =
        subscriber(config, io::stderr().is_terminal(), QueueWriter { queue, is_important: false });
    subscriber.try_init()?;
    std::thread::Builder::new().name("stint-log".into()).spawn(|| queue.write_to(io::stderr()))?;
    STDERR.get_or_init(|| queue);
    std::panic::set_hook(Box::new(print_panic));
    Ok(level)
}

/// Counts the lines that are dropped from now on.
pub fn count_dropped(counter: Counter) {
    if let Some(queue) = STDERR.get() {
        *queue.dropped.lock() = Some(counter);
    }
}

/// Prints a line of plain text to stderr, after all that was logged before.
pub fn print_error(text: &str) {
    let line = format!("{text}\n");
    match STDERR.get() {
        Some(queue) => queue.push(line.as_bytes(), true),
        // If stderr is closed, there is no other way to report the error.
        None => drop(io::stderr().write_all(line.as_bytes())),
    }
}

/// Waits until all that was logged so far is written, however long that takes.
pub async fn written() {
    if let Some(queue) = STDERR.get() {
        queue.written().await;
    }
}

/// Like [`written`], but gives up once the oldest line has waited for `patience`.
pub async fn written_within(patience: Duration) {
    if let Some(queue) = STDERR.get() {
        let _ = tokio::time::timeout(patience.saturating_sub(queue.waiting()), queue.written()).await;
    }
}

/// A warning for the doctor while the reader is behind. On a quiet node, it takes long until a line is dropped.
pub fn warning() -> Option<Warning> {
    let late = STDERR.get()?.waiting();
    (late > FLUSH_TIMEOUT).then(|| {
        Warning::new(
            format!("the program that reads this node’s log is {} s behind", late.as_secs()),
            "repair the reader of its standard error; until then, administrative changes wait unless the database \
             records them",
        )
    })
}

/// Blocks until the log is written, for at most two seconds.
pub fn flush() {
    if let Some(queue) = STDERR.get() {
        queue.flush(FLUSH_TIMEOUT);
    }
}

/// Replaces Rust's own message, which would wait for a stuck reader without end.
fn print_panic(panic: &PanicHookInfo<'_>) {
    print_error(&format!("thread '{}' {panic}", std::thread::current().name().unwrap_or("<unnamed>")));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        print_error(&backtrace.to_string());
    }
    flush();
}

/// Creates the log for any writer, without starting it. `terminal` decides what [`LogFormat::Auto`] means.
pub fn subscriber<W>(config: &LogConfig, terminal: bool, writer: W) -> (impl Subscriber + Send + Sync, LogLevel)
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let pretty = match config.format {
        LogFormat::Auto => terminal,
        LogFormat::Json => false,
        LogFormat::Pretty => true,
    };
    let lines = if pretty {
        fmt::layer().fmt_fields(QuotedFields).with_ansi(terminal).with_writer(writer).boxed()
    } else {
        fmt::layer().json().flatten_event(true).with_writer(writer).boxed()
    };
    let (filter, handle) = reload::Layer::new(config.filter.targets());
    (
        Registry::default().with(filter).with(SlowStatements).with(lines),
        LogLevel { handle, filter: Arc::new(config.filter.clone().into()) },
    )
}

impl LogLevel {
    /// The current log filter, with its directives in the order in which they are applied.
    pub fn get(&self) -> String {
        self.filter.lock().in_order()
    }

    /// Replaces the filter immediately, for all threads.
    ///
    /// # Errors
    /// [`BadFilter`]. The previous filter stays in force.
    pub fn set(&self, filter: &str) -> Result<(), BadFilter> {
        let filter: LogFilter = filter.trim().parse().map_err(|reason| BadFilter(format!("{reason}")))?;
        let mut in_force = self.filter.lock();
        self.handle.reload(filter.targets()).map_err(|reason| BadFilter(reason.to_string()))?;
        *in_force = filter;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[derive(Clone, Default)]
    struct Buffer(Arc<Mutex<Vec<u8>>>);

    impl Write for Buffer {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    impl Buffer {
        fn text(&self) -> String {
            String::from_utf8(self.0.lock().clone()).unwrap()
        }
    }

    fn config(format: LogFormat) -> LogConfig {
        LogConfig { format, filter: "info".parse().unwrap() }
    }

    fn logged(format: LogFormat, terminal: bool, act: impl FnOnce(&LogLevel)) -> String {
        let buffer = Buffer::default();
        let writer = buffer.clone();
        let (subscriber, level) = subscriber(&config(format), terminal, move || writer.clone());
        tracing::subscriber::with_default(subscriber, || act(&level));
        buffer.text()
    }

    #[test]
    fn without_a_terminal_each_line_is_a_json_object() {
        let line = logged(LogFormat::Auto, false, |_| tracing::info!(answer = 42, "hello"));
        let event: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!((&event["message"], &event["answer"]), (&"hello".into(), &42.into()));
    }

    #[test]
    fn on_a_terminal_lines_are_readable_text() {
        let line = logged(LogFormat::Auto, true, |_| tracing::info!("hello"));
        assert!(line.contains("hello") && !line.starts_with('{'), "{line}");
    }

    #[test]
    fn text_cannot_imitate_a_field_or_a_line_in_the_readable_log() {
        let name = "x\" key_id=1\nINFO";
        let line = logged(LogFormat::Pretty, false, |_| {
            tracing::info!(shown = %name, text = name, word = %"orders", count = 7, "a\nb");
        });
        let expected = r#" a\nb shown="x\" key_id=1\nINFO" text="x\" key_id=1\nINFO" word=orders count=7"#;
        assert!(line.trim_end().ends_with(expected), "{line}");
    }

    #[test]
    fn the_filter_can_be_changed_while_running() {
        let lines = logged(LogFormat::Pretty, false, |level| {
            tracing::debug!("hidden");
            level.set("debug").unwrap();
            tracing::debug!("shown");
            assert_eq!(level.get(), "debug");
        });
        assert!(lines.contains("shown") && !lines.contains("hidden"), "{lines}");
    }

    #[test]
    fn an_invalid_filter_is_refused_and_the_previous_one_stays() {
        logged(LogFormat::Json, false, |level| {
            for bad in ["inof", "info,stint=loud", "a=b=c", "stint=", "=debug", "[request]=debug", ""] {
                assert!(level.set(bad).is_err(), "{bad:?}");
            }
            assert_eq!(level.get(), "info");
        });
    }
}
