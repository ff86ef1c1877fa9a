//! `ServerSideEncryptionConfiguration`.

use crate::bucket_encryption::{BucketEncryption, CustomerKeys, DefaultEncryption};
use crate::error::S3Error;
use crate::xml::tree::Element;
use crate::xml::values::BOOLEAN;

/// Reads the body of PutBucketEncryption.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for a key where there can be none; `NotImplemented` for other algorithms.
pub fn bucket_encryption(body: &[u8]) -> Result<BucketEncryption, S3Error> {
    let root = Element::parse(body, "ServerSideEncryptionConfiguration")?;
    root.only(&["Rule"])?;
    let rule = root.required("Rule")?;
    rule.only(&["ApplyServerSideEncryptionByDefault", "BucketKeyEnabled", "BlockedEncryptionTypes"])?;
    let default = rule.child("ApplyServerSideEncryptionByDefault")?.map(default).transpose()?;
    let bucket_key = rule.child("BucketKeyEnabled")?.map_or(Ok(false), |state| state.choice(&BOOLEAN))?;
    let customer_keys = match rule.child("BlockedEncryptionTypes")? {
        None => CustomerKeys::Blocked,
        Some(blocked) => {
            blocked.only(&["EncryptionType"])?;
            blocked
                .required("EncryptionType")?
                .choice(&[("SSE-C", CustomerKeys::Blocked), ("NONE", CustomerKeys::Allowed)])?
        }
    };
    Ok(BucketEncryption { default, bucket_key, customer_keys })
}

fn default(element: &Element) -> Result<DefaultEncryption, S3Error> {
    element.only(&["SSEAlgorithm", "KMSMasterKeyID"])?;
    let key = element.child_text("KMSMasterKeyID")?.map(str::trim).filter(|key| !key.is_empty());
    match element.required("SSEAlgorithm")?.one_of(&[
        "AES256",
        "aws:kms",
        "aws:kms:dsse",
        "aws:fsx",
        "aws:backup",
    ])? {
        "aws:kms" => Ok(DefaultEncryption::Named(key.map(str::to_owned))),
        "AES256" => match key {
            None => Ok(DefaultEncryption::Managed),
            Some(key) => {
                let message =
                    "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms";
                Err(S3Error::invalid_argument("KMSMasterKeyID", key, message))
            }
        },
        other => Err(S3Error::not_implemented(&format!("The SSEAlgorithm {other}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    fn read(rules: &str) -> Result<BucketEncryption, ErrorCode> {
        let body = format!("<ServerSideEncryptionConfiguration>{rules}</ServerSideEncryptionConfiguration>");
        bucket_encryption(body.as_bytes()).map_err(|error| error.code)
    }

    fn by_default(content: &str) -> String {
        format!(
            "<Rule><ApplyServerSideEncryptionByDefault>{content}</ApplyServerSideEncryptionByDefault></Rule>"
        )
    }

    #[test]
    fn a_configuration_reads_as_it_is_written() {
        let blocked = |kind: &str| {
            format!(
                "<BlockedEncryptionTypes><EncryptionType>{kind}</EncryptionType></BlockedEncryptionTypes>"
            )
        };
        let managed = by_default("<SSEAlgorithm>AES256</SSEAlgorithm>");
        let named = by_default("<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>k</KMSMasterKeyID>");
        let named = named.replace("</Rule>", "<BucketKeyEnabled>true</BucketKeyEnabled></Rule>");
        for (rule, expected) in [
            (
                managed,
                BucketEncryption { default: Some(DefaultEncryption::Managed), ..BucketEncryption::default() },
            ),
            (
                named,
                BucketEncryption {
                    default: Some(DefaultEncryption::Named(Some("k".to_owned()))),
                    bucket_key: true,
                    ..BucketEncryption::default()
                },
            ),
            (
                format!("<Rule>{}</Rule>", blocked("NONE")),
                BucketEncryption { customer_keys: CustomerKeys::Allowed, ..BucketEncryption::default() },
            ),
            (format!("<Rule>{}</Rule>", blocked("SSE-C")), BucketEncryption::default()),
        ] {
            assert_eq!(read(&rule).as_ref(), Ok(&expected), "{rule}");
            assert_eq!(bucket_encryption(expected.to_xml().as_bytes()), Ok(expected));
        }
    }

    #[test]
    fn there_is_exactly_one_rule_and_a_key_only_for_kms() {
        let managed = by_default("<SSEAlgorithm>AES256</SSEAlgorithm>");
        for rules in [String::new(), [&*managed, &managed].concat(), by_default(""), "<Other/>".to_owned()] {
            assert_eq!(read(&rules), Err(ErrorCode::MalformedXml), "{rules}");
        }
        let key = by_default("<SSEAlgorithm>AES256</SSEAlgorithm><KMSMasterKeyID>k</KMSMasterKeyID>");
        assert_eq!(read(&key), Err(ErrorCode::InvalidArgument));
        let twice = by_default("<SSEAlgorithm>aws:kms:dsse</SSEAlgorithm>");
        assert_eq!(read(&twice), Err(ErrorCode::NotImplemented));
    }
}
