//! HTTP requests by route, method and status, and how long the API takes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::{Counter, Histogram};
use parking_lot::RwLock;

use super::Registry;

/// An HTTP method as a label value. Unknown methods share one value, so that clients can't create new time series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Method(pub &'static str);

/// Metrics of the public port.
#[derive(Clone, Debug)]
pub struct HttpMetrics {
    registry: Registry,
    /// The metric handles by route. With so few routes, a `BTreeMap` is faster than hashing.
    routes: Arc<RwLock<BTreeMap<String, Route>>>,
}

/// The handles of one route.
#[derive(Clone, Debug)]
struct Route {
    requests: BTreeMap<(Method, u16), Counter>,
    duration: Histogram,
}

impl HttpMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter("stint_http_requests_total", "Requests answered on the public port.");
        registry.describe_histogram(
            "stint_http_request_duration_seconds",
            "Time to answer a request. Only one in 64 redirects is measured.",
        );
        Self { registry: registry.clone(), routes: Arc::default() }
    }

    /// `stint_http_requests_total{route, method, status}`: counts an answered request.
    pub fn count(&self, route: &str, method: Method, status: u16) {
        let known = self.routes.read();
        if let Some(counter) = known.get(route).and_then(|route| route.requests.get(&(method, status))) {
            return counter.increment(1);
        }
        drop(known);
        let labels = [("route", route), ("method", method.0), ("status", &status.to_string())];
        let counter = self.registry.counter("stint_http_requests_total", &labels);
        counter.increment(1);
        self.route(route, |handles| drop(handles.requests.insert((method, status), counter)));
    }

    /// `stint_http_request_duration_seconds{route}`: records how long a request took.
    pub fn time(&self, route: &str, took: Duration) {
        let known = self.routes.read();
        if let Some(handles) = known.get(route) {
            return handles.duration.record(took);
        }
        drop(known);
        self.route(route, |handles| handles.duration.record(took));
    }

    fn route(&self, route: &str, act: impl FnOnce(&mut Route)) {
        let mut known = self.routes.write();
        act(known.entry(route.to_owned()).or_insert_with(|| Route {
            requests: BTreeMap::new(),
            duration: self.registry.histogram("stint_http_request_duration_seconds", &[("route", route)]),
        }));
    }
}
