//! What a plan says besides its steps. A large file can earn the same warning for every entry, so a terminal shows only a few.

use super::parse::Declaration;
use super::render;
use super::tree::{Mistake, entries, items, path, text};
use esker_s3::times::parse_iso8601;
use esker_types::Timestamp;
use serde_json::Value;

const SHOWN_PER_CAUSE: usize = 3;

#[derive(Clone, Debug)]
pub(super) struct Warning {
    /// Equal for warnings that differ only in their entry.
    cause: String,
    pub(super) text: String,
}

impl Warning {
    pub(super) fn new(cause: &str, text: String) -> Warning {
        // A warning about a policy names its resources.
        Warning { cause: cause.split(' ').filter(|word| !word.starts_with("arn:")).collect(), text }
    }

    /// A sentence whose subject is the path.
    pub(super) fn about(path: &[String], message: &str) -> Warning {
        Warning::new(message, format!("{} {message}", render::path(path)))
    }

    /// With the file's name and line.
    pub(super) fn in_file(file: &Declaration, path: &[String], message: &str) -> Warning {
        Warning::new(message, file.describe(vec![Mistake::new(path, message)]))
    }
}

/// The first warnings of each cause, and the number of the others.
pub(super) fn grouped(warnings: &[Warning]) -> Vec<String> {
    let (mut sorted, mut lines) = (Vec::from_iter(warnings), Vec::new());
    sorted.sort_by_key(|it| &it.cause);
    for group in sorted.chunk_by(|a, b| a.cause == b.cause) {
        lines.extend(group.iter().take(SHOWN_PER_CAUSE).map(|it| it.text.clone()));
        if group.len() > SHOWN_PER_CAUSE {
            lines.push(format!("and {} more like these; --json lists all", group.len() - SHOWN_PER_CAUSE));
        }
    }
    lines
}

/// These are not mistakes: the server accepts them, and an export may have them.
pub(super) fn past_expiries(file: &Declaration, now: Timestamp) -> Vec<Warning> {
    let mut warnings = Vec::new();
    let mut check = |date: &Value, at: &[&str], effect: &str| {
        if parse_iso8601(text(date)).is_some_and(|date| date <= now) {
            warnings.push(Warning::in_file(file, &path(at), &format!("this is in the past, so {effect}")));
        }
    };
    for (name, bucket) in entries(&file.tree["buckets"]) {
        for (number, rule) in (1..).zip(items(&bucket["lifecycle"])).filter(|it| it.1["enabled"] != false) {
            let at = ["buckets", name, "lifecycle", &format!("{number}"), "expire_date"];
            check(&rule["expire_date"], &at, "the rule expires all objects that it matches, even new ones");
        }
    }
    for (name, user) in entries(&file.tree["users"]) {
        for (id, key) in entries(&user["keys"]) {
            check(&key["expires"], &["users", name, "keys", id, "expires"], "the key does not work");
        }
    }
    warnings
}
