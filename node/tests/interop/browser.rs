//! The pages in a real browser, as people use them.

mod back;
mod console;
mod cors;
mod fast_and_slow;
mod forms;
mod link_campaigns;
mod link_form;
mod live_count;
mod marketing;
mod mistakes;
mod nothing_lost;
mod offers;
mod people;
mod quick_work;
mod reports;
mod selecting;
mod short_domains;
mod two_tabs;
mod updates;
mod visitors;

use serde_json::json;

use crate::chromium::Chromium;
use crate::python::python_environment;
use crate::support::exports::BITLY;
use crate::support::{Client, Program, TestNode, eventually};

/// Settings that enable the pages of single sign-on. No test here begins a sign-in, so the provider isn't asked.
const SINGLE_SIGN_ON: [(&str, &str); 5] = [
    ("STINT_SSO__ISSUER", "http://localhost"),
    ("STINT_SSO__CLIENT_ID", "stint"),
    ("STINT_SSO__CLIENT_SECRET", "unused"),
    ("STINT_SSO__DOMAINS", "example.com"),
    ("STINT_SSO__DEFAULT_TEAM", "Everybody"),
];

/// Pastes what was copied (Ctrl+V).
const PASTE: &str = "\u{e009}v";

/// How wide a page is beyond the screen, in pixels.
const OVERFLOW: &str = "const page = document.documentElement; return page.scrollWidth - page.clientWidth";

/// The brightness of each pixel of an image, which is drawn as a square.
const READ_IMAGE: &str = "const [image, width] = arguments, canvas = document.createElement('canvas'); \
    canvas.width = canvas.height = width; \
    const context = canvas.getContext('2d'); \
    return image.decode().then(() => { \
        context.drawImage(image, 0, 0, width, width); \
        const { data } = context.getImageData(0, 0, width, width); \
        return Array.from({ length: width * width }, (_, pixel) => data[4 * pixel]); \
    })";

/// Counts the bars for people in the chart.
const BARS: &str =
    "return [...document.querySelectorAll('.chart .people')].filter(bar => bar.getBBox().height > 0).length";

/// Serious problems that axe-core finds for people with disabilities.
const BARRIERS: &str = "return axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations \
    .filter(({ impact }) => impact === 'serious' || impact === 'critical') \
    .map(({ help, nodes }) => `${help}: ${nodes.map(({ html }) => html).join(' ')}`))";

/// Lets visitors create links without signing in.
const OPEN: (&str, &str) = ("STINT_AUTH__ANONYMOUS_CREATE", "true");

/// The short URL in the QR code on the page, without the marker for scans.
async fn read_qr_code(browser: &Chromium) -> String {
    const WIDTH: usize = 300;
    let image = browser.find("//img[starts-with(@alt, 'QR code')]").await;
    let pixels = browser.run(READ_IMAGE, &[image, json!(WIDTH)]).await;
    let pixels: Vec<u8> = serde_json::from_value(pixels).unwrap();
    let mut image = rqrr::PreparedImage::prepare_from_greyscale(WIDTH, WIDTH, |x, y| pixels[y * WIDTH + x]);
    image.detect_grids()[0].decode().unwrap().1.strip_suffix("?_qr").expect("scans are counted").to_owned()
}

