//! The forms of the page, and what they do.

use serde::Deserialize;
use stint_api::format::{number, without_separators};
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::namespace_name;
use stint_api::http::html::session::Session;
use stint_api::http::state::IdApi;
use stint_idgen::base62;
use stint_model::access::identity::Identity;
use stint_model::access::permit::{Administer, Permit};
use stint_model::ids::ports::id_source::IdRun;
use stint_service::ids::decode::{DecodeError, Trace};
use stint_service::ids::namespaces::NamespaceChange;
use stint_service::ids::patterns::{PatternChange, prefix_of};

use super::origin::Origin;

/// The IDs that a visitor wants to draw.
#[derive(Debug, Deserialize)]
pub(super) struct Wanted {
    pub(super) namespace: String,
    pub(super) count: String,
    #[serde(rename = "as")]
    pub(super) format: Format,
}

/// The output format of IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Format {
    Number,
    Base62,
    Ranges,
}

/// IDs that were drawn.
#[derive(Debug)]
pub(super) struct Drawn {
    /// A heading such as "5 new IDs from orders".
    pub(super) title: String,
    /// One line for each ID or range.
    pub(super) text: String,
}

/// An ID to look up.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Lookup {
    pub(super) id: String,
    /// `base62` if an ID that has only digits was issued as "Letters and digits", as `100` is for 3844.
    reading: String,
}

/// The form that changes a namespace's quota. An empty `quota` removes the limit.
#[derive(Debug, Deserialize)]
pub(super) struct NewQuota {
    pub(super) namespace: String,
    pub(super) quota: String,
    /// The quota about which the page has asked, because it leaves no IDs.
    #[serde(default)]
    pub(super) asked: Option<u64>,
    /// The quota that the form has shown, so that it doesn't replace a colleague's newer one unseen.
    pub(super) shown: Option<String>,
}

/// The form that changes how many namespaces a pattern may have.
#[derive(Debug, Deserialize)]
pub(super) struct NewMaximum {
    pattern: String,
    max_namespaces: String,
}

impl Default for Wanted {
    fn default() -> Self {
        Self { namespace: String::new(), count: "1".to_owned(), format: Format::Number }
    }
}

impl Wanted {
    pub(super) async fn draw(&self, api: &IdApi, sender: &Identity) -> Result<Drawn, Problem> {
        let namespace = namespace_name("namespace", self.namespace.clone())?;
        let count = whole_number("count", &self.count)?.unwrap_or(1);
        let runs = api.ids.issue(sender, &namespace, count, self.format == Format::Ranges).await?;
        let new = if count == 1 { "new ID" } else { "new IDs" };
        Ok(Drawn { title: format!("{} {new} from {namespace}", number(count)), text: self.format.write(&runs) })
    }

    pub(super) fn is_base62(&self) -> bool {
        self.format == Format::Base62
    }

    pub(super) fn is_ranges(&self) -> bool {
        self.format == Format::Ranges
    }
}

impl Format {
    fn write(self, runs: &[IdRun]) -> String {
        let ids = || runs.iter().flat_map(|run| run.ids());
        let lines: Vec<_> = match self {
            Self::Number => ids().map(|id| id.to_string()).collect(),
            Self::Base62 => ids().map(base62::shortest).collect(),
            Self::Ranges => runs.iter().map(range).collect(),
        };
        lines.join("\n")
    }
}

fn range(run: &IdRun) -> String {
    let last = run.end() - run.step();
    match (run.count(), run.step()) {
        (1, _) => last.to_string(),
        (_, 1) => format!("{}–{last}", run.first()),
        (_, step) => format!("{}–{last}, in steps of {step}", run.first()),
    }
}

impl Lookup {
    /// An empty form for IDs in this format.
    pub(super) fn for_format(format: Format) -> Self {
        let reading = if format == Format::Base62 { "base62" } else { "" };
        Self { id: String::new(), reading: reading.to_owned() }
    }

    pub(super) fn is_base62(&self) -> bool {
        self.reading == "base62"
    }

