//! The bodies that are XML: those of requests, whose sizes are bounded by `BodyKind::bytes_max`, and the replies that
//! a client reads.

mod access;
mod complete;
mod configuration;
mod cors;
mod delete;
mod encryption;
mod lifecycle;
mod lock;
mod notification;
#[cfg(test)]
mod notification_tests;
mod replication;
mod reply;
#[cfg(test)]
mod stray_content_tests;
mod tagging;
mod website;

pub use access::{access_control_policy, ownership_controls, public_access_block};
pub use complete::{CompletedPart, check_part_order, complete_multipart_upload};
pub use configuration::{create_bucket_configuration, location_constraint, versioning_configuration};
pub use cors::cors_configuration;
pub use delete::{DeleteEntry, DeleteRequest, DeleteTarget, Verbosity, delete_objects};
pub use encryption::bucket_encryption;
pub use lifecycle::{lifecycle_rules, lifecycle_rules_in};
pub use lock::{legal_hold, object_lock_configuration, retention};
pub use notification::notification_configuration;
pub use replication::replication_configuration;
pub use reply::{
    Listed, ListedUpload, ObjectPage, UploadPage, VersionPage, delete_failures, error_code, objects,
    upload_id, uploads, versions,
};
pub use tagging::{tag_resource, tagging};
pub use website::website_configuration;
