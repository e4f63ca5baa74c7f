//! Splits a target URL into its parts, without changing them.
//!
//! A URL parser would refuse or repair some URLs that must be kept. For example, users' lists contain hosts such as
//! `192.168.0.257`.

use std::net::Ipv6Addr;

use percent_encoding::{AsciiSet, CONTROLS, PercentEncode, utf8_percent_encode};
use url::{Host, ParseError};

use super::TargetUrlError;

/// The ASCII characters to percent-encode. `percent_encoding` always encodes non-ASCII characters too.
const ENCODED: &AsciiSet = &CONTROLS.add(b' ');
/// ASCII characters that can't occur in a host. (Control characters were refused before.)
const NOT_IN_HOSTS: &str = "<>[]^|\"`{} ";

/// `scheme` `userinfo` `host` `:port` `tail`. Joined, they are the original text.
pub(super) struct Parts<'a> {
    /// Includes `://`.
    scheme: &'a str,
    /// Includes the `@`. Empty if there is no user info.
    userinfo: &'a str,
    /// Includes the brackets of an IPv6 address.
    pub(super) host: &'a str,
    /// Doesn't include the colon.
    pub(super) port: Option<&'a str>,
    /// The path, query and fragment.
    tail: &'a str,
}

impl<'a> Parts<'a> {
    /// Splits a text that starts with a scheme and `://`.
    pub(super) fn split(text: &'a str) -> Option<Self> {
        let (name, _) = split_scheme(text).filter(|(_, rest)| rest.starts_with("//"))?;
        let (scheme, rest) = text.split_at(name.len() + "://".len());
        // Browsers treat a backslash as a slash.
        let end = rest.bytes().position(|byte| matches!(byte, b'/' | b'\\' | b'?' | b'#'));
        let (authority, tail) = rest.split_at(end.unwrap_or(rest.len()));
        let (userinfo, host_and_port) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
        // The colons of an IPv6 address are inside its brackets.
        let after_brackets = host_and_port.rfind(']').map_or(0, |at| at + 1);
        let (host, port) = match host_and_port[after_brackets..].rfind(':').map(|at| after_brackets + at) {
            Some(colon) => (&host_and_port[..colon], Some(&host_and_port[colon + 1..])),
            None => (host_and_port, None),
        };
        Some(Self { scheme, userinfo, host, port, tail })
    }

    /// Where the host begins in the URL.
    pub(super) const fn host_start(&self) -> usize {
        self.scheme.len() + self.userinfo.len()
    }

    /// Checks the host and the port.
    pub(super) fn check(&self) -> Result<(), TargetUrlError> {
        if self.host.is_empty() {
            return Err(TargetUrlError::NoHost);
        }
        if self.tail.starts_with("//") && ["http", "https"].iter().any(|it| it.eq_ignore_ascii_case(self.host)) {
            return Err(TargetUrlError::DoubledScheme);
        }
        if let Some(port) = self.port.filter(|port| !port.is_empty() && port.parse::<u16>().is_err()) {
            return Err(TargetUrlError::BadPort(port.to_owned()));
        }
        // Unlike browsers, curl and most libraries take `a.example\@b.example` for a user at `b.example`.
        if self.tail.split(['/', '?', '#']).next().is_some_and(|rest| rest.contains('@')) {
            return Err(TargetUrlError::BadHostCharacter('\\'));
        }
        // A browser may decode a host that the parser refuses, so lists of domains wouldn't see where it leads.
        if self.host.contains('%') {
            Host::parse(self.host).map_err(TargetUrlError::BadHost)?;
        }
        if let Some(address) = self.host.strip_prefix('[') {
            let address = address.strip_suffix(']').and_then(|address| address.parse::<Ipv6Addr>().ok());
            return address.map(drop).ok_or(TargetUrlError::BadHost(ParseError::InvalidIpv6Address));
        }
        check_characters(self.host)
    }

    /// Converts the URL to ASCII: a non-ASCII host becomes Punycode, and every other non-ASCII byte becomes `%XX`.
    pub(super) fn to_ascii(&self) -> Result<String, TargetUrlError> {
        let host = if self.host.is_ascii() {
            self.host.to_owned()
        } else {
            let converted = Host::parse(self.host).map_err(TargetUrlError::BadHost)?.to_string();
            // The conversion replaces some characters with similar ones from ASCII, such as `｛` with `{`.
            check_characters(&converted)?;
            converted
        };
        let port = self.port.map_or_default(|port| format!(":{port}"));
        let [userinfo, tail] = [self.userinfo, self.tail].map(encode);
        Ok(format!("{}{userinfo}{host}{port}{tail}", self.scheme))
    }
}

fn check_characters(host: &str) -> Result<(), TargetUrlError> {
    host.chars().find(|c| NOT_IN_HOSTS.contains(*c)).map_or(Ok(()), |c| Err(TargetUrlError::BadHostCharacter(c)))
}

/// The scheme of a URL, and the text after its colon.
pub(super) fn split_scheme(text: &str) -> Option<(&str, &str)> {
    text.split_once(':').filter(|(scheme, _)| {
        scheme.starts_with(|first: char| first.is_ascii_alphabetic())
            && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte))
    })
}

/// Percent-encodes spaces and non-ASCII characters.
pub(super) fn encode(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, ENCODED)
}
