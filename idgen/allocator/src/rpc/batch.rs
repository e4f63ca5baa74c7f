//! The bodies of [`super::path::TAKE`]: a list of commands that take IDs or return blocks, and the list of their replies.

use bytes::Bytes;
use serde_bytes::ByteBuf;
use stint_idgen::allocator::{Command, DecodeError, Reply};

use crate::codec::{CodecError, decode_record, encode_record};

/// The most commands in a batch. With the longest names, they still fit into [`super::MAX_REQUEST`].
pub(crate) const MAX_LEN: usize = 128;

/// Why a body can't be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BatchError {
    #[error(transparent)]
    List(#[from] CodecError),
    #[error(transparent)]
    Item(#[from] DecodeError),
    #[error("a batch has 1 to {MAX_LEN} commands that take or return IDs, and one reply to each")]
    Contents,
}

/// Whether a command may be in a batch. Others need more than a commit, such as a line in the audit log.
pub(crate) const fn admits(command: &Command) -> bool {
    matches!(
        command,
        Command::Take { .. } | Command::TakeCompact { .. } | Command::TakeInPeriod { .. } | Command::Return { .. }
    )
}

pub(crate) fn encode<T>(items: &[T], encode_item: fn(&T) -> Vec<u8>) -> Bytes {
    encode_record(&items.iter().map(|item| ByteBuf::from(encode_item(item))).collect::<Vec<_>>()).into()
}

pub(crate) fn decode_commands(body: &[u8]) -> Result<Vec<Command>, BatchError> {
    let commands = decode(body, Command::decode)?;
    let is_valid = (1..=MAX_LEN).contains(&commands.len()) && commands.iter().all(admits);
    if is_valid { Ok(commands) } else { Err(BatchError::Contents) }
}

/// Reads the replies to `count` commands.
pub(crate) fn decode_replies(body: &[u8], count: usize) -> Result<Vec<Reply>, BatchError> {
    Some(decode(body, Reply::decode)?).filter(|replies| replies.len() == count).ok_or(BatchError::Contents)
}

fn decode<T>(body: &[u8], decode_item: fn(&[u8]) -> Result<T, DecodeError>) -> Result<Vec<T>, BatchError> {
    decode_record::<Vec<ByteBuf>>(body)?.iter().map(|item| Ok(decode_item(item)?)).collect()
}

#[cfg(test)]
mod tests {
    use stint_idgen::allocator::Period;

    use super::*;

    #[test]
    fn the_largest_batch_fits_into_a_call_and_has_no_administrative_command() {
        let period = Period { begins_ms: u64::MAX, ends_ms: u64::MAX, number: u32::MAX };
        let longest = Command::TakeInPeriod { namespace: "a".repeat(64).parse().unwrap(), count: u64::MAX, period };
        let body = encode(&vec![longest; MAX_LEN], Command::encode);
        assert!(body.len() <= crate::rpc::MAX_REQUEST && decode_commands(&body).is_ok());
        assert!(decode_commands(&encode(&[Command::Repair], Command::encode)).is_err());
    }
}
