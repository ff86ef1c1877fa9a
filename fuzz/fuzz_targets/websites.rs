//! The target `websites` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer websites`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::websites::run(data));
