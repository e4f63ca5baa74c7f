//! Finds the links in a dump of MySQL or MariaDB while it is read. It understands `CREATE TABLE` and `INSERT`, as
//! mysqldump, phpMyAdmin and Adminer write them, and skips all other statements. Nothing is executed.

use std::collections::HashMap;
use std::sync::Arc;

use super::database::{COLUMNS, Kind, MAX_TABLES, OtherTables};
use super::header::Header;
use super::settings::Settings;
use super::text::{Input, Scanner, first_line, push_bounded};
use crate::refusal::{MAX_ROW, ReadError};

/// How dumps begin, in lower case.
const BEGINNINGS: [&str; 11] = [
    "/*",
    "create table ",
    "create database ",
    "drop table ",
    "drop database ",
    "insert into ",
    "insert ignore ",
    "replace into ",
    "lock tables ",
    "start transaction",
    "use `",
];
/// The columns of YOURLS' table, for a dump that has only its rows.
const YOURLS: [&str; 6] = ["keyword", "url", "title", "timestamp", "ip", "clicks"];
/// Words that begin a part of `CREATE TABLE` that is no column.
const CONSTRAINTS: [&str; 8] = ["primary", "key", "unique", "index", "constraint", "foreign", "fulltext", "check"];
/// How many columns a table can have.
const MAX_COLUMNS: usize = 1000;
/// The longest name of a table or column, in bytes.
const MAX_NAME: usize = 256;

#[derive(Debug, PartialEq, Eq)]
enum Token {
    /// A keyword, a number or a name without quotes, in lower case.
    Word(String),
    /// A string, or a name in quotes.
    Quoted(Vec<u8>),
    Mark(u8),
    End,
}

/// A row of a table of links.
pub(super) struct Values {
    pub(super) header: Arc<Header>,
    pub(super) cells: Vec<Vec<u8>>,
    pub(super) size: usize,
}

/// A dump that is being read.
pub(super) struct Dump {
    pub(super) scanner: Scanner,
    settings: Settings,
    /// The columns of each table.
    tables: HashMap<String, Vec<String>>,
    /// The columns of the latest `INSERT`, and whether its table has links.
    last: Option<(Arc<Header>, bool)>,
    /// Whether the rows of that statement come next.
    in_values: bool,
    has_links: bool,
    pub(super) others: OtherTables,
    /// How many links were found.
    pub(super) count: u64,
}

/// Whether an input with this beginning is a dump. A warning of mysqldump can stand above its statements.
pub(super) fn is_dump(head: &[u8]) -> bool {
    let line = first_line(head).0.to_ascii_lowercase();
    let is_statement = |line: &[u8]| line.starts_with(b"CREATE TABLE `") || line.starts_with(b"INSERT INTO `");
    BEGINNINGS.iter().any(|start| line.starts_with(start.as_bytes()))
        || (line.starts_with(b"set ") || line.starts_with(b"pragma ")) && line.ends_with(b";")
        || !line.contains(&b',') && head.split(|byte| *byte == b'\n').any(is_statement)
}

impl Token {
    fn is(&self, word: &str) -> bool {
        matches!(self, Self::Word(own) if own == word)
    }

    fn into_name(self) -> Option<String> {
        match self {
            Self::Word(name) if name.len() <= MAX_NAME => Some(name),
            Self::Quoted(name) if name.len() <= MAX_NAME => Some(String::from_utf8_lossy(&name).to_lowercase()),
            _ => None,
        }
    }
}

impl Dump {
    pub(super) fn new(input: Input, settings: &Settings) -> Result<Self, ReadError> {
        Ok(Self {
            scanner: Scanner::new(input)?,
            settings: settings.clone(),
            tables: HashMap::new(),
            last: None,
            in_values: false,
            has_links: false,
            others: OtherTables::default(),
            count: 0,
        })
    }

    /// The next link.
    pub(super) fn next(&mut self) -> Result<Option<Values>, ReadError> {
        loop {
            match (self.token()?, self.last.as_ref().filter(|_| self.in_values)) {
                (Token::Mark(b'('), Some((header, _))) => {
                    let header = Arc::clone(header);
                    self.count += 1;
                    return self.values().map(|(cells, size)| Some(Values { header, cells, size }));
                }
                (Token::Mark(b','), Some(_)) => {}
                (Token::End, Some(_)) => return Err(self.scanner.cut_short()),
                (Token::End, None) if self.has_links => return Ok(None),
                (Token::End, None) => {
                    let cause = "the SQL has no INSERT into a table of links, such as `yourls_url`; dump that table \
                                 with mysqldump, or export it as CSV";
                    return Err(ReadError::unreadable(cause.to_owned()));
                }
                (token, None) if token.is("create") => self.create()?,
                (token, None) if token.is("insert") || token.is("replace") => self.insert()?,
                (token, _) => self.skip_statement(token)?,
            }
        }
    }

    fn skip_statement(&mut self, mut token: Token) -> Result<(), ReadError> {
        self.in_values = false;
        while !matches!(token, Token::Mark(b';') | Token::End) {
            token = self.token()?;
        }
        Ok(())
    }

    /// The last name before `(`, `VALUES` or the end of the statement, and that token.
    fn table_name(&mut self) -> Result<(String, Token), ReadError> {
        let mut name = String::new();
        loop {
            match self.token()? {
                token @ (Token::Mark(b'(' | b';') | Token::End) => return Ok((name, token)),
                token if token.is("values") => return Ok((name, token)),
                token => name = token.into_name().unwrap_or_default(),
            }
        }
    }

