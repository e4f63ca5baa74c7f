//! One form makes one link, and changes it later.

mod claims;
mod exports;
mod offers;
mod submitting;
mod untouched;
mod zones;

use serde_json::json;

use crate::support::people::between;
use crate::support::{Browser, TestNode};

#[tokio::test]
async fn a_form_that_is_sent_twice_makes_one_link_and_errors_use_its_words() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let form = [("url", "https://example.com/"), ("title", "Sale"), ("once", "5f")];
    let first = browser.submit("/ui/shorten", &form).await;
    assert_eq!(browser.submit("/ui/shorten", &form).await.header("location"), first.header("location"));
    shop.create(&json!({ "url": "https://example.com/", "alias": "taken" })).await;
    assert_eq!(shop.get("/api/v1/links").await.json()["links"].as_array().unwrap().len(), 2);
    for (field, value, advice) in [
        ("alias", "taken", "“taken” belongs to another link, or belonged to a deleted one; choose another name."),
        ("expires_at", "2020-01-01", "This time has passed; choose a later one."),
        ("expires_time", "10:00", "Choose a day too, or remove the time."),
        ("rule_url", "https://example.com/x", "Choose a device, a language, a country or a time."),
    ] {
        let page = browser.submit("/ui/shorten", &[("url", "https://example.com/other"), (field, value)]).await;
        assert!(page.text().contains(advice) && page.text().contains(value), "{}", page.text());
    }
}

#[tokio::test]
async fn an_unfinished_row_is_shown_and_a_tag_is_saved_in_one_spelling() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    for condition in [("rule_languages", "de"), ("rule_devices", "windows")] {
        let page = browser.submit("/ui/shorten", &[("url", "https://example.com/"), ("rule_url", ""), condition]).await;
        assert!(page.text().contains("Enter where these visitors go"), "{}", page.text());
        assert!(page.text().contains("<details id=\"rules\" open>"), "the advice is hidden");
    }
    browser
        .submit("/ui/shorten", &[("url", "https://example.com/"), ("alias", "sale"), ("tags", "Xmas, a, xmas")])
        .await;
    assert_eq!(shop.get("/api/v1/links/sale").await.json()["tags"], json!(["Xmas", "a"]));
}

#[tokio::test]
async fn a_revoked_key_is_told_so_and_the_api_documentation_has_a_way_back() {
    let node = TestNode::start().await;
    let key = node
        .client()
        .post("/api/v1/keys", &json!({ "name": "a", "owner": "shop", "scopes": ["links:read"] }))
        .await
        .json();
    let mut browser = Browser::signed_in(&node.client(), key["key"].as_str().unwrap()).await;
    let list = browser.open("/").await;
    assert!(list.text().contains("No links yet") && !list.text().contains("Shorten"), "it can only read");
    node.client().delete(&format!("/api/v1/keys/{}", key["id"])).await;
    let typed = browser.submit("/login", &[("key", key["key"].as_str().unwrap())]).await;
    for page in [browser.open("/login").await, typed] {
        assert!(page.text().contains("Your API key was revoked on"), "{}", page.text());
    }
    assert!(browser.open("/docs/").await.text().contains("Back to Stint</a>"));
}

#[tokio::test]
async fn qr_codes_have_the_colour_of_the_site_until_the_team_chooses_its_own() {
    let node = TestNode::start_with(&[("pages.color", "#0b6e4f")]).await;
    node.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let mut browser = Browser::signed_in(&node.client(), &node.key).await;
    assert!(browser.open("/ui/links/sale/settings").await.text().contains("qr?color=0b6e4f"));
    for (chosen, shown) in [("aa0000", "qr?color=aa0000"), ("ffee00", "such a light colour")] {
        assert!(browser.submit_and_follow("/ui/links/sale/color", &[("color", chosen)]).await.text().contains(shown));
    }
    let svg = node.visitor().get("/api/v1/links/sale/qr?color=aa0000&margin=0").await;
    assert!(svg.text().contains("fill=\"#aa0000\" d=\"M0 0h7"), "{}", svg.text());
    let png = node.visitor().get("/api/v1/links/sale/qr?color=aa0000&margin=9&format=png").await;
    let image = png::Decoder::new(std::io::Cursor::new(png.body)).read_info().unwrap();
    assert_eq!(image.info().palette.as_deref(), Some(&[0xaa, 0, 0, 0xff, 0xff, 0xff][..]));
    for query in ["color=ffee00", "color=red", "margin=17"] {
        node.visitor().get(&format!("/api/v1/links/sale/qr?{query}")).await.problem(400, "invalid-query");
    }
}

