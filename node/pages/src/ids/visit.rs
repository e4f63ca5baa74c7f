//! The two forms that the list and each namespace's page have: getting IDs, and looking one up.

use askama::Template;
use axum::http::StatusCode;
use axum::response::Response;
use stint_api::format::sentence;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::layout::page;
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_model::access::permit::{Permit, UseIds};
use stint_model::ports::coordination::CoordinationError;

use super::origin::Origin;
use super::requests::{Drawn, Lookup, Wanted};

/// The inputs and results of the forms in one request. Each `*_refusal` is the error message of one form.
#[derive(Default)]
pub(super) struct Visit {
    /// Why the submitted form has failed.
    problem: Option<Problem>,
    /// The namespace that was chosen last.
    pub(super) namespace: String,
    pub(super) wanted: Wanted,
    pub(super) drawn: Option<Drawn>,
    pub(super) draw_refusal: Option<String>,
    pub(super) lookup: Lookup,
    pub(super) origin: Option<Origin>,
    pub(super) origin_refusal: Option<String>,
}

impl Visit {
    /// Looks up the ID, unless it is empty.
    pub(super) async fn look_up(
        api: &IdApi,
        session: &Session,
        namespace: String,
        lookup: Lookup,
    ) -> Result<Self, Problem> {
        session.permit::<UseIds>()?;
        let mut visit = Self { namespace, lookup, ..Self::default() };
        if !visit.lookup.id.is_empty() {
            match visit.lookup.find_origin(api, session, &visit.namespace).await {
                Ok(origin) => visit.origin = Some(origin),
                Err(problem) => visit.origin_refusal = Some(visit.refuse(problem)?),
            }
        }
        Ok(visit)
    }

    pub(super) async fn draw(api: &IdApi, by: &Permit<UseIds>, wanted: Wanted) -> Result<Self, Problem> {
        let lookup = Lookup::for_format(wanted.format);
        let mut visit = Self { namespace: wanted.namespace.clone(), wanted, lookup, ..Self::default() };
        match visit.wanted.draw(api, by).await {
            Ok(drawn) => visit.drawn = Some(drawn),
            Err(problem) => visit.draw_refusal = Some(visit.refuse(problem)?),
        }
        Ok(visit)
    }

    /// Turns a problem into a message beside the form. A defect is returned as `Err`, and gets the error page.
    pub(super) fn refuse(&mut self, problem: Problem) -> Result<String, Problem> {
        let message = match problem.kind() {
            ProblemKind::Internal => return Err(problem),
            ProblemKind::QuotaReached => "Its limit is reached. An admin can raise it.".to_owned(),
            ProblemKind::IdsNotReservable => {
                "IDs that always rise aren’t available as ranges. Choose another format.".to_owned()
            }
            ProblemKind::NamespaceNotFound => "There is no such namespace.".to_owned(),
            _ => sentence(problem.detail()),
        };
        self.problem = Some(problem);
        Ok(message)
    }

    /// The page, with the status of the submitted form.
    pub(super) fn answer(&self, template: &impl Template) -> Response {
        let Some(problem) = self.problem.clone() else { return page(StatusCode::OK, template) };
        let shown = page(problem.kind().status(), template);
        problem.shown_in(shown)
    }
}

/// `None` if the allocators don't answer. The pages go on without them, because the node may still have IDs.
pub(super) fn unless_silent<T>(answer: Result<T, impl Into<Problem>>) -> Result<Option<T>, Problem> {
    let has_none = |problem: &Problem| {
        problem.source().and_then(|cause| cause.downcast_ref()).is_some_and(CoordinationError::is_unconfigured)
    };
    match answer.map_err(Into::into) {
        Err(problem) if problem.kind().status() == StatusCode::SERVICE_UNAVAILABLE && !has_none(&problem) => Ok(None),
        answer => answer.map(Some),
    }
}