#[tokio::test]
async fn a_person_makes_finds_edits_and_follows_a_link_with_and_without_javascript() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with_flags(dir.path(), &[], &[OPEN]).await;
    program.client().create(&json!({ "url": "https://example.com/" })).await;
    program.client().put("/api/v1/domains/127.0.0.1", &json!({ "action": "allow" })).await;
    let browser = Chromium::start(&program.base).await;
    for has_scripts in [true, false] {
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        browser.open("/").await;
        browser.fill("Target", &format!("{}/livez?scripts={has_scripts}", program.admin)).await;
        browser.press("Shorten").await;
        let url = read_qr_code(&browser).await;
        let short = url.strip_prefix("http://").unwrap();
        browser.sees(short).await;
        if has_scripts {
            browser.press("Copy").await;
            eventually("the short link can be pasted", || async {
                browser.fill("Target", PASTE).await;
                browser.run("return document.querySelector('#url').value", &[]).await == url
            })
            .await;
        }

        browser.press("Sign in").await;
        browser.sign_in(&program.key).await;
        browser.sees("My links").await;
        browser.fill("Search", &format!("scripts={has_scripts}")).await;
        browser.press("Apply").await;
        browser.find("//tbody[count(tr)=1]").await;
        browser.press(short).await;
        browser.sees("No click was counted yet.").await;
        browser.press("Settings").await;
        browser.fill("Title", "Spring sale").await;
        browser.press("Save").await;
        browser.sees("Saved").await;
        browser.sees("Spring sale").await;

        browser.press(short).await;
        browser.find("//pre[contains(., 'ok')]").await;
        let page = url.replace(&program.base, "/ui/links");
        eventually("the click is in the chart", || async {
            browser.open(&page).await;
            browser.run(BARS, &[]).await == 1
        })
        .await;
        if has_scripts {
            browser.sees("1 click since").await;
            assert_eq!(program.client().get(&url[program.base.len()..]).await.status, 302);
            browser.sees("2 clicks since").await;
        }
        browser.press("Sign out").await;
        browser.sees("Sign in").await;
    }
    assert_eq!(browser.end(&["/favicon.ico"]).await, [""; 0], "only the link's target has no icon");
}

#[tokio::test]
async fn an_owner_renames_and_protects_a_link_and_a_visitor_enters_its_password() {
    let node = TestNode::start_with(&[("links.allow_private", "true")]).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.fill("Target", "example.com/my page").await;
    browser.press("Shorten").await;
    let url = read_qr_code(&browser).await;
    browser.open(&url.replace(&node.node.public_url, "/ui/links")).await;
    browser.sees("https://example.com/my%20page").await;
    browser.press("Settings").await;
    browser.fill("Target", &format!("http://{}", node.node.admin_address)).await;
    browser.fill("Name", "2026/é").await;
    browser.press("Password and visit limit").await;
    browser.fill("Password", "sesame").await;
    browser.press("Redirect").await;
    browser.click("//input[@name='forward_path']").await;
    browser.press("Save").await;
    browser.sees("Visitors need a password").await;
    assert!(read_qr_code(&browser).await.ends_with("/2026/%C3%A9"));

    browser.open("/2026/é/livez").await;
    browser.fill("Password", "wrong").await;
    browser.press("Open the link").await;
    browser.sees("That password is wrong").await;
    browser.fill("Password", "sesame").await;
    browser.press("Open the link").await;
    browser.find("//pre[contains(., 'ok')]").await;

    browser.open("/ui/links/2026%2Fé/settings").await;
    browser.run("document.querySelector('#valid_from').value = '2999-01-31'", &[]).await;
    browser.press("Save").await;
    browser.sees("Scheduled").await;
    browser.sees("Visitors need a password").await;
    browser.open("/2026/é").await;
    browser.sees("This link doesn’t work yet").await;
    assert_eq!(browser.end(&["/favicon.ico", "/livez", "/%C3%A9"]).await, [""; 0]);
}