    /// The first word of each part of a list in parentheses.
    fn column_names(&mut self) -> Result<Vec<String>, ReadError> {
        let (mut names, mut depth, mut is_first) = (Vec::new(), 1_u64, true);
        while depth > 0 {
            let token = self.token()?;
            let was_first = std::mem::replace(&mut is_first, depth == 1 && token == Token::Mark(b','));
            match token {
                Token::Mark(b'(') => depth += 1,
                Token::Mark(b')') => depth -= 1,
                Token::End => return Err(self.scanner.cut_short()),
                token if was_first && names.len() < MAX_COLUMNS && !CONSTRAINTS.iter().any(|word| token.is(word)) => {
                    names.extend(token.into_name());
                }
                _ => {}
            }
        }
        Ok(names)
    }

    fn create(&mut self) -> Result<(), ReadError> {
        let token = self.token()?;
        if !token.is("table") {
            return self.skip_statement(token);
        }
        let (name, token) = self.table_name()?;
        if token == Token::Mark(b'(') {
            let columns = self.column_names()?;
            self.others.announce(&name, |column| columns.iter().any(|own| own == column));
            if self.tables.len() < MAX_TABLES {
                self.tables.insert(name, columns);
            }
        }
        self.skip_statement(token)
    }

    fn insert(&mut self) -> Result<(), ReadError> {
        let (name, mut token) = self.table_name()?;
        let columns = if token == Token::Mark(b'(') {
            let columns = self.column_names()?;
            token = self.token()?;
            columns
        } else {
            let yourls = || YOURLS.iter().filter(|_| name.ends_with("url")).map(ToString::to_string).collect();
            self.tables.get(&name).cloned().unwrap_or_else(yourls)
        };
        let kind = self.others.announce(&name, |column| columns.iter().any(|own| own == column));
        if let Some(kind) = kind.filter(|_| token.is("values")) {
            return self.related_rows(kind, &columns);
        }
        if self.last.as_ref().is_none_or(|(last, _)| last.names != columns) {
            self.last =
                Some((Header::new(&columns, &self.settings.columns), self.settings.is_table_of_links(&columns)));
        }
        self.in_values = token.is("values") && self.last.as_ref().is_some_and(|(_, has_links)| *has_links);
        self.has_links |= self.in_values;
        if self.in_values {
            return Ok(());
        }
        self.others.skip(&name);
        self.skip_statement(token)
    }

    /// Reads the rest of an `INSERT` into a table that tells something about the links.
    fn related_rows(&mut self, kind: Kind, columns: &[String]) -> Result<(), ReadError> {
        let places = COLUMNS.map(|name| columns.iter().position(|column| column == name));
        loop {
            match self.token()? {
                Token::Mark(b'(') => {
                    let (cells, _) = self.values()?;
                    self.others.add(kind, places.map(|at| String::from_utf8(cells.get(at?)?.clone()).ok()));
                }
                Token::Mark(b',') => {}
                Token::End => return Err(self.scanner.cut_short()),
                token => return self.skip_statement(token),
            }
        }
    }

    /// Reads a row after its opening parenthesis. Returns its cells and their size.
    fn values(&mut self) -> Result<(Vec<Vec<u8>>, usize), ReadError> {
        let (mut cells, mut cell, mut size, mut depth) = (Vec::new(), Vec::new(), 0, 1_u64);
        while depth > 0 {
            let token = self.token()?;
            depth = depth + u64::from(token == Token::Mark(b'(')) - u64::from(token == Token::Mark(b')'));
            match token {
                Token::End => return Err(self.scanner.cut_short()),
                Token::Mark(mark) if depth == 0 || depth == 1 && mark == b',' => {
                    size += cell.len() + 1;
                    cells.extend(Some(std::mem::take(&mut cell)).filter(|_| size <= MAX_ROW));
                }
                // A word such as `_binary` can stand before a string.
                Token::Quoted(text) => cell = text,
                Token::Word(word) if word != "null" => {
                    let bytes = word.strip_prefix("0x").and_then(|digits| hex::decode(digits).ok());
                    cell = bytes.unwrap_or_else(|| word.into_bytes());
                }
                _ => {}
            }
        }
        Ok((cells, size))
    }

    fn token(&mut self) -> Result<Token, ReadError> {
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"_.$".contains(&byte) || !byte.is_ascii();
        loop {
            self.scanner.skip_while(|byte| byte.is_ascii_whitespace())?;
            let Some(first) = self.scanner.take_if(|_| true)? else { return Ok(Token::End) };
            match (first, self.scanner.peek()?) {
                (b'#', _) | (b'-', Some(b'-')) => self.scanner.skip_while(|byte| byte != b'\n' && byte != b'\r')?,
                (b'/', Some(b'*')) => {
                    self.scanner.take()?;
                    while self.scanner.take()? != b'*' || self.scanner.take_if(|byte| byte == b'/')?.is_none() {}
                }
                (b'\'' | b'"' | b'`', _) => return self.quoted(first).map(Token::Quoted),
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

    fn quoted(&mut self, quote: u8) -> Result<Vec<u8>, ReadError> {
        let mut text = Vec::new();
        loop {
            let byte = match self.scanner.take()? {
                byte if byte == quote && self.scanner.take_if(|next| next == quote)?.is_none() => return Ok(text),
                b'\\' if quote != b'`' => match self.scanner.take()? {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'0' => 0,
                    b'b' => 8,
                    b'Z' => 26,
                    other => other,
                },
                byte => byte,
            };
            push_bounded(&mut text, byte);
        }
    }
}
