//! The repair of buckets with snapshots, and of forks.

use super::import::{recover, repair_in, under};
use super::{Table, data_in_use, table};
use crate::support::import::{created, fill, filling};
use crate::support::requests::{BUCKET, data, delete, put};
use crate::support::snapshots::{FORK, create_fork, listed, release_all, take, take_for};
use esker_index::command::{DiscardFork, NewData, StartFork, StoredData};
use esker_index::keys::RowKind;
use esker_index::outcome::Refusal;
use esker_index::repair::LostCommits;

#[test]
fn kept_data_survives_the_loss_of_any_derived_row() {
    for kind in [RowKind::Bucket, RowKind::Pin, RowKind::KeptQueue, RowKind::Trace, RowKind::Removal] {
        let mut group = created(None, None);
        let stored = put("a", NewData::Stored(StoredData::complete(data(1))));
        for command in [stored.into(), take("s"), delete("a", None).into()] {
            group.run(command).expect("it is done");
        }
        let before = listed(&group);
        repair_in(&mut group, &Table::new(), &under(kind.tag()));
        release_all(&mut group);
        let after = listed(&group);
        assert_eq!(
            (after.snapshots, after.summary.kept),
            (before.snapshots, before.summary.kept),
            "{kind:?}"
        );
        assert!(data_in_use(&table(&group.rows)).contains_key(&data(1)), "{kind:?}");
    }
}

#[test]
fn a_snapshot_survives_the_loss_of_the_commit_that_opened_its_bucket() {
    let mut group = filling();
    let (refusals, _) = recover(&mut group, vec![], LostCommits::Latest, vec![take_for("s", None, Some(60))]);
    assert_eq!((refusals, listed(&group).snapshots.len()), (vec![None], 1));
}

#[test]
fn a_fork_that_may_have_been_complete_is_not_discarded() {
    let mut group = created(None, None);
    create_fork(&mut group);
    fill(&mut group, StartFork { bucket: FORK, source: BUCKET, at: None, keep_seconds: None })
        .expect("it starts");
    recover(&mut group, vec![], LostCommits::Latest, vec![]);
    group.now = group.now.plus_millis(3_600_000);
    assert_eq!(group.run(DiscardFork { bucket: FORK }.into()), Err(Refusal::PreconditionFailed));
    assert_eq!(listed(&group).summary.pins, 0);
}
