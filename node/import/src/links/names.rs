//! Finds all names of a link in its row: codes, aliases and the paths of short URLs.

use std::borrow::Cow;

use stint_model::links::alias::{Alias, AliasError, compose};
use stint_model::links::hosts::is_shortener;

use super::domains::{Domains, Found, Placed, Source};
use super::notes::Note;
use super::options::{Folder, Options};
use crate::address::{decode, host_and_path, host_in};
use crate::field::{Field, plain};
use crate::plan::DATE_MARK;
use crate::plan::cells::{is_placeholder, list};
use crate::plan::columns::{Column, Mapping};
use crate::plan::products::Product;
use crate::refusal::{Refusal, Remedy, quote};

/// Reads link names, and remembers whether all short URLs had the same folder, such as `go` in `example.com/go/sale`.
#[derive(Debug, Default)]
pub(super) struct NameReader {
    folder: Option<String>,
    short_urls: u64,
    folders_differ: bool,
}

/// A short URL in a cell.
struct ShortUrl<'a> {
    text: &'a str,
    host: Option<String>,
    path: Cow<'a, str>,
    /// The name that the URL has on this server. `None` if it leads elsewhere.
    own_name: Option<String>,
}

impl<'a> ShortUrl<'a> {
    /// `None` if the text is a bare name.
    fn read(text: &'a str, field: Field, domains: &Domains) -> Option<Self> {
        let (authority, path) = host_and_path(text);
        if !(field == Field::ShortUrl
            || text.contains("://")
            || authority.is_some_and(is_shortener) && !path.is_empty())
        {
            return None;
        }
        let (host, path) = (authority.and_then(host_in), decode(path));
        let own_name = match &host {
            Some(host) => domains.own_name(host, &path),
            None => authority.is_none().then_some(&*path),
        };
        Some(Self { text, own_name: own_name.map(str::to_owned), host, path })
    }
}

impl NameReader {
    /// Whether there were several short URLs, and all had the same folder (path prefix), such as `go/`.
    pub(super) fn have_one_folder(&self) -> bool {
        let has_folder = self.folder.as_ref().is_some_and(|folder| !folder.is_empty());
        has_folder && self.short_urls > 1 && !self.folders_differ
    }

