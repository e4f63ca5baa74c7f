//! "Which campaign and which link did best last week?", asked in Chromium after 20 days of real requests for 318 links.

use std::collections::BTreeMap;
use std::path::Path;

use jiff::civil::date;
use jiff::{Span, Timestamp, ToSpan as _};
use serde_json::{Value, json};

use crate::chromium::Chromium;
use crate::support::statistics::wait_for_visits;
use crate::support::{Program, eventually, faketime, in_parallel};

const LINKS: usize = 318;
const ZONE: &str = "Europe/Berlin";
const CAMPAIGNS: [&str; 4] = ["xmas", "autumn", "Xmas", "jobs"];
const SITES: [&str; 4] = ["facebook.com", "l.facebook.com", "lm.facebook.com", "news.example"];
/// The name and the numbers in each row of the table with this ID.
const ROWS: &str = "return [...document.querySelectorAll(`#${arguments[0]} tbody tr`)].map(({ cells }) => \
    [...cells].map((cell) => cell.firstChild.textContent.trim().toLowerCase()).join(' '))";

/// The time of a click, and the index of its link.
type Click = (Timestamp, usize);

/// Freezes the node's clock at this time.
fn set_clock(file: &Path, to: Timestamp) {
    let new = file.with_extension("new");
    std::fs::write(&new, to.strftime("%Y-%m-%d %H:%M:%S").to_string()).unwrap();
    std::fs::rename(new, file).unwrap();
}

/// Clicks fall for the autumn campaign and rise for Christmas. Half have another date in Berlin than in UTC.
fn traffic() -> Vec<Click> {
    let start: Timestamp = "2026-11-05T11:20:00Z".parse().unwrap();
    let of_half_day = |half: usize| {
        let at = start + Span::new().hours(12 * i64::try_from(half).unwrap());
        let usual = (0..20).map(move |n| (half * 131 + n * n * 7) % LINKS);
        usual
            .chain(vec![1; (40 - half) / 2])
            .chain(vec![2; half / 3])
            .chain(vec![4; half / 7])
            .map(move |link| (at, link))
    };
    (0..40).flat_map(of_half_day).collect()
}

/// The expected top rows, counted naively: clicks in the last seven days, and in the same period a week earlier.
fn expected(clicks: &[Click], rows: usize, name: impl Fn(usize) -> Option<String>) -> Value {
    let mut counts = BTreeMap::<String, [u32; 2]>::new();
    for (at, link) in clicks {
        let age = (date(2026, 11, 25) - at.in_tz(ZONE).unwrap().date()).get_days();
        // The report is made at 9:20 in Berlin, so the previous week counts only until 9:15 on its last day.
        let is_later_that_day = age == 7 && at.in_tz(ZONE).unwrap().hour() > 9;
        if let (Some(name), 0..14, false) = (name(*link), age, is_later_that_day) {
            counts.entry(name).or_default()[usize::from(age >= 7)] += 1;
        }
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, [now, _])| std::cmp::Reverse(*now));
    counts.iter().take(rows).map(|(name, [now, before])| format!("{name} {now} {before}")).collect()
}

async fn replay(dir: &Path, clicks: &[Click]) -> Program {
    let clock = dir.join("clock");
    set_clock(&clock, clicks[0].0);
    let environment = faketime::from_file(&clock);
    let program = Program::start_with_flags(&dir.join("data"), &[], &environment).await;
    let client = program.client();
    let link = |n: usize| {
        let url = format!("https://example.com/{n}?utm_campaign={}", CAMPAIGNS[n % 4]);
        json!({ "url": url, "alias": format!("link-{n}"), "tags": [format!("team-{}", n % 3)] })
    };
    assert_eq!(client.post("/api/v1/links/bulk", &(0..LINKS).map(link).collect()).await.status, 200);
    for together in clicks.chunk_by(|one, next| one.0 == next.0) {
        set_clock(&clock, together[0].0);
        in_parallel(4, together, async |(_, link)| {
            let site = format!("https://{}/", SITES[link % 4]);
            assert_eq!(client.get_with(&format!("/link-{link}"), &[("referer", &site)]).await.status, 302);
        })
        .await;
    }
    set_clock(&clock, clicks[clicks.len() - 1].0 + 9.hours());
    wait_for_visits(&client, "/api/v1/stats", clicks.len() as u64, 0).await;
    program
}

