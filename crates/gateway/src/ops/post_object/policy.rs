//! The policy of an HTML form: what whoever signed it lets others upload.
//!
//! Source: S3 API reference, "POST Policy"; object-api 26.

use esker_s3::form::Form;
use esker_s3::times::parse_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Timestamp};
use serde_json::{Map, Value};
use std::ops::RangeInclusive;

/// Fields that no condition has to cover; so are those whose name begins with [`IGNORED`].
const UNCOVERED: [&str; 5] = ["policy", "x-amz-signature", "awsaccesskeyid", "signature", "file"];
const IGNORED: &str = "x-ignore-";

/// A form's policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormPolicy {
    expires_at: Timestamp,
    conditions: Vec<Condition>,
    /// A condition that names its field without the `$`, which no form meets.
    misnamed: Option<String>,
    /// How many bytes the file may have.
    pub size: RangeInclusive<u64>,
}

/// What a field must be.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Condition {
    /// In lower case.
    field: String,
    comparison: Comparison,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Equals,
    StartsWith,
}

impl FormPolicy {
    /// Reads the document.
    ///
    /// # Errors
    /// `InvalidPolicyDocument` that says what is wrong.
    pub fn parse(json: &[u8]) -> Result<FormPolicy, S3Error> {
        let mut document: Map<String, Value> = serde_json::from_slice(&strict_json(json))
            .map_err(|error| invalid(&format!("Invalid JSON: {error}")))?;
        let expiration = document.remove("expiration");
        let expires_at = expiration.as_ref().and_then(Value::as_str).and_then(parse_iso8601);
        let expires_at = expires_at.ok_or_else(|| invalid("Policy needs a valid expiration, in UTC."))?;
        let Some(Value::Array(listed)) = document.remove("conditions") else {
            return Err(invalid("Policy needs a list of conditions."));
        };
        if let Some(name) = document.keys().next() {
            return Err(invalid(&format!("Unexpected: '{name}'.")));
        }
        let mut policy =
            FormPolicy { expires_at, conditions: Vec::new(), misnamed: None, size: 0..=u64::MAX };
        for condition in listed {
            policy.add(&condition).ok_or_else(|| invalid(&format!("Invalid condition: {condition}")))?;
        }
        Ok(policy)
    }

    /// Adds a condition; `None` if it is none.
    fn add(&mut self, condition: &Value) -> Option<()> {
        let mut compare = |field: &str, comparison, text: &str| {
            self.conditions.push(Condition {
                field: field.to_ascii_lowercase(),
                comparison,
                text: text.to_owned(),
            });
        };
        match condition {
            Value::Object(fields) if !fields.is_empty() => {
                for (field, text) in fields {
                    compare(field, Comparison::Equals, text.as_str()?);
                }
            }
            Value::Array(parts) => {
                let [operator, first, second] = parts.as_slice() else { return None };
                let comparison = match operator.as_str()?.to_ascii_lowercase().as_str() {
                    "eq" => Comparison::Equals,
                    "starts-with" => Comparison::StartsWith,
                    "content-length-range" => {
                        let (least, most) = (number(first)?, number(second)?);
                        // Of several ranges all hold.
                        self.size = least.max(*self.size.start())..=most.min(*self.size.end());
                        return Some(());
                    }
                    _ => return None,
                };
                match first.as_str()?.strip_prefix('$') {
                    Some(field) => compare(field, comparison, second.as_str()?),
                    None => self.misnamed = Some(condition.to_string()),
                }
            }
            _ => return None,
        }
        Some(())
    }

