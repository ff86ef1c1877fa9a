//! Reads `~/.aws/config` and `~/.aws/credentials`.

use crate::Error;
use crate::text_file::{self, TextFileError};
use std::collections::BTreeMap;
use std::path::Path;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// The settings of one section that have a value. A nested one is named like `s3.endpoint_url`.
pub(super) type Section = BTreeMap<String, String>;

/// A small file's text; `None` if it does not exist.
pub(super) fn read_text(path: &Path) -> Result<Option<String>, Error> {
    match text_file::read(path, FILE_BYTES_MAX) {
        Err(TextFileError::Missing(_)) => Ok(None),
        text => text.map(Some).map_err(|error| Error::Config(error.to_string())),
    }
}

/// The section `[NAME]` or `[profile NAME]`; `None` if the file lacks it.
pub(super) fn section(text: &str, name: &str) -> Option<Section> {
    let (mut settings, mut is_wanted) = (None::<Section>, false);
    // The last setting and its indentation. A line that is indented further belongs to it.
    let mut parent = None::<(String, usize)>;
    for line in text.lines() {
        let (trimmed, indent) = (line.trim(), line.len() - line.trim_start().len());
        if trimmed.is_empty() || trimmed.starts_with(['#', ';']) {
            continue;
        }
        let outer = parent.as_ref().filter(|(_, outer)| indent > *outer).map(|(key, _)| key.clone());
        let header = trimmed.strip_prefix('[').and_then(|rest| rest.split(']').next());
        if let Some(header) = header.map(str::trim).filter(|_| outer.is_none()) {
            is_wanted =
                header.strip_prefix("profile ").map_or(header, |own| own.trim().trim_matches('"')) == name;
            parent = None;
            if is_wanted {
                settings.get_or_insert_default();
            }
        } else if let Some((key, value)) = trimmed.split_once(['=', ':']) {
            let (mut key, value) = (key.trim().to_lowercase(), value.trim());
            match outer {
                Some(outer) => key = format!("{outer}.{key}"),
                None => parent = Some((key.clone(), indent)),
            }
            if is_wanted && !value.is_empty() {
                settings.get_or_insert_default().insert(key, value.to_owned());
            }
        }
    }
    settings
}
