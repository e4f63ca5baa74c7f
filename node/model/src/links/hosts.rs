//! Lists of hosts, with which operators decide where links may lead.

use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use url::Host;
use wildmatch::WildMatch;

/// The longest name in the DNS, in bytes.
pub const MAX_HOST_LENGTH: usize = 253;
/// Public shorteners. A link to one of them hides its final target from blocklists and previews.
const SHORTENERS: [&str; 22] = [
    "adf.ly",
    "bit.ly",
    "bitly.com",
    "buff.ly",
    "clck.ru",
    "cutt.ly",
    "dub.sh",
    "goo.gl",
    "is.gd",
    "j.mp",
    "kutt.it",
    "lnkd.in",
    "ow.ly",
    "rb.gy",
    "rebrand.ly",
    "s.id",
    "shorturl.at",
    "t.co",
    "t.ly",
    "tiny.cc",
    "tinyurl.com",
    "v.gd",
];

/// One host (`example.com`), a domain with its subdomains (`.example.com`), or a name in which `*` stands for any text
/// (`login-*.example`). It is in lower case and Punycode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPattern(String);

/// A text that isn't a [`HostPattern`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("use a host (example.com), a domain with its subdomains (.example.com), or a pattern (login-*.example)")]
pub struct BadHostPattern;

/// A set of host patterns. Lookups use hash sets, except for patterns like `login-*.example`, which are scanned.
#[derive(Debug, Default)]
pub struct HostSet {
    exact: HashSet<Box<str>>,
    /// The domains whose subdomains match.
    parents: HashSet<Box<str>>,
    wildcards: Vec<WildMatch>,
    exceptions: Option<Box<Self>>,
}

impl HostPattern {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Texts that stand for all hosts of this pattern: a set has all the hosts if it contains these. Only a `*` in the
    /// set's own patterns matches a `*` here, and so matches whatever that stands for.
    pub fn stand_ins(&self) -> Vec<String> {
        match self.0.strip_prefix('.') {
            Some(domain) => vec![domain.to_owned(), format!("*.{domain}")],
            None => vec![self.0.clone()],
        }
    }

    /// Whether this pattern matches every host that `other` matches.
    pub fn covers(&self, other: &Self) -> bool {
        let mut own = HostSet::default();
        own.insert(self.clone());
        other.stand_ins().iter().all(|host| own.contains(host))
    }
}

impl FromStr for HostPattern {
    type Err = BadHostPattern;

    fn from_str(text: &str) -> Result<Self, BadHostPattern> {
        let (dot, name) = text.trim_end_matches('.').strip_prefix('.').map_or(("", text), |name| (".", name));
        let name = match name.trim_end_matches('.') {
            name if is_plain_name(name) => name.to_owned(),
            name => match Host::parse(name).map_err(|_| BadHostPattern)? {
                Host::Domain(name) => name,
                address => return Ok(Self(canonical(&address.to_string()))),
            },
        };
        let is_valid = name.len() <= MAX_HOST_LENGTH
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte))
            && !name.split('.').any(str::is_empty);
        if is_valid { Ok(Self(if dot.is_empty() { name } else { format!(".{name}") })) } else { Err(BadHostPattern) }
    }
}

impl HostSet {
    /// An empty set with room for this many hosts.
    pub fn with_capacity(hosts: usize) -> Self {
        Self { exact: HashSet::with_capacity(hosts), ..Self::default() }
    }

    pub fn insert(&mut self, HostPattern(pattern): HostPattern) {
        if let Some(domain) = pattern.strip_prefix('.') {
            self.insert(HostPattern(domain.to_owned()));
            self.insert(HostPattern(format!("*.{domain}")));
        } else if let Some(parent) = pattern.strip_prefix("*.").filter(|parent| !parent.contains('*')) {
            self.parents.insert(parent.into());
        } else if pattern.contains('*') {
            self.wildcards.push(WildMatch::new(&pattern));
        } else {
            self.exact.insert(pattern.into());
        }
    }

    /// Leaves out the hosts of a pattern, whichever other patterns match them.
    pub fn except(&mut self, pattern: HostPattern) {
        self.exceptions.get_or_insert_default().insert(pattern);
    }