#[tokio::test]
async fn only_forms_from_own_pages_are_kept_and_what_was_confirmed_is_asked_again() {
    let node = TestNode::start().await;
    let (browser, _) = Browser::of_shop(&node.client()).await;
    let form = [("csrf", "old"), ("do", "disable"), ("all", "yes"), ("reason", "typed"), ("confirmed", "yes")];
    for (sender, kept) in [(browser.another(), 401), (browser, 403)] {
        let page = sender.send("/ui/links", &[("sec-fetch-site", "same-origin")], &form).await;
        assert!(page.status == kept && page.text().contains("name=\"reason\" value=\"typed\""), "{page:?}");
        assert!(!page.text().contains("confirmed"), "{page:?}");
        let unknown = sender.send("/ui/links", &[], &form).await;
        assert!(unknown.status == 303 && !unknown.text().contains("typed"), "{unknown:?}");
    }
}

#[tokio::test]
async fn a_url_in_brackets_is_one_link_and_pages_for_visitors_have_no_bar() {
    let node = TestNode::start_open().await;
    let mut visitor = Browser::new(&node.visitor());
    for (number, (open, close)) in [("<", ">"), ("<", ">."), ("“", "”"), ("(", ")")].into_iter().enumerate() {
        let (url, alias) = (format!("{open}https://example.com/a_(b){close}"), format!("link-{number}"));
        assert_eq!(visitor.submit("/ui/shorten", &[("url", &url), ("alias", &alias)]).await.status, 200, "{url}");
        assert_eq!(node.visitor().location(&alias).await, "https://example.com/a_(b)");
    }
    let list = visitor.submit("/ui/shorten", &[("url", "<https://a.example/><https://b.example/>")]).await;
    assert!(list.text().contains("like 2 links") && list.text().contains(">https://a.example/</li>"), "{list:?}");
    node.client().create(&json!({ "url": "https://example.com/", "alias": "locked", "password": "sesame" })).await;
    for path in ["/link-0+", "/locked", "/unknown"] {
        let page = visitor.open(path).await;
        assert!(!page.text().split_once("<main").unwrap().1.contains("<svg"), "{page:?}");
    }
}

#[tokio::test]
async fn forms_begin_with_the_teams_default_domain_which_only_its_admins_choose() {
    crate::support::fleet::on_both_databases(async |admin| {
        crate::support::short_domains::register(&admin, "go.example", &json!({})).await;
        let new_key = json!({ "name": "boss", "owner": "shop", "scopes": ["admin"] });
        let key = admin.post("/api/v1/keys", &new_key).await.json();
        let mut manager = Browser::signed_in(&admin, key["key"].as_str().unwrap()).await;
        let (mut member, _) = Browser::of_shop(&admin).await;
        let choice = |host| [("more", "default-domain"), ("domain", host)];
        assert_eq!(member.submit("/ui/shorten", &choice("go.example")).await.status, 403);
        assert_eq!(manager.submit("/ui/shorten", &choice("unknown.example")).await.status, 422);
        for host in ["go.example", ""] {
            assert_eq!(manager.submit("/ui/shorten", &choice(host)).await.status, 200);
            for page in ["/ui/new", "/ui/links"] {
                assert_eq!(member.open(page).await.text().contains("\"go.example\" selected"), !host.is_empty());
            }
        }
    })
    .await;
}

#[tokio::test]
async fn forms_work_although_the_default_domain_cannot_be_read() {
    let fleet = crate::support::fleet::Fleet::small(1).await;
    crate::support::short_domains::register(&fleet.client(0), "go.example", &json!({})).await;
    let (browser, _) = Browser::of_shop(&fleet.client(0)).await;
    fleet.primary.execute_on("stint", "DROP TABLE default_domains");
    for path in ["/ui/new", "/ui/links"] {
        let page = browser.open(path).await;
        assert!(page.status == 200 && page.text().contains("go.example"), "{path}: {page:?}");
    }
}

#[tokio::test]
async fn only_the_duplicate_of_a_protected_link_speaks_of_an_original() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/", "alias": "locked", "password": "p" })).await;
    let page = browser.open("/ui/new?duplicate=locked").await;
    assert!(page.text().contains("The original has a password") && !page.text().contains("remove_password"));
    let more = [("more", "rules"), ("needs_password", between(&page, "name=\"needs_password\" value=\"", '"'))];
    assert!(browser.submit("/ui/shorten", &more).await.text().contains("The original has a password"));
    let form = [("url", "https://example.com/other"), ("alias", "locked"), ("password", "*")];
    assert!(browser.submit("/ui/shorten", &form).await.text().contains("Not saved. Enter it again."));
}

