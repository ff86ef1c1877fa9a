//! The target `bucket_settings` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer bucket_settings`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::bucket_settings::run(data));
