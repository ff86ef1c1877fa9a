//! MFA delete. Tests name the rules of object-api.

use crate::support::golden::{self, pinned, record_at};
use crate::support::requests::{BUCKET, delete, group_at, put};
use crate::support::rows::Group;
use esker_index::command::{
    CommandBody, CreateBucket, DeleteObject, Guard, NewData, OpenBucket, PutBucketSetting, PutVersioning,
};
use esker_index::outcome::{Done, Marker, Outcome, OutcomeRecord, Refusal};
use esker_index::query::{GetBucket, SettingKind};
use esker_types::{BucketName, FormatLevel, GroupId, MfaDelete, VersionId, VersioningState};
use expect_test::expect_file;

fn switch(mfa_delete: MfaDelete) -> PutVersioning {
    PutVersioning { bucket: BUCKET, state: VersioningState::Suspended, mfa_delete: Some(mfa_delete) }
}

fn with_code(group: &mut Group, command: impl Into<CommandBody>) -> Outcome {
    group.run(command.into().with(Guard::MfaVerified))
}

fn mfa_delete(group: &Group) -> Option<MfaDelete> {
    group.answer(&GetBucket { bucket: BUCKET }).expect("it exists").mfa_delete
}

/// object-api 14, 15, 16
#[test]
fn only_removals_by_id_and_versioning_take_a_code() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    group.run(switch(MfaDelete::Disabled).into()).expect("it is off anyway");
    assert_eq!(group.run(switch(MfaDelete::Enabled).into()), Err(Refusal::NeedsMfaCode));
    with_code(&mut group, switch(MfaDelete::Enabled)).expect("there is a code");
    assert_eq!(mfa_delete(&group), Some(MfaDelete::Enabled));

    group.run(put("a", NewData::Empty).into()).expect("a write");
    group.run(put("a", NewData::Empty).into()).expect("it replaces the null version");
    group.run(delete("a", None).into()).expect("a plain delete");
    let by_id: DeleteObject = delete("a", Some(VersionId::Null));
    assert_eq!(group.run(by_id.clone().into()), Err(Refusal::NeedsMfaCode));
    let removed = Ok(Done::Deleted { version: Some(VersionId::Null), marker: Marker::Removed });
    assert_eq!(with_code(&mut group, by_id), removed);

    let suspend = PutVersioning { mfa_delete: None, ..switch(MfaDelete::Enabled) };
    for command in [suspend.clone(), switch(MfaDelete::Disabled)] {
        assert_eq!(group.run(command.clone().into()), Err(Refusal::NeedsMfaCode), "{command:?}");
    }
    with_code(&mut group, suspend).expect("there is a code");
    assert_eq!(mfa_delete(&group), Some(MfaDelete::Enabled), "nobody turned it off");
    with_code(&mut group, switch(MfaDelete::Disabled)).expect("there is a code");
    assert_eq!(mfa_delete(&group), Some(MfaDelete::Disabled));
}

/// object-api 17
#[test]
fn a_bucket_has_mfa_delete_or_lifecycle_rules() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let rules = |value: Option<&'static str>| {
        let value = value.map(Into::into);
        PutBucketSetting { bucket: BUCKET, kind: SettingKind::LIFECYCLE, value, known: None }.into()
    };
    group.run(rules(Some("rules"))).expect("it is set");
    assert_eq!(with_code(&mut group, switch(MfaDelete::Enabled)), Err(Refusal::MfaDeleteOrLifecycle));
    group.run(rules(None)).expect("it is removed");
    with_code(&mut group, switch(MfaDelete::Enabled)).expect("there are no rules");
    assert_eq!(group.run(rules(Some("rules"))), Err(Refusal::MfaDeleteOrLifecycle));
}

#[test]
fn a_change_of_a_setting_can_depend_on_what_it_was_made_from() {
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    let put = |value: &'static str, known| {
        PutBucketSetting { bucket: BUCKET, kind: SettingKind(1), value: Some(value.into()), known }.into()
    };
    group.run(put("a", Some(1))).expect("only versioning was configured before");
    assert_eq!(group.run(put("b", Some(1))), Err(Refusal::SettingsMoved));
    group.run(put("b", Some(2))).expect("it was made from the first");
}

#[test]
fn what_mfa_delete_and_first_settings_add_is_golden() {
    let name = || BucketName::parse("photos").expect("a name");
    let settings = vec![(SettingKind(5), "a=b".into())];
    let (owner, lock, group) = ("root".to_owned(), None, GroupId(3));
    let create = CreateBucket {
        name: name(),
        owner: owner.clone(),
        group,
        lock,
        settings: settings.clone(),
        origin: None,
    };
    let open = OpenBucket { bucket: BUCKET, name: name(), owner, lock, settings, origin: None };
    let conditional = PutBucketSetting { bucket: BUCKET, kind: SettingKind(5), value: None, known: Some(7) };
    let refusal = |refusal| record_at(FormatLevel::Three, OutcomeRecord(Err(refusal)));
    let mut group = group_at(FormatLevel::Three, VersioningState::Enabled);
    with_code(&mut group, switch(MfaDelete::Enabled)).expect("there is a code");
    let by_id = delete("a", Some(VersionId::Null));
    let all = [
        ("put versioning with mfa delete", golden::command(switch(MfaDelete::Enabled).into())),
        ("delete with code", golden::command(CommandBody::from(by_id).with(Guard::MfaVerified))),
        ("put versioning with code", {
            golden::command(CommandBody::from(switch(MfaDelete::Disabled)).with(Guard::MfaVerified))
        }),
        ("bucket", group.answer_bytes(GetBucket { bucket: BUCKET })),
        ("create bucket with settings", golden::command(create.into())),
        ("open bucket with settings", golden::command(open.into())),
        ("put bucket setting on condition", golden::command(conditional.into())),
        ("needs mfa code", refusal(Refusal::NeedsMfaCode)),
        ("mfa delete or lifecycle", refusal(Refusal::MfaDeleteOrLifecycle)),
        ("settings moved", refusal(Refusal::SettingsMoved)),
    ];
    pinned(&all, &expect_file!["../golden/level-3-mfa-delete.txt"]);
}
