//! What the lifecycle of versions needs beside the commands that remove them.

use super::CommandBody;
use super::family::{Payload, family};
use crate::apply::{Applied, Context, lifecycle};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{LifecycleWalk, Record as _};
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

impl Payload for PutLifecycleWalk {
    const NUMBER: u8 = 81;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.walk.write(w.u64(self.bucket.0));
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutLifecycleWalk { bucket: BucketId(r.u64()?), walk: LifecycleWalk::read(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        lifecycle::put_walk(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Three
    }
}
