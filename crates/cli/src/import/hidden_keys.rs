//! The file of `--keys`, which names keys that the source's lists hide (import 25).

use crate::location::Location;
use crate::{Error, terminal};
use esker_client::api::import::ImportRequest;
use esker_client::text_file;
use esker_types::{BucketName, ObjectKey};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const FILE_BYTES_MAX: u64 = 16 << 20;
const QUOTED_CHARS_MAX: usize = 20;
/// No request can find such keys, so this is all that can be said.
pub(super) const NOTE: &str = "while an object a exists, MinIO does not list keys such as a/b, so they are neither counted nor \
                               copied; if you have any, name them with --keys FILE before finish";

/// Keys by their bucket.
pub(super) type HiddenKeys = BTreeMap<String, BTreeSet<String>>;

pub(super) fn read(path: &Path) -> Result<HiddenKeys, Error> {
    let text = text_file::read(path, FILE_BYTES_MAX).map_err(|error| Error::Usage(error.to_string()))?;
    let keys = parse(&text).map_err(|why| Error::Usage(format!("{}: {why}", path.display())))?;
    // No error, since a search for hidden keys may find none.
    if keys.is_empty() {
        terminal::note(&format!("esker: warning: {} names no keys, so --keys adds none", path.display()));
    }
    Ok(keys)
}

/// Lines are taken literally, since a key may begin or end with a space.
fn parse(text: &str) -> Result<HiddenKeys, String> {
    let mut keys = HiddenKeys::new();
    for (index, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
        let Location { bucket, prefix } = parse_line(line).map_err(|why| {
            let start: String = line.chars().take(QUOTED_CHARS_MAX).collect();
            format!("line {} is not BUCKET/KEY: {why}; it begins with {start:?}", index + 1)
        })?;
        keys.entry(bucket).or_default().insert(prefix);
    }
    Ok(keys)
}

fn parse_line(line: &str) -> Result<Location, String> {
    let location: Location = line.parse().map_err(|_| "the bucket is missing")?;
    BucketName::parse(&location.bucket).map_err(|error| error.to_string())?;
    ObjectKey::parse(location.prefix.as_str()).map_err(|error| error.to_string())?;
    Ok(location)
}

/// Splits keys into lists that each fit into one request.
pub(super) fn batches<'a>(keys: impl IntoIterator<Item = &'a String>) -> Vec<Vec<String>> {
    let (mut batches, mut length) = (Vec::<Vec<String>>::new(), 0);
    for key in keys {
        // Each key is followed by a comma or the closing bracket.
        let more = serde_json::json!(key).to_string().len() + 1;
        match batches.last_mut() {
            Some(batch) if length + more <= ImportRequest::KEYS_BYTES_MAX => {
                batch.push(key.clone());
                length += more;
            }
            _ => {
                batches.push(vec![key.clone()]);
                length = "[".len() + more;
            }
        }
    }
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_grouped_by_bucket_and_taken_literally() {
        let keys = parse("logs/a/b\r\n\r\ns3://logs/a/ c \r\nlogs/a/b\nphotos//x").unwrap();
        let expected = serde_json::json!({ "logs": ["a/ c ", "a/b"], "photos": ["/x"] });
        assert_eq!(serde_json::json!(keys), expected);
    }

    #[test]
    fn a_bad_line_is_named() {
        let long = format!("logs/{}", "k".repeat(1025));
        for (line, why) in [
            ("logs", "the key is empty"),
            ("/mnt/logs/a", "the bucket is missing"),
            ("./logs/a", "a bucket's name must"),
            (long.as_str(), "longer than 1024"),
        ] {
            let error = parse(&format!("logs/a\n\n{line}\n")).unwrap_err();
            assert!(error.starts_with("line 3 ") && error.contains(why), "{error}");
        }
    }

    #[test]
    fn batches_have_all_keys_and_are_as_full_as_the_limit_allows() {
        let keys: Vec<String> = (0..2_000).map(|n| format!("{n}/{}", "\"ü\u{1}".repeat(n % 9))).collect();
        let batches = batches(&keys);
        assert_eq!(batches.concat(), keys);
        let fits =
            |keys: &[String]| serde_json::json!(keys).to_string().len() <= ImportRequest::KEYS_BYTES_MAX;
        assert!(batches.len() > 2 && batches.iter().all(|batch| fits(batch)));
        for pair in batches.windows(2) {
            assert!(!fits(&[&pair[0][..], &pair[1][..1]].concat()));
        }
    }
}
