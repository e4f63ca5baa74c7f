//! Chromium, controlled through its WebDriver server. Tests name fields and buttons by the text that people read.

use std::time::Duration;

use serde_json::{Value, json};
use stint_testbed::process::quiet;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::Instant;

use crate::support::{Client, DEADLINE, eventually, free_address};

/// An ordinary user agent, because the visits of headless Chromium would count as a bot's.
const USER_AGENT: &str = "--user-agent=Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) \
                          Chrome/142.0.0.0 Safari/537.36";

/// How long a script may run. On a busy machine, axe-core can need more than the default of 30 s for a large page.
const SCRIPT_TIMEOUT: Duration = Duration::from_mins(2);

/// A Chromium that visits one site. It ends when this is dropped.
pub(crate) struct Chromium {
    site: String,
    session: Client,
    _driver: Child,
    _dir: TempDir,
}

impl Chromium {
    /// Starts Chromium for the site at `site`, such as `http://127.0.0.1:8080`.
    pub(crate) async fn start(site: &str) -> Self {
        Self::start_with_flags(site, &[]).await
    }

    pub(crate) async fn start_with_flags(site: &str, flags: &[&str]) -> Self {
        let (address, dir) = (free_address(), tempfile::tempdir().expect("a temporary directory"));
        let port = address.replace("127.0.0.1:", "--port=");
        let mut command = Command::new("chromedriver");
        let driver = quiet(command.arg(port).env("HOME", dir.path()).env("TMPDIR", dir.path()));
        let client = Client::new(format!("http://{address}"), None);
        eventually("chromedriver answers", || client.try_get("/status")).await;
        // With a pipe, Chromium ends if its driver is killed. Its sandbox doesn't work for root and in containers.
        let arguments = [&["--headless", "--no-sandbox", "--remote-debugging-pipe", USER_AGENT], flags].concat();
        let capabilities = json!({
            "goog:chromeOptions": { "args": arguments },
            "goog:loggingPrefs": { "browser": "ALL", "performance": "ALL" },
            "timeouts": { "implicit": DEADLINE.as_millis(), "script": SCRIPT_TIMEOUT.as_millis() },
        });
        let answer = client.post("/session", &json!({ "capabilities": { "alwaysMatch": capabilities } })).await;
        assert_eq!(answer.status, 200, "Chromium starts: {}", answer.text());
        let id = answer.json()["value"]["sessionId"].as_str().expect("the session has an ID").to_owned();
        Self { site: site.to_owned(), session: client.below(&format!("/session/{id}")), _driver: driver, _dir: dir }
    }

    /// Opens a page of the site.
    pub(crate) async fn open(&self, path: &str) {
        self.command("/url", &json!({ "url": format!("{}{path}", self.site) })).await;
    }

    /// Presses the Back button.
    pub(crate) async fn back(&self) {
        self.command("/back", &json!({})).await;
    }

    /// Does something in a new tab, and returns to this one.
    pub(crate) async fn in_new_tab(&self, work: impl Future<Output = ()>) {
        let first = self.session.get("/window").await.json()["value"].take();
        let second = self.command("/window/new", &json!({})).await["handle"].take();
        self.command("/window", &json!({ "handle": second })).await;
        work.await;
        self.command("/window", &json!({ "handle": first })).await;
    }

    /// Clicks on the link or button with this text, unless it is in a closed menu.
    pub(crate) async fn press(&self, text: &str) {
        let shown = "self::summary or (self::a or self::button) and not(ancestor::details[not(@open)])";
        self.click(&format!("//*[{shown}][normalize-space()='{text}']")).await;
    }

    /// Waits until the page has this element, and clicks on it.
    pub(crate) async fn click(&self, xpath: &str) {
        let element = self.find(xpath).await;
        // The driver doesn't scroll to an element that is on the screen, but under a bar of buttons.
        self.run("arguments[0].scrollIntoView({ block: 'nearest' })", std::slice::from_ref(&element)).await;
        self.command(&format!("/element/{}/click", id(&element)), &json!({})).await;
        // The driver waits for a form that the browser sends, but not for one that a script sends.
        let script = json!({ "script": "return !!document.querySelector('[data-unsaved][aria-busy]')", "args": [] });
        let is_sent = || async { self.session.post("/execute/sync", &script).await.json()["value"] == false };
        eventually("the form's answer", is_sent).await;
    }

    /// Replaces the text in the field with this label.
    pub(crate) async fn fill(&self, label: &str, text: &str) {
        let element = self.find(&format!("//*[@id=//label[normalize-space()='{label}']/@for]")).await;
        self.command(&format!("/element/{}/clear", id(&element)), &json!({})).await;
        self.command(&format!("/element/{}/value", id(&element)), &json!({ "text": text })).await;
    }

    /// Clicks on the box whose label begins with this text.
    pub(crate) async fn tick(&self, label: &str) {
        self.click(&format!("//label[starts-with(normalize-space(), '{label}')]/input")).await;
    }

    /// Presses keys in the element that has the focus.
    pub(crate) async fn type_keys(&self, keys: &str) {
        let focused = self.run("return document.activeElement", &[]).await;
        self.command(&format!("/element/{}/value", id(&focused)), &json!({ "text": keys })).await;
    }

