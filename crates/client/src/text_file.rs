//! Reads the text files that users write: settings, secrets, rules, policies and manifests.
//!
//! Editors and shells on Windows add a byte order mark or write UTF-16, and neither is visible to the user.

use esker_env::{DiskError, OsDisk, read_file};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The byte order mark.
pub const MARK: char = '\u{feff}';

/// Why a file can't be read as text. The message names the file, and never shows its content.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum TextFileError {
    #[error("{}: there is no such file", .0.display())]
    Missing(PathBuf),
    #[error("{}: the file is larger than {bytes_max} bytes", path.display())]
    TooLarge { path: PathBuf, bytes_max: u64 },
    #[error("{}: line {line} is not UTF-8; save the file as UTF-8", path.display())]
    NotUtf8 { path: PathBuf, line: usize },
    #[error("{}: the file is binary, or UTF-16 that can't be decoded; save it as UTF-8 text", .0.display())]
    NotText(PathBuf),
    #[error(transparent)]
    Disk(DiskError),
}

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark. The mark is removed, and lines end with LF or CRLF.
///
/// # Errors
/// The file is missing, unreadable, a pipe, larger than `bytes_max` or in another encoding.
pub fn read(path: &Path, bytes_max: u64) -> Result<String, TextFileError> {
    normalize(path, read_verbatim(path, bytes_max)?)
}

/// As [`read`], but UTF-8 is returned byte for byte, with its mark. This is for secrets, from which keys were derived.
///
/// # Errors
/// As [`read`].
pub fn read_verbatim(path: &Path, bytes_max: u64) -> Result<String, TextFileError> {
    match read_file(&OsDisk, path, bytes_max) {
        Ok(Some(bytes)) => decode(path, bytes),
        Ok(None) => Err(TextFileError::Missing(path.to_owned())),
        Err(error) if error.kind() == ErrorKind::FileTooLarge => {
            Err(TextFileError::TooLarge { path: path.to_owned(), bytes_max })
        }
        Err(error) => Err(TextFileError::Disk(error)),
    }
}

/// As [`read`], for standard input.
///
/// # Errors
/// The bytes are in another encoding. `name` stands for the file in the message.
pub fn from_bytes(name: &Path, bytes: Vec<u8>) -> Result<String, TextFileError> {
    normalize(name, decode(name, bytes)?)
}

fn decode(path: &Path, bytes: Vec<u8>) -> Result<String, TextFileError> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, odd) = rest.as_chunks::<2>();
        let text = char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<String, _>>();
        text.ok().filter(|_| odd.is_empty()).ok_or_else(|| TextFileError::NotText(path.to_owned()))
    };
    match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8(bytes).map_err(|error| {
            if error.as_bytes().contains(&0) {
                return TextFileError::NotText(path.to_owned());
            }
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            TextFileError::NotUtf8 { path: path.to_owned(), line: valid.split(|byte| *byte == b'\n').count() }
        }),
    }
}

fn normalize(path: &Path, mut text: String) -> Result<String, TextFileError> {
    // ASCII in UTF-16 without a mark is valid UTF-8, with a NUL for every character.
    if text.contains('\0') {
        return Err(TextFileError::NotText(path.to_owned()));
    }
    text.drain(..text.len() - text.trim_start_matches(MARK).len());
    // CRLF stays: all parsers take it, and it may be part of a secret in a configuration file.
    Ok(if text.trim_end().contains('\n') { text } else { text.replace("\r\n", "\n").replace('\r', "\n") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::{Permissions, write_atomically};

    fn text(bytes: &[u8]) -> Result<String, String> {
        let path = Path::new("f");
        decode(path, bytes.to_vec()).and_then(|text| normalize(path, text)).map_err(|error| error.to_string())
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn encodings_and_line_ends_give_the_same_lines() {
        for end in ["\n", "\r\n", "\r"] {
            let plain = format!("Entwürfe{end}{end}😀{end}");
            let marked = format!("{MARK}{plain}");
            let (little, big) = (utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes));
            for bytes in [plain.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(
                    text(bytes).unwrap().lines().collect::<Vec<_>>(),
                    ["Entwürfe", "", "😀"],
                    "{bytes:?}"
                );
            }
        }
    }

    #[test]
    fn other_encodings_are_refused() {
        assert_eq!(text(b"a\nEntw\xfcrfe").unwrap_err(), "f: line 2 is not UTF-8; save the file as UTF-8");
        let (ascii, umlaut) = (utf16("ab", u16::to_le_bytes), utf16("ü", u16::to_be_bytes));
        for bytes in [&ascii[..], &umlaut, b"\xff\xfea\0b", b"\xff\xfe\0\xd8", b"\xff\xfe\0\0a\0\0\0"] {
            assert!(text(bytes).unwrap_err().contains("UTF-16"), "{bytes:?}");
        }
    }

    #[test]
    fn a_verbatim_read_keeps_every_byte() {
        let dir = tempfile::tempdir().unwrap();
        let (path, secret) = (dir.path().join("secret"), "\u{feff}a\0b\rc");
        assert!(matches!(read(&path, 9), Err(TextFileError::Missing(_))));
        write_atomically(&OsDisk, &path, secret.as_bytes(), Permissions::OwnerOnly).unwrap();
        assert_eq!(read_verbatim(&path, 9).unwrap(), secret);
        assert!(matches!(read(&path, 3), Err(TextFileError::TooLarge { .. })));
    }
}
