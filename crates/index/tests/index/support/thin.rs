//! Versions as a worker sees them, and the commands that rewrite them.

use super::import::{create, created, fill, open, versioning};
use super::requests::{BUCKET, copy, data, delete, put};
use super::rows::Group;
use super::snapshots::create_fork_as;
use esker_index::command::{
    ActivateBucket, Attachments, ChangeThinning, CommandBody, CopyObject, CreateBucket, DeleteObject,
    EncryptVersion, EnvelopeHolder, FinishFilling, NewBase, NewData, NewEnvelope, NewForm, OpenBucket,
    PutObject, Rewrap, RewriteVersions, ShareVersions, SharedVersion, StartFork, StoredData, Target,
    ThinningChange, UndoKeys, UndoneKey,
};
use esker_index::keys::{self, RowKind};
use esker_index::query::GetThinning;
use esker_index::records::{
    Encryption, KeptRecord, ManifestRecord, Record as _, ThinSetting, ThinningRecord, VersionRecord,
};
use esker_index::rows::{MemoryRows, ReadRows as _};
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt, sealed_length};
use esker_types::{BucketId, BucketName, ManifestId, ObjectKey, Sequence, VersioningState};

pub(crate) const EVERYTHING: ThinSetting =
    ThinSetting { compress: true, history: true, allow_encrypted: true };

/// A bucket that keeps versions, and lets all of them become thin.
pub(crate) fn thinned() -> Group {
    let mut group = created(None, None);
    group.run(versioning(VersioningState::Enabled).into()).expect("it is set");
    set_thinning(&mut group, BUCKET, EVERYTHING);
    group
}

pub(crate) fn thinning(group: &Group, bucket: BucketId) -> ThinningRecord {
    group.answer(&GetThinning { bucket }).expect("it exists").record
}

pub(crate) fn set_thinning(group: &mut Group, bucket: BucketId, setting: ThinSetting) {
    let (revision, progress) = (thinning(group, bucket).revision, String::new());
    let change = ThinningChange::Set { revision, setting, progress };
    group.run(ChangeThinning { bucket, change }.into()).expect("it is set");
}

/// Creates an ordinary bucket, which must have the next id.
pub(crate) fn create_bucket(group: &mut Group, bucket: BucketId) {
    let name = BucketName::parse(&format!("bucket-{}", bucket.0)).expect("a name");
    group.run(CreateBucket { name: name.clone(), ..create(None) }.into()).expect("the name is free");
    group.run(OpenBucket { bucket, name: name.clone(), ..open(None) }.into()).expect("it opens");
    group.run(ActivateBucket { name, bucket }.into()).expect("it is shown");
}

/// Forks the current objects of the first bucket into one with the next id, which expires after a second.
pub(crate) fn fork(group: &mut Group, bucket: BucketId) {
    group.now = group.now.plus_millis(1_000);
    create_fork_as(group, &format!("fork-{}", bucket.0), bucket);
    fill(group, StartFork { bucket, source: BUCKET, at: None, keep_seconds: Some(1) }).expect("it starts");
    let mut current = all_stored(&group.rows);
    current.retain(|it| it.target.bucket == BUCKET && it.removed.is_none());
    current.dedup_by(|older, newer| older.target == newer.target);
    for some in current.chunks(ShareVersions::VERSIONS_MAX) {
        let shared =
            |it: &Seen| SharedVersion { key: it.target.key.clone(), sequence: it.sequence, has_tags: true };
        let versions = some.iter().map(shared).collect();
        fill(group, ShareVersions { bucket, versions, author: None }).expect("they are shared");
    }
    fill(group, FinishFilling { bucket }).expect("it finishes");
}

/// A present or kept version, as it was when it was read.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Seen {
    pub(crate) target: Target,
    pub(crate) sequence: Sequence,
    pub(crate) record: VersionRecord,
    /// The change that removed it, if it is kept.
    pub(crate) removed: Option<Sequence>,
}

/// By bucket and key, newest first, with delete markers.
pub(crate) fn all_stored(rows: &MemoryRows) -> Vec<Seen> {
    let mut all = Vec::new();
    for (row, value) in rows.iter() {
        let kind = RowKind::of(row).expect("a kind");
        let (record, removed) = match kind {
            RowKind::Version => (VersionRecord::decode(value.clone()).expect("a version"), None),
            RowKind::Kept => {
                let kept = KeptRecord::decode(value.clone()).expect("a kept version");
                (kept.version, Some(kept.removed))
            }
            _ => continue,
        };
        let (key, sequence) = keys::split_version(row).expect("a version's key");
        let key = ObjectKey::parse(String::from_utf8(key).expect("text")).expect("a key");
        let target = Target { bucket: kind.bucket_of(row).expect("a bucket"), key };
        all.push(Seen { target, sequence, record, removed });
    }
    all.sort_by_cached_key(|it| keys::version(it.target.bucket, it.target.key.as_bytes(), it.sequence));
    all
}

pub(crate) fn manifest(rows: &MemoryRows, id: ManifestId) -> Option<ManifestRecord> {
    let value = rows.get(&keys::manifest(id)).expect("a row")?;
    Some(ManifestRecord::decode(value).expect("a manifest"))
}

