//! Titles, notes and comments in a table: they are no errors, and no link loses its protection because of them.

use serde_json::json;
use stint_import::{Field, Options, Preview};

use super::{assert_has, look, options, read, read_with, report, stop, workbook};

const URL: &str = "https://example.net/a";

/// Column 1 has the names, and column 2 the targets.
fn numbered(more: &[(&str, Field)]) -> Options {
    let columns = [("1", Field::Alias), ("2", Field::Url)].iter().chain(more);
    Options { columns: columns.map(|(number, field)| ((*number).to_owned(), *field)).collect(), ..options() }
}

#[test]
fn no_order_of_titles_notes_and_headers_drops_a_password() {
    let others = ["", "Title,Links of 2031,\n", "Note:,ask Ida,\n", "Link,Notes,Remarks\n", "# Ours\n", "rota,tbd,\n"];
    let headers = [
        "Name,Page,Password",
        "Name,Page,Passcode",
        "Name,Page/File,Team password",
        "Name,Page.URL,Password",
        "Name,Page 2031,Password (ask Ida),Checked",
        "# Name,Page,Password",
        ",,Password",
    ];
    for header in headers {
        for (above, below) in others.iter().flat_map(|above| others.map(|below| (above, below))) {
            let file = format!("{above}{header}\n{below}open,{URL},\ndesk,{URL},x7Kp2w\n");
            // If there is a question, this reads the file as if the user had accepted the suggestion.
            let Preview { options, layout, .. } = look(&file, &numbered(&[])).unwrap();
            let links = read_with(&file, &options).unwrap();
            assert_eq!(links.last().unwrap()["password"], "x7Kp2w", "{file}");
            assert!(!layout.plan(&[]).concat().contains("x7Kp2w"), "{file}");
        }
    }
}

#[test]
fn a_heading_outside_the_header_row_is_asked_about_by_its_number() {
    for (heading, cell, field) in [
        ("Passcode", "sesame", Field::Password),
        ("Expires", "2033-01-02", Field::ExpiresAt),
        ("Valid from", "2033-01-02", Field::ValidFrom),
        ("Max visits", "3", Field::MaxVisits),
        ("Blocked", "yes", Field::Disabled),
        ("Active", "no", Field::Enabled),
        ("Status", "archived", Field::Status),
    ] {
        let file = format!("Name,Page/File,{heading}\ndesk,{URL},{cell}\n");
        let question = read_with(&file, &numbered(&[])).unwrap_err();
        assert_has(&question, &["line 1", &format!("`{heading}`"), &format!("'3=FIELD' (such as {field})")]);
        assert_eq!(question.lines().count(), 1, "{question}");
        let open = read_with(&file, &numbered(&[("3", Field::Ignore)])).unwrap().pop().unwrap();
        assert_eq!(open, json!({ "url": URL, "alias": "desk", "restore": {} }));
        let protected = read_with(&file, &numbered(&[("3", field)])).unwrap().pop().unwrap();
        assert!(protected["alias"] == "desk" && protected != open, "{protected}");
    }
}

#[test]
fn stray_headings_count_in_each_kind_of_table() {
    let asks = ["`Password` seems to be its heading", "'3=FIELD'"];
    assert_has(stop(format!(",,Password\nslug,url,Staff\ndesk,{URL},sesame\n")), &asks);
    assert_has(stop(format!("slug,url,\n# ,,Password\ndesk,{URL},sesame\n")), &asks);
    let cell = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row = |cells: &[&str]| format!("<row>{}</row>", cells.iter().copied().map(cell).collect::<String>());
    let rows = [row(&["Ours", "Theirs", "Password"]), row(&["slug", "url"]), row(&["desk", URL, "sesame"])];
    assert_has(stop(workbook(&[("A", &rows.concat())], "")), &asks);
    let spaced = format!("# Name Page Password\ndesk {URL} sesame\n");
    assert_has(read_with(spaced, &numbered(&[])).unwrap_err(), &asks);
}

#[test]
fn a_commented_header_counts_although_the_rows_have_another_separator() {
    for header in ["handle page password", "handle\tweb page\tpassword", "handle, page, password", "a;b;Team password"]
    {
        for separator in ["\t", ",", ";"] {
            let file = format!("# {header}\n{}\n", ["a", URL, "opensesame"].join(separator));
            assert_has(read_with(&file, &numbered(&[])).unwrap_err(), &["line 1", "'3=FIELD' (such as password)"]);
        }
    }
}

#[test]
fn other_rows_above_the_first_link_raise_no_question() {
    for file in [
        format!("Name,Page/File,Password\ndesk,{URL},\nrota,{URL},N/A\n"),
        format!("Name,Page/File,Status,Active\ndesk,{URL},active,yes\n"),
        format!("Name,Page/File,Front end\ndesk,{URL},web\n"),
        format!("# Ask Ida for the password\ndesk\t{URL}\tweb\n"),
        format!("# Our spring links\ndesk\t{URL}\tweb\n"),
        format!("desk,{URL},new\nhelp,{URL},old\nrota,tbd,secret\n"),
    ] {
        assert_eq!(read_with(&file, &numbered(&[])).err(), None, "{file}");
    }
    assert_eq!(read(format!("Links that expire in May\nRow,slug,url\n1,desk,{URL}\n")).len(), 1);
}

#[test]
fn comments_are_counted_and_not_refused() {
    let link = json!({ "url": URL, "alias": "desk", "restore": {} });
    for file in [
        format!("# Ours\n# One a line, with a tab\ndesk\t{URL}\n"),
        format!("# Ours\n#\ndesk;{URL}\n"),
        format!("# Ours, and, theirs\ndesk,{URL}\n# The end\n"),
        format!("slug,url,active\n# Ours, all, of them\ndesk,{URL},yes\n\"# The end, at last\"\n"),
    ] {
        assert_eq!(read(&file), std::slice::from_ref(&link), "{file}");
        assert_has(look(&file, &options()).unwrap().summary, &["0 refused, 2 comments skipped"]);
    }
    let lines = format!("# Ours\n{}\n", json!({ "url": URL }));
    assert_eq!(read(&lines), [json!({ "url": URL })]);
    assert_has(report(&lines), &["skipped as a comment: line 1"]);
}

#[test]
fn a_row_that_may_be_a_link_is_no_comment() {
    let rows = read(format!("slug,url\n# old,{URL}\n#old,\n#,tbd\n"));
    assert!(rows.len() == 3 && rows.iter().all(serde_json::Value::is_string), "{rows:?}");
    let rows = read(format!("title,slug,url,status\n# 1 hat,hat,{URL},\n# 2 hat,cap,,deleted\n"));
    assert_eq!([&rows[0]["alias"], &rows[1]["alias"]], ["hat", "cap"]);
    let update = Options { update: true, ..options() };
    assert_eq!(read_with("title,slug\n# 1 hat,hat\n", &update).unwrap()[0]["title"], "# 1 hat");
}
