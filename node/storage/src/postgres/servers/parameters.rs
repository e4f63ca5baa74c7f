//! Decides what each parameter of a database's URL means here.
//!
//! The driver knows only some of libpq's parameters, and would log the others with their values. A parameter that
//! protects the connection or chooses the tables is honoured or refused. The others are named in a warning. No message
//! contains a value, because it may be a secret.

use sqlx::postgres::PgSslMode;
use url::Url;

/// The URL parameters that are passed to sqlx unchanged.
const FOR_DRIVER: [&str; 9] = [
    "host",
    "hostaddr",
    "port",
    "dbname",
    "user",
    "password",
    "application_name",
    "options",
    "statement-cache-capacity",
];

/// Parameters that look like a misspelt security setting, but can be ignored safely.
const HARMLESS: [&str; 7] =
    ["sslcompression", "sslsni", "sslpassword", "sslmaxprotocolversion", "sslkeylogfile", "sslfactory", "gsslib"];

/// Security-relevant parameters. An unknown name that looks like a typo of one of them is refused, even if it doesn't
/// begin with `ssl` or `tls`.
const PROTECTIONS: [&str; 8] = [
    "sslmode",
    "sslrootcert",
    "channel_binding",
    "require_auth",
    "requiressl",
    "requirepeer",
    "gssencmode",
    "search_path",
];

const VERIFY_INSTEAD: &str = "remove it and use sslmode=verify-full";

/// The values of `sslmode`, from the weakest to the strictest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tls {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

/// The parameters of one URL.
#[derive(Default)]
pub(super) struct Parameters {
    pub(super) for_driver: Vec<(String, String)>,
    /// The CA certificates from `sslrootcert`, as a path or PEM. `None` for `sslrootcert=system`.
    pub(super) roots: Option<String>,
    pub(super) certificate: Option<String>,
    pub(super) key: Option<String>,
    pub(super) search_path: Option<String>,
    /// The names of the URL parameters that have no effect.
    pub(super) ignored: Vec<String>,
    /// The value of `sslmode`, if the URL has it.
    mode: Option<Tls>,
    /// The strictest TLS mode that a parameter other than `sslmode` implies, and a message that explains why.
    needed: Option<(Tls, &'static str)>,
    forbids_certificate: bool,
}

/// A parameter that can't be honoured.
#[derive(Debug)]
pub(super) struct Unusable {
    pub(super) reason: String,
    pub(super) remedy: String,
}

impl Parameters {
    /// Reads the query of `url`. As in libpq, the last value of a parameter applies, and an empty value counts as
    /// unset, except for `sslmode` and `channel_binding`.
    pub(super) fn read(url: &Url) -> Result<Self, Unusable> {
        let pairs: Vec<_> = url.query_pairs().map(|(name, value)| (spelling(&name), name, value)).collect();
        let mut parameters = Self::default();
        for (index, (key, name, value)) in pairs.iter().enumerate() {
            let is_replaced = pairs[index + 1..].iter().any(|(later, ..)| later == key);
            if key == "host" && value.contains(',') {
                return Err(unusable("host names several servers", "write them as postgres://user@one,two/name"));
            } else if FOR_DRIVER.contains(&&**name) || name.starts_with("options[") {
                parameters.for_driver.push((name.to_string(), value.to_string()));
                if name == "hostaddr" {
                    // The address replaces the host: in messages, and when the certificate is checked.
                    parameters.for_driver.push(("host".to_owned(), value.to_string()));
                }
            } else if !is_replaced && (!value.is_empty() || key == "sslmode" || key == "channelbinding") {
                parameters.add(key, name, value)?;
            }
        }
        if parameters.forbids_certificate && parameters.certificate.is_some() {
            return Err(unusable("sslcertmode=disable contradicts sslcert", "remove one of them"));
        }
        if parameters.mode == Some(Tls::Require) && parameters.roots.is_some() {
            parameters.need(Tls::VerifyCa, "sslmode=require with sslrootcert means sslmode=verify-ca, as in libpq");
        }
        if let (Some(Tls::Disable), Some((_, why))) = (parameters.mode, parameters.needed) {
            return Err(unusable(format!("{why}, but sslmode turns encryption off"), "remove one of them"));
        }
        Ok(parameters)
    }

    /// The effective TLS mode: `sslmode`, or a stricter mode that another parameter implies.
    pub(super) fn tls(&self) -> Tls {
        let given = self.mode.unwrap_or(Tls::Prefer);
        self.needed.map_or(given, |(needed, _)| needed.max(given))
    }

