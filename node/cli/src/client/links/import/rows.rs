//! Reads rows on a thread while links are created, and groups them into requests.

use std::io;

use stint_import::{Layout, ReadError, Reader, Row};
use tokio::sync::{mpsc, oneshot};

/// A request is full once it reaches this many bytes. By default, nginx accepts 1 MiB.
const MAX_REQUEST: usize = 512 << 10;
/// How many rows are read ahead: enough for the largest request.
const AHEAD: usize = 4096;

/// The rows that are left to import.
pub(super) struct Rows {
    next: mpsc::Receiver<Result<Row, ReadError>>,
    layout: oneshot::Receiver<Layout>,
}

impl Rows {
    /// Reads the rows that end after `offset`. The thread ends with the input, or when nobody wants its rows.
    pub(super) fn read(mut reader: Reader, offset: u64) -> io::Result<Self> {
        let ((rows, next), (last, layout)) = (mpsc::channel(AHEAD), oneshot::channel());
        std::thread::Builder::new().name("import-rows".to_owned()).spawn(move || {
            for row in reader.by_ref().filter(|row| !row.as_ref().is_ok_and(|row| row.end <= offset)) {
                if rows.blocking_send(row).is_err() {
                    return;
                }
            }
            let _ = last.send(reader.layout());
            drop(rows);
        })?;
        Ok(Self { next, layout })
    }

    /// The next batch of at most `jobs` rows; empty at the end of the input. With `waits`, it waits for a full batch,
    /// otherwise only for the first row.
    pub(super) async fn next_request(&mut self, jobs: usize, waits: bool) -> Result<Vec<Row>, ReadError> {
        let (mut request, mut size) = (Vec::new(), 0);
        while request.len() < jobs && size < MAX_REQUEST {
            let next = if waits || request.is_empty() { self.next.recv().await } else { self.next.try_recv().ok() };
            let Some(row) = next.transpose()? else { break };
            size += row.size;
            request.push(row);
        }
        Ok(request)
    }

    /// The detected format and columns, once the input was read to its end.
    pub(super) fn last_layout(&mut self) -> Option<Layout> {
        self.layout.try_recv().ok()
    }
}

#[cfg(test)]
mod tests {
    use stint_import::Options;

    use super::*;

    fn five_rows() -> Reader {
        Reader::open(io::Cursor::new("http://a/\n".repeat(5)), &Options::default()).unwrap()
    }

    async fn next_lines(rows: &mut Rows, waits: bool) -> Vec<u64> {
        rows.next_request(3, waits).await.unwrap().iter().map(|row| row.line).collect()
    }

    #[tokio::test]
    async fn the_first_lines_of_a_slow_stream_do_not_wait_for_later_ones() {
        let (sender, next) = mpsc::channel(5);
        five_rows().for_each(|row| sender.try_send(row).unwrap());
        let mut rows = Rows { next, layout: oneshot::channel().1 };
        assert_eq!(next_lines(&mut rows, false).await, [1, 2, 3]);
        assert_eq!(next_lines(&mut rows, false).await, [4, 5]);
    }

    #[tokio::test]
    async fn a_resumed_import_sends_the_same_rows_together_however_slowly_they_are_read() {
        let mut rows = Rows::read(five_rows(), 10).unwrap();
        for expected in [&[2, 3, 4][..], &[5], &[]] {
            assert_eq!(next_lines(&mut rows, true).await, expected);
        }
        assert!(rows.last_layout().is_some());
    }
}
