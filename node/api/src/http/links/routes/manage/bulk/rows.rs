//! Splits the body of a bulk request into rows as it arrives: a JSON array, or one JSON value on each line (NDJSON).
//!
//! Only the current row is in memory. It isn't parsed here: the caller does that.

/// How rows are separated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// `[{…}, {…}]`
    Array,
    /// `{…}\n{…}\n`
    Lines,
}

/// Why no more rows can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum RowError {
    #[error("a row is larger than {0} bytes; it and those after it were not read")]
    TooLarge(usize),
    #[error(
        "the body is not a JSON array of objects, such as [{{\"url\": \"https://example.com/\"}}]; no further rows were read"
    )]
    NotAnArray,
    #[error("the body ended before it was complete")]
    CutShort,
}

/// Splits a body into rows.
#[derive(Debug)]
pub(super) struct Rows {
    shape: Shape,
    largest: usize,
    row: Vec<u8>,
    place: Place,
}

/// Where in the body the next byte is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    /// Before the array's bracket.
    Start,
    /// Between rows. `must` is true after a comma, where another row must follow.
    Between { must: bool },
    /// In a row, `depth` brackets deep.
    Inside { depth: u32, text: Text },
    /// After a row of an array.
    After,
    /// After the array's end.
    End,
}

/// Whether the next byte is in a string, where brackets don't count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Text {
    No,
    Yes,
    Escaped,
}

impl Rows {
    /// Rows of this shape, each of at most `largest` bytes.
    pub(super) const fn new(shape: Shape, largest: usize) -> Self {
        let place = match shape {
            Shape::Array => Place::Start,
            Shape::Lines => Place::Between { must: false },
        };
        Self { shape, largest, row: Vec::new(), place }
    }

    /// Reads a piece of the body, and passes each complete row to `whole`.
    pub(super) fn push(&mut self, mut bytes: &[u8], mut whole: impl FnMut(Vec<u8>)) -> Result<(), RowError> {
        while let Some((&byte, rest)) = self.keep_plain(bytes)?.split_first() {
            bytes = rest;
            if match self.shape {
                Shape::Lines => self.end_line(),
                Shape::Array => self.step_in_array(byte)?,
            } {
                whole(std::mem::take(&mut self.row));
            }
        }
        Ok(())
    }

    /// Ends the body. Returns the last line if it has no line break.
    pub(super) fn finish(self) -> Result<Option<Vec<u8>>, RowError> {
        match (self.shape, self.place) {
            (Shape::Lines, _) => Ok(Some(self.row).filter(|row| !is_blank(row))),
            (Shape::Array, Place::End) => Ok(None),
            (Shape::Array, Place::Start) => Err(RowError::NotAnArray),
            (Shape::Array, _) => Err(RowError::CutShort),
        }
    }

    /// Returns true unless the line is blank.
    fn end_line(&mut self) -> bool {
        if is_blank(&self.row) {
            self.row.clear();
        }
        !self.row.is_empty()
    }

    /// Reads one byte. Returns true if it ends a row.
    fn step_in_array(&mut self, byte: u8) -> Result<bool, RowError> {
        if let Place::Inside { depth, text } = self.place {
            self.keep(&[byte])?;
            let (depth, text) = inside(byte, depth, text);
            self.place = if depth == 0 { Place::After } else { Place::Inside { depth, text } };
            return Ok(depth == 0);
        }
        if byte.is_ascii_whitespace() {
            return Ok(false);
        }
        self.place = match (self.place, byte) {
            (Place::Start, b'[') => Place::Between { must: false },
            (Place::Between { .. }, b'{') => {
                self.keep(&[byte])?;
                Place::Inside { depth: 1, text: Text::No }
            }
            (Place::After, b',') => Place::Between { must: true },
            (Place::After | Place::Between { must: false }, b']') => Place::End,
            _ => return Err(RowError::NotAnArray),
        };
        Ok(false)
    }

