//! Keeps the errors of a bulk request's rows until they are sent, in a limited amount of memory.

use std::collections::HashMap;
use std::sync::Arc;

use crate::http::error::{Problem, ProblemKind};

/// The memory budget for the detailed errors of one bulk request, in bytes. It is enough for about 10,000 errors.
const DETAILED: usize = 4 << 20;
/// The bytes that an error takes besides its texts.
const OVERHEAD: usize = 256;

/// The errors of one bulk request, deduplicated.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    known: HashMap<(ProblemKind, Option<String>, String), Arc<Problem>>,
    bytes: usize,
}

impl Refusals {
    /// Interns an error. Once the memory budget is spent, a new error's detail is replaced by a general explanation.
    pub(super) fn keep(&mut self, problem: Problem) -> Arc<Problem> {
        let (kind, field) = (problem.kind(), problem.invalid_field().map(str::to_owned));
        let exact = (kind, field.clone(), problem.detail().to_owned());
        if self.bytes < DETAILED || self.known.contains_key(&exact) {
            return self.insert(exact, || problem);
        }
        // Field names need a budget too, because each row can have a different unknown field.
        let field = field.filter(|field| {
            self.bytes < DETAILED + DETAILED / 8 || self.known.contains_key(&(kind, Some(field.clone()), String::new()))
        });
        self.insert((kind, field.clone(), String::new()), || {
            let detail =
                format!("{} Too many rows failed to say more; send this one alone.", kind.explanation().trim());
            field.map_or_else(|| Problem::new(kind, &detail), |field| Problem::field(kind, field, &detail))
        })
    }

    fn insert(&mut self, key: (ProblemKind, Option<String>, String), new: impl FnOnce() -> Problem) -> Arc<Problem> {
        let kept = self.known.entry(key).or_insert_with(|| {
            let problem = new();
            self.bytes += OVERHEAD + 2 * (problem.detail().len() + problem.invalid_field().map_or(0, str::len));
            Arc::new(problem)
        });
        Arc::clone(kept)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_different_errors_keeps_its_kinds_in_limited_memory() {
        let mut refusals = Refusals::default();
        let taken = |row| Problem::field(ProblemKind::AliasTaken, "alias", format!("`name-{row}` is taken"));
        let kept: Vec<_> = (0..20_000).map(|row| refusals.keep(taken(row))).collect();
        assert_eq!(kept[9_999].detail(), "`name-9999` is taken");
        assert_eq!((kept[19_999].kind(), kept[19_999].invalid_field()), (ProblemKind::AliasTaken, Some("alias")));
        assert!(kept[19_999].detail().ends_with("send this one alone."));
        for row in 0..20_000 {
            let unknown = Problem::field(ProblemKind::InvalidField, format!("field-{row}"), "it is unknown");
            assert_eq!(refusals.keep(unknown).kind(), ProblemKind::InvalidField);
        }
        assert!(refusals.bytes < DETAILED + DETAILED / 4, "{} bytes", refusals.bytes);
        assert_eq!(refusals.keep(taken(7)).detail(), "`name-7` is taken");
    }
}
