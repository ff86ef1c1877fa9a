//! The target `mirror_messages` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer mirror_messages`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::mirror_messages::run(data));
