//! The target `console_settings` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer console_settings`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::console_settings::run(data));
