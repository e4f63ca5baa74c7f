//! What all pages have in common: the frame around their content (`head.html` and `header.html`), and the headers that protect them.

use std::sync::Arc;

use askama::Template;
use axum::http::{HeaderName, StatusCode, header};
use axum::response::{IntoResponse, Response};
use stint_model::access::permit::ManageTeam;
use stint_model::access::person::Team;
use stint_model::access::{Scope, Scopes};

use super::session::Session;
use super::token::Token;
use crate::http::error::{Problem, ProblemKind};
use crate::http::site::brand::Brand;
use crate::http::site::language::english;
use crate::http::site::texts::Texts;
use crate::http::state::IdApi;

/// Pages load only files of this server, run no scripts in their text, and can't be framed. Their addresses aren't
/// revealed to other sites. (With "no-referrer", browsers would also hide from this server which site submitted a
/// form.)
const HEADERS: [(HeaderName, &str); 4] = [
    (header::CONTENT_TYPE, "text/html; charset=utf-8"),
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; img-src 'self' data:; script-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
];

/// The part of the site to which a page belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Section {
    /// The front page, and errors for visitors who have signed in.
    Home,
    /// The lists of links, and the pages of single links.
    Links,
    /// The statistics of many links.
    Statistics,
    /// People, API keys and teams.
    People,
    /// IDs and namespaces.
    Ids,
    /// The state of the servers.
    Cluster,
    /// The short domains.
    Domains,
    /// Reports, blocked domains and the audit log.
    Abuse,
    /// A page without navigation, such as an error.
    None,
}

/// What `base.html` shows around the content. Each template that extends it has a field `layout` of this type.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each shows another part")]
pub struct Layout {
    /// The name and look of the site.
    pub brand: Arc<Brand>,
    /// The page's language. Only the pages for visitors of links have another one than English.
    pub texts: &'static Texts,
    /// What all addresses of own pages begin with: the path of the public URL, such as `/s`, or nothing.
    pub base: String,
    /// False on a node that serves only IDs. It has no teams, and only the pages "IDs" and "Cluster".
    pub has_links: bool,
    /// The current part of the site.
    pub(crate) section: Section,
    /// The name of the person or the API key that has signed in.
    pub signed_in: Option<String>,
    /// The name of the session's current team.
    pub team: String,
    /// That team's number, or nothing without a session. The address of a download or a stream has it as `in_team`,
    /// because another tab can switch the session to another team.
    pub team_id: String,
    /// The other teams in which the signed-in person has a role.
    pub other_teams: Vec<Team>,
    /// Whether a person has signed in, and not an API key.
    pub is_person: bool,
    /// Whether the visitor manages the team's people and API keys.
    pub manages_team: bool,
    /// The value of the hidden field `csrf`, which each form with `method="post"` must contain.
    pub csrf: String,
    /// Whether the visitor may see and change everything.
    pub is_admin: bool,
    /// What the visitor's API key or role allows.
    scopes: Scopes,
}

/// A page in the navigation.
pub struct MenuItem {
    pub title: &'static str,
    /// The page's path, relative to [`Layout::base`].
    pub path: &'static str,
    pub is_current: bool,
}

#[derive(Template)]
#[template(path = "head.html")]
struct Head<'a> {
    layout: &'a Layout,
}

#[derive(Template)]
#[template(path = "header.html")]
struct Header<'a> {
    layout: &'a Layout,
}

impl Layout {
    /// The icon, styles and script for `<head>`, as HTML.
    pub fn head(&self) -> askama::Result<String> {
        Head { layout: self }.render()
    }

    /// The logo, the navigation and the account's menu, as HTML.
    pub fn header(&self) -> askama::Result<String> {
        Header { layout: self }.render()
    }

    /// The page layout (brand, menu and account) for the visitor with this session, if any.
    pub fn new(api: &IdApi, session: Option<&Session>, section: Section) -> Self {
        let scopes = session.map_or_else(Scopes::default, |session| session.identity.caller.scopes);
        Self {
            brand: Arc::clone(&api.settings.brand),
            texts: english(),
            base: api.settings.base_path().to_owned(),
            has_links: api.has_links(),
            section,
            signed_in: session.map(|session| session.identity.name.to_string()),
            team: session.map_or_default(|session| session.identity.team_name.to_string()),
            team_id: session.map_or_default(|session| session.identity.caller.owner.0.to_string()),
            other_teams: session.map_or_default(other_teams),
            is_person: session.is_some_and(|session| session.person.is_some()),
            manages_team: api.has_links() && session.is_some_and(|session| session.permit::<ManageTeam>().is_ok()),
            csrf: session.map_or_default(|session| Token::of(session).to_string()),
            is_admin: scopes.allow(Scope::Admin),
            scopes,
        }
    }

    /// Whether the page has a navigation.
    pub fn has_menu(&self) -> bool {
        self.section != Section::None
    }

    /// Whether the visitor may see links.
    pub const fn may_read(&self) -> bool {
        self.scopes.allow(Scope::LinksRead)
    }

    /// Whether the visitor may make and change links.
    pub const fn may_write(&self) -> bool {
        self.scopes.allow(Scope::LinksWrite)
    }

    /// Whether the page header shows the team's name. It doesn't if the signed-in API key has the same name as its
    /// team, as the admin key does.
    pub fn shows_team(&self) -> bool {
        self.has_links && (self.is_person || self.signed_in.as_ref() != Some(&self.team))
    }

    /// The pages that a visitor who has signed in can open.
    pub fn menu(&self) -> Vec<MenuItem> {
        let all = [
            ("Links", "/ui/links", Section::Links, Scope::LinksRead),
            ("Statistics", "/ui/statistics", Section::Statistics, Scope::LinksRead),
            ("People", "/ui/people", Section::People, Scope::Admin),
            ("IDs", "/ui/ids", Section::Ids, Scope::Ids),
            ("Domains", "/ui/domains", Section::Domains, Scope::Admin),
            ("Cluster", "/ui/cluster", Section::Cluster, Scope::Admin),
            ("Abuse", "/ui/abuse", Section::Abuse, Scope::Admin),
        ];
        let allowed = all.into_iter().filter(|(_, _, section, scope)| match section {
            Section::People => self.manages_team,
            Section::Ids | Section::Cluster => self.scopes.allow(*scope),
            _ => self.has_links && self.scopes.allow(*scope),
        });
        allowed.map(|(title, path, section, _)| MenuItem { title, path, is_current: section == self.section }).collect()
    }
}

fn other_teams(session: &Session) -> Vec<Team> {
    let teams = session.person.iter().flat_map(|person| person.roles()).map(|(team, _)| team);
    teams.filter(|team| team.id != session.identity.caller.owner).cloned().collect()
}

/// Renders a template as a response with the security headers.
pub fn page(status: StatusCode, template: &impl Template) -> Response {
    match template.render() {
        Ok(html) => (status, HEADERS, html).into_response(),
        Err(error) => Problem::new(ProblemKind::Internal, "the page can't be shown").caused_by(error).into_response(),
    }
}
