//! What a node's settings gave at its last start, as a digest: only a change of the settings is a wish to change the cluster's
//! keys.

use crate::settings::RootKeys;
use esker_env::{Disk, DiskError, Permissions, Random, read_file, write_atomically};
use esker_types::FormatLevel;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use std::path::Path;

const FILE: &str = "root-keys.given";
const SALT_BYTES: usize = 32;
const DIGEST_BYTES: usize = 32;
/// Ends the file from format level 5 on; earlier releases would take such a file for a missing one.
const CHECKSUM_BYTES: usize = 8;

/// What is known of the last start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LastStart {
    /// There was none since the cluster agrees on root keys.
    Unknown,
    /// The settings gave these keys, or none.
    Gave(Option<Digest>),
    /// The file is empty: the settings gave none below format level 5, or it was truncated.
    Empty,
    /// The file is corrupt, so keys in the settings may be ones that were retired.
    Corrupt,
}

/// Tells keys from others. It is salted, since keys may be short words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digest {
    salt: [u8; SALT_BYTES],
    digest: [u8; DIGEST_BYTES],
}

impl Digest {
    pub(super) fn new(keys: &RootKeys, salt: [u8; SALT_BYTES]) -> Digest {
        let mut mac = Hmac::<Sha256>::new_from_slice(&salt).expect("HMAC takes keys of any length");
        for text in [&keys.access_key, &keys.secret_key] {
            mac.update(&(text.len() as u64).to_be_bytes());
            mac.update(text.as_bytes());
        }
        Digest { salt, digest: mac.finalize().into_bytes().into() }
    }

    pub(super) fn is_of(&self, keys: &RootKeys) -> bool {
        Digest::new(keys, self.salt) == *self
    }
}

impl LastStart {
    /// What a data directory says.
    pub(crate) fn read(disk: &dyn Disk, data_dir: &Path) -> Result<LastStart, DiskError> {
        let Some(bytes) = read_file(disk, &data_dir.join(FILE), 4096)? else { return Ok(LastStart::Unknown) };
        if bytes.is_empty() {
            return Ok(LastStart::Empty);
        }
        let bytes = match bytes.split_last_chunk() {
            Some((body, stored)) if *stored == checksum(body) => body,
            _ => &bytes,
        };
        if bytes.is_empty() {
            return Ok(LastStart::Gave(None));
        }
        let digest = bytes
            .split_first_chunk()
            .and_then(|(salt, digest)| Some(Digest { salt: *salt, digest: digest.try_into().ok()? }));
        Ok(digest.map_or(LastStart::Corrupt, |digest| LastStart::Gave(Some(digest))))
    }

    /// Whether the settings gave just these keys.
    pub fn gave(&self, keys: &RootKeys) -> bool {
        matches!(self, LastStart::Gave(Some(digest)) if digest.is_of(keys))
    }

    /// Notes what the settings give now.
    pub(super) fn write(
        given: Option<&RootKeys>,
        level: FormatLevel,
        disk: &dyn Disk,
        data_dir: &Path,
        random: &dyn Random,
    ) -> Result<(), DiskError> {
        let mut salt = [0; SALT_BYTES];
        random.fill(&mut salt);
        let digest = given.map(|keys| Digest::new(keys, salt));
        let mut bytes = digest.map(|digest| [digest.salt, digest.digest].concat()).unwrap_or_default();
        if level >= FormatLevel::Five {
            bytes.extend(checksum(&bytes));
        }
        write_atomically(disk, &data_dir.join(FILE), &bytes, Permissions::OwnerOnly)
    }
}

/// Replaces a corrupt record, so that the next start takes its keys as newly set.
pub fn clear_corrupt_record(disk: &dyn Disk, data_dir: &Path) -> Result<(), DiskError> {
    match LastStart::read(disk, data_dir)? {
        LastStart::Corrupt => write_atomically(disk, &data_dir.join(FILE), &[], Permissions::OwnerOnly),
        LastStart::Unknown | LastStart::Empty | LastStart::Gave(_) => Ok(()),
    }
}

/// Records on a disk that is new, or has missed a start, that its process has been given these keys before. Its siblings know
/// whether they are a change; it would add them, even if they were retired.
pub fn note_as_given(
    given: Option<&RootKeys>,
    disk: &dyn Disk,
    data_dir: &Path,
    random: &dyn Random,
) -> Result<(), DiskError> {
    LastStart::write(given, FormatLevel::Five, disk, data_dir, random)
}

fn checksum(bytes: &[u8]) -> [u8; CHECKSUM_BYTES] {
    let digest = Sha256::digest(bytes);
    std::array::from_fn(|at| digest[at])
}