    /// Checks a form.
    ///
    /// # Errors
    /// `AccessDenied` if the policy has expired, a condition is not met, or a field is not covered by any.
    pub fn check(&self, bucket: &BucketName, form: &Form, now: Timestamp) -> Result<(), S3Error> {
        if now >= self.expires_at {
            return Err(denied("Policy expired."));
        }
        if let Some(condition) = &self.misnamed {
            let condition = if names_secret(condition) { "one about a token or key" } else { condition };
            return Err(denied(&format!(
                "Policy Condition failed: {condition}. A field's name must begin with $."
            )));
        }
        for Condition { field, comparison, text } in &self.conditions {
            let value = match field.as_str() {
                "bucket" => bucket.as_str(),
                field => form.get(field).unwrap_or_default(),
            };
            let (is_met, operator) = match comparison {
                Comparison::Equals => (value == text, "eq"),
                // Browsers take the last type of a list, so every member has to match.
                Comparison::StartsWith if field == "content-type" => (
                    value.split(',').all(|member| member.trim_start().starts_with(text.as_str())),
                    "starts-with",
                ),
                Comparison::StartsWith => (value.starts_with(text.as_str()), "starts-with"),
            };
            if !is_met {
                let text = if names_secret(field) { "…" } else { text };
                return Err(denied(&format!(
                    "Policy Condition failed: [\"{operator}\", \"${field}\", \"{text}\"]"
                )));
            }
        }
        let is_covered = |name: &str| {
            UNCOVERED.contains(&name)
                || name.starts_with(IGNORED)
                || self.conditions.iter().any(|condition| condition.field == name)
        };
        // The bucket counts as a field, or the form would work for every bucket that its signer may write to.
        match form.fields().map(|(name, _)| name).chain(["bucket"]).find(|name| !is_covered(name)) {
            Some(name) => Err(denied(&format!("Extra input fields: {name}"))),
            None => Ok(()),
        }
    }
}

/// Rewrites what a policy may have and JSON may not: a comma after the last member, and the escapes `\$` and `\v`.
fn strict_json(policy: &[u8]) -> Vec<u8> {
    let mut json = Vec::with_capacity(policy.len());
    let (mut bytes, mut is_in_string) = (policy.iter(), false);
    while let Some(&byte) = bytes.next() {
        match byte {
            b'\\' if is_in_string => match bytes.next() {
                Some(b'$') => json.push(b'$'),
                Some(b'v') => json.extend_from_slice(br"\u000b"),
                other => json.extend(std::iter::once(&byte).chain(other)),
            },
            b',' if !is_in_string => {
                let is_last = matches!(bytes.as_slice().trim_ascii_start().first(), Some(b']' | b'}'));
                let follows_member = !matches!(json.trim_ascii_end().last(), Some(b'[' | b'{'));
                // A space keeps the positions in error messages.
                json.push(if is_last && follows_member { b' ' } else { byte });
            }
            _ => {
                is_in_string ^= byte == b'"';
                json.push(byte);
            }
        }
    }
    json
}

/// A number of bytes, which some clients write as a text.
fn number(value: &Value) -> Option<u64> {
    value.as_u64().or_else(|| value.as_str()?.parse().ok())
}

fn invalid(why: &str) -> S3Error {
    S3Error::message(ErrorCode::InvalidPolicyDocument, format!("Invalid Policy: {why}"))
}

/// Refusals reach logs and the live trace, so they don't quote the values of these fields.
fn names_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ["x-amz-security-token", "x-amz-server-side-encryption-customer-key"]
        .iter()
        .any(|name| text.contains(name))
}

