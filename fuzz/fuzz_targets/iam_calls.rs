//! The target `iam_calls` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer iam_calls`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::iam_calls::run(data));
