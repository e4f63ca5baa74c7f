//! One end, and one address for afterwards, for all selected links.

use jiff::tz::TimeZone;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::parse_optional;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::links::campaign::with_campaign;
use stint_model::links::link::LinkContent;
use stint_model::links::target_url::TargetUrl;
use stint_model::values::timestamp::UnixMs;
use stint_service::links::manage::Adjustment;

use super::ActionForm;
use crate::links::form::{read_end, unwrapped};

pub(super) struct Ending {
    pub(super) expires_at: Option<UnixMs>,
    pub(super) expired_url: Option<TargetUrl>,
}

impl Ending {
    /// Refuses what would fail for every link, so that the user can correct it in the form.
    pub(super) fn read(api: &Api, form: &ActionForm) -> Result<Self, Problem> {
        let wrong = |field: &str, advice: &str| Problem::field(ProblemKind::InvalidField, field, advice);
        let zone =
            Zone(TimeZone::UTC).unless(&form.zone).map_err(|_| wrong("zone", "choose a time zone from the list"))?;
        let expires_at = read_end(&form.expires_at, &form.expires_time, &zone)?;
        let end = expires_at.ok_or_else(|| wrong("expires_at", "choose a day"))?;
        let address = Some(unwrapped(&form.expired_url).to_owned()).filter(|address| !address.is_empty());
        let expired_url = parse_optional("expired_url", address)?;
        match &expired_url {
            Some(url) => api.targets.check(url).map_err(|refusal| wrong("expired_url", &refusal.to_string()))?,
            None if end <= UnixMs::from_clock(api.clock.unix_ms()) => {
                return Err(wrong("expires_at", "this time has passed; choose a later one, or enter an address"));
            }
            None => {}
        }
        Ok(Self { expires_at, expired_url })
    }

    /// The ending with the link's own campaign in its address. It is refused if a rule would make it pointless.
    pub(super) fn for_link(self, content: &LinkContent) -> Result<Self, Problem> {
        if let Some(warning) = (LinkContent { expires_at: self.expires_at, ..content.clone() }).warning_on_expiry() {
            return Err(Problem::new(ProblemKind::InvalidField, warning));
        }
        let address = self.expired_url.map(|url| with_campaign(url.as_str(), "", content.url.as_str()));
        Ok(Self { expired_url: parse_optional("expired_url", address)?, ..self })
    }
}

impl From<Ending> for Adjustment {
    fn from(Ending { expires_at, expired_url }: Ending) -> Self {
        Self::End { expires_at, expired_url }
    }
}
