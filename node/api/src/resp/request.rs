//! Splits a connection's bytes into commands, and commands into words. A word can have any bytes.
//!
//! Libraries send an array of bulk strings. People and load balancers send an inline command, which is a line of text.

use std::num::NonZeroU8;

use redis_protocol::resp2::decode::decode_range;
use redis_protocol::resp2::types::RangeFrame;

/// The longest command, in bytes.
const MAX_COMMAND: usize = 1024;

const MALFORMED: &str = "Protocol error: send each command as an array of bulk strings, or as a line of text";
const TOO_LONG: &str = "Protocol error: a command can have at most 1024 bytes";
const QUOTES: &str = "Protocol error: unbalanced quotes in request";
const ESCAPES: &str = "Protocol error: an inline command can't have escapes; send an array of bulk strings";
const HTTP: &str = "Protocol error: this port is for the Redis protocol, and not for HTTP";

/// One command, as it was sent.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Request<'a> {
    /// The command's name and arguments. Empty for an empty line.
    pub(super) words: Vec<&'a [u8]>,
    /// The command's raw bytes in the input.
    pub(super) bytes: &'a [u8],
}

impl Request<'_> {
    /// How often `following` begins with this command again, counting up to `most`.
    pub(super) fn repetitions(&self, following: &[u8], most: usize) -> usize {
        following.chunks(self.bytes.len()).take(most).take_while(|next| *next == self.bytes).count()
    }
}

/// Parses the first command. `None` if it isn't complete yet. After an error, the connection must be closed.
pub(super) fn parse(input: &[u8]) -> Result<Option<Request<'_>>, &'static str> {
    let input = &input[..input.len().min(MAX_COMMAND)];
    let request = if input.starts_with(b"*") { array(input)? } else { inline(input)? };
    if request.is_none() && input.len() == MAX_COMMAND { Err(TOO_LONG) } else { Ok(request) }
}

fn array(input: &[u8]) -> Result<Option<Request<'_>>, &'static str> {
    // Decode one element at a time, because `decode_range` would recurse into nested arrays and allocate for each.
    let Some(end) = input.windows(2).position(|pair| pair == b"\r\n") else { return Ok(None) };
    let count: NonZeroU8 = str::from_utf8(&input[1..end]).ok().and_then(|text| text.parse().ok()).ok_or(MALFORMED)?;
    let (mut words, mut rest) = (Vec::new(), &input[end + 2..]);
    for _ in 0..count.get() {
        if rest.starts_with(b"*") {
            return Err(MALFORMED);
        }
        let Some((frame, length)) = decode_range(rest).map_err(|_| MALFORMED)? else { return Ok(None) };
        let RangeFrame::BulkString((start, end)) = frame else { return Err(MALFORMED) };
        words.push(&rest[start..end]);
        rest = &rest[length..];
    }
    Ok(Some(Request { words, bytes: &input[..input.len() - rest.len()] }))
}

fn inline(input: &[u8]) -> Result<Option<Request<'_>>, &'static str> {
    let end = input.iter().position(|&byte| byte == b'\n');
    let line = &input[..end.unwrap_or(input.len())];
    // Refuse binary data at once, so that a client that begins a TLS handshake doesn't wait for a timeout.
    if line.iter().any(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()) {
        return Err(MALFORMED);
    }
    let Some(end) = end else { return Ok(None) };
    let words = split(line)?;
    // A web page can make a browser send a request to this port. The lines of its body must not run as commands.
    match words[..] {
        [_, _, .., version] if version.starts_with(b"HTTP/") => Err(HTTP),
        [name, ..] if name.eq_ignore_ascii_case(b"POST") || name.eq_ignore_ascii_case(b"Host:") => Err(HTTP),
        _ => Ok(Some(Request { words, bytes: &input[..=end] })),
    }
}

/// The words of a line. A word can stand in single or double quotes.
fn split(line: &[u8]) -> Result<Vec<&[u8]>, &'static str> {
    let is_quote = |byte: &u8| matches!(byte, b'"' | b'\'');
    let (mut words, mut rest) = (Vec::new(), line.trim_ascii());
    while let [first, tail @ ..] = rest {
        let (word, after) = if is_quote(first) {
            let end = tail.iter().position(|byte| byte == first || *byte == b'\\').ok_or(QUOTES)?;
            if tail[end] == b'\\' {
                return Err(ESCAPES);
            }
            (&tail[..end], &tail[end + 1..])
        } else {
            rest.split_at(
                rest.iter().position(|byte| byte.is_ascii_whitespace() || is_quote(byte)).unwrap_or(rest.len()),
            )
        };
        if after.first().is_some_and(|byte| !byte.is_ascii_whitespace()) {
            return Err(QUOTES);
        }
        words.push(word);
        rest = after.trim_ascii_start();
    }
    Ok(words)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_command_is_parsed_once_it_is_complete() {
        for command in ["*2\r\n$4\r\nINCR\r\n$1\r\na\r\n", "INCR a\r\n", " INCR\t'a' \n"] {
            let input = format!("{command}*1").into_bytes();
            assert!((0..command.len()).all(|end| parse(&input[..end]) == Ok(None)), "{command:?}");
            let words = vec!["INCR".as_bytes(), "a".as_bytes()];
            assert_eq!(parse(&input), Ok(Some(Request { words, bytes: command.as_bytes() })));
        }
    }

    #[test]
    fn huge_and_deeply_nested_commands_are_refused() {
        for part in [
            "*1\r\n",
            "*9223372036854775807\r\n",
            "*1\r\n$9223372036854775807\r\n",
            "*-2\r\n",
            "GET / HTTP/1.1\r\n",
            "a",
        ] {
            assert!(parse(part.repeat(100_000).as_bytes()).is_err(), "{part:?}");
        }
    }

    proptest! {
        #[test]
        fn no_input_makes_the_parser_panic(input in r#"([*$:+-]-?[0-9]{0,20}\r\n|[a-c "'\\]{0,6}\r?\n){1,8}"#) {
            if let Ok(Some(request)) = parse(input.as_bytes()) {
                prop_assert!(!request.bytes.is_empty());
                // A transaction keeps these bytes, and parses them again.
                prop_assert_eq!(parse(request.bytes), Ok(Some(request)));
            }
        }
    }
}
