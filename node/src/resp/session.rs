//! The commands of one connection. Except for `HELLO`, their answers are the same in versions 2 and 3 of the protocol.

use std::fmt::{self, Write as _};
use std::net::IpAddr;
use std::sync::Arc;

use stint_idgen::allocator::NamespaceName;

use crate::domain::access::ApiKeyHash;
use crate::domain::rate::Client;
use crate::metrics::RespMetrics;
use crate::problem::{Failures, Problem, ProblemKind};
use crate::service::issue_ids::{IssueIds, MAX_COUNT_IN_RANGES};
use crate::service::keys::IdentifyCallers;
use crate::service::limits::RateLimits;

/// Clients choose their commands by the version of Redis. This is the first one with `HELLO`.
const VERSION: &str = "6.0.0";

/// What the commands of all connections use. The public port has the same use cases.
#[derive(Debug)]
pub struct Commands {
    /// Issues IDs.
    pub ids: IssueIds,
    /// Finds out whose API key a password is.
    pub callers: IdentifyCallers,
    /// Limits how often a client may send a wrong password.
    pub limits: RateLimits,
    /// Logs failed commands.
    pub failures: Arc<Failures>,
    /// Counts the answers.
    pub metrics: RespMetrics,
}

/// The state of one connection.
pub(super) struct Session<'a> {
    commands: &'a Commands,
    client: Client,
    /// The API key with which the client has signed in.
    key: Option<ApiKeyHash>,
    protocol: u8,
    is_open: bool,
}

