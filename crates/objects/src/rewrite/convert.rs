//! Encrypts the versions that a bucket has already, a page at a time.

use crate::handle::Objects;
use crate::refusal::refused;
use crate::route::Route;
use crate::walk::{Position, Walk};
use esker_index::command::{CommandBody, StepEnd};
use esker_index::outcome::Refusal;
use esker_s3::{ErrorCode, S3Error};
use futures::{FutureExt as _, StreamExt as _};

const VERSIONS_PER_STEP: usize = 100;
/// Versions that are encrypted at a time.
const VERSIONS_IN_FLIGHT: usize = 8;

impl Objects {
    /// Encrypts one page of versions with the active key, and returns how many. `guard` is applied to the command of each.
    /// Repeating a step is safe: it skips what is encrypted.
    pub async fn encrypt_page(
        &self,
        route: Route,
        position: &Position,
        guard: &(dyn Fn(CommandBody) -> CommandBody + Sync),
    ) -> Result<(u64, StepEnd), S3Error> {
        let (master, name) = (&self.active_key().await?, &position.bucket_name()?);
        let (entries, next) =
            Walk { route, prefix: "", limit: VERSIONS_PER_STEP }.stored_versions(self, position).await?;
        let mut work = Vec::new();
        for entry in &entries {
            if entry.record.object().is_some_and(|object| object.envelope.is_none()) {
                let encrypted = self.encrypt_version(name, route, entry, master, guard);
                work.push(async move { (entry, encrypted.await) }.boxed());
            }
        }
        let mut results = futures::stream::iter(work).buffer_unordered(VERSIONS_IN_FLIGHT);
        let (mut changed, mut failures) = (0, Vec::new());
        while let Some((entry, result)) = results.next().await {
            match result {
                Ok(()) => changed += 1,
                // The guard would refuse the rest of the page too.
                Err(error) if error == refused(Refusal::JobChanged) => return Err(error),
                // Somebody else removed or encrypted it meanwhile.
                Err(error)
                    if matches!(error.code, ErrorCode::NoSuchVersion | ErrorCode::OperationAborted) => {}
                Err(error) if matches!(error.code, ErrorCode::InternalError | ErrorCode::DataLost) => {
                    let item = format!("{name}/{} (version {})", entry.key, entry.record.id);
                    failures.push((item, "its data can't be read or is damaged".to_owned()));
                }
                Err(error) => return Err(error),
            }
        }
        Ok((changed, StepEnd { next: next.as_ref().map(Position::to_text), failures }))
    }
}
