//! One request of a user: it is sent in its slot and timed, the answer is checked, and a failure is recorded.

use std::time::Duration;

use goose::goose::{GooseMethod, GooseRequest, GooseUser, TransactionError};
use reqwest::RequestBuilder;
use tokio::time::Instant;

use super::step::{Halt, Step};
use super::user::session;
use crate::resp::Port;
use crate::run::{Run, Sending};
use crate::verify::counts::Count;
use crate::verify::fault::{Fault, Kind};
use crate::wire::{Operation, Reply};

/// How long a user waits after a request without an answer, so that an unreachable server isn't called ten thousand
/// times a second. A schedule needs no such pause.
const PAUSE: Duration = Duration::from_millis(100);

/// An HTTP request, and how to report it.
pub(super) struct Call<'a> {
    pub(super) operation: Operation,
    /// The index of the target that gets the request.
    pub(super) target: usize,
    pub(super) request: RequestBuilder,
    /// What the request may have added to the servers' metrics if its response is lost.
    pub(super) possible_counts: &'a [(Count, u64)],
}

/// Sends an HTTP request through goose, and checks its answer.
pub(super) async fn exchange<T>(
    run: &Run,
    user: &mut GooseUser,
    call: Call<'_>,
    check: impl FnOnce(&Reply) -> Result<T, Fault>,
) -> Step<T> {
    let (_, path) = call.operation.name();
    let builder = GooseRequest::builder().path(path).name(path).set_request_builder(call.request);
    let builder = match call.operation {
        Operation::Follow => builder.method(GooseMethod::Get).expect_status_code(run.plan.options.redirect_status),
        _ => builder.method(GooseMethod::Post),
    };
    let sent = begin(run, user, call.target, call.operation).await?;
    let goose = user.request(builder.build()).await?;
    let mut metric = goose.request;
    let reply = Reply::read(goose.response).await;
    // goose's own time ends with the headers, but a caller also waits for the body.
    let service = sent.elapsed();
    let checked = reply.and_then(|reply| check(&reply));
    run.note_end(session(user).number, service, checked.is_ok());
    let fault = match checked {
        Ok(checked) => {
            user.set_success(&mut metric)?;
            return Ok(checked);
        }
        Err(fault) => fault,
    };
    fail(run, &format!("{} {}", metric.raw.method_label(), metric.raw.url), &fault, call.possible_counts).await;
    // Only the kind of the fault, because goose groups failures by their text.
    user.set_failure(&fault.kind.to_string(), &mut metric, None, None)?;
    Err(Halt::Failed(Box::new(TransactionError::RequestFailed { raw_request: Box::new(metric) })))
}

/// Draws `count` IDs on the Redis port of this user's target, and checks the last one, which is the answer.
pub(super) async fn increment(
    run: &Run,
    user: &mut GooseUser,
    port: &Port,
    count: u64,
    check: impl FnOnce(u64) -> Result<(), Fault>,
) -> Step {
    let target = session(user).target;
    let sent = begin(run, user, target, Operation::Increment).await?;
    let answer = session(user).connection.increment(port, run.plan.options.namespace(), count).await;
    let service = sent.elapsed();
    let fault = answer.and_then(check).err();
    run.note_end(session(user).number, service, fault.is_none());
    let (method, name) = Operation::Increment.name();
    if let Some(fault) = &fault {
        fail(run, &format!("{method} {}", run.plan.targets[target].name), fault, &[(Count::Ids, count)]).await;
    }
    let error = fault.map(|fault| fault.kind.to_string());
    Ok(user.record_custom_request_duration(method, name, service, error.is_none(), None, error.as_deref()).await?)
}

async fn fail(run: &Run, request: &str, fault: &Fault, possible_counts: &[(Count, u64)]) {
    run.note_failure(request, fault, possible_counts);
    if fault.kind == Kind::NoAnswer && !run.pacer.is_steady() {
        tokio::time::sleep(PAUSE).await;
    }
}

/// Uses up the user's slot for a request that is sent now. If the user has no slot, it waits for the next.
async fn begin(run: &Run, user: &mut GooseUser, target: usize, operation: Operation) -> Step<Instant> {
    let session = session(user);
    let slot = session.wait_for_slot(run).await?;
    session.slot = None;
    let sent = Instant::now();
    run.in_flight.begin(session.number, Sending { target, operation, slot, sent });
    Ok(sent)
}
