//! The input of GetObjectAttributes, which is all in headers (object-api 29–31).

use crate::error::{ErrorCode, S3Error};
use crate::request::encryption::read_key;
use crate::request::headers::{has_header, header_text};
use crate::request::list::page_size;
use crate::request::list_inputs::PAGE_MAX;
use crate::request::object::version;
use crate::request::operation::{GetObjectAttributes, ObjectAttribute};
use crate::request::parse::HeadParts;
use esker_types::{BucketName, ObjectKey};

const ATTRIBUTES: [(&str, ObjectAttribute); 5] = [
    ("ETag", ObjectAttribute::ETag),
    ("Checksum", ObjectAttribute::Checksum),
    ("ObjectParts", ObjectAttribute::ObjectParts),
    ("StorageClass", ObjectAttribute::StorageClass),
    ("ObjectSize", ObjectAttribute::ObjectSize),
];

pub(super) fn get(
    bucket: BucketName,
    key: ObjectKey,
    parts: HeadParts<'_>,
) -> Result<GetObjectAttributes, S3Error> {
    let text = |name| header_text(parts.headers, name);
    if has_header(parts.headers, "x-amz-server-side-encryption") {
        let message = "x-amz-server-side-encryption is for requests that store an object";
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    let marker = text("x-amz-part-number-marker").filter(|marker| !marker.is_empty());
    Ok(GetObjectAttributes {
        bucket,
        key,
        version: version(parts.query)?,
        attributes: attributes(&text("x-amz-object-attributes").unwrap_or_default())?,
        max_parts: page_size("x-amz-max-parts", text("x-amz-max-parts").as_deref(), PAGE_MAX)?,
        part_number_marker: match marker.as_deref() {
            None => 0,
            marker => page_size("x-amz-part-number-marker", marker, u16::MAX)?,
        },
        customer_key: read_key(parts.headers)?,
    })
}

fn attributes(text: &str) -> Result<Vec<ObjectAttribute>, S3Error> {
    let invalid = |message| S3Error::invalid_argument("x-amz-object-attributes", text, message);
    let names = text.split([',', ' ']).filter(|name| !name.is_empty());
    let attribute =
        |name| ATTRIBUTES.into_iter().find(|(known, _)| *known == name).map(|(_, attribute)| attribute);
    let attributes: Option<Vec<_>> = names.map(attribute).collect();
    match attributes {
        None => Err(invalid("Invalid attribute name specified.")),
        Some(none) if none.is_empty() => Err(invalid("At least one attribute is needed.")),
        Some(attributes) => Ok(attributes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::operation::Operation;
    use crate::request::parse::tests::{code, parse};

    // object-api 29, 31
    #[test]
    fn attributes_are_named_in_headers() {
        let names = ("x-amz-object-attributes", "ETag, ObjectSize,Checksum");
        let pairs = [names, ("x-amz-max-parts", "2"), ("x-amz-part-number-marker", "5")];
        let Ok(Operation::GetObjectAttributes(get)) =
            parse("GET", "/bucket/k?attributes&versionId=null", &pairs)
        else {
            panic!("attributes")
        };
        assert_eq!(
            get.attributes,
            [ObjectAttribute::ETag, ObjectAttribute::ObjectSize, ObjectAttribute::Checksum]
        );
        assert_eq!((get.max_parts, get.part_number_marker, get.version.is_some()), (2, 5, true));
        for pairs in [&[][..], &[("x-amz-object-attributes", ",")], &[("x-amz-object-attributes", "etag")]] {
            assert_eq!(code("GET", "/bucket/k?attributes", pairs), ErrorCode::InvalidArgument, "{pairs:?}");
        }
        let encrypted = [names, ("x-amz-server-side-encryption", "AES256")];
        assert_eq!(code("GET", "/bucket/k?attributes", &encrypted), ErrorCode::InvalidRequest);
    }
}
