//! Encrypting the versions that a bucket has already, in place: ids, dates, ETags, parts and locks stay as they are.

use super::actions::active_key;
use super::walk::{List, Position};
use crate::core::Core;
use esker_client::api::KeyStep;
use esker_s3::{ErrorCode, S3Error};
use futures::{FutureExt as _, StreamExt as _};

/// Versions that are encrypted at a time.
const VERSIONS_IN_FLIGHT: usize = 8;

/// Encrypts one page of versions with the active key.
pub(super) async fn step(core: &Core, bucket: &str, after: Option<Position>) -> Result<KeyStep, S3Error> {
    let master = active_key(core).await?;
    let position = after
        .filter(|after| after.bucket == bucket)
        .unwrap_or_else(|| Position::start(bucket, List::Versions));
    let page = position.versions(core).await?;
    let (name, route, master) = (&position.bucket_name()?, page.route, &master);
    let mut work = Vec::new();
    for entry in &page.entries {
        if entry.record.object().is_some_and(|object| object.envelope.is_none()) {
            work.push(async move { (entry, core.encrypt_version(name, route, entry, master).await) }.boxed());
        }
    }
    let mut results = futures::stream::iter(work).buffer_unordered(VERSIONS_IN_FLIGHT);
    let mut step = KeyStep { next: page.next.as_ref().map(Position::to_text), ..KeyStep::default() };
    while let Some((entry, result)) = results.next().await {
        match result {
            Ok(()) => step.changed += 1,
            // Somebody else removed or encrypted it meanwhile.
            Err(error) if matches!(error.code, ErrorCode::NoSuchVersion | ErrorCode::OperationAborted) => {}
            Err(error) if matches!(error.code, ErrorCode::InternalError | ErrorCode::DataLost) => {
                step.failed.push(format!(
                    "{bucket}/{} (version {}): its data can't be read or is damaged",
                    entry.key, entry.record.id
                ));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(step)
}
