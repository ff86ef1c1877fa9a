//! The target `backup_rows` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer backup_rows`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::backup_rows::run(data));
