//! Fuzzes the decoders of all messages between allocators, nodes and operators with arbitrary bytes.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| stint_allocator::fuzz::decode_rpc(bytes));
