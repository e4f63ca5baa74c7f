//! Turns a database's URL into the driver's options. Every command connects with these, so a URL means the same to all.

use sqlx::ConnectOptions as _;
use sqlx::postgres::PgConnectOptions;
use stint_model::health::warning::Warning;
use url::Url;

use super::parameters::{Parameters, Tls};
use super::probe_error::{ProbeError, URL_REMEDY};
use super::search_path::SearchPath;
use crate::postgres::schema::database_name;

/// Where a URL leads, and how to connect.
pub(super) struct Address {
    /// `host:port`.
    pub(super) name: String,
    pub(super) options: PgConnectOptions,
    pub(super) notes: Notes,
}

/// What was parsed from a database URL besides sqlx's connection options.
pub(super) struct Notes {
    /// The database's name in messages: `host:port/name`.
    pub(super) database: String,
    /// The search path, if the URL has one.
    pub(super) search_path: Option<SearchPath>,
    /// If another URL parameter forces a stricter TLS mode than `sslmode`, the message that explains this.
    pub(super) why_stronger: Option<&'static str>,
    /// What doesn't work as the URL's author may expect, one line each.
    pub(super) warnings: Vec<Warning>,
}

impl Address {
    /// Parses the URL of the server with this number, and checks the files that it names.
    pub(super) fn parse(url: &str, number: usize) -> Result<Self, ProbeError> {
        let unnamed = format!("number {number}");
        let unreadable = |reason: String| ProbeError::refused(&unnamed, reason, URL_REMEDY);
        let mut url: Url = url.parse().map_err(|error: url::ParseError| unreadable(error.to_string()))?;
        let parameters = Parameters::read(&url).map_err(|error| {
            let name = url.host_str().map(|host| format!("{host}:{}", url.port().unwrap_or(5432)));
            let remedy = format!("{} (in the URL, or in its PG… environment variable)", error.remedy);
            ProbeError::refused(name.as_ref().unwrap_or(&unnamed), error.reason, remedy)
        })?;
        url.query_pairs_mut().clear().extend_pairs(&parameters.for_driver);
        let options = PgConnectOptions::from_url(&url).map_err(|error| unreadable(error.to_string()))?;
        // The driver passes the brackets of an IPv6 address to the resolver, which doesn't understand them.
        let host = options.get_host().trim_matches(['[', ']']).to_owned();
        // PgBouncer rejects the startup parameter `extra_float_digits`, and servers since version 12 don't need it.
        let mut options = options.host(&host).extra_float_digits(None);
        if options.get_application_name().is_none() {
            options = options.application_name("stint node");
        }
        let search_path = parameters.search_path.as_deref().map(SearchPath::new);
        if let Some(path) = search_path.as_ref().and_then(SearchPath::to_send) {
            options = options.options([("search_path", path)]);
        }
        let name = name(&options);
        let notes = Notes {
            database: database_name(&options),
            search_path,
            why_stronger: parameters.why_stronger(),
            warnings: warnings(&parameters),
        };
        Ok(Self { options: with_tls(options, &parameters, &name)?, name, notes })
    }
}

fn name(options: &PgConnectOptions) -> String {
    match options.get_socket() {
        Some(socket) => format!("{}:{}", socket.display(), options.get_port()),
        None if options.get_host().contains(':') => format!("[{}]:{}", options.get_host(), options.get_port()),
        None => format!("{}:{}", options.get_host(), options.get_port()),
    }
}

/// Sets the TLS mode and the certificate files. The driver reads the files when it connects. They are checked here,
/// because a missing file would later look like an unreachable server.
fn with_tls(options: PgConnectOptions, parameters: &Parameters, server: &str) -> Result<PgConnectOptions, ProbeError> {
    let tls = parameters.tls();
    let check = |parameter: &str, file: &str| match std::fs::read(file) {
        Ok(text) if parameter == "sslkey" && String::from_utf8_lossy(&text).contains("ENCRYPTED") => {
            let reason = format!("sslkey {file:?} is encrypted, and Stint can't use sslpassword");
            Err(ProbeError::refused(server, reason, "decrypt the key with `openssl pkey`"))
        }
        Ok(_) => Ok(()),
        Err(error) => {
            let reason = format!("{parameter} {file:?} can't be read: {error}");
            Err(ProbeError::refused(server, reason, "correct the path in the URL"))
        }
    };
    let options = options.ssl_mode(tls.into());
    let options = match parameters.roots.as_deref().filter(|_| tls >= Tls::VerifyCa) {
        Some(pem) if is_pem(pem) => options.ssl_root_cert_from_pem(pem.into()),
        Some(file) => check("sslrootcert", file).map(|()| options.ssl_root_cert(file))?,
        // The driver would take `PGSSLROOTCERT=system` for a file.
        None => options.ssl_root_cert_from_pem(Vec::new()),
    };
    let options = match parameters.certificate.as_deref().filter(|_| tls > Tls::Disable) {
        Some(pem) if is_pem(pem) => options.ssl_client_cert_from_pem(pem),
        Some(file) => check("sslcert", file).map(|()| options.ssl_client_cert(file))?,
        None => options,
    };
    Ok(match parameters.key.as_deref().filter(|_| tls > Tls::Disable) {
        Some(pem) if is_pem(pem) => options.ssl_client_key_from_pem(pem),
        Some(file) => check("sslkey", file).map(|()| options.ssl_client_key(file))?,
        None => options,
    })
}

/// Whether a value is the certificate or key itself, which is common in environment variables.
fn is_pem(value: &str) -> bool {
    value.contains("-----BEGIN")
}

fn warnings(parameters: &Parameters) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if !parameters.ignored.is_empty() {
        let names = parameters.ignored.join(", ");
        warnings.push(Warning::new(
            format!("these parameters of the database's URL have no effect: {names}"),
            "remove them",
        ));
    }
    let about_roots = match parameters.tls() {
        // The driver always trusts the system's authorities, and anybody can get a certificate from them.
        Tls::VerifyCa => Some(Warning::new(
            "the database's host name isn't checked, so any certificate from one of the system's authorities is \
             accepted too",
            "use sslmode=verify-full, or set SSL_CERT_FILE to the file of sslrootcert",
        )),
        Tls::Prefer | Tls::Require if parameters.roots.is_some() => Some(Warning::new(
            "the database's certificate isn't checked against sslrootcert",
            "add sslmode=verify-full",
        )),
        _ => None,
    };
    warnings.extend(about_roots);
    warnings
}
