//! `stint links export`: writes every link as a JSON object on its own line, with everything that an import needs to
//! restore it.

use std::io::Write;

use anyhow::Context;

use super::Pages;
use crate::args::{ExportArgs, StdioPath};
use crate::client::atomic_file::AtomicFile;
use crate::client::http::PATIENT;
use crate::client::record::Record;
use crate::client::{Connection, Console};

pub(crate) async fn run(args: &ExportArgs, connection: &Connection, console: &mut Console<'_>) -> anyhow::Result<()> {
    let all =
        [("limit", "1000"), ("password_hashes", "true"), ("details", "true"), ("owner", "all"), ("deleted", "true")]
            .map(|(name, value)| (name, value.to_owned()));
    let parameters = all.into_iter().chain(args.domain.clone().map(|host| ("domain", host))).collect();
    let mut pages = Pages { client: connection.client(PATIENT)?, parameters, cursor: None };
    let mut whose = "";
    // Request the first page before creating the file, so that a wrong key or address changes nothing.
    let mut links = match pages.next().await {
        Err(error) if error.status() == Some(403) => {
            whose = " (only those of the key's owner, because the key lacks the scope `admin`)";
            pages.parameters.retain(|(name, _)| !matches!(*name, "owner" | "deleted"));
            pages.next().await?
        }
        result => result?,
    };
    let mut file = match &args.output {
        StdioPath::Stdio => None,
        StdioPath::File(path) => {
            Some(AtomicFile::create(path).with_context(|| format!("cannot create {}", path.display()))?)
        }
    };
    let (mut live, mut deleted) = (0, 0);
    loop {
        let writer: &mut dyn Write = match &mut file {
            Some(file) => &mut file.writer,
            None => &mut *console.stdout,
        };
        write_lines(writer, &links).context("cannot write the output")?;
        let gone = links.iter().filter(|link| link.get("deleted").is_some()).count();
        (live, deleted) = (live + links.len() - gone, deleted + gone);
        if pages.cursor.is_none() {
            break;
        }
        links = pages.next().await?;
    }
    file.map_or(Ok(()), AtomicFile::commit).context("cannot write the output")?;
    let and = if deleted == 0 { String::new() } else { format!(" and {deleted} deleted ones") };
    console.note(format_args!("exported {live} links{and}{whose}"));
    Ok(())
}

fn write_lines(writer: &mut dyn Write, links: &[Record]) -> std::io::Result<()> {
    // Buffer the lines, because stdout flushes after each one.
    let mut text = Vec::new();
    for link in links {
        writeln!(text, "{link}")?;
    }
    writer.write_all(&text)?;
    writer.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_one_line_with_its_fields_in_the_original_order() {
        let links: Vec<Record> =
            serde_json::from_str(r#"[{"code":"b","url":"http://a/\n"},{"code":"a","url":"http://b/"}]"#).unwrap();
        let mut written = Vec::new();
        write_lines(&mut written, &links).unwrap();
        let expected = "{\"code\":\"b\",\"url\":\"http://a/\\n\"}\n{\"code\":\"a\",\"url\":\"http://b/\"}\n";
        assert_eq!(String::from_utf8(written).unwrap(), expected);
    }
}
