//! How far lifecycle rules were applied.

use super::{Applied, Context, done, or_refuse};
use crate::command::PutLifecycleWalk;
use crate::keys;

pub(crate) fn put_walk(context: &mut Context<'_>, command: &PutLifecycleWalk) -> Applied {
    let PutLifecycleWalk { bucket, walk } = command;
    or_refuse!(context.bucket(*bucket)?);
    context.save(keys::lifecycle_walk(*bucket), walk);
    done()
}
