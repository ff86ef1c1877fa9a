//! `ServerSideEncryptionConfiguration`.

use crate::bucket_encryption::{BucketEncryption, CustomerKeys, DefaultEncryption};
use crate::xml::NAMESPACE;
use crate::xml::writer::Writer;

impl BucketEncryption {
    /// The document.
    pub fn to_xml(&self) -> String {
        Writer::document("ServerSideEncryptionConfiguration", Some(NAMESPACE), |w| {
            w.element("Rule", |w| {
                if let Some(default) = &self.default {
                    w.element("ApplyServerSideEncryptionByDefault", |w| match default {
                        DefaultEncryption::Managed => w.text("SSEAlgorithm", "AES256"),
                        DefaultEncryption::Named(key) => {
                            w.text("SSEAlgorithm", "aws:kms");
                            if let Some(key) = key {
                                w.text("KMSMasterKeyID", key);
                            }
                        }
                    });
                }
                w.plain("BucketKeyEnabled", self.bucket_key);
                w.element("BlockedEncryptionTypes", |w| {
                    let blocked = match self.customer_keys {
                        CustomerKeys::Blocked => "SSE-C",
                        CustomerKeys::Allowed => "NONE",
                    };
                    w.text("EncryptionType", blocked);
                });
            });
        })
    }
}
