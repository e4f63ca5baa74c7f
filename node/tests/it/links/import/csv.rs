//! Importing CSV: files of spreadsheets and other shorteners are imported correctly, or refused with one error line.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::support::{Program, command, eventually, run_client};

/// A node and a directory for files to import.
struct Setup {
    program: Program,
    dir: tempfile::TempDir,
}

/// The result of an import.
struct Imported {
    status: Option<i32>,
    said: String,
    results: Vec<Value>,
}

impl Setup {
    async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self { program: Program::start(&dir.path().join("data")).await, dir }
    }

    async fn import(&self, content: impl AsRef<[u8]>, flags: &[&str]) -> Imported {
        let (input, results) = (self.dir.path().join("links.csv"), self.dir.path().join("results.ndjson"));
        fs::write(&input, content).unwrap();
        let arguments = ["links", "import", input.to_str().unwrap(), "--results", results.to_str().unwrap()];
        let output = run_client(&self.program, &[&arguments[..], flags].concat()).await;
        assert!(!self.dir.path().join("links.csv.stint-import").exists(), "a finished import leaves nothing behind");
        let text = fs::read_to_string(&results).unwrap_or_default();
        let _ = fs::remove_file(results);
        Imported {
            status: output.status.code(),
            said: [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text)).concat(),
            results: text.lines().map(|line| serde_json::from_str(line).unwrap()).collect(),
        }
    }

    async fn link(&self, code: &str) -> Value {
        self.program.client().get(&format!("/api/v1/links/{code}")).await.json()
    }

    async fn links(&self) -> usize {
        let page = self.program.client().get("/api/v1/links?limit=1000&owner=all").await.json();
        page["links"].as_array().unwrap().len()
    }
}

impl Imported {
    #[track_caller]
    fn all_created(&self, count: usize) {
        assert_eq!(self.status, Some(0), "{}", self.said);
        assert!(self.said.contains(&format!("{count} created, 0 reused, 0 refused")), "{}", self.said);
    }

    /// The error for a refused file, which must be one line.
    #[track_caller]
    fn refusal(&self) -> &str {
        assert_eq!(self.status, Some(1), "{}", self.said);
        assert_eq!(self.said.trim_end().lines().count(), 1, "{}", self.said);
        &self.said
    }
}

