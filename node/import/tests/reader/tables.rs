//! Hand-made tables never lose a row, name, target or protection without a message.

use std::io::Cursor;

use serde_json::json;
use stint_import::{Field, Options, Reader, Summary};

use super::{assert_has, options, read, read_with, report, stop, workbook};

const URL: &str = "https://example.net/a";

#[test]
fn a_later_quote_does_not_close_a_forgotten_one() {
    let file = format!("url,title\n{URL},\"Open\n{URL},Plain\n{URL},\"Quoted\"\n{URL},\"Two\n\"\"lines\"\"\"\n");
    let links = read(&file);
    let titles: Vec<_> = links.iter().map(|link| link["title"].as_str()).collect();
    assert_eq!(titles, [None, Some("Plain"), Some("Quoted"), Some("Two \"lines\"")]);
    assert_has(report(&file), &["line 2: a quote is never closed"]);
}

#[test]
fn protection_under_other_headings_is_kept_or_asked_about() {
    let file = |column: &str, cell: &str| format!("url,{column}\n{URL},{cell}\n");
    for (column, field) in [("End date", "expires_at"), ("Valid to", "expires_at"), ("Start date", "valid_from")] {
        assert_has(&read(file(column, "2033-01-02"))[0][field], &["2033-01-02"]);
    }
    for (column, cell, field) in [
        ("Gültig bis", "2033-01-02", "expires_at"),
        ("Go live", "2033-01-02", "valid_from"),
        ("PIN", "8642", "password"),
        ("Passwort", "sesame", "password"),
        ("Live", "no", "enabled"),
        ("Gesperrt", "ja", "disabled"),
    ] {
        assert_has(stop(file(column, cell)), &["line 2", &format!("'{column}=FIELD' (such as {field}")]);
    }
    assert_eq!(read(file("Live,Private", "yes,no")), [json!({ "url": URL })]);
}

#[test]
fn short_urls_do_not_become_targets() {
    let expected = [json!({ "url": URL, "alias": "fair", "restore": {} })];
    assert_eq!(read(format!("URL,Redirects to\nhttps://s.test/fair,{URL}\n")), expected);
    let file = format!("Link,Landing page\nhttps://s.test/fair,{URL}\n");
    assert_has(stop(&file), &["column \"Landing page\"", "short URLs of s.test"]);
    let chosen = Options { columns: vec![("Landing page".into(), Field::Url)], ..options() };
    assert_eq!(read_with(&file, &chosen).unwrap(), expected);
}

#[test]
fn a_link_that_lacks_a_further_name_differs_from_a_refused_one() {
    let file = format!("url,alias,short_url\n{URL},first,s.test/second\n");
    let row = Reader::open(Cursor::new(file), &options()).unwrap().next().unwrap().unwrap();
    let taken = |name: &str| {
        let problem = json!({
            "type": "/docs/problems/alias-taken", "title": "Taken", "status": 409, "field": "alias",
            "detail": format!("`{name}` is taken"),
        });
        row.outcome(serde_json::from_value(json!({ "status": 409, "problem": problem })).unwrap())
    };
    let mut summary = Summary::default();
    for (name, code) in [("first", None), ("second", Some(json!("first")))] {
        summary.add(&row, Some(&taken(name)));
        assert_eq!(row.entry(&taken(name)).get("code"), code.as_ref());
    }
    assert_has(&summary, &["1 refused, 1 with a link that lacks a name"]);
    assert_has(&summary.first_refusals[0].1, &["--update changes it"]);
    assert_has(&summary.first_refusals[1].1, &["exists as `first`, but lacks the name `second`"]);
}

#[test]
fn keywords_and_addresses_beside_a_name_count_only_if_they_look_like_names() {
    let file = |column: &str, a: &str, b: &str| format!("url,alias,{column}\n{URL},one,{a}\n{URL},two,{b}\n");
    let expected = ["one", "two"].map(|alias| json!({ "url": URL, "alias": alias, "restore": {} }));
    for (column, a, b) in [
        ("keyword", "hats", "hats"),
        ("keyword", "hats", "red hats"),
        ("link", "https://files.test/x1", "https://drawings.test/x2"),
        ("link", "https://files.test/file/d/x1", ""),
    ] {
        assert_eq!(read(file(column, a, b)), expected, "{a} {b}");
        assert_has(report(file(column, a, b)), &[&format!("columns not imported: {column}")]);
    }
    for file in [file("keyword", "x1", "x2"), file("link", "https://s.test/x1", "https://s.test/x2")] {
        assert_eq!(read(file)[1]["restore"]["drawn_code"], "x2");
    }
}

#[test]
fn what_pandas_writes_is_read_or_explained() {
    let links = read(format!("url,code\n{URL},8150.0\n{URL},2.0\n"));
    assert_eq!([&links[0]["alias"], &links[1]["alias"], &links[1]["restore"]["drawn_code"]], ["8150", "2.0", "2"]);
    assert_has(&read(json!({ "url": { "0": URL } }).to_string())[0], &["orient=\"records\""]);
}

#[test]
fn formulas_without_results_and_hyperlinks_are_explained() {
    let text = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let rows = [
        text("url") + &text("alias"),
        text(URL) + "<c><f>A1</f><v/></c>",
        text("Our shop"),
        text(URL) + r#"<c t="str"><f>A9</f><v></v></c>"#,
    ];
    let links = read(workbook(&[("A", &rows.map(|row| format!("<row>{row}</row>")).concat())], ""));
    assert_has(&links[0], &["column \"alias\"", "result of the formula"]);
    assert_has(&links[1], &["column \"url\"", "hyperlink"]);
    assert_eq!(links[2], json!({ "url": URL }));
}

