//! Sends the spans of requests to an OTLP collector over HTTP. Without an endpoint, nothing is recorded, and
//! `traceparent` is passed on unchanged. `tracestate` is always passed on unchanged.
//!
//! A span contains the route, but never a code or a URL. If the collector is slow or unreachable, spans are dropped.

mod queue;

use std::str::FromStr as _;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http::HeaderValue;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_rustls::HttpsConnectorBuilder;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use metrics::Counter;
use opentelemetry::trace::{
    Span as _, SpanBuilder, SpanContext, SpanId, SpanKind, Status, TraceContextExt as _, TraceFlags, TraceId,
    TraceState, Tracer as _, TracerProvider as _,
};
use opentelemetry::{Context, Key, KeyValue};
use opentelemetry_http::{HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{SpanExporter, WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{OTEL_BSP_MAX_QUEUE_SIZE_DEFAULT, Sampler, SdkTracer, SdkTracerProvider, Span};
use stint_model::ports::error_chain::Chain;
use stint_model::ports::trace::TraceContext;
use tokio::runtime::Handle;

use stint_config::TraceConfig;

use self::queue::Queue;

use crate::trouble::Outage;

/// How long the collector may take for a batch of spans.
const EXPORTED_WITHIN: Duration = Duration::from_secs(5);

const INSTANCE: Key = Key::from_static_str("service.instance.id");

/// The largest response of a collector, in bytes.
const MAX_RESPONSE: usize = 64 << 10;

/// Where spans are sent. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Traces(Option<Arc<Started>>);

#[derive(Debug)]
struct Started {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
    queue: Arc<Queue>,
}

/// Why traces can't be sent.
#[derive(Debug, thiserror::Error)]
#[error("traces can't be sent (trace.endpoint)")]
pub struct TracesError(#[source] Box<dyn std::error::Error + Send + Sync>);

/// The span of one request.
#[derive(Debug)]
pub struct RequestSpan {
    span: Option<Span>,
    /// The trace context for everything that is done for the request.
    context: Option<TraceContext>,
}

impl Traces {
    /// Starts sending the node's spans to the configured collector, if there is one. `instance` names the node. This
    /// must be called within the Tokio runtime.
    ///
    /// # Errors
    /// [`TracesError`] if the endpoint is invalid, or if there are no root certificates for TLS.
    pub fn start(config: &TraceConfig, role: &'static str, instance: String) -> Result<Self, TracesError> {
        let Some(url) = config.url() else { return Ok(Self::default()) };
        let service = config.service_name.clone().unwrap_or_else(|| "stint".to_owned());
        let exporter = SpanExporter::builder()
            .with_http()
            .with_http_client(Collector::new()?)
            .with_endpoint(url)
            .with_timeout(EXPORTED_WITHIN)
            .build()
            .map_err(|error| TracesError(error.into()))?;
        // The builder reads `OTEL_RESOURCE_ATTRIBUTES`, which may name the instance already.
        let instance = Resource::builder().build().get(&INSTANCE).unwrap_or_else(|| instance.into());
        let attributes = [
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new(INSTANCE, instance),
            KeyValue::new("stint.role", role),
        ];
        // If a request arrives with a trace, the caller has decided whether to keep it. Of the other traces, one in
        // `one_in` is kept.
        let sampler = Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(1.0 / f64::from(config.one_in.max(1)))));
        // The builder reads `OTEL_TRACES_SAMPLER` by itself.
        let builder = SdkTracerProvider::builder();
        let builder = if config.has_standard_sampler { builder } else { builder.with_sampler(sampler) };
        let queue = Arc::new(Queue::new(config.queue_size.unwrap_or(OTEL_BSP_MAX_QUEUE_SIZE_DEFAULT)));
        let provider = builder
            .with_span_processor(Arc::clone(&queue).processor(exporter))
            .with_resource(Resource::builder().with_service_name(service).with_attributes(attributes).build())
            .build();
        let tracer = provider.tracer("stint");
        Ok(Self(Some(Arc::new(Started { provider, tracer, queue }))))
    }

    /// From now on, counts the spans that don't reach the collector.
    pub fn count_dropped_in(&self, dropped: Counter) {
        if let Some(started) = &self.0 {
            started.queue.dropped.get_or_init(|| dropped);
        }
    }

    /// Begins the span of a request to `route`. If the request arrived with a trace, the span belongs to that trace.
    pub fn begin(
        &self,
        method: &'static str,
        route: &str,
        id: &HeaderValue,
        parent: Option<TraceContext>,
    ) -> RequestSpan {
        let Some(started) = &self.0 else { return RequestSpan { span: None, context: parent } };
        let builder =
            SpanBuilder::from_name(format!("{method} {route}")).with_kind(SpanKind::Server).with_attributes([
                KeyValue::new("http.request.method", method),
                KeyValue::new("http.route", route.to_owned()),
            ]);
        // Without a parent, the context must be empty. The sampler would take even an empty span for an unsampled
        // parent.
        let parent_context =
            parent.as_ref().map_or_else(Context::new, |parent| Context::new().with_remote_span_context(remote(parent)));
        let mut span = started.tracer.build_with_context(builder, &parent_context);
        if span.is_recording() {
            span.set_attribute(KeyValue::new("stint.request_id", id.to_str().unwrap_or_default().to_owned()));
        }
        let own = span.span_context();
        let context = TraceContext::new(
            u128::from_be_bytes(own.trace_id().to_bytes()),
            u64::from_be_bytes(own.span_id().to_bytes()),
            own.is_sampled(),
            parent.as_ref(),
        );
        RequestSpan { span: Some(span), context: Some(context) }
    }

    /// Sends the waiting spans. Later ones are dropped.
    pub async fn stop(&self) {
        let Some(started) = &self.0 else { return };
        let provider = started.provider.clone();
        // Blocks until the collector has answered or the time limit is reached.
        let stopped = tokio::task::spawn_blocking(move || provider.shutdown_with_timeout(EXPORTED_WITHIN)).await;
        if let Ok(Err(error)) = stopped {
            tracing::warn!(%error, "the last traces were not sent");
        }
    }
}

impl RequestSpan {
    /// The trace context for everything that is done for the request.
    pub const fn context(&self) -> Option<&TraceContext> {
        self.context.as_ref()
    }

    /// Notes why the request didn't succeed, such as `quota-reached`. `is_error` is for the server's own failures.
    pub fn note_cause(&mut self, cause: &'static str, is_error: bool) {
        let Some(span) = &mut self.span else { return };
        span.set_attribute(KeyValue::new("stint.problem", cause));
        if is_error {
            span.set_attribute(KeyValue::new("error.type", cause));
            span.set_status(Status::error(""));
        }
    }

    /// Ends the span of a request that was answered with `status`.
    pub fn end(mut self, status: u16) {
        let Some(span) = &mut self.span else { return };
        span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status)));
        if status >= 500 {
            span.set_status(Status::error(""));
        }
        span.end();
    }
}

