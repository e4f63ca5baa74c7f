//! Builds single sign-on from the configuration, without contacting the provider.

use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use stint_api::http::access::sso::{CALLBACK, Sso};
use stint_config::SsoConfig;
use stint_idgen::CodeKey;
use stint_model::access::admission::{Admission, SsoPolicy};
use stint_oidc::{OidcProvider, ProviderClient, Registration};
use stint_service::access::sso::SingleSignOn;

use super::Runtime;

/// What the configuration says about single sign-on.
pub(super) struct SsoSettings {
    registration: Registration,
    client: ProviderClient,
    admission: Admission,
    is_only_way: bool,
}

impl SsoSettings {
    /// Reads the settings and the CA certificates (`sso.ca`). `None` if single sign-on isn't configured.
    pub(super) fn read(sso: &SsoConfig, public_url: &str) -> anyhow::Result<Option<Self>> {
        let sso = sso.clone();
        let (Some(issuer), Some(client_id), Some(client_secret)) = (sso.issuer, sso.client_id, sso.client_secret)
        else {
            return Ok(None);
        };
        let client = ProviderClient::new(issuer.as_str(), sso.ca.as_deref().map(Path::new))
            .context("the authorities for the provider's certificate (sso.ca)")?;
        let (issuer, redirect_uri) = (issuer.to_string(), format!("{public_url}{CALLBACK}"));
        let registration = Registration { issuer, client_id, client_secret, redirect_uri, scopes: sso.scopes };
        let admission = Admission {
            domains: sso.domains,
            groups: sso.groups,
            groups_claim: sso.groups_claim,
            default_role: sso.default_team.map(|team| (team, sso.default_role)),
            roles: sso.roles,
            operator_groups: sso.operator_groups,
        };
        Ok(Some(Self { registration, client, admission, is_only_way: sso.only }))
    }

    /// Whether single sign-on is the only way to sign in, and the teams in which it assigns roles.
    pub(super) fn policy(&self) -> SsoPolicy {
        SsoPolicy { is_only_way: self.is_only_way, teams: self.admission.teams() }
    }

    pub(super) fn build(self, code_key: &CodeKey, runtime: &Runtime) -> Sso {
        let (clock, entropy) = (|| Arc::clone(&runtime.clock), || Arc::clone(&runtime.entropy));
        let provider = Arc::new(OidcProvider::new(self.registration, self.client, clock()));
        Sso::new(SingleSignOn::new(provider, self.admission, clock(), entropy()), code_key, entropy())
    }
}
