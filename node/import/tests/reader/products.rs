//! Files in the shapes of other shorteners keep their names, their protection and their history.

use serde_json::{Value, json};
use stint_import::{Field, Folder, Options};

use super::{assert_has, look, options, read, read_with, report, stop};

const BITLY: &str = "Link,Custom Link,Date created,Title,Destination URL,Engagements,Status\n\
    https://bit.ly/4kQz9Tb,https://to.example.net/open-day,2022-09-14T07:30:00Z,Open day,https://example.net/a,2048,Active\n\
    https://bit.ly/4kQz8Sa,,2022-10-01T12:00:00Z,Recalled,https://example.net/b,9,Deleted\n";

#[test]
fn bitly_keeps_both_names_and_deleted_links_stay_deleted() {
    let restore =
        json!({ "created_at": "2022-09-14T07:30:00Z", "clicks": 2048, "drawn_code": "4kQz9Tb", "former_codes": [] });
    let expected = [
        json!({ "url": "https://example.net/a", "alias": "open-day", "title": "Open day", "restore": restore }),
        json!({ "url": "", "alias": "4kQz8Sa", "restore": { "deleted": true, "created_at": "2022-10-01T12:00:00Z" } }),
    ];
    assert_eq!(read(BITLY), expected);
    assert_has(report(BITLY), &["source: Bitly, CSV", "Engagements      ->  clicks", "stays taken: line 3"]);

    let link = json!({ "id": "bit.ly/4kQz7Rz", "link": "https://bit.ly/4kQz7Rz", "long_url": "https://example.net/c",
        "custom_bitlinks": ["https://to.example.net/one", "https://to.example.net/the-other"], "archived": true,
        "tags": ["print"], "deeplinks": [], "references": { "group": "https://api.example.net/groups/g" } });
    let page = json!({ "links": [link], "pagination": { "next": "https://api.example.net/2" } }).to_string();
    let expected = json!({ "url": "https://example.net/c", "alias": "one", "tags": ["print"],
        "disabled": { "status": 410, "reason": null }, "restore": { "drawn_code": "4kQz7Rz", "former_codes": ["the-other"] } });
    assert_eq!(read(&page), [expected]);
    assert_has(report(&page), &["points to a next page"]);
}

#[test]
fn a_key_that_cannot_restore_is_told_what_it_would_lose() {
    let stop = read_with(BITLY, &Options::default()).unwrap_err();
    assert_has(stop, &["line 2: column \"Link\"", "`4kQz9Tb` would be lost", "links:write"]);
    let options = Options { columns: vec![("link".into(), Field::Ignore)], ..Options::default() };
    assert_eq!(read_with(BITLY, &options).unwrap()[0]["restore"], json!({}));
    assert_has(
        look(BITLY, &options).unwrap().summary.notes("line", stint_import::Hint::as_flags).concat(),
        &["date and clicks are lost"],
    );
}

#[test]
fn nested_and_encoded_names_are_kept_and_placeholders_are_none() {
    let cells =
        ["https://d.test/news/may", "d.test/stra%C3%9Fe/?x=1", "N/A", "-", "https://d.test/", "d.test", "d.test/ui"];
    let rows: Vec<_> = cells.iter().map(|cell| format!("{cell},https://example.net/\n")).collect();
    let links = read(format!("Short link,Destination URL\n{}", rows.concat()));
    let names: Vec<_> = links[..4].iter().map(|link| link["alias"].as_str()).collect();
    assert_eq!(names, [Some("news/may"), Some("straße"), None, None]);
    assert_has(&links[4], &["column \"Short link\"", "front page"]);
    assert_has(&links[5], &["front page"]);
    assert_has(&links[6], &["`ui`", "reserved"]);
}

#[test]
fn a_folder_that_all_short_urls_have_may_or_may_not_belong_to_their_names() {
    let file = "short_url,url\nhttps://s.test/go/a,https://example.net/a\nhttps://s.test/go/b,https://example.net/b\n";
    let link = &read(file)[1];
    assert_eq!((&link["alias"], &link["restore"]), (&json!("b"), &json!({ "former_codes": ["go/b"] })));
    for (folder, name) in [(Folder::Keep, "go/b"), (Folder::Drop, "b")] {
        let link = &read_with(file, &Options { folder: Some(folder), ..options() }).unwrap()[1];
        assert_eq!((&link["alias"], &link["restore"]), (&json!(name), &json!({})));
    }
    assert_has(read_with(file, &Options::default()).unwrap_err(), &["--folder"]);
}

