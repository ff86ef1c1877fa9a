//! Checks imported bytes against what their source says about them (import 9).

use super::GivenObject;
use crate::data::{CopyDigests, Source, Transform};
use crate::handle::Objects;
use bytes::Bytes;
use esker_index::records::PartRecord;
use esker_s3::body::BodySummary;
use esker_s3::checksum::ChecksumState;
use esker_s3::checksum::multipart::{PartsChecksumError, multipart_checksum, multipart_etag};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{Checksum, ChecksumAlgorithm, ETag};
use std::collections::VecDeque;

/// The message of the `BadDigest` for bytes that don't yield [`GivenObject::expected`].
pub const WRONG_ETAG: &str = "its bytes at the source don't match its ETag";

/// The digests of a stream, to compare it with another.
#[derive(Debug, PartialEq, Eq)]
pub struct Digests {
    size: u64,
    /// The MD5 of all bytes.
    pub md5: [u8; 16],
    /// Their CRC64NVME.
    pub checksum: Option<Checksum>,
}

impl Objects {
    /// Reads a stream to its end, and stores nothing.
    pub async fn digests(&self, body: impl Source) -> Result<Digests, S3Error> {
        let mut body = self.pipeline(body, CopyDigests::new(ChecksumAlgorithm::Crc64Nvme));
        while body.next().await?.is_some() {}
        let BodySummary { size, md5, checksum } = body.summary()?;
        Ok(Digests { size, md5, checksum })
    }
}

/// Passes bytes on, and fails at their end unless they have the expected digests.
pub(super) struct Checker {
    size: u64,
    md5: Option<[u8; 16]>,
    checksum: Option<Checksum>,
    state: Option<ChecksumState>,
    received: u64,
}

impl Checker {
    pub(super) fn of_body(object: &GivenObject) -> Checker {
        let checksum = object.checksum.as_ref().filter(|checksum| checksum.composite_of.is_none());
        Checker {
            size: object.size,
            md5: object.expected.as_ref().map(ETag::md5),
            checksum: checksum.map(|checksum| checksum.value.clone()),
            state: checksum.map(|checksum| ChecksumState::new(checksum.value.algorithm())),
            received: 0,
        }
    }

    /// Computes a checksum even if there is none to check.
    pub(super) fn or_computing(self, algorithm: Option<ChecksumAlgorithm>) -> Checker {
        Checker { state: self.state.or_else(|| algorithm.map(ChecksumState::new)), ..self }
    }

    /// A part's digests are only computed. [`check_parts`] checks them together.
    pub(super) fn of_part(object: &GivenObject, size: u64) -> Checker {
        let state = object.checksum.as_ref().map(|checksum| ChecksumState::new(checksum.value.algorithm()));
        Checker { size, md5: None, checksum: None, state, received: 0 }
    }
}

impl Transform for Checker {
    fn work(&mut self, input: Bytes, output: &mut VecDeque<Bytes>) -> Result<(), S3Error> {
        if let Some(state) = &mut self.state {
            state.update(&input);
        }
        self.received += input.len() as u64;
        output.push_back(input);
        Ok(())
    }

    fn finish(self, md5: [u8; 16]) -> Result<BodySummary, S3Error> {
        let checksum = self.state.map(ChecksumState::finish);
        if self.received != self.size {
            return Err(mismatch("size"));
        }
        if self.md5.is_some_and(|expected| expected != md5) {
            return Err(S3Error::message(ErrorCode::BadDigest, WRONG_ETAG));
        }
        if self.checksum.is_some() && self.checksum != checksum {
            return Err(mismatch("checksum"));
        }
        Ok(BodySummary { size: self.size, md5, checksum })
    }

    fn stated_length(&self) -> Option<u64> {
        Some(self.size)
    }
}