    /// If another URL parameter forces a stricter TLS mode than `sslmode`, the message that explains this.
    pub(super) fn why_stronger(&self) -> Option<&'static str> {
        self.needed.filter(|(needed, _)| Some(*needed) > self.mode).map(|(_, why)| why)
    }

    fn add(&mut self, key: &str, name: &str, value: &str) -> Result<(), Unusable> {
        let cannot = |what: &str, remedy: &str| Err(unusable(format!("Stint can't honour {name}: {what}"), remedy));
        match (key, value.to_ascii_lowercase().as_str()) {
            ("sslmode", mode) => self.mode = Some(Tls::parse(mode)?),
            ("sslrootcert", "system") => self.need(Tls::VerifyFull, "sslrootcert=system means sslmode=verify-full"),
            ("sslrootcert", _) => self.roots = Some(value.to_owned()),
            ("sslcert", _) => self.certificate = Some(value.to_owned()),
            ("sslkey", _) => self.key = Some(value.to_owned()),
            ("searchpath", _) => self.search_path = Some(value.to_owned()),
            // Prisma's `schema` is a single case-sensitive name, so it is quoted.
            ("schema", _) => self.search_path = Some(format!("\"{}\"", value.replace('"', "\"\""))),
            // Like channel binding, verifying the host name ensures that only the real server gets the password.
            ("channelbinding", "require") => self.need(
                Tls::VerifyFull,
                "Stint has no channel binding, so channel_binding=require means sslmode=verify-full",
            ),
            ("sslaccept", "strict") => self.need(Tls::VerifyFull, "sslaccept=strict means sslmode=verify-full"),
            ("ssl" | "requiressl", "true" | "1" | "require") => {
                self.need(Tls::Require, "ssl=true and requiressl=1 mean sslmode=require");
            }
            ("sslnegotiation", "direct") => self.need(Tls::Require, "sslnegotiation=direct means sslmode=require"),
            ("sslcertmode", "disable") => self.forbids_certificate = true,
            // These values match what the driver does anyway.
            ("channelbinding" | "gssencmode", "disable")
            | ("sslcertmode", "allow")
            | ("sslnegotiation", "postgres")
            | ("sslminprotocolversion", "tlsv1" | "tlsv1.1" | "tlsv1.2") => {}
            ("channelbinding" | "gssencmode", "prefer")
            | ("ssl" | "requiressl", "false" | "0")
            | ("sslaccept", "accept_invalid_certs") => self.ignored.push(name.to_owned()),
            ("channelbinding" | "ssl" | "requiressl" | "sslaccept" | "sslnegotiation", _) => {
                return cannot("its value is unknown", "correct it, or remove it and set sslmode");
            }
            ("gssencmode", _) => return cannot("it has no GSSAPI encryption", VERIFY_INSTEAD),
            ("requireauth", _) => return cannot("it signs in the way that the server asks for", VERIFY_INSTEAD),
            ("sslcrl" | "sslcrldir", _) => {
                return cannot(
                    "it reads no revocation lists",
                    "remove it; to stop trusting a certificate, use a new authority",
                );
            }
            ("sslcertmode", _) => {
                let remedy = "remove it, and demand the certificate with clientcert in the server's pg_hba.conf";
                return cannot("it can't tell whether the server asked for a certificate", remedy);
            }
            ("sslminprotocolversion", _) => {
                return cannot(
                    "it accepts TLS 1.2 and 1.3",
                    "remove it, and set ssl_min_protocol_version on the server",
                );
            }
            ("requirepeer", _) => {
                return cannot("it doesn't check who owns a socket", "remove it, and protect the socket's directory");
            }
            ("service", _) => {
                return cannot("it reads no service file", "remove it, and put its settings into the URL");
            }
            _ => return self.add_unknown(key, name),
        }
        Ok(())
    }

    fn add_unknown(&mut self, key: &str, name: &str) -> Result<(), Unusable> {
        let is_near = |known: &&str| strsim::damerau_levenshtein(key, &spelling(known)) <= 2;
        let meant = PROTECTIONS.into_iter().find(is_near);
        if HARMLESS.contains(&key) || !(meant.is_some() || key.starts_with("ssl") || key.starts_with("tls")) {
            self.ignored.push(name.escape_debug().to_string());
            return Ok(());
        }
        let remedy = meant.map_or_else(|| "remove it and set sslmode".to_owned(), |meant| format!("write {meant}"));
        Err(unusable(format!("the parameter {name} is unknown, and may be meant as a protection"), remedy))
    }

    fn need(&mut self, mode: Tls, why: &'static str) {
        self.needed = self.needed.max(Some((mode, why)));
    }
}

