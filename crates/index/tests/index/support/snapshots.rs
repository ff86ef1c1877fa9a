//! Commands about snapshots and forks.

use super::import::{create, open};
use super::requests::BUCKET;
use super::rows::Group;
use esker_index::command::{
    ActivateBucket, ChangeSnapshots, CommandBody, CreateBucket, OpenBucket, Origin, ReleaseKept,
    SnapshotChange,
};
use esker_index::outcome::{Done, Step};
use esker_index::query::{ListSnapshots, Snapshots};
use esker_index::records::Schedule;
use esker_types::{BucketId, BucketName, SnapshotName};

pub(crate) const FORK: BucketId = BucketId(2);

pub(crate) fn named(name: &str) -> SnapshotName {
    SnapshotName::parse(name).expect("a name")
}

pub(crate) fn change(change: SnapshotChange) -> CommandBody {
    ChangeSnapshots { bucket: BUCKET, change }.into()
}

pub(crate) fn take(name: &str) -> CommandBody {
    take_for(name, None, None)
}

pub(crate) fn take_for(name: &str, keep_seconds: Option<u32>, lock_seconds: Option<u32>) -> CommandBody {
    change(SnapshotChange::Take { name: named(name), at: None, keep_seconds, lock_seconds, author: None })
}

pub(crate) fn drop_named(name: &str) -> CommandBody {
    change(SnapshotChange::Drop(named(name)))
}

/// A schedule with slots of a minute.
pub(crate) fn schedule(name: &str, count: u16, may_drop: bool) -> CommandBody {
    let schedule = Some(Schedule { every_seconds: 60, count, lock_seconds: None });
    change(SnapshotChange::Schedule { name: named(name), schedule, may_drop, author: None })
}

pub(crate) fn release_all(group: &mut Group) {
    while group.run(ReleaseKept { bucket: BUCKET }.into()).expect("it runs") == Done::Step(Step::More) {}
}

pub(crate) fn listed(group: &Group) -> Snapshots {
    group.answer(&ListSnapshots { bucket: BUCKET, key: None }).expect("it exists")
}

/// Creates [`FORK`], empty and filling, beside the first bucket of the directory.
pub(crate) fn create_fork(group: &mut Group) {
    create_fork_as(group, "fork", FORK);
}

/// The same with another name and the next id.
pub(crate) fn create_fork_as(group: &mut Group, name: &str, bucket: BucketId) {
    let name = BucketName::parse(name).expect("a name");
    let origin = Some(Origin::of_fork(&super::import::name(), &[BUCKET], group.now));
    group
        .run(CreateBucket { name: name.clone(), ..create(origin.clone()) }.into())
        .expect("the name is free");
    group.run(OpenBucket { bucket, name: name.clone(), ..open(origin) }.into()).expect("it opens");
    group.run(ActivateBucket { name, bucket }.into()).expect("it is shown");
}
