//! What a prefix without a final slash selects: `logs` also matches `logs-keep/`. Commands show this before they ask.

use crate::format::{align_right, bytes, table};
use esker_s3::printable::printable;
use std::collections::BTreeMap;

/// Most folders and keys that are named.
const NAMED_MAX: usize = 20;

#[derive(Clone, Copy, Debug, Default)]
struct Total {
    count: u64,
    bytes: u64,
}

/// Totals for each folder, and each key outside of one, whose name begins with a prefix.
#[derive(Debug)]
pub(crate) struct PrefixMatches {
    prefix: String,
    named: BTreeMap<String, Total>,
    others: Total,
}

impl PrefixMatches {
    /// None if the prefix is a whole bucket or exactly one folder.
    pub(crate) fn new(prefix: &str) -> Option<PrefixMatches> {
        (!prefix.is_empty() && !prefix.ends_with('/')).then(|| PrefixMatches {
            prefix: prefix.to_owned(),
            named: BTreeMap::new(),
            others: Total::default(),
        })
    }

    /// Counts one item of a key that has the prefix.
    pub(crate) fn add(&mut self, key: &str, bytes: u64) {
        let rest = key.strip_prefix(&self.prefix).unwrap_or_default();
        let name = rest.find('/').map_or(key, |slash| &key[..=self.prefix.len() + slash]);
        // The folder that was probably meant is always named, however many sort before it.
        let is_named = self.named.len() < NAMED_MAX || rest.starts_with('/') || self.named.contains_key(name);
        let total = if is_named { self.named.entry(name.to_owned()).or_default() } else { &mut self.others };
        total.count += 1;
        total.bytes += bytes;
    }

    /// A table whose counts have this heading, and advice if more than one name matches.
    pub(crate) fn describe(&self, counted: &str) -> String {
        if self.named.is_empty() {
            return String::new();
        }
        let mut rows = table(&["FOLDER OR KEY", counted, "SIZE"]);
        let others = (self.others.count > 0).then_some(("(all others)", &self.others));
        for (name, total) in self.named.iter().map(|(name, total)| (name.as_str(), total)).chain(others) {
            rows.add_row([printable(name).into_owned(), total.count.to_string(), bytes(total.bytes)]);
        }
        align_right(&mut rows, &[1, 2]);
        let folder = format!("{}/", self.prefix);
        let advice = match (self.named.len(), self.named.contains_key(&folder)) {
            (1, _) => String::new(),
            (_, true) => format!("To select only that folder, use the prefix {}\n", printable(&folder)),
            (_, false) => "To select a single folder, end the prefix with /\n".to_owned(),
        };
        format!("The prefix {} matches:\n{}\n{advice}", printable(&self.prefix), rows.trim_fmt())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn described(prefix: &str, keys: &[&str]) -> String {
        let mut matches = PrefixMatches::new(prefix).expect("it has no final slash");
        keys.iter().for_each(|key| matches.add(key, 5));
        matches.describe("VERSIONS")
    }

    #[test]
    fn neighbours_are_named_and_the_slash_is_suggested() {
        assert_eq!(
            described("é/logs", &["é/logs-keep/b", "é/logs.txt", "é/logs/a", "é/logs/2026/a"]),
            "The prefix é/logs matches:\n\
             FOLDER OR KEY  VERSIONS  SIZE\n\
             é/logs-keep/          1   5 B\n\
             é/logs.txt            1   5 B\n\
             é/logs/               2  10 B\n\
             To select only that folder, use the prefix é/logs/\n"
        );
        assert!(described("20", &["2025/a", "2026/a"]).ends_with("end the prefix with /\n"));
        assert!(!described("logs", &["logs/a", "logs/b"]).contains("To select"));
        assert!(PrefixMatches::new("logs/").is_none() && PrefixMatches::new("").is_none());
    }

    #[test]
    fn many_neighbours_do_not_hide_the_folder_that_was_meant() {
        let keys: Vec<String> = (0..100).map(|number| format!("logs-{number}/a")).collect();
        let keys: Vec<&str> = keys.iter().map(String::as_str).chain(["logs/a"]).collect();
        let text = described("logs", &keys);
        assert!(text.contains("\nlogs/ ") && text.contains("80  400 B\n"), "{text}");
        assert_eq!(text.lines().count(), NAMED_MAX + 5, "{text}");
    }
}
