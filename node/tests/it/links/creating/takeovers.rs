//! A URL that has led to one owner's link never leads to another owner's.

mod hosts;

use std::collections::HashMap;
use std::ops::Range;

use serde_json::{Value, json};

use crate::support::fleet::{Fleet, ready};
use crate::support::{Client, Program, Response, TestNode, in_parallel};

const LINKS: [&str; 2] = ["links:read", "links:write"];
/// The target of each owner's links.
const SITES: [&str; 2] = ["https://a.example", "https://b.example"];
/// What follows the first segment, in names and in the URLs that are visited.
const NAMES: [&str; 5] = ["", "", "/x", "/X", "/x/y"];
const URLS: [&str; 6] = ["", "/x", "/X", "/x/y", "/X/y", "/x/y/z"];
/// How many random steps a test history takes without `ignore_case`, and then again with it.
const STEPS: usize = 8;

/// Two nodes with one database. The second one ignores case.
async fn two_nodes() -> (Fleet, Program) {
    let fleet = Fleet::small(1).await;
    let caseless = fleet.serve(2, &[("STINT_IDS__SOURCE", "postgres"), ("STINT_LINKS__IGNORE_CASE", "true")]).await;
    ready(&caseless).await;
    (fleet, caseless)
}

async fn owners(admin: &Client) -> [Client; 2] {
    [admin.of_owner("a", &LINKS).await, admin.of_owner("b", &LINKS).await]
}

fn forwarding(owner: usize, alias: Option<&str>) -> Value {
    json!({ "url": SITES[owner], "alias": alias, "forward_path": true, "reuse": false })
}

fn other_case(name: &str) -> String {
    name.chars().map(|c| if c.is_ascii_lowercase() { c.to_ascii_uppercase() } else { c.to_ascii_lowercase() }).collect()
}

fn api_path(name: &str) -> String {
    format!("/api/v1/links/{}", name.replace('/', "%2F"))
}

