//! Every error that clients can get: its stable name, status, title and explanation.

use http::StatusCode;

macro_rules! problems {
    ($($(#[doc = $doc:literal])+ $variant:ident: $slug:literal, $status:ident, $title:literal;)+) => {
        /// Which problem it is. The slug is part of the API: it never changes its meaning.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum ProblemKind {
            $($(#[doc = $doc])+ $variant,)+
        }

        impl ProblemKind {
            /// Every problem.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            /// The stable name, the last segment of `type`.
            pub const fn slug(self) -> &'static str {
                match self { $(Self::$variant => $slug,)+ }
            }

            /// The HTTP status.
            pub const fn status(self) -> StatusCode {
                match self { $(Self::$variant => StatusCode::$status,)+ }
            }

            /// The short summary.
            pub const fn title(self) -> &'static str {
                match self { $(Self::$variant => $title,)+ }
            }

            /// What a reader should know about the problem.
            pub(crate) const fn explanation(self) -> &'static str {
                match self { $(Self::$variant => concat!($($doc,)+),)+ }
            }
        }
    };
}

problems! {
    /// The body isn't valid JSON for this operation. It may be cut short, or not be UTF-8.
    MalformedBody: "malformed-body", BAD_REQUEST, "The body can't be read";
    /// A query parameter is unknown, repeated, or has an invalid value.
    InvalidQuery: "invalid-query", BAD_REQUEST, "A query parameter is invalid";
    /// `Idempotency-Key` must have 1 to 255 printable ASCII characters and appear only once.
    InvalidIdempotencyKey: "invalid-idempotency-key", BAD_REQUEST, "The idempotency key is invalid";
    /// The HTTPS port got plain HTTP. Use `https://` in the address.
    HttpsRequired: "https-required", BAD_REQUEST, "This port needs HTTPS";
    /// The operation needs a valid API key, as `Authorization: Bearer KEY` or `X-Api-Key: KEY`. The key is missing,
    /// unknown, expired or revoked.
    Unauthorized: "unauthorized", UNAUTHORIZED, "A valid API key is needed";
    /// The link has a password. Send it in the header `X-Link-Password`. Browsers get a form.
    PasswordNeeded: "password-needed", UNAUTHORIZED, "The link needs a password";
    /// The password for this link is wrong.
    PasswordWrong: "password-wrong", UNAUTHORIZED, "The password is wrong";
    /// The API key is valid, but lacks the scope that the operation needs, or the link belongs to another owner, or the
    /// key may not use the namespace. For a person who has signed in, their role in the team is too low.
    Forbidden: "forbidden", FORBIDDEN, "The API key doesn't allow this";
    /// A page of another site submitted a form, or you have signed in again since you opened it. Open the page again.
    /// Programs use the API.
    ForeignForm: "foreign-form", FORBIDDEN, "The form was refused";
    /// A browser requested the link before anybody clicked on it, which would count as a visit. It sends the request
    /// again on the click. If you see this page, reload it.
    PrefetchRefused: "prefetch-refused", FORBIDDEN, "The link can't be prefetched";
    /// This path doesn't exist.
    NotFound: "not-found", NOT_FOUND, "Not found";
    /// No link has this code or alias. Codes are case-sensitive.
    LinkNotFound: "link-not-found", NOT_FOUND, "There is no such link";
    /// The link begins to work at a later time.
    LinkNotActive: "link-not-active", NOT_FOUND, "The link doesn't work yet";
    /// No namespace has this name. Create it with `POST /api/v1/namespaces`.
    NamespaceNotFound: "namespace-not-found", NOT_FOUND, "There is no such namespace";
    /// The namespace can't contain this ID: it is out of range, belongs to another `offset`, or isn't a valid ID.
    IdNotFound: "id-not-found", NOT_FOUND, "There is no such ID";
    /// No API key has this number.
    KeyNotFound: "key-not-found", NOT_FOUND, "There is no such API key";
    /// The worker lease has ended, or never existed. Stop using its worker ID, and request a new lease.
    LeaseNotFound: "lease-not-found", NOT_FOUND, "There is no such lease";
    /// No pool of worker IDs has this name. Create it with `POST /api/v1/pools`.
    PoolNotFound: "pool-not-found", NOT_FOUND, "There is no such pool";
    /// No short domain has this host. Register it with `PUT /api/v1/short-domains/{host}`.
    DomainNotFound: "domain-not-found", NOT_FOUND, "There is no such short domain";
    /// No such pattern of namespaces was created.
    PatternNotFound: "pattern-not-found", NOT_FOUND, "There is no such pattern";
    /// The path exists, but not with this method. The `Allow` header lists the allowed ones.
    MethodNotAllowed: "method-not-allowed", METHOD_NOT_ALLOWED, "The method is not allowed here";
    /// The body did not arrive in time.
    BodyTooSlow: "body-too-slow", REQUEST_TIMEOUT, "The body took too long";
    /// Another link has this alias or one that looks like it, or a deleted link had it. An alias never passes to
    /// another link.
    AliasTaken: "alias-taken", CONFLICT, "The alias is taken";
    /// The namespace already exists with other settings, which can't be changed.
    NamespaceDiffers: "namespace-differs", CONFLICT, "The namespace has other settings";
    /// The maximum number of namespaces is reached. Each one permanently takes some of the allocators' memory.
    TooManyNamespaces: "too-many-namespaces", CONFLICT, "There are too many namespaces";
    /// The pool already exists with other worker IDs, or already has an earlier epoch.
    PoolDiffers: "pool-differs", CONFLICT, "The pool has other settings";
    /// The maximum number of pools is reached. Each one permanently takes some of the allocators' memory.
    TooManyPools: "too-many-pools", CONFLICT, "There are too many pools";
    /// The namespace has no IDs left. Numbering doesn't start again.
    IdsExhausted: "ids-exhausted", CONFLICT, "No IDs are left";
    /// The namespace waits for an operator after a restore.
    NamespacePaused: "namespace-paused", CONFLICT, "The namespace is paused";
    /// An admin has retired the namespace. It issues no IDs unless it is reinstated.
    NamespaceRetired: "namespace-retired", CONFLICT, "The namespace is retired";
    /// The current day, month or year has too few numbers left. The next one starts again at 1.
    PeriodFull: "period-full", CONFLICT, "The period has too few numbers left";
    /// A wrong clock has made the namespace issue numbers of a later period. It issues no more until that period.
    PeriodIsPast: "period-is-past", CONFLICT, "The namespace is in a later period";
    /// A periodic or compact namespace gives out no ranges, so request each number when you need it.
    IdsNotReservable: "ids-not-reservable", CONFLICT, "These IDs can't be reserved";
    /// The pattern already exists with other settings, or overlaps another one.
    PatternDiffers: "pattern-differs", CONFLICT, "Another pattern is in the way";
    /// The namespace can't begin, because its pattern has as many as it may have. An admin can raise the limit.
    PatternFull: "pattern-full", CONFLICT, "The pattern has no room for another namespace";
    /// Nodes have received as many IDs as the namespace's quota allows. An admin can raise the quota.
    QuotaReached: "quota-reached", CONFLICT, "The namespace's quota is reached";
    /// This change to the allocators' members isn't possible. `detail` says why, and what to do. Nothing was changed.
    MemberChangeRefused: "member-change-refused", CONFLICT, "This change to the cluster's members isn't possible";
    /// The short domain can't be registered or removed. `detail` says why, and what to do.
    DomainChangeRefused: "domain-change-refused", CONFLICT, "This change to the short domains isn't possible";
    /// Only a link in the bin can be restored, and this one works. Somebody may have restored it already.
    NotInBin: "not-in-bin", CONFLICT, "The link is not in the bin";
    /// The link can't go to the other team at the moment, for example because one of its paths would then lead to
    /// another link. `detail` says why, and what to do. Nothing was changed.
    HandOverRefused: "hand-over-refused", CONFLICT, "The link can't be handed over";
    /// The link was deleted. No other link ever gets its code.
    LinkDeleted: "link-deleted", GONE, "The link was deleted";
    /// The link is disabled at the moment. Its owner can enable it again.
    LinkDisabled: "link-disabled", GONE, "The link is disabled";
    /// The link leads to a domain that the operator of this service has blocked.
    TargetBlocked: "target-blocked", GONE, "The link leads to a blocked site";
    /// The link's expiry date has passed.
    LinkExpired: "link-expired", GONE, "The link has expired";
    /// The link has reached its maximum number of visits.
    LinkUsedUp: "link-used-up", GONE, "The link's visits are used up";
    /// The link no longer has the version in `If-Match`, because somebody has changed it. `detail` says what changed.
    /// Your request changed nothing. Read the link again, and send its new `ETag`.
    LinkChanged: "link-changed", PRECONDITION_FAILED, "The link was changed in the meantime";
    /// The body is larger than the server allows.
    BodyTooLarge: "body-too-large", PAYLOAD_TOO_LARGE, "The body is too large";
    /// The body must be JSON, with `Content-Type: application/json`.
    UnsupportedMediaType: "unsupported-media-type", UNSUPPORTED_MEDIA_TYPE, "The body must be JSON";
    /// A field is unknown, missing, repeated, or has an invalid value. `field` names it.
    InvalidField: "invalid-field", UNPROCESSABLE_ENTITY, "A field is invalid";
    /// The target must be a URL with an allowed scheme, at most 65,536 bytes, without control characters.
    InvalidUrl: "invalid-url", UNPROCESSABLE_ENTITY, "The URL can't be shortened";
    /// The target's domain is blocked or belongs to another shortener, or its address is private. The operator can
    /// allow it.
    TargetRefused: "target-refused", UNPROCESSABLE_ENTITY, "Links to this site are not allowed";
    /// The target is on one of Stint's own domains, so the link could lead to itself.
    LinkLoop: "link-loop", UNPROCESSABLE_ENTITY, "The URL leads back to this service";
    /// An alias has 1 to 64 characters: letters, digits, `_` and `-`, with `.` and up to three `/` between them.
    InvalidAlias: "invalid-alias", UNPROCESSABLE_ENTITY, "The alias is invalid";
    /// The alias is reserved for Stint's own pages. It begins with `_` or is a reserved word, in upper or lower case.
    AliasReserved: "alias-reserved", UNPROCESSABLE_ENTITY, "The alias is reserved";
    /// Another request had the same idempotency key within the last 24 hours. Use a new key for each new request.
    IdempotencyKeyReused: "idempotency-key-reused", UNPROCESSABLE_ENTITY, "The idempotency key belongs to another request";
    /// A proxy marked the request as one that may be repeated (`Early-Data: 1`), but each visit of this link counts,
    /// because their number is limited. No visit was counted. The proxy must send the request again without that
    /// header.
    TooEarly: "too-early", TOO_EARLY, "A proxy may repeat this request";
    /// The link is disabled for legal reasons. Only an admin can enable it again.
    LinkBlocked: "link-blocked", UNAVAILABLE_FOR_LEGAL_REASONS, "The link is blocked for legal reasons";
    /// You have reached a rate limit, which `RateLimit-Policy` describes. Nothing was changed. Try again after
    /// `Retry-After` seconds.
    RateLimited: "rate-limited", TOO_MANY_REQUESTS, "Too many requests";
    /// An unexpected error on the server. Its log has the details under the `request_id`.
    Internal: "internal", INTERNAL_SERVER_ERROR, "Internal server error";
    /// The database refused a statement, for example because a privilege or a table is missing. Trying again won't
    /// help until the operator has fixed the cause, which is in the server's log.
    DatabaseRefused: "database-refused", INTERNAL_SERVER_ERROR, "The database refused the request";
    /// The node was started with `--ids-only`. It has no links, and its API keys are `STINT_ADMIN_KEY` and those in the
    /// file `auth.keys_path`. Nodes with a database serve links and store API keys.
    IdsOnly: "ids-only", NOT_IMPLEMENTED, "This node serves only IDs";
    /// Something that the server needs is down. Try again after `Retry-After` seconds. If you repeat a create with the
    /// same `Idempotency-Key`, it never creates a second link.
    Unavailable: "unavailable", SERVICE_UNAVAILABLE, "The service is not available";
    /// The server has too much to do. Nothing was changed. Try again after `Retry-After` seconds.
    Overloaded: "overloaded", SERVICE_UNAVAILABLE, "The service is overloaded";
    /// The request took too long. The server may have made the change anyway, so repeat the request with an
    /// `Idempotency-Key`.
    TimedOut: "timed-out", SERVICE_UNAVAILABLE, "The request took too long";
}