#[test]
fn a_column_that_seems_to_have_names_or_protection_stops_the_import() {
    let file =
        |header: &str, a: &str, b: &str| format!("{header}\nhttps://example.net/a,{a}\nhttps://example.net/b,{b}\n");
    for (column, a, b) in [
        ("Kurzname", "hof", "tor"),
        ("Poster", "x7Kp2", "may-fair"),
        ("Printed", "https://to.example.net/hof", "https://to.example.net/tor"),
        ("Old", "bit.ly/abc", ""),
        ("Passwort", "sesame", ""),
    ] {
        let file = file(&format!("url,{column}"), a, b);
        assert_has(stop(&file), &["line 2", &format!("--column '{column}=ignore'")]);
        let dropped = Options { columns: vec![(column.into(), Field::Ignore)], ..options() };
        assert_eq!(read_with(&file, &dropped).unwrap()[0], json!({ "url": "https://example.net/a" }));
    }
    let named = Options { columns: vec![("poster".into(), Field::Alias)], ..options() };
    assert_eq!(read_with(file("url,Poster", "x7Kp2", "b"), &named).unwrap()[0]["alias"], "x7Kp2");
    assert_has(read_with(file("url,Flyer", "a", "b"), &named).unwrap_err(), &["no column \"poster\""]);
    for (column, a, b) in
        [("id", "1", "2"), ("source", "mail", "mail"), ("Topic", "Shoes", "Hats"), ("Day", "1.2.2031", "")]
    {
        assert_has(report(file(&format!("url,{column}"), a, b)), &[&format!("columns not imported: {column}")]);
        assert_eq!(read(file(&format!("url,{column}"), a, b)).len(), 2);
    }
}

#[test]
fn kutt_keeps_bans_and_expiry_and_never_opens_a_link_with_a_password() {
    let table = "id,address,description,banned,banned_by_id,password,expire_in,target,visit_count\n\
                 7,menu,Lunch,f,,,2021-06-30 22:00:00+02,https://example.net/a,4\n\
                 8,spam,,t,3,,,https://example.net/b,0\n\
                 9,wages,,f,,$2b$12$notarealhashnotarealhash,,https://example.net/c,0\n";
    let links = read(table);
    let expected = json!({ "url": "https://example.net/a", "alias": "menu", "title": "Lunch",
        "expires_at": "2021-06-30 22:00:00+02", "restore": { "clicks": 4 } });
    assert_eq!(links[0], expected);
    assert_eq!(links[1]["disabled"]["status"], 410);
    assert_has(&links[2], &["column \"password\"", "would lose its password"]);
    assert!(!links[2].to_string().contains("notarealhash"));

    let link = |name: &str, password: bool| json!({ "address": name, "link": format!("https://k.test/{name}"), "target": "https://example.net/", "password": password });
    let page = json!({ "limit": 2, "skip": 0, "total": 30, "data": [link("open", false), link("shut", true)] });
    let links = read(page.to_string());
    assert_eq!(links[0], json!({ "url": "https://example.net/", "alias": "open", "restore": {} }));
    assert_has(&links[1], &["would lose its password"]);
    assert_has(report(page.to_string()), &["source: Kutt, JSON", "only 2 of 30 links", "link 2: "]);
}

#[test]
fn shlinks_pages_give_the_same_link_however_they_are_written() {
    let link = json!({ "shortCode": "Zx81q", "shortUrl": "https://s.test/base/Zx81q", "longUrl": "https://example.net/a",
        "dateCreated": "2020-02-03T04:05:06+01:00", "visitsSummary": { "total": 41, "nonBots": 40, "bots": 1 },
        "tags": ["a b"], "meta": { "validSince": "2020-03-01T00:00:00+01:00", "validUntil": null, "maxVisits": 50 },
        "domain": null, "title": "A \"]}", "crawlable": false, "forwardQuery": true });
    let expected = json!({ "url": "https://example.net/a", "alias": "Zx81q", "title": "A \"]}", "tags": ["a b"],
        "valid_from": "2020-03-01T00:00:00+01:00", "max_visits": 50, "forward_query": true,
        "restore": { "created_at": "2020-02-03T04:05:06+01:00", "clicks": 41, "visits": 41 } });
    let page = json!({ "shortUrls": { "data": [link], "pagination": { "totalItems": 2 } } });
    for file in
        [format!("{page}{page}"), format!("{page:#}\n{page:#}"), format!("{link}\n{link}"), format!("[{link},{link}]")]
    {
        assert_eq!(read(&file), [expected.clone(), expected.clone()], "{file}");
    }
}

