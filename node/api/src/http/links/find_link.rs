//! Loads the link that a route or page is about.

use stint_model::access::permit::{Permit, ReadLinks};
use stint_model::links::link::Link;
use stint_service::links::manage::LinkError;

use crate::http::error::Problem;
use crate::http::html::session::Session;
use crate::http::state::Api;
use crate::problem::PageData;
use crate::problem::links::refused;

/// The link with this code or alias, if the reader may see it.
pub async fn find(api: &Api, code: &str, reader: &Permit<ReadLinks>) -> Result<Link, Problem> {
    api.links.get(code, reader).await.map_err(|error| refused(error, reader.caller))
}

/// The same for the link's page. If the link belongs to another team of the person, the error page offers to switch.
pub async fn find_for_page(api: &Api, code: &str, session: &Session) -> Result<Link, Problem> {
    let reader = session.permit::<ReadLinks>()?;
    let found = api.links.get(code, &reader).await;
    if let (Err(LinkError::Foreign), Some(person)) = (&found, &session.person)
        && let Some((link, _)) = api.resolve.find(code).await?
        && let Some((team, _)) = person.roles().find(|(team, _)| team.id == link.owner)
    {
        let next = format!("/ui/links/{}", api.path_name(&link));
        let offer = PageData::OtherTeam { team: team.clone(), next };
        return Err(Problem::from(LinkError::Foreign).with_page_data(Some(offer)));
    }
    found.map_err(|error| refused(error, reader.caller))
}
