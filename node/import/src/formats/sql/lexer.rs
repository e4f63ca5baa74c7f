//! Divides a dump into tokens and rows. MySQL has escapes with a backslash in its strings; Postgres and SQLite don't.

use crate::formats::text::{Scanner, push_bounded};
use crate::refusal::{MAX_ROW, ReadError};

/// The longest name of a table or column, in bytes.
const MAX_NAME: usize = 256;
/// How deep calls of functions can be in a value.
const MAX_DEPTH: usize = 8;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token {
    /// A keyword, a number or a name without quotes, in lower case.
    Word(String),
    /// A string, or a name in quotes.
    Quoted(Vec<u8>),
    Mark(u8),
    End,
}

impl Token {
    pub(super) fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(own) if own == word)
    }

    pub(super) fn into_name(self) -> Option<String> {
        match self {
            Self::Word(name) if name.len() <= MAX_NAME => Some(name),
            Self::Quoted(name) if name.len() <= MAX_NAME => Some(String::from_utf8_lossy(&name).to_lowercase()),
            _ => None,
        }
    }
}

/// The cells of a row, and their size.
pub(super) type Cells = (Vec<Vec<u8>>, usize);

pub(super) struct Lexer {
    pub(super) scanner: Scanner,
    pub(super) is_mysql: bool,
}

impl Lexer {
    /// Reads a row after its opening parenthesis.
    pub(super) fn values(&mut self) -> Result<Cells, ReadError> {
        self.values_at(0)
    }

    fn values_at(&mut self, depth: usize) -> Result<Cells, ReadError> {
        let (mut cells, mut cell, mut size, mut is_cast) = (Vec::new(), Vec::new(), 0, false);
        loop {
            match self.token()? {
                Token::End => return Err(self.scanner.cut_short()),
                Token::Mark(mark @ (b',' | b')')) => {
                    size += cell.len() + 1;
                    let whole = std::mem::take(&mut cell);
                    if size <= MAX_ROW {
                        cells.push(whole);
                    }
                    if mark == b')' {
                        return Ok((cells, size));
                    }
                    is_cast = false;
                }
                Token::Mark(b'(') if depth == MAX_DEPTH => {
                    return Err(self.scanner.error("a value has too many parentheses"));
                }
                Token::Mark(b'(') => {
                    let (arguments, length) = self.values_at(depth + 1)?;
                    size += if length > MAX_ROW { length } else { 0 };
                    if !is_cast {
                        cell = evaluate(&cell, arguments);
                    }
                }
                Token::Mark(b':') => is_cast = true,
                _ if is_cast => {}
                Token::Quoted(digits) if cell == b"x" => cell = hex::decode(&digits).unwrap_or(digits),
                // A word such as `_binary` can stand before a string.
                Token::Quoted(text) => cell = text,
                Token::Word(word) if word != "null" => {
                    let bytes = word.strip_prefix("0x").and_then(|digits| hex::decode(digits).ok());
                    cell = bytes.unwrap_or_else(|| word.into_bytes());
                }
                _ => {}
            }
        }
    }

    /// Reads a row of Postgres' `COPY`. `None` after the last one.
    pub(super) fn copied_row(&mut self) -> Result<Option<Cells>, ReadError> {
        self.scanner.skip_while(|byte| byte == b'\r' || byte == b'\n')?;
        let (mut cells, mut cell, mut size) = (Vec::new(), Vec::new(), 0);
        loop {
            match self.scanner.take()? {
                end @ (b'\t' | b'\r' | b'\n') => {
                    size += cell.len() + 1;
                    let whole = std::mem::take(&mut cell);
                    if size <= MAX_ROW {
                        cells.push(whole);
                    }
                    if end != b'\t' {
                        return Ok(Some((cells, size)));
                    }
                }
                b'\\' => match self.scanner.take()? {
                    b'.' => return Ok(None),
                    b'N' => {}
                    escaped => push_bounded(&mut cell, self.unescape(escaped)),
                },
                byte => push_bounded(&mut cell, byte),
            }
        }
    }

