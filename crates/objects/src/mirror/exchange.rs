//! The messages between a mirror and its source (changes 16). Each is a format version, a value, and a CRC of both.

use bytes::Bytes;
use esker_index::codec::{Malformed, Reader, Writer};
use esker_index::query::Wire;
use esker_index::records::{CopyCursor, Position};
use esker_s3::checksum::ChecksumState;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, ChecksumAlgorithm, FormatLevel, ManifestId, ObjectKey, Sequence};

pub use esker_seal::CipherKey as DataKey;

/// Of the checksum that ends a message or an extent.
pub const CHECKSUM: ChecksumAlgorithm = ChecksumAlgorithm::Crc64Nvme;
/// Its length.
pub const CHECKSUM_BYTES: usize = 8;
const FORMAT: u8 = 1;

/// What a mirror asks of its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// The names of the buckets that it may mirror, as a `Vec<BucketName>`.
    Buckets,
    /// Something about a bucket, for the mirror with this reader.
    Of(BucketName, String, Question),
}

/// What a mirror asks about one bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    /// Adds the reader unless it exists, and answers as [`Question::Head`].
    Attach,
    /// A `SourceHead`.
    Head,
    /// Moves the reader, and shows that the mirror makes progress. The answer is `true`.
    Advance(Position),
    /// Removes the reader. The answer is `true`.
    Detach,
    /// A `CopyPage` as of a position, with [`DataKeys`].
    Copy(Position, CopyCursor),
    /// A `CopyPage` of the present, to compare with.
    Present(CopyCursor),
    /// `MirrorChanges` after a position, with [`DataKeys`]. The source waits a moment if there are none.
    Changes(Position),
    /// The stored bytes of one extent of a version, and then their checksum. This answer is no message.
    Extent {
        /// The version's key.
        key: ObjectKey,
        /// Its sequence.
        sequence: Sequence,
        /// Its manifest, which encrypting the version may have replaced since.
        manifest: ManifestId,
        /// The extent's place in that, from 0.
        number: u16,
    },
    /// After a forced promotion, and so without a reader: a [`Standing`], or none if the bucket is gone. With the last change that
    /// the mirror had, it also notifies the source of the promotion.
    Standing(Option<Sequence>),
}

/// What a source reports to a mirror that was promoted by force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Standing {
    /// Its last change.
    pub sequence: Sequence,
    /// Its reader at its own source, if it is a mirror by now.
    pub own_reader: Option<String>,
    /// Whether it has taken the notice, which needs format level 6.
    pub is_notified: bool,
}

impl Wire for Standing {
    fn write_to(&self, w: &mut Writer) {
        (self.sequence, self.own_reader.clone(), self.is_notified).write_to(w);
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        let (sequence, own_reader, is_notified) = Wire::read_from(r)?;
        Ok(Standing { sequence, own_reader, is_notified })
    }
}

impl Call {
    /// Whether the audit log of changes has it.
    pub fn is_change(&self) -> bool {
        matches!(self, Call::Of(_, _, Question::Attach | Question::Detach | Question::Standing(Some(_))))
    }
}

/// The data keys of a page: one for each version that the source's key ring has sealed, in order. They need TLS (changes 21).
#[derive(Default)]
pub struct DataKeys(pub Vec<DataKey>);

impl Wire for DataKeys {
    fn write_to(&self, w: &mut Writer) {
        w.list(&self.0, |w, key| _ = w.raw(key.expose()));
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        r.list(|r| r.array().map(DataKey::new)).map(DataKeys)
    }
}

impl Wire for Call {
    fn write_to(&self, w: &mut Writer) {
        let Call::Of(bucket, reader, question) = self else {
            w.u8(0);
            return;
        };
        w.u8(1).text(bucket.as_str()).text(reader);
        match question {
            Question::Attach => _ = w.u8(0),
            Question::Head => _ = w.u8(1),
            Question::Advance(position) => position.write_to(w.u8(2)),
            Question::Detach => _ = w.u8(3),
            Question::Copy(at, cursor) => (*at, cursor.clone()).write_to(w.u8(4)),
            Question::Present(cursor) => cursor.write_to(w.u8(5)),
            Question::Changes(after) => after.write_to(w.u8(6)),
            Question::Extent { key, sequence, manifest, number } => {
                w.u8(7).text(key.as_str()).u64(sequence.0).raw(manifest.as_bytes()).u16(*number);
            }
            Question::Standing(promoted_at) => promoted_at.write_to(w.u8(8)),
        }
    }

