//! What a page for visitors of links depends on: the short domain that they have opened, and their language.

use std::sync::Arc;

use askama::Template;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use stint_model::links::short_domain::ShortDomain;

use super::layout::{Layout, Section, page};
use crate::http::site::language::english;
use crate::http::site::texts::Texts;
use crate::http::state::IdApi;

#[derive(Clone)]
pub struct Visitor<'a> {
    pub(super) api: &'a IdApi,
    /// `None` on the first domain.
    pub(super) domain: Option<Arc<ShortDomain>>,
    pub(super) texts: &'static Texts,
}

impl<'a> Visitor<'a> {
    pub fn new(api: &'a IdApi, domain: Option<Arc<ShortDomain>>, headers: &HeaderMap) -> Self {
        Self::accepting(api, domain, headers.get(header::ACCEPT_LANGUAGE))
    }

    pub(crate) fn accepting(api: &'a IdApi, domain: Option<Arc<ShortDomain>>, languages: Option<&HeaderValue>) -> Self {
        Self { api, domain, texts: api.settings.languages.choose(languages) }
    }

    /// For a message that has no translation.
    pub(super) fn in_english(&self) -> Self {
        Self { texts: english(), ..self.clone() }
    }

    /// A further short domain has its own name and logo, and no path prefix.
    pub fn layout(&self) -> Layout {
        let mut layout = Layout::new(self.api, None, Section::None);
        layout.texts = self.texts;
        if let Some(domain) = &self.domain {
            layout.brand = Arc::new(layout.brand.on(domain));
            layout.base.clear();
        }
        layout
    }

    /// Renders a page. It is `no-store` like all others, and `Vary` is for caches that are told to ignore that.
    pub fn page(&self, status: StatusCode, template: &impl Template) -> Response {
        let mut response = page(status, template);
        response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept-Language"));
        response.headers_mut().insert(header::CONTENT_LANGUAGE, HeaderValue::from_static(&self.texts.tag));
        response
    }
}