#[tokio::test]
async fn two_clicks_show_the_best_campaign_and_link_of_the_week_and_every_count_is_exact() {
    let (dir, clicks) = (tempfile::tempdir().unwrap(), traffic());
    let program = replay(dir.path(), &clicks).await;
    let browser = Chromium::start(&program.base).await;
    browser.devtools("Emulation.setTimezoneOverride", &json!({ "timezoneId": ZONE })).await;
    let rows = async |id: &str, most: usize| -> Value {
        browser.run(ROWS, &[json!(id)]).await.as_array().unwrap().iter().take(most).cloned().collect()
    };
    let (link, campaign) = (|n| Some(format!("link-{n}")), |n: usize| Some(CAMPAIGNS[n % 4].to_lowercase()));
    browser.open("/login").await;
    browser.sign_in(&program.key).await;
    for (has_scripts, width) in [(true, 1280), (false, 390)] {
        browser.devtools("Emulation.setScriptExecutionDisabled", &json!({ "value": !has_scripts })).await;
        let screen = json!({ "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false });
        browser.devtools("Emulation.setDeviceMetricsOverride", &screen).await;
        browser.press("Links").await;
        browser.sees("318 links").await;
        browser.press_by_keyboard("Statistics").await;
        browser.press_by_keyboard("7 days").await;
        browser.sees("19 to 25 November 2026 (Europe/Berlin), compared with 12 to 18 November 2026 until 09:15").await;
        assert_eq!(rows("top-campaigns", 5).await, expected(&clicks, 5, campaign));
        assert_eq!(rows("top-links", 3).await, expected(&clicks, 3, link));
        assert_eq!(rows("top-tags", 5).await, expected(&clicks, 5, |n| Some(format!("team-{}", n % 3))));
        let facebook = expected(&clicks, 1, |n| (n % 4 < 3).then(|| "facebook".to_owned()));
        let facebook = facebook[0].as_str().unwrap().rsplit_once(' ').unwrap().0;
        assert!(rows("by-referrer", 1).await[0].as_str().unwrap().starts_with(&format!("{facebook} ")));

        browser.run("document.querySelector('.chart input').focus()", &[]).await;
        browser.type_keys("\u{e014}").await;
        let shown = "return [...document.querySelectorAll('.chart span')].filter((it) => getComputedStyle(it).opacity > 0).map((it) => it.innerText)";
        let on_friday = clicks.iter().filter(|(at, _)| at.in_tz(ZONE).unwrap().day() == 20).count();
        let tips = browser.run(shown, &[]).await;
        assert!(
            tips.as_array().unwrap().contains(&json!(format!("Fri 20 Nov\nClicks: {on_friday}, bots: 0"))),
            "{tips}"
        );

        browser.press("autumn").await;
        browser.sees("Only the campaign “autumn”").await;
        assert_eq!(rows("top-links", 1).await, expected(&clicks, 1, |n| link(n).filter(|_| n % 4 == 1)));
        browser.press("link-1").await;
        let best = expected(&clicks, 1, |n| link(n).filter(|_| n == 1));
        let [_, now, before] = best[0].as_str().unwrap().split(' ').collect::<Vec<_>>()[..] else { panic!("{best}") };
        browser.sees("Settings").await;
        browser.find(&format!("//dd[starts-with(., '{now} ')][contains(., '{before} before')]")).await;
    }
    assert_eq!(browser.end(&[]).await, [""; 0]);
}

#[tokio::test]
async fn the_first_click_replaces_the_words_that_nobody_has_clicked() {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(dir.path()).await;
    program.client().create(&json!({ "url": "https://example.com/", "alias": "sale" })).await;
    let browser = Chromium::start(&program.base).await;
    browser.open("/ui/links/sale").await;
    browser.sign_in(&program.key).await;
    browser.sees("No click was counted yet").await;
    program.client().get("/sale").await;
    browser.sees("1 click since").await;
    // The page loads its statistics only after the count has changed.
    let has_words = "return document.body.innerText.includes('No click was counted')";
    eventually("the statistics of the first click", || async { browser.run(has_words, &[]).await == false }).await;
    assert_eq!(browser.end(&[]).await, [""; 0]);
}
