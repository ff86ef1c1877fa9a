//! The root keys that a node has by itself: given, derived from the cluster's secret, or generated at the first start and kept in
//! the data directory.
//!
//! Until the cluster has agreed on some, all its nodes must have the same, and generated ones could not be; so a node with peers
//! derives them.

use super::last_start::note_as_given;
use crate::settings::RootKeys;
use esker_env::{Disk, DiskError, Permissions, Random, read_file, write_atomically};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};

const FILE: &str = "root-keys.toml";
const FILE_BYTES_MAX: u64 = 4096;
/// The file's first line, a comment that earlier releases skip. Without it, a changed byte would become the new root keys.
const CHECKSUM: &str = "# Checksum, which undoes the change of a single character: ";

/// Where the keys came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The settings.
    Given,
    /// The data directory.
    Kept,
    /// Made just now.
    Generated,
    /// The cluster's secret.
    Derived,
}

/// Why there are no root keys.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum RootError {
    #[error(transparent)]
    Disk(#[from] DiskError),
    #[error("{} can't be used: {what}", path.display())]
    File { path: PathBuf, what: String },
    #[error(
        "{} can't be used: it must have access_key and secret_key, both in quotes. If you no longer have the keys, stop the node \
         and run esker admin root-key reset --data-dir {}",
        path.display(),
        data_dir.display()
    )]
    Corrupt { path: PathBuf, data_dir: PathBuf },
}

#[derive(Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    access_key: String,
    secret_key: String,
}

/// A node's own root keys.
#[derive(Clone, PartialEq, Eq)]
pub struct OwnKeys {
    /// The pair.
    pub keys: RootKeys,
    /// Where it came from.
    pub source: Source,
}

/// The path of the file that keeps generated keys.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE)
}

/// The keys that a node has by itself. `secret` is the cluster's, for a node that has peers.
pub(crate) fn own(
    given: Option<RootKeys>,
    secret: Option<&str>,
    disk: &dyn Disk,
    data_dir: &Path,
) -> Result<Option<OwnKeys>, RootError> {
    if let Some(keys) = given {
        return Ok(Some(OwnKeys { keys, source: Source::Given }));
    }
    let path = path(data_dir);
    if let Some(mut bytes) = read_file(disk, &path, FILE_BYTES_MAX)? {
        if let Some(content) = corrected(&bytes) {
            tracing::error!(file = %path.display(), "one byte of the root keys has changed; using the original keys");
            bytes = content;
        }
        let keys =
            decode(&bytes).ok_or_else(|| RootError::Corrupt { path, data_dir: data_dir.to_owned() })?;
        return Ok(Some(OwnKeys { keys, source: Source::Kept }));
    }
    Ok(secret.map(|secret| OwnKeys { keys: derived(secret), source: Source::Derived }))
}

/// The first line of a file with this content.
fn checksum_line(content: &[u8]) -> String {
    let digest = Sha256::digest(content);
    format!("{CHECKSUM}{:08x}\n", u32::from_be_bytes(std::array::from_fn(|at| digest[at])))
}

/// The content that the checksum is of, if the file differs from it in a single byte. A larger difference is an edit.
fn corrected(bytes: &[u8]) -> Option<Vec<u8>> {
    let (first, content) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let matches = |content: &[u8]| checksum_line(content).as_bytes() == first;
    if !first.starts_with(CHECKSUM.as_bytes()) || matches(content) {
        return None;
    }
    let with = |(at, byte): (usize, u8)| {
        let mut changed = content.to_vec();
        changed[at] = byte;
        changed
    };
    let changes = (0..content.len()).flat_map(|at| (0..0x80_u8).map(move |byte| (at, byte)));
    changes.map(with).find(|changed| matches(changed))
}

/// Reads the file. No error says why it can't: that would show the line with the secret key.
fn decode(bytes: &[u8]) -> Option<RootKeys> {
    let Stored { access_key, secret_key } = toml::from_str(std::str::from_utf8(bytes).ok()?).ok()?;
    Some(RootKeys { access_key, secret_key })
}

/// Makes keys, and keeps them in a data directory.
pub fn generate(disk: &dyn Disk, data_dir: &Path, random: &dyn Random) -> Result<OwnKeys, RootError> {
    keep(disk, data_dir, random_keys(random))
}

/// Keeps the keys of another disk of the same process, and notes them as given before, so that the next start does not take
/// them for a wish to change the cluster's.
pub fn keep_copy(
    disk: &dyn Disk,
    data_dir: &Path,
    keys: &RootKeys,
    random: &dyn Random,
) -> Result<(), RootError> {
    keep(disk, data_dir, keys.clone())?;
    Ok(note_as_given(Some(keys), disk, data_dir, random)?)
}

