//! The counters of stripes, added up over all Raft groups (scale 9).

use esker_index::query::{ErasureStatus, GetErasureStatus};
use esker_index::records::Tally;
use esker_rpc::{MetadataError, Proposer};
use esker_types::GroupId;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

/// How long a further group may take to answer.
const DEADLINE: Duration = Duration::from_secs(4);

/// The settings and reports of group 0 with the counters of these groups, and the groups that did not answer and are left out.
///
/// # Errors
/// Group 0 did not answer.
pub async fn erasure_status(
    proposer: &Proposer,
    groups: &[GroupId],
) -> Result<(ErasureStatus, Vec<GroupId>), MetadataError> {
    let (mut status, mut silent) = (proposer.ask(GroupId::DIRECTORY, GetErasureStatus).await?, Vec::new());
    let further = groups.iter().filter(|group| **group != GroupId::DIRECTORY);
    let ask = |&group| async move { (group, timeout(DEADLINE, proposer.ask(group, GetErasureStatus)).await) };
    for (group, answer) in join_all(further.map(ask).collect::<Vec<_>>()).await {
        match answer {
            Ok(Ok(more)) => {
                add(&mut status.nodes, more.nodes);
                add(&mut status.codes, more.codes);
            }
            Ok(Err(_)) | Err(_) => silent.push(group),
        }
    }
    Ok((status, silent))
}

fn add<K: Ord>(sums: &mut Vec<(K, Tally)>, more: Vec<(K, Tally)>) {
    let mut all = BTreeMap::from_iter(std::mem::take(sums));
    for (key, Tally { count, bytes }) in more {
        let sum = all.entry(key).or_default();
        (sum.count, sum.bytes) = (sum.count + count, sum.bytes + bytes);
    }
    sums.extend(all);
}
