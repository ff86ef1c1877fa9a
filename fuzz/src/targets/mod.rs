//! One module per target.

pub mod backup_rows;
pub mod batch_jobs;
pub mod bodies;
pub mod bucket_settings;
pub mod form_policies;
pub mod forms;
pub mod iam_calls;
pub mod identifiers;
pub mod index_commands;
pub mod index_records;
pub mod mirror_messages;
pub mod policies;
pub mod requests;
pub mod session_tokens;
pub mod shards;
pub mod short_texts;
pub mod sqs_calls;
pub mod storage_segments;
pub mod store_replies;
pub mod wal_segments;
pub mod web_tokens;
pub mod websites;
pub mod xml_replies;
pub mod xml_requests;
