//! A row from "Save as CSV" changes only the cells that were edited since it was saved.

use stint_model::links::alias::Alias;
use stint_model::links::link::field::LinkField;
use stint_model::links::link::{Link, LinkContent};
use stint_model::links::tables::saved_cells::SavedCells;

use super::{FieldSet, ManageLinks, RowMode};
use crate::links::create::CreateRequest;

/// The fields of a row's update, by whether their cells were edited.
pub(super) struct SavedRow<'a> {
    cells: &'a SavedCells,
    pub(super) edited: FieldSet,
    unedited: FieldSet,
    /// The edited cells that don't count, because their fields were changed since, too. They aren't in `edited`.
    outdated: FieldSet,
}

/// How a row has met the changes that were made since it was saved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SinceSaved {
    /// The fields that keep their newer value, because their cells weren't edited.
    pub unedited: FieldSet,
    /// The fields whose newer value an edited cell has replaced.
    pub overwritten: FieldSet,
    /// The fields that keep their newer value, or stay deleted, although their cells were edited.
    pub contested: FieldSet,
    /// The link was deleted, and the row doesn't bring it back.
    pub stays_deleted: bool,
}

impl ManageLinks {
    /// `None` unless the row was saved for this link, which may have been renamed since.
    pub(super) fn saved_row<'a>(
        &self,
        link: &Link,
        found_by: &Alias,
        row: &CreateRequest,
        mode: &'a RowMode,
    ) -> Option<SavedRow<'a>> {
        let (cells, wanted) = mode.saved_cells.as_ref().zip(row.content.as_ref())?;
        let code = self.code(link.key);
        let mut names = [found_by, &code].into_iter().chain(&link.alias).chain(&link.naming.former_codes);
        if !names.any(|name| cells.is_for(link.domain(), name.as_str())) {
            return None;
        }
        let is_edited = |field| match field {
            // A table has no passwords, unless somebody has typed them in.
            LinkField::Password => true,
            LinkField::OtherNames => !self.new_names(link, row, mode).0.is_empty(),
            field => !cells.is_unchanged(field, wanted),
        };
        let all = mode.update.unwrap_or_default();
        let edited = all.filter(is_edited);
        let outdated = match &link.content {
            Some(stored) if mode.keeps_newer => edited.filter(|field| is_newer(cells, field, stored)),
            _ => FieldSet::default(),
        };
        Some(SavedRow {
            cells,
            edited: edited.filter(|field| !outdated.has(field)),
            unedited: all.filter(|field| !edited.has(field)),
            outdated,
        })
    }
}

impl SavedRow<'_> {
    pub(super) fn had_password(&self) -> bool {
        self.cells.had_password()
    }

    /// `old` is the link's content before the row has `changed` it, and `wanted` is the row's.
    pub(super) fn compare(&self, old: &LinkContent, wanted: &LinkContent, changed: FieldSet) -> SinceSaved {
        let is_newer = |field| is_newer(self.cells, field, old);
        // A link that already has the value of an edited cell is no conflict.
        let contested = self.outdated.difference(old, wanted).fields().filter_map(LinkField::named).collect();
        SinceSaved {
            unedited: self.unedited.filter(is_newer),
            overwritten: changed.filter(is_newer),
            contested,
            stays_deleted: false,
        }
    }
}

/// Whether the link's field has changed since its row was saved.
fn is_newer(cells: &SavedCells, field: LinkField, stored: &LinkContent) -> bool {
    field != LinkField::OtherNames && !cells.is_unchanged(field, stored)
}
