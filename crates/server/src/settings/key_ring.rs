//! The keys that objects are encrypted with.

use super::MissingKeys;
use super::{SettingsError, invalid};
use esker_client::text_file;
use esker_env::{Disk as _, OsDisk};
use esker_seal::KeyRing;
use std::path::Path;
use std::sync::Arc;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Reads the ring: from the file that the setting names, or from the setting itself.
pub(super) fn key_ring(given: Option<&str>) -> Result<Option<Arc<KeyRing>>, SettingsError> {
    let Some(given) = given else { return Ok(None) };
    let (text, place) = match file(given) {
        None => (given.to_owned(), "neither an existing file nor a key ring: ".to_owned()),
        Some(path) => {
            let text = text_file::read(path, FILE_BYTES_MAX).map_err(|error| invalid("key_ring", error))?;
            (text, format!("{}: ", path.display()))
        }
    };
    let ring = KeyRing::parse(&text).map_err(|what| invalid("key_ring", format!("{place}{what}")))?;
    Ok(Some(Arc::new(ring)))
}

pub(super) fn missing_keys(allowed: Option<bool>) -> MissingKeys {
    if allowed == Some(true) { MissingKeys::Allowed } else { MissingKeys::Refused }
}

/// The file that the setting names, unless it is the ring itself.
pub(super) fn file(given: &str) -> Option<&Path> {
    // A wrong ring must not be taken for a path, which errors show.
    let exists = || OsDisk.metadata(Path::new(given)).is_ok_and(|found| found.is_some());
    (!given.contains('=') || (KeyRing::parse(given).is_err() && exists())).then(|| Path::new(given))
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{Permissions, write_atomically};
    use esker_seal::CipherKey;

    #[test]
    fn a_ring_is_a_file_or_the_setting_itself() {
        let line = KeyRing::line("a", &CipherKey::new([1; 32])).expect("a name");
        let of = |given: &str| key_ring(Some(given)).map_err(|error| error.to_string());
        assert!(of(&line).is_ok_and(|ring| ring.is_some_and(|ring| ring.get("a").is_some())));
        let missing = of("/nowhere/ring").expect_err("there is none");
        assert_eq!(missing, "key_ring: /nowhere/ring: there is no such file");
        assert!(of("a = b").expect_err("no key").contains("nor a key ring: line 1: "));

        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("env=prod");
        write_atomically(&OsDisk, &path, format!("\u{feff}{line}\r\n").as_bytes(), Permissions::OwnerOnly)
            .unwrap();
        assert_eq!(of(path.to_str().unwrap()), of(&line));
    }
}