    pub fn is_empty(&self) -> bool {
        self.exact.is_empty() && self.parents.is_empty() && self.wildcards.is_empty()
    }

    /// Whether a pattern matches this host, which is in lower case and Punycode.
    pub fn contains(&self, host: &str) -> bool {
        let matches = self.exact.contains(host)
            || host.match_indices('.').any(|(dot, _)| self.parents.contains(&host[dot + 1..]))
            || self.wildcards.iter().any(|pattern| pattern.matches(host));
        matches && !self.exceptions.as_ref().is_some_and(|exceptions| exceptions.contains(host))
    }
}

/// Whether a URL parser would leave this host as it is. Most are like this, and checking is much faster than parsing.
pub(super) fn is_plain_name(host: &str) -> bool {
    // If the last label is a number, the host is an IPv4 address.
    host.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
        && host.bytes().rev().take_while(|byte| *byte != b'.').last().is_some_and(|first| first.is_ascii_lowercase())
}

/// Normalizes a host for blocklists and allowlists: lower case, no final dot, and IPv4-mapped addresses as IPv4.
pub(super) fn canonical(host: &str) -> String {
    let mapped =
        host.strip_prefix('[').and_then(|rest| rest.trim_end_matches(']').parse::<Ipv6Addr>().ok()?.to_ipv4_mapped());
    mapped.map_or_else(|| host.trim_end_matches('.').to_ascii_lowercase(), |address| address.to_string())
}

/// Whether the host belongs to a well-known URL shortener.
pub fn is_shortener(host: &str) -> bool {
    SHORTENERS.contains(&host.trim_prefix("www."))
}

/// Whether the host is the visitor's own machine, or an address in a private or link-local network. Names are not
/// resolved.
pub fn is_private(host: &str) -> bool {
    // "This network", and the shared addresses of providers and VPNs (RFC 6598).
    let is_special = |address: Ipv4Addr| matches!(address.octets(), [0, ..] | [100, 64..=127, ..]);
    let is_local = |ip: Ipv4Addr| ip.is_loopback() || ip.is_private() || ip.is_link_local() || is_special(ip);
    match host.trim_matches(['[', ']']).parse().map(|address: IpAddr| address.to_canonical()) {
        Ok(IpAddr::V4(ip)) => is_local(ip),
        Ok(IpAddr::V6(ip)) => match ip.segments() {
            // Link-local and site-local addresses, and those of a local gateway to IPv4 (NAT64).
            [0xfe80..=0xfeff, ..] | [0x64, 0xff9b, 1, ..] => true,
            // A NAT64 gateway forwards to the IPv4 address in the last 32 bits.
            [0x64, 0xff9b, .., high, low] => is_local((u32::from(high) << 16 | u32::from(low)).into()),
            _ => ip.is_loopback() || ip.is_unspecified() || ip.is_unique_local(),
        },
        Err(_) => host == "localhost" || host.ends_with(".localhost"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_pattern_matches_only_its_hosts() {
        let hosts = ["evil.example", "a.b.evil.example", "devil.example", "evil.example.org", "xn--bcher-kva.example"];
        for (pattern, expected) in [
            ("EVIL.example.", [1, 0, 0, 0, 0]),
            (".evil.example", [1, 1, 0, 0, 0]),
            ("*.evil.example", [0, 1, 0, 0, 0]),
            ("*evil.example", [1, 1, 1, 0, 0]),
            (".evil.*", [1, 1, 0, 1, 0]),
            ("Bücher.example", [0, 0, 0, 0, 1]),
            ("*", [1; 5]),
        ] {
            let mut set = HostSet::default();
            set.insert(pattern.parse().unwrap());
            assert_eq!(hosts.map(|host| u8::from(set.contains(host))), expected, "{pattern}");
        }
        for text in ["", ".", "a..b", "https://a.example", "a.example/x", "a.example:80", "a b", "||a.example^"] {
            assert_eq!(text.parse::<HostPattern>(), Err(BadHostPattern), "{text}");
        }
    }
}
