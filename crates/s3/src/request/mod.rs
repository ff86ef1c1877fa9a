//! From a request's head to an [`Operation`]: everything that S3 says in method, target and headers.

mod acl;
mod attributes;
pub mod conditions;
mod control;
mod copy;
pub mod copy_source;
pub mod encryption;
pub(crate) mod feed;
mod form;
pub(crate) mod headers;
pub mod hoisted;
pub mod list;
mod list_inputs;
pub(crate) mod lock;
pub mod minio;
mod multipart;
pub(crate) mod object;
pub mod object_headers;
pub mod operation;
pub mod parse;
pub mod query;
pub mod range;
pub mod snapshots;
mod storage_class;
pub(crate) mod subresource;
pub mod target;
mod undo;
mod unsupported;
pub mod version;
pub mod view;

pub use acl::{AclGrant, AclGrantee, AclHeaders};
pub use conditions::{IfRange, Permanence, ReadConditions, ReadVerdict, evaluate_copy_source, evaluate_read};
pub use control::is_control;
pub use copy_source::{CopySource, check_source_range};
pub use encryption::{CustomerKey, Encryption, NamedKey};
pub use feed::refuse_others;
pub use list::EncodingType;
pub use lock::GovernanceBypass;
pub use object_headers::ObjectHeaders;
pub use operation::{Facts, Operation};
pub use parse::{Caller, Request};
pub use target::{Hosting, RequestHead};
pub use version::embedded_version;

#[cfg(test)]
mod compatibility_tests;
