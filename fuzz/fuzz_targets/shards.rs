//! The target `shards` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer shards`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::shards::run(data));
