//! The target `console_cookies` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer console_cookies`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::console_cookies::run(data));
