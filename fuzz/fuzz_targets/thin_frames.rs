//! The target `thin_frames` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer thin_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::thin_frames::run(data));
