//! The listings of thin versions, against naive ones.

use super::model::{Store, steps};
use super::{OTHER, pair};
use crate::support::import::filling;
use crate::support::requests::{BUCKET, delete, put};
use crate::support::rows::Group;
use crate::support::thin::{
    EVERYTHING, Seen, all_stored, create_bucket, manifest, plain, sealed, set_thinning, thinning, upload,
};
use esker_index::command::{NewData, SealBucket};
use esker_index::query::{
    BaseEntry, BaseState, CountReferences, Form, GetThinning, ListBases, ListForms, ListThinning, Sealing,
    StoredForm,
};
use esker_index::records::ManifestRecord;
use esker_seal::EncryptionMode;
use esker_types::{BucketId, ManifestId, Sequence};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// All that the listings follow from.
struct Naive {
    versions: Vec<Seen>,
    /// Those of versions, and their bases.
    manifests: BTreeMap<ManifestId, ManifestRecord>,
}

impl Naive {
    fn of(group: &Group) -> Naive {
        let versions = all_stored(&group.rows);
        let read = |id| (id, manifest(&group.rows, id).expect("it is there"));
        let mut manifests: BTreeMap<_, _> = versions.iter().filter_map(Seen::data).map(read).collect();
        let bases: Vec<_> = manifests.values().filter_map(|it| Some(it.base()?.manifest)).collect();
        manifests.extend(bases.into_iter().map(read));
        Naive { versions, manifests }
    }

    fn users(&self, id: ManifestId) -> u64 {
        self.versions.iter().filter(|it| it.data() == Some(id)).count() as u64
    }

    fn deltas(&self, id: ManifestId) -> u64 {
        self.manifests.values().filter(|it| it.base().is_some_and(|base| base.manifest == id)).count() as u64
    }

    /// With 0 for every key of the ring.
    fn form(&self, version: &Seen) -> Option<StoredForm> {
        let (id, sequence) = (version.data()?, version.sequence);
        let of_key = || self.versions.iter().filter(|it| it.target == version.target);
        let newer = || of_key().filter(|it| it.sequence > sequence);
        let is_current = version.removed.is_none() && newer().all(|it| it.removed.is_some());
        let superseded = newer().map(|it| it.sequence).chain(version.removed).min().filter(|_| !is_current);
        let record = &self.manifests[&id];
        let form = match record.base() {
            Some(base) => Form::Delta(BaseState {
                manifest: base.manifest,
                version: of_key()
                    .find(|it| it.sequence == base.sequence && it.data() == Some(base.manifest))
                    .map(|it| it.sequence),
                stored: self.manifests[&base.manifest].stored_length(),
                deltas: self.deltas(base.manifest),
            }),
            None if record.thin().is_some() => Form::Compressed,
            None if record.extents().is_empty() => Form::Inline,
            None => Form::Whole,
        };
        Some(StoredForm {
            key: version.target.key.clone(),
            sequence,
            id: version.record.id.clone(),
            superseded,
            size: 5,
            sealing: version.envelope().map_or(Sealing::Plain, |_| Sealing::Ring(0)),
            manifest: id,
            form,
            stored: record.stored_length(),
            versions: self.users(id),
            deltas: self.deltas(id),
        })
    }

    fn check_forms(&self, group: &Group, bucket: BucketId, prefix: &str, limit: usize) {
        let is_listed = |it: &&Seen| it.target.bucket == bucket && it.target.key.as_str().starts_with(prefix);
        let listed: Vec<_> = self.versions.iter().filter(is_listed).collect();
        let (mut query, mut forms) =
            (ListForms { bucket, prefix: prefix.into(), after: None, limit }, Vec::new());
        let mut start = 0;
        loop {
            let page = group.answer(&query).expect("it exists");
            forms.extend(page.forms);
            let Some((key, sequence)) = page.next else {
                assert!(listed.len() - start <= limit.max(1), "the last page is too long");
                break;
            };
            let is_last = |it: &&Seen| it.target.key.as_str() == key && it.sequence == sequence;
            let end = 1 + listed.iter().position(is_last).expect("it resumes after a version");
            assert!(start < end && end - start <= limit.max(1) && end < listed.len(), "{start}..{end}");
            let is_filled_by_key = end - start == limit.max(1) && listed[start].target == listed[end].target;
            assert!(listed[end - 1].target != listed[end].target || is_filled_by_key, "{start}..{end}");
            (start, query.after) = (end, Some((key, sequence)));
        }
        for form in &mut forms {
            if let Sealing::Ring(number) = &mut form.sealing {
                *number = 0;
            }
        }
        let expected: Vec<_> = listed.into_iter().filter_map(|it| self.form(it)).collect();
        assert_eq!(forms, expected, "{prefix:?}, {limit}");
    }

