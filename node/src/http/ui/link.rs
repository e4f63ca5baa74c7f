//! `/ui/links/{code}`: one link with its statistics, the form that changes it, and its QR code.

use std::sync::Arc;

use askama::Template;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use serde::Deserialize;

use super::links::{obstacle, split_tags};
use super::statistics::{Statistics, StatisticsQuery, StatisticsScope};
use crate::domain::access::Scope;
use crate::domain::disabled::Disabled;
use crate::domain::link::{Link, LinkContent, LinkState};
use crate::domain::redirect::{RedirectOptions, Rule};
use crate::domain::timestamp::UnixMs;
use crate::http::error::{Problem, ProblemKind};
use crate::http::extract::{Name, Query};
use crate::http::html::format::{self, date_field, day, end_of_day, sentence, without_scheme};
use crate::http::html::layout::{Layout, Section, page};
use crate::http::html::session::{CheckedForm, Session};
use crate::http::routes::links::wire::UpdateLinkRequest;
use crate::http::routes::links::{find, refused};
use crate::http::state::Api;

/// The routes of this page.
pub(super) fn routes() -> Router<Arc<Api>> {
    Router::new().route("/ui/links/{code}", get(show).post(save))
}

/// The template of the page.
#[derive(Template)]
#[template(path = "link.html")]
struct LinkPage {
    layout: Layout,
    /// The name in the addresses of pages, and the one in the short URL.
    code: String,
    name: String,
    former_codes: String,
    /// The conditions and target of each rule.
    rules: Vec<(String, String)>,
    has_password: bool,
    has_qr_code: bool,
    short_url: String,
    /// The short URL as people write it.
    short: String,
    url: String,
    title: Option<String>,
    created: String,
    clicks: String,
    /// Why visitors can't follow the link, and what they read if it is disabled.
    obstacle: Option<&'static str>,
    disabled: Option<Disabled>,
    can_write: bool,
    form: EditForm,
    /// The field that can't be used, and what to change.
    error: Option<(String, String)>,
    statistics: Statistics,
}

/// The fields of the form that changes the link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct EditForm {
    url: String,
    title: String,
    tags: String,
    expires_at: String,
    max_visits: String,
    alias: String,
    valid_from: String,
    password: String,
    /// Boxes, which are sent only if they are ticked.
    remove_password: Option<String>,
    forward_query: Option<String>,
    forward_path: Option<String>,
}

async fn show(
    State(api): State<Arc<Api>>,
    session: Session,
    Name(code): Name,
    Query(query): Query<StatisticsQuery>,
) -> Result<Response, Problem> {
    let link = find(&api, &code, &session.permit()?).await?;
    Ok(page(StatusCode::OK, &LinkPage::load(&api, &session, &link, &query).await?))
}

/// Changes the link. If a field can't be used, the page says so, and keeps what the visitor has entered.
async fn save(
    State(api): State<Arc<Api>>,
    Name(code): Name,
    CheckedForm { session, form }: CheckedForm<EditForm>,
) -> Result<Response, Problem> {
    let writer = session.permit()?;
    let link = find(&api, &code, &session.permit()?).await?;
    let before = link.content.as_ref().map(|content| EditForm::of(api.code(&link), content)).unwrap_or_default();
    let changed = match form.request(&before).and_then(UpdateLinkRequest::validate) {
        Ok(change) => api.links.update(&code, change, &writer).await.map_err(|error| refused(error, writer.caller)),
        Err(problem) => Err(problem),
    };
    let problem = match changed {
        Ok(link) => {
            let page = format!("{}/ui/links/{}#done", api.settings.base_path(), api.path_name(&link));
            return Ok(Redirect::to(&page).into_response());
        }
        Err(problem) => problem,
    };
    let Some(field) = problem.invalid_field() else { return Err(problem) };
    let error = Some((field.to_owned(), sentence(problem.detail())));
    let shown = LinkPage::load(&api, &session, &link, &StatisticsQuery::default()).await?;
    Ok(page(problem.kind().status(), &LinkPage { form, error, ..shown }))
}

impl LinkPage {
    async fn load(api: &Api, session: &Session, link: &Link, query: &StatisticsQuery) -> Result<Self, Problem> {
        let deleted = || Problem::new(ProblemKind::LinkDeleted, "the link was deleted");
        let content = link.content.as_ref().ok_or_else(deleted)?;
        let reader = session.permit()?;
        let clicks = api.stats.totals(&reader, std::slice::from_ref(link)).await?;
        let (name, now) = (api.code(link), UnixMs::from_clock(api.clock.unix_ms()));
        let (short_url, obstacle) = (api.short_url(&name), obstacle(api, link, now));
        let is_scheduled = matches!(link.state_at(now), LinkState::Scheduled(_)) && !api.targets.blocks(link);
        let scope = StatisticsScope::Link(link);
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::Links),
            short: without_scheme(&short_url).to_owned(),
            short_url,
            code: api.path_name(link),
            former_codes: link.naming.former_codes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
            rules: content.options.rules.iter().map(|rule| (conditions(rule), rule.url.to_string())).collect(),
            has_password: content.options.password_hash.is_some(),
            has_qr_code: obstacle.is_none() || is_scheduled,
            url: content.url.to_string(),
            title: content.title.as_ref().map(ToString::to_string),
            created: day(link.created_at),
            clicks: format::clicks(clicks.get(&link.key).copied().unwrap_or(0)),
            obstacle,
            disabled: content.disabled.clone(),
            can_write: session.identity.caller.scopes.allow(Scope::LinksWrite),
            form: EditForm::of(name.clone(), content),
            name,
            error: None,
            statistics: Statistics::load(api, &reader, scope, query).await?,
        })
    }

    /// What to change in a field, if its value can't be used.
    fn error_in(&self, field: &str) -> Option<&str> {
        self.error.as_ref().filter(|(wrong, _)| wrong == field).map(|(_, advice)| advice.as_str())
    }

    /// Whether the visitor may enable the link.
    fn can_enable(&self) -> bool {
        self.disabled.as_ref().is_some_and(|disabled| self.layout.is_admin || !disabled.is_legal())
    }
}

