//! What the lifecycle of versions needs beside the commands that remove them.

use super::CommandBody;
use super::family::{Payload, command, family};
use crate::apply::lifecycle;
use crate::records::LifecycleWalk;
use esker_types::BucketId;

family! {
    /// Commands about lifecycle rules.
    Lifecycle(LifecycleCommand): PutLifecycleWalk,
}

/// Remembers how far a bucket's lifecycle rules were applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutLifecycleWalk {
    /// The incarnation.
    pub bucket: BucketId,
    /// The walk as it is now.
    pub walk: LifecycleWalk,
}
command! { PutLifecycleWalk { bucket, walk } = 81, level: Three, adds_data: false => lifecycle::put_walk }
