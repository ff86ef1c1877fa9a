//! `ListVersionsResult`.

use crate::request::list::EncodingType;
use crate::xml::NAMESPACE;
use crate::xml::results::{ListVersionsResult, VersionEntry, VersionKind};
use crate::xml::writer::Writer;

impl ListVersionsResult<'_> {
    /// The document: versions and delete markers interleaved in the order given.
    pub fn to_xml(&self) -> String {
        let request = self.request;
        let encoding = request.encoding;
        Writer::document("ListVersionsResult", Some(NAMESPACE), |w| {
            w.text("Name", request.bucket.as_str());
            w.list_parameters(&request.prefix, request.delimiter.as_deref(), encoding);
            let marker = request.marker.as_ref();
            w.encoded("KeyMarker", marker.map_or("", |marker| &marker.key), encoding);
            let version = marker.and_then(|marker| marker.version.as_ref());
            w.text("VersionIdMarker", version.map(ToString::to_string).unwrap_or_default());
            if let Some(next) = &self.next {
                w.encoded("NextKeyMarker", &next.key, encoding);
                // s3-rules 25: there is none after a common prefix, and never an empty one.
                if let Some(version) = &next.version {
                    w.text("NextVersionIdMarker", version.to_string());
                }
            }
            w.plain("MaxKeys", request.max_keys);
            w.plain("IsTruncated", self.next.is_some());
            for entry in &self.versions {
                version_entry(w, entry, encoding);
            }
            w.common_prefixes(&self.common_prefixes, encoding);
        })
    }
}

fn version_entry(w: &mut Writer, entry: &VersionEntry, encoding: EncodingType) {
    let name = match entry.kind {
        VersionKind::Object { .. } => "Version",
        VersionKind::DeleteMarker => "DeleteMarker",
    };
    w.element(name, |w| {
        w.encoded("Key", entry.key.as_str(), encoding);
        w.text("VersionId", entry.version.to_string());
        w.plain("IsLatest", entry.is_latest);
        w.time("LastModified", entry.last_modified);
        if let VersionKind::Object { etag, size, checksum, storage_class } = &entry.kind {
            w.text("ETag", etag.quoted());
            w.checksum_kind(*checksum);
            w.plain("Size", size);
            w.plain("StorageClass", storage_class.name());
        }
        w.owner("Owner", &entry.owner);
        if let Some(author) = &entry.author {
            w.readable("EskerWrittenBy", author);
        }
        w.entry_details(entry.details.as_deref());
    });
}
