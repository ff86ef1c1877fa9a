//! The target `backup_names` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer backup_names`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::backup_names::run(data));