    /// Finds out where the ID comes from.
    pub(super) async fn find_origin(&self, api: &IdApi, session: &Session, namespace: &str) -> Result<Origin, Problem> {
        let sender = &session.identity;
        let namespace = namespace_name("namespace", namespace.to_owned())?;
        let id = without_separators(self.id.trim());
        match api.decode.decode_for(sender, &namespace, &id, self.is_base62()).await {
            Ok(decoded) => {
                let report = match decoded.trace {
                    Trace::Snowflake(_) => None,
                    _ => api.namespaces.get(sender, &namespace).await.ok(),
                };
                Ok(Origin::new(decoded, report.as_ref(), api.clock.unix_ms(), &session.zone))
            }
            Err(DecodeError::Malformed) => Err(Problem::new(
                ProblemKind::IdNotFound,
                "an ID is a number, letters and digits, or a text such as ord_00000000004k8",
            )),
            Err(error) => Err(error.into()),
        }
    }
}

impl NewQuota {
    /// Saves the quota, and returns `true`. If it leaves no IDs, the page first has to ask: somebody who means "5,000
    /// more" would stop the namespace.
    pub(super) async fn set(&mut self, api: &IdApi, admin: &Permit<Administer>) -> Result<bool, Problem> {
        let namespace = namespace_name("namespace", self.namespace.clone())?;
        let asked = self.asked.take();
        let quota = whole_number("quota", &self.quota)?;
        let status = api.namespaces.get(admin, &namespace).await?.status;
        let current = status.spec.quota.map_or_default(|quota| quota.to_string());
        let shown = self.shown.replace(current.clone());
        if shown.is_some_and(|shown| shown != current) && quota != status.spec.quota {
            let now = status.spec.quota.map_or_else(|| "none".to_owned(), number);
            let detail = format!(
                "not saved, because somebody has changed the limit to {now} since you opened this form; set yours \
                 again to replace it"
            );
            return Err(Problem::field(ProblemKind::InvalidField, "quota", detail));
        }
        let granted = status.totals.granted;
        if quota != asked && quota.is_some_and(|quota| quota <= granted) {
            self.asked = quota;
            return Ok(false);
        }
        let change = NamespaceChange { quota: Some(quota), ..NamespaceChange::default() };
        api.namespaces.change(admin, &namespace, change).await?;
        Ok(true)
    }
}

impl NewMaximum {
    pub(super) async fn set(&self, api: &IdApi, admin: &Permit<Administer>) -> Result<(), Problem> {
        let prefix = prefix_of(&self.pattern)
            .ok_or_else(|| Problem::field(ProblemKind::InvalidField, "pattern", "use a pattern such as tickets.*"))?;
        let max_namespaces = read_maximum(&self.max_namespaces)?;
        api.patterns.change(admin, &prefix, PatternChange { max_namespaces, ..PatternChange::default() }).await?;
        Ok(())
    }
}

/// The number in the field "Maximum number of namespaces". `None` if it is empty.
pub(super) fn read_maximum(text: &str) -> Result<Option<u32>, Problem> {
    let most = whole_number("max_namespaces", text)?;
    Ok(most.map(|most| u32::try_from(most).unwrap_or(u32::MAX)))
}

/// The number in a field. `None` if it is empty.
pub(super) fn whole_number(field: &str, text: &str) -> Result<Option<u64>, Problem> {
    let text = text.trim();
    let wrong = |_| Problem::field(ProblemKind::InvalidField, field, format!("`{text}` isn't a whole number"));
    if text.is_empty() { Ok(None) } else { without_separators(text).parse().map(Some).map_err(wrong) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_written_one_on_each_line() {
        let runs = [IdRun::new(61, 3, 1), IdRun::one(100), IdRun::new(3, 4, 10)];
        assert_eq!(Format::Number.write(&runs[..2]), "61\n62\n63\n100");
        assert_eq!(Format::Base62.write(&runs[..2]), "z\n10\n11\n1c");
        assert_eq!(Format::Ranges.write(&runs), "61–63\n100\n3–33, in steps of 10");
    }

    #[test]
    fn an_empty_field_has_no_number() {
        assert_eq!(whole_number("quota", " ").unwrap(), None);
        assert_eq!(whole_number("quota", " 7 ").unwrap(), Some(7));
        assert_eq!(whole_number("quota", "many").unwrap_err().detail(), "`many` isn't a whole number");
    }
}
