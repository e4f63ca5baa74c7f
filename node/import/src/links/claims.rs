//! Remembers which row of an input has which name, and which link. If two rows disagree, the first wins.

use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasher, Hash, RandomState};
use std::num::NonZeroU32;

use serde_json::Value;
use stint_model::links::alias::Alias;
use stint_model::links::link::field::{FieldKind, LinkField};

use super::answer::Answer;
use super::row::Row;
use crate::record::Record;
use crate::refusal::{Refusal, quote};

/// The claims of the rows so far. They hold only hashes, because an input can have millions of rows.
#[derive(Default)]
pub(super) struct Claims {
    /// Keyed by the hash of domain and name.
    names: HashMap<u64, Claim>,
    /// The existing links that an update has found, by the hash of their short URL. The second value is a hash of the
    /// fields that the row changes, if any.
    links: HashMap<u64, (Claim, Option<NonZeroU32>)>,
    /// The new names of an update, if the server ignores case. Keyed like `names`, but in lower case. The values are
    /// the row's number, and hashes of its spelling and of its link's alias.
    spellings: HashMap<u64, (u64, NonZeroU32, NonZeroU32)>,
    hasher: RandomState,
}

/// A row's number, with hashes of the fields that the server compares to decide whether a request matches a link.
#[derive(Clone, Copy)]
struct Claim {
    line: u64,
    /// `None` for a deleted link.
    target: Option<NonZeroU32>,
    settings: NonZeroU32,
    /// The title, notes and tags. A label that a request omits matches any value.
    labels: [Option<NonZeroU32>; 3],
}

impl Claim {
    /// How this claim disagrees with a `later` one, as the end of a sentence.
    fn conflict(&self, later: &Self) -> Option<&'static str> {
        let has_labels = later.labels.iter().zip(self.labels).all(|(later, own)| later.is_none() || *later == own);
        match self.target {
            None => Some(", for a deleted link"),
            target if target != later.target => Some(", with another target"),
            _ => (self.settings != later.settings || !has_labels).then_some(", with other settings"),
        }
    }
}

impl Claims {
    /// Keeps a row of an update from overwriting an earlier row: if both have the same name, the first wins.
    pub(super) fn guard_earlier_rows(&mut self, row: &mut Row, unit: &str) {
        let (mut first_name_taken, mut further_name_taken) = (None, None);
        for request in row.link.iter_mut().flatten().chain(&mut row.siblings) {
            let has_target = request.keeps_target() || request.target().is_some();
            let Some(alias) = request.text("alias").filter(|_| has_target && !request.must_be_new()) else { continue };
            let is_known = self.names.contains_key(&self.hasher.hash_one((request.text("domain"), alias)));
            let conflict = self.take_names(request, request.names_in_update().collect(), row.line, unit).err();
            // A row that redirects to another row's link only adds a name to that link. Only the link's own row updates
            // the other fields, even if it comes later in the input.
            if row.pointer.is_some() || is_known && !row.shares_link {
                request.set_mode("update", vec!["other_names"]);
            }
            if is_known {
                row.is_duplicate = !row.shares_link;
                first_name_taken = first_name_taken.or(conflict);
            } else if row.pointer.is_none() {
                further_name_taken = further_name_taken.or(conflict);
            }
        }
        if let Some(cause) = first_name_taken {
            row.link = Err(Refusal { column: row.column_of("alias"), ..Refusal::new(409, "alias-taken", cause) });
        } else if let Some(cause) = further_name_taken {
            // The server refuses such a new link once the earlier row's link exists. So must a dry run.
            row.forbid_new_link(cause);
        }
    }

    /// Claims these names for the request's link, whose alias comes first. Returns false if an earlier row has the same
    /// link. The error is a conflict.
    pub(super) fn take_names(
        &mut self,
        request: &Record,
        names: Vec<&str>,
        line: u64,
        unit: &str,
    ) -> Result<bool, String> {
        let (mut names, domain) = (names.into_iter(), request.text("domain"));
        let Some(alias) = names.next() else { return Ok(true) };
        let wanted = self.describe(request, line);
        let found = *self.names.entry(self.hasher.hash_one((domain, alias))).or_insert(wanted);
        let taken =
            |name: &str, by: Claim, how: &str| format!("{unit} {} has the name {} too{how}", by.line, quote(name));
        if let Some(how) = found.conflict(&wanted)
            && found.line != line
        {
            return Err(taken(alias, found, how));
        }
        // If one name is taken, the link still gets the others.
        let mut status = Ok(found.line == line);
        for name in names {
            let owner = *self.names.entry(self.hasher.hash_one((domain, name))).or_insert(found);
            if owner.line != found.line && status.is_ok() {
                status = Err(taken(name, owner, ""));
            }
        }
        status
    }

