//! A URL never passes to another owner's link, even with several hosts that become domains, except by a hand-over.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{NAMES, api_path, next_below, other_case, owners, two_nodes};
use crate::support::short_domains::register;
use crate::support::{Client, Response, TestNode, in_parallel};

/// The node's own host, and two hosts that the test registers as further short domains.
const HOSTS: [&str; 3] = ["127.0.0.1", "one.example", "two.example"];
const URLS: [&str; 4] = ["", "/x", "/X", "/x/y/z"];
const TEAMS: [&str; 2] = ["a", "b"];
/// Each link's target is this URL plus a unique number, so a redirect shows which link has answered.
const SITE: &str = "https://example.com/";
/// How many random operations a test case runs before, between and after the registrations of the two domains.
const STEPS: usize = 6;

struct Clients {
    admin: Client,
    owners: [Client; 2],
}

/// The link that answers for a URL, by its generated code, and whether the URL is one of its names.
type Answer = (String, bool);

#[derive(Default)]
struct History {
    seed: u64,
    random: u64,
    /// For each target: the generated code of its link, and the domain and alias with which it was requested.
    targets: Vec<(String, &'static str, String)>,
    /// The owner of each link, by its generated code.
    owners: BTreeMap<String, usize>,
    /// The link that answered each URL at the last visit.
    answers: BTreeMap<String, Answer>,
    /// The owner to which each URL has led since the last hand-over.
    published: BTreeMap<String, usize>,
    /// The link of each URL that matches a code or alias exactly, without a forwarded path.
    named: BTreeMap<String, String>,
    hand_overs: usize,
    log: Vec<String>,
}

impl History {
    fn pick(&mut self, count: usize) -> usize {
        next_below(&mut self.random, count)
    }

    /// The first segment of all names, in two spellings. It is a valid code in every other history.
    fn roots(&self) -> [String; 2] {
        let root = format!("host{}{}", if self.seed.is_multiple_of(2) { "" } else { "-" }, self.seed);
        [other_case(&root), root]
    }

    /// Runs more random operations. `domains` says how many of the `HOSTS` are short domains by now.
    async fn run(mut self, clients: &Clients, domains: usize, is_same_node: bool) -> Self {
        self.log.push(format!("there are {domains} domains"));
        let before = self.visit_all(&clients.admin).await;
        assert!(
            !is_same_node || before == self.answers,
            "seed {}: a registration changes nothing: {:#?}",
            self.seed,
            self.log
        );
        for _ in 0..STEPS {
            let (request, answer) = self.step(clients, domains).await;
            assert!(
                answer.status.is_success() || [409, 410].contains(&answer.status.as_u16()),
                "{request}: {answer:?}"
            );
            if !answer.status.is_success() {
                continue;
            }
            let is_hand_over = request.starts_with("hand");
            self.log.push(request);
            if is_hand_over {
                self.published.clear();
                self.hand_overs += 1;
            }
            let before = self.visit_all(&clients.admin).await;
            if is_hand_over {
                let changed = before.iter().find(|(url, answer)| self.answers.get(*url) != Some(answer));
                assert_eq!(changed, None, "seed {}: a hand-over has changed a link: {:#?}", self.seed, self.log);
            }
        }
        self
    }

    async fn step(&mut self, clients: &Clients, domains: usize) -> (String, Response) {
        let (root, end, kind) = (self.pick(2), self.pick(NAMES.len()), self.pick(12));
        let name = format!("{}{}", self.roots()[root], NAMES[end]);
        if kind < 6 || self.targets.is_empty() {
            // The newest domain has the fewest names so far.
            let (owner, domain) = (self.pick(2), HOSTS[self.pick(domains + 1).min(domains - 1)]);
            return self.create(clients, owner, domain, name).await;
        }
        let index = self.pick(self.targets.len());
        let (code, domain, alias) = self.targets[index].clone();
        let (owner, path) = (self.owners[&code], format!("{}?domain={domain}", api_path(&alias)));
        let change = match kind {
            6 => return (format!("delete {path}"), clients.owners[owner].delete(&path).await),
            7 => return self.create(clients, owner, domain, alias).await,
            8 => json!({ "alias": name }),
            9 => json!({ "forward_path": self.pick(2) == 0 }),
            _ => {
                let (path, team) = (path.replace('?', "/owner?"), TEAMS[1 - owner]);
                let answer = clients.admin.put(&path, &json!({ "owner": team })).await;
                self.owners.extend(answer.status.is_success().then_some((code, 1 - owner)));
                return (format!("hand {path} to {team}"), answer);
            }
        };
        (format!("change {path} {change}"), clients.owners[owner].patch(&path, &change).await)
    }