fn remote(parent: &TraceContext) -> SpanContext {
    let flags = if parent.sampled { TraceFlags::SAMPLED } else { TraceFlags::default() };
    let (trace_id, span_id) = (parent.trace_id.to_be_bytes(), parent.span_id.to_be_bytes());
    let state = parent.state().and_then(|state| TraceState::from_str(state).ok()).unwrap_or_default();
    SpanContext::new(TraceId::from_bytes(trace_id), SpanId::from_bytes(span_id), flags, true, state)
}

/// The HTTP client for the collector. The exporter runs in its own thread, so requests are sent from the Tokio runtime.
#[derive(Debug)]
struct Collector {
    client: Client<hyper_rustls::HttpsConnector<hyper_util::client::legacy::connect::HttpConnector>, Full<Bytes>>,
    runtime: Handle,
    outage: parking_lot::Mutex<Outage>,
}

impl Collector {
    fn new() -> Result<Self, TracesError> {
        let https = HttpsConnectorBuilder::new()
            .with_provider_and_native_roots(stint_config::tls::provider())
            .map_err(|error| TracesError(error.into()))?
            .https_or_http()
            .enable_http1()
            .build();
        Ok(Self {
            client: Client::builder(TokioExecutor::new()).build(https),
            runtime: Handle::current(),
            outage: parking_lot::Mutex::default(),
        })
    }

    /// Logs once when the collector stops accepting spans, and once when it accepts them again.
    fn log_change(&self, failure: Option<String>) {
        let mut outage = self.outage.lock();
        match failure {
            Some(error) if outage.begins() => {
                tracing::warn!(error, "traces can't be sent and are dropped (trace.endpoint)");
            }
            None if outage.ends() => tracing::info!("traces are sent again"),
            _ => {}
        }
    }
}

#[async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let sending = self.client.request(request.map(Full::new));
        let answered = async move {
            let (head, body) = sending.await?.into_parts();
            let body = Limited::new(body, MAX_RESPONSE).collect().await?.to_bytes();
            Ok::<_, HttpError>(Response::from_parts(head, body))
        };
        let sent = self.runtime.spawn(async move { tokio::time::timeout(EXPORTED_WITHIN, answered).await }).await;
        let sent = sent.map_err(HttpError::from).and_then(|sent| sent.map_err(HttpError::from)?);
        self.log_change(match &sent {
            Ok(answer) if answer.status().is_success() => None,
            Ok(answer) => Some(format!("the collector answered {}", answer.status())),
            Err(error) => Some(Chain(&**error).to_string()),
        });
        sent
    }
}
