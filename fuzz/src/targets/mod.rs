//! One module per target.

pub mod bodies;
pub mod form_policies;
pub mod forms;
pub mod identifiers;
pub mod index_commands;
pub mod index_records;
pub mod policies;
pub mod requests;
pub mod session_tokens;
pub mod shards;
pub mod storage_segments;
pub mod wal_segments;
pub mod web_tokens;
pub mod xml_replies;
pub mod xml_requests;
