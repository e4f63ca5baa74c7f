//! `/ui/ids`: how much is left of each namespace, drawing IDs, and where an ID comes from.

mod create;
mod kinds;
mod listing;
mod origin;
mod requests;

use std::sync::Arc;
use std::time::Duration;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::Query;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::format::{rounded, sentence, span};
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_idgen::allocator::Shape;
use stint_model::domain::permit::{Administer, UseIds};
use stint_model::ports::id_source::SNOWFLAKE;
use stint_service::namespaces::Supply;

use self::create::{CreateForm, NewNamespace};
use self::kinds::PatternRow;
use self::listing::Search;
use self::origin::Origin;
use self::requests::{Drawn, NewQuota, Wanted, find_origin};

/// A namespace that will run out of IDs within this time is highlighted.
const SOON: Duration = Duration::from_hours(7 * 24);
const CENTURY: Duration = Duration::from_hours(100 * 365 * 24);
/// With at least this many IDs left, the page shows "Plenty" instead of the number.
const PLENTY: u64 = 1_000_000_000_000_000;

pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new()
        .route("/ui/ids", get(show).post(draw))
        .route("/ui/ids/namespaces", get(show).post(create))
        .route("/ui/ids/quota", get(show).post(set_quota))
}

#[derive(Template)]
#[template(path = "ids.html")]
struct IdsPage {
    layout: Layout,
    rows: Vec<Row>,
    /// How many namespaces the table doesn't show.
    more: usize,
    /// The namespace patterns. Empty unless the user is an admin.
    patterns: Vec<PatternRow>,
    /// Whether the user types the namespace instead of choosing it from a `<select>`, because a pattern such as
    /// `tickets.*` can match too many namespaces.
    names_are_typed: bool,
    create_forms: Vec<CreateForm>,
    /// The namespaces from which the user can get IDs.
    drawable: Vec<Choice>,
    /// The namespaces whose IDs the visitor can look up.
    known: Vec<Choice>,
    visit: Visit,
}

/// A namespace in the table.
#[expect(clippy::struct_excessive_bools, reason = "each shows another mark")]
struct Row {
    name: String,
    is_for_links: bool,
    /// The format of the IDs, such as "scrambled, 6 digits". `None` for a plain counter.
    kind: Option<String>,
    left: String,
    /// The period to which `left` belongs, such as "today".
    period: Option<&'static str>,
    quota: Option<String>,
    /// How much of the range or quota is used, in percent.
    used: f64,
    is_nearly_used: bool,
    is_paused: bool,
    lasts: String,
    /// If the current period has no IDs left: when the next period begins, such as "starts again tomorrow".
    restart: Option<&'static str>,
    rate: Option<String>,
    ends_soon: bool,
}

/// A namespace as an option of a `<select>`.
struct Choice {
    name: String,
    is_chosen: bool,
}

/// The inputs and results of the page's forms in one request. Each `*_refusal` is the error message of one form.
#[derive(Default)]
struct Visit {
    status: StatusCode,
    search: Search,
    /// The namespace that was chosen last.
    namespace: String,
    wanted: Wanted,
    drawn: Option<Drawn>,
    draw_refusal: Option<String>,
    /// The ID to look up.
    id: String,
    origin: Option<Origin>,
    origin_refusal: Option<String>,
    new_namespace: NewNamespace,
    create_refusal: Option<String>,
    new_quota: Option<NewQuota>,
    quota_refusal: Option<String>,
}

/// The query parameters: `id` and `namespace` look up an ID, and `quota` names the namespace whose quota to edit.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PageQuery {
    id: String,
    namespace: String,
    quota: String,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    Query(PageQuery { id, namespace, quota }): Query<PageQuery>,
    Query(search): Query<Search>,
) -> Result<Response, Problem> {
    session.permit::<UseIds>()?;
    let mut visit = Visit { search, namespace, id, ..Visit::default() };
    if !visit.id.is_empty() {
        match find_origin(&api, &session.identity, &visit.namespace, &visit.id).await {
            Ok(origin) => visit.origin = Some(origin),
            Err(problem) => visit.origin_refusal = Some(visit.refuse(problem)?),
        }
    }
    visit.new_quota = (!quota.is_empty()).then(|| NewQuota { namespace: quota, quota: String::new() });
    visit.show(&api, &session).await
}