/// Keeps keys that were just made in a data directory.
pub(crate) fn keep(disk: &dyn Disk, data_dir: &Path, keys: RootKeys) -> Result<OwnKeys, RootError> {
    let path = path(data_dir);
    let stored = Stored { access_key: keys.access_key.clone(), secret_key: keys.secret_key.clone() };
    let text = toml::to_string(&stored)
        .map_err(|error| RootError::File { path: path.clone(), what: error.to_string() })?;
    let text = checksum_line(text.as_bytes()) + &text;
    write_atomically(disk, &path, text.as_bytes(), Permissions::OwnerOnly)?;
    Ok(OwnKeys { keys, source: Source::Generated })
}

/// Keys that nobody has.
pub fn random_keys(random: &dyn Random) -> RootKeys {
    let mut bytes = [0; ACCESS_CHARS + SECRET_CHARS];
    random.fill(&mut bytes);
    let (access, secret) = bytes.split_at(ACCESS_CHARS);
    RootKeys { access_key: text_of(access, BASE32), secret_key: text_of(secret, BASE64) }
}

/// The keys that follow from a cluster's secret. Nodes of all versions must agree about them.
fn derived(secret: &str) -> RootKeys {
    let block = |label: &str| -> [u8; 32] {
        let mut mac =
            Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of any length");
        mac.update(label.as_bytes());
        mac.finalize().into_bytes().into()
    };
    let access = block("esker/1 root access key");
    let secret = [block("esker/1 root secret key 1"), block("esker/1 root secret key 2")].concat();
    RootKeys {
        access_key: text_of(&access[..ACCESS_CHARS], BASE32),
        secret_key: text_of(&secret[..SECRET_CHARS], BASE64),
    }
}

const ACCESS_CHARS: usize = 20;
const SECRET_CHARS: usize = 40;
const BASE32: &[u8; 32] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// A character of an alphabet for each byte. The alphabets have 32 or 64 characters, so a byte's remainder is as
/// random as the byte.
fn text_of(bytes: &[u8], alphabet: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{SeededRandom, SimDisk};

    const DIR: &str = "/d";

    fn found(given: Option<RootKeys>, secret: Option<&str>, disk: &SimDisk) -> Option<(String, Source)> {
        disk.create_dir_all(Path::new(DIR)).unwrap();
        let own = own(given, secret, disk, Path::new(DIR)).unwrap();
        own.map(|OwnKeys { keys, source }| (format!("{} {}", keys.access_key, keys.secret_key), source))
    }

    #[test]
    fn a_node_alone_keeps_the_keys_that_it_made() {
        let disk = SimDisk::new();
        assert_eq!(found(None, None, &disk), None);
        let made = generate(&disk, Path::new(DIR), &SeededRandom::new(1)).unwrap().keys;
        let text = format!("{} {}", made.access_key, made.secret_key);
        assert_eq!(found(None, None, &disk), Some((text.clone(), Source::Kept)));
        assert_eq!(found(None, Some("0123456789abcdef"), &disk), Some((text, Source::Kept)));
        assert!(made != random_keys(&SeededRandom::new(2)));
    }

    #[test]
    fn a_changed_byte_is_corrected_an_edit_counts_and_nonsense_is_told_without_the_secret() {
        let (disk, dir) = (SimDisk::new(), Path::new(DIR));
        disk.create_dir_all(dir).unwrap();
        let made = generate(&disk, dir, &SeededRandom::new(1)).unwrap().keys;
        let text = String::from_utf8(read_file(&disk, &path(dir), FILE_BYTES_MAX).unwrap().unwrap()).unwrap();
        let read = |bytes: &[u8]| {
            write_atomically(&disk, &path(dir), bytes, Permissions::OwnerOnly).unwrap();
            own(None, None, &disk, dir).map(|own| own.unwrap().keys.secret_key)
        };
        let mut changed = text.clone().into_bytes();
        changed[text.len() - 5] ^= 1;
        assert_eq!(read(&changed).unwrap(), made.secret_key);
        assert_eq!(read(text.replace(&made.secret_key, "edited").as_bytes()).unwrap(), "edited");
        let error = read(b"access_key = 'a'\nsecret_key = hunter2\n").unwrap_err().to_string();
        assert!(error.contains("root-keys.toml") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn nodes_of_one_secret_have_the_same_keys() {
        let of = |secret| found(None, Some(secret), &SimDisk::new()).unwrap();
        assert_ne!(of("0123456789abcdef").0, of("0123456789abcdeg").0);
        // Nodes of all versions must agree about them.
        assert_eq!(of("0123456789abcdef").0, "FZXWSRK6MUZMCCPZKX5P 8CRjVDHUdf8w0qwIcQdfrHMQ5fm3k4u3OkYV1_2M");
        assert_eq!(of("0123456789abcdef").1, Source::Derived);
        let given = RootKeys { access_key: "a".to_owned(), secret_key: "b".to_owned() };
        assert_eq!(
            found(Some(given), Some("0123456789abcdef"), &SimDisk::new()),
            Some(("a b".to_owned(), Source::Given))
        );
    }
}