    /// Presses Tab until the element with this text has the focus, and then Enter.
    pub(crate) async fn press_by_keyboard(&self, text: &str) {
        self.find(&format!("//*[self::a or self::button or self::summary][normalize-space()='{text}']")).await;
        for _ in 0..200 {
            let has_focus = self.run("return document.activeElement.innerText?.trim()", &[]).await == text;
            let key = if has_focus { "\u{e007}" } else { "\u{e004}" };
            let actions = json!([{ "type": "keyDown", "value": key }, { "type": "keyUp", "value": key }]);
            self.command("/actions", &json!({ "actions": [{ "type": "key", "id": "keys", "actions": actions }] }))
                .await;
            if has_focus {
                return;
            }
        }
        panic!("the keyboard doesn't reach {text}");
    }

    /// Chooses a file in the field with this label.
    pub(crate) async fn choose(&self, label: &str, file: &std::path::Path) {
        let element = self.find(&format!("//*[@id=//label[normalize-space()='{label}']/@for]")).await;
        self.command(&format!("/element/{}/value", id(&element)), &json!({ "text": file })).await;
    }

    /// Submits the form to sign in, which must be open.
    pub(crate) async fn sign_in(&self, key: &str) {
        self.fill("API key", key).await;
        self.press("Sign in").await;
    }

    /// Waits until the page shows this text.
    pub(crate) async fn sees(&self, text: &str) {
        eventually(text, || async { self.text().await.contains(text) }).await;
    }

    /// The address of the page. Unlike a script, this also works while the next page loads.
    pub(crate) async fn url(&self) -> String {
        self.session.get("/url").await.json()["value"].as_str().unwrap_or_default().to_owned()
    }

    /// The visible text of the page. Empty while the next page loads.
    async fn text(&self) -> String {
        let script = json!({ "script": "return document.body.innerText", "args": [] });
        let answer = self.session.post("/execute/sync", &script).await;
        answer.json()["value"].as_str().unwrap_or_default().to_owned()
    }

    /// Waits until the page has this element.
    pub(crate) async fn find(&self, xpath: &str) -> Value {
        let answer = self.session.post("/element", &json!({ "using": "xpath", "value": xpath })).await;
        assert_eq!(answer.status, 200, "{xpath} isn't on this page: {}", self.text().await);
        answer.json()["value"].take()
    }

    /// Runs JavaScript on the page, and returns its result. This also works while the page may not run any.
    ///
    /// The call fails if the browser leaves the page while the script runs. So follow links and submit forms with
    /// [`Self::press`] or [`Self::click`].
    pub(crate) async fn run(&self, script: &str, arguments: &[Value]) -> Value {
        self.command("/execute/sync", &json!({ "script": script, "args": arguments })).await
    }

    /// Calls a method of the [DevTools protocol](https://chromedevtools.github.io/devtools-protocol/).
    pub(crate) async fn devtools(&self, method: &str, parameters: &Value) {
        self.command("/goog/cdp/execute", &json!({ "cmd": method, "params": parameters })).await;
    }

    /// Ends Chromium. Returns the warnings and errors in its console, and the external URLs that it requested. Load
    /// failures for the `expected` paths are ignored.
    pub(crate) async fn end(self, expected: &[&str]) -> Vec<String> {
        let console = self.log("browser").await;
        let problems = console.iter().filter(|entry| entry["level"] == "SEVERE" || entry["level"] == "WARNING");
        let problems = problems.map(|entry| entry["message"].to_string());
        let is_expected = |problem: &String| {
            let Some((address, _)) = problem.split_once(" - Failed to load") else { return false };
            let without_query = address.split('?').next().unwrap_or(address);
            expected.iter().any(|path| address.ends_with(path) || without_query.ends_with(path))
        };
        let requests = self.log("performance").await.into_iter().filter_map(|entry| {
            let event: Value = serde_json::from_str(entry["message"].as_str()?).ok()?;
            let url = event["message"]["params"]["request"]["url"].as_str()?.to_owned();
            (!url.starts_with("http://127.0.0.1:") && !url.starts_with("data:")).then_some(url)
        });
        let found = problems.filter(|problem| !is_expected(problem)).chain(requests).collect();
        self.session.delete("").await;
        found
    }

    async fn log(&self, kind: &str) -> Vec<Value> {
        let entries = self.command("/se/log", &json!({ "type": kind })).await;
        serde_json::from_value(entries).expect("a log is a list")
    }

    async fn command(&self, path: &str, parameters: &Value) -> Value {
        let began = Instant::now();
        let answer = self.session.post(path, parameters).await;
        assert_eq!(
            answer.status,
            200,
            "{path} after {:.1?} on {}: {}",
            began.elapsed(),
            self.url().await,
            answer.text()
        );
        answer.json()["value"].take()
    }
}

/// The ID of an element. It is the only value in the object.
fn id(element: &Value) -> &str {
    element.as_object().and_then(|object| object.values().next()?.as_str()).expect("this is an element")
}
