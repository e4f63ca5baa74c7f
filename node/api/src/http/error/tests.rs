//! Every error has the right status and type, and no internal text reaches a response.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use stint_idgen::allocator::{NamespaceSpec, Refusal};
use stint_model::access::rate::{Policy, Rate};
use stint_model::ids::ports::id_source::{IdError, SnowflakeError};
use stint_model::links::alias::AliasError;
use stint_model::links::target_url::TargetUrlError;
use stint_model::ports::coordination::{CoordinationError, MemberError};
use stint_model::ports::store_error::StoreError;
use stint_service::access::limits::Excess;
use stint_service::ids::decode::DecodeError;
use stint_service::ids::issue::IssueError;
use stint_service::ids::namespaces::{BadSetting, NamespaceError};
use stint_service::links::create::{CreateError, TargetField};
use stint_service::links::manage::LinkError;
use stint_service::links::targets::TargetRefusal;
use stint_tasks::batch::BatchError;

use super::*;

const SECRET: &str = "password=hunter2";

fn unavailable() -> StoreError {
    StoreError::Unavailable { operation: "connect", source: Arc::new(std::io::Error::other(SECRET)) }
}

fn excess(policy: Policy) -> Excess {
    let rate = Rate { count: 60.try_into().unwrap(), period: Duration::from_mins(1) };
    Excess { policy, rate, wait: Duration::from_millis(1500) }
}

#[test]
fn every_error_has_its_status_and_type() {
    let (alias, orders) = (|| "taken".parse().unwrap(), || "orders".parse().unwrap());
    let (spec, refused) = (NamespaceSpec::contiguous(1, 9, 1), IdError::Refused);
    let no_answer = || CoordinationError::Unavailable { source: SECRET.into() };
    let unknown = || CoordinationError::OutcomeUnknown { source: SECRET.into() };
    let table: Vec<(Problem, u16, &str)> = vec![
        (TargetUrlError::Empty.into(), 422, "invalid-url"),
        (TargetUrlError::NoHost.into(), 422, "invalid-url"),
        (AliasError::Empty.into(), 422, "invalid-alias"),
        (AliasError::TooLong.into(), 422, "invalid-alias"),
        (AliasError::BadCharacter.into(), 422, "invalid-alias"),
        (AliasError::Reserved.into(), 422, "alias-reserved"),
        (unavailable().into(), 503, "unavailable"),
        (StoreError::Corrupt { what: "links.url" }.into(), 500, "internal"),
        (BatchError::Overloaded.into(), 503, "overloaded"),
        (BatchError::Stopping.into(), 503, "unavailable"),
        (BatchError::Store(unavailable()).into(), 503, "unavailable"),
        (IdError::Stalled { waited: Duration::ZERO }.into(), 503, "unavailable"),
        (IdError::Exhausted.into(), 409, "ids-exhausted"),
        (IdError::LaneTaken.into(), 500, "internal"),
        (IdError::Fence(unavailable()).into(), 503, "unavailable"),
        (IdError::Snowflake(SnowflakeError::NotLeased).into(), 503, "unavailable"),
        (IssueError::OwnNamespace.into(), 403, "forbidden"),
        (IssueError::BadCount { asked: 0, most: 1 }.into(), 422, "invalid-field"),
        (IssueError::NoSnowflakes.into(), 404, "namespace-not-found"),
        (refused(Refusal::UnknownNamespace(orders())).into(), 404, "namespace-not-found"),
        (refused(Refusal::NamespaceDiffers { name: orders(), spec }).into(), 409, "namespace-differs"),
        (refused(Refusal::Exhausted(orders())).into(), 409, "ids-exhausted"),
        (refused(Refusal::QuotaReached { namespace: orders(), quota: 5 }).into(), 409, "quota-reached"),
        (refused(Refusal::BadSpec).into(), 422, "invalid-field"),
        (refused(Refusal::TooManyNamespaces(3)).into(), 409, "too-many-namespaces"),
        (refused(Refusal::NoIdsRequested).into(), 500, "internal"),
        (NamespaceError::Own(orders()).into(), 403, "forbidden"),
        (NamespaceError::Setting(BadSetting::Quota).into(), 422, "invalid-field"),
        (NamespaceError::Source(IdError::Exhausted).into(), 409, "ids-exhausted"),
        (NamespaceError::Allocator(no_answer()).into(), 503, "unavailable"),
        (DecodeError::Malformed.into(), 404, "id-not-found"),
        (DecodeError::NoLinks.into(), 501, "ids-only"),
        (DecodeError::Foreign { namespace: orders(), id: 1, why: "it is not" }.into(), 404, "id-not-found"),
        (DecodeError::Source(IdError::Allocator(no_answer())).into(), 503, "unavailable"),
        (MemberError::Refused("no such node".to_owned()).into(), 409, "member-change-refused"),
        (MemberError::Coordination(no_answer()).into(), 503, "unavailable"),
        (MemberError::Coordination(unknown()).into(), 503, "unavailable"),
        (CreateError::AliasTaken(alias()).into(), 409, "alias-taken"),
        (CreateError::Target(TargetField::Url, TargetRefusal::LeadsBack("sho.rt".to_owned())).into(), 422, "link-loop"),
        (CreateError::ReuseNotPlain.into(), 422, "invalid-field"),
        (CreateError::IdempotencyMismatch.into(), 422, "idempotency-key-reused"),
        (CreateError::Store(BatchError::Overloaded).into(), 503, "overloaded"),
        (excess(Policy::Create).into(), 429, "rate-limited"),
        (excess(Policy::Anonymous).into(), 429, "rate-limited"),
        (excess(Policy::Guess).into(), 429, "rate-limited"),
        (excess(Policy::Follow).into(), 429, "rate-limited"),
        (LinkError::Missing.into(), 404, "link-not-found"),
        (LinkError::Deleted.into(), 410, "link-deleted"),
        (LinkError::Foreign.into(), 403, "forbidden"),
        (LinkError::Store(unavailable()).into(), 503, "unavailable"),
    ];
    for (problem, status, slug) in table {
        assert_eq!((problem.kind().status().as_u16(), problem.kind().slug()), (status, slug), "{problem:?}");
    }
}

