//! `stint links import --from`: every link of a running Shlink or YOURLS arrives once, whatever happens meanwhile.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::{get, post};
use parking_lot::Mutex;
use serde_json::{Map, Value, json};

use crate::support::{TestNode, command};

const KEY: &str = "the-secret-of-the-source";
/// More links than fit on one page of the API.
const LINKS: usize = 1100;

type Shared = Arc<Mutex<Shortener>>;
/// Runs before a page is answered, with its start and size. It can change the links, or answer with an error.
type Hook = Box<dyn FnMut(&mut Vec<usize>, usize, usize) -> Option<StatusCode> + Send>;

/// A mock of the endpoints with which Shlink and YOURLS list links.
struct Shortener {
    /// The numbers of its links, newest first.
    links: Vec<usize>,
    hook: Hook,
    /// The start and size of each page that was requested.
    requests: Vec<(usize, usize)>,
}

impl Shortener {
    fn page(&mut self, key: Option<&str>, start: usize, size: usize) -> Result<Vec<usize>, StatusCode> {
        if key != Some(KEY) {
            return Err(StatusCode::FORBIDDEN);
        }
        self.requests.push((start, size));
        match (self.hook)(&mut self.links, start, size) {
            Some(status) => Err(status),
            None => Ok(self.links.iter().skip(start).take(size).copied().collect()),
        }
    }
}

async fn shlink(
    State(shortener): State<Shared>,
    Query(query): Query<HashMap<String, String>>,
    headers: HeaderMap,
) -> Result<String, StatusCode> {
    assert_eq!(query["orderBy"], "dateCreated-DESC");
    let [page, size] = ["page", "itemsPerPage"].map(|name| query[name].parse::<usize>().unwrap());
    let mut shortener = shortener.lock();
    let links = shortener.page(headers.get("x-api-key").map(|key| key.to_str().unwrap()), (page - 1) * size, size)?;
    let link = |number: usize| {
        json!({
            "shortUrl": format!("https://old.example/n{number}"), "shortCode": format!("n{number}"),
            "longUrl": format!("https://example.com/{number}"), "dateCreated": "2020-01-31T11:00:00+01:00",
            "visitsSummary": { "total": number, "nonBots": number, "bots": 0 }, "tags": [], "domain": null,
            "meta": { "validSince": null, "validUntil": null, "maxVisits": null }, "title": format!("Link {number}"),
            "crawlable": false, "forwardQuery": true, "hasRedirectRules": number == 7,
        })
    };
    let data: Value = links.into_iter().map(link).collect();
    Ok(json!({ "shortUrls": { "data": data, "pagination": { "totalItems": shortener.links.len() } } }).to_string())
}

async fn rules_of_shlink() -> String {
    let conditions = json!([{ "type": "device", "matchKey": null, "matchValue": "ios" }]);
    let rule = json!({ "longUrl": "https://example.com/app", "priority": 1, "conditions": conditions });
    json!({ "defaultLongUrl": "https://example.com/7", "redirectRules": [rule] }).to_string()
}

async fn yourls(State(shortener): State<Shared>, form: String) -> (StatusCode, String) {
    let form: HashMap<_, _> = url::form_urlencoded::parse(form.as_bytes()).into_owned().collect();
    let [start, size] = ["start", "limit"].map(|name| form.get(name).map_or(0, |number| number.parse().unwrap()));
    let (mut shortener, key) = (shortener.lock(), form.get("signature").map(String::as_str));
    let links = match shortener.page(key, start, size) {
        Ok(links) => links,
        Err(status) => return (status, json!({ "message": key, "errorCode": status.as_str() }).to_string()),
    };
    assert_eq!(["action", "filter", "format"].map(|name| form[name].as_str()), ["stats", "last", "json"]);
    let link = |(position, number): (usize, usize)| {
        let link = json!({
            "shorturl": format!("https://old.example/n{number}"), "url": format!("https://example.com/{number}"),
            "title": format!("Link {number}"), "timestamp": "2020-01-31 10:00:00", "ip": "192.0.2.1",
            "clicks": number.to_string(),
        });
        (format!("link_{position}"), link)
    };
    let links: Map<_, _> = (1..).zip(links).map(link).collect();
    let page = json!({ "links": links, "stats": { "total_links": shortener.links.len().to_string() } });
    (StatusCode::OK, format!("<b>Deprecated</b>: a plugin's warning\n{page}"))
}

