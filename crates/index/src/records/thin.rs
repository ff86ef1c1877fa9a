//! What rows keep of thin versions: the form of a manifest's data, and each bucket's setting.

use super::manifest::length_of;
use super::{DataEncryption, ManifestBody, ManifestRecord, record};
use crate::codec::wire;
use esker_seal::SealedKey;
use esker_types::{Extent, ManifestId, Sequence};

/// What a manifest has that replaced another one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewritten {
    /// The uploaded manifest that it descends from. Manifests of one origin have the same content (thin 5).
    pub origin: ManifestId,
    /// None if its data is whole again.
    pub thin: Option<Thin>,
}
wire! { Rewritten { origin, thin } }

/// Data that is stored as compressed frames.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Thin {
    /// The length of the content.
    pub size: u64,
    /// What the frames refer to, if they are a delta.
    pub base: Option<Base>,
}
wire! { Thin { size, base } }

/// All that a delta's reader needs of its base. Manifests never change, so this copy stays true, and nobody has to follow the id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Base {
    /// The manifest that owns the data. The delta holds a reference to it (thin 11).
    pub manifest: ManifestId,
    /// The version that had it then. Only a hint, since forks number their versions anew.
    pub sequence: Sequence,
    /// The length of its content.
    pub size: u64,
    /// Whether its data is compressed frames.
    pub is_compressed: bool,
    /// Its data.
    pub extents: Vec<Extent>,
    /// How that is encrypted, if it is.
    pub encryption: Option<Box<DataEncryption>>,
    /// Its data key, sealed with the delta's (thin 12).
    pub key: Option<SealedKey>,
}
wire! { Base { manifest, sequence, size, is_compressed, extents, encryption, key } }

impl Base {
    /// Describes a manifest that is no delta, and whose content is `size` bytes long.
    pub fn of(
        (manifest, record): (ManifestId, &ManifestRecord),
        sequence: Sequence,
        size: u64,
        key: Option<SealedKey>,
    ) -> Base {
        let (extents, encryption) = (record.extents().to_vec(), record.encryption.clone());
        Base { manifest, sequence, size, is_compressed: record.thin().is_some(), extents, encryption, key }
    }

    /// Its manifest, without its parts and its origin.
    pub fn record(&self) -> ManifestRecord {
        let thin = Some(Thin { size: self.size, base: None });
        ManifestRecord {
            encryption: self.encryption.clone(),
            rewritten: self.is_compressed.then(|| Box::new(Rewritten { origin: self.manifest, thin })),
            ..ManifestRecord::plain(ManifestBody::Extents(self.extents.clone()))
        }
    }

    /// How many bytes it stores, before redundancy.
    pub fn stored_length(&self) -> u64 {
        length_of(&self.extents)
    }
}

/// How many live deltas have a manifest as their base. No row: none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeltaCount(pub u64);
record! { "count of deltas", DeltaCount(count) }

/// Which of a bucket's versions may become thin.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ThinSetting {
    /// Any version may be compressed.
    pub compress: bool,
    /// Noncurrent versions may become deltas, and their bases be compressed.
    pub history: bool,
    /// Encrypted versions are included.
    pub allow_encrypted: bool,
}
wire! { ThinSetting { compress, history, allow_encrypted } }

impl ThinSetting {
    /// Whether any version may become thin.
    pub fn is_on(self) -> bool {
        self.compress || self.history
    }
}

/// A bucket that has or had thinning turned on, or has received thin data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ThinningRecord {
    /// Its setting.
    pub setting: ThinSetting,
    /// Rises whenever the setting or the progress is set.
    pub revision: u64,
    /// Rises while a node works on the bucket.
    pub heartbeat: u64,
    /// Rises whenever a version comes to share thin data, which the job may have walked past (thin 17).
    pub arrivals: u64,
    /// The state of its job, opaque to the index; empty at first.
    pub progress: String,
}
record! { "state of thinning", ThinningRecord { setting, revision, heartbeat, arrivals, progress } }

impl ThinningRecord {
    /// Longest progress, in bytes.
    pub const PROGRESS_BYTES_MAX: usize = 32 << 10;
}
