//! The import in the browser: the preview, the import itself, its results, and what it refuses.

mod repeating;
mod tables;

use std::fmt::Write as _;

use axum::body::Body;
use axum::http::Method;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use html_escape::decode_html_entities;
use serde_json::json;

use crate::support::exports::BITLY;
use crate::support::fleet::Fleet;
use crate::support::{Browser, Client, Response, TestNode};

const LINKS: [&str; 2] = ["links:read", "links:write"];

/// Somebody who has signed in, and has no admin key.
#[derive(Clone)]
struct Person {
    client: Client,
    cookie: String,
    csrf: String,
}

impl Person {
    async fn of(admin: &Client, scopes: &[&str]) -> Self {
        let key = admin.post("/api/v1/keys", &json!({ "name": "k", "owner": "marketing", "scopes": scopes })).await;
        let key = key.json()["key"].as_str().unwrap().to_owned();
        let browser = Browser::signed_in(admin, &key).await;
        let csrf = value(&browser.open("/").await, "csrf");
        Self { client: admin.with_key(Some(&key)), cookie: browser.cookie, csrf }
    }

    async fn submit_from(&self, site: &str, fields: &[(&str, &str)]) -> Response {
        let mut body = String::new();
        for (name, value) in [&[("csrf", self.csrf.as_str())], fields].concat() {
            let file = if name == "file" { "; filename=\"links.csv\"" } else { "" };
            write!(body, "--b\r\nContent-Disposition: form-data; name=\"{name}\"{file}\r\n\r\n{value}\r\n").unwrap();
        }
        let headers = [
            ("accept", "text/html"),
            ("content-type", "multipart/form-data; boundary=b"),
            ("cookie", &self.cookie),
            ("sec-fetch-site", site),
        ];
        let client = self.client.with_key(None);
        client.send(client.request(Method::POST, "/ui/import", &headers, Body::from(body + "--b--\r\n"))).await
    }

    async fn submit(&self, fields: &[(&str, &str)]) -> Response {
        self.submit_from("same-origin", fields).await
    }

    /// Presses the button that imports, on a page that has it.
    async fn confirm(&self, page: &Response, choices: &[(&str, &str)]) -> Response {
        let (input, confirmed) = (value(page, "input"), value(page, "confirmed"));
        self.submit(&[&[("input", input.as_str()), ("confirmed", &confirmed)], choices].concat()).await
    }

    /// Previews a file, and imports it.
    async fn import(&self, file: &str, choices: &[(&str, &str)]) -> Response {
        let preview = self.submit(&[&[("file", file)], choices].concat()).await;
        self.confirm(&preview, choices).await
    }

    async fn links(&self) -> usize {
        self.client.get("/api/v1/links").await.json()["links"].as_array().unwrap().len()
    }
}

#[track_caller]
fn after(page: &Response, start: &str) -> String {
    let (_, rest) = page.text().split_once(start).unwrap_or_else(|| panic!("no {start} in {}", page.text()));
    decode_html_entities(rest.split('"').next().unwrap()).into_owned()
}

#[track_caller]
fn value(page: &Response, field: &str) -> String {
    after(page, &format!("name=\"{field}\" value=\""))
}

/// The file behind "Save the results".
fn results(page: &Response) -> String {
    String::from_utf8(STANDARD.decode(after(page, ";base64,")).unwrap()).unwrap()
}

/// Checks a page's status and text, and that it mentions no command-line flag.
#[track_caller]
fn says(page: &Response, status: u16, text: &str) {
    let html = decode_html_entities(page.text());
    assert!(page.status == status && html.contains(text) && !html.contains(" --"), "{}: {html}", page.status);
}

