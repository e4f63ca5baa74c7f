//! Finds the country of a visitor in a file in the MaxMind format. If the file is replaced, the new one is used within
//! a minute.

#[cfg(test)]
mod tests;

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use maxminddb::{LookupResult, Reader, WithinOptions, path};
use parking_lot::RwLock;
use stint_model::health::warning::Warning;
use stint_model::ports::error_chain::Chain;

/// How often the file is checked for changes.
const CHECKED_EVERY: Duration = Duration::from_mins(1);
/// How many networks are sampled from the start of the file, to check that it contains countries.
const SAMPLED_NETWORKS: usize = 10_000;

/// Maps IP addresses to countries, with a MaxMind database file.
#[derive(Debug)]
pub struct Countries {
    path: PathBuf,
    networks: RwLock<Networks>,
}

#[derive(Debug)]
struct Networks {
    reader: Reader<Vec<u8>>,
    has_countries: bool,
    /// When the file was changed last.
    changed: Option<SystemTime>,
}

/// Why the file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum CountriesError {
    #[error("the file {} can't be read", .path.display())]
    Unreadable {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("the file {} is not in the format of MaxMind (.mmdb)", .path.display())]
    Malformed {
        path: PathBuf,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
}

impl Countries {
    pub fn open(path: &Path) -> Result<Self, CountriesError> {
        Ok(Self { path: path.to_owned(), networks: RwLock::new(Networks::read(path)?) })
    }

    /// The code of the country to which an address belongs, such as `DE`.
    pub fn find(&self, address: IpAddr) -> Option<String> {
        country(&self.networks.read().reader.lookup(address).ok()?)
    }

    /// A warning if the file has the right format, but other data, such as the owners of networks.
    pub fn warning(&self) -> Option<Warning> {
        let file = self.path.display();
        (!self.networks.read().has_countries).then(|| {
            Warning::new(
                format!("the file {file} yields no countries"),
                "set clicks.country_database to one such as GeoLite2-Country",
            )
        })
    }

    /// Reads the file again whenever it was changed; never returns.
    pub(super) async fn keep(self: Arc<Self>) {
        loop {
            tokio::time::sleep(CHECKED_EVERY).await;
            let countries = Arc::clone(&self);
            // The file has several megabytes, so it is not read on a thread that answers requests.
            let read = tokio::task::spawn_blocking(move || countries.reload()).await;
            match read {
                Ok(Ok(true)) => tracing::info!(file = %self.path.display(), "using the new file of countries"),
                Ok(Err(error)) => tracing::warn!(error = %Chain(&error), "still using the old countries"),
                Ok(Ok(false)) | Err(_) => {}
            }
        }
    }

    /// Returns whether the file was changed.
    fn reload(&self) -> Result<bool, CountriesError> {
        let known = self.networks.read().changed;
        if known.is_some() && changed(&self.path) == known {
            return Ok(false);
        }
        let networks = Networks::read(&self.path)?;
        *self.networks.write() = networks;
        Ok(true)
    }
}

impl Networks {
    fn read(path: &Path) -> Result<Self, CountriesError> {
        // If the file is replaced while it is being read, the next check notices.
        let changed = changed(path);
        let bytes =
            std::fs::read(path).map_err(|source| CountriesError::Unreadable { path: path.to_owned(), source })?;
        let reader = Reader::from_source(bytes)
            .map_err(|source| CountriesError::Malformed { path: path.to_owned(), source: source.into() })?;
        let networks = reader.networks(WithinOptions::default()).into_iter().flatten();
        let has_countries = networks.take(SAMPLED_NETWORKS).flatten().any(|network| country(&network).is_some());
        Ok(Self { reader, has_countries, changed })
    }
}

fn country(network: &LookupResult<'_, Vec<u8>>) -> Option<String> {
    // MaxMind and DB-IP store the country code under the first path, other vendors under the second.
    let code: Option<String> = network.decode_path(&path!["country", "iso_code"]).ok().flatten();
    let code = code.or_else(|| network.decode_path(&path!["country_code"]).ok().flatten())?;
    (code.len() == 2 && code.bytes().all(|letter| letter.is_ascii_uppercase())).then_some(code)
}

fn changed(path: &Path) -> Option<SystemTime> {
    std::fs::metadata(path).and_then(|file| file.modified()).ok()
}