#[tokio::test]
async fn the_server_requires_the_password_of_a_duplicate_and_one_that_was_entered_before() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    for field in ["password", "password_again"] {
        let page = browser.submit("/ui/shorten", &[("more", "rules"), (field, "yes")]).await;
        assert!(page.text().contains("name=\"password_again\""), "{page:?}");
    }
    for (field, advice) in [("needs_password", "enter one for its duplicate"), ("password_again", "password again")] {
        for password in ["", " "] {
            let form = [("url", "https://example.com/"), (field, "yes"), ("password", password)];
            let page = browser.submit("/ui/shorten", &form).await;
            assert!(page.status == 422 && page.text().contains(advice), "{page:?}");
        }
    }
    assert_eq!(shop.get("/api/v1/links").await.json()["links"], json!([]));
}

#[tokio::test]
async fn the_offer_to_import_a_pasted_list_names_the_options_that_it_leaves_out() {
    let node = TestNode::start().await;
    let (mut browser, _) = Browser::of_shop(&node.client()).await;
    let list = ("url", "https://a.example/ https://b.example/");
    let plain = browser.submit("/ui/shorten", &[list]).await;
    assert!(plain.text().contains("Import them all") && plain.text().contains("\"options\" open hidden"), "{plain:?}");
    for (field, value, name) in [
        ("password", "sesame", "password"),
        ("needs_password", "yes", "password"),
        ("expires_at", "2040-01-01", "expiry"),
        ("tags", "a", "tags"),
        ("max_visits", "1", "visit limit"),
        ("utm_source", "mail", "campaign"),
        ("redirect_status", "301", "redirect type"),
    ] {
        let page = browser.submit("/ui/shorten", &[list, (field, value)]).await;
        assert_eq!(between(&page, "leaves out the options below: ", '.'), name);
        assert!(!page.text().contains("Import them all") && !page.text().contains("sesame"), "{page:?}");
    }
}

#[tokio::test]
async fn the_pages_say_where_everybody_goes_after_an_offer_has_ended() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let over = json!({ "url": "https://example.com/over", "from": "2021-01-01T00:00:00Z" });
    let phones = json!({ "url": "https://example.com/app", "devices": ["ios"] });
    let offer = json!({ "url": "https://example.com/offer", "until": "2022-02-02T00:00:00Z" });
    let coming = json!({ "url": "https://example.com/next", "from": "2090-01-01T00:00:00Z" });
    for (alias, rules, expected) in [
        ("ended", json!([over, phones]), Some(("Since 1 January 2021, everybody goes to", "target-1"))),
        (
            "phones",
            json!([phones, over]),
            Some(("Since 1 January 2021, everybody who fits no earlier rule goes to", "target-2")),
        ),
        ("later", json!([coming, offer, over]), Some(("Since 2 February 2022, everybody goes to", "target-3"))),
        ("usual", json!([coming, offer, phones]), None),
    ] {
        shop.create(&json!({ "url": "https://example.com/", "alias": alias, "rules": rules })).await;
        assert_eq!(shop.location(alias).await == "https://example.com/over", expected.is_some());
        for path in
            [format!("/ui/links?q={alias}"), format!("/ui/links/{alias}"), format!("/ui/links/{alias}/settings")]
        {
            let page = browser.open(&path).await;
            let (words, anchor) = expected.unwrap_or((" goes to", "schedule"));
            assert_eq!(page.text().contains(words), expected.is_some(), "{path}");
            assert_eq!(page.text().contains(&format!("#{anchor}\"")), expected.is_some(), "{path}");
        }
    }
}

#[tokio::test]
async fn a_first_row_from_a_date_ends_an_offer_for_phones_too_and_a_later_row_gets_a_note() {
    let node = TestNode::start().await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    let row = |devices, from, url| [("rule_devices", devices), ("rule_local_from", from), ("rule_url", url)];
    let over = row("", "2021-01-01", "https://example.com/over");
    let [ios, android] =
        [("ios", ""), ("android", "2020-01-01")].map(|(device, from)| row(device, from, "https://example.com/app"));
    for (alias, rows, target, has_note) in
        [("first", [over, ios, android], "over", false), ("last", [ios, android, over], "app", true)]
    {
        let fields = [&[("url", "https://example.com/"), ("alias", alias)][..], &rows.concat()].concat();
        let made = browser.submit("/ui/shorten", &fields).await;
        for path in [made.header("location").trim_end_matches("#result"), &format!("/ui/links/{alias}/settings")] {
            let page = browser.open(path).await;
            assert_eq!(page.text().matches("of the other targets</a>:").count(), usize::from(has_note), "{path}");
        }
        let iphone =
            [("user-agent", "Mozilla/5.0 (iPhone; CPU iPhone OS 17_0 like Mac OS X) Mobile/15E148 Safari/604.1")];
        assert_eq!(
            shop.get_with(&format!("/{alias}"), &iphone).await.header("location"),
            format!("https://example.com/{target}")
        );
    }

    // A row that still lacks its target keeps its place.
    let fields = [&[("url", "https://example.com/")][..], &row("", "2021-01-01", ""), &ios].concat();
    let refused = browser.submit("/ui/shorten", &fields).await;
    assert!(between(&refused, "id=\"target-1\"", '>').contains("aria-invalid"), "{}", refused.text());
    assert!(between(&refused, "id=\"from-1\"", '>').contains("2021-01-01"));
}

