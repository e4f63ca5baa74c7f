//! Recognizes browsers, systems and devices by `User-Agent`. Rare ones have no name.

use std::collections::HashMap;

/// How many different texts are remembered. Parsing one takes much longer than finding it.
const MAX_KNOWN: usize = 4096;

/// Browsers, with a part of the text that they send. The first match counts, because most browsers also send the names
/// of others. Apps come first, because they contain a browser.
const BROWSERS: [(&str, &str); 30] = [
    ("FBAN/", "Facebook"),
    ("FBAV/", "Facebook"),
    ("FB_IAB/", "Facebook"),
    ("Instagram ", "Instagram"),
    ("LinkedInApp", "LinkedIn"),
    ("MicroMessenger/", "WeChat"),
    ("musical_ly", "TikTok"),
    ("BytedanceWebview", "TikTok"),
    ("Pinterest/", "Pinterest"),
    ("Snapchat/", "Snapchat"),
    (" Line/", "LINE"),
    (" GSA/", "Google app"),
    ("DuckDuckGo/", "DuckDuckGo"),
    (" Ddg/", "DuckDuckGo"),
    ("SamsungBrowser/", "Samsung Internet"),
    ("MiuiBrowser/", "Mi Browser"),
    ("HuaweiBrowser/", "Huawei Browser"),
    ("UCBrowser/", "UC Browser"),
    ("YaBrowser/", "Yandex"),
    ("Vivaldi/", "Vivaldi"),
    ("OPR/", "Opera"),
    (" OPT/", "Opera"),
    ("Edg", "Edge"),
    ("FxiOS/", "Firefox"),
    ("Firefox/", "Firefox"),
    ("CriOS/", "Chrome"),
    ("Chrome/", "Chrome"),
    ("Trident/", "Internet Explorer"),
    ("MSIE ", "Internet Explorer"),
    ("AppleWebKit/", "Safari"),
];
const SYSTEMS: [(&str, &str); 11] = [
    ("Windows", "Windows"),
    ("iPhone", "iOS"),
    ("iPad", "iOS"),
    ("iPod", "iOS"),
    ("Android", "Android"),
    ("CrOS ", "ChromeOS"),
    ("Macintosh", "macOS"),
    ("Tizen", "Tizen"),
    ("Web0S", "webOS"),
    ("Linux", "Linux"),
    ("BSD ", "BSD"),
];
const TELEVISIONS: [&str; 4] = ["TV", "Tizen", "Web0S", "CrKey"];
const TABLETS: [&str; 4] = ["iPad", "Tablet", "Kindle", "Silk/"];
/// Programs that fetch pages without a person: libraries, and browsers that are controlled by scripts. `curl` and
/// `wget` are left out, because people use them.
const LIBRARIES: [&str; 24] = [
    "HeadlessChrome",
    "PhantomJS",
    "Chrome-Lighthouse",
    "python-requests",
    "Python-urllib",
    "python-httpx",
    "aiohttp",
    "Scrapy",
    "Go-http-client",
    "okhttp",
    "Java/",
    "Java-http-client",
    "Apache-HttpClient",
    "axios/",
    "node-fetch",
    "undici",
    "got (",
    "libwww-perl",
    "lwp-",
    "GuzzleHttp",
    "PHP/",
    "reqwest/",
    "Faraday",
    "Ruby",
];

/// Crawlers and monitors say how to reach their operators. Browsers don't.
const CONTACTS: [&str; 3] = ["http:", "https:", "@"];
/// Browsers and apps have one of these in their name.
const PLATFORMS: [&str; 6] = ["Mozilla/", "Opera", "Android", "iPhone", "iOS", "Darwin"];
/// Tools with which people try their links. The load tester must cause the same work as people.
const TOOLS: [&str; 3] = ["curl/", "Wget/", "stint-loadtest/"];

/// What a client says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Agent {
    pub(super) browser: Option<&'static str>,
    pub(crate) system: Option<&'static str>,
    pub(crate) device: Option<&'static str>,
    /// Whether it is a bot or another automated client.
    pub(super) is_library: bool,
}

/// The clients that were recognized before.
#[derive(Debug, Default)]
pub(super) struct Agents(HashMap<Box<[u8]>, Agent>);

impl Agents {
    /// Recognizes a client by its `User-Agent`.
    pub(super) fn find(&mut self, text: &[u8]) -> Agent {
        if let Some(agent) = self.0.get(text) {
            return *agent;
        }
        if self.0.len() >= MAX_KNOWN {
            self.0.clear();
        }
        let agent = Agent::parse(&String::from_utf8_lossy(text));
        self.0.insert(text.into(), agent);
        agent
    }
}

