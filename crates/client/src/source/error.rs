//! Why a source can't be read, sorted by what an import does about it.

use crate::{Error, StatusCode};

/// Why reading a source failed. Foreign text in its message is escaped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SourceError {
    /// The version was removed or replaced after it was listed. The next pass sees the result.
    #[error("the version was removed or replaced at the source")]
    Changed,
    /// This version can't be copied, but others can.
    #[error("{0}")]
    NotCopyable(Obstacle),
    /// The credentials lack a permission.
    #[error("the source denied access; grant {permission} to its credentials: {cause}")]
    Denied {
        /// The action, as Amazon S3 names it.
        permission: &'static str,
        /// The refusal.
        cause: Error,
    },
    /// The list can't be trusted to be complete. Do not resume the walk: that could skip keys.
    #[error("the source's list can't be used: {0}")]
    Listing(String),
    /// A request failed in any other way.
    #[error(transparent)]
    Request(#[from] Error),
}

/// Why a version can't be copied (import 10).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    /// SSE-C.
    #[error("it is encrypted with a customer's key (SSE-C); copy it with a client that has the key")]
    CustomerKey,
    /// It is in an archive, and has not been restored.
    #[error("it is archived; restore it at the source and repeat the import")]
    Archived,
    /// The source lists it but does not serve it as listed, or its headers exceed Esker's limits.
    #[error("{0}")]
    Invalid(String),
}

impl SourceError {
    /// Whether the same call may succeed later.
    pub fn is_transient(&self) -> bool {
        matches!(self, SourceError::Request(error) if error.is_transient())
    }

    /// The failure of a request that needs this permission.
    pub(super) fn of(permission: &'static str, cause: Error) -> SourceError {
        if cause.is("AccessDenied") { SourceError::Denied { permission, cause } } else { cause.into() }
    }

    pub(super) fn invalid(reason: impl Into<String>) -> SourceError {
        SourceError::NotCopyable(Obstacle::Invalid(reason.into()))
    }
}

impl Obstacle {
    /// The obstacle that the refusal of a GET names. SSE-C has no error code of its own.
    pub(super) fn of(error: &Error) -> Option<Obstacle> {
        let Error::Refused(refusal) = error else { return None };
        if refusal.code == "InvalidObjectState" {
            return Some(Obstacle::Archived);
        }
        let names_encryption = refusal.message.to_lowercase().contains("server side encryption");
        (refusal.status == StatusCode::BAD_REQUEST && names_encryption).then_some(Obstacle::CustomerKey)
    }
}

/// Whether the refusal of a request for a configuration, tags or a lock says that there is none (import 26). The status does
/// not decide it: MinIO answers 400 for a version without a lock, and a proxy may answer 404 to anything.
pub(super) fn means_none(error: &Error) -> bool {
    let Error::Refused(refusal) = error else { return false };
    match refusal.code.as_str() {
        "NoSuchBucket" | "NoSuchKey" | "NoSuchVersion" | "NotFound" => false,
        _ if refusal.status == StatusCode::NOT_IMPLEMENTED => true,
        code => code.starts_with("NoSuch") || code.ends_with("NotFound") || code.ends_with("NotFoundError"),
    }
}
