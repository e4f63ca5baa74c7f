//! Single sign-on against the small provider of the testbed.

use stint_testbed::free_port;
use stint_testbed::oidc::Provider;

use crate::support::sso::check_everything;
use crate::support::sso::site::{SECRET, Site};

#[tokio::test]
async fn exactly_the_people_that_the_rules_admit_are_signed_in() {
    let port = free_port();
    let site = Site::start(port).await;
    let provider = Provider::start(port, &site.redirect_uri(), SECRET).await;
    check_everything(site, async || provider.stop().await).await;
}