    async fn create(
        &mut self,
        clients: &Clients,
        owner: usize,
        domain: &'static str,
        alias: String,
    ) -> (String, Response) {
        let (url, forwards) = (format!("{SITE}{}", self.targets.len()), self.pick(3) > 0);
        let body = json!({ "url": url, "alias": alias, "domain": domain, "forward_path": forwards });
        let answer = clients.owners[owner].try_create(&body).await;
        if answer.status.is_success() {
            let link = answer.json();
            let code = link.get("drawn_code").or_else(|| link.get("code")).and_then(Value::as_str).unwrap().to_owned();
            assert_eq!(*self.owners.entry(code.clone()).or_insert(owner), owner, "{body} after {:#?}", self.log);
            self.targets.push((code, domain, alias));
        }
        (format!("{} creates {body}", TEAMS[owner]), answer)
    }

    /// Checks all URLs on all hosts. Returns the answers of the visit before.
    async fn visit_all(&mut self, client: &Client) -> BTreeMap<String, Answer> {
        let before = std::mem::take(&mut self.answers);
        let paths: Vec<_> = self.roots().iter().flat_map(|root| URLS.map(|end| format!("/{root}{end}"))).collect();
        for (host, path) in HOSTS.iter().flat_map(|host| paths.iter().map(move |path| (*host, path))) {
            let (url, answer) = (format!("{host}{path}"), client.get_with(path, &[("host", host)]).await);
            let Some(target) = answer.header("location").strip_prefix(SITE) else {
                assert!([404, 410].contains(&answer.status.as_u16()), "{url}: {answer:?}");
                continue;
            };
            let (code, ..) = &self.targets[target.split('/').next().unwrap().parse::<usize>().unwrap()];
            let (owner, is_name) = (self.owners[code], !target.contains('/'));
            let first = *self.published.entry(url.clone()).or_insert(owner);
            assert_eq!(owner, first, "seed {}: {url} has a new owner after {:#?}", self.seed, self.log);
            if is_name {
                self.named.entry(url.clone()).or_insert_with(|| code.clone());
            }
            let first = self.named.get(&url).unwrap_or(code);
            assert_eq!(code, first, "seed {}: {url} has a new link after {:#?}", self.seed, self.log);
            self.answers.insert(url, (code.clone(), is_name));
        }
        before
    }
}

fn histories(seeds: std::ops::Range<u64>) -> Vec<History> {
    seeds.map(|seed| History { seed, random: seed, ..History::default() }).collect()
}

/// Continues each random history of link edits. With `is_same_node`, the next of `HOSTS` is registered first.
async fn advance(histories: Vec<History>, admin: &Client, domains: usize, is_same_node: bool) -> Vec<History> {
    if is_same_node && domains > 1 {
        register(admin, HOSTS[domains - 1], &json!({})).await;
    }
    let clients = Clients { admin: admin.clone(), owners: owners(admin).await };
    in_parallel(4, histories, |history| history.run(&clients, domains, is_same_node)).await
}

/// Fails if the random histories lack the cases that the test is meant to cover.
fn check_variety(histories: &[History]) {
    let differs = |history: &History| {
        let on_first = |url: &str| history.answers.get(&format!("{}{}", HOSTS[0], &url[url.find('/').unwrap()..]));
        history.answers.iter().any(|(url, answer)| on_first(url).is_some_and(|first| first != answer))
    };
    assert!(histories.iter().any(differs), "too few paths lead elsewhere on another domain");
    assert!(histories.iter().map(|history| history.hand_overs).sum::<usize>() >= 2, "too few hand-overs");
}

#[tokio::test]
async fn no_url_of_any_host_changes_its_link_or_owner_except_by_a_hand_over_in_sqlite() {
    let node = TestNode::start().await;
    let mut all = histories(4..9);
    for domains in 1..=3 {
        all = advance(all, &node.client(), domains, true).await;
    }
    let node = node.restart_with(&[("links.ignore_case", "true")]).await;
    check_variety(&advance(all, &node.client(), 3, false).await);
}

#[tokio::test]
async fn no_url_of_any_host_changes_its_link_or_owner_except_by_a_hand_over_in_postgres() {
    let (_fleet, caseless) = two_nodes().await;
    let mut all = histories(21..24);
    for domains in 1..=3 {
        all = advance(all, &caseless.client(), domains, true).await;
    }
    check_variety(&all);
}
