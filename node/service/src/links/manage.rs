//! Shows, changes and deletes links.

mod adjust;
mod bin;
mod field_set;
mod hand_over;
mod history;
mod reset;
mod row_names;
mod saved_row;
mod update_row;

use std::sync::Arc;

use stint_idgen::{Key, KeyCodec};
use stint_model::access::identity::Identity;
use stint_model::access::permit::{Permit, ReadLinks, WriteLinks};
use stint_model::access::ports::people_store::PeopleStore;
use stint_model::access::{Caller, OwnerId, Scope};
use stint_model::links::alias::Alias;
use stint_model::links::bin::KEPT_FOR;
use stint_model::links::history::Entry;
use stint_model::links::link::disabled::Disabled;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::ports::click_queue::ClicksInTransit;
use stint_model::links::ports::click_store::ClickStore;
use stint_model::links::ports::link_store::{Edit, EditRefusal, Editor, Expected, LinkChange, LinkStore};
use stint_model::links::ports::record_store::RecordStore;
use stint_model::ports::clock::Clock;
use stint_model::ports::store_error::StoreError;
use stint_model::values::label::LabelError;
use stint_model::values::timestamp::UnixMs;
use stint_tasks::batch::BatchError;

pub use self::adjust::Adjustment;
pub use self::bin::may_restore;
pub use self::field_set::FieldSet;
pub use self::hand_over::HandOverRefusal;
pub use self::history::LinkHistory;
pub use self::saved_row::SinceSaved;
pub(crate) use self::update_row::UpdatedRow;
pub use self::update_row::{RowMode, Update, UpdateDetails};
use super::create::{CreateError, CreateLinks};
use super::edits::Edits;
use super::long_reads::LongReads;
use super::resolve::ResolveLinks;
use super::short_domains::ShortDomains;
use super::targets::TargetPolicy;
use crate::access::audit::{AuditLog, ChangeError};
use crate::access::passwords::{Password, Passwords};

