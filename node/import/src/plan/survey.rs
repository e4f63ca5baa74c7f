//! Collects what the rows of an input show about its columns.

use std::borrow::Cow;
use std::sync::Arc;

use indexmap::IndexMap;

use super::cells::is_any;
use super::columns::{Column, Mapping, Names};
use super::doubts::{Doubt, Today, short_host};
use super::extra_names::ExtraNames;
use super::headings::protection;
use super::misfits::Misfit;
use super::products::Product;
use super::stray_headings::StrayHeadings;
use super::targets::{IsOwn, Targets, adds_campaign};
use crate::field::{Field, has_part, plain};
use crate::refusal::Refusal;

/// How many distinct columns are tracked. In JSON, each object can have different fields.
const MAX_COLUMNS: usize = 500;
/// How many different cells of a column are shown, and how many characters of each.
const SAMPLES: usize = 3;
const SAMPLE_LENGTH: usize = 40;
/// What is shown in place of a possible secret.
const HIDDEN: &str = "(hidden)";

/// A column in the plan of an import.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedColumn {
    /// The heading, or the column's number if it has no heading.
    pub name: String,
    /// The position in its row, counted from 1.
    pub number: usize,
    pub field: Field,
    /// The column's first distinct cells, truncated. Possible secrets are masked.
    pub samples: Vec<String>,
}

impl PlannedColumn {
    /// Whether one of these choices is for this column, by its heading or its number.
    pub fn is_among(&self, choices: &[(String, Field)]) -> bool {
        choices.iter().any(|(chosen, _)| *chosen == self.name || chosen.parse() == Ok(self.number))
    }
}

#[derive(Debug)]
pub(crate) struct Survey {
    is_update: bool,
    today: Today,
    targets: Targets,
    stray_headings: StrayHeadings,
    /// The first [`Mapping::rivalry`].
    rivalry: Option<Refusal>,
    pub(crate) extra_names: ExtraNames,
    pub(crate) product: Option<Product>,
    columns: IndexMap<(String, u8), Seen>,
    /// The columns of the last row, and where each is in `columns`.
    current: Option<(Arc<Mapping>, Vec<Option<usize>>)>,
}

#[derive(Debug)]
struct Seen {
    /// The index of the column in the first row that had it.
    at: usize,
    field: Field,
    samples: Vec<String>,
    is_secret: bool,
    doubt: Doubt,
    misfit: Option<Misfit>,
}

impl Seen {
    fn new(at: usize, column: &Column, is_decided: bool, misfit: Option<Misfit>) -> Self {
        let is_secret = matches!(column.field, Field::Password | Field::SecretKey)
            || protection(&column.name).is_some_and(|(_, fields)| fields.contains(&Field::Password))
            || has_part(&plain(&column.name), "token apikey");
        Self {
            at,
            field: column.field,
            samples: Vec::new(),
            is_secret,
            doubt: Doubt::new(&column.name, is_decided),
            misfit,
        }
    }

    fn sample(&mut self, cell: &str) {
        if self.samples.len() == SAMPLES {
            return;
        }
        let sample: Cow<'_, str> = match cell.char_indices().nth(SAMPLE_LENGTH) {
            _ if self.is_secret => HIDDEN.into(),
            Some((end, _)) => format!("{}…", &cell[..end]).into(),
            None => cell.into(),
        };
        if self.samples.iter().all(|known| *known != sample) {
            self.samples.push(sample.into_owned());
        }
    }
}

impl Survey {
    pub(crate) fn new(is_update: bool, today: Today) -> Self {
        Self {
            is_update,
            today,
            targets: Targets::default(),
            stray_headings: StrayHeadings::default(),
            rivalry: None,
            extra_names: ExtraNames::default(),
            product: None,
            columns: IndexMap::new(),
            current: None,
        }
    }

    /// All columns so far, except empty ones without a name.
    pub(crate) fn columns(&self) -> Vec<PlannedColumn> {
        let shown =
            self.columns.iter().filter(|((name, _), seen)| !seen.samples.is_empty() || name.parse::<u32>().is_err());
        shown
            .map(|((name, _), seen)| PlannedColumn {
                name: name.clone(),
                number: seen.at + 1,
                field: seen.field,
                samples: if self.stray_headings.is_secret(seen.at) && !seen.samples.is_empty() {
                    vec![HIDDEN.to_owned()]
                } else {
                    seen.samples.clone()
                },
            })
            .collect()
    }

