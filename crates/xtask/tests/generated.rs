//! The code in `generated` folders is what tonic makes of `proto/`. It is kept in the repository, so that nobody who builds
//! Esker compiles the compiler of `.proto` files first.
#![allow(clippy::disallowed_methods, reason = "compares files of the repository")]

use std::path::{Path, PathBuf};
use tonic_prost_build::Builder;

/// Tells this test to write instead of to compare; `cargo xtask docs` does.
const WRITE: &str = "ESKER_WRITE_DOCS";

fn at(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

/// Compiles files of `proto/` and compares the result with what a folder of the repository has.
fn check(files: &[&str], folder: &str, configure: impl FnOnce(Builder) -> Builder) {
    let made = tempfile::tempdir().expect("a temporary folder");
    let descriptors = protox::compile(files, [at("proto")]).expect("the files are well-formed");
    let builder = configure(tonic_prost_build::configure().bytes(".").out_dir(made.path()));
    builder.compile_fds(descriptors).expect("they compile");
    for entry in std::fs::read_dir(made.path()).expect("a folder").map(|entry| entry.expect("an entry")) {
        let (new, kept) = (entry.path(), at(folder).join(entry.file_name()));
        if std::env::var_os(WRITE).is_some() {
            std::fs::create_dir_all(at(folder)).expect("the repository is writable");
            std::fs::copy(&new, &kept).expect("the repository is writable");
        }
        let text = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
        assert!(text(&new) == text(&kept), "{} is not of today: run `cargo xtask docs`", kept.display());
    }
}

#[test]
fn generated_code_is_what_the_proto_files_say() {
    let roles = ["control.proto", "failure.proto", "metadata.proto", "pipeline.proto", "storage.proto"];
    check(&roles, "crates/rpc/src/grpc/generated", |builder| builder);
    // What Raft's messages share with the calls of nodes without replicas is in `esker_rpc`.
    check(&["raft.proto"], "crates/metadata/src/generated", |builder| {
        builder.extern_path(".esker.metadata.v1.Failure", "::esker_rpc::grpc::Failure")
    });
}
