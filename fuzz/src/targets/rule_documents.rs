//! Lifecycle and CORS rules in JSON, as people paste them into the console or give them to a command.

use esker_client::documents;
use esker_s3::xml::read;

/// Rules as `aws`, `mc` and Amazon's console export them.
pub fn seeds() -> Vec<Vec<u8>> {
    [
        r#"{"TransitionDefaultMinimumObjectSize":"varies_by_storage_class","Rules":[{"ID":"a","Status":"Enabled",
            "Filter":{"And":{"Prefix":"l/","Tags":[{"Key":"k","Value":"v"}],"ObjectSizeLessThan":99}},"Expiration":{"Days":30},
            "NoncurrentVersionExpiration":{"NoncurrentDays":7,"NewerNoncurrentVersions":2}}]}"#,
        r#"{"Rules":[{"Status":"Disabled","Expiration":{"Date":"2030-01-01T00:00:00+00:00"},
            "Transitions":[{"Date":"2029-01-01T00:00:00Z","StorageClass":"GLACIER"}]}]}"#,
        r#"{"CORSRules":[{"ID":"a","AllowedOrigins":["https://*.test"],"AllowedMethods":["GET","PUT"],"MaxAgeSeconds":5}]}"#,
        r#"[{"AllowedOrigins":["*"],"AllowedMethods":["GET"],"AllowedHeaders":["x-*"],"ExposeHeaders":["ETag"]}]"#,
    ]
    .map(Vec::from)
    .to_vec()
}

/// Reads `data` as both kinds of rules. They are sent as XML, in which the gateway must find the same rules.
pub fn run(data: &[u8]) {
    are_rules(&String::from_utf8_lossy(data));
}

fn are_rules(text: &str) -> bool {
    let lifecycle = documents::lifecycle(text)
        .map(|it| assert_eq!(read::lifecycle_rules(it.to_xml().as_bytes()), Ok(it.rules)));
    let cors =
        documents::cors(text).map(|it| assert_eq!(read::cors_configuration(it.to_xml().as_bytes()), Ok(it)));
    lifecycle.is_ok() || cors.is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_rules() {
        for seed in seeds() {
            assert!(are_rules(&String::from_utf8_lossy(&seed)), "{}", seed.escape_ascii());
        }
    }
}
