//! `/ui/people/{id}`: a team's admins change somebody's role, reset their password, or remove them and revoke their API
//! keys, invitations and shared statistics. Operators do that for anybody, in all teams.

use std::collections::BTreeMap;
use std::sync::Arc;

use askama::Template;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use stint_api::format::sentence;
use stint_api::http::error::{Problem, ProblemKind};
use stint_api::http::extract::parse_field;
use stint_api::http::html::form::CheckedForm;
use stint_api::http::html::layout::{Layout, Section, page};
use stint_api::http::html::note::Note;
use stint_api::http::html::session::Session;
use stint_api::http::site::zone::Zone;
use stint_api::http::state::Api;
use stint_model::access::permit::{ManageTeam, Permit};
use stint_model::access::person::{Person, PersonId, Rank, Role, Team};
use stint_service::access::people::PeopleError;
use stint_service::access::people::members::{Intent, Member, Removal};
use stint_service::leavers::{Access, Choices, Ended, Footprint, KeyFate, Leavers, MAX_LISTED, RankChange, ends_with};

use super::key_choices::KeyChoices;
use super::{Choice, PATH, choices, everybody, rights, send_invitation, title};
use crate::links::statistics::sharing;

#[derive(Template)]
#[template(path = "person.html")]
struct PersonPage {
    layout: Layout,
    member: Member,
    /// The person's roles. Only an operator sees the roles in other teams.
    rights: Vec<(&'static str, Option<Team>)>,
    /// The person's other teams, in which the signed-in operator can manage the person too.
    elsewhere: Vec<Team>,
    choices: Vec<Choice>,
    /// The names of the API keys that a demotion would revoke.
    admin_keys: Vec<String>,
    keys: KeyChoices,
    groups: Vec<Group>,
    is_cut: bool,
    is_sso_only: bool,
    /// The error message if the submitted form was refused.
    refusal: Option<String>,
}

/// A section of the page with one kind of revocable [`Access`], such as the person's invitations.
struct Group {
    title: &'static str,
    help: &'static str,
    rows: Vec<AccessRow>,
}

struct AccessRow {
    id: String,
    name: String,
    details: String,
    is_ticked: bool,
}

/// The confirmation page before the last operator, or a team's last admin, loses that role.
#[derive(Template)]
#[template(path = "person_last.html")]
struct LastPage {
    layout: Layout,
    id: i64,
    is_operator: bool,
    form: ActionForm,
}

/// The question about the API keys that a person could no longer make in their new role.
#[derive(Template)]
#[template(path = "person_demotion.html")]
struct DemotionPage {
    layout: Layout,
    person: Person,
    role: &'static str,
    keys: KeyChoices,
    is_cut: bool,
    form: ActionForm,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ActionForm {
    #[serde(rename = "do")]
    action: String,
    role: String,
    confirmed: String,
    /// The version of the person that the page showed.
    seen: Option<String>,
    /// The IDs of the accounts, invitations and shared statistics that are ticked for revocation.
    end: Vec<String>,
    /// `end` or `keep`, for the API keys that have no choice of their own.
    all_keys: String,
    /// Set if the form comes from the [`DemotionPage`].
    asked: Option<String>,
    /// All other fields. Each API key has one, because each needs its own group of radio buttons.
    #[serde(flatten)]
    others: BTreeMap<String, String>,
}

impl ActionForm {
    /// The IDs of the API keys for which the sender has chosen `end` or `keep`.
    fn keys_to(&self, choice: &str) -> Vec<String> {
        self.others.iter().filter(|(_, value)| *value == choice).map(|(id, _)| id.clone()).collect()
    }

