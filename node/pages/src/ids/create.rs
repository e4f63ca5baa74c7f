//! The forms that create a namespace of each kind, or a pattern.

use serde::Deserialize;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::namespace_name;
use stint_api::http::state::IdApi;
use stint_idgen::allocator::PeriodUnit;
use stint_model::access::permit::{Administer, Permit};
use stint_service::ids::namespaces::{Kind, NamespaceSettings};

use super::requests::{read_maximum, whole_number};

/// Which of the forms was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum FormKind {
    #[default]
    Counter,
    Periodic,
    Scrambled,
    Pattern,
}

/// A namespace or a pattern to create. An empty field has its default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct NewNamespace {
    kind: FormKind,
    pub(super) name: String,
    pub(super) quota: String,
    pub(super) start: String,
    /// Whether JavaScript must be able to represent all IDs.
    pub(super) int53: Option<String>,
    /// Whether IDs must rise in the order of the requests.
    pub(super) ordered: Option<String>,
    /// Whether IDs must be ordered and avoid gaps.
    pub(super) compact: Option<String>,
    /// Set if the admin confirms that the namespace never existed, so it needn't start paused after a restore.
    pub(super) never_existed: Option<String>,
    pub(super) digits: String,
    pub(super) period: String,
    pub(super) time_zone: String,
    pub(super) max_namespaces: String,
}

/// One of the forms, as the page shows it.
pub(super) struct CreateForm {
    /// The value of the form's field `kind`, which is also the suffix of its HTML `id` attributes.
    pub(super) kind: &'static str,
    pub(super) title: &'static str,
    pub(super) values: NewNamespace,
    pub(super) refusal: Option<String>,
}

impl NewNamespace {
    /// Creates the namespace or the pattern, and returns the path of the page that shows it.
    pub(super) async fn create(&self, api: &IdApi, admin: &Permit<Administer>) -> Result<String, Problem> {
        let (name, settings) = (self.name.trim(), self.settings()?);
        if self.kind == FormKind::Pattern {
            let most = read_maximum(&self.max_namespaces)?;
            let (_, is_new) = api.patterns.create(admin, name, &settings, most).await?;
            return if is_new { Ok(super::LIST.to_owned()) } else { Err(exists_already(name)) };
        }
        let name = namespace_name("name", name.to_owned())?;
        let created = api.create_namespace(admin, &name, settings).await?;
        if created.is_new { Ok(super::namespace::path(&name)) } else { Err(exists_already(name.as_str())) }
    }

    fn settings(&self) -> Result<NamespaceSettings, Problem> {
        let time_zone = self.time_zone.trim();
        Ok(NamespaceSettings {
            kind: match self.kind {
                FormKind::Counter | FormKind::Pattern => Kind::Counter,
                FormKind::Periodic => Kind::Periodic,
                FormKind::Scrambled => Kind::Scrambled,
            },
            digits: whole_number("digits", &self.digits)?,
            period: match self.period.as_str() {
                "day" => Some(PeriodUnit::Day),
                "month" => Some(PeriodUnit::Month),
                "year" => Some(PeriodUnit::Year),
                _ => None,
            },
            time_zone: (!time_zone.is_empty()).then(|| time_zone.to_owned()),
            start: whole_number("start", &self.start)?,
            quota: whole_number("quota", &self.quota)?,
            int53: self.int53.is_some(),
            ordered: self.ordered.is_some(),
            compact: self.compact.is_some(),
            never_existed: self.never_existed.is_some(),
            ..NamespaceSettings::default()
        })
    }

    /// The four creation forms. The submitted form keeps its values and shows `refusal`. The others are empty.
    pub(super) fn forms(&self, refusal: Option<&str>) -> Vec<CreateForm> {
        let all = [
            (FormKind::Counter, "counter", "New namespace"),
            (FormKind::Periodic, "periodic", "New namespace with the date in its numbers"),
            (FormKind::Scrambled, "scrambled", "New namespace with scrambled numbers"),
            (FormKind::Pattern, "pattern", "New pattern, with a namespace for each tenant"),
        ];
        let form = |(own, kind, title): (FormKind, &'static str, &'static str)| {
            let was_sent = own == self.kind;
            let values = if was_sent { self.clone() } else { Self::default() };
            CreateForm { kind, title, values, refusal: refusal.filter(|_| was_sent).map(str::to_owned) }
        };
        all.map(form).into()
    }
}

/// The API accepts the same settings again, so that programs can repeat a request. A person would take the old
/// namespace for a new one.
fn exists_already(name: &str) -> Problem {
    let detail = format!("nothing was created, because `{name}` exists already; for a new one, use another name");
    Problem::field(ProblemKind::NamespaceDiffers, "name", detail)
}
