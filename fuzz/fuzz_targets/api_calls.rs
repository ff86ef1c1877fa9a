//! The target `api_calls` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer api_calls`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::api_calls::run(data));