#[tokio::test]
async fn an_owner_previews_an_export_on_one_node_and_imports_it_once_on_another() {
    let fleet = Fleet::small(2).await;
    let first = Person::of(&fleet.client(0), &LINKS).await;
    let second = Person { client: fleet.client(1), ..first.clone() };
    let file =
        format!("{BITLY},,https://example.com/new,No name,,,\n,,=HYPERLINK(1),,,,\n,,https://a.example/;=1,,,,\n");
    let preview = first.submit(&[("file", &file)]).await;
    for text in ["Bitly", "4 links can be imported", "3 rows will be left out", "“Campaign”", "1,520 clicks"] {
        says(&preview, 200, text);
    }
    assert!(!preview.text().contains("<b>"));
    assert_eq!(first.links().await, 0);

    let (done, again) = tokio::join!(second.confirm(&preview, &[]), first.confirm(&preview, &[]));
    let (done, again) = if done.text().contains("Imported 4 links") { (done, again) } else { (again, done) };
    says(&done, 200, "Imported 4 links");
    // Each of these nodes has its own address in its short URLs.
    let on_any_node = |page| results(page).replace(&fleet.nodes[0].base, &fleet.nodes[1].base);
    assert_eq!((on_any_node(&again).replace("existed", "created"), first.links().await), (on_any_node(&done), 4));
    for (name, path) in [("menu", "menu"), ("3xAb1Cd", "menu"), ("spring-sale", "sale"), ("3xAb2Ef", "sale")] {
        assert_eq!(second.client.location(name).await, format!("https://example.com/{path}"));
    }
    let menu = &first.client.get("/api/v1/links?sort=clicks").await.json()["links"][0];
    assert!(menu["clicks"].as_u64() >= Some(1520) && menu["created_at"].as_str().unwrap().starts_with("2023-03-01"));
    let table = results(&done);
    let lines: Vec<_> = table.lines().collect();
    assert_eq!((lines[0], lines.len()), ("\u{feff}line,short_url,url,result,problem", 8));
    assert!(lines[1].ends_with(r#"/menu","https://example.com/menu","created","""#), "{table}");
    assert!(lines[3].contains(r#""not imported","Column “Bitlink”"#), "{table}");
    assert!(lines[6].contains("\"'=HYPERLINK(1)\"") && lines[7].contains("/%3B=1"), "{table}");
}

#[tokio::test]
async fn nothing_is_imported_until_the_visitor_has_seen_how_it_is_read() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "url,Poster name,expires\nhttps://example.com/a,fair,03/04/2031\n";
    let unclear = person.submit(&[("file", file)]).await;
    says(&unclear, 200, "The import can’t begin yet");
    assert!(!unclear.text().contains("name=\"confirmed\""));
    let choices = |dates| [("dates", dates), ("column", "Poster%20name"), ("becomes", "alias")];
    let input = value(&unclear, "input");
    let preview = person.submit(&[&[("input", input.as_str())], &choices("month")[..]].concat()).await;
    says(&preview, 200, "expires 4 Mar 2031");
    let changed = person.confirm(&preview, &choices("day")).await;
    says(&changed, 200, "expires 3 Apr 2031");
    assert_eq!(person.links().await, 0);
    says(&person.confirm(&changed, &choices("day")).await, 200, "Imported 1 link");
    says(&person.confirm(&preview, &choices("month")).await, 200, "import again with “Update links that exist”");
    let link = person.client.get("/api/v1/links/fair").await.json();
    assert!(link["expires_at"].as_str().unwrap().starts_with("2031-04-0"), "{link}");
}

#[tokio::test]
async fn a_preview_shows_days_and_times_as_the_file_has_them() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "url,valid_from,expires_at,created_at\nhttps://example.com/a,2031-03-01,2031-03-04,2020-02-01\n\
                https://example.com/b,2031-05-01 00:30,2031-05-04 22:15,\nhttps://example.com/c,,9999-12-31,2099-01-01\n";
    for zone in ["America/New_York", "Asia/Tokyo", "UTC"] {
        let preview = person.submit(&[("file", file), ("time_zone", zone)]).await;
        says(&preview, 200, "works from 1 Mar 2031");
        says(&preview, 200, "expires 4 Mar 2031");
        says(&preview, 200, "created 1 Feb 2020");
        says(&preview, 200, "expires 31 Dec 9999");
        assert!(!preview.text().contains("23:59 (") && !preview.text().contains("Jan 2099"));
        says(&preview, 200, &format!("works from 1 May 2031, 00:30 ({zone})"));
        says(&preview, 200, &format!("expires 4 May 2031, 22:15 ({zone})"));
    }
}

#[tokio::test]
async fn the_rest_of_an_import_can_follow_when_the_rate_limit_allows_it() {
    let node = TestNode::start_with(&[("http.limits.create", "2/1h")]).await;
    let person = Person::of(&node.client(), &LINKS).await;
    let list = "url\ttitle\nhttps://a.example/\tA\nhttps://b.example/\tB\nhttps://c.example/\tC\n";
    let partly = person.confirm(&person.submit(&[("list", list)]).await, &[]).await;
    says(&partly, 200, "1 link couldn’t be imported yet");
    assert_eq!(person.links().await, 2);
    // Each API key has its own rate limit.
    let later = Person::of(&node.client(), &LINKS).await;
    says(&later.confirm(&partly, &[]).await, 200, "Imported 1 link");
    assert_eq!(person.links().await, 3);
}

#[tokio::test]
async fn a_form_that_is_foreign_empty_or_too_large_imports_nothing() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let preview = person.submit(&[("list", "https://example.com/")]).await;
    let (input, confirmed) = (value(&preview, "input"), value(&preview, "confirmed"));
    let form = [("input", input.as_str()), ("confirmed", &confirmed)];
    assert_eq!(person.submit_from("cross-site", &form).await.status, 403);
    assert_eq!(Person { csrf: "wrong".to_owned(), ..person.clone() }.submit(&form).await.status, 403);
    assert_eq!(Person::of(&node.client(), &["links:read"]).await.submit(&form).await.status, 403);
    let signed_out = Person { cookie: String::new(), ..person.clone() }.submit(&form).await;
    assert!(signed_out.header("location").starts_with("/login?next=%2Fui%2Fimport"), "{signed_out:?}");

    says(&person.submit(&[("list", " \r\n")]).await, 422, "Choose a file, or paste a list.");
    says(&person.submit(&[("file", "")]).await, 422, "That file is empty.");
    says(&person.submit(&[("file", BITLY), ("list", "a.example")]).await, 422, "not both");
    says(&person.submit(&[("file", BITLY), ("time_zone", "Mars")]).await, 200, "That time zone is unknown.");
    assert_eq!(person.submit(&[("input", "no Base64")]).await.status, 400);
    for file in ["https://a.example/\n".repeat(10_001), "x".repeat((2 << 20) + 1), "x".repeat(8 << 20)] {
        says(&person.submit(&[("file", &file)]).await, 413, "more than 2 MB or 10,000 links");
    }
    assert_eq!(person.links().await, 0);
}

#[tokio::test]
async fn several_urls_on_the_front_page_become_one_link_only_if_the_visitor_says_so() {
    let node = TestNode::start_open().await;
    let mut visitor = Browser::new(&node.client());
    let url = "https://a.example/https://b.example/";
    says(&visitor.submit("/ui/shorten", &[("url", url)]).await, 422, "Sign in and import");
    let all = async || node.client().get("/api/v1/links?owner=all").await.json()["links"].take();
    assert_eq!(all().await, json!([]));
    says(&visitor.submit("/ui/shorten", &[("url", url), ("single", "yes")]).await, 200, "Your short link is ready");
    assert_eq!(all().await[0]["url"], url);
}

#[tokio::test]
async fn the_preview_says_where_each_host_goes_and_every_name_works_there() {
    let node = TestNode::start().await;
    for (host, teams) in [("go.test", json!(null)), ("rest.test", json!(null)), ("theirs.test", json!([1]))] {
        node.client().put(&format!("/api/v1/short-domains/{host}"), &json!({ "teams": teams })).await;
    }
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "Link,Custom Link,Long URL\nbit.ly/3xAb1Cd,go.test/menu,https://example.com/menu\n\
                ,theirs.test/x,https://example.com/x\n";
    let preview = person.submit(&[("file", file), ("domain", "rest.test")]).await;
    for part in ["go.test/menu", "1 link of bit.ly goes to rest.test", "create links on theirs.test"] {
        assert!(preview.text().contains(part), "{part}: {}", preview.text());
    }
    for heading in ["Imported 1 link", "No new links"] {
        says(&person.confirm(&preview, &[("domain", "rest.test")]).await, 200, heading);
        assert_eq!(person.links().await, 2);
    }
    for (host, path) in [("go.test", "/menu"), ("rest.test", "/3xAb1Cd")] {
        let visit = node.visitor().get_with(path, &[("host", host)]).await;
        assert_eq!(visit.header("location"), "https://example.com/menu");
    }
}

#[tokio::test]
async fn a_row_that_points_at_another_one_is_shown_and_imported_as_its_name() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let base = &node.node.public_url;
    let file = format!("alias,url\nwhen,{base}/hours\nhours,https://example.com/open\nloop,{base}/loop\n");
    let preview = person.submit(&[("file", &file)]).await;
    for text in ["1 link can be imported", ">when<", "becomes a further name", "1 row will be left out", "circle"] {
        says(&preview, 200, text);
    }
    let done = person.confirm(&preview, &[]).await;
    says(&done, 200, "<dt>already here</dt><dd>0</dd>");
    says(&done, 200, "<dt>further names</dt><dd>1</dd>");
    assert!(results(&done).contains(&format!(r#""2","{base}/when""#)), "{}", results(&done));
    assert_eq!((person.links().await, &*person.client.location("when").await), (1, "https://example.com/open"));
}

#[tokio::test]
async fn a_row_that_the_server_refuses_leaves_its_name_to_the_next_row() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = "url,alias\nhttp://192.168.0.1/,same\nhttps://example.com/ok,same\nhttps://example.com/late,same\n";
    let preview = person.submit(&[("file", file)]).await;
    says(&preview, 200, "1 link can be imported");
    says(&person.confirm(&preview, &[]).await, 200, "Imported 1 link");
    assert_eq!(person.client.location("same").await, "https://example.com/ok");
}

#[tokio::test]
async fn a_heading_above_the_header_row_is_suggested_for_its_column() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let file = ",,Password\nslug,url,Staff\n# Ours\ndesk,https://example.com/desk,open-sesame\n";
    let unclear = person.submit(&[("file", file)]).await;
    for text in ["“Password” seems to be its heading", "suggested: check it", "<option value=\"password\" selected>"]
    {
        says(&unclear, 200, text);
    }
    let choices = [("column", "Staff"), ("becomes", "password")];
    let preview = person.submit(&[&[("file", file)], &choices[..]].concat()).await;
    says(&preview, 200, "needs a password");
    says(&person.confirm(&preview, &choices).await, 200, "Skipped as a comment: line 3");
}

#[tokio::test]
async fn a_corrected_file_adds_only_its_new_rows_and_those_whose_links_were_deleted() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    let import = async |rows: &str| {
        let preview = person.submit(&[("file", &format!("url,title,expires_at,max_visits\n{rows}"))]).await;
        (person.confirm(&preview, &[]).await, preview)
    };
    let equal = "https://example.com/a,Poster,,\n".repeat(3);
    let (done, preview) = import(&format!("broken,B,,\n{equal}https://example.com/c,C,2040-01-31,\n")).await;
    says(&done, 200, "Imported 4 links");
    assert!(!preview.text().contains("every other file"));
    // The spreadsheet has sorted the rows, and written the date in its own way.
    let corrected = format!("https://example.com/c,C,31.01.2040,\nhttps://example.com/b,B,,\n{equal}");
    says(&import(&corrected).await.0, 200, "Imported 1 link");
    for _ in 0..2 {
        let code = person.client.get("/api/v1/links?q=Poster").await.json()["links"][0]["code"].take();
        person.client.delete(&format!("/api/v1/links/{}", code.as_str().unwrap())).await;
        says(&import(&corrected).await.0, 200, "Imported 1 link");
        assert_eq!(person.links().await, 5);
    }

    let moved = person.submit(&[("file", "expires_at,title,url\n2040-01-31,C,https://example.com/c\n")]).await;
    says(&person.confirm(&moved, &[]).await, 200, "No new links");
    for (row, said) in
        [(r#""a,b",2040-03-24 14:30"#, "Imported 1 link"), (r#""b,a",2040-03-24T15:30:00+01:00"#, "No new links")]
    {
        let file = format!("url,title,tags,expires_at\nhttps://example.com/e,E,{row}\n");
        says(&person.confirm(&person.submit(&[("file", &file)]).await, &[]).await, 200, said);
    }
    for day in ["2039-03-04", "2039-04-03"] {
        says(&import(&format!("https://example.com/d,D,{day},\n")).await.0, 200, "Imported 1 link");
    }

    let voucher = "https://example.com/gift,Voucher,,1\n";
    for (rows, links) in [(2, 10), (2, 10), (3, 13)] {
        says(&import(&voucher.repeat(rows)).await.1, 200, "get new links from every other file");
        assert_eq!(person.links().await, links);
    }
}

#[tokio::test]
async fn the_preview_of_an_old_table_says_what_is_kept_and_what_is_lost() {
    let node = TestNode::start().await;
    let person = Person::of(&node.client(), &LINKS).await;
    person.client.create(&json!({ "url": "https://example.com/old", "alias": "sale", "title": "Saved" })).await;
    let table = person.client.with_key(None).get_with("/ui/links.csv", &[("cookie", &person.cookie)]).await;
    let newer = json!({ "url": "https://example.com/new", "title": "Theirs" });
    person.client.patch("/api/v1/links/sale", &newer).await;
    let preview = person.submit(&[("file", &table.text().replace("Saved", "Mine")), ("update", "yes")]).await;
    says(&preview, 200, "The newer “url” stays");
    says(&preview, 200, "“title” was also changed since the file was saved");
    person.import(&table.text().replace("Saved", "Mine"), &[("update", "yes"), ("overwrite", "yes")]).await;
    let link = person.client.get("/api/v1/links/sale").await.json();
    assert_eq!([&link["url"], &link["title"]], ["https://example.com/new", "Mine"]);
}
