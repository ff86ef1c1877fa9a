//! The other nodes' addresses as this node last knew them, kept in the data directory: a node that starts again finds
//! its cluster even if none of the addresses in its settings is there any more.

use esker_env::{Disk, DiskError, Permissions, read_file, write_atomically};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

const FILE: &str = "known-nodes";
const FILE_BYTES_MAX: u64 = 1 << 20;
const TITLE: &str = "esker known nodes, format 1";
/// More are not kept: any of them leads to the others.
const ADDRESSES_MAX: usize = 256;

/// Why the addresses can't be had.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum AddressBookError {
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// Addresses at which other nodes may be found.
pub struct AddressBook {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    /// From the settings.
    given: BTreeSet<String>,
    learned: Mutex<BTreeSet<String>>,
}

impl AddressBook {
    /// Reads the addresses that a data directory has kept. Those from the settings always count too.
    pub fn open(
        disk: Arc<dyn Disk>,
        data_dir: &Path,
        given: Vec<String>,
    ) -> Result<AddressBook, AddressBookError> {
        let path = data_dir.join(FILE);
        let learned = match read_file(&*disk, &path, FILE_BYTES_MAX)?.map(|bytes| decode(&bytes)) {
            None => BTreeSet::new(),
            Some(Some(learned)) => learned,
            Some(None) => {
                tracing::error!(
                    file = %path.display(),
                    "the list of known nodes is corrupt, and is learned again. If this node does not find its cluster, name a \
                     member with --join"
                );
                disk.remove_file(&path)?;
                BTreeSet::new()
            }
        };
        let given = given.into_iter().collect();
        Ok(AddressBook { disk, path, given, learned: Mutex::new(learned) })
    }

    /// All of them, those of the settings included.
    pub fn all(&self) -> Vec<String> {
        let learned = self.learned.lock().unwrap_or_else(PoisonError::into_inner);
        self.given.union(&learned).cloned().collect()
    }

    /// Those that were learned from the cluster.
    pub(crate) fn learned(&self) -> Vec<String> {
        self.learned.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }

    /// Replaces what was learned, durably. Waits for the disk.
    pub(crate) fn learn(&self, addresses: impl IntoIterator<Item = String>) -> Result<(), AddressBookError> {
        let addresses: BTreeSet<String> =
            addresses.into_iter().filter(|address| !address.is_empty()).take(ADDRESSES_MAX).collect();
        let mut learned = self.learned.lock().unwrap_or_else(PoisonError::into_inner);
        if *learned != addresses {
            write_atomically(&*self.disk, &self.path, encode(&addresses).as_bytes(), Permissions::Default)?;
            *learned = addresses;
        }
        Ok(())
    }
}

fn encode(addresses: &BTreeSet<String>) -> String {
    addresses.iter().fold(format!("{TITLE}\n"), |text, address| text + address + "\n")
}

fn decode(bytes: &[u8]) -> Option<BTreeSet<String>> {
    let text = std::str::from_utf8(bytes).ok()?;
    let rest = text.strip_prefix(TITLE)?.strip_prefix('\n')?;
    (rest.is_empty() || rest.ends_with('\n')).then(|| rest.lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{SeededRandom, SimDisk};

    fn open(disk: &SimDisk, given: &[&str]) -> Result<AddressBook, AddressBookError> {
        disk.create_dir_all(Path::new("/d")).unwrap();
        let given = given.iter().map(|address| (*address).to_owned()).collect();
        AddressBook::open(Arc::new(disk.clone()), Path::new("/d"), given)
    }

    #[test]
    fn what_was_learned_survives_power_cuts_beside_what_is_given() {
        let disk = SimDisk::new();
        let address_book = open(&disk, &["a:1"]).unwrap();
        assert_eq!(address_book.all(), ["a:1"]);
        address_book.learn(["c:1".to_owned(), String::new(), "b:1".to_owned()]).unwrap();
        address_book.learn(["b:1".to_owned(), "d:1".to_owned()]).unwrap();
        let after = disk.power_cut(&SeededRandom::new(1));
        assert_eq!(open(&after, &["a:1", "b:1"]).unwrap().all(), ["a:1", "b:1", "d:1"]);
    }

    #[test]
    fn the_file_is_plain_text_and_another_format_is_refused() {
        let text = "esker known nodes, format 1\na:1\nb:1\n";
        let addresses = ["a:1", "b:1"].map(str::to_owned).into();
        assert_eq!((encode(&addresses).as_str(), decode(text.as_bytes())), (text, Some(addresses)));
        assert_eq!(decode(b"esker known nodes, format 2\na:1\n"), None);
        assert_eq!(decode(b"esker known nodes, format 1\na:1"), None);
    }
}