    fn check_bases(&self, group: &Group, limit: usize) {
        let entry = |(&manifest, record): (_, &ManifestRecord)| BaseEntry {
            manifest,
            deltas: self.deltas(manifest),
            versions: self.users(manifest),
            extents: record.extents().to_vec(),
        };
        let expected: Vec<_> = self.manifests.iter().map(entry).filter(|it| it.deltas > 0).collect();
        let mut after = None;
        for page in expected.chunks(limit).chain([&[][..]]) {
            assert_eq!(group.answer(&ListBases { after, limit }), page);
            after = page.last().map(|it| it.manifest);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn forms_bases_and_references_are_those_of_a_naive_listing_in_pages_of_any_size(steps in steps()) {
        let mut store = Store::new();
        steps.into_iter().for_each(|step| store.run(step));
        let (group, naive) = (&store.group, Naive::of(&store.group));
        for limit in [0, 1, 2, 3, 4, 7, usize::MAX] {
            for &bucket in &store.buckets {
                ["", "a", "a/", "c"].into_iter().for_each(|prefix| naive.check_forms(group, bucket, prefix, limit));
            }
            naive.check_bases(group, limit.max(1));
        }
        let manifests: Vec<_> = naive.manifests.keys().copied().collect();
        let users: Vec<_> = manifests.iter().map(|id| naive.users(*id)).collect();
        prop_assert_eq!(group.answer(&CountReferences { manifests }), users);
    }
}

fn forms(group: &Group, after: Option<(String, Sequence)>) -> Option<Vec<StoredForm>> {
    Some(group.answer(&ListForms { bucket: BUCKET, prefix: String::new(), after, limit: 99 })?.forms)
}

#[test]
fn forms_leave_out_what_has_no_bytes_and_can_skip_the_rest_of_a_key() {
    let (mut group, ..) = pair(plain);
    let inline = upload(&mut group, put("b", NewData::Inline("bytes".into())));
    let mut empty = put("c", NewData::Empty);
    empty.object.size = 0;
    upload(&mut group, empty);
    group.run(delete("d", None).into()).expect("it gets a marker");
    let found = forms(&group, Some(("a".into(), Sequence(0)))).expect("it exists");
    let found: Vec<_> = found.iter().map(|it| (it.sequence, it.form, it.superseded)).collect();
    assert_eq!(found, [(inline.sequence, Form::Inline, None)]);
}

// thin 12
#[test]
fn forms_have_equal_sealings_only_for_an_equal_mode_key_and_context() {
    use EncryptionMode::{Customer, Managed, Named};
    let (mut group, ..) = pair(plain);
    let ways = [
        (Managed, "k", ""),
        (Named, "k", ""),
        (Named, "l", ""),
        (Named, "k", "e30="),
        (Named, "k", ""),
        (Customer, "", ""),
    ];
    for (number, (mode, key_name, context)) in (3..).zip(ways) {
        let mut put = sealed(&format!("b{number}"), number);
        let envelope = &mut put.attachments.encryption.as_mut().expect("it is encrypted").envelope;
        (envelope.mode, envelope.key_name, envelope.context) = (mode, key_name.into(), context.into());
        upload(&mut group, put);
    }
    let found: Vec<_> = forms(&group, None).expect("it exists").iter().map(|it| it.sealing).collect();
    assert_eq!(
        found,
        [&[Sealing::Plain; 2][..], &[0, 1, 2, 3, 1].map(Sealing::Ring), &[Sealing::Customer]].concat()
    );
}

#[test]
fn only_open_buckets_with_a_state_of_thinning_are_listed() {
    let (mut group, ..) = pair(plain);
    for bucket in (2..=5).map(BucketId) {
        create_bucket(&mut group, bucket);
        if bucket != BucketId(3) {
            set_thinning(&mut group, bucket, EVERYTHING);
        }
    }
    group.run(SealBucket { bucket: OTHER }.into()).expect("it is empty");
    let expected =
        [1, 4, 5].map(|id| group.answer(&GetThinning { bucket: BucketId(id) }).expect("it exists"));
    for limit in 1..=4 {
        let mut after = None;
        for page in expected.chunks(limit).chain([&[][..]]) {
            assert_eq!(group.answer(&ListThinning { after, limit }), page);
            after = page.last().map(|it| it.bucket);
        }
    }
    let first = &expected[0];
    let sequence = all_stored(&group.rows)[0].sequence;
    assert_eq!((first.sequence, first.is_filling, first.record.setting), (sequence, false, EVERYTHING));
    assert_eq!(thinning(&group, BucketId(3)), Default::default());
    assert_eq!(group.answer(&GetThinning { bucket: OTHER }), None);
    assert_eq!(
        group.answer(&ListForms { bucket: OTHER, prefix: String::new(), after: None, limit: 1 }),
        None
    );
    assert!(filling().answer(&GetThinning { bucket: BUCKET }).expect("it exists").is_filling);
}