    const fn unescape(&self, escaped: u8) -> u8 {
        match (escaped, self.is_mysql) {
            (b'n', _) => b'\n',
            (b'r', _) => b'\r',
            (b't', _) => b'\t',
            (b'b', _) => 8,
            (b'0', true) => 0,
            (b'Z', true) => 26,
            (b'v', false) => 11,
            (b'f', false) => 12,
            (other, _) => other,
        }
    }

    /// Skips the body of a function of Postgres, which is between two marks such as `$_$`.
    fn skip_dollar_quotes(&mut self) -> Result<(), ReadError> {
        let mut mark = vec![b'$'];
        while mark.len() < MAX_NAME
            && let Some(byte) = self.scanner.take_if(|byte| byte.is_ascii_alphabetic() || byte == b'_')?
        {
            mark.push(byte);
        }
        if self.scanner.take_if(|byte| byte == b'$')?.is_none() {
            return Ok(());
        }
        mark.push(b'$');
        let mut matched = 0;
        while matched < mark.len() {
            let byte = self.scanner.take()?;
            matched = if byte == mark[matched] { matched + 1 } else { usize::from(byte == b'$') };
        }
        Ok(())
    }

    pub(super) fn token(&mut self) -> Result<Token, ReadError> {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"_.$".contains(&byte) || !byte.is_ascii();
        loop {
            self.scanner.skip_while(|byte| byte.is_ascii_whitespace())?;
            let Some(first) = self.scanner.take_if(|_| true)? else { return Ok(Token::End) };
            match (first, self.scanner.peek()?) {
                (b'#', _) if !self.is_mysql => {}
                // A backslash begins a command of psql, such as `\connect`.
                (b'#' | b'\\', _) | (b'-', Some(b'-')) => {
                    self.scanner.skip_while(|byte| byte != b'\n' && byte != b'\r')?;
                }
                (b'/', Some(b'*')) => {
                    self.scanner.take()?;
                    while self.scanner.take()? != b'*' || self.scanner.take_if(|byte| byte == b'/')?.is_none() {}
                }
                (b'\'' | b'"' | b'`', _) => {
                    return self.quoted(first, self.is_mysql && first != b'`').map(Token::Quoted);
                }
                (b'E' | b'e', Some(b'\'')) => {
                    let quote = self.scanner.take()?;
                    return self.quoted(quote, true).map(Token::Quoted);
                }
                (b'$', _) if !self.is_mysql => self.skip_dollar_quotes()?,
                _ if is_word(first) || first == b'-' => {
                    let mut word = vec![first];
                    while let Some(byte) = self.scanner.take_if(is_word)? {
                        push_bounded(&mut word, byte);
                    }
                    return Ok(Token::Word(String::from_utf8_lossy(&word).to_lowercase()));
                }
                _ => return Ok(Token::Mark(first)),
            }
        }
    }

    fn quoted(&mut self, quote: u8, has_escapes: bool) -> Result<Vec<u8>, ReadError> {
        let mut text = Vec::new();
        loop {
            let byte = match self.scanner.take()? {
                byte if byte == quote && self.scanner.take_if(|next| next == quote)?.is_none() => return Ok(text),
                b'\\' if has_escapes => {
                    let escaped = self.scanner.take()?;
                    self.unescape(escaped)
                }
                byte => byte,
            };
            push_bounded(&mut text, byte);
        }
    }
}

/// Evaluates the SQL functions that SQLite and Adminer use for line breaks and bytes. Any other function
/// yields its last argument.
fn evaluate(function: &[u8], mut arguments: Vec<Vec<u8>>) -> Vec<u8> {
    let texts: Vec<_> = arguments.iter().map(|argument| String::from_utf8_lossy(argument)).collect();
    match (function, &texts[..]) {
        (b"replace", [text, old, new]) if new.len() <= old.len() => text.replace(&**old, new).into_bytes(),
        (b"char", [code]) => Vec::from_iter(code.parse::<u8>()),
        (b"unhex", [digits]) => hex::decode(&**digits).unwrap_or_default(),
        // `unistr` has the same escapes as JSON.
        (b"unistr", [text]) => serde_json::from_str(&format!("\"{}\"", text.replace('"', "\\\"")))
            .unwrap_or_else(|_| text.to_string())
            .into_bytes(),
        _ => arguments.pop().unwrap_or_default(),
    }
}
