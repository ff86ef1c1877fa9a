//! The target `batch_jobs` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer batch_jobs`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::batch_jobs::run(data));