fn denied(why: &str) -> S3Error {
    S3Error::message(ErrorCode::AccessDenied, format!("Invalid according to Policy: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(conditions: &str) -> Result<FormPolicy, S3Error> {
        let text =
            format!("{{\"expiration\": \"2026-01-02T03:04:05.000Z\", \"conditions\": [{conditions}]}}");
        FormPolicy::parse(text.as_bytes())
    }

    /// Checks a form for the bucket `photos` that has one field.
    fn check(conditions: &str, name: &str, value: &str) -> Result<(), String> {
        let content_type = "multipart/form-data; boundary=b".parse().expect("a header");
        let headers = [(hyper::header::CONTENT_TYPE, content_type)].into_iter().collect();
        let delimiter = esker_s3::form::Delimiter::parse(&headers).expect("a boundary");
        let part = |name| format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n");
        let body = format!("{}{value}\r\n{}", part(name), part("file"));
        let (form, _) = Form::parse(body.as_bytes(), &delimiter).expect("a form").expect("all its fields");
        let bucket = BucketName::parse("photos").expect("a name");
        let checked = parse(conditions).expect("a policy").check(&bucket, &form, Timestamp(0));
        checked.map_err(|error| format!("{} {}", error.status().as_u16(), error.message))
    }

    // object-api 26
    #[test]
    fn every_member_of_a_content_type_list_must_match() {
        let images = r#"{"bucket": "photos"}, ["starts-with", "$Content-Type", "image/"]"#;
        for (value, is_allowed) in [
            ("image/png", true),
            ("image/png, image/gif", true),
            ("image/png,text/html", false),
            ("text/html,image/png", false),
            ("image/png;a=b, text/html", false),
        ] {
            assert_eq!(check(images, "Content-Type", value).is_ok(), is_allowed, "{value}");
        }
        assert_eq!(check(r#"{"bucket": "photos"}, ["starts-with", "$key", "a"]"#, "key", "a,b"), Ok(()));
    }

    // object-api 26
    #[test]
    fn a_policy_is_looser_than_json_in_commas_and_escapes() {
        let loose = r#"{"bucket": "photos",}, ["eq", "$key", "\$5\v,]\",}\\$", ],
        "#;
        assert_eq!(check(loose, "key", "$5\u{b},]\",}\\$"), Ok(()));
        for conditions in [",", r#"{"key": "k"},,"#, r#"{"key": "\x"}"#, r#"{"key":,}"#] {
            assert_eq!(parse(conditions).expect_err(conditions).code, ErrorCode::InvalidPolicyDocument);
        }
    }

    // object-api 26
    #[test]
    fn a_policy_must_name_the_bucket() {
        let refusal = "403 Invalid according to Policy: Extra input fields: bucket";
        assert_eq!(check(r#"{"key": "k"}"#, "key", "k"), Err(refusal.to_owned()));
        assert_eq!(check(r#"{"key": "k"}, ["starts-with", "$bucket", "ph"]"#, "key", "k"), Ok(()));
        assert!(check(r#"{"bucket": "other"}"#, "bucket", "other").is_err(), "the URL names the bucket");
    }

    // object-api 26
    #[test]
    fn a_condition_without_a_dollar_is_never_met() {
        let refusal =
            check(r#"{"bucket": "photos", "key": "k"}, ["eq", "key", "k"]"#, "key", "k").expect_err("unmet");
        assert!(refusal.starts_with("403 ") && refusal.ends_with("begin with $."), "{refusal}");
    }

    #[test]
    fn a_refusal_quotes_no_token() {
        for condition in
            [r#"{"X-Amz-Security-Token": "t0ken"}"#, r#"["eq", "x-amz-security-token", "t0ken"]"#]
        {
            let refusal = check(condition, "key", "k").expect_err("unmet");
            assert!(refusal.contains("Condition failed") && !refusal.contains("t0ken"), "{refusal}");
        }
    }

    // object-api 26
    #[test]
    fn what_is_no_policy_is_refused() {
        let policy = parse(r#"{"Key": "k"}, ["starts-with", "$x", ""], ["content-length-range", 1, "9"]"#);
        let policy = policy.expect("a policy");
        assert_eq!((policy.size, policy.conditions.len()), (1..=9, 2));
        for condition in [
            "{}",
            r#"{"key": 1}"#,
            r#"["eq", "$key"]"#,
            r#"["ends-with", "$key", "k"]"#,
            r#"["content-length-range", -1, 9]"#,
        ] {
            assert_eq!(parse(condition).expect_err(condition).code, ErrorCode::InvalidPolicyDocument);
        }
        for text in [
            "",
            "[]",
            r#"{"conditions": []}"#,
            r#"{"expiration": "2026-01-02T03:04:05Z"}"#,
            r#"{"Expiration": "2026-01-02T03:04:05Z", "conditions": []}"#,
            r#"{"expiration": "2026-01-02T03:04:05Z", "conditions": [], "other": 1}"#,
        ] {
            assert_eq!(
                FormPolicy::parse(text.as_bytes()).expect_err(text).code,
                ErrorCode::InvalidPolicyDocument
            );
        }
    }
}
