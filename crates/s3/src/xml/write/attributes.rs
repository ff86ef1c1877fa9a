//! `GetObjectAttributesResponse`: only what was asked for (object-api 29).

use crate::request::operation::ObjectAttribute;
use crate::xml::NAMESPACE;
use crate::xml::results::{ObjectAttributesResult, ObjectPartsResult};
use crate::xml::writer::Writer;

impl ObjectAttributesResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        let is_asked = |attribute| self.request.attributes.contains(&attribute);
        Writer::document("GetObjectAttributesResponse", Some(NAMESPACE), |w| {
            if is_asked(ObjectAttribute::ETag) {
                w.text("ETag", self.etag.quoted().trim_matches('"'));
            }
            if is_asked(ObjectAttribute::Checksum) && self.checksum.is_some() {
                w.element("Checksum", |w| w.object_checksum(self.checksum.as_ref()));
            }
            if let Some(parts) = self.parts.as_ref().filter(|_| is_asked(ObjectAttribute::ObjectParts)) {
                w.element("ObjectParts", |w| self.write_parts(w, parts));
            }
            if is_asked(ObjectAttribute::StorageClass) {
                w.plain("StorageClass", self.storage_class.name());
            }
            if is_asked(ObjectAttribute::ObjectSize) {
                w.plain("ObjectSize", self.size);
            }
        })
    }

    fn write_parts(&self, w: &mut Writer, parts: &ObjectPartsResult) {
        let marker = self.request.part_number_marker;
        w.plain("PartsCount", parts.count);
        w.plain("PartNumberMarker", marker);
        w.plain("NextPartNumberMarker", parts.page.last().map_or(marker, |part| part.number));
        w.plain("MaxParts", self.request.max_parts);
        w.plain("IsTruncated", parts.is_truncated);
        for part in &parts.page {
            w.element("Part", |w| {
                w.plain("PartNumber", part.number);
                w.plain("Size", part.size);
                w.part_checksum(part.checksum.as_ref());
            });
        }
    }
}
