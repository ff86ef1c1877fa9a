//! The data that deltas refer to. Losing a base costs all its deltas, so repair and scrubbing take bases first (thin 22).

use esker_index::query::ListBases;
use esker_rpc::{BlobInfo, Proposer};
use esker_types::{Extent, FormatLevel, GroupId, ManifestId, blobs_of};
use std::time::Duration;
use tokio::time::timeout;

const BASES_PER_PAGE: usize = 200;
/// A group that is slower is skipped: its bases only lose their precedence, and it must not hold up any repair.
const DEADLINE: Duration = Duration::from_secs(2);

/// Lists the extents of all bases, as far as their groups answer.
#[derive(Debug)]
pub struct Bases<'a> {
    proposer: &'a Proposer,
    /// The last one is being listed.
    groups: Vec<GroupId>,
    after: Option<ManifestId>,
}

impl Bases<'_> {
    /// Those of these groups.
    pub fn of(proposer: &Proposer, mut groups: Vec<GroupId>) -> Bases<'_> {
        groups.retain(|group| proposer.level(*group) >= FormatLevel::Six);
        Bases { proposer, groups, after: None }
    }

    /// None after the last page.
    pub async fn next_page(&mut self) -> Option<Vec<Extent>> {
        loop {
            let query = ListBases { after: self.after, limit: BASES_PER_PAGE };
            let answer = timeout(DEADLINE, self.proposer.ask(*self.groups.last()?, query)).await;
            let page = answer.ok().and_then(Result::ok).unwrap_or_default();
            self.after = page.last().map(|base| base.manifest);
            if self.after.is_some() {
                return Some(page.into_iter().flat_map(|base| base.extents).collect());
            }
            self.groups.pop();
        }
    }
}

/// The blobs of an extent.
pub(crate) fn blobs(extent: Extent) -> impl Iterator<Item = BlobInfo> {
    blobs_of(extent.data, extent.offset + extent.length).map(|(blob, length)| BlobInfo { blob, length })
}
