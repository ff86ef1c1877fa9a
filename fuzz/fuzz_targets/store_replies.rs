//! The target `store_replies` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer store_replies`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::store_replies::run(data));