struct Setup {
    node: TestNode,
    shortener: Shared,
    address: String,
    dir: tempfile::TempDir,
}

impl Setup {
    /// Starts Stint, and a server with a Shlink at `/shlink` and a YOURLS at `/yourls`.
    async fn start(hook: Hook) -> Self {
        let shortener = Arc::new(Mutex::new(Shortener { links: (1..=LINKS).rev().collect(), hook, requests: vec![] }));
        let routes = Router::new()
            .route("/shlink/rest/health", get(async || json!({ "status": "pass", "version": "4.5.0" }).to_string()))
            .route("/shlink/rest/v3/short-urls", get(shlink))
            .route("/shlink/rest/v3/short-urls/n7/redirect-rules", get(rules_of_shlink))
            .route("/yourls/yourls-api.php", post(yourls))
            .with_state(Arc::clone(&shortener));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        #[expect(clippy::disallowed_methods, reason = "it ends with the test's runtime")]
        tokio::spawn(async move { axum::serve(listener, routes).await });
        Self { node: TestNode::start().await, shortener, address, dir: tempfile::tempdir().unwrap() }
    }

    /// Returns the exit code and the output, which never has the source's key.
    async fn import(&self, path: &str, key: &str, flags: &[&str]) -> (i32, String) {
        let from = format!("{}{path}", self.address);
        let mut command = command(&[&["links", "import", "--from", &from], flags].concat());
        command.current_dir(self.dir.path()).env("STINT_FROM_KEY", key);
        command.env("STINT_SERVER", &self.node.node.public_url).env("STINT_KEY", &self.node.key);
        let output = command.output().await.unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(!said.contains(KEY), "{said}");
        (output.status.code().unwrap(), said)
    }

    /// The contents of the files that the command has left.
    fn files(&self) -> Vec<String> {
        let files = std::fs::read_dir(self.dir.path()).unwrap();
        files.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()).collect()
    }

    /// Checks that Stint has every link that the source has now.
    async fn has_all_links(&self) {
        let mut missing: BTreeSet<usize> = self.shortener.lock().links.iter().copied().collect();
        let mut cursor = Some(String::new());
        while let Some(query) = cursor {
            let page = self.node.client().get(&format!("/api/v1/links?limit=1000&sort=clicks{query}")).await.json();
            for link in page["links"].as_array().unwrap() {
                let number: usize = link["code"].as_str().unwrap()[1..].parse().unwrap();
                assert_eq!(link["url"], format!("https://example.com/{number}"));
                assert_eq!((&link["title"], &link["clicks"]), (&json!(format!("Link {number}")), &json!(number)));
                assert!(link["created_at"].as_str().unwrap().starts_with("2020-01-31T10:00:00"), "{link}");
                missing.remove(&number);
            }
            cursor = page["next_cursor"].as_str().map(|cursor| format!("&cursor={cursor}"));
        }
        assert_eq!(missing, BTreeSet::new());
        assert_eq!(self.files(), [""; 0]);
    }
}

#[tokio::test]
async fn all_links_of_shlink_arrive_while_it_restarts_and_gets_new_ones() {
    let mut requests = 0;
    let setup = Setup::start(Box::new(move |links, _, _| {
        requests += 1;
        links.insert(0, LINKS + requests);
        (requests == 3).then_some(StatusCode::BAD_GATEWAY)
    }))
    .await;
    let (status, said) = setup.import("/shlink/", KEY, &[]).await;
    assert_eq!(status, 0, "{said}");
    assert!(said.contains(&format!("{} created, 0 reused, 0 refused", setup.shortener.lock().links.len())), "{said}");
    let rules = setup.node.client().get("/api/v1/links/n7").await.json()["rules"].take();
    assert_eq!(rules, json!([{ "url": "https://example.com/app", "devices": ["ios"] }]));
    setup.has_all_links().await;
}

