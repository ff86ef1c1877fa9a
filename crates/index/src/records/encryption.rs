//! What rows keep of encrypted data. Nothing here opens it.

use super::record;
use crate::codec::wire;
use esker_seal::{DataIdentity, EncryptionMode, Envelope, Salt};
use esker_types::FormatLevel;

/// The format of a record that may have something about encryption. Without any it keeps the bytes of level 3. With it, it is
/// never written in an older format, whose reader would take ciphertext for the object.
pub(super) fn format_level<T>(encryption: Option<T>, group: FormatLevel) -> FormatLevel {
    encryption.map_or(group.min(FormatLevel::Three), |_| FormatLevel::Four)
}

/// How many versions and unfinished uploads have an envelope that one key of the ring opens. No row: none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EnvelopeCount(pub u64);
record! { "count of envelopes", EnvelopeCount(count) }

/// How the data of a new version is encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encryption {
    /// The key of its data, sealed.
    pub envelope: Envelope,
    /// The salt of a body that comes with the version. Empty bodies have none, and neither have copies and uploads: their data
    /// has its salts already, or gets them with its parts.
    pub salt: Option<Salt>,
}
wire! { Encryption { envelope, salt } }

impl Encryption {
    /// Whether it is within its bounds.
    pub(crate) fn is_bounded(&self) -> bool {
        self.envelope.key_name.len() <= Envelope::KEY_NAME_BYTES_MAX
            && self.envelope.context.len() <= Envelope::CONTEXT_BYTES_MAX
    }

    /// What the manifest of its data keeps.
    pub(crate) fn of_data(&self, salts: Vec<Salt>) -> Box<DataEncryption> {
        Box::new(DataEncryption { identity: self.envelope.identity, salts })
    }
}

/// What encrypted data was encrypted with, but for its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataEncryption {
    /// Envelopes of this data have the same.
    pub identity: DataIdentity,
    /// One for the bytes in a manifest, or for each of its extents.
    pub salts: Vec<Salt>,
}
wire! { DataEncryption { identity, salts } }

wire! { Salt(bytes) }
wire! { DataIdentity(bytes) }
wire! { EncryptionMode: |mode, w| w.u8(mode.number()), |r| EncryptionMode::from_number(r.u8()?).ok_or(r.malformed()); }
// Data of a later format would be taken for damaged, so its envelope can't be read either.
wire! { Envelope { [Envelope::FORMAT] mode, key_name, context, bucket_key, identity, salt, sealed_key } }
