//! Resolves "select all" in the list or the bin to link codes, and codes to short URLs for display.

use std::collections::HashSet;

use indexmap::IndexSet;
use stint_api::format::{number, without_scheme};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::html::session::Session;
use stint_api::http::links::find_link::find;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::access::permit::Whose;
use stint_model::links::link::Link;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::manage::may_restore;

use super::{Action, ActionForm};
use crate::links::list::filter::{Filter, MANY};
use crate::own_links;

/// How many links that match a list can be changed at once.
const MAX_SELECTED: usize = 10_000;
/// Deletions by the same user that are less than this many milliseconds apart count as one bulk deletion.
const TOGETHER: i64 = 2000;

/// The most recent bulk deletion in the bin.
pub(super) struct LastDeletion {
    pub(super) count: usize,
    pub(super) by: Option<String>,
    /// When the first link of this bulk deletion was deleted.
    pub(super) since: UnixMs,
}

/// The links that the user has agreed to change. `None` before the confirmation page.
struct Counted<'a>(Option<HashSet<&'a str>>);

impl<'a> Counted<'a> {
    fn new(codes: Option<&'a str>) -> Self {
        Self(codes.map(|codes| codes.split(' ').collect()))
    }

    fn includes(&self, code: &str) -> bool {
        self.0.as_ref().is_none_or(|codes| codes.contains(code))
    }

    fn has_more_than(&self, found: usize) -> bool {
        self.0.as_ref().is_none_or(|codes| codes.len() > found)
    }
}

impl ActionForm {
    /// Fills `code` with all links that match the filter, and that the confirmation page has counted, if there was one.
    /// For a restore, also returns the most recent bulk deletion, unless that covers the whole selection.
    pub(super) async fn select_all(&mut self, api: &Api, session: &Session) -> Result<Option<LastDeletion>, Problem> {
        let filter = Filter::parse(&self.list)?;
        if self.is_in_bin() {
            return self.select_in_bin(api, session, &filter).await;
        }
        let (reader, counted) = (session.permit()?, Counted::new(self.counted.as_deref()));
        let (mut codes, mut cursor) = (IndexSet::new(), Some(String::new()));
        while let Some(from) = cursor {
            let found = filter.read(api, &reader, &from, MANY).await?;
            let matching = found.links.iter().filter(|(link, _)| !self.leaves_out(api, link));
            let matching = matching.map(|(link, _)| api.code_of(link.key, None));
            codes.extend(matching.filter(|code| counted.includes(code)));
            if codes.len() > MAX_SELECTED {
                let most = number(MAX_SELECTED as u64);
                let detail = format!("over {most} links match, so nothing was changed; narrow the list down first");
                return Err(Problem::new(ProblemKind::InvalidField, detail));
            }
            cursor = found.next.filter(|_| counted.has_more_than(codes.len()));
        }
        self.code = codes.into_iter().collect();
        Ok(None)
    }

    fn leaves_out(&self, api: &Api, link: &Link) -> bool {
        !self.except.is_empty()
            && [api.code_of(link.key, None), api.path_name(link)].iter().any(|name| self.except.contains(name))
    }

    /// Selects the restorable links in the bin. The bin has no filters, so above [`MAX_SELECTED`] this takes the most
    /// recently deleted links instead of failing.
    async fn select_in_bin(
        &mut self,
        api: &Api,
        session: &Session,
        filter: &Filter,
    ) -> Result<Option<LastDeletion>, Problem> {
        let (reader, whose) =
            (session.permit()?, if filter.is_for_all() { Whose::All } else { own_links(api, session.identity.caller) });
        let (since, counted) = (self.deleted_since.unwrap_or(i64::MIN), Counted::new(self.counted.as_deref()));
        let mut found: Vec<(String, UnixMs, Option<String>)> = Vec::new();
        let mut after = None;
        loop {
            let page = api.links.list_bin(&reader, whose, after, MANY).await?;
            for (link, binned) in page.links {
                let code = api.code_of(link.key, None);
                let is_selected = counted.includes(&code) && !self.leaves_out(api, &link);
                if is_selected && binned.deleted_at.get() >= since && may_restore(&link, reader.caller) {
                    found.push((code, binned.deleted_at, binned.deleted_by));
                }
            }
            let needs_more = found.len() < MAX_SELECTED && counted.has_more_than(found.len());
            after = page.next.filter(|next| needs_more && next.created_at.get() >= since);
            if after.is_none() {
                break;
            }
        }
        found.truncate(MAX_SELECTED);
        self.code = found.iter().map(|(code, ..)| code.clone()).collect();
        if self.action == Action::Erase {
            return Ok(None);
        }
        let mut deletions =
            found.chunk_by(|(_, later, by), (_, at, other)| by == other && later.get() - at.get() < TOGETHER);
        let last = deletions.next().filter(|last| last.len() < found.len()).unwrap_or_default();
        Ok(last.last().map(|(_, since, by)| LastDeletion { count: last.len(), by: by.clone(), since: *since }))
    }
}

/// A link's short URL without its scheme, and whether the link is deleted. A link that is erased is named by `code`.
pub(super) async fn name_of(api: &Api, session: &Session, code: &str) -> Result<(String, bool), Problem> {
    let reader = session.permit()?;
    let link = match find(api, code, &reader).await {
        Err(problem) if problem.kind() == ProblemKind::LinkDeleted => {
            let binned = api.links.find_in_bin(code, &reader).await.map_err(|error| refused(error, reader.caller))?;
            let Some((link, _)) = binned else { return Ok((code.to_owned(), true)) };
            link
        }
        found => found?,
    };
    Ok((without_scheme(&api.short_url(link.domain(), &api.code(&link))).to_owned(), link.content.is_none()))
}
