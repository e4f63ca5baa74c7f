//! Follows the rows that point at other rows to their ends, and decides what becomes of each.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use serde_json::Value;
use stint_model::links::link::field::{FieldKind, LinkField};
use stint_model::links::link::max_former_codes;
use stint_model::links::target_url::around_query;

use super::search::{Budget, Pointer, Search};
use super::{Chains, Link, Verdict};
use crate::hint::Hint;
use crate::links::campaign::overridden;
use crate::links::options::Options;
use crate::links::reader::Reader;
use crate::record::Record;
use crate::refusal::{ReadError, Refusal};

/// Where a chain of redirects ends.
#[derive(Clone)]
enum End {
    Link(Arc<Link>),
    Circle,
    /// The chain leads to a row that is missing, deleted or refused.
    Nowhere,
}

/// Follows each chain of redirects to its end, and caches the results.
struct Resolver<'a> {
    pointers: &'a BTreeMap<u64, Pointer>,
    may_add_names: bool,
    site: Option<&'a str>,
    budget: Budget,
    ends: HashMap<u64, End>,
    /// How many names were added to each link, by row number.
    added: HashMap<u64, usize>,
    chains: Chains,
}

/// Whether the row `own` would lose clicks, a title, tags or similar data if it only became a name of the `other` link.
fn has_more(own: &Record, other: &Record) -> bool {
    let differs = |field: &str| {
        own.get(field).is_some_and(|value| {
            Some(value) != other.get(field) && value.as_array().is_none_or(|list| !list.is_empty())
        })
    };
    own.restored("clicks").is_some_and(|clicks| clicks != 0)
        || LinkField::of_kinds(&[FieldKind::Label, FieldKind::Presentation]).map(LinkField::name).any(differs)
}

fn is_protected(link: &Record) -> bool {
    let is_set = |value: &Value| !value.is_null() && value.as_array().is_none_or(|list| !list.is_empty());
    let protection = LinkField::of_kinds(&[FieldKind::Protection]).filter_map(|field| link.get(field.name()));
    protection.chain(link.restored("password_hash")).any(is_set)
}

/// Finds and resolves the rows that point at other rows. Reads the input from `open` up to twice.
pub(crate) fn find_chains(
    search: &Search,
    open: impl Fn() -> Result<Reader, ReadError>,
    options: &Options,
) -> Result<Chains, ReadError> {
    let mut budget = Budget::new(options);
    let pointers = search.pointers(open, &options.domains, &mut budget)?;
    let mut resolver = Resolver {
        pointers: &pointers,
        may_add_names: options.may_restore,
        site: options.site.as_ref().map(|site| site.as_str().trim_end_matches('/')),
        budget,
        ends: HashMap::new(),
        added: HashMap::new(),
        chains: Chains::default(),
    };
    for pointer in pointers.values() {
        resolver.follow(pointer);
    }
    Ok(resolver.chains)
}

