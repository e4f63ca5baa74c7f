//! A link as pages offer it for use: its short URL, whether it works, and its QR code in the team's colour.

use serde::Deserialize;
use stint_api::format::{sentence, without_scheme};
use stint_api::http::error::Problem;
use stint_api::http::links::wire::parameters::{DEFAULT_MARGIN, MAX_MARGIN};
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::links::link::{Link, LinkState};
use stint_model::values::color::DarkColor;
use stint_model::values::timestamp::UnixMs;

use super::form::notes_on_rows;
use super::parts::diversion::Diversion;
use super::parts::inactive::inactive_reason;

pub(super) struct ShortLink {
    /// The link's name in `/ui/links/{name}`.
    pub(super) code: String,
    pub(super) url: String,
    /// The short URL without its scheme.
    pub(super) short: String,
    /// The name of a downloaded QR code, without the extension.
    pub(super) file: String,
    pub(super) qr: QrCode,
    pub(super) existing: Option<Existing>,
    /// For a link that was just made: the rows that others hide, by their numbers.
    pub(super) notes_on_rows: Vec<(usize, String)>,
    pub(super) diversion: Option<Diversion>,
}

/// An existing link that was reused, instead of creating a new link to the same target.
pub(super) struct Existing {
    pub(super) created: String,
    pub(super) target: String,
    /// The host of the link's short domain. Empty for the domain of the public URL.
    pub(super) host: String,
}

impl Existing {
    pub(super) fn new(api: &Api, link: &Link, zone: &Zone) -> Self {
        let domain = link.domain().and_then(|id| api.short_domains.by_id(id));
        Self {
            created: zone.day(link.created_at),
            target: link.content_or_blank().url.as_str().to_owned(),
            host: domain.map_or_default(|domain| domain.host.clone()),
        }
    }
}

pub(super) struct QrCode {
    /// Whether the QR image is available. The API serves it only for links that redirect now or are scheduled.
    pub(super) is_ready: bool,
    /// The image's URL. It already has a query string, so append parameters with `&`.
    pub(super) image: String,
    pub(super) color: DarkColor,
    pub(super) margin: u32,
    /// Why the chosen colour isn't used.
    pub(super) error: Option<String>,
}

/// The colour and margin that the user has chosen for a QR code. An empty field means the default.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Look {
    pub(super) color: String,
    pub(super) margin: String,
}

impl ShortLink {
    pub(super) async fn new(api: &Api, link: &Link, zone: &Zone) -> Result<Self, Problem> {
        let (notes_on_rows, diversion) = (notes_on_rows(link), Diversion::of(api, link, zone));
        Ok(Self { notes_on_rows, diversion, ..Self::with(api, link, &Look::default()).await? })
    }

    pub(super) async fn with(api: &Api, link: &Link, look: &Look) -> Result<Self, Problem> {
        let chosen = (!look.color.is_empty()).then(|| look.color.parse::<DarkColor>());
        let color = match chosen {
            Some(Ok(color)) => color,
            _ => api.people.color_of(link.owner).await?.or(api.settings.brand.color).unwrap_or_default(),
        };
        let margin = look.margin.parse().map_or(DEFAULT_MARGIN, |margin: u32| margin.min(MAX_MARGIN));
        let (code, url) = (api.path_name(link), api.short_url(link.domain(), &api.code(link)));
        let now = UnixMs::from_clock(api.clock.unix_ms());
        let is_scheduled = matches!(link.state_at(now), LinkState::Scheduled(_)) && !api.targets.blocks(link);
        let leads_on = link.target_after_end(now).is_some() && !api.targets.blocks(link);
        let qr = QrCode {
            is_ready: is_scheduled || leads_on || inactive_reason(api, link, now).is_none(),
            image: format!(
                "{}/api/v1/links/{code}/qr?color={color}&margin={margin}&count_scans=true",
                api.settings.base_path()
            ),
            color,
            margin,
            error: chosen.and_then(Result::err).map(|error| sentence(&error.to_string())),
        };
        Ok(Self {
            short: without_scheme(&url).to_owned(),
            file: file_name(&api.code(link)),
            code,
            url,
            qr,
            existing: None,
            notes_on_rows: Vec::new(),
            diversion: None,
        })
    }
}

pub(super) fn file_name(link_name: &str) -> String {
    link_name.replace('/', "-")
}
