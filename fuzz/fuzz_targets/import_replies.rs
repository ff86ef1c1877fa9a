//! The target `import_replies` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer import_replies`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::import_replies::run(data));
