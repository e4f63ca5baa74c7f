//! Attempts to sign in to the pages that have failed.

use metrics::Counter;

use super::Registry;

/// `stint_sign_in_failures_total{reason}`: failed sign-ins to the pages, by reason.
#[derive(Clone, Debug)]
pub struct SignInMetrics {
    pub wrong_password: Counter,
    pub too_many_tries: Counter,
    pub wrong_key: Counter,
    pub sso_refused: Counter,
    pub sso_broken: Counter,
}

impl SignInMetrics {
    pub fn new(registry: &Registry) -> Self {
        registry.describe_counter(
            "stint_sign_in_failures_total",
            "Failed sign-ins to the pages: `wrong-password`, `too-many-tries` (of passwords), `wrong-key`, \
             `sso-refused` (the person or the attempt isn't accepted), or `sso-broken` (the provider can't be reached, \
             or its answer is invalid).",
        );
        let failures = |reason| registry.counter("stint_sign_in_failures_total", &[("reason", reason)]);
        Self {
            wrong_password: failures("wrong-password"),
            too_many_tries: failures("too-many-tries"),
            wrong_key: failures("wrong-key"),
            sso_refused: failures("sso-refused"),
            sso_broken: failures("sso-broken"),
        }
    }
}