    fn choices(&self) -> Choices {
        Choices {
            end: self.end.iter().cloned().chain(self.keys_to("end")).collect(),
            keep: self.keys_to("keep").into_iter().collect(),
            other_keys: match self.all_keys.as_str() {
                "end" => Some(KeyFate::End),
                "keep" => Some(KeyFate::Keep),
                _ => None,
            },
        }
    }
}

type Number = Result<Path<i64>, PathRejection>;

fn person_id(number: Number) -> Result<PersonId, PeopleError> {
    number.map(|Path(id)| PersonId(id)).map_err(|_| PeopleError::NoPerson)
}

fn leavers(api: &Api) -> Leavers<'_> {
    Leavers { people: &api.people, keys: &api.keys, shares: &api.shared_stats }
}

pub(super) async fn show(State(api): State<Arc<Api>>, session: Session, number: Number) -> Result<Response, Problem> {
    let by = session.permit()?;
    Ok(page(StatusCode::OK, &PersonPage::load(&api, &session, &by, person_id(number)?, &Choices::default()).await?))
}

pub(super) async fn act(
    State(api): State<Arc<Api>>,
    number: Number,
    CheckedForm { session, form }: CheckedForm<ActionForm>,
) -> Result<Response, Problem> {
    let (by, id) = (session.permit()?, person_id(number)?);
    let member = api.people.member(&by, id).await?;
    let intent = Intent { seen: form.seen.as_deref(), is_confirmed: form.confirmed == "yes" };
    let chosen = form.choices();
    let done = match form.action.as_str() {
        "role" => {
            let rank = parse_field("role", &form.role)?;
            match leavers(&api).set_rank(&by, id, rank, &chosen, intent).await {
                Ok(RankChange::Done { person, chosen_keys, admin_keys }) => {
                    Ok(new_role(&person, rank, chosen_keys, admin_keys))
                }
                Ok(RankChange::Undecided(person, keys)) => {
                    let is_cut = keys.len() > MAX_LISTED;
                    let keys = KeyChoices::new(keys.into_iter().take(MAX_LISTED), id, &chosen, &session.zone);
                    let question = DemotionPage {
                        layout: Layout::new(&api, Some(&session), Section::People),
                        person,
                        role: title(rank),
                        is_cut,
                        keys: KeyChoices { is_incomplete: form.asked.is_some(), ..keys },
                        form,
                    };
                    return Ok(page(StatusCode::CONFLICT, &question));
                }
                Err(error) => Err(error),
            }
        }
        "remove" => end(&api, &by, id, &chosen, Some(Removal::FromTeam), intent).await,
        "remove-everywhere" => end(&api, &by, id, &chosen, Some(Removal::Everywhere), intent).await,
        "end" => end(&api, &by, id, &chosen, None, intent).await,
        "readmit" => {
            let readmitted = api.people.let_back_in(&by, id).await;
            readmitted.map(|person| format!("{} can sign in again, and is then listed here.", person.label()))
        }
        "reset" => return Ok(reset(&api, &session, &by, member).await?),
        _ => return Err(Problem::field(ProblemKind::InvalidField, "do", "press one of the buttons")),
    };
    match done {
        Err(PeopleError::Last(rank)) => {
            let layout = Layout::new(&api, Some(&session), Section::People);
            Ok(page(StatusCode::CONFLICT, &LastPage { layout, id: id.0, is_operator: rank == Rank::Operator, form }))
        }
        Err(PeopleError::UndecidedKeys) => {
            let mut shown = PersonPage::load(&api, &session, &by, id, &chosen).await?;
            shown.keys.is_incomplete = true;
            Ok(page(StatusCode::CONFLICT, &shown))
        }
        Err(error @ PeopleError::Stale) => {
            let shown = PersonPage::load(&api, &session, &by, id, &chosen).await?;
            Ok(page(StatusCode::CONFLICT, &PersonPage { refusal: Some(sentence(&error.to_string())), ..shown }))
        }
        // Users who have demoted or removed themselves may have lost access to the list of people.
        Ok(_) if by.person == Some(id) && form.action != "end" => {
            Ok(Redirect::to(&format!("{}/ui/account", api.settings.base_path())).into_response())
        }
        done => Ok(Note::saying(done?).send_to(&api, &session, if member.is_listed { PATH } else { everybody::PATH })),
    }
}

fn new_role(person: &Person, rank: Rank, chosen_keys: usize, admin_keys: usize) -> String {
    let mut sentences = vec![format!("{} now has the role “{}”.", person.address, title(rank))];
    match chosen_keys {
        0 => {}
        1 => sentences.push("The chosen API key is ended.".to_owned()),
        _ => sentences.push(format!("The {chosen_keys} chosen API keys are ended.")),
    }
    sentences.extend(revoked(admin_keys));
    sentences.join(" ")
}

/// Revokes the chosen items, and removes the person if `removal` is set. Returns a message that says what was revoked
/// and what still works.
async fn end(
    api: &Api,
    by: &Permit<ManageTeam>,
    id: PersonId,
    chosen: &Choices,
    removal: Option<Removal>,
    intent: Intent<'_>,
) -> Result<String, PeopleError> {
    let Ended { left, count, admin_keys } = leavers(api).end(by, id, chosen, removal, intent).await?;
    let (who, more) = (left.member.person.label(), if left.is_cut { " or more" } else { "" });
    let mut sentences = if removal.is_some() { vec![format!("{who} is removed, and signed out.")] } else { Vec::new() };
    match count {
        0 if removal.is_some() => {}
        0 => sentences.push("Nothing was ended: nothing was chosen that still worked.".to_owned()),
        1 => sentences.push("The chosen item is ended.".to_owned()),
        _ => sentences.push(format!("The {count} chosen items are ended.")),
    }
    sentences.extend(revoked(admin_keys));
    let count_left = |is_kind: fn(&Access) -> bool, one: &str, many: &str| {
        let count = left.access.iter().filter(|access| is_kind(access)).count();
        (count > 0).then(|| format!("{count}{more} {}", if count == 1 { one } else { many }))
    };
    let kinds = [
        count_left(|it| matches!(it, Access::Account(_)), "account with this address", "accounts with this address"),
        count_left(|it| matches!(it, Access::Key(_)), "API key", "API keys"),
        count_left(|it| matches!(it, Access::Share(..)), "share", "shares"),
    ];
    let kinds: Vec<String> = kinds.into_iter().flatten().collect();
    if !kinds.is_empty() {
        sentences.push(format!("Not ended: {}.", kinds.join(", ")));
    }
    Ok(sentences.join(" "))
}

fn revoked(admin_keys: usize) -> Option<String> {
    match admin_keys {
        0 => None,
        1 => Some("Their API key with the scope “admin” is revoked.".to_owned()),
        _ => Some(format!("Their {admin_keys} API keys with the scope “admin” are revoked.")),
    }
}

async fn reset(api: &Api, session: &Session, by: &Permit<ManageTeam>, member: Member) -> Result<Response, PeopleError> {
    if !member.is_listed {
        return Err(PeopleError::NoPerson);
    }
    if member.person.is_from_provider() {
        return Err(PeopleError::FromProvider);
    }
    // Inviting a member of the team only resets their password, so the role `Viewer` has no effect.
    send_invitation(api, session, by, member.person.address, Rank::Member(Role::Viewer)).await
}

impl PersonPage {
    async fn load(
        api: &Api,
        session: &Session,
        by: &Permit<ManageTeam>,
        id: PersonId,
        chosen: &Choices,
    ) -> Result<Self, Problem> {
        let Footprint { member, access, is_cut } = leavers(api).footprint(by, id).await?;
        let mut rights = rights(&member.person);
        rights.retain(|(_, team)| by.is_operator() || team.as_ref().is_none_or(|team| team.id == by.caller.owner));
        let elsewhere = rights.iter().filter_map(|(_, team)| team.clone()).filter(|team| team.id != by.caller.owner);
        let keys = access.iter().filter_map(|access| if let Access::Key(key) = access { Some(key) } else { None });
        let admin_keys = keys.clone().filter(|key| ends_with(key, id)).map(|key| key.name.to_string());
        Ok(Self {
            layout: Layout::new(api, Some(session), Section::People),
            admin_keys: admin_keys.filter(|_| member.person.is_operator).collect(),
            elsewhere: elsewhere.collect(),
            rights,
            choices: choices(by, member.rank),
            member,
            keys: KeyChoices::new(keys.cloned(), id, chosen, &session.zone),
            groups: groups(api, access, chosen, &session.zone),
            is_cut,
            is_sso_only: api.people.is_sso_only(),
            refusal: None,
        })
    }
}

/// Sorts a person's accounts, invitations and shared statistics into sections. Empty sections are dropped.
fn groups(api: &Api, all: Vec<Access>, chosen: &Choices, zone: &Zone) -> Vec<Group> {
    let group = |title, help| Group { title, help, rows: Vec::new() };
    let mut groups = [
        group(
            "Accounts with the same address",
            "A ticked one is removed from all teams. What they made is listed too.",
        ),
        group("Invitations that they made", "These also end by themselves when their maker is removed."),
        group("Statistics that they shared", "The address of a ticked one stops working."),
    ];
    for access in all {
        let id = access.id();
        let (kind, name, details) = match access {
            Access::Account(person) => {
                let right = |(right, team): (&str, Option<Team>)| match team {
                    Some(team) => format!("{right} in “{}”", team.name),
                    None => right.to_owned(),
                };
                let roles: Vec<String> = rights(&person).into_iter().map(right).collect();
                let way = if person.is_from_provider() { "Uses single sign-on" } else { "Has a password" };
                (0, person.name.to_string(), format!("{way}. {}.", roles.join(", ")))
            }
            Access::Key(_) => continue,
            Access::Invitation(open) => {
                let (role, until) = (open.rank.map_or("New password", title), zone.time(open.expires_at));
                (1, open.address.to_string(), format!("{role} in “{}”, open until {until}.", open.team.name))
            }
            Access::Share(_, shown) => (2, sharing::name(api, &shown), String::new()),
        };
        groups[kind].rows.push(AccessRow { is_ticked: chosen.end.contains(&id), id, name, details });
    }
    groups.into_iter().filter(|group| !group.rows.is_empty()).collect()
}
