//! The target `backup_files` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer backup_files`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::backup_files::run(data));
