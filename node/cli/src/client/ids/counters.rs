//! `stint namespaces counters`: decrypts scrambled IDs to their counters (1, 2, 3, …). It also finds the floor: the
//! counter at which the namespace can safely continue after a restore.
//!
//! A floor that is too low repeats IDs. So none is printed for an empty input, or if a line can't be understood.

use std::io::IsTerminal as _;

use anyhow::{Context as _, bail, ensure};
use serde::Deserialize;
use serde_json::json;
use tokio::io::AsyncReadExt as _;

use super::issue::write_lines;
use crate::args::CountersArgs;
use crate::client::Console;
use crate::client::http::{ApiClient, Call};
use crate::client::table::printable;

/// How many IDs one request has. They take at most 40 kB, far below the default limit of a body.
const PER_REQUEST: usize = 2_000;
/// The longest line, in bytes.
const MAX_LINE: usize = 1_024;
/// How many bytes are read at once.
const CHUNK: usize = 64 << 10;

#[derive(Debug, Deserialize)]
struct Namespace {
    kind: Option<String>,
    floor: u64,
}

#[derive(Debug, Deserialize)]
struct Counters {
    counters: Vec<u64>,
    floor: u64,
}

/// A streaming parser for text with one ID on each line.
struct IdLines {
    decoder: encoding_rs::Decoder,
    /// The incomplete last line of the bytes read so far.
    rest: String,
    /// How many lines were read.
    number: u64,
    /// Whether a non-empty line was read. Only the first non-empty line can be a heading.
    has_begun: bool,
}

pub(super) async fn run(args: &CountersArgs, client: &ApiClient, console: &mut Console<'_>) -> anyhow::Result<()> {
    let name = &args.name;
    let namespace: Namespace = client.json(&Call::get(format!("/api/v1/namespaces/{name}"))).await?;
    ensure!(namespace.kind.as_deref() == Some("scrambled"), "`{name}` isn't a scrambled namespace");
    let above = if args.ids.is_empty() {
        convert_input(args, client, console).await?
    } else {
        convert(&args.ids, args, client, console).await?
    };
    let Some(above) = above else { bail!("the input has no IDs") };
    // The server refuses to resume a namespace below its stored floor (the first counter that no node has received).
    let floor = above.max(namespace.floor);
    if args.only_floor {
        return console.print(floor);
    }
    console.note(format_args!("if these are all IDs in use, the floor to resume with after a restore is {floor}"));
    Ok(())
}

/// Reads IDs from standard input, and passes them to [`convert`] in batches. Returns their highest counter plus 1.
async fn convert_input(
    args: &CountersArgs,
    client: &ApiClient,
    console: &mut Console<'_>,
) -> anyhow::Result<Option<u64>> {
    if std::io::stdin().is_terminal() {
        console.note("enter one ID on each line, and end with Ctrl-D");
    }
    let (mut input, mut chunk) = (tokio::io::stdin(), vec![0; CHUNK]);
    let (mut lines, mut ids, mut floor) = (IdLines::new(), Vec::new(), None);
    loop {
        let length = input.read(&mut chunk).await.context("cannot read stdin")?;
        ids.extend(lines.read(&chunk[..length])?);
        if length == 0 || ids.len() >= PER_REQUEST {
            floor = convert(&ids, args, client, console).await?.max(floor);
            ids.clear();
        }
        if length == 0 {
            return Ok(floor);
        }
    }
}

/// Prints the counters of the IDs, and returns the number after the highest one. `None` if there are no IDs.
async fn convert(
    ids: &[u64],
    args: &CountersArgs,
    client: &ApiClient,
    console: &mut Console<'_>,
) -> anyhow::Result<Option<u64>> {
    let (path, mut floor) = (format!("/api/v1/namespaces/{}/counters", args.name), None);
    for ids in ids.chunks(PER_REQUEST) {
        let answer: Counters = client.json(&Call::repeatable_post(&path, &json!({ "ids": ids }))).await?;
        ensure!(answer.counters.len() == ids.len(), "the server didn't answer with one counter for each ID");
        floor = Some(answer.floor).max(floor);
        if !args.only_floor {
            write_lines(&mut *console.stdout, &answer.counters).context("cannot write the output")?;
        }
    }
    Ok(floor)
}

