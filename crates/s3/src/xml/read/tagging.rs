//! `Tagging` (object-api 3, 5).

use crate::error::S3Error;
use crate::tags::{TagSet, Tagged};
use crate::xml::tree::Element;

/// Reads the tags that a PUT brings; there may be none.
///
/// # Errors
/// `MalformedXML`; see also [`TagSet::new`].
pub fn tagging(body: &[u8], of: Tagged) -> Result<TagSet, S3Error> {
    let root = Element::parse(body, "Tagging")?;
    root.only(&["TagSet"])?;
    let Some(set) = root.child("TagSet")? else { return Ok(TagSet::default()) };
    set.only(&["Tag"])?;
    let tags = set.children.iter().map(tag).collect::<Result<_, _>>()?;
    TagSet::new(tags, of)
}

/// Reads the tags that TagResource adds.
///
/// # Errors
/// As [`tagging`].
pub fn tag_resource(body: &[u8]) -> Result<TagSet, S3Error> {
    let root = Element::parse(body, "TagResourceRequest")?;
    root.only(&["Tags"])?;
    bucket_tags(root.required("Tags")?)
}

/// The tags of a bucket in an element that lists them.
pub(super) fn bucket_tags(list: &Element) -> Result<TagSet, S3Error> {
    list.only(&["Tag"])?;
    TagSet::new(list.children.iter().map(tag).collect::<Result<_, _>>()?, Tagged::Bucket)
}

fn tag(tag: &Element) -> Result<(String, String), S3Error> {
    tag.only(&["Key", "Value"])?;
    let text = |name| tag.required_text(name).map(str::to_owned);
    Ok((text("Key")?, text("Value")?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    fn read(content: &str) -> Result<String, ErrorCode> {
        let tags = tagging(format!("<Tagging>{content}</Tagging>").as_bytes(), Tagged::Object);
        tags.map(|tags| tags.to_string()).map_err(|error| error.code)
    }

    // object-api 3, 5
    #[test]
    fn a_tag_has_a_key_and_a_value() {
        let tag = "<Tag><Key>a</Key><Value> b </Value></Tag>";
        assert_eq!(read(&format!("<TagSet>{tag}</TagSet>")).as_deref(), Ok("a=%20b%20"));
        assert_eq!(read("<TagSet/>").as_deref(), Ok(""));
        assert_eq!(read("").as_deref(), Ok(""));
        assert_eq!(read(&format!("<TagSet>{tag}{tag}</TagSet>")), Err(ErrorCode::InvalidTag));
        for malformed in ["<Key>a</Key>", "<Value>b</Value>", "<Key>a</Key><Value/><Other/>"] {
            let content = format!("<TagSet><Tag>{malformed}</Tag></TagSet>");
            assert_eq!(read(&content), Err(ErrorCode::MalformedXml), "{malformed}");
        }
        assert_eq!(read(tag), Err(ErrorCode::MalformedXml));
    }
}