/// Why a link can't be shown or changed.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("no link has this code or alias")]
    Missing,
    #[error("the link was deleted")]
    Deleted,
    #[error("the link belongs to another owner")]
    Foreign,
    #[error("only an admin can disable a link for legal reasons, or enable it again")]
    Blocked,
    /// The link doesn't have the expected version. Contains the changes since then, if the sender may read them.
    #[error("the link was changed in the meantime")]
    Stale(Vec<Entry>),
    /// Every retry of an adjustment lost the race against a concurrent edit.
    #[error("others keep changing this link; try again in a moment")]
    Contended,
    /// An adjustment would give the link invalid tags, or too many.
    #[error(transparent)]
    Tags(LabelError),
    /// The link to restore is live.
    #[error("the link isn't in the bin; somebody may have restored it already")]
    NotInBin,
    /// The link is in the bin, but its owner isn't allowed to restore it.
    #[error(
        "only an operator can restore this link, because an operator has removed it or blocked it for legal reasons"
    )]
    Withheld,
    #[error("the link can't be restored, because it leads to a site that the operator has blocked")]
    TargetBlocked,
    #[error("the link can't be restored, because its target is now a short URL that leads back to it")]
    WouldLoop,
    #[error("the link would lack its password, which the file doesn't have; put it into a column `password`")]
    NoPassword,
    #[error("your team has no link with this name, or has deleted it")]
    NoLinkToUpdate,
    /// The generated code or a further name in a row of an update shows that it describes the link `other`.
    #[error(
        "the row for `{name}` has a name or the generated code of your link `{other}`, but not its short URL; an \
         update renames no link and moves none, so write that short URL, or remove the row's other names and codes"
    )]
    RowOfOtherLink { name: Alias, other: Alias },
    #[error("this domain inherits `{0}` from the first domain; to change that link, write its short URL there")]
    InheritedName(Alias),
    #[error(
        "a link has the name `{0}`, but the row lacks that link's short URL; write the short URL to change the link, \
         or remove the name to make a new one"
    )]
    RowWithoutShortUrl(Alias),
    #[error("`{0}` and `{1}` are different links; give each a row of its own")]
    RowOfTwoLinks(Alias, Alias),
    #[error("`{name}` leads to the link `{other}`, because case is ignored; to change it, write its name exactly")]
    OtherCase { name: Alias, other: Alias },
    #[error(transparent)]
    HandOver(#[from] HandOverRefusal),
    #[error("the change is invalid")]
    Refused(#[from] CreateError),
    /// The store didn't respond.
    #[error("the link store failed")]
    Store(#[from] StoreError),
    #[error("the change could not be stored")]
    Edit(#[from] BatchError),
}

impl ChangeError for LinkError {
    fn may_have_succeeded(&self) -> bool {
        matches!(self, Self::Store(error) | Self::Edit(BatchError::Store(error)) if error.may_have_succeeded())
    }
}

/// A request to change a link.
#[derive(Clone, Debug)]
pub struct ChangeRequest {
    /// The changes that need no preparation, unlike new names and a new password.
    pub change: LinkChange,
    /// The new name.
    pub alias: Option<Alias>,
    /// Additional names to give the link.
    pub other_names: Vec<Alias>,
    /// The new password.
    pub password: Option<Password>,
    /// The versions that the link may have.
    pub expected: Expected,
}

/// Manages existing links.
#[derive(Clone, Debug)]
pub struct ManageLinks {
    /// Checks new targets and reserves new names, in the same way as for new links.
    pub create: Arc<CreateLinks>,
    pub edits: Arc<Edits>,
    pub store: Arc<dyn LinkStore>,
    pub resolve: Arc<ResolveLinks>,
    pub codec: Arc<KeyCodec>,
    pub targets: Arc<TargetPolicy>,
    pub domains: Arc<ShortDomains>,
    pub passwords: Passwords,
    pub clock: Arc<dyn Clock>,
    /// Records the changes that only an admin can make.
    pub audit: AuditLog,
    /// The history of links, and the bin.
    pub records: Arc<dyn RecordStore>,
    pub clicks: Arc<dyn ClickStore>,
    pub clicks_in_transit: Arc<dyn ClicksInTransit>,
    /// The teams to which links can be handed.
    pub teams: Arc<dyn PeopleStore>,
    /// Limits concurrent listings of the bin, fairly among owners.
    pub reads: Arc<LongReads>,
}

impl ChangeRequest {
    /// A link's content with nothing but the values of this request.
    fn content(&self) -> LinkContent {
        let mut content = LinkContent::blank().clone();
        let password_hash = self.password.as_ref().map(|_| Some(String::new()));
        LinkChange { password_hash, ..self.change.clone() }.apply(&mut content);
        content
    }

    /// The names of the fields that this request sets. Their values stay out of the audit log, which can't be erased.
    fn fields(&self) -> Vec<&'static str> {
        // A new password is also in `change`.
        let Self { change, alias, other_names, password: _, expected: _ } = self;
        alias.iter().map(|_| "alias").chain(other_names.first().map(|_| "other_names")).chain(change.fields()).collect()
    }
}

impl ManageLinks {
    /// Reads the link with this code or alias from the store.
    pub async fn get(&self, name: &str, by: &Permit<ReadLinks>) -> Result<Link, LinkError> {
        self.get_live(name, by.caller).await
    }

    async fn get_live(&self, name: &str, caller: Caller) -> Result<Link, LinkError> {
        Some(self.get_any(name, caller).await?).filter(|link| link.content.is_some()).ok_or(LinkError::Deleted)
    }

    /// Reads a link that the caller may access, even if it was deleted.
    async fn get_any(&self, name: &str, caller: Caller) -> Result<Link, LinkError> {
        let link = self.resolve.find_latest(name).await?.ok_or(LinkError::Missing)?;
        if !caller.may_touch(link.owner) {
            return Err(LinkError::Foreign);
        }
        Ok(link)
    }

    /// Changes the link with this code or alias. When this returns, the change is durable and visible on this node.
    /// Other nodes follow within a second. A sender who may not read links gets back only the values that it has sent.
    ///
    /// # Errors
    /// [`LinkError`]. Nothing was changed, unless the store failed.
    pub async fn update(&self, name: &str, request: ChangeRequest, by: &Permit<WriteLinks>) -> Result<Link, LinkError> {
        let sent = (!by.caller.scopes.allow(Scope::LinksRead)).then(|| request.content());
        let link = self.change(name, request, by).await?;
        Ok(if sent.is_some() { link.showing_only(sent) } else { link })
    }

    async fn change(&self, name: &str, request: ChangeRequest, by: &Identity) -> Result<Link, LinkError> {
        let details = format!("{name}: {}", request.fields().join(", "));
        let ChangeRequest { mut change, alias, other_names, password, expected } = request;
        let link = self.get_live(name, by.caller).await?;
        let content = link.content.clone().ok_or(LinkError::Deleted)?;
        let needs_admin = change.needs_admin(&content);
        change.by_admin = by.caller.scopes.allow(Scope::Admin);
        if needs_admin && !change.by_admin {
            return Err(LinkError::Blocked);
        }
        let changed = self.check_change(&change, content)?;
        CreateError::check_social_preview(link.owner, &changed)?;
        let action = match change.disabled.as_ref().map(|new| new.as_ref().map(Disabled::is_legal)) {
            Some(Some(true)) => "link.block",
            Some(Some(false)) => "link.disable",
            Some(None) => "link.enable",
            None => "link.change",
        };
        let changing = async {
            if let Some(password) = password {
                change.password_hash =
                    Some(Some(self.passwords.hash(by.caller.owner.into(), password).await.map_err(CreateError::from)?));
            }
            if alias.is_none() && other_names.is_empty() {
                return self.edit(&link, Edit::Change(change), expected, by).await;
            }
            match self.create.name(self.editor(&link, &expected, by), &link, alias, &other_names, change).await {
                Err(CreateError::Stale) => Err(self.stale(&link, &expected, by).await),
                named => named?.map(Arc::unwrap_or_clone).ok_or(LinkError::Deleted),
            }
        };
        let changing = Box::pin(changing);
        if needs_admin || is_audited(&link, by) {
            self.audit.record(by, action, details, changing).await
        } else {
            changing.await
        }
    }

    /// Returns the content after the change.
    fn check_change(&self, change: &LinkChange, mut content: LinkContent) -> Result<LinkContent, LinkError> {
        let rules = change.rules.as_deref().unwrap_or_default();
        let expired_url = change.expired_url.as_ref().and_then(Option::as_ref);
        self.create.check_targets(change.url.as_ref(), rules, expired_url, false)?;
        change.clone().apply(&mut content);
        let may_have_ended = content.options.expired_url.is_some();
        if let Some(expiry) = change.expires_at.flatten().filter(|expiry| *expiry <= self.now() && !may_have_ended) {
            return Err(CreateError::ExpiryPassed(expiry).into());
        }
        CreateError::check_period(content.options.valid_from, content.expires_at)?;
        Ok(content)
    }

    /// Erases the link with this code or alias, also if it is in the bin. No other link ever gets its names. If its owner
    /// deletes it, the owner can reclaim it for 30 days, unless an admin deletes it too.
    ///
    /// # Errors
    /// [`LinkError`]. Nothing was deleted.
    pub async fn delete(&self, name: &str, expected: Expected, by: &Permit<WriteLinks>) -> Result<(), LinkError> {
        self.remove(name, expected, by, "link.delete", |reclaim_until| Edit::Delete { reclaim_until }).await
    }

    /// Deletes a link or moves it to the bin. `edit` builds the edit from the owner's deadline for reclaiming the link.
    async fn remove(
        &self,
        name: &str,
        expected: Expected,
        by: &Identity,
        action: &str,
        edit: fn(Option<UnixMs>) -> Edit,
    ) -> Result<(), LinkError> {
        let link = self.get_any(name, by.caller).await?;
        // A team can't undo an operator's deletion, even if the operator has switched into the team for it.
        let reclaim_until = (!is_audited(&link, by)).then(|| self.create.retention.stamp().plus(KEPT_FOR));
        let removing = Box::pin(async { self.edit(&link, edit(reclaim_until), expected, by).await.map(drop) });
        if is_audited(&link, by) {
            self.audit.record(by, action, name.to_owned(), removing).await
        } else {
            removing.await
        }
    }

    async fn edit(&self, link: &Link, edit: Edit, expected: Expected, by: &Identity) -> Result<Link, LinkError> {
        match self.edits.make(self.editor(link, &expected, by), link, edit).await? {
            Ok(edited) => Ok(Arc::unwrap_or_clone(edited)),
            Err(EditRefusal::Stale) => Err(self.stale(link, &expected, by).await),
            Err(EditRefusal::OtherOwner) => Err(CreateError::HandedOver.into()),
            Err(_) => Err(LinkError::Deleted),
        }
    }

    fn now(&self) -> UnixMs {
        UnixMs::from_clock(self.clock.unix_ms())
    }

    fn code(&self, key: Key) -> Alias {
        Alias::from_stored(self.codec.code(key).as_str().to_owned())
    }

    /// The sender as the editor of a link for which its rights were checked.
    fn editor(&self, link: &Link, expected: &Expected, by: &Identity) -> Editor {
        Editor {
            actor: Some(by.into()),
            now: self.create.retention.stamp(),
            owner: link.owner,
            expected: expected.clone(),
        }
    }
}

/// Whether the sender can change this link only as an operator, even if they have switched to its team.
fn is_audited(link: &Link, by: &Identity) -> bool {
    by.is_guest || !is_own(link, by)
}

fn is_own(link: &Link, by: &Identity) -> bool {
    link.owner == by.caller.owner && link.owner != OwnerId::ANONYMOUS
}