    fn read_from(r: &mut Reader) -> Result<Self, Malformed> {
        if !r.flag()? {
            return Ok(Call::Buckets);
        }
        let (bucket, reader) = Wire::read_from(r)?;
        let question = match r.u8()? {
            0 => Question::Attach,
            1 => Question::Head,
            2 => Question::Advance(Wire::read_from(r)?),
            3 => Question::Detach,
            4 => Question::Copy(Wire::read_from(r)?, Wire::read_from(r)?),
            5 => Question::Present(Wire::read_from(r)?),
            6 => Question::Changes(Wire::read_from(r)?),
            7 => Question::Extent {
                key: Wire::read_from(r)?,
                sequence: Wire::read_from(r)?,
                manifest: ManifestId::from_bytes(r.array()?),
                number: r.u16()?,
            },
            8 => Question::Standing(Wire::read_from(r)?),
            _ => return Err(r.malformed()),
        };
        Ok(Call::Of(bucket, reader, question))
    }
}

/// The message with this value.
pub fn encode(value: &impl Wire) -> Bytes {
    let mut w = Writer::versioned_at(FormatLevel::Five, FORMAT);
    value.write_to(&mut w);
    let mut bytes = w.finish();
    bytes.extend_from_slice(ChecksumState::of(CHECKSUM, &bytes).digest());
    bytes.into()
}

/// The value in a message.
///
/// # Errors
/// `BadDigest`; `InvalidRequest` if this release does not know all that it says.
pub fn decode<T: Wire>(mut message: Bytes) -> Result<T, S3Error> {
    let checksum = message.split_off(message.len().saturating_sub(CHECKSUM_BYTES));
    if ChecksumState::of(CHECKSUM, &message).digest() != &checksum[..] {
        let text = "A message between a mirror and its source is corrupt, or the other side is not an Esker.";
        return Err(S3Error::message(ErrorCode::BadDigest, text));
    }
    let read = || {
        let (mut r, _) = Reader::versioned(message, "message", FORMAT)?;
        let value = T::read_from(&mut r)?;
        r.finish().map(|()| value)
    };
    let text =
        "A message between a mirror and its source is from a later release. Upgrade the older cluster.";
    read().map_err(|_| S3Error::message(ErrorCode::InvalidRequest, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call() -> Call {
        let (bucket, position) =
            (BucketName::parse("abc").expect("a name"), Position { sequence: Sequence(2), mark: 3 });
        Call::Of(bucket, "r".to_owned(), Question::Copy(position, CopyCursor::Seconds(4)))
    }

    #[test]
    fn a_message_keeps_its_bytes() {
        let message = encode(&call());
        let expected =
            b"\x01\x01\0\0\0\x03abc\0\0\0\x01r\x04\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03\x01\0\0\0\0\0\0\0\x04";
        assert_eq!(message[..message.len() - CHECKSUM_BYTES], expected[..]);
        assert_eq!(decode::<Call>(message).ok(), Some(call()));
    }

    // changes 16
    #[test]
    fn a_corrupt_or_unknown_message_is_refused() {
        let code = |bytes: Vec<u8>| decode::<Call>(bytes.into()).err().map(|error| error.code);
        let message = encode(&call()).to_vec();
        for at in 0..message.len() {
            let mut flipped = message.clone();
            flipped[at] ^= 1;
            assert_eq!(code(flipped), Some(ErrorCode::BadDigest));
            assert_eq!(code(message[..at].to_vec()), Some(ErrorCode::BadDigest));
        }
        let later = [&[FORMAT + 1, 0][..], ChecksumState::of(CHECKSUM, &[FORMAT + 1, 0]).digest()].concat();
        assert_eq!(code(later), Some(ErrorCode::InvalidRequest));
    }
}
