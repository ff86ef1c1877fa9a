//! Documents of multipart uploads and copies.

use crate::request::operation::UploadsMarker;
use crate::xml::NAMESPACE;
use crate::xml::results::{
    CompleteMultipartUploadResult, CopyObjectResult, CopyPartResult, InitiateMultipartUploadResult,
    ListMultipartUploadsResult, ListPartsResult, PostResponse,
};
use crate::xml::writer::Writer;

impl InitiateMultipartUploadResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("InitiateMultipartUploadResult", Some(NAMESPACE), |w| {
            w.text("Bucket", self.bucket.as_str());
            w.named_key(self.key);
            w.plain("UploadId", self.upload);
        })
    }
}

impl CompleteMultipartUploadResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("CompleteMultipartUploadResult", Some(NAMESPACE), |w| {
            w.text("Location", self.location);
            w.text("Bucket", self.bucket.as_str());
            w.named_key(self.key);
            w.text("ETag", self.etag.quoted());
            w.object_checksum(self.checksum.as_ref());
        })
    }
}

impl PostResponse<'_> {
    /// The document, which has no namespace.
    pub fn to_xml(&self) -> String {
        Writer::document("PostResponse", None, |w| {
            w.text("Location", self.location);
            w.text("Bucket", self.bucket.as_str());
            w.named_key(self.key);
            w.text("ETag", self.etag.quoted());
        })
    }
}

impl CopyObjectResult {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("CopyObjectResult", Some(NAMESPACE), |w| {
            w.time("LastModified", self.last_modified);
            w.text("ETag", self.etag.quoted());
            w.object_checksum(self.checksum.as_ref());
        })
    }
}

impl CopyPartResult {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("CopyPartResult", Some(NAMESPACE), |w| {
            w.time("LastModified", self.last_modified);
            w.text("ETag", self.etag.quoted());
            w.part_checksum(self.checksum.as_ref());
        })
    }
}

impl ListPartsResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        let request = self.request;
        Writer::document("ListPartsResult", Some(NAMESPACE), |w| {
            w.text("Bucket", request.bucket.as_str());
            w.named_key(&request.key);
            w.plain("UploadId", request.upload);
            w.owner("Initiator", &self.initiator);
            w.owner("Owner", &self.owner);
            w.plain("StorageClass", self.storage_class.name());
            w.checksum_kind(self.checksum);
            w.plain("PartNumberMarker", request.part_number_marker);
            w.plain("NextPartNumberMarker", self.parts.last().map_or(0, |part| part.number));
            w.plain("MaxParts", request.max_parts);
            w.plain("IsTruncated", self.next.is_some());
            for part in &self.parts {
                w.element("Part", |w| {
                    w.plain("PartNumber", part.number);
                    w.time("LastModified", part.last_modified);
                    w.text("ETag", part.etag.quoted());
                    w.plain("Size", part.size);
                    w.part_checksum(part.checksum.as_ref());
                });
            }
        })
    }
}

impl ListMultipartUploadsResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        let request = self.request;
        let encoding = request.encoding;
        Writer::document("ListMultipartUploadsResult", Some(NAMESPACE), |w| {
            w.text("Bucket", request.bucket.as_str());
            w.list_parameters(&request.prefix, request.delimiter.as_deref(), encoding);
            // s3-rules 25: unlike those of other lists, these markers are always there.
            let last = self
                .uploads
                .last()
                .map(|last| UploadsMarker { key: last.key.as_str().to_owned(), upload: Some(last.upload) });
            for (key, upload, marker) in [
                ("KeyMarker", "UploadIdMarker", request.marker.as_ref()),
                ("NextKeyMarker", "NextUploadIdMarker", self.next.as_ref().or(last.as_ref())),
            ] {
                let id = marker.and_then(|marker| marker.upload);
                w.encoded(key, marker.map_or("", |marker| &marker.key), encoding);
                w.text(upload, id.map(|id| id.to_string()).unwrap_or_default());
            }
            w.plain("MaxUploads", request.max_uploads);
            w.plain("IsTruncated", self.next.is_some());
            for upload in &self.uploads {
                w.element("Upload", |w| {
                    w.encoded("Key", upload.key.as_str(), encoding);
                    w.plain("UploadId", upload.upload);
                    w.owner("Initiator", &upload.initiator);
                    w.owner("Owner", &upload.owner);
                    w.plain("StorageClass", upload.storage_class.name());
                    w.time("Initiated", upload.initiated);
                    w.checksum_kind(upload.checksum);
                });
            }
            w.common_prefixes(&self.common_prefixes, encoding);
        })
    }
}
