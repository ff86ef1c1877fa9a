//! What rows keep of encrypted data. Nothing here opens it.

use super::Record;
use crate::codec::{Malformed, Reader, Writer};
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

impl Record for EnvelopeCount {
    const NAME: &'static str = "count of envelopes";

    fn write(&self, w: &mut Writer) {
        w.u64(self.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        r.u64().map(EnvelopeCount)
    }
}

/// How the data of a new version is encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encryption {
    /// The key of its data, sealed.
    pub envelope: Envelope,
    /// The salt of a body that comes with the version. Empty bodies have none, and neither have copies and uploads: their data
    /// has its salts already, or gets them with its parts.
    pub salt: Option<Salt>,
}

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

    pub(crate) fn write(&self, w: &mut Writer) {
        write_envelope(w, &self.envelope);
        write_salt(w, self.salt);
    }

    pub(crate) fn read(r: &mut Reader) -> Result<Encryption, Malformed> {
        Ok(Encryption { envelope: read_envelope(r)?, salt: read_salt(r)? })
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

impl DataEncryption {
    pub(crate) fn write(&self, w: &mut Writer) {
        w.raw(&self.identity.0).list(&self.salts, |w, salt| {
            w.raw(&salt.0);
        });
    }

    pub(crate) fn read(r: &mut Reader) -> Result<DataEncryption, Malformed> {
        let identity = DataIdentity(r.array()?);
        Ok(DataEncryption { identity, salts: r.list(|r| Ok(Salt(r.array()?)))? })
    }
}

pub(crate) fn write_envelope(w: &mut Writer, envelope: &Envelope) {
    w.u8(Envelope::FORMAT).u8(envelope.mode.number()).text(&envelope.key_name).text(&envelope.context);
    w.flag(envelope.bucket_key).raw(&envelope.identity.0).raw(&envelope.salt.0).raw(&envelope.sealed_key);
}

/// Data of a later format would be taken for damaged, so its envelope can't be read either.
pub(crate) fn read_envelope(r: &mut Reader) -> Result<Envelope, Malformed> {
    if r.u8()? != Envelope::FORMAT {
        return Err(r.malformed());
    }
    Ok(Envelope {
        mode: EncryptionMode::from_number(r.u8()?).ok_or(r.malformed())?,
        key_name: r.text()?,
        context: r.text()?,
        bucket_key: r.flag()?,
        identity: DataIdentity(r.array()?),
        salt: Salt(r.array()?),
        sealed_key: r.array()?,
    })
}

pub(crate) fn write_salt(w: &mut Writer, salt: Option<Salt>) {
    w.option(salt, |w, salt| {
        w.raw(&salt.0);
    });
}

pub(crate) fn read_salt(r: &mut Reader) -> Result<Option<Salt>, Malformed> {
    r.option(|r| Ok(Salt(r.array()?)))
}