/// The rows as CSV. Some programs quote every cell, others only those that need it.
fn csv(rows: &[[&str; 4]], delimiter: char, quote_all: bool, ending: &str) -> String {
    let cell = |cell: &&str| {
        let needs_quotes = quote_all || cell.contains([delimiter, '"']);
        if needs_quotes { format!("\"{}\"", cell.replace('"', "\"\"")) } else { (*cell).to_owned() }
    };
    rows.iter().map(|row| row.iter().map(cell).collect::<Vec<_>>().join(&delimiter.to_string()) + ending).collect()
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{FEFF}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[tokio::test]
async fn a_table_creates_the_same_links_in_every_variant_of_csv() {
    let setup = Setup::start().await;
    let (shoes, hats) = ("https://example.com/shoes;size=42,43?a=1", "https://example.com/größe");
    let mut number = 0;
    for delimiter in [',', ';', '\t', '|'] {
        for (quote_all, ending, mark) in [(false, "\n", ""), (true, "\r\n", "\u{FEFF}"), (false, "\r\n", "UTF-16")] {
            number += 1;
            let (first, second) = (format!("shoes-{number}"), format!("hats-{number}"));
            let table = [
                ["Long URL", "Back-half", "Title", "Tags"],
                [shoes, &first, "Shoes, \"red\"; 42", "sale,red"],
                ["", "", "", ""],
                [hats, &second, "", ""],
            ];
            let text = csv(&table, delimiter, quote_all, ending);
            let content = if mark == "UTF-16" { utf16(&text) } else { format!("{mark}{text}").into_bytes() };
            let imported = setup.import(content, &[]).await;
            imported.all_created(2);
            let lines: Vec<_> = imported.results.iter().map(|line| line["line"].as_u64().unwrap()).collect();
            assert_eq!(lines, [2, 4], "{text}");
            let link = setup.link(&first).await;
            assert_eq!((&link["url"], &link["title"]), (&shoes.into(), &"Shoes, \"red\"; 42".into()), "{text}");
            assert_eq!(link["tags"], serde_json::json!(["red", "sale"]));
            assert_eq!(setup.link(&second).await["url"], "https://example.com/gr%C3%B6%C3%9Fe");
        }
    }
}

#[tokio::test]
async fn exports_of_other_shorteners_keep_their_codes() {
    let setup = Setup::start().await;
    let target = "https://www.example.com/shoes";
    let files = [
        ("bitly", "created_at,long_url,link,title,tags\n2024-01-31T10:00:00+0000,{url},https://bit.ly/{code},Shoes,\n"),
        ("bitlink", "Link,Long URL,Clicks\nbit.ly/{code},{url},7\n"),
        (
            "shlink",
            "createdAt,title,shortUrl,domain,shortCode,longUrl,tags,visits\nx,,https://s.test/no,,{code},{url},a|b,3\n",
        ),
        (
            "yourls",
            "\"keyword\",\"url\",\"title\",\"timestamp\",\"ip\",\"clicks\"\n\"{code}\",\"{url}\",\"\",\"\",\"\",\"0\"\n",
        ),
        ("rebrandly", "Slashtag;Destination URL\n{code};{url}\n"),
        ("kutt", "link,address,target,description,visit_count\nhttps://kutt.it/{code},{code},{url},,1\n"),
        ("dub", "domain,key,url\ndub.sh,{code},{url}\n"),
        ("excel", "sep=;\r\nURL;Alias\r\n{url};{code}\r\n"),
        ("sheets", "Our links,,\n,,\nurl,short link,notes\n{url},https://tinyurl.com/{code}?x=1,\n"),
        ("bare", "https://bit.ly/{code},{url}\n"),
        ("bare-turned", "{url},https://bit.ly/{code}\n"),
        ("code-first", "{code},{url}\n"),
        ("bare-tabs", "{url}\t{code}\n"),
        ("bare-quotes", "\"{url}\",\"{code}\"\n"),
    ];
    for (code, content) in files {
        let imported = setup.import(content.replace("{code}", code).replace("{url}", target), &[]).await;
        assert_eq!(imported.status, Some(0), "{code}: {}", imported.said);
        assert_eq!(setup.program.client().location(code).await, target, "{content}");
    }
    assert_eq!(setup.links().await, files.len());
}

#[tokio::test]
async fn a_file_that_can_be_read_in_two_ways_is_refused_until_its_format_is_named() {
    let setup = Setup::start().await;
    let either = "https://example.com/a,summer1\nhttps://example.com/b,summer2\n";
    let said = setup.import(either, &[]).await.refusal().to_owned();
    assert!(said.contains("line 1") && said.contains("--format text") && said.contains("--format csv"), "{said}");
    for nameless in ["https://example.com/a,summer1,Shoes and hats\n", "https://a.example/x,https://b.example/y\n"] {
        let said = setup.import(nameless, &[]).await.said;
        assert!(said.contains("line 1") && said.contains("short_url,url"), "{said}");
    }
    assert_eq!(setup.links().await, 0);
    setup.import(either, &["--format", "csv"]).await.all_created(2);
    assert_eq!(setup.program.client().location("summer1").await, "https://example.com/a");
    let imported = setup.import(either, &["--format", "text"]).await;
    imported.all_created(2);
    assert_eq!(imported.results[0]["url"], "https://example.com/a,summer1");
}

#[tokio::test]
async fn a_list_of_urls_may_hold_commas_but_no_two_urls_in_a_line() {
    let setup = Setup::start().await;
    let list = "https://example.com/maps/@52.5,13.4,15z\nhttps://example.com/;b\nhttps://example.com/a,b\n";
    setup.import(list, &[]).await.all_created(3);
    let two = "https://example.com/\nhttps://sho.rt/3xYzA1b,https://www.example.com/shoes\n";
    let imported = setup.import(two, &[]).await;
    assert_eq!(imported.status, Some(1));
    assert!(imported.said.contains("line 2: ") && imported.said.contains("--format"), "{}", imported.said);
    setup.import(two, &["--format", "text"]).await;
    assert_eq!(setup.links().await, 5);
}

#[tokio::test]
async fn invalid_rows_are_reported_and_the_others_imported() {
    let setup = Setup::start().await;
    setup.program.client().create(&serde_json::json!({ "url": "https://example.com/", "alias": "taken" })).await;
    let rows = "url,code,title\n\
                https://example.com/1,taken,\n\
                https://example.com/2,two words,\n\
                https://example.com/3,b,c,d\n\
                ,nothing,\n\
                https://example.com/5,five,\"Two\nlines\"\n\
                https://example.com/7,seven,\"open\n\
                https://example.com/8,eight,\n";
    let imported = setup.import(rows, &[]).await;
    assert_eq!(imported.status, Some(1));
    let found: Vec<_> = imported.results.iter().map(|line| (line["line"].as_u64(), line["status"].as_u64())).collect();
    let expected = [(2, 409), (3, 422), (4, 422), (5, 422), (6, 201), (8, 422), (9, 201)];
    assert_eq!(found, expected.map(|(line, status)| (Some(line), Some(status))), "{:?}", imported.results);
    assert_eq!(setup.link("five").await["title"], "Two lines");
    assert!(imported.said.contains("line 4: the row has 4 cells"), "{}", imported.said);
    assert_eq!(setup.program.client().location("eight").await, "https://example.com/8");
}

#[tokio::test]
async fn an_import_of_csv_that_was_killed_goes_on_where_it_stopped() {
    let setup = Setup::start().await;
    let input = setup.dir.path().join("links.csv");
    let row = |n: u32| format!("code-{n},https://example.com/{n},\"line\n{n}\"\n");
    fs::write(&input, format!("code,url,title\n{}", (0..1500).map(row).collect::<String>())).unwrap();
    let state = Path::new(&input).with_extension("csv.stint-import");
    let arguments = ["links", "import", input.to_str().unwrap(), "--jobs", "10"];
    let environment = [("STINT_SERVER", &setup.program.base), ("STINT_KEY", &setup.program.key)];
    let mut first = command(&arguments).envs(environment).spawn().unwrap();
    eventually("the import saves its progress", || async {
        let noted = fs::read(&state).ok().and_then(|state| serde_json::from_slice::<Value>(&state).ok());
        noted.is_some_and(|state| state["line"].as_u64() > Some(0))
    })
    .await;
    first.kill().await.unwrap();
    let output = run_client(&setup.program, &arguments).await;
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("imported 1500 lines: 1500 created"), "{output:?}");
    let exported = run_client(&setup.program, &["links", "export"]).await;
    assert_eq!(String::from_utf8(exported.stdout).unwrap().lines().count(), 1500);
}
