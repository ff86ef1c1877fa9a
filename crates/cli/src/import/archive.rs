//! Reads the ZIP archives that `mc admin cluster … export` writes.
//!
//! An archive is verified as a whole before any of it is used. Errors never quote a file's content, which may be secret.

use crate::Error;
use crate::format::bytes;
use esker_env::{OsDisk, read_file};
use esker_s3::printable::printable;
use flate2::bufread::DeflateDecoder;
use rawzip::{CompressionMethod, ZipArchive, ZipSliceEntry};
use std::collections::BTreeMap;
use std::io::{ErrorKind, Read};
use std::path::{Path, PathBuf};

/// The limit for an archive, and for the sum of its unpacked files. A service account takes about 1 KiB.
const BYTES_MAX: u64 = 128 << 20;

type Files = BTreeMap<String, Vec<u8>>;

/// The files of an archive that have not been taken yet.
pub(super) struct Archive {
    path: PathBuf,
    command: &'static str,
    files: Files,
}

impl Archive {
    /// Unpacks an archive into memory. Errors name `command` as the way to create one.
    pub(super) fn read(path: &Path, command: &'static str) -> Result<Archive, Error> {
        let files = match read_file(&OsDisk, path, BYTES_MAX) {
            Ok(Some(data)) => unpack(&data, BYTES_MAX),
            Ok(None) => Err("there is no such file".to_owned()),
            Err(error) if error.kind() == ErrorKind::FileTooLarge => Err(too_large(BYTES_MAX)),
            Err(error) => return Err(Error::Usage(error.to_string())),
        };
        let archive = Archive { path: path.to_owned(), command, files: Files::new() };
        let files = files.map_err(|why| archive.invalid(&why))?;
        Ok(Archive { files, ..archive })
    }

    /// The paths of the remaining files, in order.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.files.keys().map(String::as_str)
    }

    /// Takes the content of a file, if the archive has it.
    pub(super) fn take(&mut self, name: &str) -> Option<Vec<u8>> {
        self.files.remove(name)
    }

    /// The error for an archive that is not what its command writes.
    pub(super) fn invalid(&self, why: &str) -> Error {
        Error::Usage(format!("{}: {why}\ncreate the archive with `{}`", self.path.display(), self.command))
    }
}

fn too_large(bytes_max: u64) -> String {
    format!("the archive holds more than {}", bytes(bytes_max))
}

fn unpack(data: &[u8], bytes_max: u64) -> Result<Files, String> {
    let damaged = || "the archive is truncated or damaged".to_owned();
    let archive = ZipArchive::from_slice(data)
        .map_err(|_| if data.starts_with(b"PK") { damaged() } else { "not a ZIP archive".to_owned() })?;
    let (mut files, mut count, mut room) = (Files::new(), 0, bytes_max);
    for record in archive.entries() {
        let record = record.map_err(|_| damaged())?;
        count += 1;
        // The checksum does not cover the name, but the archive has it twice.
        let entry = archive.get_entry(record.wayfinder()).map_err(|_| damaged())?;
        let path = record.file_path().as_bytes();
        if entry.local_header().file_path().as_bytes() != path {
            return Err(damaged());
        }
        if record.is_dir() {
            continue;
        }
        let name = String::from_utf8_lossy(path).into_owned();
        let about = |problem: &str| format!("{} {problem}", printable(&name));
        if record.flags().is_encrypted() {
            return Err(about("is encrypted"));
        }
        if files.contains_key(&name) {
            return Err(about("occurs twice in the archive"));
        }
        // Entries may overlap, so their packed sizes count too.
        let size = record.uncompressed_size_hint().max(record.compressed_size_hint());
        room = room.checked_sub(size).ok_or_else(|| too_large(bytes_max))?;
        let content = match record.compression_method() {
            CompressionMethod::STORE => verified(&entry, entry.data()),
            CompressionMethod::DEFLATE => verified(&entry, DeflateDecoder::new(entry.data())),
            other => return Err(about(&format!("has the unsupported compression method {other}"))),
        };
        let content = content.map_err(|_| about("is damaged: it does not match its checksum"))?;
        files.insert(name, content);
    }
    if count == archive.entries_hint() { Ok(files) } else { Err(damaged()) }
}

/// Fails as soon as the content exceeds its declared size.
fn verified(entry: &ZipSliceEntry<'_>, reader: impl Read) -> std::io::Result<Vec<u8>> {
    let mut content = Vec::new();
    entry.verifying_reader(reader).read_to_end(&mut content)?;
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::DeflateEncoder;
    use rawzip::ZipArchiveWriter;
    use std::io::Write as _;

    const TEXT: &[u8] = &[b'x'; 200];

    fn zip(names: &[&str]) -> Vec<u8> {
        let mut archive = ZipArchiveWriter::new(Vec::new());
        for name in names {
            let file = archive.new_file(*name).compression_method(CompressionMethod::DEFLATE);
            let (mut entry, config) = file.start().unwrap();
            let mut writer = config.wrap(DeflateEncoder::new(&mut entry, Compression::default()));
            writer.write_all(TEXT).unwrap();
            let (encoder, descriptor) = writer.finish().unwrap();
            encoder.finish().unwrap();
            entry.finish(descriptor).unwrap();
        }
        archive.finish().unwrap()
    }

    /// An archive of the file `a`, with one byte of its record in the central directory changed.
    fn altered(offset: usize, mask: u8) -> Vec<u8> {
        let mut data = zip(&["a"]);
        let record = data.windows(4).position(|start| start == b"PK\x01\x02").unwrap();
        data[record + offset] ^= mask;
        data
    }

    #[test]
    fn each_defect_has_its_own_error() {
        for (data, error) in [
            (b"{}".to_vec(), "not a ZIP archive"),
            (zip(&["a"])[..60].to_vec(), "the archive is truncated or damaged"),
            (zip(&["a", "a"]), "a occurs twice"),
            (zip(&["a", "b", "c"]), "the archive holds more than 400 B"),
            (altered(8, 1), "a is encrypted"),
            (altered(10, 4), "a has the unsupported compression method"),
            (altered(16, 1), "a is damaged"),
            // The file is larger than it claims.
            (altered(24, 128), "a is damaged"),
        ] {
            let found = unpack(&data, 400).unwrap_err();
            assert!(found.starts_with(error), "{found}");
        }
    }

    #[test]
    fn no_truncation_or_flipped_bit_changes_the_files_unnoticed() {
        let data = zip(&["a/b", "c"]);
        let files = Files::from(["a/b", "c"].map(|name| (name.to_owned(), TEXT.to_vec())));
        assert_eq!(unpack(&data, 400).unwrap(), files);
        for at in 0..data.len() {
            assert!(unpack(&data[..at], 400).is_err(), "{at} bytes");
            for bit in 0..8 {
                let mut flipped = data.clone();
                flipped[at] ^= 1 << bit;
                if let Ok(found) = unpack(&flipped, 400) {
                    assert_eq!(found, files, "bit {bit} of byte {at}");
                }
            }
        }
    }
}
