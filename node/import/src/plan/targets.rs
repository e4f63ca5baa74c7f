//! Checks that the column of targets is the right one. Another column can have the real targets, or the same targets
//! with their campaigns.

use std::borrow::Cow;

use stint_model::links::target_url::{TargetUrl, around_query};

use super::cells::is_placeholder;
use super::columns::Mapping;
use crate::address::{host_and_path, likely_target};
use crate::field::{Field, is_among, plain};
use crate::refusal::{Refusal, Remedy, quote};

/// Tells whether a URL is a short URL of this server.
pub(crate) type IsOwn<'a> = &'a dyn Fn(&str) -> bool;

/// The evidence so far. Each finding has the number of its first row, and the heading of its column.
#[derive(Debug, Default)]
pub(super) struct Targets {
    /// Whether any row has a usable target.
    has_any: bool,
    /// The column of targets, if it has a short URL of this server in a table without names.
    own_short_urls: Option<(u64, String)>,
    /// The column that most likely has the targets instead.
    other_urls: Option<(u64, String)>,
    /// The first column that has a target with its campaign.
    campaigns: Option<(u64, String)>,
}

/// Whether `url` is `page` with UTM parameters that `page` lacks.
pub(super) fn adds_campaign(url: &str, page: &str) -> bool {
    let is_added = |parameter: &str| parameter.starts_with("utm_") && !page.contains(parameter);
    url.contains("utm_") && host_and_path(url) == host_and_path(page) && around_query(url).1.split('&').any(is_added)
}

impl Targets {
    pub(super) fn examine(&mut self, line: u64, mapping: &Mapping, cells: &[Cow<'_, str>], is_own: IsOwn<'_>) {
        if mapping.has_chosen_target() {
            return;
        }
        let cell = |at: usize| cells.get(at).map(|it| it.trim()).filter(|it| !is_placeholder(it)).unwrap_or_default();
        let finding = |at: usize| (line, mapping.columns[at].name.clone());
        let columns = 0..cells.len().min(mapping.columns.len());
        let target = mapping.find(Field::Url).map_or("", cell);
        // `url` and `link` count as short URLs only because another column seems to have the targets.
        let is_free = |at: usize| {
            let column = &mapping.columns[at];
            !mapping.is_decided[at]
                || column.field == Field::ShortUrl && is_among(&plain(&column.name), "url link") && !column.is_chosen
        };
        if self.campaigns.is_none() && mapping.product.is_none() && mapping.find(Field::Utm).is_none() {
            self.campaigns = columns.clone().find(|at| adds_campaign(cell(*at), target) && is_free(*at)).map(finding);
        }
        if self.has_any {
            return;
        }
        if !is_own(target) {
            self.has_any = target.starts_with('/') || target.contains("://") || target.parse::<TargetUrl>().is_ok();
        } else if mapping.names.is_empty() && self.own_short_urls.is_none() {
            self.own_short_urls = mapping.find(Field::Url).map(finding);
        }
        // The likeliest column can be empty in the first rows.
        let is_found =
            |at: &usize| self.other_urls.as_ref().is_some_and(|(_, name)| mapping.columns[*at].name == *name);
        let later = columns.skip((0..mapping.columns.len()).find(is_found).map_or(0, |at| at + 1));
        if let Some(at) = likely_target(later.map(|at| (at, cell(at))).filter(|(at, it)| is_free(*at) && !is_own(it))) {
            self.other_urls = Some(finding(at));
        }
    }

    /// The first row that puts the targets in doubt, and the question for the user.
    pub(super) fn verdict(&self, is_update: bool) -> Option<(u64, Refusal)> {
        let ((line, heading), cause, likely): (_, _, &[Field]) = match self {
            Self { has_any: true, .. } => (
                self.campaigns.as_ref()?,
                "it has the targets with their campaigns, which would be lost".to_owned(),
                &[Field::Url],
            ),
            Self { other_urls: Some(found), .. } => {
                (found, "it may have the targets, because no row has a usable one".to_owned(), &[Field::Url])
            }
            Self { own_short_urls: Some(found @ (_, heading)), .. } if is_update => (
                found,
                format!("{} usually means the targets, but the cells are short URLs", quote(heading)),
                &[Field::ShortUrl],
            ),
            _ => return None,
        };
        Some((*line, Refusal::invalid(cause).in_column(heading).with(Remedy::Column(heading.clone(), likely))))
    }
}