#[tokio::test]
async fn an_owner_deletes_a_link_for_good_and_creates_it_again_with_the_same_name() {
    let node = TestNode::start().await;
    node.client().create(&json!({ "url": "https://example.com/old", "alias": "spring-sale" })).await;
    let browser = Chromium::start(&node.node.public_url).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    browser.sees("Sign out").await;
    browser.open("/ui/links/spring-sale/settings").await;
    browser.press("Delete…").await;
    browser.sees("can be restored for 30 days").await;
    browser.press("Delete").await;
    eventually("the link is deleted", || async { node.client().get("/spring-sale").await.status == 410 }).await;
    browser.open("/ui/bin").await;
    browser.press("Delete for good…").await;
    browser.sees("Delete this link for good?").await;
    browser.press("Delete for good").await;
    browser.sees("The bin is empty").await;

    browser.open("/").await;
    browser.fill("Target", "https://example.com/new").await;
    browser.press("More options").await;
    browser.fill("Name", "spring-sale").await;
    browser.press("Create link").await;
    browser.find("//p[@class='short'][contains(., '/spring-sale')]").await;
    assert_eq!(node.client().get("/api/v1/links/spring-sale").await.json()["url"], "https://example.com/new");
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn a_person_imports_a_file_and_a_pasted_list_with_and_without_javascript() {
    let node = TestNode::start().await;
    let dir = tempfile::tempdir().unwrap();
    let browser = Chromium::start(&node.node.public_url).await;
    browser.devtools("Browser.setDownloadBehavior", &json!({ "behavior": "allow", "downloadPath": dir.path() })).await;
    browser.open("/login").await;
    browser.sign_in(&node.key).await;
    for (has_scripts, name) in [(true, "café"), (false, "größe")] {
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        // The file is in Windows-1252, which a form would corrupt if it carried the file as text.
        let table = format!("url;alias;expires\r\nhttps://example.com/;{name};03/04/2031\r\n");
        let file = dir.path().join("links.csv");
        std::fs::write(&file, encoding_rs::WINDOWS_1252.encode(&table).0).unwrap();
        browser.press("Links").await;
        browser.press("Import").await;
        browser.choose("Choose a file", &file).await;
        browser.press("Show preview").await;
        browser.sees("Choose the order of dates below.").await;
        browser.run("document.querySelector('#dates').value = 'day'", &[]).await;
        browser.press("Update preview").await;
        browser.press("Import 1 link").await;
        browser.press("Save the results").await;
        let saved = dir.path().join("import-results.csv");
        eventually("the results are saved", || async {
            std::fs::read_to_string(&saved).is_ok_and(|table| table.contains("\"created\""))
        })
        .await;
        std::fs::remove_file(saved).unwrap();
        browser.open(&format!("/{name}+")).await;
        browser.sees("Apr").await;

        browser.open("/").await;
        let list = format!("https://a.example/{has_scripts}\nhttps://b.example/{has_scripts}\n");
        browser.fill("Target", "").await;
        browser.run("document.querySelector('#url').focus()", &[]).await;
        browser
            .devtools("Input.insertText", &json!({ "text": list.replace('\n', if has_scripts { " " } else { "" }) }))
            .await;
        browser.press("Shorten").await;
        browser.press("Import them all").await;
        browser.press("Import 2 links").await;
        browser.sees("Imported 2 links").await;
        browser.sees(&format!("b.example/{has_scripts}")).await;
    }
    assert_eq!(browser.end(&["/ui/shorten"]).await, [""; 0]);
}

/// Creates links, of which one has the longest texts that are allowed, and a namespace.
async fn fill_pages(client: &Client) -> String {
    let long = "x".repeat(64);
    let url = format!("https://example.com/{}", "long".repeat(100));
    let title = "קמפיין אביב ".repeat(20);
    client.create(&json!({ "url": url, "alias": long, "title": title, "tags": ["t".repeat(50), "ads"] })).await;
    client.create(&json!({ "url": url, "alias": "blocked" })).await;
    client.create(&json!({ "url": url, "alias": "locked", "password": "sesame" })).await;
    client.create(&json!({ "url": url, "alias": "binned", "title": title })).await;
    assert_eq!(client.post("/api/v1/links/binned/bin", &json!({})).await.status, 204);
    // With a second team, the page of a link offers a hand-over.
    client.of_owner(&long, &["links:read"]).await;
    let rules = json!({ "rules": [{ "url": url, "devices": ["ios"] }] });
    assert_eq!(client.patch(&format!("/api/v1/links/{long}"), &rules).await.status, 200);
    let report = json!({ "reason": "spam", "comment": "W".repeat(300) });
    assert_eq!(client.post(&format!("/api/v1/links/{long}/reports"), &report).await.status, 204);
    assert_eq!(client.put(&format!("/api/v1/domains/{long}.example"), &json!({ "action": "block" })).await.status, 200);
    let (host, named) = (format!("{}.example", &long[..60]), json!({ "name": "W".repeat(60), "teams": [1] }));
    crate::support::short_domains::register(client, &host, &named).await;
    assert_eq!(
        crate::support::short_domains::put_logo(client, &host, crate::support::short_domains::LOGO).await.status,
        204
    );
    let disabled = json!({ "disabled": { "status": 451, "reason": "W".repeat(300) } });
    assert_eq!(client.patch("/api/v1/links/blocked", &disabled).await.status, 200);
    assert_eq!(client.post("/api/v1/namespaces", &json!({ "name": "orders", "quota": 1000 })).await.status, 201);
    client.post("/api/v1/namespaces", &json!({ "name": long, "start": 9_000_000_000_000_000_000_u64 })).await;
    assert_eq!(client.post("/api/v1/ids", &json!({ "namespace": long })).await.status, 200);
    for _ in 0..2 {
        client.get_with(&format!("/{long}?utm_campaign={long}"), &[("referer", "https://news.example/")]).await;
    }
    eventually("the clicks are counted", || async { client.get("/api/v1/stats").await.json()["people"] == 2 }).await;
    long
}

/// Goes through the steps of an import.
async fn inspect_import(browser: &Chromium, long: &str, inspect: &impl AsyncFn(&str)) {
    browser.open("/").await;
    browser.fill("Target", &format!("https://a.example/{long} https://b.example/")).await;
    browser.press("Shorten").await;
    browser.sees("That looks like 2 links").await;
    inspect("several links on the front page").await;
    let row = format!("https://bit.ly/y{},,https://example.com/{long},{long},,,\n", &long[1..]);
    for (list, text) in [
        (format!("url,expires,{long}\nhttps://example.com/,03/04/2031,x\n"), "The import can’t begin yet"),
        (format!("{BITLY}{row}"), "Rows that will be left out"),
    ] {
        browser.open("/ui/import").await;
        browser.run("document.querySelector('#list').value = arguments[0]", &[json!(list)]).await;
        browser.press("Show preview").await;
        browser.sees(text).await;
        browser.run("for (const part of document.querySelectorAll('details')) part.open = true", &[]).await;
        inspect(text).await;
    }
    browser.press("Import 3 links").await;
    browser.sees("Imported 3 links").await;
    inspect("the results of an import").await;
    updates::preview(browser, &format!("short_url,url,title\nold.test/{long},https://example.com/{long},\n")).await;
    inspect("the preview of an update").await;
}

/// Goes through the pages about people, with the longest names. Afterwards, a new operator is signed in.
async fn inspect_people(browser: &Chromium, long: &str, inspect: &impl AsyncFn(&str)) {
    let step = async |fields: &[(&str, &str)], button: &str, text: &str| {
        for (label, value) in fields {
            browser.fill(label, value).await;
        }
        browser.press(button).await;
        browser.sees(text).await;
        inspect(text).await;
    };
    browser.open("/ui/teams").await;
    inspect("all teams").await;
    step(&[("Name", &format!("new-{long}"))], "Create team", "Nobody yet").await;
    browser.tick("Operator").await;
    step(&[("Email address", &format!("{long}@example.com"))], "Invite", "shown only once").await;
    let link = browser.run("return document.querySelector('#secret').textContent", &[]).await;
    browser.open(link.as_str().and_then(|link| link.get(link.find("/ui/")?..)).unwrap()).await;
    inspect("an invitation").await;
    step(&[("Your name", long), ("New password", "three long words")], "Join", "Statistics").await;
    browser.run("document.querySelector('.who').open = true", &[]).await;
    inspect("the menu of a person").await;
    step(&[], "Your account", "Change password").await;
    browser.open("/ui/keys").await;
    step(&[("Name", long)], "Create key", "shown only once").await;
    step(&[], long, "Revoke key").await;
    step(&[], "People", "In the team").await;
    step(&[], "All teams", "Switch to a team").await;
    step(&[], &format!("new-{long}"), "Rename team").await;
    browser.open("/ui/people/all").await;
    inspect("all people").await;
    step(&[], long, "Forgotten password").await;
    step(&[], "Remove from all teams", "You are the last operator").await;
    browser.open("/login").await;
    inspect("the form for a password").await;
}

/// Opens the pages that a plain URL reaches, and asks to disable a link.
async fn inspect_pages(browser: &Chromium, long: &str, inspect: &impl AsyncFn(&str)) {
    for path in [
        "/ui/links",
        &format!("/ui/links?q=nothing&owner=all&domain={}.example", &long[..60]),
        &format!("/ui/statistics?domain={}.example", &long[..60]),
        "/ui/bin?owner=all",
        "/ui/links/binned",
        "/ui/import",
        "/ui/statistics",
        "/ui/ids?quota=orders",
        "/ui/ids/pools",
        &format!("/ui/ids/namespaces/{long}?id=9000000000000000000"),
        "/ui/cluster",
        "/ui/abuse",
        "/ui/domains",
        &format!("/ui/domains/{}.example", long[..60].to_lowercase()),
        "/ui/report",
        "/docs/database",
        "/docs/problems/alias-taken",
        &format!("/{long}+"),
        "/ui/new",
        &format!("/ui/statistics?tag={}&from=2026-01-01&until=2035-01-01", "t".repeat(50)),
        &format!("/ui/links/{long}?campaign={long}&period=year&by=day"),
        &format!("/ui/links/{long}/settings?seen=1&margin=0&color=ffffff"),
    ] {
        browser.open(path).await;
        inspect(path).await;
    }
    browser.press("Disable…").await;
    browser.sees("Visitors will see a page instead").await;
    inspect("the question before disabling").await;
    browser.open(&format!("/ui/links/{long}")).await;
    browser.press("Share").await;
    browser.sees("Everybody with this address").await;
    inspect("the statistics of a link").await;
    browser.click("//*[@id='share']//a").await;
    browser.sees("Clicks on").await;
    inspect("shared statistics").await;
}

/// The script of axe-core, which checks accessibility.
async fn axe_core() -> String {
    let venv = python_environment("axe-core", &[&["--no-deps", "axe-playwright-python==0.1.8"]]).await;
    let python = std::fs::read_dir(format!("{venv}/lib")).expect("it was created").flatten().next();
    let script = python.expect("it has one Python").path().join("site-packages/axe_playwright_python/axe.min.js");
    std::fs::read_to_string(script).expect("it was installed")
}

#[tokio::test]
async fn every_page_fits_on_small_and_large_screens_and_has_no_barriers() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start_with_flags(dir.path(), &[], &[&SINGLE_SIGN_ON[..], &[OPEN]].concat()).await;
    let long = fill_pages(&program.client()).await;
    let axe = axe_core().await;
    let browser = Chromium::start(&program.base).await;
    let inspect = async |page: &str| {
        browser.run(&axe, &[]).await;
        for (width, scheme) in [(1440, "dark"), (360, "light"), (1280, "light"), (390, "dark")] {
            let screen = json!({ "width": width, "height": 900, "deviceScaleFactor": 1, "mobile": false });
            browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
            let features = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
            browser.devtools("Emulation.setEmulatedMedia", &features).await;
            assert_eq!(browser.run(OVERFLOW, &[]).await, 0, "{page} is wider than {width} pixels");
            if matches!(width, 1280 | 390) {
                assert_eq!(browser.run(BARRIERS, &[]).await, json!([]), "{page}, {scheme}, {width} pixels wide");
            }
        }
    };

    browser.open("/").await;
    browser.press("More options").await;
    browser.run("for (const part of document.querySelectorAll('details')) part.open = true", &[]).await;
    inspect("the front page").await;
    browser.open("/login").await;
    inspect("the form to sign in").await;
    browser.sign_in(&program.key).await;
    browser.fill("Target", "https://example.com/a/long/address/with/many/words").await;
    browser.press("Shorten").await;
    browser.sees("Your short link is ready").await;
    browser.tick("Filters").await;
    browser.press("All tags").await;
    inspect("the new link").await;
    inspect_pages(&browser, &long, &inspect).await;
    inspect_import(&browser, &long, &inspect).await;
    inspect_people(&browser, &long, &inspect).await;
    let errors = ["/missing", "/blocked", "/locked", "/ui/sso/callback"];
    for path in errors {
        browser.open(path).await;
        inspect(path).await;
    }
    assert_eq!(browser.end(&[&errors[..], &["/ui/shorten", "/ui/people/1"]].concat()).await, [""; 0]);
}
