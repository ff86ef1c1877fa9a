//! The JSON that nodes send to `esker admin`.
#![expect(missing_docs, reason = "fields that their names explain have no comment")]

pub mod erasure;
pub mod groups;
pub mod root_keys;
pub mod status;
pub mod upgrade;