impl EditForm {
    /// The form with the current values.
    fn of(alias: String, content: &LinkContent) -> Self {
        let LinkContent { url, expires_at, limit, title, tags, disabled: _, options } = content;
        let RedirectOptions { valid_from, password_hash: _, forward_query, forward_path, rules: _ } = &**options;
        Self {
            url: url.to_string(),
            title: title.as_ref().map_or_else(String::new, ToString::to_string),
            tags: tags.iter().collect::<Vec<_>>().join(", "),
            expires_at: expires_at.map_or_else(String::new, date_field),
            max_visits: limit.map_or_else(String::new, |limit| limit.max.to_string()),
            alias,
            valid_from: valid_from.map_or_else(String::new, date_field),
            password: String::new(),
            remove_password: None,
            forward_query: forward_query.then(String::new),
            forward_path: forward_path.then(String::new),
        }
    }

    /// The fields that differ from `before`. The others stay as they are: an expiry has a time, which the form can't
    /// show, and may have passed.
    fn request(&self, before: &Self) -> Result<UpdateLinkRequest, Problem> {
        let given = |text: &str| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
        let changed = |now: &str, before: &str| (now.trim() != before).then(|| given(now));
        let toggled = |now: bool, before: bool| (now != before).then_some(Some(now));
        let whole = |text: String| {
            let wrong = |_| Problem::field(ProblemKind::InvalidField, "max_visits", "use a whole number");
            text.parse::<u64>().map_err(wrong)
        };
        let max_visits = changed(&self.max_visits, &before.max_visits);
        Ok(UpdateLinkRequest {
            url: changed(&self.url, &before.url).map(|url| Some(url.unwrap_or_default())),
            title: changed(&self.title, &before.title),
            tags: changed(&self.tags, &before.tags).map(|_| Some(split_tags(&self.tags))),
            expires_at: changed(&self.expires_at, &before.expires_at).map(|date| date.as_deref().map(end_of_day)),
            max_visits: max_visits.map(|most| most.map(whole).transpose()).transpose()?,
            alias: changed(&self.alias, &before.alias).flatten(),
            valid_from: changed(&self.valid_from, &before.valid_from).map(|day| day.map(|day| day + "T00:00:00Z")),
            password: changed(&self.password, "").or_else(|| self.remove_password.as_ref().map(|_| None)),
            forward_query: toggled(self.forward_query.is_some(), before.forward_query.is_some()),
            forward_path: toggled(self.forward_path.is_some(), before.forward_path.is_some()),
            disabled: None,
            rules: None,
        })
    }
}

/// Such as `ios or android, language de`.
fn conditions(rule: &Rule) -> String {
    let lists = [("", &rule.devices), ("language ", &rule.languages), ("in ", &rule.countries)];
    let lists = lists
        .into_iter()
        .filter(|(_, values)| !values.is_empty())
        .map(|(word, values)| format!("{word}{}", values.join(" or ")));
    let times = [("from", rule.from), ("until", rule.until)]
        .into_iter()
        .filter_map(|(word, at)| Some(format!("{word} {}", format::time(at?))));
    lists.chain(times).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A field that the browser doesn't send counts as emptied, so saving the form would remove its value.
    #[test]
    fn the_page_has_an_input_for_every_field_of_the_form() {
        let page = include_str!("../../../templates/link.html");
        for (field, _) in format!("{:#?}", EditForm::default()).lines().filter_map(|line| line.trim().split_once(':')) {
            assert!(page.contains(&format!("name=\"{field}\"")), "link.html has no input for `{field}`");
        }
    }

    #[test]
    fn only_fields_that_were_edited_are_changed() {
        let before = EditForm {
            url: "https://example.com/".to_owned(),
            title: "Sale".to_owned(),
            tags: "a, b".to_owned(),
            expires_at: "2020-01-31".to_owned(),
            max_visits: "3".to_owned(),
            ..EditForm::default()
        };
        let unchanged = before.request(&before).unwrap();
        assert!(unchanged.url.is_none() && unchanged.expires_at.is_none() && unchanged.max_visits.is_none());
        let (title, tags, max_visits) = (String::new(), "b,c ,".to_owned(), "9".to_owned());
        let after = EditForm { title, tags, max_visits, ..before.clone() };
        let changed = after.request(&before).unwrap();
        assert_eq!((changed.title, changed.max_visits), (Some(None), Some(Some(9))));
        assert_eq!(changed.tags, Some(Some(vec!["b".to_owned(), "c".to_owned()])));
        let emptied = EditForm { expires_at: String::new(), ..before.clone() }.request(&before).unwrap();
        assert_eq!((emptied.expires_at, emptied.title), (Some(None), None));
        let wrong = EditForm { max_visits: "many".to_owned(), ..before.clone() }.request(&before).unwrap_err();
        assert_eq!(wrong.invalid_field(), Some("max_visits"));
    }
}
