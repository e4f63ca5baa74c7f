//! The header `Stint-Witness`: requests for IDs and leases bring tokens, and their answers get new ones.

use axum::response::Response;
use stint_model::access::permit::{Permit, UseIds};
use stint_model::ports::coordination::{Presented, WITNESS};

use crate::http::error::Problem;
use crate::http::state::IdApi;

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
