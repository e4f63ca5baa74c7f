//! The trace that a request belongs to (W3C Trace Context, version 00), and how it is passed on to the work for the
//! request.

use std::fmt;
use std::future::Future;
use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};

/// The header with the trace and the span.
const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
/// The header with additional data of tracing systems.
const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");

/// The maximum number of entries in a `tracestate`, from the standard.
const MAX_ENTRIES: usize = 32;
/// How many bytes of a `tracestate` are passed on, from the standard. If there are more, long entries are dropped
/// first, and then entries at the end.
const MAX_STATE: usize = 512;
/// If a `tracestate` is too long, entries with more bytes than this are dropped first, as the standard says.
const LONG_ENTRY: usize = 128;

/// A position in a trace: the span that becomes the parent of the next span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TraceContext {
    /// The trace's ID. It is never 0.
    pub trace_id: u128,
    /// The span's ID. It is never 0.
    pub span_id: u64,
    /// Whether the system that started the trace records it.
    pub sampled: bool,
    /// The `tracestate`. It is passed on unchanged and has no meaning here.
    state: Option<Arc<str>>,
}

tokio::task_local! {
    static CURRENT: TraceContext;
}

impl TraceContext {
    /// Creates a position in the trace of `before`, or in a new trace.
    pub fn new(trace_id: u128, span_id: u64, sampled: bool, before: Option<&Self>) -> Self {
        Self { trace_id, span_id, sampled, state: before.and_then(|before| before.state.clone()) }
    }

    /// Parses a `traceparent`. `None` if it is invalid, which is treated as if there were none.
    ///
    /// Future versions can have more fields, but start with the same ones.
    pub fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split('-');
        let mut hex = |length: usize| fields.next().filter(|field| is_hex(field, length));
        let (version, trace_id, span_id, flags) = (hex(2)?, hex(32)?, hex(16)?, hex(2)?);
        if version == "ff" || (version == "00" && fields.next().is_some()) {
            return None;
        }
        let trace_id = u128::from_str_radix(trace_id, 16).ok().filter(|id| *id != 0)?;
        let span_id = u64::from_str_radix(span_id, 16).ok().filter(|id| *id != 0)?;
        let sampled = u8::from_str_radix(flags, 16).ok()? & 1 == 1;
        Some(Self::new(trace_id, span_id, sampled, None))
    }

    /// Reads the context from these headers, if there is one. An invalid `tracestate` is ignored.
    pub fn of_headers(headers: &HeaderMap) -> Option<Self> {
        let context = Self::parse(headers.get(TRACEPARENT)?.to_str().ok()?)?;
        let states: Option<Vec<_>> = headers.get_all(TRACESTATE).iter().map(|state| state.to_str().ok()).collect();
        Some(context.with_state(&states.unwrap_or_default().join(",")))
    }

    /// Adds this `tracestate` to the context. If it is invalid, the context has none.
    #[must_use]
    pub fn with_state(self, state: &str) -> Self {
        let mut entries: Vec<_> = state.split(',').map(str::trim).filter(|entry| !entry.is_empty()).collect();
        if entries.len() > MAX_ENTRIES || !entries.iter().all(|entry| is_entry(entry)) {
            entries.clear();
        }
        let length = |entries: &[&str]| entries.iter().map(|entry| entry.len() + 1).sum::<usize>().saturating_sub(1);
        if length(&entries) > MAX_STATE {
            entries.retain(|entry| entry.len() <= LONG_ENTRY);
        }
        while length(&entries) > MAX_STATE {
            entries.pop();
        }
        Self { state: (!entries.is_empty()).then(|| entries.join(",").into()), ..self }
    }

    /// The `tracestate`, if there is one.
    pub fn state(&self) -> Option<&str> {
        self.state.as_deref()
    }

    /// Adds the context to these headers.
    ///
    /// # Panics
    /// Never, because both values contain only visible ASCII characters.
    pub fn put_into(&self, headers: &mut HeaderMap) {
        let value = |text: &str| HeaderValue::from_str(text).expect("digits and checked entries fit a header");
        headers.insert(TRACEPARENT, value(&self.to_string()));
        if let Some(state) = &self.state {
            headers.insert(TRACESTATE, value(state));
        }
    }

    /// The context of the current task, if it works for a trace.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }

    /// Runs `work` with this context.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace_id, self.span_id, u8::from(self.sampled))
    }
}

