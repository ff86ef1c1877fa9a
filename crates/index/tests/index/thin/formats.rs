//! The bytes of thin versions: commands, rows and queries.

use crate::support::golden::{self, pinned, query, record_at};
use crate::support::requests::{BUCKET, data, group_at, put, target};
use crate::support::stripes::stripe_of;
use crate::support::thin::{EVERYTHING, all_stored, manifest, plain, sealed, thinning};
use esker_index::command::{
    ChangeThinning, CommandBody, NewData, NewStripes, RaiseLevel, StoredData, ThinningChange,
};
use esker_index::keys;
use esker_index::query::{GetThinning, ListBases, ListForms, ListThinning, Query};
use esker_index::records::{DeltaCount, Record as _};
use esker_seal::EncryptionMode;
use esker_types::{BucketId, FormatLevel, Sequence, VersioningState};
use expect_test::expect_file;

const LEVEL: FormatLevel = FormatLevel::Six;

/// The commands succeed in their order, so that they also serve the fuzzer as a seed.
#[test]
fn the_bytes_of_thin_versions_are_pinned() {
    let (mut group, mut all) = (group_at(FormatLevel::Five, VersioningState::Enabled), Vec::new());
    let mut run = |name: &str, body: CommandBody| {
        all.push((format!("command: {name}"), golden::command(body.clone())));
        group.run(body).expect("it is done");
        all_stored(&group.rows)
    };
    let of_bucket = |change| CommandBody::from(ChangeThinning { bucket: BUCKET, change });
    run("raise the level", RaiseLevel { level: LEVEL }.into());
    run("set", of_bucket(ThinningChange::Set { revision: 0, setting: EVERYTHING, progress: "p".into() }));
    run("renew", of_bucket(ThinningChange::Renew));
    run("put", plain("a", 1).into());
    let seen = run("put", plain("a", 2).into());
    let seen = run("compress", seen[0].compress(3).into());
    let seen = run("delta", seen[1].delta(&seen[0], 4).into());
    run("copy the delta", seen[1].copy_to(target("c")));
    run("put encrypted", sealed("b", 5).into());
    let seen = run("put encrypted", sealed("b", 6).into());
    let seen = run("encrypted delta", seen[3].delta(&seen[2], 7).into());
    run("make whole", seen[4].expand(8).into());
    run("put inline", put("d", NewData::Inline("bytes".into())).into());
    let mut by_customer = sealed("e", 9);
    let envelope = &mut by_customer.attachments.encryption.as_mut().expect("it is encrypted").envelope;
    (envelope.mode, envelope.key_name) = (EncryptionMode::Customer, String::new());
    run("put with a client's key", by_customer.into());

    let mut coded = seen[0].compress(10);
    let stripes = NewStripes { staged_before: 1, stripes: vec![(1, stripe_of("1+1", 0))] };
    coded.data = StoredData { stripes, ..coded.data };
    all.push(("command: with stripes".into(), golden::command(coded.into())));

    for (name, number) in [("compressed", 3), ("delta", 4), ("encrypted delta", 7), ("whole again", 8)] {
        let record = manifest(&group.rows, data(number).manifest()).expect("it is there");
        assert_eq!(record.encode(FormatLevel::Five), record.encode(LEVEL), "no format leaves its form out");
        all.push((format!("manifest: {name}"), record_at(LEVEL, record)));
    }
    all.extend([
        ("key: thinning".into(), keys::thinning(BUCKET)),
        ("row: thinning".into(), record_at(LEVEL, thinning(&group, BUCKET))),
        ("key: deltas".into(), keys::deltas(data(3).manifest())),
        ("row: deltas".into(), record_at(LEVEL, DeltaCount(7))),
    ]);
    let forms =
        |prefix: &str, after, limit| ListForms { bucket: BUCKET, prefix: prefix.into(), after, limit };
    let queries: [(_, Query); 6] = [
        ("thinning", GetThinning { bucket: BUCKET }.into()),
        ("no bucket", GetThinning { bucket: BucketId(9) }.into()),
        ("buckets", ListThinning { after: Some(BucketId(0)), limit: 2 }.into()),
        ("bases", ListBases { after: Some(data(1).manifest()), limit: 2 }.into()),
        ("forms", forms("", None, 9).into()),
        ("a page of forms", forms("b", Some(("a".into(), Sequence(0))), 1).into()),
    ];
    for (name, asked) in queries {
        all.push((format!("query: {name}"), query(asked.clone())));
        all.push((format!("answer: {name}"), group.answer_bytes(asked)));
    }
    let all: Vec<_> = all.iter().map(|(name, bytes)| (name.as_str(), bytes.clone())).collect();
    pinned(&all, &expect_file!["../../golden/level-6-thin.txt"]);
}

#[test]
fn manifests_that_were_never_rewritten_keep_their_bytes_at_level_6() {
    let mut group = group_at(LEVEL, VersioningState::Enabled);
    for (number, put) in [(1, plain("a", 1)), (2, sealed("a", 2))] {
        group.run(put.into()).expect("it is stored");
        let record = manifest(&group.rows, data(number).manifest()).expect("it is there");
        assert_eq!(record.encode(FormatLevel::Five), record_at(LEVEL, record));
    }
}