impl Agent {
    /// Recognizes a client by its `User-Agent`.
    pub(crate) fn parse(text: &str) -> Self {
        let contains = |part: &&str| text.contains(*part);
        let name =
            |names: &[(&str, &'static str)]| names.iter().find(|(part, _)| text.contains(part)).map(|(_, name)| *name);
        let is_for_people =
            text.is_empty() || PLATFORMS.iter().any(contains) || TOOLS.iter().any(|tool| text.starts_with(tool));
        // Among browsers, only Internet Explorer calls itself compatible.
        let is_library = !is_for_people
            || LIBRARIES.iter().chain(&CONTACTS).any(contains)
            || (text.contains("compatible") && !text.contains("MSIE"));
        if !text.starts_with("Mozilla/") {
            return Self { browser: None, system: None, device: None, is_library };
        }
        let system = name(&SYSTEMS);
        let device = if TELEVISIONS.iter().any(contains) {
            Some("tv")
        } else if TABLETS.iter().any(contains) || (system == Some("Android") && !text.contains("Mobile")) {
            Some("tablet")
        } else if text.contains("Mobi") {
            Some("phone")
        } else {
            system.map(|_| "computer")
        };
        Self { browser: name(&BROWSERS), system, device, is_library }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Texts that browsers send today, with the browser, system and device.
    const BROWSERS_OF_TODAY: [(&str, [&str; 3]); 20] = [
        (
            "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 \
             Safari/537.36",
            ["Chrome", "Windows", "computer"],
        ),
        (
            "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 \
             Safari/537.36 Edg/142.0.0.0",
            ["Edge", "Windows", "computer"],
        ),
        (
            "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:145.0) Gecko/20100101 Firefox/145.0",
            ["Firefox", "Windows", "computer"],
        ),
        ("Mozilla/5.0 (X11; Linux x86_64; rv:145.0) Gecko/20100101 Firefox/145.0", ["Firefox", "Linux", "computer"]),
        (
            "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/26.0 \
             Safari/605.1.15",
            ["Safari", "macOS", "computer"],
        ),
        (
            "Mozilla/5.0 (X11; CrOS x86_64 14541.0.0) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 \
             Safari/537.36",
            ["Chrome", "ChromeOS", "computer"],
        ),
        (
            "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 \
             Safari/537.36 OPR/125.0.0.0",
            ["Opera", "macOS", "computer"],
        ),
        (
            "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) \
             Version/26.0 Mobile/15E148 Safari/604.1",
            ["Safari", "iOS", "phone"],
        ),
        (
            "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) \
             CriOS/142.0.7444.46 Mobile/15E148 Safari/604.1",
            ["Chrome", "iOS", "phone"],
        ),
        (
            "Mozilla/5.0 (iPad; CPU OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) FxiOS/145.0 \
             Mobile/15E148 Safari/605.1.15",
            ["Firefox", "iOS", "tablet"],
        ),
        (
            "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Mobile \
             Safari/537.36",
            ["Chrome", "Android", "phone"],
        ),
        (
            "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0.0.0 Safari/537.36",
            ["Chrome", "Android", "tablet"],
        ),
        (
            "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) SamsungBrowser/29.0 \
             Chrome/136.0.0.0 Mobile Safari/537.36",
            ["Samsung Internet", "Android", "phone"],
        ),
        ("Mozilla/5.0 (Android 15; Mobile; rv:145.0) Gecko/145.0 Firefox/145.0", ["Firefox", "Android", "phone"]),
        (
            "Mozilla/5.0 (Linux; Android 15; Pixel 9 Build/AP4A; wv) AppleWebKit/537.36 (KHTML, like Gecko) \
             Version/4.0 Chrome/142.0.0.0 Mobile Safari/537.36 Instagram 400.0.0.1 Android",
            ["Instagram", "Android", "phone"],
        ),
        (
            "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) \
             Mobile/22H20 [FBAN/FBIOS;FBAV/500.0.0.40;FBBV/1;FBDV/iPhone15,2;FBLC/de_DE]",
            ["Facebook", "iOS", "phone"],
        ),
        (
            "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) \
             Mobile/15E148",
            ["Safari", "iOS", "phone"],
        ),
        (
            "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) \
             Version/18.0 EdgiOS/142.0.0.0 Mobile/15E148 Safari/604.1",
            ["Edge", "iOS", "phone"],
        ),
        (
            "Mozilla/5.0 (SMART-TV; LINUX; Tizen 8.0) AppleWebKit/537.36 (KHTML, like Gecko) SamsungBrowser/3.0 \
             Chrome/120.0.0.0 TV Safari/537.36",
            ["Samsung Internet", "Tizen", "tv"],
        ),
        (
            "Mozilla/5.0 (Windows NT 10.0; WOW64; Trident/7.0; rv:11.0) like Gecko",
            ["Internet Explorer", "Windows", "computer"],
        ),
    ];

    #[test]
    fn browsers_are_recognized() {
        let mut agents = Agents::default();
        for (text, [browser, system, device]) in BROWSERS_OF_TODAY {
            let expected =
                Agent { browser: Some(browser), system: Some(system), device: Some(device), is_library: false };
            for _ in 0..2 {
                assert_eq!(agents.find(text.as_bytes()), expected, "{text}");
            }
        }
    }

    #[test]
    fn libraries_and_monitors_are_programs_but_curl_is_a_person() {
        let mut agents = Agents::default();
        let headless =
            "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/142.0.0.0";
        let monitors = ["Uptime-Kuma/2.0", "Mozilla/5.0 (compatible; Probe)", "Mozilla/5.0 Probe (+https://a.example)"];
        assert!(monitors.iter().all(|text| agents.find(text.as_bytes()).is_library));
        assert!(agents.find(b"\xff\xfe").is_library);
        for text in [headless, "python-requests/2.32.3", "Go-http-client/2.0", "okhttp/5.1.0", "Java/21.0.1"] {
            assert!(agents.find(text.as_bytes()).is_library, "{text}");
        }
        let unknown = Agent { browser: None, system: None, device: None, is_library: false };
        for text in [&b""[..], b"curl/8.14.1", b"stint-loadtest/0.1.0", b"News/7 CFNetwork/3826 Darwin/24.0"] {
            assert_eq!(agents.find(text), unknown, "{text:?}");
        }
    }

    #[test]
    fn the_memory_for_known_clients_is_limited() {
        let mut agents = Agents::default();
        for number in 0..10_000 {
            agents.find(format!("Mozilla/5.0 (Windows) {number}").as_bytes());
            assert!(agents.0.len() <= MAX_KNOWN);
        }
    }
}