/// Whether the text is a valid entry (`key=value`) of a `tracestate`.
fn is_entry(entry: &str) -> bool {
    let is_key = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-*/@".contains(&byte);
    let is_value = |byte: u8| (b' '..=b'~').contains(&byte) && byte != b'=';
    entry.split_once('=').is_some_and(|(key, value)| {
        key.starts_with(|first: char| first.is_ascii_lowercase() || first.is_ascii_digit())
            && key.len() <= 256
            && (1..=256).contains(&value.len())
            && key.bytes().all(is_key)
            && value.bytes().all(is_value)
    })
}

/// Whether `field` consists of `length` hexadecimal digits. The standard allows only lower case.
fn is_hex(field: &str, length: usize) -> bool {
    field.len() == length && field.bytes().all(|byte| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLED: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn a_context_comes_back_as_it_was_sent() {
        let context = TraceContext::parse(SAMPLED).unwrap();
        assert_eq!((context.span_id, context.sampled), (0x00f0_67aa_0ba9_02b7, true));
        assert_eq!(context.to_string(), SAMPLED);
    }

    #[test]
    fn an_invalid_traceparent_is_ignored() {
        let zeros = format!("00-{}-00f067aa0ba902b7-01", "0".repeat(32));
        let (upper, longer, invalid) =
            (SAMPLED.to_uppercase(), format!("{SAMPLED}-00"), SAMPLED.replacen("00", "ff", 1));
        for text in ["", "00", &SAMPLED[..54], &zeros, &upper, &longer, &invalid, "00-x-y-01"] {
            assert_eq!(TraceContext::parse(text), None, "{text:?}");
        }
        let newer = format!("{}-more", SAMPLED.replacen("00", "01", 1));
        assert!(TraceContext::parse(&newer).is_some(), "a newer version begins like this one");
    }

    #[tokio::test]
    async fn a_task_can_read_its_trace_context() {
        let context = TraceContext::parse(SAMPLED).unwrap();
        assert_eq!(TraceContext::current(), None);
        assert_eq!(context.clone().scope(async { TraceContext::current() }).await, Some(context));
    }

    /// The `tracestate` that is passed on if a request has these headers.
    fn passed_on(states: &[&str]) -> Option<String> {
        let mut headers = HeaderMap::new();
        headers.insert(TRACEPARENT, HeaderValue::from_static(SAMPLED));
        for state in states {
            headers.append(TRACESTATE, HeaderValue::from_bytes(state.as_bytes()).unwrap());
        }
        let mut sent = HeaderMap::new();
        TraceContext::of_headers(&headers).expect("there is a traceparent").put_into(&mut sent);
        assert_eq!(sent[TRACEPARENT], SAMPLED);
        sent.get(TRACESTATE).map(|state| state.to_str().unwrap().to_owned())
    }

    #[test]
    fn the_tracestate_is_passed_on_in_the_same_order() {
        assert_eq!(passed_on(&[]), None);
        assert_eq!(passed_on(&["rojo=00f067aa0ba902b7"]).as_deref(), Some("rojo=00f067aa0ba902b7"));
        assert_eq!(passed_on(&["b@a=1 2 , ,", "a/b=t61rcWkgMzE"]).as_deref(), Some("b@a=1 2,a/b=t61rcWkgMzE"));
        let long =
            |entries: usize| (0..entries).map(|n| format!("k{n:03}={}", "v".repeat(27))).collect::<Vec<_>>().join(",");
        assert_eq!(passed_on(&[&long(15)]), Some(long(15)));
        assert_eq!(
            passed_on(&[&long(20)]),
            Some(long(15)),
            "512 bytes of whole entries: 33 each, the last without a comma"
        );
    }

    #[test]
    fn long_tracestate_entries_are_dropped_first() {
        let long = format!("long={}", "v".repeat(256));
        let short = "rojo=1";
        assert_eq!(passed_on(&[&long, short]), Some(format!("{long},{short}")), "there is room for both");
        assert_eq!(passed_on(&[&long, short, &long.replace("long", "more")]).as_deref(), Some(short));
    }

    #[test]
    fn an_invalid_tracestate_is_dropped_and_the_trace_continues() {
        let many = (0..33).map(|n| format!("k{n}=v")).collect::<Vec<_>>().join(",");
        for state in ["", "novalue", "=v", "k=", "K=v", "k=a=b", "_k=v", "@=v", "k=\u{e9}", &many] {
            assert_eq!(passed_on(&[state]), None, "{state:?}");
        }
    }
}
