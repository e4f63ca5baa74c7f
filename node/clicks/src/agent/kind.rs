//! Tells people, HTTP libraries and bots apart by `User-Agent`. Statistics and visit limits both use this answer.
//!
//! If a person is mistaken for a bot, a limited link shows a page with a button to continue.

use std::sync::LazyLock;

use aho_corasick::AhoCorasick;

/// Parts of the names of bots, in any case. Most contain "bot".
const BOTS: [&str; 37] = [
    "bot",
    "crawl",
    "spider",
    // SkypeUriPreview (Skype, Teams), BingPreview, Snap URL Preview Service and others.
    "preview",
    // Facebook, Messenger, Instagram, LINE. iMessage also sends this name.
    "facebookexternalhit",
    "meta-external",
    // Signal also sends this name.
    "whatsapp",
    "slack-imgproxy",
    "google-pagerenderer",
    "embedly",
    "iframely",
    "vkshare",
    "steam http client",
    // Bluesky
    "cardyb",
    // Discourse
    "onebox",
    // XING
    "contenttabreceiver",
    // KakaoTalk and others
    "scrap",
    "viber",
    "read-aloud",
    // Word, Excel and others request a link themselves before they open it in the browser.
    "ms-office",
    "microsoft office",
    // Browsers that are controlled by scripts.
    "headless",
    "phantomjs",
    "lighthouse",
    // Google's crawlers and proxies without "bot".
    "googleother",
    "googleimageproxy",
    "mediapartners-google",
    "google-inspectiontool",
    // Monitors that can look like a browser.
    "pingdom",
    "statuscake",
    "site24x7",
    "datadog",
    "synthetic",
    "newrelicpinger",
    "checkly",
    "gtmetrix",
    "uptime",
];
/// A phone brand that contains "bot".
const PHONE: &str = "cubot";
/// Parts of the names of monitors and scanners, in any case. Apps have such names too, but they also name a platform.
const MONITORS: [&str; 14] = [
    "monitor",
    "check",
    "probe",
    "scan",
    "health",
    "validator",
    "archiver",
    "feed",
    "nagios",
    "zabbix",
    "icinga",
    "prometheus",
    "blackbox",
    "gatus",
];
/// Crawlers and monitors say how to reach their operators. Browsers don't.
const CONTACTS: [&str; 3] = ["http:", "https:", "@"];
/// Libraries that name their home page, or call themselves compatible, as bots do.
const LIBRARIES_LIKE_BOTS: [&str; 3] = ["sindresorhus/got", "node-fetch", "WinHttp.WinHttpRequest"];
/// Libraries that also run in apps, where they may name the platform.
const LIBRARIES: [&str; 18] = [
    "python-requests",
    "Python-urllib",
    "python-httpx",
    "aiohttp",
    "Go-http-client",
    "okhttp",
    "Java/",
    "Java-http-client",
    "Apache-HttpClient",
    "axios/",
    "undici",
    "libwww-perl",
    "lwp-",
    "GuzzleHttp",
    "PHP/",
    "reqwest/",
    "Faraday",
    "Ruby",
];
/// Browsers and apps have one of these in their name.
const PLATFORMS: [&str; 6] = ["Mozilla/", "Opera", "Android", "iPhone", "iOS", "Darwin"];
/// Tools with which people try their links. The load tester must cause the same work as people.
const TOOLS: [&str; 3] = ["curl/", "Wget/", "stint-loadtest/"];

/// Who sends a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKind {
    /// A browser, an app or `curl`. Only these count as clicks.
    Person,
    /// A program that somebody has told to follow the link. It uses up a visit.
    Library,
    /// A crawler, a monitor or a preview, which opens every link that it finds. It never uses up a visit.
    Bot,
}

impl AgentKind {
    pub(super) fn of(text: &str) -> Self {
        static ANY_BOT: LazyLock<AhoCorasick> = LazyLock::new(|| any_of(&BOTS));
        static ANY_MONITOR: LazyLock<AhoCorasick> = LazyLock::new(|| any_of(&MONITORS));
        let has_any = |parts: &[&str]| parts.iter().any(|part| text.contains(part));
        if ANY_BOT.is_match(text) && !text.to_ascii_lowercase().contains(PHONE) {
            return Self::Bot;
        }
        if has_any(&LIBRARIES_LIKE_BOTS) {
            return Self::Library;
        }
        let is_for_people = text.is_empty() || has_any(&PLATFORMS) || TOOLS.iter().any(|tool| text.starts_with(tool));
        // Among browsers, only Internet Explorer calls itself compatible.
        let is_compatible = text.contains("compatible") && !text.contains("MSIE");
        if is_compatible || has_any(&CONTACTS) || (!is_for_people && ANY_MONITOR.is_match(text)) {
            Self::Bot
        } else if is_for_people && !has_any(&LIBRARIES) {
            Self::Person
        } else {
            Self::Library
        }
    }
}

fn any_of(parts: &[&str]) -> AhoCorasick {
    AhoCorasick::builder().ascii_case_insensitive(true).build(parts).expect("there are only a few short names")
}
