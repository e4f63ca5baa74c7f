//! Resolves "select all" in the list or the bin to link codes, and codes to short URLs for display.

use indexmap::IndexSet;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::find_link::find;
use stint_api::http::html::format::{number, without_scheme};
use stint_api::http::html::session::Session;
use stint_api::http::state::Api;
use stint_api::problem::links::refused;
use stint_model::domain::permit::Whose;
use stint_model::domain::timestamp::UnixMs;
use stint_service::links::may_restore;

use super::{Action, ActionForm};
use crate::links::filter::{Filter, MANY};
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

impl ActionForm {
    /// Fills `code` with all links that match the filter. For a restore, also returns the most recent bulk deletion,
    /// unless that covers the whole selection.
    pub(super) async fn select_all(&mut self, api: &Api, session: &Session) -> Result<Option<LastDeletion>, Problem> {
        self.counted_at.get_or_insert(UnixMs::from_clock(api.clock.unix_ms()).get());
        let filter = Filter::parse(&self.list)?;
        if self.action == Action::Restore {
            return self.select_in_bin(api, session, &filter).await;
        }
        let (reader, mut codes, mut cursor) = (session.permit()?, IndexSet::new(), Some(String::new()));
        while let Some(from) = cursor {
            let found = filter.read(api, &reader, &from, MANY).await?;
            let counted = found.links.iter().filter(|(link, _)| Some(link.created_at.get()) <= self.counted_at);
            codes.extend(counted.map(|(link, _)| api.code_of(link.key, None)));
            if codes.len() > MAX_SELECTED {
                let most = number(MAX_SELECTED as u64);
                let detail = format!("over {most} links match, so nothing was changed; narrow the list down first");
                return Err(Problem::new(ProblemKind::InvalidField, detail));
            }
            cursor = found.next;
        }
        self.code = codes.into_iter().collect();
        Ok(None)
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
        let period = self.deleted_since.unwrap_or(i64::MIN)..=self.counted_at.unwrap_or(i64::MAX);
        let mut found: Vec<(_, UnixMs, Option<String>)> = Vec::new();
        let mut after = None;
        loop {
            let page = api.links.list_bin(&reader, whose, after, MANY).await?;
            let meant = page
                .links
                .into_iter()
                .filter(|(link, binned)| period.contains(&binned.deleted_at.get()) && may_restore(link, reader.caller));
            found.extend(meant.map(|(link, binned)| (link.key, binned.deleted_at, binned.deleted_by)));
            after = page.next.filter(|next| found.len() < MAX_SELECTED && next.created_at.get() >= *period.start());
            if after.is_none() {
                break;
            }
        }
        found.truncate(MAX_SELECTED);
        self.code = found.iter().map(|(key, ..)| api.code_of(*key, None)).collect();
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
