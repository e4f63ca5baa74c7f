//! Sections `log` and `trace`: logs and traces of the process.

use std::fmt;
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;

use super::text;
use super::value::{BadValue, WebUrl};

/// Section `log`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct LogConfig {
    /// The format of log lines.
    #[serde(with = "text::one")]
    pub format: LogFormat,
    /// Which messages are logged.
    #[serde(with = "text::one")]
    pub filter: LogFilter,
}

/// Section `trace`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct TraceConfig {
    /// The URL of an OTLP/HTTP collector.
    #[serde(with = "text::optional")]
    pub endpoint: Option<WebUrl>,
    /// One in this many traces is recorded. This applies only to traces that start here.
    pub one_in: u32,
    /// The collector's URL from the `OTEL_*` environment variables.
    #[serde(skip)]
    standard_url: Option<String>,
    /// Why the collector in the `OTEL_*` environment variables can't be used.
    #[serde(skip)]
    why_disabled: Option<&'static str>,
    /// `OTEL_SERVICE_NAME`, or `service.name` in `OTEL_RESOURCE_ATTRIBUTES`.
    #[serde(skip)]
    pub service_name: Option<String>,
    /// Whether `OTEL_TRACES_SAMPLER` names a sampler that the SDK has. That sampler replaces `one_in`.
    #[serde(skip)]
    pub has_standard_sampler: bool,
    /// `OTEL_BSP_MAX_QUEUE_SIZE`: how many spans may wait for the collector.
    #[serde(skip)]
    pub queue_size: Option<usize>,
}

impl TraceConfig {
    /// The whole URL to which spans are sent.
    pub fn url(&self) -> Option<String> {
        self.endpoint.as_ref().map(|endpoint| with_path(endpoint.as_str())).or_else(|| self.standard_url.clone())
    }

    /// A warning if the `OTEL_*` environment variables name a collector that Stint can't use.
    pub(super) fn warning(&self) -> Option<String> {
        let why_disabled = self.why_disabled.filter(|_| self.endpoint.is_none())?;
        Some(format!("no traces are sent, because {why_disabled}; set trace.endpoint to an OTLP/HTTP collector"))
    }

    /// Reads OpenTelemetry's variables. Platforms set them for all programs, so a collector that Stint can't use is no
    /// error.
    pub(super) fn add_defaults(&mut self, variables: &[(String, String)]) {
        let get = |wanted: &str| {
            let found = variables.iter().find(|(name, _)| name.strip_prefix("OTEL_") == Some(wanted));
            found.map(|(_, value)| value.trim()).filter(|value| !value.is_empty())
        };
        let attribute =
            || get("RESOURCE_ATTRIBUTES")?.split(',').find_map(|it| it.trim().strip_prefix("service.name="));
        self.service_name = get("SERVICE_NAME")
            .map(str::to_owned)
            .or_else(|| Some(percent_decode_str(attribute()?).decode_utf8_lossy().into_owned()));
        let sampler = get("TRACES_SAMPLER").map(|sampler| sampler.trim_start_matches("parentbased_"));
        self.has_standard_sampler = matches!(sampler, Some("always_on" | "always_off" | "traceidratio"));
        self.queue_size = get("BSP_MAX_QUEUE_SIZE").and_then(|size| size.parse().ok());
        let protocol = get("EXPORTER_OTLP_TRACES_PROTOCOL").or_else(|| get("EXPORTER_OTLP_PROTOCOL"));
        let is_wanted = get("TRACES_EXPORTER").is_none_or(|exporters| exporters.contains("otlp"))
            && !get("SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        let whole = get("EXPORTER_OTLP_TRACES_ENDPOINT").map(str::to_owned);
        let url = whole.or_else(|| get("EXPORTER_OTLP_ENDPOINT").map(with_path));
        let Some(url) = url.filter(|_| is_wanted) else { return };
        if protocol.is_some_and(|protocol| protocol != "http/protobuf") {
            self.why_disabled = Some("OTEL_EXPORTER_OTLP_PROTOCOL isn't http/protobuf");
        } else if url.parse::<WebUrl>().is_err() {
            self.why_disabled = Some("OTEL_EXPORTER_OTLP_ENDPOINT isn't a URL with http:// or https://");
        } else {
            self.standard_url = Some(url);
        }
    }
}

fn with_path(endpoint: &str) -> String {
    const PATH: &str = "/v1/traces";
    format!("{}{PATH}", endpoint.trim_end_matches('/').trim_end_matches(PATH))
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Pretty on a terminal, otherwise JSON.
    Auto,
    /// One JSON object per line.
    Json,
    /// Readable text.
    Pretty,
}

/// Selects which messages are logged, such as `info,stint_api::http=debug`. It is always valid.
#[derive(Debug, Clone, PartialEq)]
pub struct LogFilter {
    text: String,
    targets: Targets,
}

impl LogFilter {
    /// The log level of each module.
    pub fn targets(&self) -> Targets {
        self.targets.clone()
    }

    /// The filter's directives, in the order in which they are applied.
    pub fn in_order(&self) -> String {
        self.targets.to_string()
    }
}

impl FromStr for LogFormat {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        match text {
            "auto" => Ok(Self::Auto),
            "json" => Ok(Self::Json),
            "pretty" => Ok(Self::Pretty),
            other => Err(BadValue::expected(other, "one of auto, json and pretty")),
        }
    }
}

impl FromStr for LogFilter {
    type Err = BadValue;

    fn from_str(text: &str) -> Result<Self, BadValue> {
        // The filter would accept a single word that isn't a level as the name of a module, and log nothing else.
        // `inof` would turn off the log.
        let misspelt = |part: &str| {
            part.split('=').any(str::is_empty) || !part.contains('=') && part.parse::<LevelFilter>().is_err()
        };
        let parts: Vec<&str> = text.split(',').map(str::trim).collect();
        match parts.join(",").parse() {
            // Filters for spans, such as `[request]=debug`, would have no effect.
            Ok(targets) if !parts.into_iter().any(misspelt) && !text.contains('[') => {
                Ok(Self { text: text.to_owned(), targets })
            }
            _ => Err(BadValue::expected(text, "a log filter such as info or info,stint_api::http=debug")),
        }
    }
}

impl fmt::Display for LogFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Auto => "auto",
            Self::Json => "json",
            Self::Pretty => "pretty",
        })
    }
}

impl fmt::Display for LogFilter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_filter_applies_to_the_modules_that_it_names() {
        let filter: LogFilter = "info,stint_api::http=debug,stint_storage::postgres=debug".parse().unwrap();
        let modules = ["stint_api::http::layers", "stint_storage::postgres", "stint_api::resp"];
        let enabled = modules.map(|module| filter.targets().would_enable(module, &tracing::Level::DEBUG));
        assert_eq!(enabled, [true, true, false]);
        assert_eq!(filter.in_order(), "stint_storage::postgres=debug,stint_api::http=debug,info");
    }
}
