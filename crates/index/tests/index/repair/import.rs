//! The repair of imported buckets.

use super::{Table, repair, table};
use crate::support::import::{HOUR, fill, filling, finish, foreign, listed, name, origin_of, write};
use crate::support::requests::{BUCKET, delete, put, version};
use crate::support::rows::Group;
use esker_index::command::{NewData, VersionContent, WriteVersion};
use esker_index::invariants;
use esker_index::keys::{self, Owner, RowKind};
use esker_index::repair::Finding;
use esker_types::Sequence;
use std::ops::Range;

fn imported() -> Group {
    let mut group = filling();
    for (key, id, hours) in [("a", "old", 1), ("a", "new", 2), ("b", "old", 2)] {
        fill(&mut group, write(key, foreign(id), hours * HOUR)).expect("it is written");
    }
    group
}

fn finished() -> Group {
    let mut group = imported();
    finish(&mut group);
    group.now = group.now.plus_millis(1);
    group.run(delete("b", Some(foreign("old"))).into()).expect("it leaves a trace");
    group.run(put("c", NewData::Empty).into()).expect("it is put");
    group
}

fn under(prefix: &[u8]) -> Range<Vec<u8>> {
    prefix.to_vec()..keys::prefix_end(prefix)
}

fn repair_in(group: &mut Group, earlier: &Table, range: &Range<Vec<u8>>) -> Vec<Finding> {
    let (rows, findings) = repair(&table(&group.rows), earlier, range);
    assert_eq!(invariants::check(&rows), Ok(()), "{range:?}");
    group.rows = rows;
    findings
}

#[test]
fn a_bucket_keeps_its_phase_its_origin_and_its_ids_whichever_kind_of_row_is_lost_or_stale() {
    let while_filling = table(&imported().rows);
    let kinds = RowKind::ALL.iter().filter(|kind| matches!(kind.owner(), Owner::Bucket(_)));
    for kind in kinds.chain([&RowKind::Directory]).filter(|kind| **kind != RowKind::Version) {
        for (mut group, earlier) in
            [(imported(), &Table::new()), (finished(), &Table::new()), (finished(), &while_filling)]
        {
            let before = (origin_of(&group), listed(&group));
            repair_in(&mut group, earlier, &under(kind.tag()));
            assert_eq!((origin_of(&group), listed(&group)), before, "{kind:?}");
            assert!(version(&group, "a", Some(foreign("old"))).found.is_some(), "{kind:?}");
        }
    }
}

#[test]
fn a_bucket_opens_if_nothing_proves_that_it_is_filling() {
    for (mut group, is_name_lost) in [(imported(), false), (finished(), false), (finished(), true)] {
        let before = listed(&group);
        let mut rows = table(&group.rows);
        rows.remove(&keys::origin(BUCKET));
        if is_name_lost {
            rows.remove(&keys::directory(name().as_str()));
        }
        let findings;
        (group.rows, findings) = repair(&rows, &Table::new(), &under(&keys::buckets()));
        assert_eq!(origin_of(&group).and_then(|origin| origin.boundary), Some(Sequence(2 * HOUR)));
        assert_eq!(findings.iter().any(|finding| matches!(finding, Finding::Origin(_))), is_name_lost);
        assert_eq!(listed(&group), before);
        group.run(delete("a", Some(foreign("old"))).into()).expect("it takes commands");
        assert_eq!(listed(&group).len(), before.len() - 1);
    }
}

#[test]
fn a_stale_version_does_not_displace_the_older_one_that_replaced_it() {
    let mut group = filling();
    let marker =
        WriteVersion { content: VersionContent::DeleteMarker, ..write("a", foreign("id"), 2 * HOUR) };
    fill(&mut group, marker).expect("it is written");
    let earlier = table(&group.rows);
    fill(&mut group, write("a", foreign("id"), HOUR)).expect("it is replaced");
    let before = listed(&group);
    repair_in(&mut group, &earlier, &under(&keys::version(BUCKET, b"a", Sequence(2 * HOUR))));
    assert_eq!(listed(&group), before);
}
