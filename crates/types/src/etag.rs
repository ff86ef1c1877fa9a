//! Entity tags as S3 makes them.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// An object's entity tag, without its quotes: the MD5 of the body in lower-case hex, for a multipart object
/// the MD5 of the parts' binary MD5s followed by `-` and the number of parts.
///
/// An imported object may have any other text (import 9). Such an *opaque* tag is compared by a fingerprint, which has the
/// usual form with [`ETag::OPAQUE_PARTS`]. So conditions need not carry the text, and keep their released bytes.
#[derive(Clone)]
pub struct ETag(Repr, Option<Arc<str>>);

impl PartialEq for ETag {
    fn eq(&self, other: &ETag) -> bool {
        self.0 == other.0
    }
}

impl Eq for ETag {}

impl Hash for ETag {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Repr {
    md5: [u8; 16],
    parts: Option<u16>,
}

/// The text is not an entity tag that Esker makes, so it matches nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an entity tag")]
pub struct InvalidETag;

impl ETag {
    /// The number of parts in the fingerprint of an opaque tag. No upload has so many.
    pub const OPAQUE_PARTS: u16 = u16::MAX;
    /// Longest opaque tag, in bytes.
    pub const OPAQUE_BYTES_MAX: usize = 256;

    /// The tag of a body with this MD5.
    pub fn of_body(md5: [u8; 16]) -> ETag {
        ETag(Repr { md5, parts: None }, None)
    }

    /// The tag of a multipart object: `md5` of the concatenated binary part MD5s.
    pub fn of_parts(md5: [u8; 16], parts: u16) -> ETag {
        ETag(Repr { md5, parts: Some(parts) }, None)
    }

    /// The binary MD5.
    pub fn md5(&self) -> [u8; 16] {
        self.0.md5
    }

    /// The number of parts, for a multipart object.
    pub fn parts(&self) -> Option<u16> {
        self.0.parts
    }

    /// Parses the text form, with or without quotes.
    pub fn parse(text: &str) -> Result<ETag, InvalidETag> {
        let text = unquoted(text);
        let (digest, parts) = match text.split_once('-') {
            None => (text, None),
            // Tags are compared as texts, so the number of parts has one form too: `-0` and `-01` match nothing.
            Some((digest, parts)) if !parts.starts_with('0') && parts.bytes().all(|b| b.is_ascii_digit()) => {
                (digest, Some(parts.parse().map_err(|_| InvalidETag)?))
            }
            Some(_) => return Err(InvalidETag),
        };
        if digest.len() != 32 || !digest.bytes().all(|b| b.is_ascii_hexdigit()) {
            return Err(InvalidETag);
        }
        let bits = u128::from_str_radix(digest, 16).map_err(|_| InvalidETag)?;
        Ok(ETag(Repr { md5: bits.to_be_bytes(), parts }, None))
    }

    /// Parses any tag that an imported object can have: visible ASCII, with no quotes but those around it.
    pub fn parse_any(text: &str) -> Result<ETag, InvalidETag> {
        ETag::parse(text).or_else(|_| {
            let text = unquoted(text);
            let is_valid = (1..=ETag::OPAQUE_BYTES_MAX).contains(&text.len())
                && text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'"');
            let fingerprint = Repr { md5: fingerprint(text), parts: Some(ETag::OPAQUE_PARTS) };
            if is_valid { Ok(ETag(fingerprint, Some(text.into()))) } else { Err(InvalidETag) }
        })
    }

    /// Whether [`md5`](ETag::md5) and [`parts`](ETag::parts) are only a fingerprint. Storing such a tag needs format level 5.
    pub fn is_opaque(&self) -> bool {
        self.0.parts == Some(ETag::OPAQUE_PARTS)
    }

    /// The tag in double quotes, as headers and XML carry it.
    pub fn quoted(&self) -> String {
        format!("\"{self}\"")
    }
}

fn unquoted(text: &str) -> &str {
    text.strip_prefix('"').and_then(|t| t.strip_suffix('"')).unwrap_or(text)
}

/// FNV-1a with 128 bits. It is stored, so it never changes.
fn fingerprint(text: &str) -> [u8; 16] {
    const BASIS: u128 = 0x6c62_272e_07bb_0142_62b8_2175_6295_c58d;
    const PRIME: u128 = (1 << 88) + 0x13b;
    text.bytes().fold(BASIS, |hash, byte| (hash ^ u128::from(byte)).wrapping_mul(PRIME)).to_be_bytes()
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(text) = &self.1 {
            return f.write_str(text);
        }
        write!(f, "{:032x}", u128::from_be_bytes(self.0.md5))?;
        match self.0.parts {
            Some(parts) => write!(f, "-{parts}"),
            None => Ok(()),
        }
    }
}

impl fmt::Debug for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_form_round_trips_with_and_without_quotes() {
        let tag = ETag::of_parts([0xab; 16], 12);
        assert_eq!(tag.to_string(), format!("{}-12", "ab".repeat(16)));
        assert_eq!(ETag::parse(&tag.quoted()), Ok(tag.clone()));
        assert_eq!(ETag::parse(&tag.to_string()), Ok(tag));
    }

    // The stored form of a tag has no place for a count of 0: `TAG-0` in a condition would have matched `TAG`.
    #[test]
    fn the_number_of_parts_has_one_form() {
        let tag = |parts: &str| ETag::parse(&format!("{}-{parts}", "ab".repeat(16)));
        for parts in ["0", "00", "01", "010", "+1", " 1", "65536"] {
            assert_eq!(tag(parts), Err(InvalidETag), "{parts:?}");
        }
        assert_eq!(tag("10"), Ok(ETag::of_parts([0xab; 16], 10)));
    }

    // import 9
    #[test]
    fn an_opaque_tag_keeps_its_text_and_equals_its_fingerprint() {
        let tag = ETag::parse_any("\"0x8DC-v1\"").expect("it is a tag");
        assert_eq!(tag.quoted(), "\"0x8DC-v1\"");
        assert_eq!(tag, ETag::of_parts(tag.md5(), ETag::OPAQUE_PARTS));
        assert_ne!(ETag::parse_any("0x8DC-v2"), Ok(tag));
        assert_eq!(ETag::parse_any(&"ab".repeat(16)), Ok(ETag::of_body([0xab; 16])));
        for text in ["", "\"\"", "a b", "a\"b", &"x".repeat(ETag::OPAQUE_BYTES_MAX + 1)] {
            assert_eq!(ETag::parse_any(text), Err(InvalidETag), "{text:?}");
        }
    }

    #[test]
    fn texts_that_match_nothing_are_refused() {
        for text in ["", "\"\"", "*", "abc", &"g".repeat(32), &format!("{}-", "a".repeat(32)), "-1"] {
            assert_eq!(ETag::parse(text), Err(InvalidETag), "{text:?}");
        }
    }
}
