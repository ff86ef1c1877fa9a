//! Computing one checksum over a stream of bytes.

use crate::md5::Md5;
use crate::sha256::Sha256;
use crc_fast::CrcAlgorithm;
use esker_types::{Checksum, ChecksumAlgorithm};
use sha1::Sha1;
use sha2::{Digest as _, Sha512};
use std::fmt;
use xxhash_rust::xxh3::Xxh3;
use xxhash_rust::xxh64::Xxh64;

/// A checksum in the making.
#[derive(Clone)]
pub struct ChecksumState {
    algorithm: ChecksumAlgorithm,
    hasher: Hasher,
}

impl fmt::Debug for ChecksumState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChecksumState").field("algorithm", &self.algorithm).finish_non_exhaustive()
    }
}

/// States that are several times the size of the others are boxed.
#[derive(Clone)]
enum Hasher {
    Crc(Box<crc_fast::Digest>),
    Sha1(Sha1),
    Sha256(Sha256),
    Sha512(Box<Sha512>),
    Md5(Md5),
    XxHash64(Xxh64),
    XxHash3(Box<Xxh3>),
    XxHash128(Box<Xxh3>),
}

impl ChecksumState {
    /// The checksum of no bytes yet.
    pub fn new(algorithm: ChecksumAlgorithm) -> ChecksumState {
        let hasher = match algorithm {
            ChecksumAlgorithm::Crc32 | ChecksumAlgorithm::Crc32c | ChecksumAlgorithm::Crc64Nvme => {
                Hasher::Crc(Box::new(crc_fast::Digest::new(crc_of(algorithm).expect("these are CRCs"))))
            }
            ChecksumAlgorithm::Sha1 => Hasher::Sha1(Sha1::new()),
            ChecksumAlgorithm::Sha256 => Hasher::Sha256(Sha256::new()),
            ChecksumAlgorithm::Sha512 => Hasher::Sha512(Box::default()),
            ChecksumAlgorithm::Md5 => Hasher::Md5(Md5::default()),
            ChecksumAlgorithm::XxHash64 => Hasher::XxHash64(Xxh64::new(0)),
            ChecksumAlgorithm::XxHash3 => Hasher::XxHash3(Box::default()),
            ChecksumAlgorithm::XxHash128 => Hasher::XxHash128(Box::default()),
        };
        ChecksumState { algorithm, hasher }
    }

    /// The algorithm.
    pub fn algorithm(&self) -> ChecksumAlgorithm {
        self.algorithm
    }

    /// Adds the next bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        match &mut self.hasher {
            Hasher::Crc(digest) => digest.update(bytes),
            Hasher::Sha1(digest) => digest.update(bytes),
            Hasher::Sha256(digest) => digest.update(bytes),
            Hasher::Sha512(digest) => digest.update(bytes),
            Hasher::Md5(digest) => digest.update(bytes),
            Hasher::XxHash64(digest) => digest.update(bytes),
            Hasher::XxHash3(digest) | Hasher::XxHash128(digest) => digest.update(bytes),
        }
    }

    /// The value.
    pub fn finish(self) -> Checksum {
        let algorithm = self.algorithm;
        let checksum = match self.hasher {
            Hasher::Crc(digest) => crc_checksum(algorithm, digest.finalize()),
            Hasher::Sha1(digest) => Checksum::new(algorithm, digest.finalize()),
            Hasher::Sha256(digest) => Checksum::new(algorithm, digest.finalize()),
            Hasher::Sha512(digest) => Checksum::new(algorithm, digest.finalize()),
            Hasher::Md5(digest) => Checksum::new(algorithm, digest.finish()),
            Hasher::XxHash64(digest) => Checksum::new(algorithm, digest.digest().to_be_bytes()),
            Hasher::XxHash3(digest) => Checksum::new(algorithm, digest.digest().to_be_bytes()),
            Hasher::XxHash128(digest) => Checksum::new(algorithm, digest.digest128().to_be_bytes()),
        };
        checksum.expect("each hasher makes digests of its algorithm's length")
    }

    /// The checksum of bytes that are all at hand.
    pub fn of(algorithm: ChecksumAlgorithm, bytes: &[u8]) -> Checksum {
        let mut state = ChecksumState::new(algorithm);
        state.update(bytes);
        state.finish()
    }
}

/// The CRC behind an algorithm; `None` for hashes.
pub(super) fn crc_of(algorithm: ChecksumAlgorithm) -> Option<CrcAlgorithm> {
    match algorithm {
        ChecksumAlgorithm::Crc32 => Some(CrcAlgorithm::Crc32IsoHdlc),
        ChecksumAlgorithm::Crc32c => Some(CrcAlgorithm::Crc32Iscsi),
        ChecksumAlgorithm::Crc64Nvme => Some(CrcAlgorithm::Crc64Nvme),
        _ => None,
    }
}

/// A CRC's value as big-endian bytes of the algorithm's length.
pub(super) fn crc_checksum(algorithm: ChecksumAlgorithm, value: u64) -> Option<Checksum> {
    Checksum::new(algorithm, &value.to_be_bytes()[8 - algorithm.digest_bytes()..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// The check values of the CRC catalogue, and FIPS 180's for "abc" in its place.
    #[test]
    fn values_are_the_published_ones() {
        let hex = |algorithm, text: &[u8]| hex::encode(ChecksumState::of(algorithm, text).digest());
        assert_eq!(hex(ChecksumAlgorithm::Crc32, b"123456789"), "cbf43926");
        assert_eq!(hex(ChecksumAlgorithm::Crc32c, b"123456789"), "e3069283");
        assert_eq!(hex(ChecksumAlgorithm::Crc64Nvme, b"123456789"), "ae8b14860a799888");
        assert_eq!(hex(ChecksumAlgorithm::Sha1, b"abc"), "a9993e364706816aba3e25717850c26c9cd0d89d");
        assert_eq!(
            hex(ChecksumAlgorithm::Sha256, b"abc"),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
        );
    }

    proptest! {
        #[test]
        fn pieces_do_not_matter(bytes in any::<Vec<u8>>(), at in any::<prop::sample::Index>()) {
            let (a, b) = bytes.split_at(at.index(bytes.len() + 1));
            for algorithm in ChecksumAlgorithm::ALL {
                let mut state = ChecksumState::new(algorithm);
                state.update(a);
                state.update(b);
                prop_assert_eq!(state.finish(), ChecksumState::of(algorithm, &bytes));
            }
        }
    }
}
