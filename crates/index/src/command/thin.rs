//! Changes to the form in which versions are stored. Clients see the same versions before and after.

use super::family::{Payload, command, family};
use super::{CommandBody, NewStripes, StoredData, Target};
use crate::apply::{Applied, Context, thin};
use crate::codec::{encoding, wire};
use crate::records::{Base, DataEncryption, ManifestBody, ManifestRecord, Rewritten, Thin, ThinSetting};
use esker_seal::{Salt, SealedKey, sealed_length};
use esker_types::{BucketId, DataId, Extent, FormatLevel, ManifestId, Sequence};

family! {
    /// Commands about thin versions.
    #[expect(clippy::large_enum_variant, reason = "other families make a command as large")]
    Thin(ThinCommand): RewriteVersions, ChangeThinning,
}

/// Gives versions of one key new data with the same content (thin 2).
///
/// `VersionMoved` if a version or the base is no longer as it was seen, `JobChanged` if the bucket's setting forbids the form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RewriteVersions {
    /// The key.
    pub target: Target,
    /// Present or kept versions, newest first; at most [`RewriteVersions::VERSIONS_MAX`].
    pub sequences: Vec<Sequence>,
    /// The manifest that all of them have.
    pub seen: ManifestId,
    /// The form of the new data.
    pub form: NewForm,
    /// The new data, which no node may lack.
    pub data: StoredData,
    /// Its stored length.
    pub length: u64,
    /// The salt with which it is sealed under the versions' data key, if they have one.
    pub salt: Option<Salt>,
}
wire! { RewriteVersions { target, sequences, seen, form, data as WithStripes, length, salt } }

encoding! {
    /// Stored data with all its fields, for commands that have had stripes from the start.
    WithStripes for StoredData:
        |stored, w| w.put(&stored.data).put(&stored.late).put(&stored.stripes),
        |r| Ok(StoredData { data: r.get()?, late: r.get()?, stripes: r.get::<NewStripes>()? })
}

/// The form of rewritten data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewForm {
    /// The content itself.
    Whole,
    /// Frames that stand alone.
    Compressed,
    /// Frames that refer to a base.
    Delta(NewBase),
}
wire! { enum NewForm { 0 => Whole, 1 => Compressed, 2 => Delta(base) } }

/// The base of a new delta. It is named by a version, since a manifest's id alone might be garbage (thin 10).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewBase {
    /// A version of the same key.
    pub sequence: Sequence,
    /// Its manifest.
    pub seen: ManifestId,
    /// Its data key, sealed with the delta's.
    pub key: Option<SealedKey>,
}
wire! { NewBase { sequence, seen, key } }

impl RewriteVersions {
    /// Most versions that one command names.
    pub const VERSIONS_MAX: usize = 100;

    /// The manifest that replaces `old`, whose content is `size` bytes long. `base` describes the one in [`NewForm::Delta`].
    pub fn manifest(&self, old: ManifestRecord, size: u64, base: Option<Base>) -> ManifestRecord {
        let thin = (self.form != NewForm::Whole).then_some(Thin { size, base });
        let rewritten = Some(Box::new(Rewritten { origin: old.origin(self.seen), thin }));
        let salts = Vec::from_iter(self.salt);
        ManifestRecord {
            body: ManifestBody::Extents(vec![Extent {
                data: self.data.data,
                offset: 0,
                length: self.length,
            }]),
            parts: old.parts,
            encryption: old.encryption.map(|old| Box::new(DataEncryption { identity: old.identity, salts })),
            rewritten,
        }
    }

    /// Thin data must be shorter than whole data, which tells them apart if their manifest is lost.
    pub(crate) fn has_length_for(&self, size: u64) -> bool {
        let whole = if self.salt.is_some() { sealed_length(size) } else { size };
        if self.form == NewForm::Whole { self.length == whole } else { (1..size).contains(&self.length) }
    }
}

impl Payload for RewriteVersions {
    const NUMBER: u8 = 106;
    const LEVEL: FormatLevel = FormatLevel::Six;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        thin::rewrite(context, self)
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.data.new_data(self.length)
    }
}

/// Changes a bucket's setting, or the progress of its job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeThinning {
    /// The incarnation.
    pub bucket: BucketId,
    /// What changes.
    pub change: ThinningChange,
}
command! { ChangeThinning { bucket, change } = 107, level: Six, adds_data: false => thin::change }

/// What a [`ChangeThinning`] does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ThinningChange {
    /// Replaces both. `JobChanged` unless the row has this revision; a missing row has 0.
    Set {
        /// The revision that was read.
        revision: u64,
        /// The new setting.
        setting: ThinSetting,
        /// The new progress.
        progress: String,
    },
    /// Shows that a node is still working on the bucket.
    Renew,
}
wire! { enum ThinningChange { 0 => Set { revision, setting, progress }, 1 => Renew } }
