//! Multipart uploads.

use super::family::{Payload, command, extended_fields, family};
use super::stripes::{read_stripes_field, with_stripes};
use super::values::{attachment_fields, read_attachment_field};
use super::{Attachments, CommandBody, CompletePart, Fields, StoredData, Target};
use crate::apply::{Applied, Context, uploads};
use crate::codec::{Checksums, Fingerprint, Malformed, Reader, Wire, Writer, encoding, wire};
use crate::records::UploadChecksum;
use esker_seal::{Salt, sealed_length};
use esker_types::{Checksum, DataId, ETag, FormatLevel, ObjectChecksum, UploadId, WriteCondition};

family! {
    /// Commands about multipart uploads.
    Upload(UploadCommand): CreateUpload, PutPart, CompleteUpload, AbortUpload,
}

/// CreateMultipartUpload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateUpload {
    /// Where.
    pub target: Target,
    /// The upload's id.
    pub upload: UploadId,
    /// Headers that the object will have.
    pub headers: Vec<(String, String)>,
    /// The checksum that parts will carry.
    pub checksum: Option<UploadChecksum>,
    /// What the object's version will keep beside.
    pub attachments: Attachments,
    /// See [`UploadRecord::condition_headers`](crate::records::UploadRecord::condition_headers).
    pub condition_headers: Option<Vec<(String, String)>>,
}
wire! { CreateUpload { target, upload, headers, checksum } without { attachments, condition_headers } }

/// The tag of an optional field of [`CreateUpload`].
const CONDITION_HEADERS: u8 = 2;

impl Payload for CreateUpload {
    const NUMBER: u8 = 30;
    const EXTENDED_NUMBER: u8 = 34;
    const ENCRYPTED_NUMBER: u8 = 102;
    const ADDS_DATA: bool = true;

    extended_fields!(attachments; then attachments.encryption);

    fn is_extended(&self) -> bool {
        self.attachments.are_extended()
    }

    fn fields(&self) -> Fields {
        attachment_fields(&self.attachments).with(CONDITION_HEADERS, self.condition_headers.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            CONDITION_HEADERS => r.get().map(|headers| self.condition_headers = Some(headers)),
            _ => read_attachment_field(&mut self.attachments, tag, r),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        uploads::create(context, self)
    }

    fn checksum_level(&self) -> Option<FormatLevel> {
        self.checksum.map(|checksum| checksum.algorithm.level())
    }
}

/// UploadPart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutPart {
    /// Where.
    pub target: Target,
    /// The upload.
    pub upload: UploadId,
    /// The part's number.
    pub number: u16,
    /// Its length in bytes.
    pub size: u64,
    /// The MD5 of its bytes, or random if the client brings their key.
    pub etag: ETag,
    /// Its verified checksums, each of another algorithm. Groups of level 1 take only one.
    pub checksums: Vec<Checksum>,
    /// Its data; none if it is empty.
    pub data: Option<StoredData>,
    /// What its data is encrypted with, as all data of the upload is or none.
    pub salt: Option<Salt>,
}
wire! { PutPart {
    target, upload, number, size, etag as Fingerprint, checksums as Checksums, data as PartData
} without { salt } }

impl PutPart {
    /// The length of what is stored of it.
    pub(crate) fn stored_length(&self) -> u64 {
        if self.salt.is_some() { sealed_length(self.size) } else { self.size }
    }
}

impl Payload for PutPart {
    const NUMBER: u8 = 31;
    const ENCRYPTED_NUMBER: u8 = 103;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.write_to(w);
        if let Some(salt) = &self.salt {
            w.raw(&salt.0);
        }
    }

    fn read_encrypted(r: &mut Reader) -> Result<Self, Malformed> {
        let part = Self::read_from(r)?;
        Ok(PutPart { salt: Some(Salt(r.array()?)), ..part })
    }

    fn is_encrypted(&self) -> bool {
        self.salt.is_some()
    }

    fn fields(&self) -> Fields {
        with_stripes(Fields::default(), self.data.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        read_stripes_field(self.data.as_mut(), tag, r)
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        uploads::put_part(context, self)
    }

    fn checksum_level(&self) -> Option<FormatLevel> {
        let of_several = (self.checksums.len() > 1).then_some(FormatLevel::Two);
        self.checksums.iter().map(|checksum| checksum.algorithm().level()).chain(of_several).max()
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        self.data.iter().flat_map(|stored| stored.new_data(self.stored_length())).collect()
    }
}

/// CompleteMultipartUpload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompleteUpload {
    /// Where.
    pub target: Target,
    /// The upload.
    pub upload: UploadId,
    /// The parts, in ascending order of their numbers.
    pub parts: Vec<CompletePart>,
    /// The object's tag, made of the parts' tags.
    pub etag: ETag,
    /// The object's checksum, made of the parts' checksums.
    pub checksum: Option<ObjectChecksum>,
    /// `x-amz-mp-object-size`.
    pub size: Option<u64>,
    /// On which condition.
    pub condition: WriteCondition,
    /// For the version id.
    pub entropy: u64,
}
wire! { CompleteUpload { target, upload, parts, etag as Fingerprint, checksum, size, condition, entropy } }

impl Payload for CompleteUpload {
    const NUMBER: u8 = 32;
    const ADDS_DATA: bool = false;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        uploads::complete(context, self)
    }

    fn checksum_level(&self) -> Option<FormatLevel> {
        let of_parts = self.parts.iter().filter_map(|part| part.checksum.as_ref());
        let all = of_parts.chain(self.checksum.as_ref().map(|whole| &whole.value));
        all.map(|checksum| checksum.algorithm().level()).max()
    }
}

/// AbortMultipartUpload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortUpload {
    /// Where.
    pub target: Target,
    /// The upload.
    pub upload: UploadId,
}
command! { AbortUpload { target, upload } = 33, level: One, adds_data: false => uploads::abort }

encoding! {
    /// A part's data: none, complete, or with late replicas.
    PartData for Option<StoredData>:
        |data, w| match data {
            None => _ = w.u8(0),
            Some(stored) => stored.write(w, [1, 2]),
        },
        |r| match r.u8()? {
            0 => Ok(None),
            1 => StoredData::read_complete(r).map(Some),
            2 => StoredData::read_late(r).map(Some),
            _ => Err(r.malformed()),
        }
}
