//! A backup repository in memory, whose files have right checksums whatever their content.

use crate::targets::index_records::golden;
use async_trait::async_trait;
use bytes::Bytes;
use esker_backup::{Check, Deletion, Error, FileState, Repository, Row, Store};
use esker_index::codec::Writer;
use esker_s3::checksum::ChecksumState;
use esker_types::ChecksumAlgorithm;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

const HEADER: &[u8] = b"ESKB\x01";
const CHECKSUM_BYTES: usize = 8;

/// The regular backup of [`Files::golden`].
pub const LIVE: &str = "19700101T000001Z-0000090c61971c";
/// Its salvaged backup, which has the same pieces.
pub const SALVAGED: &str = "19700101T000001Z-000009c0009523-salvaged";
/// Their piece of rows.
pub const ROWS: &str = "pieces/03/0303030303030303030303030303030303030303030303030303030303030303";
/// Their list of data.
pub const DATA: &str = "pieces/04/0404040404040404040404040404040404040404040404040404040404040404";
/// The only blob in that list.
pub const BLOB: &str = "blobs/05/05050505050505050505050505050505-0";

static GOLDEN: LazyLock<Vec<Vec<u8>>> =
    LazyLock::new(|| golden(include_str!("../../crates/backup/src/format-1.txt")));

/// Files by name. Clones share them.
#[derive(Clone, Default)]
pub struct Files(Arc<Mutex<BTreeMap<String, Bytes>>>);

impl Files {
    /// Two complete backups.
    pub fn golden() -> Files {
        let (files, golden) = (Files::default(), &*GOLDEN);
        files.write(&format!("backups/{LIVE}"), content(&golden[2]));
        files.write(&format!("backups/{SALVAGED}"), content(&golden[3]));
        files.write(ROWS, &piece(&[]));
        files.write(DATA, &piece(&[(vec![5; 16].into(), 4_u64.to_be_bytes().to_vec().into())]));
        files.write(BLOB, b"blob");
        files
    }

    /// The repository that has them.
    pub fn repository(&self) -> Repository {
        Repository::new(Box::new(self.clone()), Check::Length)
    }

    /// Adds or replaces a file.
    pub fn write(&self, name: &str, content: &[u8]) {
        let covered = [name.as_bytes(), HEADER, content].concat();
        let checksum = ChecksumState::of(ChecksumAlgorithm::Crc64Nvme, &covered);
        self.lock().insert(name.to_owned(), [HEADER, content, checksum.digest()].concat().into());
    }

    /// A file's content, if it exists.
    pub fn read(&self, name: &str) -> Option<Vec<u8>> {
        self.lock().get(name).map(|file| content(file).to_vec())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Bytes>> {
        self.0.lock().expect("no holder panics")
    }
}

/// The content of a piece with these rows.
pub fn piece(rows: &[Row]) -> Vec<u8> {
    let mut w = Writer::versioned(1);
    w.list(rows, |w, (key, value)| _ = w.bytes(key).bytes(value));
    w.finish()
}

fn content(file: &[u8]) -> &[u8] {
    &file[HEADER.len()..file.len() - CHECKSUM_BYTES]
}

#[async_trait]
impl Store for Files {
    fn location(&self) -> String {
        "memory".to_owned()
    }

    async fn put(&self, name: &str, file: Bytes) -> Result<(), Error> {
        self.lock().insert(name.to_owned(), file);
        Ok(())
    }

    async fn delete(&self, name: &str) -> Result<Deletion, Error> {
        self.lock().remove(name);
        Ok(Deletion::Freed)
    }

    async fn sync(&self) -> Result<(), Error> {
        Ok(())
    }

    async fn get(&self, name: &str) -> Result<Option<Bytes>, Error> {
        Ok(self.lock().get(name).cloned())
    }

    async fn state(&self, name: &str) -> Result<FileState, Error> {
        Ok(self.lock().get(name).map_or(FileState::Missing, |file| FileState::Present(file.len() as u64)))
    }

    async fn list(&self, folder: &str) -> Result<Vec<String>, Error> {
        let (files, prefix) = (self.lock(), format!("{folder}/"));
        let within = files.range(prefix.clone()..).map_while(|(name, _)| name.strip_prefix(&prefix));
        Ok(within.map(str::to_owned).collect())
    }
}
