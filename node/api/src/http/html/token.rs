//! The hidden field `csrf` of each form: the session's secret, and the team in which the form was opened.
//!
//! All tabs of a browser share one session, and so one current team. Without the team in the form, "Remove from this
//! team" would act on whichever team another tab has switched to.

use std::fmt;

use serde::Deserialize;
use stint_model::access::OwnerId;
use stint_model::access::person::Team;
use stint_model::values::label::Title;
use subtle::ConstantTimeEq;

use super::fields::parse_fields;
use super::session::Session;
use crate::http::error::{Problem, ProblemKind};

/// Written as `SECRET.TEAM_ID.TEAM_NAME`. The team gives no rights: it is only compared and displayed.
#[derive(Debug)]
pub struct Token {
    pub(super) secret: String,
    pub team: Option<Team>,
}

#[derive(Deserialize)]
struct Field {
    #[serde(default)]
    csrf: String,
}

impl Token {
    /// The token for the forms of a page that is shown now.
    pub(super) fn of(session: &Session) -> Self {
        let team = Team { id: session.identity.caller.owner, name: session.identity.team_name.clone() };
        Self { secret: session.csrf.clone(), team: Some(team) }
    }

    /// Reads the token of a submitted form.
    pub fn read(fields: &[u8]) -> Result<Self, Problem> {
        let Field { csrf } = parse_fields(fields)?;
        let (secret, team) = csrf.split_once('.').unwrap_or((&csrf, ""));
        let team = team.split_once('.').and_then(|(id, name)| {
            Some(Team { id: OwnerId(id.parse().ok()?), name: Title::from_stored(name.chars().take(300).collect()) })
        });
        Ok(Self { secret: secret.to_owned(), team })
    }

    /// Refuses a form of another session, or one that was opened in another team.
    pub fn check(&self, session: &Session) -> Result<(), Problem> {
        self.check_session(session)?;
        let Some(team) = self.other_team(session) else { return Ok(()) };
        let opened_in = &team.name;
        let current = &session.identity.team_name;
        let detail = format!(
            "nothing was done, because you opened this form in the team “{opened_in}”, and have since switched to \
             “{current}”; switch back in another tab, and then reload this page to send the form again"
        );
        Err(Problem::new(ProblemKind::ForeignForm, detail))
    }

    /// Refuses a form of another session. That is enough for a form that does the same in every team.
    pub fn check_session(&self, session: &Session) -> Result<(), Problem> {
        if self.team.is_some() && self.secret.as_bytes().ct_eq(session.csrf.as_bytes()).into() {
            return Ok(());
        }
        let detail = "you have signed in again since you opened this form; go back, and reload";
        Err(Problem::new(ProblemKind::ForeignForm, detail))
    }

    /// The form's team, unless that is the session's.
    pub(super) fn other_team(&self, session: &Session) -> Option<&Team> {
        self.team.as_ref().filter(|team| team.id != session.identity.caller.owner)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(&self.secret)?;
        self.team.as_ref().map_or(Ok(()), |team| write!(to, ".{}.{}", team.id.0, team.name))
    }
}
