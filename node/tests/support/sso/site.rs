//! A node with single sign-on, and a visitor who takes the steps of a sign-in one at a time.

use std::fs::File;
use std::process::Stdio;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Child;
use url::form_urlencoded::byte_serialize;

use crate::support::{Browser, Client, Response, command, eventually, free_address};

/// The OIDC client secret, with characters that must be encoded.
pub(crate) const SECRET: &str = "the client's secret: 100% +~/= of it";
pub(crate) const ADMIN_KEY: &str = "stint_the_key_of_the_admin";
const RULES: [(&str, &str); 9] = [
    ("STINT_SSO__CLIENT_ID", "stint"),
    ("STINT_SSO__CLIENT_SECRET", SECRET),
    ("STINT_SSO__LABEL", "Example ID"),
    ("STINT_SSO__DOMAINS", "example.com"),
    ("STINT_SSO__GROUPS", "/agency"),
    ("STINT_SSO__GROUPS_CLAIM", "access.groups"),
    ("STINT_SSO__DEFAULT_TEAM", "Marketing"),
    ("STINT_SSO__ROLES", "/writers=Marketing:editor"),
    ("STINT_SSO__OPERATOR_GROUPS", "/it"),
];

/// The node, which ends when this is dropped.
pub(crate) struct Site {
    /// The node's public URL.
    pub(crate) url: String,
    /// The identity provider's URL. For browsers, `localhost` is another site than `127.0.0.1`.
    pub(crate) provider_url: String,
    pub(crate) admin: Client,
    pub(crate) admin_port: Client,
    node: Option<Child>,
    addresses: [String; 2],
    dir: TempDir,
}

/// The provider's redirect to the node's callback, before the browser follows it.
#[derive(Clone)]
pub(crate) struct Return {
    /// The path and query of the callback.
    pub(crate) path: String,
    pub(crate) cookie: String,
}

impl Site {
    /// Starts a node whose provider will listen on this port.
    pub(crate) async fn start(port: u16) -> Self {
        let (dir, addresses) = (tempfile::tempdir().unwrap(), [free_address(), free_address()]);
        let url = format!("http://{}", addresses[0]);
        let mut site = Self {
            admin: Client::new(url.clone(), Some(ADMIN_KEY)),
            admin_port: Client::new(format!("http://{}", addresses[1]), None),
            provider_url: format!("http://localhost:{port}"),
            node: None,
            url,
            addresses,
            dir,
        };
        site.restart(&[]).await;
        site
    }

    /// Replaces the node with one that knows nothing but its data, and has these further settings.
    pub(crate) async fn restart(&mut self, settings: &[(&str, &str)]) {
        if let Some(mut node) = self.node.take() {
            node.kill().await.unwrap();
        }
        let log = File::options().create(true).append(true).open(self.dir.path().join("log")).unwrap();
        let mut node = command(&["dev", "--listen", &self.addresses[0], "--admin-listen", &self.addresses[1]]);
        node.arg("--data-dir").arg(self.dir.path().join("data")).stdout(Stdio::null()).stderr(log);
        node.env("STINT_SSO__ISSUER", format!("{}/o", self.provider_url)).env("STINT_ADMIN_KEY", ADMIN_KEY);
        node.env("STINT_LOG__FILTER", "debug,openraft=error,sqlx=info").envs(RULES).envs(settings.iter().copied());
        self.node = Some(node.spawn().unwrap());
        // The previous clients have connections to the previous node.
        self.admin = Client::new(self.url.clone(), Some(ADMIN_KEY));
        eventually("the node is ready", || self.admin_port.try_get("/readyz")).await;
    }

    pub(crate) fn redirect_uri(&self) -> String {
        format!("{}/ui/sso/callback", self.url)
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap()
    }

    /// The logs of all starts, once the running node has written all its lines.
    pub(crate) async fn whole_log(&self) -> String {
        stint_testbed::process::whole_log(self.node.as_ref().expect("the node runs")).await
    }

