//! What a provider of single sign-on says about a person, read in a way that allows for the habits of real providers.

use serde_json::{Map, Value};

use super::person::Address;
use crate::values::label::{MAX_TITLE_LENGTH, Title};

/// The issuer of all Google accounts.
pub const GOOGLE: &str = "https://accounts.google.com";

/// The claims about one person. They have been checked to come from the provider.
#[derive(Clone, Debug)]
pub struct Claims {
    /// The provider, without a trailing slash.
    pub issuer: String,
    /// The provider's permanent name for the person.
    pub subject: String,
    /// The content of the ID token, and then the answer of the userinfo endpoint if it was asked. They aren't merged,
    /// because `email_verified` of one says nothing about `email` of the other.
    pub sources: Vec<Map<String, Value>>,
}

impl Claims {
    /// The email address, if the provider guarantees that it belongs to the person.
    pub(crate) fn verified_address(&self) -> Option<&str> {
        self.sources.iter().filter(|source| self.is_verified(source)).find_map(address)
    }

    /// The email address, which may be no more than what the person has typed.
    pub fn address(&self) -> Option<&str> {
        self.verified_address().or_else(|| self.sources.iter().find_map(address))
    }

    /// The name by which the person knows the account: the email address, or else the user name or the subject.
    pub fn account(&self) -> &str {
        self.address().or_else(|| self.text("preferred_username")).unwrap_or(&self.subject)
    }

    /// The name to show.
    pub fn name(&self) -> Title {
        let name = self.text("name").unwrap_or_else(|| self.account());
        Title::from_stored(name.chars().take(MAX_TITLE_LENGTH).collect())
    }

    /// The groups in the claim with this name; `None` if there is no such claim.
    pub fn groups(&self, claim: &str) -> Option<Vec<&str>> {
        Some(match self.sources.iter().find_map(|source| find(source, claim))? {
            Value::Array(groups) => groups.iter().filter_map(Value::as_str).collect(),
            // The provider Zitadel sends an object that maps each role to the organisations that grant it.
            Value::Object(roles) => {
                let is_granted = |by: &Value| by.as_object().is_some_and(|by| !by.is_empty());
                roles.iter().filter(|(_, by)| is_granted(by)).map(|(role, _)| role.as_str()).collect()
            }
            // Some providers send a single group as a string instead of an array.
            group => group.as_str().into_iter().collect(),
        })
    }

    /// Whether the provider has left out a claim because it is too long. Entra does so above 200 groups.
    pub(crate) fn is_left_out(&self, claim: &str) -> bool {
        self.sources.iter().any(|source| source.get("_claim_names").is_some_and(|names| names.get(claim).is_some()))
    }

    fn text(&self, claim: &str) -> Option<&str> {
        self.sources.iter().find_map(|source| text(source, claim))
    }

    fn is_verified(&self, source: &Map<String, Value>) -> bool {
        // Entra has `xms_edov` instead of `email_verified`.
        let is_verified = match source.get("email_verified").or_else(|| source.get("xms_edov")) {
            Some(Value::Bool(is_verified)) => *is_verified,
            Some(Value::String(text)) => text == "1" || text.eq_ignore_ascii_case("true"),
            _ => false,
        };
        // Whoever once received mail at a company's address can have a private Google account with it, and keeps that
        // after leaving. Only accounts that an organisation manages have `hd`.
        is_verified && (self.issuer != GOOGLE || text(source, "hd").is_some())
    }
}

/// The value of a string claim, trimmed. `None` if it is empty or has control characters.
fn text<'a>(source: &'a Map<String, Value>, claim: &str) -> Option<&'a str> {
    let text = source.get(claim)?.as_str()?.trim();
    (!text.is_empty() && !text.contains(char::is_control)).then_some(text)
}

fn address(source: &Map<String, Value>) -> Option<&str> {
    text(source, "email").filter(|address| address.parse::<Address>().is_ok())
}

/// A claim such as `realm_access.roles`. The whole name is tried first, because some names are URLs.
fn find<'a>(source: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    source.get(name).filter(|value| !value.is_null()).or_else(|| {
        // The name of a Keycloak client, which is a part of `resource_access.CLIENT.roles`, can have dots too.
        name.match_indices('.').find_map(|(dot, _)| find(source.get(&name[..dot])?.as_object()?, &name[dot + 1..]))
    })
}