async fn draw(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<Wanted>,
) -> Result<Response, Problem> {
    session.permit::<UseIds>()?;
    let mut visit = Visit { namespace: form.namespace.clone(), ..Visit::default() };
    match form.draw(&api, &session.identity).await {
        Ok(drawn) => visit.drawn = Some(drawn),
        Err(problem) => visit.draw_refusal = Some(visit.refuse(problem)?),
    }
    visit.wanted = form;
    visit.show(&api, &session).await
}

async fn create(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<NewNamespace>,
) -> Result<Response, Problem> {
    let Err(problem) = form.create(&api, &session.permit()?).await else { return Ok(done(&api)) };
    let mut visit = Visit { new_namespace: form, ..Visit::default() };
    visit.create_refusal = Some(visit.refuse(problem)?);
    visit.show(&api, &session).await
}

async fn set_quota(
    State(api): State<Arc<Api>>,
    CheckedForm { session, form }: CheckedForm<NewQuota>,
) -> Result<Response, Problem> {
    let Err(problem) = form.set(&api, &session.permit()?).await else { return Ok(done(&api)) };
    let mut visit = Visit { new_quota: Some(form), ..Visit::default() };
    visit.quota_refusal = Some(visit.refuse(problem)?);
    visit.show(&api, &session).await
}

/// Redirects to `/ui/ids` after a successful change.
fn done(api: &Api) -> Response {
    Redirect::to(&format!("{}/ui/ids", api.settings.base_path())).into_response()
}

impl Visit {
    /// Turns a problem into a message beside the form. A server error is returned as `Err`, and gets the error page.
    fn refuse(&mut self, problem: Problem) -> Result<String, Problem> {
        self.status = problem.kind().status();
        match problem.kind() {
            kind if kind.status().is_server_error() => Err(problem),
            ProblemKind::QuotaReached => Ok("Its limit is reached. An admin can raise it.".to_owned()),
            ProblemKind::IdsNotReservable => {
                Ok("Numbers with a date, and compact ones, aren’t available as ranges.".to_owned())
            }
            ProblemKind::NamespaceNotFound => Ok("There is no such namespace.".to_owned()),
            _ => Ok(sentence(problem.detail())),
        }
    }

    async fn show(mut self, api: &Api, session: &Session) -> Result<Response, Problem> {
        let layout = Layout::new(api, Some(session), Section::Ids);
        let supplies = api.namespaces.supplies(&session.identity, api.clock.unix_ms()).await?;
        let patterns = match session.permit::<Administer>() {
            Ok(admin) => api.patterns.list(&admin).await?.into_iter().map(|pattern| pattern.status).collect(),
            Err(_) => Vec::new(),
        };
        if let Some(form) = self.new_quota.as_mut().filter(|_| self.quota_refusal.is_none()) {
            let current =
                supplies.iter().find(|supply| supply.name.as_str() == form.namespace).and_then(|supply| supply.quota);
            form.quota = current.map(|quota| quota.to_string()).unwrap_or_default();
        }
        let shown = kinds::thin_out(&supplies);
        let mut by_name = shown.clone();
        by_name.sort_unstable_by(|one, other| one.name.cmp(&other.name));
        let choices = |has_snowflakes: bool, has_links: bool, has_scrambled: bool| -> Vec<_> {
            let own = by_name
                .iter()
                .filter(|it| has_links || !it.name.is_links())
                .filter(|it| has_scrambled || !matches!(it.shape, Some(Shape::Scrambled { .. })))
                .map(|it| it.name.as_str());
            let choice = |name: &str| Choice { name: name.to_owned(), is_chosen: name == self.namespace };
            own.chain((has_snowflakes && session.identity.may_use(SNOWFLAKE)).then_some(SNOWFLAKE))
                .map(choice)
                .collect()
        };
        let (listed, more) = self.search.page(&supplies, &shown);
        let ids = IdsPage {
            drawable: choices(api.ids.has_snowflakes(), false, true),
            known: choices(true, layout.is_admin, layout.is_admin),
            more,
            rows: listed.into_iter().map(Row::new).collect(),
            names_are_typed: !patterns.is_empty() || shown.iter().any(|it| it.pattern.is_some()),
            patterns: patterns.iter().map(PatternRow::new).collect(),
            create_forms: self.new_namespace.forms(self.create_refusal.as_deref()),
            layout,
            visit: self,
        };
        Ok(page(ids.visit.status, &ids))
    }
}

