//! Tells S3's own requests from Esker's extensions, which are decided more strictly (access 70 to 72).

use super::operations::names_version;
use super::{Actor, Sender};
use crate::mutant::Mutant;
use esker_access::{BucketAccess, Operation as Row, Policies, Surface};
use esker_s3::request::operation::{BucketSnapshots, SnapshotAction};
use esker_s3::request::{Operation, Request};
use esker_types::ObjectKey;
use http::request::Parts;

/// The surface that follows from who built a request.
pub(super) fn of_origin(head: &Parts) -> Surface {
    let is_tool = head.extensions.get::<Actor>().is_some() || head.headers.contains_key(Surface::TOOL_HEADER);
    if is_tool { Surface::Tool } else { Surface::S3 }
}

/// The surface that follows from what it asks for. S3's operations on versions are the listed exceptions, so that a new
/// operation gets the strictest rules.
pub(super) fn of_request(request: &Request, row: Row) -> Surface {
    match row {
        _ if request.at.is_some() && !Mutant::LenientViews.is_planted() => Surface::History,
        Row::CopyObject | Row::UploadPartCopy
            if request.operation.facts().source.is_some_and(|it| it.at.is_none()) =>
        {
            Surface::S3
        }
        Row::DeleteObject | Row::DeleteObjects | Row::ListObjectVersions => Surface::S3,
        _ if names_version(row) => Surface::S3,
        // It reads only present versions.
        Row::PutBucketReplication => Surface::Tool,
        _ => Surface::History,
    }
}

/// The key that an operation erases from snapshots. A Deny on other keys does not concern it.
pub(super) fn erased_key(operation: &Operation) -> Option<&ObjectKey> {
    match operation {
        Operation::BucketSnapshots(BucketSnapshots { action: SnapshotAction::Erase(key), .. }) => Some(key),
        _ => None,
    }
}

impl Sender<'_> {
    /// The same sender on a surface that is at least this strict.
    pub(super) fn on(mut self, surface: Surface) -> Self {
        self.surface = self.surface.max(surface);
        self
    }

    /// All that has a say in the sender's decisions about a bucket.
    pub(super) fn policies<'p>(&'p self, bucket: Option<&'p BucketAccess<'p>>) -> Policies<'p> {
        Policies { surface: self.surface, ..self.caller.policies(bucket) }
    }
}
