//! The JSON that nodes send to `esker admin`.
#![expect(missing_docs, reason = "fields that their names explain have no comment")]

pub mod erasure;
pub mod findings;
pub mod groups;
pub mod key_leases;
pub mod kinds;
pub mod outlook;
pub mod root_keys;
pub mod status;
pub mod upgrade;

/// The reply to `esker admin node add`.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub struct AddedNode {
    /// Its id, in hexadecimal.
    pub node: String,
}