#[test]
fn a_password_is_taken_from_any_column_and_what_is_left_out_gets_a_note() {
    let links = read(format!("url,has_password,password\n{URL},yes,open sesame\n{URL},yes,\n"));
    assert_eq!(links[0]["password"], "open sesame");
    assert_has(&links[1], &["column \"has_password\"", "would lose its password"]);
    let file = format!("url,password,hasRedirectRules\n{URL},-,false\n{URL},,true\n");
    assert_has(report(&file), &["link is open: line 2"]);
    assert_has(&read(file)[1], &["would lose its redirect rules"]);
}

#[test]
fn a_harmless_word_in_a_heading_does_not_hide_protection() {
    let file = |column: &str, cell: &str| format!("url,alias,{column}\n{URL},a,{cell}\n");
    let options = Options { now: "2030-01-01T00:00:00Z".parse().ok(), ..options() };
    for (column, cell, field) in [
        ("Team password", "red-kite", "password"),
        ("Coupon expires", "2021-02-03", "expires_at"),
        ("promoEnd", "2021-02-03", "expires_at"),
        ("Campaign start", "2031-02-03", "valid_from"),
        ("Valid through", "2021-02-03", "expires_at"),
        ("Aktion gültig bis", "2021-02-03", "expires_at"),
        ("Available from", "2031-02-03", "valid_from"),
        ("Customer PIN", "8642", "password"),
        ("secret_key", "9f2b", "password"),
        ("Max uses", "3", "max_visits"),
        ("User locked", "yes", "disabled"),
    ] {
        let stop = read_with(file(column, cell), &options).unwrap_err();
        assert_has(stop, &["line 2", &format!("'{column}=FIELD' (such as {field})")]);
    }
    for (column, cell) in [
        ("Campaign start", "2021-02-03"),
        ("Front end", "web"),
        ("Pin title", "Hats"),
        ("Max fee", "3"),
        ("Available from", "2021-02-03"),
        ("Visible to", "sales"),
        ("Sent to", "2021-02-03"),
    ] {
        assert_eq!(read_with(file(column, cell), &options).unwrap().len(), 1, "{column}");
    }
}

#[test]
fn without_a_column_of_names_one_that_could_have_them_is_not_dropped_unasked() {
    let file = |column: &str, cells: &str| {
        let rows: Vec<_> = cells.split('|').map(|cell| format!("{URL},{cell}\n")).collect();
        format!("url,{column}\n{}", rows.concat())
    };
    for (column, cells) in [
        ("Name", "desk|rota|help"),
        ("from", "desk"),
        ("source", "/terms.html|/desk|/rota"),
        ("Page", "terms.html|desk"),
        ("Name", "R&D|desk|rota|help"),
        ("Name", "how-to-book-a-desk-in-the-year-2031"),
    ] {
        assert_has(stop(file(column, cells)), &["seems to be a name", &format!("--column '{column}=ignore'")]);
    }
    for (column, cells) in [
        ("Name", "Our desk|The rota"),
        ("Kind", "shop|shop|blog"),
        ("Promo code", "may|june"),
        ("Name", "Ida|Anne-Marie"),
        ("First name", "Ida|Max"),
        ("City", "Graz|Linz"),
        ("Article", "KL-10|KM-20"),
        ("Colour", "red|blue"),
        ("Post", "More at https://t.co/x1y2"),
        ("Campaign ID", "may|june"),
        ("Site", "a.example|b.example"),
        ("Checked", "yes|no"),
        ("Seen", "05-Nov-33|06-Nov-33"),
        ("Ref", "0b9e5c1e-7a44-4d0c-9c1a-5f3e2d1c0b9a"),
    ] {
        assert_eq!(read(file(column, cells))[0], json!({ "url": URL }), "{column}");
    }
}

#[test]
fn a_title_that_looks_like_a_heading_is_not_the_header_row() {
    for title in ["Link\n", "Link,,\n", "URL\nas of May\n"] {
        let file = format!("{title}Slug,Target\na,{URL}\n");
        assert_eq!(read(file), [json!({ "url": URL, "alias": "a", "restore": {} })], "{title}");
    }
    assert_has(stop(format!("Link\nTitel;Ziel\nDer Hof;{URL}\n")), &["--column 'Ziel=url'"]);
    assert_eq!(
        read(format!("Link\nexample.net/b\n{URL}\n")),
        [json!({ "url": "example.net/b" }), json!({ "url": URL })]
    );
}

#[test]
fn a_table_of_redirects_leads_from_the_old_address_to_the_new_one() {
    let file = format!("From,To\nhttps://s.test/a,{URL}\n");
    assert_eq!(read(&file), [json!({ "url": URL, "alias": "a", "restore": {} })]);
    assert_has(stop(file.replace("From,To", "Old,New")), &["--column 'New=url'"]);
}

#[test]
fn a_note_beside_the_table_of_a_workbook_is_a_column_without_a_heading() {
    let cell = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row = |cells: &[&str]| format!("<row>{}</row>", cells.iter().copied().map(cell).collect::<String>());
    for header in [&["url", "slug"][..], &["url"]] {
        let file = workbook(&[("A", &[row(header), row(&[URL]), row(&[URL, "", "", "ask Ida"])].concat())], "");
        assert_eq!(read(&file), [json!({ "url": URL }), json!({ "url": URL })]);
        assert_has(report(&file), &["columns not imported: 4"]);
    }
}