/// The answer to a command.
enum Answer {
    Status(&'static str),
    Number(u64),
    Text(String),
    Hello {
        protocol: u8,
    },
    /// The code by which clients recognize an error, and a message for people.
    Error(&'static str, String),
}

impl<'a> Session<'a> {
    pub(super) fn new(commands: &'a Commands, peer: IpAddr) -> Self {
        Self { commands, client: Client::at(peer.to_canonical()), key: None, protocol: 2, is_open: true }
    }

    pub(super) const fn is_open(&self) -> bool {
        self.is_open
    }

    pub(super) const fn is_signed_in(&self) -> bool {
        self.key.is_some()
    }

    /// Adds an error to `output`, and takes no more commands.
    pub(super) fn close(&mut self, reason: &str, output: &mut String) {
        self.is_open = false;
        self.write(&refused("ERR", reason), output);
    }

    /// Carries out a command, which has at least a name, and adds its answer to `output`.
    pub(super) async fn answer(&mut self, words: &[&str], output: &mut String) {
        let answer = self.run(&words[0].to_ascii_uppercase(), &words[1..]).await.unwrap_or_else(|problem| {
            self.commands.failures.note(&problem, "resp", None);
            let code = match problem.kind() {
                ProblemKind::Forbidden => "NOPERM",
                // Clients know this as "not now", and many try again by themselves.
                kind if kind.status() == 503 => "LOADING",
                _ => "ERR",
            };
            Answer::Error(code, format!("{}: {}", problem.kind().slug(), problem.detail()))
        });
        self.write(&answer, output);
    }

    fn write(&self, answer: &Answer, output: &mut String) {
        match answer {
            Answer::Error("LOADING", _) => &self.commands.metrics.failed,
            Answer::Error(..) => &self.commands.metrics.refused,
            _ => &self.commands.metrics.ok,
        }
        .increment(1);
        // Writing to a string can't fail.
        let _ = write!(output, "{answer}");
    }

    async fn run(&mut self, name: &str, arguments: &[&str]) -> Result<Answer, Problem> {
        Ok(match (name, arguments) {
            ("INCR", [namespace]) => self.increment(namespace, 1).await?,
            ("INCRBY", [namespace, count]) => match count.parse() {
                Ok(count @ 1..=MAX_COUNT_IN_RANGES) => self.increment(namespace, count).await?,
                _ => Answer::Error("ERR", format!("use an increment of 1 to {MAX_COUNT_IN_RANGES}")),
            },
            ("AUTH", [key] | [_, key]) => self.sign_in(key).await?,
            ("HELLO", []) => Answer::Hello { protocol: self.protocol },
            ("HELLO", ["2", options @ ..]) => self.hello(2, options).await?,
            ("HELLO", ["3", options @ ..]) => self.hello(3, options).await?,
            ("HELLO", _) => refused("NOPROTO", "use version 2 or 3 of the protocol"),
            ("PING", []) => Answer::Status("PONG"),
            ("PING" | "ECHO", [text]) => Answer::Text((*text).to_owned()),
            ("INFO", _) => Answer::Text(format!(
                "# Server\r\nserver_name:stint\r\nredis_version:{VERSION}\r\nredis_mode:standalone\r\n\
                 # Persistence\r\nloading:0\r\n# Replication\r\nrole:master\r\n"
            )),
            ("CLIENT", [what, ..]) if what.eq_ignore_ascii_case("SETNAME") || what.eq_ignore_ascii_case("SETINFO") => {
                Answer::Status("OK")
            }
            ("SELECT", ["0"]) => Answer::Status("OK"),
            ("SELECT", _) => refused("ERR", "Stint has only database 0; use namespaces to keep IDs apart"),
            ("QUIT", _) => {
                self.is_open = false;
                Answer::Status("OK")
            }
            ("INCR" | "INCRBY" | "AUTH" | "PING" | "ECHO", _) => {
                Answer::Error("ERR", format!("wrong number of arguments for '{}' command", name.to_ascii_lowercase()))
            }
            ("SET" | "SETNX" | "GETSET" | "DECR" | "DECRBY" | "DEL" | "EXPIRE" | "FLUSHDB" | "FLUSHALL", _) => refused(
                "ERR",
                "this could repeat IDs; to continue at a higher ID, raise the namespace's floor over HTTP",
            ),
            ("MULTI" | "EXEC", _) => refused("ERR", "Stint has no transactions; use a pipeline without MULTI"),
            _ => refused("ERR", "unknown command: this is Stint, which only issues IDs, with INCR and INCRBY"),
        })
    }

    async fn increment(&mut self, name: &str, count: u64) -> Result<Answer, Problem> {
        let Some(key) = self.key else { return Ok(refused("NOAUTH", "send an API key as the password")) };
        // The key is checked each time, because connections last longer than keys do.
        let Some(sender) = self.commands.callers.identify(key).await? else {
            self.key = None;
            return Ok(refused("NOAUTH", "the API key was revoked"));
        };
        // Keys in Redis usually have colons between their parts.
        let namespace = NamespaceName::try_from(name.replace(':', "."))
            .map_err(|error| Problem::new(ProblemKind::InvalidField, error.to_string()))?;
        Ok(Answer::Number(self.commands.ids.increment(&sender, &namespace, count).await?))
    }

    async fn sign_in(&mut self, key: &str) -> Result<Answer, Problem> {
        let key = ApiKeyHash::of(key);
        if self.commands.callers.identify(key).await?.is_none() {
            self.commands.limits.note_guess(self.client).await.inspect_err(|_| self.is_open = false)?;
            return Ok(refused("WRONGPASS", "the API key is unknown or revoked"));
        }
        self.key = Some(key);
        Ok(Answer::Status("OK"))
    }

    async fn hello(&mut self, protocol: u8, mut options: &[&str]) -> Result<Answer, Problem> {
        while !options.is_empty() {
            options = match options {
                [option, _, key, rest @ ..] if option.eq_ignore_ascii_case("AUTH") => match self.sign_in(key).await? {
                    error @ Answer::Error(..) => return Ok(error),
                    _ => rest,
                },
                [option, _, rest @ ..] if option.eq_ignore_ascii_case("SETNAME") => rest,
                _ => return Ok(refused("ERR", "write HELLO version [AUTH user key] [SETNAME name]")),
            };
        }
        self.protocol = protocol;
        Ok(Answer::Hello { protocol })
    }
}

fn refused(code: &'static str, reason: &str) -> Answer {
    Answer::Error(code, reason.to_owned())
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(f, "+{status}\r\n"),
            Self::Number(number) => write!(f, ":{number}\r\n"),
            Self::Text(text) => write!(f, "${}\r\n{text}\r\n", text.len()),
            Self::Error(code, message) => write!(f, "-{code} {}\r\n", message.replace(['\r', '\n'], " ")),
            Self::Hello { protocol } => {
                // Seven pairs: a map in version 3, and a flat array in version 2.
                f.write_str(if *protocol == 3 { "%7\r\n" } else { "*14\r\n" })?;
                let text = |text: &str| Self::Text(text.to_owned());
                for (name, value) in [
                    ("server", text("stint")),
                    ("version", text(VERSION)),
                    ("proto", Self::Number((*protocol).into())),
                    ("id", Self::Number(1)),
                    ("mode", text("standalone")),
                    ("role", text("master")),
                ] {
                    write!(f, "{}{value}", text(name))?;
                }
                write!(f, "{}*0\r\n", text("modules"))
            }
        }
    }
}
