//! A bucket's policy, kept as it was written, since clients compare the text. Only users and roles that it names are replaced by
//! their ids, so that a later namesake gets nothing.

use super::{BucketSetting, kind};
use bytes::Bytes;
use esker_access::{MalformedPolicy, Policy, PolicyKind};
use esker_index::query::SettingKind;
use esker_types::{BucketName, FormatLevel};

/// The version of the stored form, which is its first byte; the text follows.
const VERSION: u8 = 1;

/// A bucket's policy.
#[derive(Clone, Debug, PartialEq)]
pub struct BucketPolicy {
    /// As it is stored.
    pub text: String,
    /// What it says.
    pub policy: Policy,
}

impl BucketPolicy {
    /// Reads the policy of a bucket.
    ///
    /// # Errors
    /// The first element that is wrong, and why.
    pub fn parse(bucket: &BucketName, text: String) -> Result<BucketPolicy, MalformedPolicy> {
        let policy = Policy::parse(&text, PolicyKind::Bucket(bucket.as_str()))?;
        Ok(BucketPolicy { text, policy })
    }

    /// The document in a stored policy.
    pub(crate) fn stored_text(stored: &[u8]) -> Option<String> {
        let (&VERSION, text) = stored.split_first()? else { return None };
        String::from_utf8(text.to_vec()).ok()
    }
}

impl BucketSetting for BucketPolicy {
    const KIND: SettingKind = kind::POLICY;
    /// Gateways that stop at level 2 would not obey it.
    const LEVEL: FormatLevel = FormatLevel::Three;

    fn encode(&self) -> Bytes {
        [&[VERSION], self.text.as_bytes()].concat().into()
    }

    fn decode(bucket: &BucketName, stored: &Bytes) -> Option<BucketPolicy> {
        BucketPolicy::parse(bucket, BucketPolicy::stored_text(stored)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 48
    #[test]
    fn the_text_is_kept_byte_for_byte() {
        let text = "{ \"Statement\":\n[{\"Effect\":\"Deny\",\"Principal\":\"*\",\"Action\":\"s3:PutObject\",\
                    \"Resource\":\"arn:aws:s3:::bucket/*\"}]}";
        let (bucket, other) = ["bucket", "other"].map(|name| BucketName::parse(name).expect("a name")).into();
        let policy = BucketPolicy::parse(&bucket, text.to_owned()).expect("a policy");
        let stored = policy.encode();
        assert_eq!(stored, [b"\x01", text.as_bytes()].concat());
        assert_eq!(BucketPolicy::decode(&bucket, &stored), Some(policy));
        assert_eq!(BucketPolicy::decode(&other, &stored), None, "it is about another bucket");
        assert_eq!(BucketPolicy::decode(&bucket, &Bytes::from_static(b"\x02{}")), None);
    }
}
