//! The results file: one JSON object for each line of the input, in the same order.

use std::fs::File;
use std::io::{BufWriter, Seek, SeekFrom, Write};
use std::path::Path;

use anyhow::{Context, ensure};

use crate::client::record::Record;

#[derive(Debug)]
pub(super) struct Results {
    writer: BufWriter<File>,
    length: u64,
    /// Whether it is a regular file. Pipes and devices can't be truncated or synced.
    regular: bool,
}

impl Results {
    /// Opens the file. It must be empty, unless the import is resumed. Then `kept` is the number of bytes to keep, and
    /// the rest is written again.
    pub(super) fn open(path: &Path, kept: Option<u64>) -> anyhow::Result<Self> {
        let (shown, length) = (path.display(), kept.unwrap_or(0));
        let cannot_write = || format!("cannot write {shown}");
        let mut file =
            File::options().write(true).create(true).truncate(false).open(path).with_context(cannot_write)?;
        let metadata = file.metadata().with_context(cannot_write)?;
        let regular = metadata.is_file();
        if regular {
            ensure!(
                kept.is_some() || metadata.len() == 0,
                "{shown} is not empty; choose another file with --results, or move it away"
            );
            ensure!(
                metadata.len() >= length,
                "{shown} lacks earlier results of this import; use the same --results file, or delete the state file"
            );
            file.set_len(length).with_context(cannot_write)?;
            file.seek(SeekFrom::Start(length)).with_context(cannot_write)?;
        }
        Ok(Self { writer: BufWriter::new(file), length, regular })
    }

    pub(super) fn write(&mut self, entry: &Record) -> anyhow::Result<()> {
        let line = format!("{entry}\n");
        self.length += line.len() as u64;
        self.writer.write_all(line.as_bytes()).context("cannot write the results")
    }

    /// Writes all results to disk. Returns the file's length.
    pub(super) fn commit(&mut self) -> anyhow::Result<u64> {
        let sync = |writer: &BufWriter<File>| if self.regular { writer.get_ref().sync_data() } else { Ok(()) };
        self.writer.flush().and_then(|()| sync(&self.writer)).context("cannot write the results")?;
        Ok(self.length)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn entry(line: u64) -> Record {
        Record::from_iter([("line", line.into())])
    }

    #[test]
    fn results_after_the_saved_length_are_written_again() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("results");
        let mut results = Results::open(&path, None).unwrap();
        results.write(&entry(1)).unwrap();
        let noted = results.commit().unwrap();
        results.write(&entry(2)).unwrap();
        results.write(&entry(3)).unwrap();
        assert!(results.commit().unwrap() > noted);
        let mut results = Results::open(&path, Some(noted)).unwrap();
        results.write(&entry(2)).unwrap();
        results.commit().unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "{\"line\":1}\n{\"line\":2}\n");
    }

    #[test]
    fn existing_results_are_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("results");
        fs::write(&path, "{}\n").unwrap();
        let error = Results::open(&path, None).unwrap_err().to_string();
        let expected = "is not empty; choose another file with --results, or move it away";
        assert_eq!(error, format!("{} {expected}", path.display()));
        assert_eq!(fs::read_to_string(&path).unwrap(), "{}\n");
    }

    #[test]
    fn a_resumed_import_is_refused_if_earlier_results_are_missing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("results");
        fs::write(&path, "{}\n").unwrap();
        let error = Results::open(&path, Some(4)).unwrap_err().to_string();
        assert!(error.contains("lacks earlier results of this import"), "{error}");
        assert_eq!(fs::read_to_string(&path).unwrap(), "{}\n");
    }
}