impl Row {
    fn new(supply: &Supply) -> Self {
        let restart = supply.shape.as_ref().filter(|_| supply.is_period_full).and_then(kinds::restart);
        let lasts = match supply.lasts {
            _ if restart.is_some() => "Full".to_owned(),
            None => "–".to_owned(),
            Some(lasts) if lasts.is_zero() => "Used up".to_owned(),
            Some(lasts) if lasts >= CENTURY => "Centuries".to_owned(),
            Some(lasts) => span(lasts),
        };
        let rate = supply.per_day.map(|per_day| match per_day / 24 {
            0 => format!("{per_day} a day"),
            per_hour => format!("{} an hour", rounded(per_hour)),
        });
        Self {
            name: supply.name.to_string(),
            is_for_links: supply.name.is_links(),
            left: if supply.left >= PLENTY { "Plenty".to_owned() } else { rounded(supply.left) },
            kind: supply.shape.as_ref().map(kinds::describe),
            period: supply.shape.as_ref().and_then(kinds::current_period),
            quota: supply.quota.map(rounded),
            used: supply.used_percent,
            is_nearly_used: supply.is_nearly_used(),
            is_paused: supply.is_paused,
            lasts,
            restart,
            rate,
            ends_soon: supply.lasts.is_some_and(|lasts| lasts < SOON),
        }
    }
}

#[cfg(test)]
mod tests {
    use stint_idgen::allocator::{PeriodUnit, Periodic};

    use super::*;

    fn supply() -> Supply {
        Supply {
            is_paused: false,
            shape: None,
            pattern: None,
            name: "invoices".parse().unwrap(),
            quota: Some(1_000_000),
            used_percent: 93.0,
            left: 61_240,
            is_period_full: false,
            per_day: Some(51_600),
            lasts: Some(Duration::from_hours(28)),
        }
    }

    #[test]
    fn a_namespace_that_ends_soon_is_marked() {
        let row = Row::new(&supply());
        assert_eq!((&*row.left, row.quota.as_deref(), row.used), ("61,240", Some("1 million"), 93.0));
        assert_eq!((&*row.lasts, row.rate.as_deref(), row.ends_soon), ("28 hours", Some("2,150 an hour"), true));
        let empty = Row::new(&Supply { left: 0, lasts: Some(Duration::ZERO), ..supply() });
        assert_eq!((&*empty.lasts, empty.ends_soon), ("Used up", true));
    }

    #[test]
    fn a_full_day_starts_again_unless_the_quota_is_reached() {
        let shape = Some(Shape::Periodic(Periodic { unit: PeriodUnit::Day, time_zone: "UTC".to_owned(), digits: 4 }));
        let empty = Supply { shape, left: 0, lasts: Some(Duration::ZERO), ..supply() };
        assert_eq!(Row::new(&empty).lasts, "Used up");
        let full = Row::new(&Supply { is_period_full: true, ..empty });
        assert_eq!((&*full.lasts, full.restart), ("Full", Some("starts again tomorrow")));
    }

    #[test]
    fn without_a_limit_there_is_plenty() {
        let left = (1 << 63) - 1;
        let row = Row::new(&Supply { quota: None, left, lasts: Some(Duration::MAX), per_day: Some(5), ..supply() });
        assert_eq!((&*row.left, &*row.lasts, row.rate.as_deref()), ("Plenty", "Centuries", Some("5 a day")));
        let unused = Row::new(&Supply { quota: None, left, lasts: None, per_day: None, ..supply() });
        assert_eq!((&*unused.lasts, unused.rate, unused.ends_soon), ("–", None, false));
    }
}
