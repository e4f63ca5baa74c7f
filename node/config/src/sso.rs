//! Section `sso`: single sign-on with OpenID Connect, and the rules for its settings.

use serde::{Deserialize, Serialize};
use stint_model::access::admission::GroupRole;
use stint_model::access::person::Role;
use stint_model::values::label::Title;

use super::secret::Secret;
use super::text;
use super::value::WebUrl;

/// Public mail providers, which `sso.domains` must not admit. The list is incomplete, and only catches obvious
/// mistakes.
const PUBLIC_MAIL: [&str; 9] = [
    "gmail.com",
    "googlemail.com",
    "outlook.com",
    "hotmail.com",
    "live.com",
    "yahoo.com",
    "icloud.com",
    "proton.me",
    "gmx.net",
];
/// The issuers of Entra that stand for all tenants, or for all private accounts.
const SHARED_ISSUERS: [&str; 3] = ["common", "organizations", "consumers"];

/// Section `sso`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct SsoConfig {
    /// The provider's issuer URL. `None` disables single sign-on.
    #[serde(with = "text::optional")]
    pub issuer: Option<WebUrl>,
    #[serde(with = "text::optional")]
    pub client_id: Option<String>,
    #[serde(with = "text::optional")]
    pub client_secret: Option<Secret>,
    /// The provider's name on the pages.
    #[serde(with = "text::one")]
    pub label: Title,
    /// Whether passwords and invitations are switched off.
    pub only: bool,
    /// The scopes to ask for.
    #[serde(with = "text::list")]
    pub scopes: Vec<String>,
    /// The file with the authorities that can sign the provider's certificate.
    #[serde(with = "text::optional")]
    pub ca: Option<String>,
    /// The mail domains that are admitted.
    #[serde(with = "text::list")]
    pub domains: Vec<String>,
    /// The groups that are admitted.
    #[serde(with = "text::list")]
    pub groups: Vec<String>,
    /// The claim that lists a person's groups.
    #[serde(with = "text::one")]
    pub groups_claim: String,
    /// The team that every admitted user joins.
    #[serde(with = "text::optional")]
    pub default_team: Option<Title>,
    /// The role that users get in `default_team`.
    #[serde(with = "text::one")]
    pub default_role: Role,
    /// Maps the provider's groups to roles in teams.
    #[serde(with = "text::list")]
    pub roles: Vec<GroupRole>,
    /// The groups whose members are operators.
    #[serde(with = "text::list")]
    pub operator_groups: Vec<String>,
}

impl SsoConfig {
    /// Validates this section. Returns each violation as a setting and a message.
    pub(super) fn broken(&self) -> Vec<(&'static str, String)> {
        let mut broken = Vec::new();
        let mut check = |key, is_broken, message: &str| {
            if is_broken {
                broken.push((key, message.to_owned()));
            }
        };
        let admits_some = !self.domains.is_empty() || !self.groups.is_empty();
        let Some(issuer) = &self.issuer else {
            check(
                "sso.issuer",
                self.client_id.is_some() || admits_some || self.only,
                "is missing, although `sso` has other settings",
            );
            return broken;
        };
        let url = issuer.as_str();
        check("sso.issuer", url.starts_with("http:") && !issuer.is_loopback(), "must begin with https://");
        check("sso.issuer", url.contains("/.well-known/"), "must end before /.well-known/");
        let tenant = url.strip_prefix("https://login.microsoftonline.com/").and_then(|path| path.split('/').next());
        let is_shared = tenant.is_some_and(|tenant| SHARED_ISSUERS.contains(&tenant));
        check("sso.issuer", is_shared, "must contain your own tenant ID: https://login.microsoftonline.com/ID/v2.0");
        check("sso.client_id", self.client_id.is_none(), "is missing: single sign-on needs it");
        check("sso.client_secret", self.client_secret.is_none(), "is missing: single sign-on needs it");
        check("sso.scopes", !self.scopes.iter().any(|scope| scope == "openid"), "must contain \"openid\"");
        check("sso.domains", !admits_some, "is missing: set it or `sso.groups`, to say who may sign in");
        for domain in &self.domains {
            let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-');
            let is_public = PUBLIC_MAIL.iter().any(|public| public.eq_ignore_ascii_case(domain));
            check(
                "sso.domains",
                !domain.split('.').all(is_label),
                &format!("{domain:?} is not a domain such as example.com"),
            );
            check("sso.domains", is_public, &format!("contains {domain}, where everybody can get an address"));
        }
        for (key, groups) in [("sso.groups", &self.groups), ("sso.operator_groups", &self.operator_groups)] {
            let is_vague = groups.iter().any(|group| group.is_empty() || group == "*");
            check(key, is_vague, "must name each group; there are no wildcards");
        }
        check("sso.groups_claim", self.groups_claim.is_empty(), "must not be empty");
        let gives_nothing = self.default_team.is_none() && self.roles.is_empty() && self.operator_groups.is_empty();
        check("sso.default_team", gives_nothing, "is missing: set it or `sso.roles`, or nobody is in a team");
        broken
    }
}