impl Resolver<'_> {
    fn follow(&mut self, start: &Pointer) {
        let (pointers, mut path, mut passed) = (self.pointers, Vec::new(), HashSet::new());
        let mut at = start;
        let mut end = loop {
            if let Some(end) = self.ends.get(&at.own.line) {
                break end.clone();
            }
            if !passed.insert(at.own.line) {
                break End::Circle;
            }
            path.push(at);
            let Some(to) = at.to.as_ref().filter(|to| !to.request.is_deleted()) else { break End::Nowhere };
            match pointers.get(&to.line) {
                Some(next) => at = next,
                None => break End::Link(Arc::clone(to)),
            }
        };
        for pointer in path.into_iter().rev() {
            // A row with names on several domains becomes one link per domain, all with the same target. Use the link
            // on the domain that this row redirects to.
            if let (End::Link(link), Some(to)) = (&mut end, &pointer.to)
                && link.line == to.line
                && link.request.text("domain") != to.request.text("domain")
            {
                *link = to.with_target(link.request.text("url").unwrap_or_default());
            }
            end = self.decide(pointer, end);
            self.ends.insert(pointer.own.line, end.clone());
        }
    }

    /// Decides how to import a row whose redirect chain ends at `end`: as a name of the final link, as its own link, or
    /// not at all. Returns the end of the chain for rows that redirect to this row.
    fn decide(&mut self, pointer: &Pointer, end: End) -> End {
        let (number, url) = (pointer.own.line, pointer.own.request.text("url").unwrap_or_default());
        let is_circle = matches!(end, End::Circle);
        let (problem, cause) = match end {
            End::Link(link) if self.add_names(pointer, &link) => {
                let first = self.chains.first_rows.entry(link.line).or_insert(link.line);
                *first = number.min(*first);
                self.chains.verdicts.insert(number, Verdict::NameOf(Arc::clone(&link)));
                return End::Link(link);
            }
            End::Link(link) if !is_protected(&link.request) => {
                let (_, query, fragment) = around_query(url);
                let mut target = overridden(link.request.text("url").unwrap_or_default(), query);
                // A browser keeps the fragment, unless the next URL has one.
                target.push_str(if target.contains('#') { "" } else { fragment });
                if !self.budget.take(2 * target.len() + pointer.own.size) {
                    return End::Nowhere;
                }
                let own = pointer.own.with_target(&target);
                self.chains.verdicts.insert(number, Verdict::Target(target));
                return End::Link(own);
            }
            End::Circle => ("link-loop", "the row leads into a circle of short URLs, and never to a final target"),
            // The target is a URL of the shortener that exported the file. Stint accepts it, so the row
            // stays unchanged.
            _ if !pointer.is_internal => return End::Link(Arc::clone(&pointer.own)),
            End::Link(_) => (
                "link-loop",
                "the row can't be a further name of the link at which it points, and a link of its own would lack \
                 that link's protection; give it the final target",
            ),
            End::Nowhere if pointer.to.is_some() => ("link-loop", "the row at which it points is deleted or refused"),
            End::Nowhere if url.starts_with('/') => return self.place_on_site(&pointer.own, url),
            // No row has this short URL, but the server may have it, so the server decides.
            End::Nowhere => return End::Nowhere,
        };
        self.chains.verdicts.insert(number, Verdict::Refused(Refusal::new(422, problem, cause)));
        if is_circle { End::Circle } else { End::Nowhere }
    }

    /// Prepends `--site` to a target that is a bare path and no row's short URL. Without `--site`, refuses the row.
    fn place_on_site(&mut self, own: &Link, path: &str) -> End {
        let Some(site) = self.site else {
            let cause =
                Hint::ChooseSite.after("the target is only a path, and no row gives it a link; write the whole URL");
            self.chains.verdicts.insert(own.line, Verdict::Refused(Refusal::new(422, "invalid-url", cause)));
            return End::Nowhere;
        };
        let target = format!("{site}{path}");
        if !self.budget.take(2 * target.len()) {
            return End::Nowhere;
        }
        self.chains.verdicts.insert(own.line, Verdict::OnSite(target.clone()));
        End::Link(own.with_target(&target))
    }

    /// Returns whether the row's names can become additional names of `link`, and if so counts them against its limit.
    fn add_names(&mut self, pointer: &Pointer, link: &Link) -> bool {
        let (own, other) = (&pointer.own.request, &link.request);
        let (added, names) = (self.added.entry(link.line).or_default(), own.link_names().count());
        let fits = self.may_add_names
            && names > 0
            && !(own.must_be_new() || other.must_be_new())
            && (is_protected(other) || !has_more(own, other))
            && (own.get("forward_path") != Some(&Value::Bool(true))
                || own.get("forward_path") == other.get("forward_path"))
            && other.link_names().count().saturating_sub(1) + *added + names <= max_former_codes(false)
            && !pointer.has_siblings
            && !is_protected(own)
            && !own.text("url").is_some_and(|url| url.contains(['?', '#']))
            && own.text("domain") == other.text("domain")
            && own.restored("team") == other.restored("team")
            && other.get("alias").is_some()
            && other.get("reuse") != Some(&Value::Bool(false));
        *added += if fits { names } else { 0 };
        fits
    }
}
