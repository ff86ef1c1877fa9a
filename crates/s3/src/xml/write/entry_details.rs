//! `UserMetadata` and `UserTags`, which MinIO's clients read in lists (s3-rules 42).

use crate::request::object_headers::USER_METADATA_PREFIX;
use crate::xml::results::EntryDetails;
use crate::xml::writer::Writer;

impl Writer {
    /// The elements that `metadata=true` adds to an entry.
    pub(super) fn entry_details(&mut self, details: Option<&EntryDetails>) {
        let Some(EntryDetails { headers, tags }) = details else { return };
        if let Some(headers) = headers {
            self.element("UserMetadata", |w| {
                for (name, value) in headers.reply_headers() {
                    if let Some(name) = element_name(name.as_str()) {
                        w.readable(&name, &String::from_utf8_lossy(value.as_bytes()));
                    }
                }
            });
        }
        if !tags.is_empty() {
            self.text("UserTags", tags.to_string());
        }
    }
}

/// A header's name as MinIO spells it: `content-type`, but `X-Amz-Meta-Color`. `None` if no element can have that name.
fn element_name(header: &str) -> Option<String> {
    if !header.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.')) {
        return None;
    }
    if !header.starts_with(USER_METADATA_PREFIX) {
        return Some(header.to_owned());
    }
    let previous = std::iter::once('-').chain(header.chars());
    let capitalized = |(c, before): (char, char)| if before == '-' { c.to_ascii_uppercase() } else { c };
    Some(header.chars().zip(previous).map(capitalized).collect())
}
