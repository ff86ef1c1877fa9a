//! Rules in a file: the XML of the S3 API, or the JSON that the aws command makes it of.

use esker_env::{OsDisk, read_file};
use esker_s3::lifecycle::{LifecycleConfiguration, TransitionMinimum};
use esker_s3::xml::Writer;
use esker_s3::xml::read::lifecycle_rules;
use serde_json::Value;
use std::path::Path;

/// As long as a request's may be.
const BYTES_MAX: u64 = 512 << 10;

pub(super) fn read(path: &Path) -> Result<LifecycleConfiguration, String> {
    let bytes = read_file(&OsDisk, path, BYTES_MAX).map_err(|error| error.to_string())?;
    let bytes = bytes.ok_or_else(|| format!("there is no file {}", path.display()))?;
    parse(&bytes).map_err(|why| format!("{}: {why}", path.display()))
}

fn parse(bytes: &[u8]) -> Result<LifecycleConfiguration, String> {
    let xml = match serde_json::from_slice::<Value>(bytes) {
        Ok(json) => Writer::document("LifecycleConfiguration", None, |w| write(w, "", &json)),
        Err(_) => String::from_utf8_lossy(bytes).into_owned(),
    };
    let rules = lifecycle_rules(xml.as_bytes()).map_err(|error| error.to_string())?;
    Ok(LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() })
}

/// Writes what a member stands for. Lists are named in the plural, and their elements are not.
fn write(w: &mut Writer, name: &str, value: &Value) {
    match value {
        Value::Object(members) if name.is_empty() => {
            members.iter().for_each(|(name, value)| write(w, name, value));
        }
        Value::Object(_) => w.element(name, |w| write(w, "", value)),
        Value::Array(elements) => {
            let one = name.strip_suffix('s').unwrap_or(name);
            elements.iter().for_each(|element| write(w, one, element));
        }
        Value::String(text) => w.text(name, text),
        other => w.plain(name, other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_and_xml_say_the_same() {
        let json = r#"{"Rules": [{
            "ID": "a", "Status": "Enabled",
            "Filter": {"And": {"Prefix": "x/", "Tags": [{"Key": "k", "Value": "v & w"}]}},
            "Expiration": {"Days": 3},
            "NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 2}
        }]}"#;
        let read = parse(json.as_bytes()).expect("good rules");
        assert_eq!(parse(read.to_xml().as_bytes()), Ok(read));
        assert!(parse(b"{\"Rules\": []}").is_err_and(|why| why.contains("MalformedXML")));
        assert!(parse(b"rules").is_err());
    }
}
