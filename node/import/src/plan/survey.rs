//! Collects what the rows of an input show about its columns.

use std::borrow::Cow;
use std::sync::Arc;

use indexmap::IndexMap;

use super::cells::is_any;
use super::columns::{Column, Mapping, Names};
use super::doubts::{Doubt, Today, short_host};
use super::products::Product;
use super::seconds::Seconds;
use crate::field::{Field, chosen};
use crate::refusal::Refusal;

/// How many different columns are remembered. Each object of JSON can have others.
const MAX_COLUMNS: usize = 500;

#[derive(Debug)]
pub(crate) struct Survey {
    choices: Vec<(String, Field)>,
    today: Today,
    pub(crate) seconds: Seconds,
    pub(crate) product: Option<Product>,
    columns: IndexMap<(String, u8), Seen>,
    /// The columns of the last row, and where each is in `columns`.
    current: Option<(Arc<Mapping>, Vec<Option<usize>>)>,
}

#[derive(Debug)]
struct Seen {
    field: Field,
    is_filled: bool,
    doubt: Doubt,
}

impl Survey {
    pub(crate) fn new(choices: &[(String, Field)], today: Today) -> Self {
        Self {
            choices: choices.to_vec(),
            today,
            seconds: Seconds::default(),
            product: None,
            columns: IndexMap::new(),
            current: None,
        }
    }

    /// All columns so far, except empty ones without a name.
    pub(crate) fn columns(&self) -> Vec<Column> {
        let shown = self.columns.iter().filter(|((name, _), seen)| seen.is_filled || name.parse::<u32>().is_err());
        shown.map(|((name, _), seen)| Column { name: name.clone(), field: seen.field }).collect()
    }

    /// The first row that would lose a name or protection in a column that isn't imported.
    pub(crate) fn doubt(&self) -> Option<(u64, Refusal)> {
        self.columns.iter().find_map(|((name, _), seen)| seen.doubt.verdict(name))
    }

    /// Makes these the columns of the next rows.
    pub(crate) fn use_columns(&mut self, mapping: &Arc<Mapping>) {
        if self.current.as_ref().is_some_and(|(current, _)| Arc::ptr_eq(current, mapping)) {
            return;
        }
        self.product = self.product.or(mapping.product);
        let place = |(Column { name, field }, is_decided): (&Column, &bool)| {
            let key = (name.clone(), *field as u8);
            if self.columns.len() < MAX_COLUMNS && !self.columns.contains_key(&key) {
                let seen = Seen { field: *field, is_filled: false, doubt: Doubt::new(name, *is_decided) };
                self.columns.insert(key.clone(), seen);
            }
            self.columns.get_index_of(&key)
        };
        self.current =
            Some((Arc::clone(mapping), mapping.columns.iter().zip(&mapping.is_decided).map(place).collect()));
    }

    /// Looks at a row. `names` has the names of its link, unless they are refused.
    pub(crate) fn examine(&mut self, line: u64, mapping: &Mapping, cells: &[Cow<'_, str>], names: Option<&Names>) {
        self.seconds.examine(mapping, cells, &self.choices);
        let is_vague = |at: &usize| {
            let heading = &mapping.columns[*at].name;
            is_any(heading, &["url", "link"]) && chosen(&self.choices, heading).is_none()
        };
        let target = mapping.find(Field::Url).filter(is_vague).and_then(|at| cells.get(at));
        let host = target.zip(names).and_then(|(target, names)| short_host(target.trim(), names));
        let places = self.current.iter().flat_map(|(_, places)| places);
        for (place, cell) in places.zip(cells).filter(|(_, cell)| !cell.trim().is_empty()) {
            let Some(place) = place else { continue };
            let seen = &mut self.columns[*place];
            seen.is_filled = true;
            if let Some(names) = names {
                seen.doubt.compare(line, cell.trim(), host);
                seen.doubt.examine(line, cell.trim(), names, &self.today);
            }
        }
    }
}