#[tokio::test]
async fn no_link_of_yourls_is_lost_if_it_moves_to_a_page_that_was_read() {
    let mut passes = 0;
    let setup = Setup::start(Box::new(move |links, start, _| {
        if start > 0 && passes == 0 {
            passes += 1;
            links.drain(..3);
        }
        None
    }))
    .await;
    let (status, said) = setup.import("/yourls/yourls-api.php", KEY, &[]).await;
    assert_eq!(status, 0, "{said}");
    setup.has_all_links().await;

    // Two links of the same second change places, and the total stays the same.
    setup.shortener.lock().hook = Box::new(|links, start, size| {
        links.sort_unstable();
        if start > 0 {
            links.swap(size - 1, size);
        }
        None
    });
    let (status, said) = setup.import("/yourls/admin/", KEY, &["--dry-run"]).await;
    assert!(status == 0 && said.contains(&format!("read {} links from YOURLS", LINKS - 3)), "{said}");
    assert_eq!(setup.files(), [""; 0]);
}

#[tokio::test]
async fn a_download_that_has_failed_is_continued_and_creates_nothing_until_it_is_complete() {
    let setup = Setup::start(Box::new(|_, start, _| (start > 1000).then_some(StatusCode::INTERNAL_SERVER_ERROR))).await;
    setup.shortener.lock().links = (1..=2100).rev().collect();
    let (status, said) = setup.import("/yourls", KEY, &[]).await;
    assert!(status == 1 && said.contains("500") && said.contains("run the same command"), "{said}");
    assert_eq!(setup.node.client().get("/api/v1/links").await.json()["links"], json!([]));
    let saved = setup.files().concat();
    assert!(saved.contains("old.example") && !saved.contains(KEY));

    let file = std::fs::read_dir(setup.dir.path()).unwrap().next().unwrap().unwrap().path();
    std::fs::write(file, &saved[..saved.len() - 9]).unwrap();
    {
        let mut shortener = setup.shortener.lock();
        shortener.links.drain(..50);
        shortener.links.insert(0, 3000);
        shortener.hook = Box::new(|_, _, _| None);
        shortener.requests.clear();
    }
    let (status, said) = setup.import("/yourls", KEY, &[]).await;
    assert!(status == 0 && said.contains("continuing after 1993 links"), "{said}");
    assert_eq!(setup.shortener.lock().requests[1], (997, 997));
    setup.has_all_links().await;
}

#[tokio::test]
async fn a_source_that_cannot_be_read_whole_gets_an_error_with_the_cause() {
    let setup = Setup::start(Box::new(|links, _, _| {
        links.pop();
        None
    }))
    .await;
    let wrong_key = format!("{KEY}-not");
    for (path, key, cause) in [
        ("/shlink", wrong_key.as_str(), "put a valid API key of Shlink into STINT_FROM_KEY"),
        ("/yourls", &wrong_key, "put a valid signature token of YOURLS into STINT_FROM_KEY"),
        ("/other", KEY, "is neither a Shlink nor a YOURLS"),
        (&format!("/yourls/yourls-api.php?signature={KEY}"), "", "can't have a user, password or query"),
        ("/shlink", KEY, "its pages keep changing"),
    ] {
        let (status, said) = setup.import(path, key, &[]).await;
        assert!(status == 1 && said.contains(cause), "{said}");
        assert_eq!(setup.files(), [""; 0]);
    }
    assert_eq!(setup.node.client().get("/api/v1/links").await.json()["links"], json!([]));
}
