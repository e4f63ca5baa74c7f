//! Lines whose cells are separated by spaces: the `_redirects` files of Netlify and Cloudflare Pages, and lists with a
//! name beside each URL.

use std::collections::HashMap;
use std::sync::Arc;

use stint_model::links::alias::is_well_formed;

use super::header::{Header, column_names};
use super::settings::Settings;
use crate::address::is_one_url;
use crate::field::Field;
use crate::refusal::{Refusal, quote};

const REDIRECTS: [&str; 5] = ["301", "302", "303", "307", "308"];
/// How many rules with `:splat` are remembered, and the longest of them in bytes. Cloudflare allows 100 of 1,000 bytes.
const MAX_SPLATS: usize = 10_000;
const MAX_SPLAT_BYTES: usize = 2048;

/// The parser for space-separated lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Spaced {
    pub(super) is_redirects: bool,
    pub(super) header: Arc<Header>,
    /// The target of each name that has a rule `/name/*`.
    pub(super) splats: HashMap<String, String>,
    /// For each name in `splats`: the number and the target of the first line with that name.
    first_lines: HashMap<String, (u64, String)>,
}

/// Whether the line is one of a `_redirects` file, such as `/old https://example.com/new 301`.
pub(super) fn is_redirect(line: &str) -> bool {
    let is_status = |word: &str| word.trim_end_matches('!').parse::<u16>().is_ok_and(|it| (200..500).contains(&it));
    let is_place = |word: &str| word.starts_with('/') && !word.starts_with("//") || is_one_url(word);
    match before_comment(line)[..] {
        [from, ..] if !is_place(from) || from.ends_with([',', ';', '|']) => false,
        [from, to] => from.starts_with('/') && is_place(to),
        [_, to, status, ..] => is_place(to) && is_status(status) || to.contains('=') && is_place(status),
        _ => false,
    }
}

/// Splits `NAME URL` or `URL NAME` into the name and the URL. `None` if the line has a tab, since it is then CSV.
pub(super) fn pair(line: &str) -> Option<(&str, &str)> {
    if line.contains('\t') {
        return None;
    }
    let (first, second) = line.trim().split_once(' ')?;
    let (name, url) = if is_one_url(first) { (second.trim_start(), first) } else { (first, second.trim_start()) };
    (is_one_url(url) && is_well_formed(name) && name.contains(char::is_alphabetic)).then_some((name, url))
}

/// Whether the word after a URL may be the link's name, as in `https://example.com/a sale`. If the URL has a query or
/// the word has a dot, the word is more likely the rest of a URL with a space.
pub(super) fn may_have_name(line: &str) -> bool {
    pair(line).is_some_and(|(name, url)| line.trim().starts_with(url) && !url.contains('?') && !name.contains('.'))
}

impl Spaced {
    pub(super) fn new(is_redirects: bool, settings: &Settings) -> Self {
        let names: &[&str] = if is_redirects { &["source", "target", "forward_path"] } else { &["alias", "url"] };
        let implied: &[Field] = if is_redirects { &[Field::ForwardQuery] } else { &[] };
        Self {
            is_redirects,
            header: Arc::new(Header { names: column_names(names), choices: settings.columns.clone(), implied }),
            splats: settings.related.splats.clone(),
            first_lines: HashMap::new(),
        }
    }

    /// Splits a line into name, target and `forward_path`. Also returns whether a wildcard is dropped: the line
    /// `/old/* https://example.com/` becomes a link that only matches `/old`.
    pub(super) fn read<'a>(&mut self, number: u64, line: &'a str) -> Result<([&'a str; 3], bool), Refusal> {
        if !self.is_redirects {
            return Ok((named(line)?, false));
        }
        let (cells @ [source, url, forwards], loses_wildcard) = redirect(line)?;
        let (name, target) = (source.trim_matches('/'), url.trim_end_matches('/'));
        if !forwards.is_empty() && self.splats.len() < MAX_SPLATS && line.len() <= MAX_SPLAT_BYTES {
            self.splats.entry(name.to_owned()).or_insert_with(|| target.to_owned());
        }
        // `/guide` and `/guide/*` are one link.
        let Some(of_splat) = self.splats.get(name) else { return Ok((cells, loses_wildcard)) };
        let (first, of_first) = self.first_lines.entry(name.to_owned()).or_insert_with(|| (number, target.to_owned()));
        if of_first != target {
            let cause = format!("`/{name}` and `/{name}/*` are one link, and line {first} gives it another target");
            return Err(Refusal::new(409, "alias-taken", cause));
        }
        Ok(if of_splat == target { ([source, target, "yes"], false) } else { (cells, loses_wildcard) })
    }
}

