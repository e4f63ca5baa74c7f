//! Single sign-on against django-oauth-toolkit.

use stint_testbed::free_port;
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::sync::OnceCell;

use crate::chromium::Chromium;
use crate::python::python_environment;
use crate::support::eventually;
use crate::support::sso::site::{SECRET, Site, person};
use crate::support::sso::{check_everything, editor};

/// A node, its provider, and the provider's directory.
async fn start() -> (Site, Child, TempDir) {
    static PYTHON: OnceCell<String> = OnceCell::const_new();
    let install = || python_environment("sso-python", &[&["django==5.2.20", "django-oauth-toolkit==3.4.1"]]);
    let mut python = Command::new(format!("{}/bin/python", PYTHON.get_or_init(install).await));
    let (port, dir) = (free_port(), tempfile::tempdir().unwrap());
    let site = Site::start(port).await;
    python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/interop/sso/provider.py"));
    python.args([&port.to_string(), &site.redirect_uri(), SECRET]).arg(dir.path());
    let provider = python.env_clear().kill_on_drop(true).spawn().unwrap();
    let client = site.provider_client();
    eventually("the provider answers", || client.try_get("/login")).await;
    (site, provider, dir)
}

#[tokio::test]
async fn a_real_provider_signs_in_exactly_the_people_that_the_rules_admit() {
    let (site, mut provider, _dir) = start().await;
    check_everything(site, async || provider.kill().await.unwrap()).await;
}

#[tokio::test]
async fn a_person_signs_in_with_chromium() {
    let (site, _provider, _dir) = start().await;
    let chromium = Chromium::start(&site.url).await;
    site.plan(&person("visitor@example.org", &[])).await;
    chromium.open("/ui/links?q=fair").await;
    chromium.press("Sign in with Example ID").await;
    chromium.fill("Account", "visitor").await;
    chromium.press("Continue").await;
    chromium.sees("You tried to sign in as visitor@example.org").await;
    site.plan(&editor()).await;
    chromium.press("Use another account").await;
    chromium.fill("Account", "editor").await;
    chromium.press("Continue").await;
    chromium.find("//header[contains(., 'editor@example.com') and contains(., 'Marketing')]").await;
    assert_eq!(chromium.url().await, format!("{}/ui/links?q=fair", site.url));
    let mut problems = chromium.end(&[]).await;
    problems.retain(|problem| !problem.starts_with(&site.provider_url) && !problem.contains("status of 403"));
    assert_eq!(problems, [""; 0]);
}
