//! What tonic makes of the files in `proto`. `cargo xtask docs` writes it anew, and a test compares.
#![allow(missing_docs, unreachable_pub, clippy::all, clippy::pedantic, clippy::restriction)]

pub(super) mod control {
    include!("generated/esker.control.v1.rs");
}

pub(super) mod storage {
    include!("generated/esker.storage.v1.rs");
}

pub(super) mod metadata {
    include!("generated/esker.metadata.v1.rs");
}

pub(super) mod pipeline {
    include!("generated/esker.pipeline.v1.rs");
}
