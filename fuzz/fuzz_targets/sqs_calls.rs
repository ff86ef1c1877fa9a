//! The target `sqs_calls` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer sqs_calls`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::sqs_calls::run(data));
