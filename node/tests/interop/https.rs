//! Three members over HTTPS, with the five clients and with Chromium.

use std::cell::Cell;
use std::collections::HashSet;
use std::time::UNIX_EPOCH;

use serde_json::json;

use crate::chromium::Chromium;
use crate::id_clients::{LANGUAGES, TestClient, numbers, programs};
use crate::support::cluster_tls::Authority;
use crate::support::https::{FOR_A_DAY, Mount};
use crate::support::trio::KEY;
use crate::support::{eventually, in_parallel};

#[tokio::test]
async fn ids_stay_in_order_while_all_certificates_are_renewed_and_expire_and_the_leader_dies() {
    programs().await;
    let authority = Authority::new();
    let old = authority.issue("127.0.0.1", -60..20);
    let mount = Mount::new(&old);
    let trio = mount.trio();
    let mut members = trio.start_all().await;
    let created = trio.client(0).post("/api/v1/namespaces", &json!({ "name": "events", "ordered": true })).await;
    assert_eq!(created.status, 201, "{created:?}");

    let servers = trio.https.iter().map(|address| format!("https://{address}")).collect::<Vec<_>>().join(",");
    let open = &[format!("trust {}", mount.ca), "demand".to_owned(), format!("open {servers} {KEY} events 0 5 25")];
    let highest = &Cell::new(0);
    let is_leader_dead = &Cell::new(false);
    let drawing = in_parallel(LANGUAGES.len(), LANGUAGES, |language| async move {
        let mut client = TestClient::start(language).await;
        let mut drawn = Vec::new();
        // The second client makes new handshakes, after the old certificates have expired.
        for _ in 0..2 {
            for command in open {
                assert_eq!(client.ask(command).await, "ok");
            }
            loop {
                let is_last = is_leader_dead.get();
                let before = highest.get();
                for id in numbers(&client.ask("next 4").await) {
                    assert!(id > before, "{language} got {id} after {before}");
                    highest.set(highest.get().max(id));
                    drawn.push(id);
                }
                if is_last {
                    break;
                }
            }
        }
        drawn
    });
    let operating = async {
        eventually("traffic", || async { highest.get() > 0 }).await;
        let new = authority.issue("127.0.0.1", FOR_A_DAY);
        mount.swap(&new);
        for member in &members {
            for port in ["https", "resp", "cluster"] {
                new.wait_until_used(&member.admin_client(), port).await;
            }
        }
        eventually("the old ones expire", || async { UNIX_EPOCH.elapsed().unwrap().as_secs() > old.expires_at }).await;
        members.remove(trio.leader(0).await.unwrap_or(0)).kill().await;
        is_leader_dead.set(true);
    };
    let ids = tokio::join!(drawing, operating).0.concat();
    assert_eq!(ids.iter().collect::<HashSet<_>>().len(), ids.len());
}

#[tokio::test]
async fn the_form_says_where_the_browser_would_drop_the_session_and_leads_to_the_https_port() {
    const IS_WARNED: &str = "return !document.getElementById('needs-https').hidden";
    let mount = Mount::new(&Authority::new().issue("member.test", FOR_A_DAY));
    let flags = ["--host-resolver-rules=MAP member.test 127.0.0.1", "--no-proxy-server", "--ignore-certificate-errors"];
    for public_url in ["https://ids.example", ""] {
        let mut trio = mount.trio();
        trio.settings.retain(|(name, _)| name.starts_with("STINT_HTTPS"));
        trio.settings.push(("STINT_HTTP__PUBLIC_URL", public_url));
        let _members = trio.start_all().await;
        let browser = Chromium::start_with_flags("http://", &flags).await;
        let tunnel = format!("{}/login", trio.http[0]);
        browser.open(&tunnel).await;
        assert_eq!(browser.run(IS_WARNED, &[]).await, false);

        let direct = tunnel.replace("127.0.0.1", "member.test");
        browser.open(&direct).await;
        assert_eq!(browser.run(IS_WARNED, &[]).await, !public_url.is_empty());
        if public_url.is_empty() {
            let https = format!("https://{}/login", trio.https[0].replace("127.0.0.1", "member.test"));
            browser.run("location = arguments[0]", &[json!(https)]).await;
        } else {
            browser.press("this node’s HTTPS port").await;
        }
        eventually("the HTTPS port", || async { browser.run("return isSecureContext", &[]).await == true }).await;
        browser.sign_in(KEY).await;
        browser.sees("orders").await;

        // The secure cookie now keeps the plain port from setting its own.
        browser.open(&direct).await;
        browser.sees("Signing in won’t work at this address").await;
        browser.end(&[]).await;
    }
}