    /// The line in the log about the latest refusal.
    pub(crate) fn last_refusal(&self) -> String {
        self.log().lines().rfind(|line| line.contains("single sign-on was refused")).unwrap_or_default().to_owned()
    }

    /// Tells the provider how to behave (see `stint_testbed::oidc`). Returns its requests since the last time, by path.
    pub(crate) async fn plan(&self, plan: &Value) -> Value {
        self.provider_client().post("/plan", plan).await.json()
    }

    /// Opens a page of the node.
    pub(crate) async fn open(&self, path: &str, cookie: &str) -> Response {
        self.admin.with_key(None).get_with(path, &[("accept", "text/html"), ("cookie", cookie)]).await
    }

    /// Begins a sign-in, and signs in at the provider.
    pub(crate) async fn visit_provider(&self, account: &str) -> Return {
        let started = self.open("/ui/sso?next=/ui/links", "").await;
        let request = started.header("location").strip_prefix(&self.provider_url);
        let request = request.unwrap_or_else(|| panic!("{started:?}\n{}", self.last_refusal()));
        let (provider, next) = (self.provider_client(), byte_serialize(request.as_bytes()).collect::<String>());
        let session = cookie(&provider.get(&format!("/login?account={account}&next={next}")).await, "sessionid");
        let answer = provider.get_with(request, &[("cookie", &session)]).await;
        let path = answer.header("location").strip_prefix(&self.url).unwrap_or_else(|| panic!("{answer:?}"));
        Return { path: path.to_owned(), cookie: cookie(&started, "stint_sso") }
    }

    pub(crate) async fn arrive(&self, back: &Return) -> Response {
        self.open(&back.path, &back.cookie).await
    }

    /// The node's last answer in a whole sign-in, for which the provider follows `plan`.
    pub(crate) async fn try_sign_in(&self, account: &str, plan: &Value) -> Response {
        self.plan(plan).await;
        self.arrive(&self.visit_provider(account).await).await
    }

    /// A browser after a sign-in that must succeed.
    pub(crate) async fn sign_in(&self, account: &str, plan: &Value) -> Browser {
        self.admitted(&self.try_sign_in(account, plan).await)
    }

    #[track_caller]
    pub(crate) fn admitted(&self, answer: &Response) -> Browser {
        assert_eq!(answer.header("location"), "/ui/links", "{answer:?}\n{}", self.last_refusal());
        assert_eq!(cookie(answer, "stint_sso"), "stint_sso=", "the attempt is forgotten");
        let mut browser = Browser::new(&self.admin);
        browser.cookie = cookie(answer, "stint_session");
        browser
    }

    /// Checks that an answer begins no session, and that the person and the operator learn why.
    pub(crate) async fn refused(&self, answer: &Response, status: u16, title: &str, reason: &str) {
        assert_eq!((answer.status.as_u16(), answer.header("set-cookie")), (status, ""), "{reason}: {answer:?}");
        assert!(answer.text().contains(&format!("<h1>{title}</h1>")), "{reason}: {}", answer.text());
        crate::support::eventually(reason, || async { self.last_refusal().contains(reason) }).await;
    }

    pub(crate) fn provider_client(&self) -> Client {
        Client::new(self.provider_url.clone(), None)
    }
}

/// Tells the test provider to sign in a person with a verified address and these groups.
pub(crate) fn person(address: &str, groups: &[&str]) -> Value {
    json!({ "claims": { "email": address, "email_verified": true, "access": { "groups": groups } } })
}

/// A cookie that the answer sets, as browsers send it.
fn cookie(answer: &Response, name: &str) -> String {
    let mut cookies = answer.headers.get_all("set-cookie").iter().filter_map(|it| it.to_str().ok()?.split(';').next());
    cookies.find(|cookie| cookie.trim().starts_with(name)).unwrap_or_else(|| panic!("{answer:?}")).trim().to_owned()
}
