//! The repair of mirrors.

use super::import::{recover, repair_in, under};
use super::{Table, data_in_use, table};
use crate::support::import::{created, listed, name};
use crate::support::mirrors::{Pair, position, status};
use crate::support::requests::{data, delete, put};
use crate::support::snapshots::{release_all, take};
use esker_index::command::{NewData, StoredData};
use esker_index::keys::{self, RowKind};
use esker_index::outcome::Refusal;
use esker_index::repair::{Finding, LostCommits};

/// A mirror with one object, and one that it keeps.
fn pair() -> Pair {
    let mut pair = Pair::following(created(None, None), 3_600);
    let stored = |key, number| put(key, NewData::Stored(StoredData::complete(data(number)))).into();
    pair.write([stored("a", 1), stored("b", 2), delete("b", None).into()]);
    pair.catch_up();
    pair
}

#[test]
fn a_mirror_stays_one_and_keeps_its_data_whichever_row_is_lost() {
    for kind in [RowKind::Bucket, RowKind::KeptQueue, RowKind::SourceSettings, RowKind::Mirror] {
        let Pair { mut mirror, fetched, .. } = pair();
        repair_in(&mut mirror, &Table::new(), &under(kind.tag()));
        release_all(&mut mirror);
        assert_eq!(mirror.run(put("c", NewData::Empty).into()), Err(Refusal::BucketIsMirror), "{kind:?}");
        assert!(data_in_use(&table(&mirror.rows)).keys().eq(fetched.keys()), "{kind:?}");
    }
}

#[test]
fn a_mirror_that_has_lost_versions_no_longer_claims_a_position_of_its_source() {
    let mut mirror = pair().mirror;
    let before = position(&mirror);
    for kind in [RowKind::Version, RowKind::Kept] {
        let findings = repair_in(&mut mirror, &Table::new(), &under(kind.tag()));
        assert!(findings.contains(&Finding::Mirror(name())), "{findings:?}");
        assert_ne!(position(&mirror), before);
    }
}

#[test]
fn a_mirror_with_a_backlog_goes_on_after_the_repair_of_other_rows() {
    let mut pair = pair();
    pair.write([delete("a", None).into(), put("c", NewData::Empty).into()]);
    pair.wait(60_000);
    pair.step(1).expect("it takes the removal");
    repair_in(&mut pair.mirror, &Table::new(), &under(RowKind::Usage.tag()));
    pair.catch_up();
    assert_eq!(listed(&pair.mirror).len(), 1);
}

#[test]
fn states_whose_versions_went_with_a_lost_snapshot_are_no_longer_offered() {
    let mut mirror = pair().mirror;
    mirror.run(take("s")).expect("it is taken");
    let both = RowKind::Snapshot.tag().to_vec()..keys::prefix_end(RowKind::Pin.tag());
    let findings = repair_in(&mut mirror, &Table::new(), &both);
    assert!(findings.contains(&Finding::Mirror(name())), "{findings:?}");
    assert_eq!(status(&mirror).record.keeping.map(|keeping| keeping.from), Some(status(&mirror).sequence));
}

#[test]
fn a_write_survives_the_loss_of_the_commit_that_promoted_its_bucket() {
    let mut mirror = pair().mirror;
    let (refusals, _) =
        recover(&mut mirror, vec![], LostCommits::Latest, vec![put("c", NewData::Empty).into()]);
    assert_eq!((refusals, listed(&mirror).len(), status(&mirror).record.link), (vec![None], 2, None));
}