async fn generated_code(client: &Client, owner: usize) -> String {
    client.create(&forwarding(owner, None)).await["code"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_new_name_in_another_case_takes_no_path_of_an_older_link() {
    let (fleet, caseless) = two_nodes().await;
    let [a, b] = owners(&caseless.client()).await;
    let code = generated_code(&a, 0).await;
    let imitation = format!("{}/login", other_case(&code));
    b.create(&forwarding(1, Some(&imitation))).await;
    assert_eq!(a.location(&format!("{code}/login")).await, "https://a.example/login");
    assert_eq!(a.location(&format!("{code}/login/x")).await, "https://a.example/login/x");
    assert_eq!(a.location(&imitation).await, SITES[1]);

    b.create(&forwarding(1, Some("Team/Wiki"))).await;
    a.create(&forwarding(0, Some("team"))).await;
    assert_eq!(a.location("team/wiki/x").await, "https://b.example/x");
    assert_eq!(a.location("team/other").await, "https://a.example/other");
    fleet.client(0).get("/team/wiki/x").await.problem(404, "link-not-found");

    // A backdated `created_at` doesn't give a link priority over an older link, not even after a change.
    b.create(&forwarding(1, Some("Shop/Cart"))).await;
    let mut backdated = forwarding(0, Some("shop"));
    backdated["restore"] = json!({ "created_at": "2001-01-01T00:00:00Z" });
    a.create(&backdated).await;
    assert_eq!(a.location("shop/cart/x").await, "https://b.example/x");
    a.patch(&api_path("shop"), &json!({ "title": "Shop" })).await;
    assert_eq!(a.location("shop/cart/x").await, "https://b.example/x");
}

#[tokio::test]
async fn the_paths_below_a_name_never_fall_to_a_shorter_name_of_another_owner() {
    let fleet = Fleet::small(1).await;
    let [a, b] = owners(&fleet.client(0)).await;
    let (wiki, start) = (api_path("team/wiki"), "/team/wiki/start");
    a.create(&forwarding(0, Some("team/wiki"))).await;
    a.delete(&wiki).await;
    b.create(&forwarding(1, Some("team"))).await;
    a.get(start).await.problem(410, "link-deleted");
    a.create(&forwarding(0, Some("team/wiki"))).await;
    assert_eq!(a.location("team/wiki/start").await, "https://a.example/start");
    a.patch(&wiki, &json!({ "disabled": {} })).await;
    a.get(start).await.problem(410, "link-disabled");
    a.patch(&wiki, &json!({ "disabled": null, "forward_path": null })).await;
    a.get(start).await.problem(404, "link-not-found");
    a.delete(&wiki).await;
    a.get(start).await.problem(410, "link-deleted");
    assert_eq!(a.location("team/chat").await, "https://b.example/chat");

    // `team/plain` doesn't forward longer paths, so `team/plain/x` goes to the same owner's link `team`.
    b.create(&json!({ "url": SITES[1], "alias": "team/plain" })).await;
    b.create(&forwarding(1, Some("team/passed-on"))).await;
    assert_eq!(b.location("team/plain/x").await, "https://b.example/plain/x");
    for name in ["team/plain", "team/passed-on"] {
        b.delete(&api_path(name)).await;
    }
    assert_eq!(b.location("team/plain/x").await, "https://b.example/plain/x");
    b.get("/team/passed-on/x").await.problem(410, "link-deleted");
}

#[tokio::test]
async fn clients_without_a_key_take_no_paths_from_each_other() {
    let node = TestNode::start_with(&[("auth.anonymous_create", "true"), ("links.ignore_case", "true")]).await;
    let visitor = node.visitor();
    let code = generated_code(&visitor, 0).await;
    visitor.create(&forwarding(1, Some(&format!("{}/login", other_case(&code))))).await;
    assert_eq!(visitor.location(&format!("{code}/login")).await, "https://a.example/login");
    visitor.create(&forwarding(0, Some("team/wiki"))).await;
    node.client().delete(&api_path("team/wiki")).await;
    visitor.try_create(&forwarding(1, Some("team/wiki/start"))).await.problem(409, "alias-taken");
    visitor.create(&forwarding(1, Some("team"))).await;
    visitor.get("/team/wiki/start").await.problem(410, "link-deleted");
}

/// A number below `count`, from Knuth's linear congruential generator.
pub(crate) fn next_below(random: &mut u64, count: usize) -> usize {
    *random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    usize::try_from(*random >> 33).unwrap() % count
}

/// What two owners do with a few names that overlap in as many ways as possible.
struct History {
    seed: u64,
    random: u64,
    /// The first segment of all names, in two spellings.
    roots: [String; 2],
    /// The owner and a name of each link.
    links: Vec<(usize, String)>,
    /// The owner to whose link each URL has redirected.
    published: HashMap<String, usize>,
    /// The requests that succeeded.
    log: Vec<String>,
}

impl History {
    /// The first segment is a generated code, an alias that is a valid code, or another alias.
    async fn begin(seed: u64, owners: &[Client; 2]) -> Self {
        let root = match seed % 3 {
            0 => generated_code(&owners[0], 0).await,
            1 => format!("seed{seed}"),
            _ => format!("seed-{seed}"),
        };
        let links = if seed.is_multiple_of(3) { vec![(0, root.clone())] } else { Vec::new() };
        let roots = [other_case(&root), root];
        let mut history = Self { seed, random: seed, roots, links, published: HashMap::new(), log: Vec::new() };
        history.visit_all(&owners[0]).await;
        history
    }

    fn pick(&mut self, count: usize) -> usize {
        next_below(&mut self.random, count)
    }

    async fn run(mut self, owners: &[Client; 2]) -> Self {
        self.log.push("a node starts".to_owned());
        self.visit_all(&owners[0]).await;
        for _ in 0..STEPS {
            let (request, answer) = self.step(owners).await;
            assert!(
                answer.status.is_success() || [409, 410].contains(&answer.status.as_u16()),
                "{request}: {answer:?}"
            );
            if answer.status.is_success() {
                self.log.push(request);
                self.visit_all(&owners[0]).await;
            }
        }
        self
    }

    async fn step(&mut self, owners: &[Client; 2]) -> (String, Response) {
        let (root, end) = (self.pick(2), self.pick(NAMES.len()));
        let name = format!("{}{}", self.roots[root], NAMES[end]);
        let (kind, forwards) = (self.pick(12), self.pick(4) > 0);
        if kind < 6 || self.links.is_empty() {
            let owner = self.pick(2);
            let (alias, restore) = match kind {
                0 => (format!("restored-{}-{}", self.seed, self.log.len()), json!({ "drawn_code": name })),
                _ => (name, Value::Null),
            };
            let body = json!({ "url": SITES[owner], "alias": alias, "forward_path": forwards, "restore": restore });
            let answer = owners[owner].try_create(&body).await;
            self.links.extend(answer.status.is_success().then_some((owner, alias)));
            return (format!("create {body}"), answer);
        }
        let index = self.pick(self.links.len());
        let (owner, link) = self.links[index].clone();
        let (client, path) = (&owners[owner], api_path(&link));
        let change = match kind {
            6 => return (format!("delete {link}"), client.delete(&path).await),
            7 => return (format!("reclaim {link}"), client.try_create(&forwarding(owner, Some(&link))).await),
            8 | 9 => json!({ "alias": name }),
            10 => json!({ "forward_path": self.pick(2) == 0 }),
            _ => json!({ "disabled": (self.pick(2) == 0).then(|| json!({})) }),
        };
        (format!("change {link} {change}"), client.patch(&path, &change).await)
    }

    async fn visit_all(&mut self, client: &Client) {
        for url in self.roots.iter().flat_map(|root| URLS.map(|end| format!("/{root}{end}"))) {
            let answer = client.head(&url).await;
            match SITES.iter().position(|site| answer.header("location").starts_with(site)) {
                Some(owner) => {
                    let first = *self.published.entry(url.clone()).or_insert(owner);
                    assert_eq!(owner, first, "seed {}: {url} has a new owner after {:#?}", self.seed, self.log);
                }
                None => assert!([404, 410].contains(&answer.status.as_u16()), "{url}: {answer:?}"),
            }
        }
    }
}

/// Starts a random sequence of link operations for each seed, and runs its first steps on this node.
async fn begin(seeds: Range<u64>, admin: &Client) -> Vec<History> {
    let owners = owners(admin).await;
    in_parallel(4, seeds, async |seed| History::begin(seed, &owners).await.run(&owners).await).await
}

/// Continues test histories on a node that ignores case, and starts new histories there from `seeds`.
async fn finish(mut histories: Vec<History>, seeds: Range<u64>, admin: &Client) {
    histories.extend(begin(seeds, admin).await);
    let owners = owners(admin).await;
    let histories = in_parallel(4, histories, |history| history.run(&owners)).await;
    let is_shared = |history: &&History| (0..2).all(|owner| history.published.values().any(|it| *it == owner));
    let shared = histories.iter().filter(is_shared).count();
    assert!(shared * 4 >= histories.len(), "both owners got URLs in only {shared} histories");
}

#[tokio::test]
async fn whatever_two_owners_do_no_url_changes_its_owner_in_sqlite() {
    let node = TestNode::start().await;
    let histories = begin(0..12, &node.client()).await;
    let node = node.restart_with(&[("links.ignore_case", "true")]).await;
    finish(histories, 12..18, &node.client()).await;
}

#[tokio::test]
async fn whatever_two_owners_do_no_url_changes_its_owner_in_postgres() {
    let (fleet, caseless) = two_nodes().await;
    let histories = begin(30..39, &fleet.client(0)).await;
    finish(histories, 39..45, &caseless.client()).await;
}
