//! Finds the links in a dump of MySQL, Postgres or SQLite while it is read. It understands `CREATE TABLE`, `INSERT` and
//! `COPY`, and skips all other statements. Nothing is executed.

mod lexer;

use std::collections::HashMap;
use std::sync::Arc;

use self::lexer::{Cells, Lexer, Token};
use super::database::{COLUMNS, MAX_TABLES, OtherTables};
use super::header::Header;
use super::settings::Settings;
use super::text::{Input, Scanner, first_line};
use crate::refusal::ReadError;

/// How dumps begin, in lower case.
const BEGINNINGS: [&str; 15] = [
    "begin transaction;",
    "\\restrict ",
    "\\connect ",
    "copy public.",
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
/// Keywords that begin a constraint or an index in `CREATE TABLE`, instead of a column.
const CONSTRAINTS: [&str; 8] = ["primary", "key", "unique", "index", "constraint", "foreign", "fulltext", "check"];
/// How many columns a table can have.
const MAX_COLUMNS: usize = 1000;

/// A row of a table of links.
pub(super) struct Values {
    pub(super) header: Arc<Header>,
    pub(super) cells: Vec<Vec<u8>>,
    pub(super) size: usize,
}

/// A dump that is being read.
pub(super) struct Dump {
    lexer: Lexer,
    settings: Settings,
    /// The columns of each table.
    tables: HashMap<String, Vec<String>>,
    /// The columns of the latest `INSERT`, and whether its table has links.
    last: Option<(Arc<Header>, bool)>,
    /// The syntax of the statement whose rows are being read. `None` between statements.
    rows: Option<Syntax>,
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

/// Whether backslashes in strings are literal, as in Postgres and SQLite. Judged by the start of the dump.
fn has_standard_strings(head: &[u8]) -> bool {
    let text = String::from_utf8_lossy(head).to_lowercase();
    let mut comments =
        text.trim_start_matches('\u{feff}').lines().take_while(|line| line.trim().is_empty() || line.starts_with("--"));
    let first = first_line(text.as_bytes()).0;
    comments.any(|line| line.contains(" dump") && (line.contains("postgresql") || line.contains("sqlite")))
        || ["pragma ", "begin transaction", "\\", "set statement_timeout", "copy ", "insert into public."]
            .iter()
            .any(|start| first.starts_with(start.as_bytes()))
}

#[derive(Clone, Copy)]
enum Syntax {
    Insert,
    Copy,
}

impl Dump {
    pub(super) const fn offset(&self) -> u64 {
        self.lexer.scanner.offset
    }

    pub(super) fn new(input: Input, head: &[u8], settings: &Settings) -> Result<Self, ReadError> {
        Ok(Self {
            lexer: Lexer { scanner: Scanner::new(input)?, is_mysql: !has_standard_strings(head) },
            settings: settings.clone(),
            tables: HashMap::new(),
            last: None,
            rows: None,
            has_links: false,
            others: OtherTables::default(),
            count: 0,
        })
    }

    pub(super) fn next(&mut self) -> Result<Option<Values>, ReadError> {
        loop {
            if let Some((cells, size)) = self.next_row()?
                && let Some((header, _)) = &self.last
            {
                self.count += 1;
                return Ok(Some(Values { header: Arc::clone(header), cells, size }));
            }
            match self.lexer.token()? {
                Token::End if self.has_links => return Ok(None),
                Token::End => {
                    let cause = "the SQL has no INSERT into a table of links, such as `yourls_url`, and no COPY; dump \
                                 that table, or export it as CSV";
                    return Err(ReadError::unreadable(cause));
                }
                token if token.is("create") => self.create()?,
                token if token.is("insert") || token.is("replace") => self.begin_rows(Syntax::Insert)?,
                token if token.is("copy") => self.begin_rows(Syntax::Copy)?,
                token => self.skip_statement(token)?,
            }
        }
    }

    /// The next row of the current statement.
    fn next_row(&mut self) -> Result<Option<Cells>, ReadError> {
        let row = match self.rows {
            None => None,
            Some(Syntax::Copy) => self.lexer.copied_row()?,
            Some(Syntax::Insert) => loop {
                match self.lexer.token()? {
                    Token::Mark(b'(') => break Some(self.lexer.values()?),
                    Token::Mark(b',') => {}
                    Token::End => return Err(self.lexer.scanner.cut_short()),
                    token => break self.skip_statement(token).map(|()| None)?,
                }
            },
        };
        self.rows.take_if(|_| row.is_none());
        Ok(row)
    }

    fn skip_statement(&mut self, mut token: Token) -> Result<(), ReadError> {
        while !matches!(token, Token::Mark(b';') | Token::End) {
            token = self.lexer.token()?;
        }
        Ok(())
    }

    /// Reads up to `(`, `VALUES` or the end of the statement. Returns the table's name and the token that ended it.
    fn table_name(&mut self) -> Result<(String, Token), ReadError> {
        let mut name = String::new();
        loop {
            match self.lexer.token()? {
                token @ (Token::Mark(b'(' | b';') | Token::End) => return Ok((name, token)),
                token if token.is("values") => return Ok((name, token)),
                token => name = token.into_name().unwrap_or_default().replace("public.", ""),
            }
        }
    }

    /// The first word of each part of a list in parentheses.
    fn column_names(&mut self) -> Result<Vec<String>, ReadError> {
        let (mut names, mut depth, mut is_first) = (Vec::new(), 1_u64, true);
        while depth > 0 {
            let token = self.lexer.token()?;
            let was_first = std::mem::replace(&mut is_first, depth == 1 && token == Token::Mark(b','));
            match token {
                Token::Mark(b'(') => depth += 1,
                Token::Mark(b')') => depth -= 1,
                Token::End => return Err(self.lexer.scanner.cut_short()),
                token if was_first && names.len() < MAX_COLUMNS && !CONSTRAINTS.iter().any(|word| token.is(word)) => {
                    names.extend(token.into_name());
                }
                _ => {}
            }
        }
        Ok(names)
    }

    fn create(&mut self) -> Result<(), ReadError> {
        let token = self.lexer.token()?;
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

    /// Reads an `INSERT` or `COPY` up to its rows. If the table doesn't hold links, this consumes the rows too.
    fn begin_rows(&mut self, syntax: Syntax) -> Result<(), ReadError> {
        let (name, mut token) = self.table_name()?;
        let columns = if token == Token::Mark(b'(') {
            let columns = self.column_names()?;
            token = self.lexer.token()?;
            columns
        } else {
            let yourls = || YOURLS.iter().filter(|_| name.ends_with("url")).map(ToString::to_string).collect();
            self.tables.get(&name).cloned().unwrap_or_else(yourls)
        };
        while ["overriding", "system", "value"].iter().any(|word| token.is(word)) {
            token = self.lexer.token()?;
        }
        match syntax {
            Syntax::Copy => self.skip_statement(token)?,
            Syntax::Insert if token.is("values") => {}
            Syntax::Insert => return self.skip_statement(token),
        }
        self.rows = Some(syntax);
        if let Some(kind) = self.others.announce(&name, |column| columns.iter().any(|own| own == column)) {
            let places = COLUMNS.map(|name| columns.iter().position(|column| column == name));
            while let Some((cells, _)) = self.next_row()? {
                self.others.add(kind, places.map(|at| String::from_utf8(cells.get(at?)?.clone()).ok()));
            }
            return Ok(());
        }
        if self.last.as_ref().is_none_or(|(last, _)| last.names != columns) {
            self.last =
                Some((Header::new(&columns, &self.settings.columns), self.settings.is_table_of_links(&columns)));
        }
        if matches!(self.last, Some((_, true))) {
            self.has_links = true;
            return Ok(());
        }
        self.others.skip(&name);
        match syntax {
            Syntax::Copy => while self.next_row()?.is_some() {},
            Syntax::Insert => {
                self.rows = None;
                self.skip_statement(Token::Mark(b','))?;
            }
        }
        Ok(())
    }
}
