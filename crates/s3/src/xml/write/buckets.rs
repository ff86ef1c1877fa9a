//! Documents about buckets, tags and annotations.

use crate::request::list::encode_token;
use crate::tags::TagSet;
use crate::xml::NAMESPACE;
use crate::xml::results::{ListBucketsResult, LocationResult, VersioningResult, bucket_arn};
use crate::xml::writer::Writer;
use esker_types::{BucketName, MfaDelete, ObjectKey, VersioningState};

impl ListBucketsResult {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("ListAllMyBucketsResult", Some(NAMESPACE), |w| {
            w.owner("Owner", &self.owner);
            w.element("Buckets", |w| {
                for bucket in &self.buckets {
                    w.element("Bucket", |w| {
                        w.text("Name", bucket.name.as_str());
                        w.time("CreationDate", bucket.created);
                        w.text("BucketRegion", &bucket.region);
                        w.plain("BucketArn", bucket_arn(&bucket.name));
                    });
                }
            });
            if !self.prefix.is_empty() {
                w.text("Prefix", &self.prefix);
            }
            if let Some(next) = &self.next {
                w.plain("ContinuationToken", encode_token(next.as_str()));
            }
        })
    }
}

impl LocationResult<'_> {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("LocationConstraint", Some(NAMESPACE), |w| {
            if self.region != "us-east-1" {
                w.characters(self.region);
            }
        })
    }
}

impl VersioningResult {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("VersioningConfiguration", Some(NAMESPACE), |w| {
            match self.state {
                VersioningState::Unversioned => {}
                VersioningState::Enabled => w.plain("Status", "Enabled"),
                VersioningState::Suspended => w.plain("Status", "Suspended"),
            }
            match self.mfa_delete {
                None => {}
                Some(MfaDelete::Disabled) => w.plain("MfaDelete", "Disabled"),
                Some(MfaDelete::Enabled) => w.plain("MfaDelete", "Enabled"),
            }
        })
    }
}

/// `Tagging`
pub fn tagging(tags: &TagSet) -> String {
    Writer::document("Tagging", Some(NAMESPACE), |w| w.element("TagSet", |w| w.tags(tags)))
}

/// `ListObjectAnnotationsOutput` for an object without annotations
pub fn empty_annotations(bucket: &BucketName, key: &ObjectKey) -> String {
    Writer::document("ListObjectAnnotationsOutput", Some(NAMESPACE), |w| {
        w.element("Annotations", |_| {});
        w.text("Bucket", bucket.as_str());
        w.text("Key", key.as_str());
        w.plain("AnnotationCount", 0);
    })
}

/// `ListTagsForResourceResult` of the S3 Control API
pub fn resource_tags(tags: &TagSet) -> String {
    const NAMESPACE: &str = "http://awss3control.amazonaws.com/doc/2018-08-20/";
    Writer::document("ListTagsForResourceResult", Some(NAMESPACE), |w| w.element("Tags", |w| w.tags(tags)))
}

impl Writer {
    fn tags(&mut self, tags: &TagSet) {
        for (key, value) in tags.tags() {
            self.element("Tag", |w| {
                w.text("Key", key);
                w.text("Value", value);
            });
        }
    }
}