#[test]
fn a_drivers_message_is_logged_but_never_sent() {
    let problem: Problem = LinkError::Store(unavailable()).into();
    let body = serde_json::to_string(&problem.body("", "id")).unwrap();
    assert!(!body.contains(SECRET), "{body}");
    let source = problem.source().unwrap();
    assert_eq!(source.source().unwrap().to_string(), SECRET, "the source is kept for the log");
}

#[test]
fn the_error_for_a_namespace_that_differs_lists_its_settings() {
    let spec = NamespaceSpec { stride: 2, offset: 1, quota: Some(70), ..NamespaceSpec::contiguous(5, 1 << 53, 1) };
    let problem: Problem = IdError::Refused(Refusal::NamespaceDiffers { name: "orders".parse().unwrap(), spec }).into();
    assert!(problem.detail().contains("start 5, stride 2, offset 1, quota 70, int53 true"), "{}", problem.detail());
}

#[test]
fn every_503_and_429_has_a_retry_after_header() {
    for kind in ProblemKind::ALL {
        let response = Problem::new(*kind, "a detail").into_response();
        let has = response.headers().contains_key(header::RETRY_AFTER);
        assert_eq!(has, kind.status() == StatusCode::SERVICE_UNAVAILABLE, "{kind:?}");
    }
    let limited = Problem::from(excess(Policy::Create)).into_response();
    assert_eq!(limited.headers()[header::RETRY_AFTER], "2");
    assert_eq!(limited.headers()["ratelimit"], "\"create\";r=0;t=2");
}

#[test]
fn every_error_has_a_unique_name_and_is_documented() {
    let slugs: HashSet<_> = ProblemKind::ALL.iter().map(|kind| kind.slug()).collect();
    assert_eq!(slugs.len(), ProblemKind::ALL.len());
    let page = std::fs::read_to_string("../../docs/reference/api.md").unwrap();
    for kind in ProblemKind::ALL {
        let row = format!("| `{}` | {} |", kind.slug(), kind.status().as_u16());
        assert!(page.contains(&row), "docs/reference/api.md lacks {row}");
    }
}
