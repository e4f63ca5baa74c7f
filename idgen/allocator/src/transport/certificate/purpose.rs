//! The two extensions of a certificate that say what it is for: its names, and its extended key usage (RFC 5280).

use std::net::IpAddr;

use der::asn1::AnyRef;
use der::{Decode as _, Tagged as _};

/// Object identifiers, as DER encodes them.
const SUBJECT_ALT_NAME: &[u8] = &[0x55, 0x1d, 0x11];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 0x25];
const SERVER_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
/// The tags of two kinds of `GeneralName`.
const DNS_NAME: u32 = 2;
const IP_ADDRESS: u32 = 7;

#[derive(Debug, Default)]
pub(super) struct Purpose {
    /// Host names in lower case, which may begin with `*.`, and IP addresses.
    pub(super) names: Vec<String>,
    pub(super) excludes_servers: bool,
}

impl Purpose {
    /// Reads the field `extensions` of a certificate. `None` if it is malformed.
    pub(super) fn read(extensions: AnyRef<'_>) -> Option<Self> {
        let mut purpose = Self::default();
        for extension in items(extensions.value())? {
            let parts: Vec<AnyRef<'_>> = extension.decode_as().ok()?;
            let content = parts.last()?.value();
            match parts.first()?.value() {
                SUBJECT_ALT_NAME => purpose.names = items(content)?.into_iter().filter_map(name).collect(),
                EXTENDED_KEY_USAGE => {
                    // OpenSSL and rustls don't take `anyExtendedKeyUsage` for it.
                    purpose.excludes_servers = items(content)?.iter().all(|usage| usage.value() != SERVER_AUTH);
                }
                _ => {}
            }
        }
        Some(purpose)
    }

    pub(super) fn keeps_a_name_of(&self, previous: &Self) -> bool {
        let is_kept = |old: &String| self.names.iter().any(|new| covers(new, old) || covers(old, new));
        !previous.reaches_beyond_loopback() || (self.reaches_beyond_loopback() && previous.names.iter().any(is_kept))
    }

    fn reaches_beyond_loopback(&self) -> bool {
        !self.names.iter().all(|name| {
            let is_localhost = name == "localhost" || name.ends_with(".localhost");
            name.parse().map_or(is_localhost, |address: IpAddr| address.to_canonical().is_loopback())
        })
    }
}

/// The items of an encoded sequence.
fn items(sequence: &[u8]) -> Option<Vec<AnyRef<'_>>> {
    Vec::from_der(sequence).ok()
}

fn name(general: AnyRef<'_>) -> Option<String> {
    let bytes = general.value();
    match general.tag().number().value() {
        DNS_NAME => Some(String::from_utf8_lossy(bytes).to_ascii_lowercase()),
        IP_ADDRESS => {
            let address =
                <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            Some(address.ok()?.to_string())
        }
        _ => None,
    }
}

/// Whether `pattern` is `name`, or a wildcard for it. A wildcard stands for one label, before two or more.
fn covers(pattern: &str, name: &str) -> bool {
    let parent = name.split_once('.').map(|(_, parent)| parent).filter(|parent| parent.contains('.'));
    pattern == name || pattern.strip_prefix("*.").is_some_and(|wanted| parent == Some(wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewal_needs_one_name_in_common_unless_the_old_names_were_all_local() {
        let of = |names: &str| Purpose {
            names: names.split_whitespace().map(str::to_owned).collect(),
            excludes_servers: false,
        };
        for (old, new, is_kept) in [
            ("a b c", "127.0.0.1", false),
            ("a b c", "", false),
            ("a b c", "c d", true),
            ("a localhost", "localhost ::1", false),
            ("a localhost", "b localhost", true),
            ("a.example.com", "*.example.com", true),
            ("*.example.com", "a.example.com", true),
            ("a.b.example.com example.com", "*.example.com", false),
            ("a.example", "*.example", false),
            ("localhost 127.0.0.2 ::1", "a", true),
            ("", "a", true),
        ] {
            assert_eq!(of(new).keeps_a_name_of(&of(old)), is_kept, "{old} to {new}");
        }
    }
}
