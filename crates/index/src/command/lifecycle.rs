//! What the lifecycle of versions needs beside the commands that remove them.

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, lifecycle};
use crate::codec::wire;
use crate::records::LifecycleWalk;
use esker_types::{BucketId, FormatLevel};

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
wire! { PutLifecycleWalk { bucket, walk } }

impl Payload for PutLifecycleWalk {
    const NUMBER: u8 = 81;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        lifecycle::put_walk(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}