impl Tls {
    fn parse(mode: &str) -> Result<Self, Unusable> {
        match mode {
            // The driver never encrypts with `allow`.
            "disable" | "allow" => Ok(Self::Disable),
            "prefer" => Ok(Self::Prefer),
            "require" => Ok(Self::Require),
            "verify-ca" => Ok(Self::VerifyCa),
            "verify-full" => Ok(Self::VerifyFull),
            _ => {
                Err(unusable("sslmode has an unknown value", "use disable, prefer, require, verify-ca or verify-full"))
            }
        }
    }
}

impl From<Tls> for PgSslMode {
    fn from(tls: Tls) -> Self {
        match tls {
            Tls::Disable => Self::Disable,
            Tls::Prefer => Self::Prefer,
            Tls::Require => Self::Require,
            Tls::VerifyCa => Self::VerifyCa,
            Tls::VerifyFull => Self::VerifyFull,
        }
    }
}

/// Normalizes a parameter's name across drivers: `ssl-ca` and `sslRootCert` both become `sslrootcert`.
fn spelling(name: &str) -> String {
    match name.trim().to_ascii_lowercase().replace(['-', '_'], "").as_str() {
        "sslca" => "sslrootcert",
        "currentschema" => "searchpath",
        other => other,
    }
    .to_owned()
}

fn unusable(reason: impl Into<String>, remedy: impl Into<String>) -> Unusable {
    Unusable { reason: reason.into(), remedy: remedy.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(query: &str) -> Result<Parameters, Unusable> {
        Parameters::read(&format!("postgres://app@db/links?{query}").parse().unwrap())
    }

    #[test]
    fn the_strongest_demand_decides_the_mode() {
        for (query, tls) in [
            ("", Tls::Prefer),
            ("sslMode=Require", Tls::Require),
            ("ssl_mode=verify-ca", Tls::VerifyCa),
            ("sslmode=verify-full&sslmode=disable", Tls::Disable),
            ("ssl=true", Tls::Require),
            ("requiressl=1&sslmode=prefer", Tls::Require),
            ("ssl=true&sslmode=verify-full", Tls::VerifyFull),
            ("sslnegotiation=direct", Tls::Require),
            ("sslmode=require&ssl-ca=ca.pem", Tls::VerifyCa),
            ("sslrootcert=system", Tls::VerifyFull),
            ("sslmode=require&channel_binding=require", Tls::VerifyFull),
            ("channel_binding=require&sslmode=require&channel_binding=disable", Tls::Require),
            ("sslaccept=strict&ssl=true", Tls::VerifyFull),
        ] {
            assert_eq!(read(query).unwrap().tls(), tls, "{query}");
        }
    }

    #[test]
    fn a_protection_that_cannot_be_honoured_is_refused_without_its_value() {
        let queries = "require_auth=hidden sslcrl=hidden sslcrldir=hidden gssencmode=require sslcertmode=require \
            ssl_min_protocol_version=TLSv1.3 requirepeer=hidden service=hidden sslmode=hidden channel_binding=hidden \
            sslmod=hidden slmode=hidden tls=hidden chanel_binding=hidden serch_path=hidden sslidentity=hidden \
            sslmode=disable&channel_binding=require sslcertmode=disable&sslcert=hidden host=hidden,other sslmode=";
        for query in queries.split(' ') {
            let error = format!("{:?}", read(query).err());
            let (name, _) = query.split_once('=').unwrap();
            assert!(error.contains(name) && !error.contains("hidden"), "{query}: {error}");
        }
    }

    /// The names are libpq's remaining parameters in PostgreSQL 18, and the parameters of Prisma, JDBC and Supabase.
    #[test]
    fn all_other_parameters_are_named_as_ignored() {
        let names = "passfile connect_timeout client_encoding fallback_application_name keepalives keepalives_idle \
            keepalives_interval keepalives_count tcp_user_timeout sslcompression sslpassword sslsni \
            min_protocol_version max_protocol_version ssl_max_protocol_version krbsrvname gsslib gssdelegation \
            replication target_session_attrs load_balance_hosts scram_client_key scram_server_key oauth_issuer \
            oauth_client_id oauth_client_secret oauth_scope sslkeylogfile pgbouncer connection_limit pool_timeout \
            prepareThreshold sslfactory supa";
        for name in names.split(' ') {
            let parameters = read(&format!("{name}=1")).unwrap();
            assert_eq!((parameters.ignored, parameters.for_driver), (vec![name.to_owned()], Vec::new()));
        }
    }
}
