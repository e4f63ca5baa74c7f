//! Arguments of the commands that talk to a server over HTTP, or open the data of a stopped `dev` node.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, RangedI64ValueParser};
use clap::{Args, Subcommand};
use stint_config::{ClientEnvironment, Secret, Span, WebUrl};

/// The default address of `stint dev`.
const DEFAULT_SERVER: ([u8; 4], u16) = ([127, 0, 0, 1], 8080);

const SCOPES: [&str; 5] = ["links:read", "links:write", "links:shorten", "ids", "admin"];

const CREATE_EXAMPLES: &str = "\
The key is printed once and can't be shown again. Examples:
  stint keys create --name laptop --scopes links:read,links:write
  stint keys create --name shop --scopes ids --namespaces 'orders,orders.*' --file keys.jsonl";

/// The server to connect to, and the API key for it.
#[derive(Debug, Clone, Default, Args)]
pub struct ClientArgs {
    /// The server's URL [env: STINT_SERVER] [default: http://127.0.0.1:8080]
    #[arg(long, value_name = "URL")]
    pub server: Option<WebUrl>,
    /// The API key; other users can't see it if you use the environment variable [env: STINT_KEY or STINT_ADMIN_KEY]
    #[arg(long, value_name = "KEY")]
    pub key: Option<Secret>,
    /// Open the data directory of a stopped `stint dev` instead of connecting to a server
    #[arg(long, value_name = "DIR", conflicts_with_all = ["server", "key"])]
    pub data_dir: Option<PathBuf>,
}

/// The server or data directory that a client command works with.
#[derive(Debug, Clone)]
pub enum Target {
    /// A running server.
    Server {
        /// The server's public URL.
        url: WebUrl,
        /// The API key, if there is one.
        key: Option<Secret>,
    },
    /// The data directory of a stopped `dev` node.
    DataDir(PathBuf),
    /// No server is named, and the default one may be the wrong one. See [`ClientEnvironment::has_servers`].
    Unclear,
}

/// `stint keys …`
#[derive(Debug, Subcommand)]
pub enum KeysCommand {
    /// Create an API key and print it
    #[command(after_help = CREATE_EXAMPLES)]
    Create(CreateKeyArgs),
    /// List the API keys, without their secrets
    List(ClientArgs),
    /// Create a key with the same rights and print it; the old one keeps working for a while
    Rotate(RotateKeyArgs),
    /// Revoke an API key permanently
    Revoke(RevokeKeyArgs),
    /// Print the token of your API key, for programs that were written for YOURLS or Shlink
    Token(ClientArgs),
}

/// `stint keys create`
#[derive(Debug, Args)]
pub struct CreateKeyArgs {
    /// A name that tells what the key is used for
    #[arg(long)]
    pub name: String,
    /// What the key allows
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "links:read,links:write",
        value_parser = PossibleValuesParser::new(SCOPES)
    )]
    pub scopes: Vec<String>,
    /// The owner; all keys of an owner share its links [default: the key's name]
    #[arg(long, value_name = "NAME")]
    pub owner: Option<String>,
    /// The only namespaces that the key may use; * stands for any text [default: all]
    #[arg(long, value_delimiter = ',')]
    pub namespaces: Option<Vec<String>>,
    /// When the key expires, such as 2030-01-31T12:00:00Z [default: never]
    #[arg(long, value_name = "TIME", conflicts_with = "file")]
    pub expires_at: Option<String>,
    /// Add the key's hash to this file of keys instead of connecting to a server
    #[arg(long, value_name = "FILE", conflicts_with_all = ["owner", "server", "key", "data_dir"])]
    pub file: Option<PathBuf>,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint keys rotate`
#[derive(Debug, Args)]
pub struct RotateKeyArgs {
    /// The old key's ID, as `stint keys list` shows it
    #[arg(value_parser = RangedI64ValueParser::<i64>::new().range(1..))]
    pub id: i64,
    /// How long the old key keeps working
    #[arg(long, value_name = "DURATION", default_value = "24h")]
    pub grace: Span,
    /// When the new key expires, such as 2030-01-31T12:00:00Z, or `never` [default: the old key's end]
    #[arg(long, value_name = "TIME")]
    pub expires_at: Option<String>,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

/// `stint keys revoke`
#[derive(Debug, Args)]
pub struct RevokeKeyArgs {
    /// The key's ID, as `stint keys list` shows it
    #[arg(value_parser = RangedI64ValueParser::<i64>::new().range(1..))]
    pub id: i64,
    /// The server to connect to.
    #[command(flatten)]
    pub client: ClientArgs,
}

impl ClientArgs {
    /// The server or data directory to work with: from the flags, otherwise from the environment, otherwise the default
    /// server.
    pub fn target(&self, environment: &ClientEnvironment) -> Target {
        if let Some(dir) = &self.data_dir {
            return Target::DataDir(dir.clone());
        }
        let url = self.server.clone().or_else(|| environment.server.clone());
        if url.is_none() && environment.has_servers {
            return Target::Unclear;
        }
        Target::Server {
            url: url.unwrap_or_else(|| WebUrl::of_listener(DEFAULT_SERVER.into())),
            key: self.key.clone().or_else(|| environment.key.clone()),
        }
    }
}

impl KeysCommand {
    /// The arguments for the connection.
    pub const fn client(&self) -> &ClientArgs {
        match self {
            Self::Create(args) => &args.client,
            Self::List(client) | Self::Token(client) => client,
            Self::Rotate(args) => &args.client,
            Self::Revoke(args) => &args.client,
        }
    }
}