#[tokio::test]
async fn a_group_is_folded_until_it_has_a_value_or_an_error() {
    let node = TestNode::start().await;
    let (mut browser, _) = Browser::of_shop(&node.client()).await;
    let open = |page: &str| -> Vec<String> {
        let ids = page.split("<details id=\"").skip(1).filter_map(|rest| rest.split_once('"'));
        ids.filter(|(_, rest)| rest.starts_with(" open")).map(|(id, _)| id.to_owned()).collect()
    };
    let empty = browser.open("/ui/new").await;
    assert_eq!((open(empty.text()).len(), empty.text().matches("name=\"rule_url\"").count()), (0, 1));
    for (field, value, group, heading) in [
        ("other_names", "api", "more-names", "api"),
        ("utm_source", "mail", "campaign", "mail"),
        ("expires_at", "2020-01-31", "schedule", "Until 31 Jan 2020"),
        ("expired_url", "https://example.com/e", "schedule", "Afterwards: example.com/e"),
        ("max_visits", "5000", "access", "Up to 5,000 visits"),
        ("social_title", "Sale", "preview", "Sale"),
        ("rule_devices", "android", "rules", "Android"),
        ("forward_path", "on", "redirect", "Passes on a longer path"),
    ] {
        let page = browser.submit("/ui/shorten", &[("more", "options"), (field, value), ("rule_url", "")]).await;
        assert_eq!(open(page.text()), [group]);
        assert!(page.text().contains(&format!(">{heading}</span></summary>")), "{heading} in {page:?}");
    }
    let refused = browser.submit("/ui/shorten", &[("url", "https://example.com/"), ("password_again", "yes")]).await;
    assert_eq!(open(refused.text()), ["access"]);
}

#[tokio::test]
async fn the_list_marks_used_visits_other_targets_and_a_coming_change() {
    let node = TestNode::start().await;
    let (browser, shop) = Browser::of_shop(&node.client()).await;
    let url = "https://example.com/other";
    let phones = json!({ "url": url, "devices": ["phone"] });
    let coming = json!({ "url": url, "from": "2090-03-01T00:00:00Z" });
    let over = json!({ "url": url, "from": "2020-03-01T00:00:00Z" });
    let ending = json!({ "url": url, "languages": ["de"], "until": "2080-01-31T23:59:59.999Z" });
    for (alias, mut link, expected) in [
        ("plain", json!({}), &[][..]),
        ("limited", json!({ "max_visits": 1000 }), &["1 of 1,000 visits"]),
        ("offer", json!({ "rules": [coming, phones] }), &["Changes on 1 Mar 2090", "1 other target"]),
        ("german", json!({ "rules": [coming, phones, ending] }), &["Changes on 1 Feb 2080", "2 other targets"]),
        ("ended", json!({ "rules": [over, phones, coming] }), &[]),
        ("expiring", json!({ "rules": [coming], "expires_at": "2070-01-01T12:00:00Z" }), &["Until 1 Jan 2070"]),
    ] {
        link["url"] = json!("https://example.com/");
        link["alias"] = json!(alias);
        shop.create(&link).await;
        shop.get(&format!("/{alias}?continue=1")).await;
        let page = browser.open(&format!("/ui/links?q={alias}")).await;
        let marks = page.text().split("<span class=\"state small").skip(1);
        let marks: Vec<_> = marks.filter_map(|mark| mark.split_once("</svg> ")?.1.split('<').next()).collect();
        assert_eq!(marks, expected, "{alias}");
    }
}

#[tokio::test]
async fn a_reached_rate_limit_keeps_the_form_without_scripts() {
    let node = TestNode::start_with(&[("http.limits.create", "1/1h")]).await;
    let (mut browser, shop) = Browser::of_shop(&node.client()).await;
    shop.create(&json!({ "url": "https://example.com/first" })).await;
    let refused = browser.submit("/ui/shorten", &[("url", "https://example.com/second"), ("title", "Kept")]).await;
    assert_eq!(refused.status, 429);
    assert!(refused.header("retry-after").parse::<u64>().unwrap() > 0);
    for kept in ["value=\"https://example.com/second\"", "value=\"Kept\"", "id=\"url-error\""] {
        assert!(refused.text().contains(kept), "{kept} in {}", refused.text());
    }
}