fn named(line: &str) -> Result<[&str; 3], Refusal> {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        [url] => Ok(["", url, ""]),
        [url, name] if is_one_url(url) => Ok([name, url, ""]),
        [name, url] => Ok([name, url, ""]),
        _ => Err(Refusal::invalid("the line has more than a name and a URL; write a space in a URL as %20")),
    }
}

/// Parses a `_redirects` line into the cells name, target and `forward_path`, and whether a wildcard is lost.
fn redirect(line: &str) -> Result<([&str; 3], bool), Refusal> {
    let words = before_comment(line);
    let (from, to) = match words[..] {
        [from, to] => (from, to),
        [from, to, status] if REDIRECTS.contains(&status.trim_end_matches('!')) => (from, to),
        [_, _, status] if status.starts_with(char::is_numeric) => {
            return Err(Refusal::invalid(format!("the status {} is no redirect", quote(status))));
        }
        [] | [_] => return Err(Refusal::new(422, "invalid-url", "the line needs a path and a target")),
        _ => {
            let cause = "the rule has conditions, which a link would lose; make it by hand, with rules of its own";
            return Err(Refusal::invalid(cause));
        }
    };
    match from {
        "/" => return Err(no_name("the front page", "home_url")),
        "/*" => return Err(no_name("all other paths", "unknown_url")),
        _ if from.contains('?') => {
            let cause = "a name can't have a query, so the link would redirect the page with any other query too";
            return Err(Refusal::new(422, "invalid-alias", cause));
        }
        _ => {}
    }
    let (folder, target) = (from.strip_suffix("/*"), to.strip_suffix("/:splat"));
    let cells = match (folder, target) {
        (Some(name), Some(target)) => [name, target, "yes"],
        (Some(name), None) => [name, to, ""],
        (None, _) => [from, to, ""],
    };
    if cells[0].contains('*') || cells[0].contains("/:") || cells[1].contains(":splat") {
        let cause = "the rule has a placeholder; a link can only pass on a path, as from `/name/*` to `…/:splat`";
        return Err(Refusal::invalid(cause));
    }
    Ok((cells, folder.is_some() && target.is_none()))
}

fn no_name(paths: &str, setting: &str) -> Refusal {
    Refusal::new(
        422,
        "invalid-alias",
        format!("a rule for {paths} is no link; make its target the domain's `{setting}`"),
    )
}

fn before_comment(line: &str) -> Vec<&str> {
    line.split_whitespace().take_while(|word| !word.starts_with('#')).collect()
}

/// The web server whose configuration a line with a URL belongs to. Such lines only resemble `_redirects`.
pub(super) fn web_server(line: &str) -> Option<&'static str> {
    let words = before_comment(line);
    let has_url = words.iter().skip(1).any(|word| is_one_url(word.trim_start_matches(['"', '\''])));
    match &*words.first()?.to_ascii_lowercase() {
        _ if !has_url => None,
        "redirect" | "redirectmatch" | "redirectpermanent" | "rewriterule" if words.len() > 2 => Some("Apache"),
        "redir" if words.len() > 2 => Some("Caddy"),
        _ => {
            let before_url = line.split("://").next()?;
            (!before_url.contains(';') && words.iter().rfind(|word| **word != "}")?.ends_with(';')).then_some("nginx")
        }
    }
}