    /// For each column whose use is in doubt, the first row that shows why.
    pub(crate) fn doubts(&self) -> Vec<(u64, Refusal)> {
        let verdict = |name: &String, seen: &Seen| {
            let misfit =
                seen.misfit.as_ref().filter(|_| self.extra_names.dropped().all(|(dropped, _)| dropped != *name));
            seen.doubt.verdict(name).or_else(|| misfit?.verdict(name, seen.field))
        };
        let of_targets = self.targets.verdict(self.is_update);
        let is_asked = |name: &String| of_targets.as_ref().is_some_and(|(_, it)| it.column.as_ref() == Some(name));
        let mut strays = Vec::new();
        if let Some((mapping, _)) = &self.current {
            strays = self.stray_headings.verdicts(mapping);
            strays.retain(|(at, ..)| !is_asked(&mapping.columns[*at].name));
        }
        // A column gets one question. Otherwise, passwords that look like codes could be suggested as names.
        let has_stray = |seen: &Seen| strays.iter().any(|(at, ..)| *at == seen.at);
        let others = self.columns.iter().filter(|((name, _), seen)| !is_asked(name) && !has_stray(seen));
        let first = of_targets.iter().cloned().chain(self.rivalry.clone().map(|refusal| (1, refusal)));
        let of_strays = strays.iter().map(|(_, line, refusal)| (*line, refusal.clone()));
        first.chain(of_strays).chain(others.filter_map(|((name, _), seen)| verdict(name, seen))).collect()
    }

    /// Looks for headings of protection in a row that is no link.
    pub(crate) fn collect_headings(&mut self, line: u64, mapping: &Mapping, cells: &[Cow<'_, str>]) {
        self.stray_headings.collect(line, mapping, cells);
    }

    /// Checks whether a link's row has values under the [collected](Self::collect_headings) headings.
    pub(crate) fn examine_below_headings(&mut self, cells: &[Cow<'_, str>]) {
        self.stray_headings.examine(cells, &self.today);
    }

    /// Sets the mapping for the following rows, and starts tracking its new columns.
    pub(crate) fn use_columns(&mut self, mapping: &Arc<Mapping>) {
        if self.current.as_ref().is_some_and(|(current, _)| Arc::ptr_eq(current, mapping)) {
            return;
        }
        self.product = self.product.or(mapping.product);
        self.rivalry = self.rivalry.take().or_else(|| mapping.rivalry(self.is_update));
        let place = |(at, (column, is_decided)): (usize, (&Column, &bool))| {
            let Column { name, field, is_chosen, .. } = column;
            let key = (name.clone(), *field as u8);
            if self.columns.len() < MAX_COLUMNS && !self.columns.contains_key(&key) {
                let misfit = if *is_chosen { None } else { Misfit::watch(column, mapping) };
                let seen = Seen::new(at, column, *is_decided, misfit);
                self.columns.insert(key.clone(), seen);
            }
            self.columns.get_index_of(&key)
        };
        let places = mapping.columns.iter().zip(&mapping.is_decided).enumerate().map(place).collect();
        self.current = Some((Arc::clone(mapping), places));
    }

    /// Adds a row's cells to the samples and checks of their columns. `names` has the link's names,
    /// unless they are refused.
    pub(crate) fn examine(
        &mut self,
        line: u64,
        mapping: &Mapping,
        cells: &[Cow<'_, str>],
        names: Option<&Names>,
        is_own: IsOwn<'_>,
        is_other_link: &dyn Fn(&str) -> bool,
    ) {
        self.extra_names.examine(mapping, cells, self.is_update, is_own);
        self.targets.examine(line, mapping, cells, is_own);
        let is_vague =
            |at: &usize| is_any(&mapping.columns[*at].name, &["url", "link"]) && !mapping.columns[*at].is_chosen;
        let target = mapping.find(Field::Url).filter(is_vague).and_then(|at| cells.get(at));
        let host = target.zip(names).and_then(|(target, names)| short_host(target.trim(), names));
        let target = mapping.find(Field::Url).and_then(|at| cells.get(at)).map_or("", |target| target.trim());
        let places = self.current.iter().flat_map(|(_, places)| places);
        for ((place, is_decided), cell) in
            places.zip(&mapping.is_decided).zip(cells).filter(|(_, cell)| !cell.trim().is_empty())
        {
            let Some(place) = place else { continue };
            let seen = &mut self.columns[*place];
            seen.sample(cell.trim());
            if let Some(misfit) = &mut seen.misfit {
                misfit.examine(line, cell.trim(), target);
            }
            // The target without its campaign is no short URL.
            if let Some(names) = names
                && (seen.field != Field::Ignore || !adds_campaign(target, cell.trim()))
            {
                if self.is_update && !is_decided && cell.contains('/') && is_other_link(cell.trim()) {
                    seen.doubt.note_own_url(line, cell.trim());
                }
                seen.doubt.compare(line, cell.trim(), host);
                seen.doubt.examine(line, cell.trim(), names, &self.today);
            }
        }
    }
}
