//! What the names in a row of an update mean: which link they find, and which of them that link gets.
//!
//! **Invariant: only the names of [`RowMode::find_by`] choose a link.** The others can refuse the row. A name can never
//! be removed, so a link gets none that a spreadsheet may have made from one of its own.

use std::slice;

use stint_model::access::permit::{Permit, WriteLinks};
use stint_model::links::alias::Alias;
use stint_model::links::link::Link;
use stint_model::links::link::field::LinkField;
use stint_model::links::ports::link_store::Rename;
use stint_model::links::short_domain::{DomainId, NameSet};
use stint_model::links::tables::retyping::may_save_as;

use super::{LinkError, ManageLinks, RowMode, is_own};
use crate::links::create::{CreateError, CreateRequest};

impl ManageLinks {
    /// The name by which the row finds a link, and that link. The `alias` if there is none.
    pub(super) async fn find_link_of<'a>(
        &self,
        row: &CreateRequest,
        alias: &'a Alias,
        mode: &'a RowMode,
        by: &Permit<WriteLinks>,
    ) -> Result<(&'a Alias, Option<Link>), LinkError> {
        let names = mode.find_by.as_deref().unwrap_or(slice::from_ref(alias));
        for name in names {
            let Some(link) = self.find_for(row, name).await? else { continue };
            for same in &mode.same_link {
                if self.find_for(row, same).await?.is_some_and(|other| other.key != link.key) {
                    return Err(LinkError::RowOfTwoLinks(name.clone(), same.clone()));
                }
            }
            return Ok((name, Some(link)));
        }
        if !names.contains(alias) && self.find_for(row, alias).await?.is_some_and(|link| is_visible(&link, by)) {
            return Err(LinkError::RowWithoutShortUrl(alias.clone()));
        }
        match self.in_other_case(row, alias, by).await? {
            Some(other) => Err(LinkError::OtherCase { name: alias.clone(), other: self.shown_name(&other) }),
            None => Ok((alias, None)),
        }
    }

    /// The link to which a free name leads on the row's domain, because case is ignored.
    async fn in_other_case(
        &self,
        row: &CreateRequest,
        name: &Alias,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<Link>, LinkError> {
        let mut found = self.resolve.find_latest_in_any_case(row.domain, name.as_str()).await?;
        if let Some(host) = self.heir(row).filter(|_| found.is_none() && self.resolve.ignores_case())
            && let Some(link) = self.resolve.inherited_link(Some(host), name.as_str()).await?
        {
            let is_other_case = |own: &Alias| own != name && own.caseless_form() == name.caseless_form();
            found = link.alias.iter().chain(&link.naming.former_codes).any(is_other_case).then(|| (*link).clone());
        }
        Ok(found.filter(|link| is_visible(link, by)))
    }

    /// The host of the row's domain that inherits the most names from the first domain.
    fn heir(&self, row: &CreateRequest) -> Option<DomainId> {
        self.create.domains.by_id(row.domain?)?.newest_heir()
    }

    /// The link that has this name on the row's domain.
    async fn find_for(&self, row: &CreateRequest, name: &Alias) -> Result<Option<Link>, LinkError> {
        Ok(self.resolve.find_latest_on(row.domain, name.as_str()).await?.filter(|link| link.domain() == row.domain))
    }

    /// Refuses a row that describes one of the team's links under the wrong name, as when somebody has edited the short
    /// URL in a saved table. The row would copy that link, or overwrite the link `found` with it.
    pub(super) async fn check_is_of_one_link(
        &self,
        row: &CreateRequest,
        name: &Alias,
        found: Option<&Link>,
        by: &Permit<WriteLinks>,
    ) -> Result<(), LinkError> {
        let is_other = |other: &Link| is_own(other, by) && other.content.is_some();
        let refused =
            |other: &Link| Err(LinkError::RowOfOtherLink { name: name.clone(), other: self.shown_name(other) });
        // A generated code identifies a link on any domain.
        let is_of_found = |code: &Alias| {
            let is_same = |own: &Alias| own == code || may_save_as(own.as_str(), code.as_str());
            found.is_some_and(|link| link.naming.former_codes.iter().chain([&self.code(link.key)]).any(is_same))
        };
        if let Some(key) =
            drawn_code(row).filter(|code| !is_of_found(code)).and_then(|code| self.codec.key(code.as_str()))
            && let Some(other) = self.store.find(key).await?.filter(is_other)
        {
            return refused(&other);
        }
        // For a link that exists, a taken name is only left out.
        for further in all_names(row).into_iter().filter(|further| found.is_none() && *further != name) {
            let other = match self.find_for(row, further).await? {
                None => self.in_other_case(row, further, by).await?,
                exact => exact.filter(is_other),
            };
            if let Some(other) = other {
                return refused(&other);
            }
        }
        Ok(())
    }

    /// The row's names that the link lacks: those that it gets, and those that are ignored.
    pub(super) fn new_names(&self, link: &Link, row: &CreateRequest, mode: &RowMode) -> (Vec<Alias>, Vec<Alias>) {
        let (names, takes_names) = (row.names(), mode.update.unwrap_or_default().has(LinkField::OtherNames));
        let is_added = |name: &Alias| {
            takes_names
                && names.iter().skip(1).any(|further| *further == name)
                && mode.add_names.as_ref().is_none_or(|added| added.contains(name))
                && !self.is_float_copy(link, row, name)
        };
        let mut lacking: Vec<_> = all_names(row).into_iter().filter(|name| self.lacks(link, name)).collect();
        lacking.dedup();
        lacking.into_iter().cloned().partition(is_added)
    }

    fn lacks(&self, link: &Link, name: &Alias) -> bool {
        let code = self.code(link.key);
        *name != code && !Rename { to: name.clone(), code }.is_listed(link)
    }

    /// Whether a restored name is one that the link has, written as another number: pandas turns `4711` into `4711.0`.
    /// `2.0` can be a version, so other numbers and dates count only where they have replaced one of the link's names.
    fn is_float_copy(&self, link: &Link, row: &CreateRequest, name: &Alias) -> bool {
        let number = name.as_str().strip_suffix(".0").filter(|text| text.len() > 2 && text.parse::<u64>().is_ok());
        let is_replaced = |own: &Alias| may_save_as(own.as_str(), name.as_str()) && !all_names(row).contains(&own);
        !row.other_names.contains(name)
            && (number.is_some_and(|text| !self.lacks(link, &Alias::from_stored(text.to_owned())))
                || link.naming.former_codes.iter().chain([&self.code(link.key)]).any(is_replaced))
    }

    /// For a dry run of a row that finds no link: refuses it as its creation would, if one of its names is taken.
    pub(crate) async fn foresee_taken_names(
        &self,
        row: &CreateRequest,
        by: &Permit<WriteLinks>,
    ) -> Result<(), LinkError> {
        // On the first domain, `update_row` has looked for the alias already.
        for name in all_names(row).into_iter().filter(|name| row.domain.is_some() || Some(*name) != row.alias.as_ref())
        {
            let Some(other) = self.visible_link(row, name, by).await? else { continue };
            let taken = CreateError::AliasTaken(name.clone());
            return Err(if row.other_names.contains(name) {
                CreateError::OtherName(Box::new(taken)).into()
            } else if Some(name) == row.alias.as_ref() && other.domain() != row.domain {
                LinkError::InheritedName(name.clone())
            } else {
                taken.into()
            });
        }
        Ok(())
    }

    /// The link that answers to this name on a host of the row's domain, even by inheritance. Only operators see other
    /// teams' links.
    pub(super) async fn visible_link(
        &self,
        row: &CreateRequest,
        name: &Alias,
        by: &Permit<WriteLinks>,
    ) -> Result<Option<Link>, LinkError> {
        let mut found = self.find_for(row, name).await?;
        if found.is_none() {
            found = self.in_other_case(row, name, by).await?;
        }
        if let Some(host) = self.heir(row).filter(|_| found.is_none())
            && let Some(key) =
                self.resolve.key_in(NameSet { domain: Some(host), older_than: Some(host) }, name.as_str()).await?
        {
            found = self.store.find(key).await?;
        }
        Ok(found.filter(|link| is_visible(link, by)))
    }
}

/// A dry run has no rate limit, so only operators learn of other teams' links.
fn is_visible(link: &Link, by: &Permit<WriteLinks>) -> bool {
    by.is_operator() || is_own(link, by)
}

/// The generated code that the row's link must keep.
fn drawn_code(row: &CreateRequest) -> Option<&Alias> {
    row.restored.as_ref().filter(|restored| restored.former_codes.is_some())?.drawn_code.as_ref()
}

pub(super) fn all_names(row: &CreateRequest) -> Vec<&Alias> {
    row.names().into_iter().chain(drawn_code(row)).collect()
}
