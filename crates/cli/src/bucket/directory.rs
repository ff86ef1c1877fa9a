//! `esker bucket list` and `esker bucket add`.

use crate::Error;
use crate::format::table;
use crate::import::{IMPORTING, known_imports};
use crate::report::Report;
use esker_client::{Client, ListedBucket, Method, Request, StatusCode, Versioning};
use serde_json::json;

pub(super) async fn list(client: &Client) -> Result<Report, Error> {
    let (listed, imports) = (client.buckets().await?, known_imports(client).await);
    let columns = if imports.as_ref().is_none_or(Vec::is_empty) { 2 } else { 3 };
    let (mut rows, mut buckets) = (table(&["BUCKET", "CREATED", "STATE"][..columns]), Vec::new());
    for ListedBucket { name, created } in listed {
        let is_importing = imports.as_ref().map(|imports| imports.contains(&name));
        let state = if is_importing == Some(true) { IMPORTING } else { "" };
        rows.add_row(&[name.as_str(), created.as_str(), state][..columns]);
        buckets.push(json!({ "bucket": name, "created": created, "importing": is_importing }));
    }
    Ok(Report::new(rows.trim_fmt() + "\n", &json!({ "buckets": buckets })))
}

/// What a new bucket keeps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Protection {
    /// What the server's `--new-buckets` says.
    Default,
    Versions,
    /// Versions that can be locked.
    ObjectLock,
}

/// Whether the caller can see that the bucket exists.
async fn exists(client: &Client, bucket: &str) -> Result<bool, Error> {
    let Err(error) = client.send(Request::bucket(Method::HEAD, bucket)).await else { return Ok(true) };
    match error.status() {
        // CreateBucket says what is wrong with a name.
        Some(StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST) => Ok(false),
        // Creating a bucket takes no permission to list anything.
        Some(StatusCode::FORBIDDEN) => match client.buckets().await {
            Ok(buckets) => Ok(buckets.iter().any(|listed| listed.name == bucket)),
            Err(error) if error.status() == Some(StatusCode::FORBIDDEN) => Ok(false),
            Err(error) => Err(error.into()),
        },
        _ => Err(error.into()),
    }
}

pub(super) async fn add(client: &Client, bucket: &str, protection: Protection) -> Result<Report, Error> {
    // In us-east-1, S3 lets an owner create a bucket twice.
    if exists(client, bucket).await? {
        return Err(Error::Failed(format!("the bucket {bucket} already exists")));
    }
    let has_lock = protection == Protection::ObjectLock;
    let create = Request::bucket(Method::PUT, bucket)
        .header("x-amz-bucket-object-lock-enabled", if has_lock { "true" } else { "" });
    client.send(create.done_if_retry_gets("BucketAlreadyOwnedByYou")).await?;
    // None if the caller may not read it.
    let mut is_versioned = client.versioning(bucket).await.ok().map(|state| state == Versioning::Enabled);
    if protection == Protection::Versions && is_versioned != Some(true) {
        client.set_versioning(bucket, "Enabled").await.map_err(|error| Error::WithHint {
            error: Box::new(error.into()),
            hint: format!("{bucket} is added, but may keep no versions; enable them with esker bucket versioning {bucket} on"),
        })?;
        is_versioned = Some(true);
    }
    let keeps = match is_versioned {
        _ if has_lock => ", and keeps versions that can be locked",
        Some(true) => ", and keeps versions",
        Some(false) => "; it keeps no versions, so nothing in it can be undone",
        None => "",
    };
    let document = json!({ "bucket": bucket, "versioned": is_versioned, "objectLock": has_lock });
    Ok(Report::new(format!("{bucket} is added{keeps}\n"), &document))
}
