//! POST policies: a form is accepted only before the expiration, if it meets every condition of the document, and has no field
//! that the document does not name.
//!
//! The input is the policy on the first line, and then one `name=value` on each line.

use super::forms::form_of;
use esker_gateway::FormPolicy;
use esker_s3::ErrorCode;
use esker_s3::form::Form;
use esker_s3::times::parse_iso8601;
use esker_types::{BucketName, Timestamp};
use serde_json::Value;
use std::collections::BTreeMap;

const BUCKET: &str = "photos";
const NOW: &str = "2026-01-02T03:04:05Z";

/// Policies with forms that they accept.
pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |conditions: &str, fields: &str| {
        format!("{{\"expiration\":\"2026-01-02T03:04:06.000Z\",\"conditions\":[{conditions}]}}\n{fields}")
            .into_bytes()
    };
    vec![
        seed(r#"{"bucket":"photos"},["eq","$key","a"]"#, "key=a"),
        seed(
            r#"["starts-with","$bucket",""],["starts-with","$Key","user/"]"#,
            "KEY=user/a\npolicy=p\nx-ignore-a=b",
        ),
        seed(r#"{"bucket":"photos","acl":"private"},["content-length-range",1,"9"]"#, "acl=private"),
        seed(
            r#"{"bucket":"photos"},["content-length-range",0,7],["Starts-With","$Content-Type","image/"],["content-length-range",2,99]"#,
            "content-type=image/png\nx-amz-signature=00",
        ),
    ]
}

/// Holds a form to a policy.
pub fn run(data: &[u8]) {
    accepts(data);
}

fn accepts(data: &[u8]) -> bool {
    let text = String::from_utf8_lossy(data);
    let (document, lines) = text.split_once('\n').unwrap_or((&text, ""));
    let policy = match FormPolicy::parse(document.as_bytes()) {
        Ok(policy) => policy,
        Err(error) => {
            assert_eq!(error.code, ErrorCode::InvalidPolicyDocument);
            return false;
        }
    };
    let fields = lines.lines().filter_map(|line| line.split_once('='));
    let fields: BTreeMap<String, &str> =
        fields.map(|(name, value)| (name.to_ascii_lowercase(), value)).collect();
    let Some(form) = form_of(fields.iter().map(|(name, value)| (name.as_str(), *value))) else {
        return false;
    };
    let (bucket, now) = (BucketName::parse(BUCKET).expect("a name"), parse_iso8601(NOW).expect("a time"));
    if let Err(error) = policy.check(&bucket, &form, now) {
        assert_eq!(error.code, ErrorCode::AccessDenied);
        return false;
    }
    // The model below reads only strict JSON, and a policy may be looser.
    let Ok(document) = serde_json::from_str::<Value>(document) else { return true };
    let expires: Option<Timestamp> = document["expiration"].as_str().and_then(parse_iso8601);
    let expires = expires.expect("a policy expires");
    assert!(now < expires && policy.check(&bucket, &form, expires).is_err(), "{document}");
    let conditions = document["conditions"].as_array().expect("a list of conditions");
    let named: Vec<String> =
        conditions.iter().flat_map(|condition| check(condition, &policy, &form)).collect();
    for (name, _) in form.fields() {
        let is_exempt = ["policy", "x-amz-signature", "awsaccesskeyid", "signature"].contains(&name)
            || name.starts_with("x-ignore-");
        assert!(
            is_exempt || named.iter().any(|named| named == name),
            "no condition names {name}: {document}"
        );
    }
    true
}

/// Panics unless an accepted form meets a condition. Returns the fields that it names.
fn check(condition: &Value, policy: &FormPolicy, form: &Form) -> Vec<String> {
    let compare = |name: &str, text: &Value, holds: fn(&str, &str) -> bool| {
        let name = name.to_ascii_lowercase();
        let value = if name == "bucket" { BUCKET } else { form.get(&name).unwrap_or_default() };
        assert!(text.as_str().is_some_and(|text| holds(value, text)), "{name}={value:?} against {condition}");
        name
    };
    if let Some(members) = condition.as_object() {
        return members.iter().map(|(name, text)| compare(name, text, |value, text| value == text)).collect();
    }
    let field = || condition[1].as_str().and_then(|name| name.strip_prefix('$')).expect("a field");
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok()).expect("a size");
    match condition[0].as_str().map(str::to_ascii_lowercase).as_deref() {
        Some("eq") => vec![compare(field(), &condition[2], |value, text| value == text)],
        // The members of a list of content types may follow a space.
        Some("starts-with") => vec![compare(field(), &condition[2], |value, text| {
            value.starts_with(text) || value.trim_start().starts_with(text)
        })],
        Some("content-length-range") => {
            let (least, most) = (*policy.size.start(), *policy.size.end());
            assert!(
                least >= number(&condition[1]) && most <= number(&condition[2]),
                "{policy:?} {condition}"
            );
            Vec::new()
        }
        _ => panic!("a condition is ignored: {condition}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The properties are about accepted forms, so a target that accepts none would check nothing.
    #[test]
    fn the_seeds_are_accepted() {
        for seed in seeds() {
            assert!(accepts(&seed), "{}", seed.escape_ascii());
        }
    }
}
