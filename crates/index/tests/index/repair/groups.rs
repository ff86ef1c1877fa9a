//! The repair of a further group, and of the directory that is joined with it.

use super::import::under;
use super::{InMemory, decode, rules};
use crate::support::import::name;
use crate::support::requests::{BUCKET, put};
use crate::support::rows::Group;
use esker_index::command::{ActivateBucket, CreateBucket, NewData, OpenBucket, RaiseLevel};
use esker_index::keys;
use esker_index::records::{BucketRecord, DirectoryEntry, Record};
use esker_index::repair::{Damage, Finding, FurtherGroup, LostCommits, Repair, Rules, join};
use esker_index::rows::{ReadRows as _, Rows as _};
use esker_types::{BucketLock, FormatLevel, GroupId, NodeId};
use std::collections::BTreeMap;

const FIRST: GroupId = GroupId(1);
const OWNER: &str = "111122223333";
const LOCK: Option<BucketLock> = Some(BucketLock { default: None });

fn empty(id: GroupId) -> Group {
    let mut group = Group::new(id);
    group.run(RaiseLevel { level: FormatLevel::Five }.into()).expect("the level rises");
    group
}

/// Group 0 with the name of a bucket in the further group.
fn naming(mut directory: Group) -> Group {
    let (owner, settings) = (OWNER.to_owned(), Vec::new());
    let create = CreateBucket { name: name(), owner, group: FIRST, lock: LOCK, settings, origin: None };
    directory.run(create.into()).expect("the name is free");
    directory.run(ActivateBucket { name: name(), bucket: BUCKET }.into()).expect("it is shown");
    directory
}

/// The further group with that bucket, and these objects in it.
fn holding(objects: &[&str]) -> Group {
    let (mut group, owner, settings) = (empty(FIRST), OWNER.to_owned(), Vec::new());
    let open = OpenBucket { bucket: BUCKET, name: name(), owner, lock: LOCK, settings, origin: None };
    group.run(open.into()).expect("it opens");
    for key in objects {
        group.run(put(key, NewData::Inline("12345".into())).into()).expect("it is stored");
    }
    group
}

fn row<T: Record>(group: &Group, key: &[u8]) -> Option<T> {
    group.rows.get(key).expect("rows can be read").map(|value| decode(&value))
}

/// Takes a row from whichever group has it, repairs the further group, and joins the two.
fn recover(directory: &mut Group, further: &mut Group, lost: &[u8]) {
    let mut rows = InMemory(further.rows.clone());
    rows.delete(lost.to_vec());
    directory.rows.delete(lost.to_vec());
    let entry: Option<DirectoryEntry> = row(directory, &keys::directory(name().as_str()));
    let listed = entry.into_iter().map(|entry| (entry.id, (name(), entry))).collect();
    let rules = Rules { group: FIRST, directory: listed, ..rules(FormatLevel::Five) };
    let (may_hold, mut report) = (|key: &[u8]| key == lost, |_: Finding| {});
    let damage = Damage { ranges: vec![under(lost)], may_hold: &may_hold, commits: LostCommits::None };
    let mut repair = Repair::new(&mut rows, &damage, &rules, &mut report);
    repair.reconcile().expect("the rows are reconciled");
    repair.finish().expect("the repair finishes");
    further.rows = rows.0;

    let groups = BTreeMap::from([(FIRST, FurtherGroup { rows: &further.rows, voters: vec![NodeId(1)] })]);
    let mut changes = join(&directory.rows, &groups, &rules, &mut report).expect("rows can be read");
    directory.rows.apply(changes.remove(&GroupId::DIRECTORY).expect("it lists the group"));
}

// scale 11
#[test]
fn a_bucket_keeps_its_name_owner_and_lock_if_either_group_loses_its_row() {
    let (named, own) = (keys::directory(name().as_str()), keys::bucket(BUCKET));
    for (lost, mut further) in [(&named, holding(&["key"])), (&own, holding(&["key"])), (&own, holding(&[]))]
    {
        let mut directory = naming(empty(GroupId::DIRECTORY));
        recover(&mut directory, &mut further, lost);
        let entry: DirectoryEntry = row(&directory, &named).expect("it has its name");
        assert_eq!((entry.id, entry.group, entry.owner.as_str(), entry.lock), (BUCKET, FIRST, OWNER, LOCK));
        let record: BucketRecord = row(&further, &own).expect("it has its row");
        assert_eq!((record.name, record.owner.as_str(), record.lock), (name(), OWNER, LOCK));
    }
}

#[test]
fn a_bucket_that_is_younger_than_the_rows_is_left_to_the_log() {
    let (mut directory, mut further) = (empty(GroupId::DIRECTORY), empty(FIRST));
    directory.now = directory.now.plus_millis(1);
    recover(&mut naming(directory), &mut further, &keys::bucket(BUCKET));
    assert!(row::<BucketRecord>(&further, &keys::bucket(BUCKET)).is_none());
}
