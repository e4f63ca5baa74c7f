//! Streaming responses, such as the live number of clicks. Their number per client is limited. A stream ends when its
//! API key or session ends, when the signed-in person gets another role, or when the server stops.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use tokio::time::sleep;

use super::Authenticated;
use crate::http::account;
use crate::http::error::{Problem, ProblemKind};
use crate::http::state::IdApi;

/// How often the API key or session is checked again.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Takes one of the sender's permits for streaming responses, or fails if none is left. The returned future holds the
/// permit, and resolves when the response must end.
pub(crate) fn stay_open<A: AsRef<IdApi> + Send + Sync + 'static>(
    api: &Arc<A>,
    mut request: Parts,
) -> Result<impl Future<Output = ()> + Send + use<A>, Problem> {
    let common: &IdApi = A::as_ref(api);
    let permit = common.capacity.streams.try_take(account::party(), 1)?;
    let (api, stopping) = (Arc::clone(api), common.stopping.clone());
    Ok(async move {
        let _permit = permit;
        let access_ends = async {
            let mut first = None;
            loop {
                let found = <Authenticated as FromRequestParts<Arc<A>>>::from_request_parts(&mut request, &api).await;
                match found.map(|sender| sender.caller()) {
                    Ok(caller) if *first.get_or_insert(caller) != caller => break,
                    Err(problem) if problem.kind() == ProblemKind::Unauthorized => break,
                    // If the database doesn't answer, the next check may succeed.
                    _ => {}
                }
                sleep(CHECK_EVERY).await;
            }
        };
        stopping.run_until_cancelled(access_ends).await;
    })
}
