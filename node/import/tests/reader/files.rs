//! Files as people save them give the links of the clean file, or a message that names the cause.

use std::io::Cursor;

use serde_json::json;
use stint_import::{Field, Format, Options, Reader};

use super::{assert_has, look, options, read, read_with, report, stop, workbook};

const CLEAN: &str = "url,alias,title\nhttps://example.net/1,one,Crème – süß\nhttps://example.net/2,two,Plain\n";

fn text(column: char, row: u32, text: &str) -> String {
    format!(r#"<c r="{column}{row}" t="inlineStr"><is><t>{text}</t></is></c>"#)
}

#[test]
fn one_ordinary_difference_changes_nothing() {
    let expected = [
        json!({ "url": "https://example.net/1", "alias": "one", "title": "Crème – süß", "restore": {} }),
        json!({ "url": "https://example.net/2", "alias": "two", "title": "Plain", "restore": {} }),
    ];
    let objects = json!([
        { "url": "https://example.net/1", "alias": "one", "title": "Crème – süß" },
        { "URL": "https://example.net/2", "slug": "two", "title": "Plain", "expires_at": null },
    ]);
    let texts = [
        CLEAN.to_owned(),
        format!("\u{feff}{CLEAN}"),
        CLEAN.trim_end().to_owned(),
        CLEAN.replace('\n', "\r"),
        CLEAN.replace('\n', "\r\n"),
        CLEAN.replace('\n', "\r\r\n"),
        CLEAN.replace('\n', "\n\n,,\n"),
        CLEAN.replace('\n', ",,\n"),
        CLEAN.replace(',', ";"),
        CLEAN.replace(',', " , "),
        CLEAN.replace(",Plain", ", \"Plain\""),
        CLEAN.replace("url,alias,title", "URL (long),ALIAS,Title:"),
        CLEAN.replace("\nhttps://example.net/2", "\nurl,alias,title\nhttps://example.net/2"),
        format!("All links on https://example.net,,\n\n{CLEAN}"),
        format!("Source,https://example.net\n{CLEAN}"),
        objects.to_string(),
        format!("// All links\n```json\n{objects:#}\n```\n").replace("null", "NaN"),
        format!("\u{feff}{objects:#}"),
    ];
    let utf16 =
        |mark: &str, bytes: fn(u16) -> [u8; 2]| format!("{mark}{CLEAN}").encode_utf16().flat_map(bytes).collect();
    let encoded: [Vec<u8>; 4] = [
        encoding_rs::WINDOWS_1252.encode(CLEAN).0.into_owned(),
        utf16("\u{feff}", u16::to_le_bytes),
        utf16("\u{feff}", u16::to_be_bytes),
        utf16("", u16::to_le_bytes),
    ];
    for file in texts.into_iter().map(String::into_bytes).chain(encoded) {
        assert_eq!(read_with(&file, &options()), Ok(expected.to_vec()), "{:?}", String::from_utf8_lossy(&file));
    }
}

#[test]
fn other_encodings_are_detected_and_a_damaged_line_of_utf_8_is_refused() {
    let title = "Весенняя распродажа в нашем магазине";
    let file = encoding_rs::WINDOWS_1251.encode(&CLEAN.replace("Crème – süß", title)).0.into_owned();
    assert_eq!(read(&file)[0]["title"], title);
    assert_has(report(&file), &["in windows-1251"]);
    let damaged = [b"url,title\nhttps://example.net/,\xFF\n", "https://example.net/,süß\n".as_bytes()].concat();
    assert_has(&read(damaged)[0], &["not UTF-8 (see byte 21)"]);
}

#[test]
fn the_format_is_detected_from_all_sampled_lines() {
    let found = |input: &str| match look(input, &options()).map(|preview| preview.layout) {
        Ok(layout) if layout.format == Format::Csv => {
            layout.columns.iter().map(|column| column.field.to_string()).collect::<Vec<_>>().join(" ")
        }
        Ok(layout) => layout.format.name().to_owned(),
        Err(error) => error,
    };
    let lists =
        ["", "hello\n", "http://a/1,2 \nhttp://a/ \n", "http://a/{", "# {\nhttp://a/\n", "http://a/1 2\nhttp://a/1\n"];
    for input in lists.into_iter().chain(["http://a/1,2\nhttp://a/1,2,3\n", "[Links]\nhttp://a/\n"]) {
        assert_eq!(found(input), "text", "{input}");
    }
    for (input, expected) in [
        (" {\"url\":1}", "ndjson"),
        ("{\"url\":\n{\"url\":\"http://a/\"}", "ndjson"),
        ("[\"http://a/\"]", "json"),
        ("http://a/1,http://bit.ly/1\n", "url short_url"),
        ("http://www.rb.gy/1|http://a/1\n", "short_url url"),
        ("http://bit.ly/1,http://a/1\rhttp://bit.ly/2,http://a/2\r", "short_url url"),
        ("http://bit.ly/1;http://a/1;\n", "short_url url"),
        ("a,http://a/1\n,http://a/2\n", "alias url"),
        ("\"http://a/1,2\"\n\"http://a/\"\n", "url"),
        ("Our links\n\nTitle,URL\n", "title url"),
        ("URL,Link", "url short_url"),
        ("link;long_url", "short_url url"),
        ("# code | url", "alias url"),
    ] {
        assert_eq!(found(input), expected, "{input}");
    }
    assert_has(found("# note\n\nhttp://a/1;2.5"), &["line 3", "--format text or --format csv"]);
    for input in ["http://a/1,Two words\nhttp://a/2,b,c\n", "http://a/1,http://b/1\n", "http://a/1\t2024-01-31\n"] {
        assert_has(stop(input), &["line 1", "its columns have no names"]);
    }
}

#[test]
fn columns_without_known_names_can_be_chosen() {
    let choose =
        |columns: [(&str, Field); 2]| Options { columns: columns.map(|(a, b)| (a.into(), b)).into(), ..options() };
    let expected = Ok(vec![json!({ "url": "https://example.net/", "title": "Der Hof" })]);
    let file = "Titel;Ziel\nDer Hof;https://example.net/\n";
    assert_has(stop(file), &["line 1: none of the columns `Titel, Ziel`", "--column 'Ziel=url'"]);
    assert_eq!(read_with(file, &choose([("Ziel", Field::Url), ("Titel", Field::Title)])), expected);
    assert_eq!(read_with(&file[11..], &choose([("2", Field::Url), ("1", Field::Title)])), expected);
    assert_has(stop(r#"[{"href":"https://example.net/"}]"#), &["link 1", "--column 'href=url'"]);
}

#[test]
fn an_update_without_headings_needs_no_column_of_targets() {
    let columns = [("1".into(), Field::ShortUrl), ("2".into(), Field::Title)];
    let update = Options { columns: columns.into(), update: true, ..options() };
    let rows = "https://sho.rt/one,First\nhttps://sho.rt/two,Second\n";
    let expected = read_with(format!("short_url,title\n{rows}"), &update).unwrap();
    assert_eq!(expected.len(), 2);
    assert_eq!(read_with(rows, &update), Ok(expected));

    // A column that may have new targets isn't dropped.
    let with_targets = rows.replace('\n', ",https://example.net/new\n");
    assert_has(read_with(with_targets, &update).unwrap_err(), &["3=url"]);
}

#[test]
fn a_file_that_cannot_be_read_is_told_why() {
    for (file, cause) in [
        (&b"\xD0\xCF\x11\xE0\xA1\xB1"[..], "old Excel file"),
        (b"\x1F\x8B\x08\x00", "gzip"),
        (b"PK\x03\x04 and no more", "damaged"),
        (b"<?xml version=\"1.0\"?>", "XML"),
        (b"[{\"url\":\"https://example.net/\"},\n{\"url\":", "line 2: the input ends too early"),
        (b"[[\"https://example.net/\",\"a\"]]", "arrays"),
        (b"[{\"url\" 1}]", "not valid JSON"),
        (b"CREATE TABLE a (b int);\nINSERT INTO a VALUES (1);", "no INSERT into a table of links"),
    ] {
        assert_has(stop(file), &[cause]);
    }
    assert_has(stop("{\"data\":".repeat(100)), &["levels deep"]);
}

#[test]
fn rows_have_the_numbers_and_ends_of_their_lines() {
    let rows = |input: &str| -> Vec<_> {
        let reader = Reader::open(Cursor::new(input.to_owned()), &options()).unwrap();
        reader.map(Result::unwrap).map(|row| (row.line, row.end, row.link.is_ok())).collect()
    };
    assert_eq!(rows("\u{feff}http://a/\r\n\n  \t\n# note\nhttp://b/"), [(1, 14, true), (5, 35, true)]);
    assert_eq!(rows("url,title\na,\"b\n\nc\"\n,\" \"\ne,\"f\ng,h\n"), [(2, 19, true), (6, 29, false), (7, 33, true)]);
    assert_eq!(
        rows(&format!("http://a/\n{}\nhttp://b/", "a".repeat(300_000)))[1..],
        [(2, 300_011, false), (3, 300_020, true)]
    );
}

#[test]
fn a_preview_foresees_invalid_targets_and_names_that_occur_twice() {
    let file = "Target,Slug\nhttps://example.net/a,a\nhttps://example.net/a,a\nhttps://example.net/b,a\nnowhere,c\n";
    let summary = look(file, &Options { finds_duplicates: true, ..options() }).unwrap().summary;
    assert_eq!((summary.created, summary.reused, summary.refused), (1, 1, 2));
    assert_has(&summary.first_refusals[0].1, &["column \"Slug\": line 2 has the name `a` too"]);
    assert_has(&summary.first_refusals[1].1, &["column \"Target\": this isn't a URL"]);
}

#[test]
fn a_workbook_is_read_from_its_first_sheet_with_urls() {
    let header: String =
        ('B'..).zip(["URL", "Alias", "Title", "Expires"]).map(|(at, name)| text(at, 3, name)).collect();
    let row = text('B', 5, "https://example.net/") + r#"<c r="C5"><v>2033</v></c><c r="D5" t="s"><v>0</v></c>"#;
    let links = format!(
        r#"<row r="1">{}</row><row r="3">{header}</row><row r="5">{row}<c r="E5" s="1"><v>48888.5</v></c></row>"#,
        text('A', 1, "Our links")
    );
    let file =
        workbook(&[("Cover", &format!("<row>{}</row>", text('A', 1, "Hello"))), ("Links", &links)], "A \"b\",\nc");
    let expected = json!({ "url": "https://example.net/", "alias": "2033", "title": "A \"b\", c",
        "expires_at": "2033-11-05T12:00:00.000Z", "restore": {} });
    assert_eq!(read(&file), [expected]);
    assert_has(report(&file), &["sheet \"Links\"", "sheets not imported: Cover", "header row in row 3", "row 5"]);
    assert_has(read_with(&file, &Options { sheet: Some("X".into()), ..options() }).unwrap_err(), &["Cover, Links"]);
}

#[test]
fn a_cell_that_is_stored_as_cdata_keeps_its_text() {
    let row = |text: &str| format!(r#"<row><c t="str"><v>{text}</v></c></row>"#);
    let rows = row("URL") + &row("https://example.net/<![CDATA[?a=1&b=2]]>");
    assert_eq!(read(workbook(&[("A", &rows)], ""))[0]["url"], "https://example.net/?a=1&b=2");
}

#[test]
fn a_workbook_that_unpacks_to_too_much_is_refused() {
    let small = Options { max_unpacked: Some(1 << 20), ..options() };
    let padded = workbook(&[("A", &" ".repeat(1 << 20))], "");
    let repeated = workbook(&[("A", &r#"<row><c t="s"><v>0</v></c></row>"#.repeat(200))], &"a".repeat(10_000));
    for file in [padded, repeated] {
        assert_has(read_with(file, &small).unwrap_err(), &["unpacks to more than 1 MiB"]);
    }
}

#[test]
fn with_numbered_columns_a_row_with_a_known_heading_is_the_header() {
    let numbered = Options { columns: [("1".into(), Field::Alias), ("2".into(), Field::Url)].into(), ..options() };
    let link = "plans,https://example.org/plans,opensesame\n";
    let expected = read_with(format!("alias,url,password\n{link}"), &options());
    assert_eq!(expected.as_ref().unwrap()[0]["password"], "opensesame");
    for above in [
        "Slug,Landing 2027,Password",
        "Kurz,,Password",
        "Made by,marketing,\nKurz,Ziel 2,Password",
        "Link,,\nKurz,Ziel,Password",
    ] {
        assert_eq!(read_with(format!("{above}\n{link}"), &numbered), expected, "{above}");
    }
    let unfinished = look("menu,tbd\nmap,https://example.org/map\n", &numbered).unwrap();
    assert_has(format!("{unfinished:?}"), &["`menu,tbd` is read as the header row"]);
    assert_eq!(read_with("password,example.org/a\nmap,https://example.org/map\n", &numbered).unwrap().len(), 2);
}

#[test]
fn a_target_with_invalid_utf16_is_refused() {
    let units = "\u{feff}url\nhttps://example.com/a".encode_utf16().chain([0xD83D, u16::from(b'\n')]);
    assert_has(read(units.flat_map(u16::to_le_bytes).collect::<Vec<_>>()).remove(0), &["damaged character"]);
}

#[test]
fn a_name_that_a_workbook_has_as_a_date_is_refused() {
    let url = |row| text('A', row, "https://example.com/");
    let rows = format!(
        r#"<row r="1">{}{}</row><row r="2">{}<c r="B2" s="1"><v>10001</v></c></row><row r="3">{}<c r="B3"><v>10002</v></c></row>"#,
        text('A', 1, "url"),
        text('B', 1, "alias"),
        url(2),
        url(3),
    );
    let links = read(workbook(&[("Links", &rows)], ""));
    assert_has(&links[0], &["the name is read as the date 1927-05-19", "format the column as text"]);
    assert_eq!(links[1]["alias"], "10002");
}
