//! The process, as reported by the kernel. The names are those that all Prometheus exporters use.

use std::time::{Duration, UNIX_EPOCH};

use metrics::{Gauge, Recorder as _};

use super::Registry;

const CPU_SECONDS: &str = "process_cpu_seconds_total";
const STALLED_SECONDS: &str = "stint_process_stalled_seconds_total";

/// Metrics of the process. Where there is no `/proc`, they stay at 0.
#[derive(Clone, Debug)]
pub(super) struct ProcessMetrics {
    cpu_seconds: Gauge,
    stalled_seconds: Gauge,
    resident_bytes: Gauge,
    open_fds: Gauge,
    max_fds: Gauge,
}

impl ProcessMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let gauge = |name, help| registry.plain_gauge(name, help);
        // Set only once. The kernel's value moves whenever the clock is set, which would look like a restart.
        gauge("process_start_time_seconds", "When the process started, in Unix time.")
            .set(UNIX_EPOCH.elapsed().unwrap_or_default());
        Self {
            cpu_seconds: seconds(registry, CPU_SECONDS, "CPU time that the process has used."),
            stalled_seconds: seconds(
                registry,
                STALLED_SECONDS,
                "Time in which the process stood still, because it was paused or lacked CPU time or memory. Pauses below \
                 a second count only if they fill most of ten seconds. The metrics of requests don't include this time.",
            ),
            resident_bytes: gauge("process_resident_memory_bytes", "Resident memory of the process."),
            open_fds: gauge("process_open_fds", "Open file descriptors: connections and files."),
            max_fds: gauge("process_max_fds", "Maximum number of open file descriptors."),
        }
    }

    /// Corrects the type of the counters of seconds. The exporter only has integer counters, so they are gauges to it.
    pub(super) fn correct_types(text: &str) -> String {
        let correct =
            |text: &str, name| text.replacen(&format!("# TYPE {name} gauge\n"), &format!("# TYPE {name} counter\n"), 1);
        correct(&correct(text, CPU_SECONDS), STALLED_SECONDS)
    }

    pub(super) fn count_stall(&self, stall: Duration) {
        self.stalled_seconds.increment(stall);
    }

    /// Reads the current values.
    #[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 does no harm")]
    pub(super) fn update(&self) {
        // `metrics_process::Collector` would export the CPU time in whole seconds, or with the type of a gauge.
        let now = metrics_process::collector::collect();
        for (gauge, value) in [
            (&self.cpu_seconds, now.cpu_seconds_total),
            (&self.resident_bytes, now.resident_memory_bytes.map(|bytes| bytes as f64)),
            (&self.open_fds, now.open_fds.map(|count| count as f64)),
            (&self.max_fds, now.max_fds.map(|count| count as f64)),
        ] {
            if let Some(value) = value {
                gauge.set(value);
            }
        }
    }
}

fn seconds(registry: &Registry, name: &'static str, help: &'static str) -> Gauge {
    registry.declare(name, "counter", help);
    registry.recorder.describe_gauge(name.into(), None, help.into());
    registry.gauge(name, &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_metrics_of_this_process_have_values() {
        let registry = Registry::new().unwrap();
        let text = registry.render();
        assert!(text.contains("# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total "), "{text}");
        for name in
            ["process_resident_memory_bytes", "process_open_fds", "process_max_fds", "process_start_time_seconds"]
        {
            let line = text.lines().find_map(|line| line.strip_prefix(&format!("{name} ")));
            assert!(line.is_some_and(|value| value.parse::<f64>().unwrap() > 2.0), "{name}: {line:?}");
        }
    }
}
