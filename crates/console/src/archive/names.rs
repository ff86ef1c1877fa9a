//! The paths of objects in an archive. No key may unpack outside the archive's folder.

use esker_s3::printable::is_hidden;

/// A name for the archive and its one top folder, of characters that mean nothing to any file system.
pub(super) fn top_folder(name: &str) -> String {
    let plain = |c: char| if c.is_alphanumeric() || " -_.()".contains(c) { c } else { '_' };
    let name: String = name.chars().take(100).map(plain).collect();
    Some(name.trim_matches([' ', '.'])).filter(|name| !name.is_empty()).unwrap_or("download").to_owned()
}

/// A relative path for a key. What unpacking would take for more than a name is percent-encoded: `..`, a slash that begins or
/// ends the key or follows another, backslashes, colons and hidden characters. Different keys get different paths.
pub(super) fn path(key: &str) -> String {
    let mut path = String::with_capacity(key.len());
    let mut pieces = key.split_inclusive('/').peekable();
    while let Some(piece) = pieces.next() {
        let name = piece.strip_suffix('/').unwrap_or(piece);
        // Windows drops trailing spaces, so `.. ` is a way up, too.
        let is_dots = name.chars().all(|c| matches!(c, '.' | ' '));
        for (at, c) in name.char_indices() {
            let is_special = match c {
                '.' => is_dots,
                '%' => looks_encoded(&name[at + 1..]),
                _ => matches!(c, '\\' | ':') || is_hidden(c),
            };
            match is_special {
                true => c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| path += &format!("%{byte:02X}")),
                false => path.push(c),
            }
        }
        if piece.ends_with('/') {
            path += if name.trim_matches(' ').is_empty() || pieces.peek().is_none() { "%2F" } else { "/" };
        }
    }
    path
}

/// Whether a `%` before this text could be taken for one that [`path`] wrote. Others, such as that of `%20`, stay as they are.
fn looks_encoded(rest: &str) -> bool {
    let byte = rest.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
    byte.is_some_and(|byte| !(b' '..=b'~').contains(&byte) || b"%./:\\".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use rawzip::path::ZipFilePath;

    #[test]
    fn only_dangerous_names_change() {
        for plain in ["a/b.txt", ".hidden/a..b", "100% é/a%20b"] {
            assert_eq!(path(plain), plain);
        }
        assert_eq!(path("../a//C:\\b/"), "%2E%2E/a/%2FC%3A%5Cb%2F");
        assert_eq!([top_folder("../C:"), top_folder(". .")], ["_C_", "download"]);
    }

    proptest! {
        #[test]
        fn every_key_stays_inside_and_can_be_told_from_its_path(key in "([a./\\\\:% \n\u{202e}]|%2F|%2E|%25|2F){1,12}") {
            let path = path(&key);
            prop_assert!(!path.contains(['\\', ':']) && !path.contains(is_hidden));
            prop_assert!(path.split('/').all(|name| !name.is_empty() && !matches!(name.trim(), "." | "..")), "{path}");
            let normalized = ZipFilePath::from_str(&path);
            prop_assert_eq!(normalized.as_str(), &path, "the library would rename it");

            let (mut decoded, mut rest) = (Vec::new(), path.as_bytes());
            while let [first, tail @ ..] = rest {
                let digits = tail.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
                let byte = digits.filter(|digits| *first == b'%' && looks_encoded(digits)).map(|it| u8::from_str_radix(it, 16).unwrap());
                decoded.push(byte.unwrap_or(*first));
                rest = if byte.is_some() { &tail[2..] } else { tail };
            }
            prop_assert_eq!(decoded, key.as_bytes());
        }
    }
}
