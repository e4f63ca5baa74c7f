//! The answer to [`super::path::EXPORT`]: a line of JSON with the notes, followed by the export's record.

use bytes::Bytes;

use crate::codec::{CodecError, decode_record, encode_record};
use crate::ports::coordination::GroupExport;

pub(crate) fn encode(export: &GroupExport) -> Bytes {
    let mut answer = serde_json::to_vec(&export.notes).expect("a value in memory always has a JSON form");
    answer.push(b'\n');
    answer.extend(encode_record(export));
    answer.into()
}

pub(crate) fn decode(answer: &[u8]) -> Result<GroupExport, CodecError> {
    let line = answer.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
    let notes = serde_json::from_slice(line).map_err(|_| CodecError::Malformed)?;
    let mut export: GroupExport = decode_record(&answer[line.len()..])?;
    export.notes = notes;
    Ok(export)
}
