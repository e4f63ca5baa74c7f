//! Tells people, HTTP libraries and bots apart by `User-Agent`. Statistics and visit limits both use this answer.
//!
//! If a person is mistaken for a bot, a limited link shows a page with a button to continue.

use std::sync::LazyLock;

use aho_corasick::AhoCorasick;

/// Case-insensitive substrings of the `User-Agent` of bots. Most bots have "bot" in their name.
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
    "rocket.chat",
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
/// Case-insensitive substrings of the `User-Agent` of monitors and scanners. Apps use these words too, but also name a
/// platform such as Android.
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
/// Signs of a contact URL in a `User-Agent`. Crawlers and monitors include one, or a mail address. Browsers don't.
const URLS: [&str; 2] = ["http:", "https:"];
/// Libraries that name their home page, or call themselves compatible, as bots do.
const LIBRARIES_LIKE_BOTS: [&str; 4] = ["sindresorhus/got", "node-fetch", "go-resty/", "WinHttp.WinHttpRequest"];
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
/// The `User-Agent` of a browser or app contains one of these substrings.
const PLATFORMS: [&str; 6] = ["Mozilla/", "Opera", "Android", "iPhone", "iOS", "Darwin"];
/// Tools that count as people: people try links with `curl` and `wget`, and the load test must cause the same work as
/// real clicks.
const TOOLS: [&str; 3] = ["curl/", "Wget/", "stint-loadtest/"];

/// Who sends a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentKind {
    /// A browser, an app or `curl`. Only these count as clicks.
    Person,
    /// An HTTP library that somebody has told to follow the link. Its request counts against `max_visits`.
    Library,
    /// A crawler, monitor or link preview, which opens every link that it finds. It never counts against `max_visits`.
    Bot,
}

impl AgentKind {
    pub(super) fn of(text: &str) -> Self {
        static ANY_BOT: LazyLock<AhoCorasick> = LazyLock::new(|| any_of(&BOTS));
        static ANY_MONITOR: LazyLock<AhoCorasick> = LazyLock::new(|| any_of(&MONITORS));
        let has_any = |parts: &[&str]| parts.iter().any(|part| text.contains(part));
        let lower = text.to_ascii_lowercase();
        if (ANY_BOT.is_match(text) && !lower.contains(PHONE)) || is_viber_preview(&lower) {
            return Self::Bot;
        }
        if has_any(&LIBRARIES_LIKE_BOTS) {
            return Self::Library;
        }
        let is_for_people = text.is_empty() || has_any(&PLATFORMS) || TOOLS.iter().any(|tool| text.starts_with(tool));
        // Among browsers, only Internet Explorer calls itself compatible.
        let is_compatible = text.contains("compatible") && !text.contains("MSIE");
        if is_compatible || has_any(&URLS) || has_mail_address(text) || (!is_for_people && ANY_MONITOR.is_match(text)) {
            Self::Bot
        } else if is_for_people && !has_any(&LIBRARIES) {
            Self::Person
        } else {
            Self::Library
        }
    }
}

/// The browser inside Viber adds `Viber/22.8` to a browser's name. Previews lack the browser or the version.
fn is_viber_preview(lower: &str) -> bool {
    lower.contains("viber") && !(lower.starts_with("mozilla/") && lower.contains(" viber/"))
}

/// Whether there is an `@` that neither a version nor a locale's keyword follows. Browsers and apps send
/// `Ecosia android@111.0.5563.116` or `en_IR@calendar=gregorian`, and crawlers `me@163.com` or `me@example dot com`.
fn has_mail_address(text: &str) -> bool {
    text.split('@').skip(1).any(|rest| {
        let word = rest.split(|it: char| !it.is_alphanumeric() && !"-._".contains(it)).next().unwrap_or_default();
        let is_keyword = !word.contains('.') && rest[word.len()..].starts_with('=');
        !is_keyword && !word.split('.').all(|part| part.starts_with(|it: char| it.is_ascii_digit()))
    })
}

fn any_of(parts: &[&str]) -> AhoCorasick {
    AhoCorasick::builder().ascii_case_insensitive(true).build(parts).expect("there are only a few short names")
}