/// Checks that these parts, in order, make up the object.
pub(super) fn check_parts(object: &GivenObject, parts: &[PartRecord]) -> Result<(), S3Error> {
    if parts.iter().map(|part| part.size).sum::<u64>() != object.size {
        return Err(mismatch("size"));
    }
    let etag = multipart_etag(parts.iter().map(|part| part.etag.clone()));
    if object.expected.is_some() && etag != object.expected {
        return Err(S3Error::message(ErrorCode::BadDigest, WRONG_ETAG));
    }
    let Some(expected) = &object.checksum else { return Ok(()) };
    let algorithm = expected.value.algorithm();
    let checksums: Vec<(Checksum, u64)> =
        parts.iter().filter_map(|part| Some((part.checksum(algorithm)?.clone(), part.size))).collect();
    match multipart_checksum(algorithm, expected.checksum_type(), &checksums) {
        Ok(checksum) if checksum.value == expected.value => Ok(()),
        // S3 has no such checksum for multipart objects, and it can't be derived from the parts.
        Err(PartsChecksumError::NotCombinable(_)) => Ok(()),
        _ => Err(mismatch("checksum")),
    }
}

fn mismatch(what: &str) -> S3Error {
    S3Error::message(ErrorCode::BadDigest, format!("its bytes at the source don't match its {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_index::records::Attachments;
    use esker_s3::md5::Md5;
    use esker_s3::request::Encryption;
    use esker_types::{ChecksumType, ObjectChecksum, Timestamp};

    const CRC: ChecksumAlgorithm = ChecksumAlgorithm::Crc32;

    fn object(etag: ETag, checksum: ObjectChecksum) -> GivenObject {
        GivenObject {
            size: 4,
            expected: Some(etag.clone()),
            etag,
            checksum: Some(checksum),
            headers: Vec::new(),
            attachments: Attachments::default(),
            encryption: Encryption::Unsaid,
        }
    }

    /// The last word of the error, which names what does not match.
    fn verdict<T>(checked: Result<T, S3Error>) -> String {
        checked.map_or_else(|error| error.message.rsplit(' ').next().unwrap().to_owned(), |_| "ok".to_owned())
    }

    // import 9
    #[test]
    fn a_body_must_match_every_digest_that_can_be_checked() {
        let checksum = ObjectChecksum { value: ChecksumState::of(CRC, b"abcd"), composite_of: None };
        let plain = object(ETag::of_body(Md5::of(b"abcd")), checksum.clone());
        let opaque = GivenObject { expected: None, ..plain.clone() };
        let composite = ObjectChecksum { composite_of: Some(2), ..checksum };
        let unchecked = GivenObject { checksum: Some(composite), ..opaque.clone() };
        let check = |object: &GivenObject, bytes: &'static [u8]| {
            let mut checker = Checker::of_body(object);
            checker.work(Bytes::from_static(bytes), &mut VecDeque::new()).unwrap();
            verdict(checker.finish(Md5::of(bytes)))
        };
        assert_eq!(check(&plain, b"abcd"), "ok");
        assert_eq!(check(&plain, b"abcX"), "ETag");
        assert_eq!(check(&opaque, b"abcX"), "checksum");
        assert_eq!(check(&unchecked, b"abcX"), "ok");
        assert_eq!(check(&unchecked, b"abc"), "size");
    }

    // import 9, 23
    #[test]
    fn parts_must_match_together() {
        let parts = |bodies: [&str; 2]| -> Vec<PartRecord> {
            let part = |(number, body): (u16, &str)| PartRecord {
                number,
                size: body.len() as u64,
                etag: ETag::of_body(Md5::of(body.as_bytes())),
                checksums: vec![ChecksumState::of(CRC, body.as_bytes())],
                data: None,
                last_modified: Timestamp(0),
                salt: None,
            };
            (1..).zip(bodies).map(part).collect()
        };
        let right = parts(["abc", "d"]);
        let etag = multipart_etag(right.iter().map(|part| part.etag.clone())).unwrap();
        let checksums: Vec<_> = right.iter().map(|part| (part.checksums[0].clone(), part.size)).collect();
        for kind in [ChecksumType::Composite, ChecksumType::FullObject] {
            let plain = object(etag.clone(), multipart_checksum(CRC, kind, &checksums).unwrap());
            let opaque = GivenObject { expected: None, ..plain.clone() };
            assert_eq!(verdict(check_parts(&plain, &right)), "ok");
            assert_eq!(verdict(check_parts(&plain, &parts(["ab", "cd"]))), "ETag");
            assert_eq!(verdict(check_parts(&opaque, &parts(["abc", "X"]))), "checksum");
            assert_eq!(verdict(check_parts(&opaque, &right[..1])), "size");
        }
    }
}
