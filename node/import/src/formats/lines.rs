//! Reads the non-blank lines of an input, with their line numbers and end offsets.

use std::collections::VecDeque;
use std::io::{self, BufRead};

use super::text::{BYTE_ORDER_MARK, Input};
use crate::refusal::MAX_ROW;

/// How many bytes of a line are kept: a few more than `MAX_ROW`, so that callers can tell that it is too long.
const KEPT: usize = MAX_ROW + 8;

/// A line without its line ending, or a row of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// The line number, starting with 1. A row that spans several lines has the number of the first.
    pub(super) number: u64,
    /// The size of the input up to the end of this line, in bytes.
    pub(super) end: u64,
    pub(super) bytes: Vec<u8>,
}

/// Reads lines and skips blank ones.
pub(super) struct LineReader {
    input: Input,
    /// Whether a lone `\r` ends a line. True if the first line of the input ends that way.
    ends_at_return: bool,
    /// Lines that were put back.
    ahead: VecDeque<Line>,
    number: u64,
    offset: u64,
}

impl LineReader {
    /// `head` is the beginning of `input`.
    pub(super) fn new(input: Input, head: &[u8]) -> Self {
        let mut ending = head.iter().skip_while(|byte| !b"\r\n".contains(byte)).skip_while(|byte| **byte == b'\r');
        let ends_at_return = ending.next() != Some(&b'\n') && head.contains(&b'\r');
        Self { input, ends_at_return, ahead: VecDeque::new(), number: 0, offset: 0 }
    }

    /// The next non-blank line.
    pub(super) fn next(&mut self) -> io::Result<Option<Line>> {
        loop {
            let line = self.next_with_spaces()?;
            if line.as_ref().is_none_or(|line| !line.bytes.trim_ascii().is_empty()) {
                return Ok(line);
            }
        }
    }

    /// The next line that has any character. Within a quoted cell, spaces count.
    pub(super) fn next_with_spaces(&mut self) -> io::Result<Option<Line>> {
        if let Some(line) = self.ahead.pop_front() {
            return Ok(Some(line));
        }
        loop {
            let start = self.offset;
            let mut bytes = self.read_line()?;
            if self.offset == start {
                return Ok(None);
            }
            if start == 0 && bytes.starts_with(BYTE_ORDER_MARK) {
                bytes.drain(..BYTE_ORDER_MARK.len());
            }
            self.number += 1;
            if !bytes.is_empty() {
                return Ok(Some(Line { number: self.number, end: self.offset, bytes }));
            }
        }
    }

    fn read_line(&mut self) -> io::Result<Vec<u8>> {
        let (mut bytes, ends_at_return) = (Vec::new(), self.ends_at_return);
        loop {
            let buffer = self.input.fill_buf()?;
            if buffer.is_empty() {
                return Ok(bytes);
            }
            let end = buffer.iter().position(|byte| *byte == b'\n' || ends_at_return && *byte == b'\r');
            let (ending, length) = (end.map(|end| buffer[end]), end.unwrap_or(buffer.len()));
            bytes.extend_from_slice(&buffer[..length.min(KEPT - bytes.len())]);
            self.consume(length + usize::from(ending.is_some()));
            if ending == Some(b'\r') && self.input.fill_buf()?.starts_with(b"\n") {
                self.consume(1);
            }
            if ending.is_some() {
                // Python on Windows can end lines with `\r\r\n`.
                while bytes.len() < KEPT && bytes.pop_if(|last| *last == b'\r').is_some() {}
                return Ok(bytes);
            }
        }
    }

    fn consume(&mut self, length: usize) {
        self.input.consume(length);
        self.offset += length as u64;
    }

    /// Puts lines back, so that they are read next, in the same order.
    pub(super) fn put_back(&mut self, lines: impl DoubleEndedIterator<Item = Line>) {
        lines.rev().for_each(|line| self.ahead.push_front(line));
    }
}