/// The newest present version.
pub(crate) fn newest(group: &Group, target: &Target) -> Option<Seen> {
    all_stored(&group.rows).into_iter().find(|it| it.target == *target && it.removed.is_none())
}

/// Five bytes in `data(number)`.
pub(crate) fn plain(key: &str, number: u64) -> PutObject {
    put(key, NewData::Stored(StoredData::complete(data(number))))
}

/// The same under the key `k` of the ring.
pub(crate) fn sealed(key: &str, number: u64) -> PutObject {
    let attachments = Attachments { encryption: Some(encryption(number)), ..Attachments::default() };
    PutObject { attachments, ..plain(key, number) }
}

pub(crate) fn salt(number: u64) -> Salt {
    let mut salt = [2; Salt::BYTES];
    salt[..8].copy_from_slice(&number.to_be_bytes());
    Salt(salt)
}

fn encryption(number: u64) -> Box<Encryption> {
    let envelope = Envelope {
        mode: EncryptionMode::Managed,
        key_name: "k".to_owned(),
        context: String::new(),
        bucket_key: false,
        identity: DataIdentity(u128::from(number).to_be_bytes()),
        salt: salt(0),
        sealed_key: [3; Envelope::SEALED_KEY_BYTES],
    };
    Box::new(Encryption { envelope, salt: Some(salt(number)) })
}

pub(crate) fn upload(group: &mut Group, put: PutObject) -> Seen {
    let target = put.target.clone();
    group.run(put.into()).expect("it is stored");
    newest(group, &target).expect("it is there")
}

/// Returns the first of its versions.
pub(crate) fn rewrite(group: &mut Group, command: RewriteVersions) -> Seen {
    let place = (command.target.clone(), command.sequences[0]);
    group.run(command.into()).expect("it is rewritten");
    at(group, &place.0, place.1).expect("it is there")
}

pub(crate) fn at(group: &Group, target: &Target, sequence: Sequence) -> Option<Seen> {
    all_stored(&group.rows).into_iter().find(|it| it.target == *target && it.sequence == sequence)
}

impl Seen {
    pub(crate) fn data(&self) -> Option<ManifestId> {
        self.record.object()?.manifest
    }

    pub(crate) fn manifest(&self) -> ManifestId {
        self.data().expect("it has data")
    }

    pub(crate) fn envelope(&self) -> Option<&Envelope> {
        self.record.object()?.envelope.as_deref()
    }

    pub(crate) fn again(&self, group: &Group) -> Seen {
        at(group, &self.target, self.sequence).expect("it is still there")
    }

    /// Into `data(number)`, as the two below.
    pub(crate) fn compress(&self, number: u64) -> RewriteVersions {
        RewriteVersions {
            target: self.target.clone(),
            sequences: vec![self.sequence],
            seen: self.manifest(),
            form: NewForm::Compressed,
            data: StoredData::complete(data(number)),
            length: 3,
            salt: self.envelope().map(|_| salt(number)),
        }
    }

    pub(crate) fn delta(&self, base: &Seen, number: u64) -> RewriteVersions {
        let key = self.envelope().map(|_| [5; Envelope::SEALED_KEY_BYTES]);
        let form = NewForm::Delta(NewBase { sequence: base.sequence, seen: base.manifest(), key });
        RewriteVersions { form, length: 2, ..self.compress(number) }
    }

    pub(crate) fn expand(&self, number: u64) -> RewriteVersions {
        let length = self.envelope().map_or(5, |_| sealed_length(5));
        RewriteVersions { form: NewForm::Whole, length, ..self.compress(number) }
    }

    pub(crate) fn remove(&self) -> CommandBody {
        DeleteObject { target: self.target.clone(), ..delete("a", Some(self.record.id.clone())) }.into()
    }

    pub(crate) fn copy_to(&self, target: Target) -> CommandBody {
        let (source, version) = (self.target.clone(), Some(self.record.id.clone()));
        CopyObject { source, target, version, ..copy("a", "b") }.into()
    }

    /// Makes a copy of it the current version, by an undo.
    pub(crate) fn restore(&self, group: &Group) -> CommandBody {
        let (Target { bucket, key }, restored) = (self.target.clone(), Some(self.sequence));
        let expected = newest(group, &self.target).map(|it| it.sequence);
        UndoKeys { bucket, keys: vec![UndoneKey { key, expected, restored }], author: None, entropy: 0 }
            .into()
    }

    pub(crate) fn encrypt(&self, number: u64) -> CommandBody {
        let (target, data) = (self.target.clone(), NewData::Stored(StoredData::complete(data(number))));
        let (sequence, encryption) = (self.sequence, encryption(number));
        EncryptVersion { target, sequence, size: 5, data, encryption, plain: self.data() }.into()
    }

    pub(crate) fn rewrap(&self, key_name: &str) -> CommandBody {
        let old = self.envelope().expect("it is encrypted");
        let envelope = Envelope { key_name: key_name.to_owned(), ..old.clone() };
        let (target, holder) = (self.target.clone(), EnvelopeHolder::Version(self.sequence));
        Rewrap { envelopes: vec![NewEnvelope { target, holder, replaces: old.salt, envelope }] }.into()
    }
}