    /// Reads the names of a row. It is refused if one of them can't be kept.
    pub(super) fn read(
        &mut self,
        mapping: &Mapping,
        cells: &[Cow<'_, str>],
        options: &Options,
        notes: &mut Vec<Note>,
    ) -> Result<Placed, Refusal> {
        let (mut names, mut printed) = (Vec::<Found>::new(), Vec::new());
        for &at in &mapping.names {
            let (column, cell) = (&mapping.columns[at], cells.get(at).map_or("", |cell| cell.trim()));
            // The reader of workbooks takes numbers for dates if the format "General" has its Japanese or Chinese name.
            if mapping.product != Some(Product::Stint) && cells.get(at).is_some_and(|cell| cell.ends_with(DATE_MARK)) {
                let cause = format!(
                    "the name is read as the date {cell}, which may not be what you typed; format the column as text, or \
                     save the sheet as CSV"
                );
                return Err(Refusal::invalid(cause).in_column(&column.name));
            }
            // Stint puts a quote before a name such as `-sale`.
            let cell = cell.trim_prefix('\'');
            let is_list = matches!(column.field, Field::ShortUrl | Field::FormerCodes);
            // In a shortener's export every link has a name, so `null` is a real name there.
            let is_exact = mapping.product.is_some() && cell.starts_with(char::is_alphabetic) && !cell.contains('/');
            if is_placeholder(cell) && (is_list || !is_exact) {
                notes.push(Note::Placeholder);
                continue;
            }
            let has_several = is_list && cell.contains([',', '|', ';', ' ', '\n', '[']) && !cell.contains('?');
            let several = if has_several { list(cell, &[',', '|', ';', '\n']) } else { Vec::new() };
            let one = Some(cell).filter(|cell| !has_several && !cell.is_empty());
            for text in several.iter().map(String::as_str).chain(one) {
                let url = ShortUrl::read(text, column.field, &options.domains);
                let found = match &url {
                    Some(url) => self.names_in(url, mapping, &names, options, notes),
                    None => bare_names(text, column.field, mapping.product, options, notes),
                };
                let host = url.as_ref().and_then(|url| url.host.clone());
                if let Some((host, url)) = host.as_ref().zip(url.as_ref()) {
                    printed.push((host.clone(), url.path.to_string()));
                    if url.own_name.is_none() && options.domains.has(host) {
                        notes.push(Note::OutsideBase);
                    }
                }
                let mut source = source(column, url.as_ref(), mapping);
                let whole = if options.folder.is_none() { url.and_then(|url| url.own_name) } else { None };
                for name in found.map_err(|refusal| refusal.in_column(&column.name))? {
                    if !names.iter().any(|it| it.name == name && it.host == host && it.source == source) {
                        let with_folder = whole.clone().filter(|whole| *whole != name);
                        names.push(Found { column: at, name, host: host.clone(), source, with_folder });
                    }
                    // A second name from one text is only a guess.
                    source = source.max(Source::Beside);
                }
            }
        }
        put_in_order(&mut names, mapping, options);
        add_secret_key(mapping, cells, &mut names, notes)?;
        place(names, printed, mapping, cells, options, notes)
    }

    fn names_in(
        &mut self,
        url: &ShortUrl<'_>,
        mapping: &Mapping,
        known: &[Found],
        options: &Options,
        notes: &mut Vec<Note>,
    ) -> Result<Vec<String>, Refusal> {
        let same: Vec<String> =
            known.iter().map(|known| &known.name).filter(|name| ends_with_name(&url.path, name)).cloned().collect();
        let (product, is_saved_table) = (mapping.product, mapping.product == Some(Product::Stint));
        // In an update, in Stint's own table and beside a slug, a short URL of this server means its whole path. Only
        // another shortener's export shows which part of the path was that shortener's folder.
        let is_folder_known = mapping.may_have_folder && (product == Some(Product::Yourls) || !same.is_empty());
        let is_beside_slug = options.may_restore && !same.is_empty() && check_on(None, &url.path).is_ok();
        let is_exact =
            (options.update || is_saved_table || is_beside_slug) && options.folder.is_none() && !is_folder_known;
        if let Some(name) = url.own_name.as_deref().filter(|name| is_exact && !name.is_empty()) {
            return Ok(vec![check(name)?]);
        }
        let may_drop =
            !options.update || options.folder.map_or(is_folder_known || is_saved_table, |it| it == Folder::Drop);
        if may_drop && !same.is_empty() && url.host.as_deref().is_none_or(|host| !is_shortener(host)) {
            return Ok(same);
        }
        let path = url.own_name.as_deref().unwrap_or(&url.path);
        if path.is_empty() {
            return Err(front_page(url.text));
        }
        let (folder, last) = path.rsplit_once('/').unwrap_or(("", path));
        let choice = options.folder.unwrap_or_else(|| match product {
            // The folder can be the path of another deployment, or a part of a name that somebody has typed.
            Some(Product::Stint) if options.update => Folder::Both,
            _ if options.has_one_folder => Folder::Both,
            // Keep only the last path segment. YOURLS has no slashes in names, and Stint's export has names with
            // slashes in the column `code`.
            Some(Product::Stint | Product::Yourls) if may_drop => Folder::Drop,
            Some(Product::Dub) => Folder::Keep,
            _ => {
                self.short_urls += 1;
                self.folders_differ |= self.folder.get_or_insert_with(|| folder.to_owned()) != folder;
                Folder::Keep
            }
        });
        match choice {
            Folder::Both if !folder.is_empty() => {
                notes.push(Note::BothFolders);
                let mut both: Vec<_> =
                    [check(last)?].into_iter().chain(check_on(None, path).and_then(|()| check(path)).ok()).collect();
                // An update overwrites the link with the first name, and the name without the folder is only a guess.
                if options.update {
                    both.reverse();
                }
                Ok(both)
            }
            Folder::Keep | Folder::Both => Ok(vec![check(path)?]),
            Folder::Drop => Ok(vec![check(last)?]),
        }
    }
}

/// Gives a row's names their domains, and checks them there. `printed` is for [`Placed::printed`].
fn place(
    names: Vec<Found>,
    printed: Vec<(String, String)>,
    mapping: &Mapping,
    cells: &[Cow<'_, str>],
    options: &Options,
    notes: &mut Vec<Note>,
) -> Result<Placed, Refusal> {
    let stated = stated_host(mapping, cells, options)?;
    // In an update, the names are on the domain of the short URL, even if somebody has edited the cell `domain`.
    let is_decided = options.update && names.first().is_some_and(|first| first.source == Source::OwnUrl);
    let placed = options.domains.place(stated.as_deref().filter(|_| !is_decided), names)?;
    notes.extend(stated.filter(|host| options.domains.is_ignored(host, &placed)).map(|_| Note::DomainIgnored));
    for (at, name) in placed.groups.iter().filter(|group| group.domain.is_none()).flat_map(|group| &group.names) {
        check_on(None, name).map_err(|refusal| refusal.in_column(&mapping.columns[*at].name))?;
    }
    let second = placed.groups.iter().find_map(|group| group.names.get(1));
    if let Some((at, name)) = second
        && !options.may_restore
    {
        let column = &mapping.columns[*at].name;
        let remedy = if notes.contains(&Note::BothFolders) { Remedy::Folder } else { Remedy::Key(column.clone()) };
        let cause = format!("without an API key that may restore links, the second name {} would be lost", quote(name));
        return Err(Refusal::new(403, "forbidden", cause).in_column(column).with(remedy));
    }
    Ok(Placed { printed, ..placed })
}

fn source(column: &Column, url: Option<&ShortUrl<'_>>, mapping: &Mapping) -> Source {
    match (column.field, url) {
        (Field::ShortUrl, Some(ShortUrl { host: Some(_), own_name: Some(_), .. })) => Source::OwnUrl,
        (Field::ShortUrl, Some(ShortUrl { host: Some(_), .. })) => Source::OtherUrl,
        (Field::ShortUrl, _) => Source::Path,
        (Field::Alias, _) if column.is_vague && mapping.has_clear_names => Source::Beside,
        // On another domain, such a URL would find a second link.
        (Field::Alias, Some(_)) if mapping.find(Field::ShortUrl).is_some() => Source::Beside,
        (Field::FormerCodes, _) => Source::FurtherNames,
        (Field::DrawnCode, _) => Source::DrawnCode,
        _ => Source::Alias,
    }
}

/// The names for a text that is no URL.
fn bare_names(
    text: &str,
    field: Field,
    product: Option<Product>,
    options: &Options,
    notes: &mut Vec<Note>,
) -> Result<Vec<String>, Refusal> {
    let name = decode(text.trim_matches('/'));
    if name.is_empty() {
        return Err(front_page(text));
    }
    // pandas writes the numbers of a column with gaps as `4711.0`. But `2.0` can be a version.
    let is_number = |text: &&str| {
        text.parse::<u64>().is_ok()
            && product != Some(Product::Stint)
            && !(options.update && field == Field::FormerCodes)
    };
    if let Some(number) = name.strip_suffix(".0").filter(is_number)
        && (number.len() > 2 || options.may_restore)
    {
        notes.push(Note::WholeNumber);
        return Ok(if number.len() <= 2 { vec![check(&name)?, check(number)?] } else { vec![check(number)?] });
    }
    Ok(vec![check(&name)?])
}

fn front_page(text: &str) -> Refusal {
    let cause = format!("{} is the shortener's front page, and has no name that a link can have", quote(text));
    Refusal::new(422, "invalid-alias", cause)
}

fn ends_with_name(path: &str, name: &str) -> bool {
    path.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
}

/// Moves the name that says which link is meant to the front, where it becomes the alias.
fn put_in_order(names: &mut Vec<Found>, mapping: &Mapping, options: &Options) {
    if options.update {
        names.sort_by_key(|name| name.source);
    } else if mapping.product == Some(Product::Stint) {
        names.sort_by_key(|name| name.source != Source::OwnUrl);
    }
    // On the first domain, a name that can be a generated code is the link's code anyway.
    if let [Found { name, host: Some(host), .. }, .., last] = &names[..]
        && (last.source, &last.name) == (Source::DrawnCode, name)
        && !options.domains.open.contains(host)
    {
        names.pop();
    }
}

/// Polr's secret links work only as `name/secret`.
fn add_secret_key(
    mapping: &Mapping,
    cells: &[Cow<'_, str>],
    names: &mut [Found],
    notes: &mut Vec<Note>,
) -> Result<(), Refusal> {
    let Some(at) = mapping.find(Field::SecretKey) else { return Ok(()) };
    let secret = cells.get(at).map(|cell| cell.trim()).filter(|cell| !cell.is_empty() && !is_placeholder(cell));
    let Some(secret) = secret else { return Ok(()) };
    for Found { name, .. } in names {
        *name = check(&format!("{name}/{secret}")).map_err(|refusal| refusal.in_column(&mapping.columns[at].name))?;
        notes.push(Note::SecretKey);
    }
    Ok(())
}

/// The host in the row's column `domain`. In a CSV export from Stint, it must be a short domain of this server.
fn stated_host(mapping: &Mapping, cells: &[Cow<'_, str>], options: &Options) -> Result<Option<String>, Refusal> {
    let Some(at) = mapping.find(Field::Domain) else { return Ok(None) };
    // Shlink's tables can have `DEFAULT` for its first domain.
    let cell = cells.get(at).map(|cell| cell.trim()).filter(|cell| !is_placeholder(cell) && *cell != "DEFAULT");
    let column = &mapping.columns[at].name;
    let host = match cell.filter(|cell| is_id(cell) && plain(column) == "domainid") {
        Some(id) => Some(options.related.host(id).ok_or_else(|| unknown_domain(id, column))?),
        None => cell.and_then(host_in),
    };
    if let Some(host) = host.as_ref()
        && mapping.product == Some(Product::Stint)
    {
        options.domains.require(host).map_err(|refusal| refusal.in_column(column))?;
    }
    Ok(host)
}

/// Whether a cell is a domain's ID instead of a host. pandas writes the numbers of a column with gaps as `1.0`.
fn is_id(cell: &str) -> bool {
    !cell.is_empty() && !cell.trim_end_matches(".0").contains('.')
}

fn unknown_domain(id: &str, column: &str) -> Refusal {
    let cause = format!(
        "the link is on the domain {}, whose host the file doesn't have; dump the table `domains` too, or write the \
         hosts into this column",
        quote(id)
    );
    Refusal::invalid(cause).in_column(column).with(Remedy::Drop(column.to_owned()))
}

/// Checks a name whose domain isn't known yet.
fn check(name: &str) -> Result<String, Refusal> {
    match name.parse::<Alias>() {
        Ok(_) | Err(AliasError::Reserved) => Ok(compose(name).into_owned()),
        Err(error) => Err(Refusal::of_name(name, error)),
    }
}

/// Checks a name. Only the server knows which names are reserved on a further domain.
pub(super) fn check_on(domain: Option<&str>, name: &str) -> Result<(), Refusal> {
    match name.parse::<Alias>() {
        Err(AliasError::Reserved) if domain.is_some() => Ok(()),
        parsed => parsed.map(drop).map_err(|error| Refusal::of_name(name, error)),
    }
}
