//! Errors that many operations share, for the OpenAPI document.

use utoipa::IntoResponses;

use super::ProblemBody;

/// The errors of operations that need an API key.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it only describes responses in the OpenAPI document")]
pub(crate) enum AccessProblems {
    /// `unauthorized`: the API key is missing, unknown, expired or revoked
    #[response(status = 401, content_type = "application/problem+json")]
    Unauthorized(ProblemBody),
    /// `forbidden`: the API key lacks the scope, or the link belongs to another owner
    #[response(status = 403, content_type = "application/problem+json")]
    Forbidden(ProblemBody),
    /// `rate-limited`: try again after `Retry-After` seconds
    #[response(status = 429, content_type = "application/problem+json", headers(
        ("Retry-After" = u32, description = "Seconds"),
        ("RateLimit" = String, description = "`r` requests are left, one more in `t` seconds: `\"create\";r=0;t=2`"),
        ("RateLimit-Policy" = String, description = "The limit: `q` requests in `w` seconds, `\"create\";q=60;w=60`")))]
    Limited(ProblemBody),
}

/// The errors of operations that take a JSON body.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it only describes responses in the OpenAPI document")]
pub(crate) enum BodyProblems {
    /// `malformed-body`, or `invalid-idempotency-key` if the operation accepts this header
    #[response(status = 400, content_type = "application/problem+json")]
    Malformed(ProblemBody),
    /// `body-too-slow`
    #[response(status = 408, content_type = "application/problem+json")]
    TooSlow(ProblemBody),
    /// `body-too-large`
    #[response(status = 413, content_type = "application/problem+json")]
    TooLarge(ProblemBody),
    /// `unsupported-media-type`
    #[response(status = 415, content_type = "application/problem+json")]
    NotJson(ProblemBody),
}

/// The errors of operations on an existing link.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it only describes responses in the OpenAPI document")]
pub(crate) enum LinkProblems {
    /// `link-not-found`; for redirects and previews also `link-not-active`
    #[response(status = 404, content_type = "application/problem+json")]
    NotFound(ProblemBody),
    /// `link-deleted`; for redirects, previews and QR codes also `link-disabled`, `link-expired`, `link-used-up` and
    /// `target-blocked`
    #[response(status = 410, content_type = "application/problem+json")]
    Gone(ProblemBody),
}

/// The errors of any operation while the server can't process it.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it only describes responses in the OpenAPI document")]
pub(crate) enum ServerProblems {
    /// `ids-only`: this node has no links, and can't store API keys
    #[response(status = 501, content_type = "application/problem+json")]
    IdsOnly(ProblemBody),
    /// `unavailable`, `overloaded` or `timed-out`: try again after `Retry-After` seconds
    #[response(status = 503, content_type = "application/problem+json", headers(("Retry-After" = u32, description = "Seconds")))]
    Unavailable(ProblemBody),
}

/// The errors of operations for visitors of a link.
#[derive(IntoResponses)]
#[expect(dead_code, reason = "it only describes responses in the OpenAPI document")]
pub(crate) enum VisitorProblems {
    /// `rate-limited`: try again after `Retry-After` seconds
    #[response(status = 429, content_type = "application/problem+json", headers(("Retry-After" = u32, description = "Seconds")))]
    Limited(ProblemBody),
    /// `link-blocked`: the link is disabled for legal reasons
    #[response(status = 451, content_type = "application/problem+json")]
    Blocked(ProblemBody),
}
