//! Teams and people, made through the pages.

use super::{Browser, Client, Response};

/// The password of everybody who joins.
pub(crate) const PASSWORD: &str = "three long words";

/// The text between `start` and the next `end`.
pub(crate) fn between<'a>(page: &'a Response, start: &str, end: char) -> &'a str {
    let rest = page.text().split_once(start).unwrap_or_else(|| panic!("no {start} in {page:?}")).1;
    rest.split(end).next().unwrap()
}

/// The secret that a page shows once.
pub(crate) fn secret(page: &Response) -> String {
    between(page, "id=\"secret\">", '<').to_owned()
}

/// The secret in the link of an invitation that a page shows.
pub(crate) fn token(page: &Response) -> String {
    secret(page).split_once("/ui/invitation?token=").unwrap().1.to_owned()
}

impl Browser {
    /// Signs in with this admin key, creates a team, and returns the browser, which now acts for that team.
    pub(crate) async fn in_new_team(client: &Client, key: &str, name: &str) -> Self {
        let mut browser = Self::signed_in(client, key).await;
        let created = browser.submit("/ui/teams", &[("name", name)]).await;
        assert_eq!(created.status, 303, "{created:?}");
        browser
    }

    /// Invites somebody to this browser's team. Returns the secret of the invitation.
    pub(crate) async fn invite(&mut self, address: &str, role: &str) -> String {
        token(&self.submit_and_follow("/ui/people", &[("address", address), ("role", role)]).await)
    }

    /// Submits the page of an invitation.
    pub(crate) async fn accept(&mut self, token: &str, name: &str, password: &str) -> Response {
        self.submit("/ui/invitation", &[("token", token), ("name", name), ("password", password)]).await
    }

    /// Invites somebody, who joins in another browser. Their name is their address up to the `@`.
    pub(crate) async fn add(&mut self, address: &str, role: &str) -> Self {
        let (token, mut other) = (self.invite(address, role).await, self.another());
        let joined = other.accept(&token, address.split('@').next().unwrap(), PASSWORD).await;
        assert_eq!(joined.status, 303, "{joined:?}");
        other
    }

    /// Submits the form to sign in with a password.
    pub(crate) async fn sign_in_as(&mut self, address: &str, password: &str) -> Response {
        self.submit("/login", &[("address", address), ("password", password)]).await
    }

    /// The path of the page about the person with this address.
    pub(crate) async fn page_of(&self, address: &str) -> String {
        let page = self.open("/ui/people").await;
        let (before, _) = page.text().split_once(&format!(">{address}</small>")).unwrap_or_else(|| panic!("{page:?}"));
        before.rsplit(" href=\"").next().unwrap().split('"').next().unwrap().to_owned()
    }

    /// Whether the session works.
    pub(crate) async fn is_signed_in(&self) -> bool {
        self.open("/api/v1/links").await.status != 401
    }
}

/// The newest entries of the audit log, oldest first, each as its sender, action and details.
pub(crate) async fn audited(admin: &Client, count: usize) -> Vec<String> {
    let log = admin.get(&format!("/api/v1/audit?limit={count}")).await.json();
    let line =
        |entry: &serde_json::Value| ["key_name", "action", "details"].map(|it| entry[it].as_str().unwrap()).join(" ");
    log["entries"].as_array().unwrap().iter().rev().map(line).collect()
}

/// Whether an invitation can still be used.
pub(crate) async fn is_open(browser: &Browser, token: &str) -> bool {
    browser.open(&format!("/ui/invitation?token={token}")).await.status == 200
}

/// The label and the value of each checkbox on a person's page.
pub(crate) fn boxes(page: &Response) -> Vec<(String, String)> {
    let one = |rest: &str| {
        let name = rest.split_once("<bdi>").unwrap().1.split('<').next().unwrap();
        (name.to_owned(), rest.split('"').next().unwrap().to_owned())
    };
    let text = page.text();
    let keys = text.split("role=\"radiogroup\" aria-labelledby=\"").skip(1);
    keys.chain(text.split("type=\"checkbox\" name=\"end\" value=\"").skip(1)).map(one).collect()
}

/// Makes an API key on the page. Returns its secret.
pub(crate) async fn make_key(browser: &mut Browser, name: &str, scope: &str) -> String {
    secret(&browser.submit_and_follow("/ui/keys", &[("name", name), ("scope", scope)]).await)
}

/// Shares the statistics of a tag. Returns the path at which everybody sees them.
pub(crate) async fn share(browser: &mut Browser, tag: &str) -> String {
    let page = browser.submit_and_follow("/ui/shared", &[("do", "share"), ("tag", tag)]).await;
    format!("/ui/shared/{}", between(&page, "/ui/shared/", '"'))
}

pub(crate) async fn works(client: &Client, key: &str) -> bool {
    client.with_key(Some(key)).get("/api/v1/links").await.status == 200
}

/// The number of the team with this name.
pub(crate) async fn number_of(operator: &Browser, name: &str) -> String {
    let page = operator.open("/ui/teams").await;
    let (before, _) =
        page.text().split_once(&format!("\" dir=\"auto\">{name}</a>")).unwrap_or_else(|| panic!("{page:?}"));
    before.rsplit('/').next().unwrap().to_owned()
}
