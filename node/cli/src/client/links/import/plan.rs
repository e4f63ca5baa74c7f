//! Prepares an import: previews the input, and checks whether the API key may restore its dates, clicks and names.

use anyhow::{Context, bail, ensure};
use stint_import::{Domains, Field, Format, Layout, Note, Options, Preview, ReadError, Reader, Remedy, preview};
use stint_model::ports::clock::{Clock as _, SystemClock};
use stint_model::values::timestamp::UnixMs;

use super::domains::Hosts;
use super::input::{Input, on_thread};
use super::request;
use super::state::State;
use crate::args::{ImportArgs, ReadingArgs};
use crate::client::Console;
use crate::client::http::ApiClient;
use crate::client::table::printable;

/// How to read an input, and what would become of it.
pub(super) struct Plan {
    pub(super) options: Options,
    /// `None` if the beginning of a stream can't be parsed on its own.
    preview: Option<Preview>,
    /// Whether the preview is of the whole input.
    is_whole: bool,
    pub(super) hosts: Hosts,
}

impl Plan {
    /// Previews a file, or the beginning of a stream of lines.
    pub(super) async fn make(
        args: &ImportArgs,
        input: &mut Input,
        client: &ApiClient,
        saved: Option<&State>,
        console: &mut Console<'_>,
    ) -> anyhow::Result<Self> {
        let mut hosts = hosts(args, client, saved, console).await?;
        let mut options = options(args, hosts.domains.clone());
        console.show_progress("reading the input");
        if args.dry_run || args.update || !input.is_whole() && !has_lines(input, &options)? {
            input.keep_whole().await.context("cannot copy the input to a temporary file")?;
        }
        let is_whole = input.is_whole();
        let mut preview = look(input, &options).await?;
        while hosts.ask(client, preview.iter().flat_map(other_hosts).collect()).await? {
            options.domains = hosts.domains.clone();
            preview = look(input, &options).await?;
        }
        let has_history = |it: &Preview| it.has_history || !is_whole && it.layout.format != Format::Text;
        if preview.as_ref().is_none_or(has_history) {
            options.may_restore = match request::may_restore(client).await {
                Err(error) if args.dry_run => {
                    console.show_progress("");
                    console.note(format_args!("warning: the API key may not be able to keep all of this: {error}"));
                    true
                }
                answer => answer?,
            };
            if !options.may_restore {
                preview = look(input, &options).await?;
            }
        }
        console.show_progress("");
        if let Some(preview) = preview.as_ref().filter(|preview| preview.rows > 0 && preview.doubts.is_empty()) {
            check_flags(args, &preview.layout)?;
        }
        Ok(Self {
            options: preview.as_ref().map_or(options, |preview| preview.options.clone()),
            preview,
            is_whole,
            hosts,
        })
    }

    /// Warns of what the import will lose. Returns its options, and how many rows will get a result.
    pub(super) fn approve(self, console: &mut Console<'_>) -> (Options, Option<u64>) {
        let Some(Preview { summary, .. }) = self.preview else { return (self.options, None) };
        for note in [Note::NewCode, Note::NoHistory].into_iter().filter(|note| summary.has(*note)) {
            console.note(format_args!("warning: {note}"));
        }
        (self.options, self.is_whole.then_some(summary.created + summary.reused + summary.refused))
    }

    /// The preview, if the user has to decide something.
    pub(super) fn in_doubt(&self) -> Option<&Preview> {
        self.preview.as_ref().filter(|preview| !preview.doubts.is_empty())
    }
}

/// Refuses the flags about codes and teams that can have no effect on this input.
pub(super) fn check_flags(args: &ImportArgs, layout: &Layout) -> anyhow::Result<()> {
    ensure!(
        !args.new_codes || layout.format == Format::Ndjson,
        "--new-codes only works with a file from `stint links export`: remove it, or ignore the column of names with \
         --column"
    );
    ensure!(
        !args.keep_teams || matches!(layout.format, Format::Ndjson | Format::Json) && layout.columns.is_empty(),
        "--keep-teams only works with a file from `stint links export`: remove it, or import with a key of the team"
    );
    let has_codes = match layout.format {
        Format::Text => false,
        Format::Csv | Format::Xlsx => {
            layout.columns.iter().any(|it| matches!(it.field, Field::Alias | Field::ShortUrl))
        }
        _ => true,
    };
    ensure!(has_codes || !args.update, "--update finds links by their names, and the input has no column of names");
    ensure!(
        has_codes || !args.keep_codes,
        "--keep-codes only works with NDJSON and tables of codes, because other input has no codes: remove it, or set \
         --format"
    );
    Ok(())
}

/// The short domains: those with which an interrupted import began, or else the server's.
async fn hosts(
    args: &ImportArgs,
    client: &ApiClient,
    saved: Option<&State>,
    console: &mut Console<'_>,
) -> anyhow::Result<Hosts> {
    if let Some(saved) = saved.filter(|_| !args.dry_run) {
        return Ok(saved.hosts.clone());
    }
    match Hosts::of_server(client, args.domain.as_deref(), args.update).await {
        Err(error) if args.dry_run && args.domain.is_none() => {
            console.note(format_args!("warning: the short domains aren't known: {error}"));
            Ok(Hosts::default())
        }
        hosts => hosts,
    }
}

/// The hosts in a preview that could be other teams' short domains, which the server doesn't list.
fn other_hosts(preview: &Preview) -> Vec<String> {
    let mut hosts: Vec<String> = preview.hosts.iter().cloned().collect();
    for doubt in &preview.doubts {
        if let Some(Remedy::Domain(host)) = &doubt.refusal.remedy {
            hosts.push(host.clone());
        }
    }
    hosts
}

fn options(args: &ImportArgs, domains: Domains) -> Options {
    let ReadingArgs { column, dates, time_zone, decimal_mark, encoding, folder, sheet, site } = &args.reading;
    Options {
        format: args.format,
        keep_codes: !args.new_codes,
        keep_teams: args.keep_teams,
        may_restore: true,
        dates: *dates,
        time_zone: time_zone.clone(),
        decimal_mark: *decimal_mark,
        encoding: *encoding,
        folder: *folder,
        columns: column.clone(),
        sheet: sheet.clone(),
        site: site.clone(),
        update: args.update,
        overwrite: args.overwrite,
        domains,
        now: Some(UnixMs::from_clock(SystemClock.unix_ms())),
        ..Options::default()
    }
}

/// Whether a stream consists of lines. Other formats can be checked only as a whole.
fn has_lines(input: &Input, options: &Options) -> anyhow::Result<bool> {
    Ok(match Reader::open(input.sample.open()?, options) {
        Ok(reader) => matches!(reader.layout().format, Format::Text | Format::Csv | Format::Ndjson),
        Err(error) => !matches!(error, ReadError::Unreadable(_)),
    })
}

async fn look(input: &Input, options: &Options) -> anyhow::Result<Option<Preview>> {
    let (sample, options) = (input.sample.clone(), options.clone());
    match on_thread(move || preview(|| sample.open(), &options)).await? {
        Err(error @ ReadError::Io(_)) if input.is_whole() => Err(error.into()),
        Err(error) if input.is_whole() => bail!("{}", printable(&error.to_string())),
        result => Ok(result.ok()),
    }
}
