//! Changes to the encryption of versions that exist. Clients see the same versions before and after.

use super::family::{Payload, family};
use super::stripes::{read_stripes_field, with_stripes};
use super::{CommandBody, Fields, NewData, Target};
use crate::apply::{Applied, Context, encryption};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{Encryption, read_envelope, write_envelope};
use crate::rows::Rows;
use esker_seal::{Envelope, Salt, sealed_length};
use esker_types::{DataId, FormatLevel, ManifestId, Sequence, UploadId};

family! {
    /// Commands about the encryption of what is stored already.
    Encryption(EncryptionCommand): Rewrap, EncryptVersion,
}

/// Replaces envelopes with others of the same data keys. Those that are gone or have changed are passed over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewrap {
    /// At most [`Rewrap::ENVELOPES_MAX`].
    pub envelopes: Vec<NewEnvelope>,
}

impl Rewrap {
    /// Most envelopes that one command replaces.
    pub const ENVELOPES_MAX: usize = 100;
}

/// An envelope that replaces another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewEnvelope {
    /// The object.
    pub target: Target,
    /// Which of its versions or uploads.
    pub holder: EnvelopeHolder,
    /// The salt of the envelope that was opened, which identifies it.
    pub replaces: Salt,
    /// The new envelope. It differs in key name, salt and sealed key only.
    pub envelope: Envelope,
}

/// A row that can hold an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EnvelopeHolder {
    /// A version.
    Version(Sequence),
    /// An unfinished upload.
    Upload(UploadId),
}

impl Payload for Rewrap {
    const NUMBER: u8 = 104;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.list(&self.envelopes, |w, new| {
            new.target.write(w);
            match new.holder {
                EnvelopeHolder::Version(sequence) => w.u8(0).u64(sequence.0),
                EnvelopeHolder::Upload(upload) => w.u8(1).raw(upload.as_bytes()),
            };
            write_envelope(w.raw(&new.replaces.0), &new.envelope);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let envelopes = r.list(|r| {
            Ok(NewEnvelope {
                target: Target::read(r)?,
                holder: match r.u8()? {
                    0 => EnvelopeHolder::Version(Sequence(r.u64()?)),
                    1 => EnvelopeHolder::Upload(UploadId::from_bytes(r.array()?)),
                    _ => return Err(r.malformed()),
                },
                replaces: Salt(r.array()?),
                envelope: read_envelope(r)?,
            })
        })?;
        Ok(Rewrap { envelopes })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        encryption::rewrap(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }
}

/// Replaces the data of an unencrypted version with the same bytes, encrypted as one stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncryptVersion {
    /// The object.
    pub target: Target,
    /// The version's place in the order.
    pub sequence: Sequence,
    /// Length of the plaintext in bytes.
    pub size: u64,
    /// The encrypted data.
    pub data: NewData,
    /// Its envelope, which a key of the ring opens, and its salt.
    pub encryption: Box<Encryption>,
    /// The manifest whose bytes were read; `VersionMoved` if the version has another. Needs level 5. An imported version needs
    /// it, because an import can put other bytes at the same sequence.
    pub plain: Option<ManifestId>,
}

/// The tag of an optional field of [`EncryptVersion`].
const PLAIN: u8 = 1;

impl Payload for EncryptVersion {
    const NUMBER: u8 = 105;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.target.write(w);
        self.data.write(w.u64(self.sequence.0).u64(self.size));
        self.encryption.write(w);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(EncryptVersion {
            target: Target::read(r)?,
            sequence: Sequence(r.u64()?),
            size: r.u64()?,
            data: NewData::read(r)?,
            encryption: Box::new(Encryption::read(r)?),
            plain: None,
        })
    }

    fn fields(&self) -> Fields {
        let fields = Fields::default().with(PLAIN, self.plain, |w, plain| _ = w.raw(plain.as_bytes()));
        with_stripes(fields, self.data.stored())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            PLAIN => r.array().map(|id| self.plain = Some(ManifestId::from_bytes(id))),
            _ => read_stripes_field(self.data.stored_mut(), tag, r),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        encryption::encrypt_version(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Four
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        match &self.data {
            NewData::Stored(stored) => stored.new_data(sealed_length(self.size)),
            NewData::Empty | NewData::Inline(_) => Vec::new(),
        }
    }
}