    /// Claims a row's new names in any letter case. The error is a conflict. Links that exist can differ only in case,
    /// because they can be older than the setting.
    pub(super) fn take_spellings(&mut self, row: &Row, answers: &[Answer], unit: &str) -> Result<(), String> {
        let mut claims = Vec::new();
        for (request, answer) in row.requests().zip(answers).filter(|(_, answer)| answer.gives_names()) {
            let alias = self.short_hash(request.text("alias"));
            for name in answer.names(request).into_iter().skip(usize::from(!answer.code.is_empty())) {
                let caseless = Alias::from_stored(name.to_owned()).caseless_form();
                let key = self.hasher.hash_one((request.text("domain"), caseless));
                match self.spellings.get(&key) {
                    Some(&(line, spelling, owner)) if spelling != self.short_hash(name) && owner != alias => {
                        return Err(format!("{unit} {line} has the name {} too, in another letter case", quote(name)));
                    }
                    Some(_) => {}
                    None => claims.push((key, (row.line, self.short_hash(name), alias))),
                }
            }
        }
        self.spellings.extend(claims);
        Ok(())
    }

    /// Claims the existing links that a dry run has found for a row of an update. Only the server knows that two names
    /// belong to one link. Returns false if earlier rows make all of the row's changes. The error is a conflict.
    pub(super) fn take_links(&mut self, row: &Row, answers: &[Answer], unit: &str) -> Result<bool, String> {
        let mut claims = Vec::new();
        let mut repeats = 0;
        for (request, Answer { short_url, change, problem, .. }) in row.requests().zip(answers) {
            if short_url.is_empty() || request.only_adds_names() {
                continue;
            }
            let (link, wanted) = (self.hasher.hash_one(short_url), self.describe(request, row.line));
            let fields: Vec<_> = change.changed.iter().filter(|field| *field != "other_names").collect();
            let changes = (change.was_deleted || !fields.is_empty()).then(|| self.short_hash(&fields));
            let Some((first, first_changes)) = self.links.get(&link) else {
                claims.push((link, (wanted, changes)));
                continue;
            };
            // In an update, an empty label removes the link's label, so both rows must have the same ones.
            let conflict = first.conflict(&wanted).or_else(|| wanted.conflict(first));
            if let Some(how) = conflict
                && changes.or(*first_changes).is_some()
            {
                return Err(format!("{unit} {} is for the link `{short_url}` too, by another name{how}", first.line));
            }
            let adds_names = problem.is_some() || fields.len() < change.changed.len();
            repeats += usize::from((changes.is_none() || changes == *first_changes) && !adds_names);
        }
        self.links.extend(claims);
        Ok(repeats < answers.len())
    }

    fn describe(&self, request: &Record, line: u64) -> Claim {
        let given = |field: &str| request.get(field).filter(|value| !matches!(value, Value::Null | Value::Bool(false)));
        let settings = LinkField::of_kinds(&[FieldKind::Protection, FieldKind::Forwarding, FieldKind::Presentation]);
        let settings: Vec<_> = settings.map(|it| request.time(it.name()).ok_or_else(|| given(it.name()))).collect();
        let tags = request.get("tags").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
        let tags = Some(tags.collect::<BTreeSet<_>>()).filter(|tags| !tags.is_empty());
        let [title, notes] = ["title", "notes"].map(|field| request.text(field).map(|text| self.short_hash(text)));
        Claim {
            line,
            target: (!request.is_deleted()).then(|| self.short_hash(request.target())),
            settings: self.short_hash((settings, request.restored("password_hash"))),
            labels: [title, notes, tags.map(|tags| self.short_hash(tags))],
        }
    }

    /// 32 bits are enough, because the hash is compared with that of only one other row.
    fn short_hash(&self, value: impl Hash) -> NonZeroU32 {
        NonZeroU32::new((self.hasher.hash_one(value) >> 32) as u32).unwrap_or(NonZeroU32::MIN)
    }
}
