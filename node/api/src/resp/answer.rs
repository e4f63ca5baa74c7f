//! Answers, and their bytes in versions 2 and 3 of the protocol.

use std::io::{self, Write as _};

/// The Redis version that Stint reports, by which clients choose their commands. 6.0 is the first with `HELLO`.
pub(super) const VERSION: &str = "6.0.0";

/// The answer to a command.
pub(super) enum Answer {
    Status(&'static str),
    Number(u64),
    Bytes(Vec<u8>),
    Null,
    /// The header of an array with this many elements.
    Array(usize),
    Hello,
    /// The code by which clients recognize an error, and a message for people.
    Error(&'static str, String),
}

impl Answer {
    pub(super) const OK: Self = Self::Status("OK");

    pub(super) fn error(code: &'static str, reason: impl Into<String>) -> Self {
        Self::Error(code, reason.into())
    }

    /// Adds the answer to `output`, in this version of the protocol.
    pub(super) fn write(&self, protocol: u8, output: &mut Vec<u8>) {
        // Writing to memory can't fail.
        let _ = self.try_write(protocol, output);
    }

    fn try_write(&self, protocol: u8, output: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Self::Status(status) => write!(output, "+{status}")?,
            Self::Number(number) => write!(output, ":{number}")?,
            Self::Bytes(bytes) => {
                write!(output, "${}\r\n", bytes.len())?;
                output.extend_from_slice(bytes);
            }
            Self::Null => output.write_all(if protocol == 3 { "_" } else { "$-1" }.as_bytes())?,
            Self::Array(length) => write!(output, "*{length}")?,
            Self::Error(code, message) => write!(output, "-{code} {}", message.replace(['\r', '\n'], " "))?,
            Self::Hello => return hello(protocol, output),
        }
        output.write_all(b"\r\n")
    }
}

fn hello(protocol: u8, output: &mut Vec<u8>) -> io::Result<()> {
    // Seven pairs: a map in version 3, and a flat array in version 2.
    output.write_all(if protocol == 3 { "%7\r\n" } else { "*14\r\n" }.as_bytes())?;
    let text = |text: &str| Answer::Bytes(text.into());
    for (name, value) in [
        ("server", text("stint")),
        ("version", text(VERSION)),
        ("proto", Answer::Number(protocol.into())),
        ("id", Answer::Number(1)),
        ("mode", text("standalone")),
        ("role", text("master")),
        ("modules", Answer::Array(0)),
    ] {
        text(name).try_write(protocol, output)?;
        value.try_write(protocol, output)?;
    }
    Ok(())
}
