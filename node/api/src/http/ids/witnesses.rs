//! The header `Stint-Witness`: requests for IDs and leases bring tokens, and their answers get new ones.

use std::marker::PhantomData;
use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::response::Response;
use stint_model::access::permit::{Permit, UseIds};
use stint_model::ports::coordination::{Presented, WITNESS};

use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{Authenticated, AuthenticatedForIds};
use crate::http::state::IdApi;

/// A caller who may get IDs, with its tokens. `A` is the extractor that checks its API key.
///
/// A rollback can undo an API key or its scopes, and the caller's tokens may be the only proof of that rollback. So they
/// are checked even if the caller is refused.
pub(crate) struct Witness<A = AuthenticatedForIds> {
    pub(crate) sender: Permit<UseIds>,
    pub(crate) presented: Presented,
    authentication: PhantomData<A>,
}

impl<A> FromRequestParts<Arc<IdApi>> for Witness<A>
where
    A: FromRequestParts<Arc<IdApi>, Rejection = Problem> + Into<Authenticated>,
{
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, api: &Arc<IdApi>) -> Result<Self, Problem> {
        let permitted = A::from_request_parts(parts, api).await.and_then(|caller| caller.into().permit());
        match permitted {
            Ok(sender) => {
                let presented = api.witnesses.examine(&parts.headers);
                Ok(Self { sender, presented, authentication: PhantomData })
            }
            Err(problem) => {
                if matches!(problem.kind(), ProblemKind::Unauthorized | ProblemKind::Forbidden) {
                    api.witnesses.check_without_key(&parts.headers).await;
                }
                Err(problem)
            }
        }
    }
}

/// Runs `answering` once the `presented` tokens were checked, and adds the header to its response.
pub(crate) async fn witnessed(
    api: &IdApi,
    sender: &Permit<UseIds>,
    presented: Presented,
    answering: impl Future<Output = Result<Response, Problem>>,
) -> Result<Response, Problem> {
    let (mut response, tokens) = api.witnesses.around(presented, sender.name.as_str(), answering).await?;
    if let Some(tokens) = tokens {
        response.headers_mut().insert(WITNESS, tokens);
    }
    Ok(response)
}
