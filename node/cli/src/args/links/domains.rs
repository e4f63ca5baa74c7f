//! Arguments of `stint domains …`.

use std::path::PathBuf;

use clap::builder::PossibleValuesParser;
use clap::{Args, Subcommand};
use stint_import::host_in;

use crate::args::client::ClientArgs;

const ADD_EXAMPLES: &str = "\
Point the host's DNS record to Stint, and give your proxy a certificate for it. Examples:
  stint domains add go.example.com
  stint domains add brand.example --inherits-names false --unknown-url 'https://old.brand.example/{path}'
  stint domains add shop.example --name 'Example Shop' --teams 2,5 --home-url https://www.example.com/shop";

const SET_EXAMPLES: &str = "\
Other settings stay as they are. An empty value restores the default. Examples:
  stint domains set shop.example --logo logo.svg --home-url ''
  stint domains set shop.example --closed true";

/// `stint domains …`
#[derive(Debug, Subcommand)]
pub enum DomainsCommand {
    /// List the short domains that the API key's team can use; with an admin key, all
    List(ListDomainsArgs),
    /// Show the aliases that a new host would inherit, and the links to it; exits with 1 if there are conflicts
    Check(CheckHostArgs),
    /// Register a further short domain
    #[command(after_help = ADD_EXAMPLES)]
    Add(DomainArgs),
    /// Change the settings of a short domain
    #[command(after_help = SET_EXAMPLES)]
    Set(DomainArgs),
    /// Let the links of a short domain answer on another host too, such as www.go.example.com
    AddHost(AddHostArgs),
    /// Remove a short domain on which no link was ever created, or one of its other hosts
    Remove(RemoveDomainArgs),
}

/// `stint domains list`
#[derive(Debug, Args)]
pub struct ListDomainsArgs {
    /// Print each further domain as a line of JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint domains check`
#[derive(Debug, Args)]
pub struct CheckHostArgs {
    /// The new host
    #[arg(value_parser = host)]
    pub host: String,
    /// Names or short URLs that the host had on another shortener, at most 1,000
    pub names: Vec<String>,
    /// The short domain that would get it as another host [default: it would be a new domain]
    #[arg(long, value_name = "DOMAIN", value_parser = host)]
    pub to: Option<String>,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint domains add-host`
#[derive(Debug, Args)]
pub struct AddHostArgs {
    /// The additional host
    #[arg(value_parser = host)]
    pub host: String,
    /// The short domain to add the host to
    #[arg(long, value_name = "DOMAIN", value_parser = host)]
    pub to: String,
    /// Whether the first domain's current names also work on this host; false if the host has never served Stint
    /// [default: true, unless there are conflicts]
    #[arg(long, value_name = "BOOL")]
    pub inherits_names: Option<bool>,
    /// Print the domain as JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint domains add` and `set`
#[derive(Debug, Args)]
pub struct DomainArgs {
    /// The host of its short URLs, such as go.example.com
    #[arg(value_parser = host)]
    pub host: String,
    /// The name on its visitors' pages [default: the host]
    #[arg(long)]
    pub name: Option<String>,
    /// The logo on the pages that visitors see: SVG, PNG, JPEG, WebP or GIF, at most 64 KiB
    #[arg(long, value_name = "FILE", value_parser = |path: &str| Ok::<_, String>(PathBuf::from(path)))]
    pub logo: Option<PathBuf>,
    /// The numbers of the teams that can create links on it, separated by commas, or `all` [default: all]
    #[arg(long, value_name = "TEAMS", value_parser = teams)]
    pub teams: Option<serde_json::Value>,
    /// Whether it takes no new links; its links keep working [default: false]
    #[arg(long, value_name = "BOOL")]
    pub closed: Option<bool>,
    /// Where visitors of its front page are sent [default: they see its name and logo]
    #[arg(long, value_name = "URL")]
    pub home_url: Option<String>,
    /// Where visitors of unknown codes are sent; `{path}` stands for the requested path [default: they get 404]
    #[arg(long, value_name = "URL")]
    pub unknown_url: Option<String>,
    /// Where visitors of expired and used-up links are sent [default: they get 410]
    #[arg(long, value_name = "URL")]
    pub expired_url: Option<String>,
    /// The scheme of its short URLs [default: https]
    #[arg(long, value_parser = PossibleValuesParser::new(["https", "http"]))]
    pub scheme: Option<String>,
    /// The port in its short URLs, or 0 for that of the scheme [default: 0]
    #[arg(long)]
    pub port: Option<u16>,
    /// For a new domain: whether the first domain's current names also work on it; false if the host has never served
    /// Stint [default: true, unless a name could conflict]
    #[arg(long, value_name = "BOOL")]
    pub inherits_names: Option<bool>,
    /// Print the domain as JSON
    #[arg(long)]
    pub json: bool,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint domains remove`
#[derive(Debug, Args)]
pub struct RemoveDomainArgs {
    /// The host to remove
    #[arg(value_parser = host)]
    pub host: String,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

impl DomainsCommand {
    /// The arguments for the connection.
    pub const fn client(&self) -> &ClientArgs {
        match self {
            Self::List(ListDomainsArgs { client, .. })
            | Self::Check(CheckHostArgs { client, .. })
            | Self::AddHost(AddHostArgs { client, .. })
            | Self::Add(DomainArgs { client, .. })
            | Self::Set(DomainArgs { client, .. })
            | Self::Remove(RemoveDomainArgs { client, .. }) => client,
        }
    }
}

/// A host as the server spells it. A scheme or port would be dropped in silence, so they are refused.
pub(super) fn host(text: &str) -> Result<String, &'static str> {
    let is_bare = text.ends_with(']') || !text.contains([':', '/', '@', '?', '#']);
    host_in(text).filter(|_| is_bare).ok_or("use a host such as go.example.com, without scheme, port or path")
}

/// The value of the API's field `teams`.
fn teams(text: &str) -> Result<serde_json::Value, &'static str> {
    if matches!(text.trim(), "" | "all") {
        return Ok(serde_json::Value::Null);
    }
    let numbers: Result<Vec<u32>, _> = text.split(',').map(|number| number.trim().parse()).collect();
    numbers
        .map(Into::into)
        .map_err(|_| "use `all`, or numbers such as 2,5: the `owner_id` of the teams' links and keys")
}
