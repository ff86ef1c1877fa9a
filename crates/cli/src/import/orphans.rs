//! Buckets that are still filling here, but that their source no longer has. No job can finish them (import 7).

use super::source::Source;
use crate::{Error, terminal};
use esker_client::{Client, StatusCode};
use std::collections::BTreeSet;

/// Those that a command without bucket names would otherwise never mention. `listed` has the source's buckets.
pub(super) async fn find(client: &Client, source: &Source, listed: &[String]) -> Result<Vec<String>, Error> {
    let local = match client.buckets().await {
        // Importing does not need this permission.
        Err(error) if error.status() == Some(StatusCode::FORBIDDEN) => {
            terminal::note(&format!(
                "esker: warning: can't look for imported buckets that the source no longer has: {error}"
            ));
            return Ok(Vec::new());
        }
        local => local?,
    };
    let listed: BTreeSet<&str> = listed.iter().map(String::as_str).collect();
    let mut orphans = Vec::new();
    for bucket in local {
        if !listed.contains(bucket.name.as_str())
            && source.status_of(client, &bucket.name).await?.is_some_and(|status| status.is_filling)
        {
            orphans.push(bucket.name);
        }
    }
    Ok(orphans)
}

/// What to do about one.
pub(super) fn remedy(bucket: &str) -> String {
    format!(
        "The source no longer lists this bucket, so its import can't finish, and it stays read-only here.\n\
         If the source still has it, use keys that may list it.\n\
         To keep its objects, copy them to another bucket with an S3 client. Don't create it again at the source: \
         the import would follow the empty bucket, and remove the data here.\n\
         To delete it with all its data: esker bucket remove {bucket} --with-all-versions"
    )
}
