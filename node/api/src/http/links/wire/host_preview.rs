//! What adding a host to a short domain would do to existing links.

use serde::Serialize;
use stint_model::links::link::Link;
use stint_service::links::manage_short_domains::{HostPreview, LeadingLink, TakenName};
use utoipa::ToSchema;

use crate::http::state::Api;

/// How many bytes of a target a preview shows.
const SHOWN_BYTES: usize = 300;

/// What adding a host would do.
#[derive(Debug, Serialize, ToSchema)]
pub struct HostPreviewResponse {
    /// Up to 1,000 of the newest names of the first domain, which the host would inherit.
    pub inherited_names: Vec<String>,
    /// The inherited names whose links are deleted. On the host, they would answer 410, and no new link could get them.
    pub deleted_names: Vec<String>,
    /// Whether the first domain has more links than `inherited_names` lists.
    pub inherits_more: bool,
    /// The links whose target is on the host. Stint would answer for these targets.
    pub links_to_host: Vec<LinkToHost>,
    /// The names from the request, or from the host's domain, that would collide with an inherited name.
    pub taken_names: Vec<TakenHostName>,
    /// False if there were too many links to the host, or on its domain. Only the newest were checked then.
    pub complete: bool,
}

/// A link in the preview of a host.
#[derive(Debug, Serialize, ToSchema)]
pub struct PreviewedLink {
    /// Its short URL.
    pub short_url: String,
    /// The first 300 bytes of its target. Null if it was deleted.
    pub url: Option<String>,
    /// The number of its team.
    pub owner_id: i64,
}

/// A link whose target is on the new host.
#[derive(Debug, Serialize, ToSchema)]
pub struct LinkToHost {
    /// The link.
    pub link: PreviewedLink,
    /// The link that the target URL would resolve to, if the host inherits the first domain's names.
    pub taken_by: Option<PreviewedLink>,
    /// Whether `taken_by` is `link` itself, which would be a redirect loop.
    pub loops: bool,
}

/// A name that the new host would inherit.
#[derive(Debug, Serialize, ToSchema)]
pub struct TakenHostName {
    /// The name.
    pub name: String,
    /// The first domain's link that collides: it has this name, a prefix of the name, or the name in another case.
    pub taken_by: PreviewedLink,
}

impl HostPreviewResponse {
    /// Describes the links of a preview.
    pub fn new(api: &Api, preview: &HostPreview) -> Self {
        let describe = |link: &Link| PreviewedLink {
            short_url: api.short_url(link.domain(), &api.code(link)),
            url: link.content.as_ref().map(|content| content.url.as_str().chars().take(SHOWN_BYTES).collect()),
            owner_id: link.owner.0,
        };
        let leading = |leading: &LeadingLink| LinkToHost {
            link: describe(&leading.link),
            taken_by: leading.then.as_deref().map(describe),
            loops: leading.loops(),
        };
        let taken = |taken: &TakenName| TakenHostName { name: taken.name.clone(), taken_by: describe(&taken.by) };
        Self {
            inherited_names: preview.inherited.iter().map(|link| api.code(link)).collect(),
            deleted_names: preview
                .inherited
                .iter()
                .filter(|link| link.content.is_none())
                .map(|link| api.code(link))
                .collect(),
            inherits_more: preview.inherits_more,
            links_to_host: preview.leading_there.iter().map(leading).collect(),
            taken_names: preview.taken.iter().map(taken).collect(),
            complete: preview.is_complete,
        }
    }
}
