//! Parses `User-Agent` into browser, operating system and device. Rare browsers and systems aren't recognized.

mod kind;

use std::collections::HashMap;

use quick_cache::DefaultHashBuilder;

pub use self::kind::AgentKind;

/// Only this many bytes of a `User-Agent` are read. Real ones are shorter.
const MAX_LENGTH: usize = 512;
/// How many parsed `User-Agent` headers are cached. Parsing takes much longer than a cache lookup.
const MAX_KNOWN: usize = 4096;

/// Pairs of a `User-Agent` substring and a browser's name. The first match wins, because most browsers also send the
/// names of other browsers. Apps come first, because they embed a browser.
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
const SYSTEMS: [(&str, &str); 14] = [
    ("Windows", "Windows"),
    ("iPhone", "iOS"),
    ("iPad", "iOS"),
    ("iPod", "iOS"),
    // On an iPad, these browsers send `Macintosh`, and would be taken for macOS.
    ("CriOS/", "iOS"),
    ("FxiOS/", "iOS"),
    ("EdgiOS/", "iOS"),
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

/// A parsed `User-Agent` header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Agent {
    pub(super) browser: Option<&'static str>,
    pub system: Option<&'static str>,
    pub device: Option<&'static str>,
    pub kind: AgentKind,
}

/// A cache of parsed `User-Agent` headers. Every click looks it up, so it uses a fast, seeded hasher.
#[derive(Debug, Default)]
pub(super) struct Agents(HashMap<Box<[u8]>, Agent, DefaultHashBuilder>);

impl Agents {
    /// Recognizes a client by its `User-Agent`.
    pub(super) fn find(&mut self, text: &[u8]) -> Agent {
        if let Some(agent) = self.0.get(text) {
            return *agent;
        }
        if self.0.len() >= MAX_KNOWN {
            self.0.clear();
        }
        let agent = Agent::parse(text);
        self.0.insert(text.into(), agent);
        agent
    }
}

impl Agent {
    /// Whether this is a person's browser or an app that embeds one, and not a tool such as `curl`.
    pub fn is_browser(&self) -> bool {
        self.kind == AgentKind::Person && (self.browser.is_some() || self.system.is_some())
    }

    /// Recognizes a client by its `User-Agent`.
    pub fn parse(text: &[u8]) -> Self {
        let text = &*String::from_utf8_lossy(&text[..text.len().min(MAX_LENGTH)]);
        let contains = |part: &&str| text.contains(*part);
        let name =
            |names: &[(&str, &'static str)]| names.iter().find(|(part, _)| text.contains(part)).map(|(_, name)| *name);
        let kind = AgentKind::of(text);
        if !text.starts_with("Mozilla/") {
            return Self { browser: None, system: None, device: None, kind };
        }
        let system = name(&SYSTEMS);
        let is_tablet = match system {
            Some("Android") => !text.contains("Mobile"),
            Some("iOS") => text.contains("Macintosh"),
            _ => false,
        };
        let device = if TELEVISIONS.iter().any(contains) {
            Some("tv")
        } else if is_tablet || TABLETS.iter().any(contains) {
            Some("tablet")
        } else if text.contains("Mobi") {
            Some("phone")
        } else {
            system.map(|_| "computer")
        };
        Self { browser: name(&BROWSERS), system, device, kind }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Texts that browsers send today, with the browser, system and device.
    const BROWSERS_OF_TODAY: [(&str, [&str; 3]); 21] = [
        (
            "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) CriOS/142 \
             Version/11.1.1 Safari/605.1.15",
            ["Chrome", "iOS", "tablet"],
        ),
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
                Agent { browser: Some(browser), system: Some(system), device: Some(device), kind: AgentKind::Person };
            for _ in 0..2 {
                assert_eq!(agents.find(text.as_bytes()), expected, "{text}");
            }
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
