//! What a repair of the index needs to know about settings, whose values are opaque to it.

use super::{BucketPolicy, BucketSetting as _, kind};
use bytes::Bytes;
use esker_index::query::SettingKind;
use esker_types::BucketName;

/// The kind of a bucket's policy.
pub const POLICY_SETTING: SettingKind = kind::POLICY;

/// The stored form of a policy that denies everything to everybody but the root of the bucket's account.
pub fn closed_policy(bucket: &BucketName) -> Bytes {
    let text = serde_json::json!({
        "Version": "2012-10-17",
        "Statement": [
            denial(bucket, "ClosedByRecovery", "aws:PrincipalType", "Account"),
            denial(bucket, "ClosedToOtherAccounts", "aws:PrincipalAccount", "${aws:ResourceAccount}"),
        ],
    });
    BucketPolicy::parse(bucket, text.to_string()).expect("the policy is valid for every bucket").encode()
}

fn denial(bucket: &BucketName, id: &str, key: &str, unless: &str) -> serde_json::Value {
    serde_json::json!({
        "Sid": id,
        "Effect": "Deny",
        "Principal": "*",
        "Action": "s3:*",
        "Resource": [format!("arn:aws:s3:::{bucket}"), format!("arn:aws:s3:::{bucket}/*")],
        "Condition": { "StringNotEquals": { key: unless } },
    })
}

/// The text of a stored policy.
pub fn policy_text(bucket: &BucketName, stored: &Bytes) -> Option<String> {
    BucketPolicy::decode(bucket, stored).map(|policy| policy.text)
}