#[test]
fn yourls_gives_the_same_link_as_a_table_a_dump_and_from_its_api() {
    let expected = [json!({ "url": "https://example.net/?a=1&b=(2)", "alias": "null", "title": "Tom's Café & bar;",
        "restore": { "created_at": "2014-05-06T07:08:09.000Z", "clicks": 12 } })];
    let (url, time) = ("https://example.net/?a=1&b=(2)", "2014-05-06 07:08:09");
    let row = format!("'{url}','Tom\\'s Café &amp; bar;','{time}','::1',12");
    let api = json!({ "shorturl": "https://y.test/go/null", "url": url, "title": "Tom&#039;s Café &amp; bar;",
        "timestamp": time, "ip": "::1", "clicks": "12" });
    let mysqldump = format!(
        "/*M!999999\\- enable the sandbox mode */\n-- a comment's quote\n/*!40101 SET NAMES utf8mb4 */;\n\
         CREATE TABLE `yourls_log` (`click_id` int(11), `shorturl` varchar(100));\n\
         INSERT INTO `yourls_log` VALUES (1,'x;'),(2,'INSERT');\n\
         CREATE TABLE `my_links` (`note` enum('a','b'), `keyword` varchar(100), `url` text, `title` text,\n\
         `timestamp` timestamp DEFAULT current_timestamp(), `ip` varchar(41), `clicks` int(10), KEY `ip` (`ip`));\n\
         INSERT INTO `my_links` VALUES (NULL,_binary 'null',{row});\nUNLOCK TABLES;\n"
    );
    for file in [
        format!("keyword,url,title,timestamp,ip,clicks\nnull,{url},Tom's Café &amp; bar;,{time},::1,12\n"),
        mysqldump.clone(),
        format!("Warning: a password on the command line\n{mysqldump}"),
        format!("INSERT INTO yourls_url VALUES ('null',{row});"),
        format!(
            "SET time_zone = \"+00:00\";\r\nINSERT INTO `db`.`t` (`keyword`, `url`, `title`, `timestamp`, `ip`, `clicks`) \
             VALUES\r\n(0x6e756c6c, {});",
            row.replace("\\'", "''")
        ),
        json!({ "links": { "link_1": api }, "stats": { "total_links": "1" } }).to_string(),
    ] {
        assert_eq!(read(&file), expected, "{file}");
    }
    assert_has(report(&mysqldump), &["source: YOURLS, SQL dump", "tables not imported: yourls_log"]);
    assert_has(stop(&mysqldump[..mysqldump.find("::1").unwrap()]), &["line 8", "cut short"]);
    let plugin = read("source,target,hits\r\n/faq/,https://example.net/faq,3\r\n");
    assert_eq!(plugin, [json!({ "url": "https://example.net/faq", "alias": "faq", "restore": { "clicks": 3 } })]);
}

#[test]
fn sink_keeps_its_options_and_its_hash_is_no_password() {
    let link = |more: Value| {
        let mut link =
            json!({ "id": "q7w8e9r2t3", "url": "https://example.net/", "slug": "a", "createdAt": 0, "updatedAt": 0 });
        link.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        link
    };
    let links = [
        json!({ "comment": "Flyer", "redirectWithQuery": true, "expiration": 2_016_556_200, "google": "https://example.net/g" }),
        json!({ "password": "sink-pwd:v1:1000:c2FsdA:bm8gcmVhbCBoYXNo:YWJj" }),
        json!({ "password": "__SINK_MASKED__••abc" }),
        json!({ "unsafe": true, "geo": { "FR": "https://example.net/fr" } }),
    ];
    let file = json!({ "version": "1.0", "links": links.map(link) }).to_string();
    let links = read(&file);
    let expected = json!({ "url": "https://example.net/", "alias": "a", "notes": "Flyer", "forward_query": true,
        "expires_at": "2033-11-25T18:30:00.000Z", "restore": {},
        "rules": [{ "url": "https://example.net/g", "devices": ["android"] }] });
    assert_eq!(links[0], expected);
    links[1..3].iter().for_each(|link| assert_has(link, &["would lose its password"]));
    assert_eq!(links[3]["disabled"]["status"], 410);
    assert_has(report(&file), &["source: Sink", "loses its redirect rules, and keeps its default target: link 4"]);
}

#[test]
fn golink_passes_on_paths_and_its_templates_are_refused() {
    let line =
        |short: &str, long: &str| json!({ "Short": short, "Long": long, "LastEdit": "", "Owner": "a@example.net" });
    let rows = [
        line("On-Call", "https://example.net/rota"),
        line("q", "https://example.net/{{.Path}}"),
        line("oc", "http://go/oncall"),
    ];
    let links = read(rows.map(|line| line.to_string()).join("\n"));
    let mut expected = json!({ "url": "https://example.net/rota", "alias": "On-Call", "forward_query": true,
        "forward_path": true, "restore": {} });
    assert_eq!(links[0], expected);
    assert_has(&links[1], &["column \"Long\": the target is a template"]);
    expected["restore"] = json!({ "former_codes": ["oc"] });
    assert_eq!(links[2], expected);
}

#[test]
fn shlinks_links_pass_on_the_query_unless_the_file_says_otherwise() {
    let file = "createdAt,shortCode,shortUrl,longUrl\n,a,https://s.test/a,https://example.net/\n";
    assert_eq!(read(file)[0]["forward_query"], true);
    assert_has(report(file), &["passes on the visitor's query"]);
    let closed = file.replace("longUrl", "longUrl,forwardQuery").replace("net/", "net/,false");
    for file in [&closed, "Short code,Long URL\na,https://example.net/\n"] {
        assert_eq!(read(file)[0]["forward_query"], Value::Null, "{file}");
    }
}

#[test]
fn what_worked_differently_in_a_product_gets_a_note() {
    assert_has(report("Short link,Destination URL\nd.test/May,https://example.net/\n"), &["links.ignore_case"]);
    assert_has(
        report(r#"{"Short":"On-Call","Long":"https://example.net/","LastEdit":""}"#),
        &["any letter case", "without its dashes"],
    );
    assert_has(report("dateCreated,shortCode,longUrl\n,a,https://example.net/?ref=x\n"), &["no longer replaces"]);
}
