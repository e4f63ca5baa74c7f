//! Checks a damaged file on a copy. redb repairs a file in place, and has already changed it when it finds that the
//! repair is impossible. Thanks to the copy, the damaged original stays unchanged, so that its data can still be
//! rescued.

use std::io;

use redb::backends::InMemoryBackend;
use redb::{Builder, Database, StorageBackend};

/// Opens a copy of a file in memory. The longest log needs some tens of megabytes.
pub(super) fn open_copy(bytes: &[u8], builder: &Builder) -> Result<Database, redb::Error> {
    if bytes.is_empty() {
        // redb would create a new database in an empty file.
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
    }
    let copy = InMemoryBackend::new();
    copy.set_len(bytes.len() as u64)?;
    copy.write(0, bytes)?;
    match builder.create_with_backend(copy).map_err(redb::Error::from) {
        // Reading from memory can't fail, so redb tried to read beyond the end of the file.
        Err(redb::Error::Io(error)) => Err(io::Error::new(io::ErrorKind::InvalidData, error).into()),
        opened => opened,
    }
}
