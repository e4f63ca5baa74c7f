//! What adding a host to a short domain would do to existing links.

use serde::Serialize;
use stint_model::domain::link::Link;
use stint_service::manage_short_domains::{HostPreview, LeadingLink, TakenName};
use utoipa::ToSchema;

use crate::http::state::Api;

/// How many bytes of a target a preview shows.
const SHOWN_BYTES: usize = 300;

/// What adding a host would do.
#[derive(Debug, Serialize, ToSchema)]
pub struct HostPreviewResponse {
    /// Up to 1,000 of the newest names of the first domain, which the host would inherit.
    pub inherited_names: Vec<String>,
    /// Those of them whose links are deleted. On the host, they would answer 410, and no new link could get them.
    pub deleted_names: Vec<String>,
    /// Whether the first domain has more links than these.
    pub inherits_more: bool,
    /// The links whose target is on the host. Stint would answer for these targets.
    pub links_to_host: Vec<LinkToHost>,
    /// The names in the request, and those of the host's domain, that an inherited name would take.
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
    /// The link whose name would take that target, if the host inherits names.
    pub taken_by: Option<PreviewedLink>,
    /// Whether that is the link itself.
    pub loops: bool,
}

/// A name that the new host would inherit.
#[derive(Debug, Serialize, ToSchema)]
pub struct TakenHostName {
    /// The name.
    pub name: String,
    /// The link of the first domain that has it, a shorter part of it, or the same in another case.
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
