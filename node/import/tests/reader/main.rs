//! The reader of imports, without a server: which create requests a file becomes, or why it doesn't.

#![expect(clippy::unwrap_used, reason = "a test that panics is a test that fails")]

mod cells;
mod chains;
mod databases;
mod domains;
mod files;
mod lists;
mod notes;
mod plans;
mod products;
mod tables;

use std::io::{Cursor, Write};

use serde_json::{Value, json};
use stint_import::{Options, Preview, Reader, preview};
use zip::write::SimpleFileOptions;

/// The options for an API key that may restore clicks, dates and additional names.
fn options() -> Options {
    Options { may_restore: true, ..Options::default() }
}

fn look(file: impl AsRef<[u8]>, options: &Options) -> Result<Preview, String> {
    preview(|| Ok(Cursor::new(file.as_ref().to_vec())), options).map_err(|error| error.to_string())
}

/// The request of each row, or the text of its refusal. The error is why the import doesn't begin.
fn read_with(file: impl AsRef<[u8]>, options: &Options) -> Result<Vec<Value>, String> {
    let Preview { options, doubts, .. } = look(&file, options)?;
    if !doubts.is_empty() {
        return Err(doubts.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
    }
    let rows = Reader::open(Cursor::new(file.as_ref().to_vec()), &options).unwrap().map(Result::unwrap);
    let links = rows.filter_map(|row| row.link.transpose());
    Ok(links.map(|link| link.map_or_else(|refusal| json!(refusal.to_string()), |link| json!(link))).collect())
}

#[track_caller]
fn read(file: impl AsRef<[u8]>) -> Vec<Value> {
    read_with(file, &options()).unwrap()
}

#[track_caller]
fn stop(file: impl AsRef<[u8]>) -> String {
    read_with(file, &options()).unwrap_err()
}

#[track_caller]
fn report(file: impl AsRef<[u8]>) -> String {
    let Preview { summary, layout, .. } = look(file, &options()).unwrap();
    summary.report(&layout).join("\n")
}

#[track_caller]
#[expect(clippy::needless_pass_by_value, reason = "callers have texts and JSON, owned and borrowed")]
fn assert_has(text: impl ToString, parts: &[&str]) {
    let text = text.to_string().replace("\\\"", "\"");
    assert!(parts.iter().all(|part| text.contains(part)), "{text}\nlacks one of {parts:?}");
}

/// A workbook with these sheets, each a name and its rows as XML. The style 1 is a date.
fn workbook(sheets: &[(&str, &str)], shared_text: &str) -> Vec<u8> {
    const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let each = |text: &dyn Fn(usize, &str) -> String| -> String {
        sheets.iter().enumerate().map(|(at, (name, _))| text(at + 1, name)).collect()
    };
    let relation = |id: usize, kind: &str, target: &str| {
        format!(r#"<Relationship Id="r{id}" Type="{RELATIONS}/{kind}" Target="{target}"/>"#)
    };
    let named = each(&|id, name| format!(r#"<sheet name="{name}" sheetId="{id}" r:id="r{id}"/>"#));
    let related = each(&|id, _| relation(id, "worksheet", &format!("worksheets/sheet{id}.xml")));
    let parts = [
        ("[Content_Types].xml", "<Types/>".to_owned()),
        ("_rels/.rels", format!("<Relationships>{}</Relationships>", relation(1, "officeDocument", "xl/workbook.xml"))),
        ("xl/workbook.xml", format!(r#"<workbook xmlns:r="{RELATIONS}"><sheets>{named}</sheets></workbook>"#)),
        ("xl/_rels/workbook.xml.rels", format!("<Relationships>{related}</Relationships>")),
        (
            "xl/styles.xml",
            r#"<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs></styleSheet>"#.into(),
        ),
        ("xl/sharedStrings.xml", format!("<sst><si><t>{shared_text}</t></si></sst>")),
    ];
    let sheet = |(at, (_, rows)): (usize, &(&str, &str))| {
        (format!("xl/worksheets/sheet{}.xml", at + 1), format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"))
    };
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let parts = parts.into_iter().map(|(name, text)| (name.to_owned(), text));
    for (name, text) in parts.chain(sheets.iter().enumerate().map(sheet)) {
        archive.start_file(name, SimpleFileOptions::default()).unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}
