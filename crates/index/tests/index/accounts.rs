//! The removal of an account and the commands that give it something exclude each other, in either order.

use crate::support::golden::{pinned, record_at};
use crate::support::requests::group_at;
use crate::support::rows::Group;
use esker_index::command::{
    BatchChange, ChangeBatchJob, ChangeIdentities, CommandBody, CreateBatchJob, CreateBucket,
    PutAccountQuota, RemoveBucket,
};
use esker_index::outcome::{Done, Outcome, OutcomeRecord, Refusal};
use esker_index::query::{GetAccountUsage, ListIdentities};
use esker_index::records::{BatchDefinition, BatchId};
use esker_types::{BucketName, FormatLevel, GroupId, VersioningState};
use expect_test::expect_file;

const SHOP: &str = "000000000007";
const JOB: BatchId = BatchId { account: 7, number: 9 };

fn name(text: &str) -> BucketName {
    BucketName::parse(text).expect("a name")
}

fn bucket(text: &str, owner: &str) -> CommandBody {
    let (name, owner) = (name(text), owner.to_owned());
    CreateBucket { name, owner, group: GroupId::DIRECTORY, lock: None, settings: Vec::new(), origin: None }
        .into()
}

fn job(id: BatchId) -> CommandBody {
    let definition = BatchDefinition { document: "doc".into(), creator: "who".into(), tags: Vec::new() };
    CreateBatchJob { id, operation: "Copy".into(), description: String::new(), priority: 0, definition }
        .into()
}

fn quota() -> CommandBody {
    PutAccountQuota { owner: SHOP.into(), quota: Some(5) }.into()
}

fn quota_of(group: &Group) -> Option<u64> {
    group.answer(&GetAccountUsage { owner: SHOP.into() }).quota
}

fn remove(group: &mut Group) -> Outcome {
    let changes = vec![(format!("removed-account/{SHOP}"), Some("{}".into()))];
    group.run(ChangeIdentities { known: 0, changes }.into())
}

// access 66
#[test]
fn an_account_stays_while_it_has_a_half_created_bucket_or_an_unfinished_job() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    group.run(quota()).expect("it is set");
    let Ok(Done::BucketCreating { bucket: id, .. }) = group.run(bucket("goods", SHOP)) else {
        panic!("the name is free")
    };
    assert_eq!(remove(&mut group), Err(Refusal::AccountNotEmpty));
    group.run(RemoveBucket { name: name("goods"), bucket: id }.into()).expect("it is removed");
    group.run(job(JOB)).expect("it is created");
    assert_eq!(remove(&mut group), Err(Refusal::AccountNotEmpty));
    assert_eq!((quota_of(&group), group.answer(&ListIdentities { after: None }).version), (Some(5), 0));

    let change = BatchChange::Cancel(String::new());
    group.run(ChangeBatchJob { id: JOB, change }.into()).expect("it is cancelled");
    remove(&mut group).expect("it is empty");
    assert_eq!(quota_of(&group), None);
}

// access 66
#[test]
fn a_removed_account_gets_nothing_and_others_are_not_affected() {
    let mut group = group_at(FormatLevel::Five, VersioningState::Unversioned);
    let others = |group: &mut Group, name: &str, number: u128| {
        group.run(bucket(name, "000000000008")).expect("it is another account's");
        group.run(job(BatchId { account: 8, number })).expect("it is another account's");
    };
    others(&mut group, "before", 1);
    remove(&mut group).expect("it is empty");
    for late in [bucket("after", SHOP), job(JOB), quota()] {
        assert_eq!(group.run(late), Err(Refusal::AccountRemoved));
    }
    others(&mut group, "after", 2);
}

#[test]
fn below_level_5_the_mark_is_as_opaque_as_in_released_replicas() {
    let mut group = group_at(FormatLevel::Four, VersioningState::Unversioned);
    for command in [bucket("goods", SHOP), quota()] {
        group.run(command).expect("it is done");
    }
    remove(&mut group).expect("it is only a row");
    assert_eq!(quota_of(&group), Some(5));
    for command in [bucket("more", SHOP), job(JOB), quota()] {
        group.run(command).expect("it is done");
    }
}

#[test]
fn refusals_about_accounts_are_golden() {
    let all = [("account not empty", Refusal::AccountNotEmpty), ("account removed", Refusal::AccountRemoved)];
    let all = all.map(|(name, refusal)| (name, record_at(FormatLevel::Five, OutcomeRecord(Err(refusal)))));
    pinned(&all, &expect_file!["../golden/level-5-accounts.txt"]);
}