impl IdLines {
    fn new() -> Self {
        // This decoder honours a byte order mark: PowerShell saves output as UTF-16.
        Self { decoder: encoding_rs::UTF_8.new_decoder(), rest: String::new(), number: 0, has_begun: false }
    }

    /// Parses the next bytes, and returns the IDs of the completed lines. An empty slice ends the input.
    fn read(&mut self, bytes: &[u8]) -> anyhow::Result<Vec<u64>> {
        let mut text = std::mem::take(&mut self.rest);
        text.reserve(self.decoder.max_utf8_buffer_length(bytes.len()).context("the input is too large")?);
        let _ = self.decoder.decode_to_string(bytes, &mut text, bytes.is_empty());
        let mut ids = Vec::new();
        for line in text.split_inclusive('\n') {
            ensure!(line.len() <= MAX_LINE, "line {} has more than {MAX_LINE} bytes", self.number + 1);
            if line.ends_with('\n') || bytes.is_empty() {
                ids.extend(self.id_of(line)?);
            } else {
                self.rest.push_str(line);
            }
        }
        Ok(ids)
    }

    fn id_of(&mut self, line: &str) -> anyhow::Result<Option<u64>> {
        self.number += 1;
        // Files that were joined have a byte order mark in the middle.
        let cell = line.trim_matches(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '\u{feff}'));
        if cell.is_empty() {
            return Ok(None);
        }
        let is_first = !std::mem::replace(&mut self.has_begun, true);
        if (is_first && !cell.contains(|c: char| c.is_ascii_digit())) || is_frame_of_psql(cell) {
            return Ok(None);
        }
        let id = cell.parse::<u64>().ok().with_context(|| {
            let shown: String = printable(cell).chars().take(40).collect();
            format!("line {}: `{shown}` isn't an ID; give one column, with whole numbers", self.number)
        })?;
        Ok(Some(id))
    }
}

/// Whether the line is psql's decoration: the `-----` below the heading, or the final `(2 rows)`.
pub(super) fn is_frame_of_psql(line: &str) -> bool {
    let count =
        line.strip_prefix('(').and_then(|rest| rest.strip_suffix(" rows)").or_else(|| rest.strip_suffix(" row)")));
    line.bytes().all(|byte| matches!(byte, b'-' | b'+' | b' '))
        || count.is_some_and(|count| count.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids_in(bytes: &[u8], piece: usize) -> anyhow::Result<Vec<u64>> {
        let (mut lines, mut ids) = (IdLines::new(), Vec::new());
        for piece in bytes.chunks(piece) {
            ids.extend(lines.read(piece)?);
        }
        ids.extend(lines.read(&[])?);
        Ok(ids)
    }

    #[test]
    fn the_output_of_psql_and_of_spreadsheets_is_read_wherever_it_is_cut() {
        let utf16 = "\u{feff}482913\r\n730114\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
        for text in [
            "482913\n730114".as_bytes(),
            "   id   \n--------\n 482913\n 730114\n(2 rows)\n\n".as_bytes(),
            "\u{feff}\"Order number\"\r\n\"482913\"\r\n\r\n\"\"\r\n\"730114\"\r\n".as_bytes(),
            "\u{feff}482913\n\u{feff}730114\n".as_bytes(),
            utf16.as_slice(),
        ] {
            for piece in 1..=text.len() {
                assert_eq!(ids_in(text, piece).unwrap(), [482_913, 730_114], "{text:?} in pieces of {piece}");
            }
        }
    }

    #[test]
    fn a_line_that_may_hide_an_id_is_refused() {
        for (text, reason) in [
            ("4.82913E+11\n730114\n", "line 1: `4.82913E+11` isn't an ID"),
            ("id,name\n482913,Ada\n", "line 2: `482913,Ada` isn't an ID"),
            ("482913\n\nERROR: the connection was lost\n", "line 3: "),
            ("482913\r730114\r", "line 1: `482913?730114` isn't an ID"),
            ("7".repeat(5_000).as_str(), "line 1 has more than 1024 bytes"),
        ] {
            let error = ids_in(text.as_bytes(), 100).unwrap_err().to_string();
            assert!(error.starts_with(reason), "{error}");
        }
    }
}
