//! The target `short_texts` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer short_texts`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::short_texts::run(data));
