//! Connects to the source, and creates or checks the bucket that is tied to it (import 2).

use super::fault::{Fault, RETRIES};
use super::{Goal, ImportSource, Sources};
use esker_client::api::import::{ImportRequest, ImportStatus};
use esker_client::source::{Product, SourceError};
use esker_index::query::GetOrigin;
use esker_index::records::Origin;
use esker_objects::Objects;
use esker_objects::new_bucket::{Beginnings, NewBucket};
use esker_objects::route::{BucketRef, Route};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Timestamp, VersioningState};
use std::time::Duration;
use tokio::time::timeout;

/// Shorter than the 60 seconds for which the command waits for the reply.
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);

/// Where a bucket came from.
pub(crate) async fn status(objects: &Objects, name: &BucketName) -> Result<(Route, ImportStatus), S3Error> {
    let (route, record) = objects.ask(&BucketRef::by_name(name), |bucket| GetOrigin { bucket }).await?;
    // A fork is filled like an import, but no import may work on it.
    let status = record
        .filter(|record| record.origin.forked_from().is_none())
        .map(|record| ImportStatus { is_filling: record.is_filling(), source: Some(record.origin.source) });
    Ok((route, status.unwrap_or_default()))
}

/// Returns the bucket that a new job works on. A copy creates it, but only once the source has answered.
pub(crate) async fn prepare_bucket(
    objects: &Objects,
    sources: &dyn Sources,
    name: &BucketName,
    request: &ImportRequest,
    goal: Goal,
) -> Result<Route, S3Error> {
    let probe = async {
        let source = sources.open(request, name.as_str()).await?;
        let created = source.bucket.created().await?;
        Ok::<_, SourceError>((source, created))
    };
    let Ok(probed) = timeout(PROBE_TIMEOUT, probe).await else {
        let message =
            format!("The source {} can't be reached from this node: no answer in time.", request.source);
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    };
    let (source, created) = probed.map_err(|error| Fault::Source(error).explain(""))?;
    let (route, local) = match status(objects, name).await {
        Err(error) if error.code == ErrorCode::NoSuchBucket && goal == Goal::Copy => {
            let origin =
                Origin { source: request.source.clone(), created: created.unwrap_or_else(|| objects.now()) };
            let beginnings = &Beginnings { origin: Some(origin), ..Beginnings::default() };
            let owner = &objects.identities.latest().owner_name(&objects.first_account());
            let versioning = VersioningState::Unversioned;
            objects.create_bucket(NewBucket { name, owner, beginnings, versioning }).await?;
            status(objects, name).await?
        }
        Err(error) if error.code == ErrorCode::NoSuchBucket => {
            let message = format!("There is no bucket {name} here. Run `esker import copy` first.");
            return Err(S3Error::message(ErrorCode::NoSuchBucket, message));
        }
        found => {
            let (route, local) = found?;
            let own_date = objects.directory_entry(name).await?.map(|entry| entry.created.millis());
            // An imported bucket shares its date with its source, but no other does.
            let is_twin = source.product == Product::Esker && own_date == created.map(Timestamp::millis);
            if is_own_import(&source, &local) || (is_twin && local.source.is_none()) {
                return Err(own_source());
            }
            (route, local)
        }
    };
    match refusal(name, &local, &request.source, goal) {
        Some(message) => Err(S3Error::message(ErrorCode::InvalidBucketState, message)),
        None => Ok(route),
    }
}

/// Connects for a job that this node has claimed.
pub(crate) async fn reconnect(
    objects: &Objects,
    sources: &dyn Sources,
    name: &BucketName,
    request: &ImportRequest,
) -> Result<ImportSource, S3Error> {
    let mut retries = RETRIES;
    let source = loop {
        match sources.open(request, name.as_str()).await {
            Ok(source) => break source,
            Err(error) if error.is_transient() && retries.wait().await => {}
            Err(error) => return Err(Fault::Source(error).pause()),
        }
    };
    let (_, local) = status(objects, name).await?;
    if is_own_import(&source, &local) { Err(own_source()) } else { Ok(source) }
}

/// Whether the source's address now leads to this cluster, as it does once the applications have been switched over. A bucket
/// would always equal itself.
fn is_own_import(source: &ImportSource, local: &ImportStatus) -> bool {
    local.source.is_some() && source.status.as_ref() == Some(local)
}

fn own_source() -> S3Error {
    let message = "The source is this very bucket: its URL leads to this cluster. The nodes must reach the old store there.";
    S3Error::message(ErrorCode::InvalidRequest, message)
}

/// Why a job for this source can't work on a bucket.
fn refusal(name: &BucketName, local: &ImportStatus, source: &str, goal: Goal) -> Option<String> {
    Some(match local.source.as_deref() {
        None => format!(
            "The bucket {name} already exists here, and was not imported. An import creates its own bucket: if you don't need \
             this one, delete it with `esker bucket remove {name} --with-all-versions`."
        ),
        // A repair of the index can lose the source.
        Some(known) if known != source && !known.is_empty() => format!(
            "The bucket {name} was imported from {known}, not from {source}. If both are the same store, repeat the \
             command with {known}. Otherwise the name is taken by another store's bucket."
        ),
        Some(_) if !local.is_filling && goal != Goal::Verify => {
            format!(
                "The import of {name} is finished, so it can only be verified. Copy later changes with an S3 client."
            )
        }
        Some(_) => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    // import 2, 3
    #[test]
    fn a_bucket_takes_only_its_own_source_and_once_open_only_a_verification() {
        let admits = |source: Option<&str>, is_filling| {
            let local = ImportStatus { source: source.map(str::to_owned), is_filling };
            let name = BucketName::parse("photos").unwrap();
            [Goal::Copy, Goal::Verify, Goal::Finish]
                .map(|goal| refusal(&name, &local, "http://old", goal).is_none())
        };
        assert_eq!(admits(Some("http://old"), true), [true; 3]);
        assert_eq!(admits(Some("http://old"), false), [false, true, false]);
        assert_eq!(admits(Some("http://other"), true), [false; 3]);
        assert_eq!(admits(None, false), [false; 3]);
    }
}
