//! Changes to the encryption of versions that exist. Clients see the same versions before and after.

use super::family::{Payload, command, family};
use super::stripes::{read_stripes_field, with_stripes};
use super::{CommandBody, Fields, NewData, Target};
use crate::apply::{Applied, Context, encryption};
use crate::codec::{Malformed, Reader, wire};
use crate::records::Encryption;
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
command! { Rewrap { envelopes } = 104, level: Four, adds_data: false => encryption::rewrap }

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
wire! { NewEnvelope { target, holder, replaces, envelope } }

/// A row that can hold an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EnvelopeHolder {
    /// A version.
    Version(Sequence),
    /// An unfinished upload.
    Upload(UploadId),
}
wire! { enum EnvelopeHolder { 0 => Version(sequence), 1 => Upload(upload) } }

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
wire! { EncryptVersion { target, sequence, size, data, encryption } without { plain } }

/// The tag of an optional field of [`EncryptVersion`].
const PLAIN: u8 = 1;

impl Payload for EncryptVersion {
    const NUMBER: u8 = 105;
    const LEVEL: FormatLevel = FormatLevel::Four;
    const ADDS_DATA: bool = true;

    fn fields(&self) -> Fields {
        let fields = Fields::default().with(PLAIN, self.plain.as_ref());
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

    fn new_data(&self) -> Vec<(DataId, u64)> {
        match &self.data {
            NewData::Stored(stored) => stored.new_data(sealed_length(self.size)),
            NewData::Empty | NewData::Inline(_) => Vec::new(),
        }
    }
}
