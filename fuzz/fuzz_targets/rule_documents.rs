//! The target `rule_documents` for cargo-fuzz: `cargo fuzz run --dev -s none --features libfuzzer rule_documents`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| esker_fuzz::targets::rule_documents::run(data));