    /// Keeps the leading bytes that can't end a line or a string, all at once. Returns the rest.
    fn keep_plain<'a>(&mut self, bytes: &'a [u8]) -> Result<&'a [u8], RowError> {
        let end = match (self.shape, self.place) {
            (Shape::Lines, _) => bytes.iter().position(|byte| *byte == b'\n'),
            (_, Place::Inside { text: Text::Yes, .. }) => bytes.iter().position(|byte| matches!(byte, b'"' | b'\\')),
            _ => return Ok(bytes),
        };
        let (plain, rest) = bytes.split_at(end.unwrap_or(bytes.len()));
        self.keep(plain).map(|()| rest)
    }

    fn keep(&mut self, bytes: &[u8]) -> Result<(), RowError> {
        if self.row.len() + bytes.len() > self.largest {
            return Err(RowError::TooLarge(self.largest));
        }
        self.row.extend_from_slice(bytes);
        Ok(())
    }
}

/// The depth of brackets after `byte`, and whether a string is open.
const fn inside(byte: u8, depth: u32, text: Text) -> (u32, Text) {
    match (text, byte) {
        (Text::Escaped, _) | (Text::No, b'"') => (depth, Text::Yes),
        (Text::Yes, b'\\') => (depth, Text::Escaped),
        (Text::Yes, b'"') => (depth, Text::No),
        (Text::No, b'{' | b'[') => (depth + 1, Text::No),
        (Text::No, b'}' | b']') => (depth - 1, Text::No),
        (text, _) => (depth, text),
    }
}

fn is_blank(row: &[u8]) -> bool {
    row.iter().all(u8::is_ascii_whitespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(shape: Shape, body: &str, pieces: usize) -> Result<Vec<String>, RowError> {
        let mut found = Vec::new();
        let mut rows = Rows::new(shape, 100);
        for piece in body.as_bytes().chunks(pieces) {
            rows.push(piece, |row| found.push(String::from_utf8(row).unwrap()))?;
        }
        found.extend(rows.finish()?.map(|row| String::from_utf8(row).unwrap()));
        Ok(found)
    }

    #[test]
    fn rows_are_the_same_however_the_body_is_split() {
        let array = r#" [ {"a":"}]\"{"} , {"b":[{"c":1}]},{}] "#;
        let lines = "{\"a\":1}\n\r\n \n{\"b\":2}\r\n{\"c\":3}";
        for pieces in 1..=array.len() {
            let expected = [r#"{"a":"}]\"{"}"#, r#"{"b":[{"c":1}]}"#, "{}"];
            assert_eq!(rows(Shape::Array, array, pieces).unwrap(), expected);
            assert_eq!(rows(Shape::Lines, lines, pieces).unwrap(), ["{\"a\":1}", "{\"b\":2}\r", "{\"c\":3}"]);
        }
        assert_eq!(rows(Shape::Array, "[]", 1).unwrap(), [""; 0]);
        assert_eq!(rows(Shape::Lines, "\n\n", 1).unwrap(), [""; 0]);
    }

    #[test]
    fn a_body_that_is_no_array_of_objects_is_refused() {
        for body in ["", " ", "{}", "[1]", "[{},]", "[,{}]", "[{}{}]", "[{}]]", "[{}] x", "x"] {
            assert_eq!(rows(Shape::Array, body, 1), Err(RowError::NotAnArray), "{body}");
        }
        for body in ["[", "[{", "[{}", "[{},", "[{\"a"] {
            assert_eq!(rows(Shape::Array, body, 1), Err(RowError::CutShort), "{body}");
        }
    }

    #[test]
    fn a_row_over_the_limit_is_refused_before_it_is_complete() {
        let long = "x".repeat(101);
        assert_eq!(rows(Shape::Lines, &long, 7), Err(RowError::TooLarge(100)));
        assert_eq!(rows(Shape::Array, &format!("[{{{long}"), 7), Err(RowError::TooLarge(100)));
        assert_eq!(rows(Shape::Lines, &"x".repeat(100), 7).unwrap().len(), 1);
    }
}
