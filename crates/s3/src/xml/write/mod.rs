//! The reply documents as text. Every document is a `to_xml` of a result in `xml::results`, or a function here.

mod access;
mod attributes;
mod buckets;
mod common;
mod cors;
mod delete;
mod encryption;
mod entry_details;
mod error;
mod lifecycle;
mod lists;
mod lock;
mod multipart;
mod notification;
mod replication;
mod versions;
mod website;

pub use access::{ShownGrantee, access_control_list, ownership_controls};
pub use buckets::{empty_annotations, resource_tags, tagging};
pub use error::{control_error_document, error_document};
pub use lock::{legal_hold, legal_hold_name, mode_name, object_lock_configuration, retention};

/// The `Content-Type` of every document.
pub const CONTENT_TYPE: &str = "application/xml";
/// What every document begins with. A reply that has to wait may send this first, then white space as often as
/// it likes, then [`after_declaration`] of its document (s3-rules 18).
pub const DECLARATION: &str = crate::xml::writer::DECLARATION;

/// A document without its [`DECLARATION`].
pub fn after_declaration(document: &str) -> &str {
    document.strip_prefix(DECLARATION).unwrap_or(document)
}

#[cfg(test)]
mod list_tests;
#[cfg(test)]
mod multipart_tests;
#[cfg(test)]
mod round_trip_tests;
#[cfg(test)]
mod tests;
