//! The target `console_forms` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer console_forms`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::console_forms::run(data));
