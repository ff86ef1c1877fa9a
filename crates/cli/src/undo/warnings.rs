//! What is worth a warning although the command does as it was told. A caller who may not look gets none.

use crate::format::bytes;
use crate::location::Location;
use crate::{terminal, usage};
use esker_client::{Client, ListKind, Listing};
use esker_s3::printable::printable;

/// Warns if the bucket is over its quota once it holds `added` more bytes. An undo ignores the quota, but its copies count.
pub(super) async fn over_quota(client: &Client, bucket: &str, added: u64) -> Option<String> {
    let usage = usage::of(client, bucket).await.ok()?;
    let held = usage.charged_bytes().saturating_add(added);
    let (held, quota) = (bytes(held), bytes(usage.quota.filter(|quota| held > *quota)?));
    Some(format!(
        "Warning: after this undo {bucket} holds {held}, over its quota of {quota}, and refuses uploads.\n\
         To raise the quota: esker bucket quota {bucket} SIZE\n"
    ))
}

/// "Nothing differs" is also what a mistyped prefix gives.
pub(super) async fn note_unknown_prefix(client: &Client, Location { bucket, prefix }: &Location) {
    let first = Listing { page_entries: Some(1), ..Listing::new(ListKind::Versions, bucket, prefix) };
    let is_unknown = !prefix.is_empty()
        && client.list_page(&first).await.is_ok_and(|page| page.entries.is_empty() && page.next.is_none());
    if is_unknown {
        terminal::note(&format!(
            "esker: warning: {bucket} has no version or delete marker under {}; check the spelling",
            printable(prefix)
        ));
    }
}
