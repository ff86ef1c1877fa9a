//! The gateway's handlers never resolve a bucket's name, which may have passed to another bucket since the request was allowed.
//!
//! The compiler refuses a name where a bucket is needed. This rule covers the functions that turn one into the other.

use super::{Finding, Repo};

const HANDLERS: &str = "crates/gateway/src/ops/";
const LOOKUPS: [&str; 6] =
    ["::by_name", "route_of_name", "fresh_route", "bucket_access(", "directory_entry", "GetDirectoryEntry"];

pub(super) fn check(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();
    for file in repo.with_suffix(".rs").filter(|file| file.name.starts_with(HANDLERS)) {
        for (number, line) in file.lines() {
            if LOOKUPS.iter().any(|lookup| line.contains(lookup)) {
                findings.push(file.finding(number, "looks a bucket up by name; use `OpContext::bucket`"));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::super::testing::{lines, repo_of};
    use super::*;

    #[test]
    fn only_handlers_may_not_look_names_up() {
        let text = "cx.core.bucket(cx.bucket()?)\ncx.core.bucket(&BucketRef::by_name(name))\n";
        assert_eq!(lines(&check(&repo_of("crates/gateway/src/ops/bucket.rs", text))), [2]);
        assert!(check(&repo_of("crates/gateway/src/cors.rs", text)).is_empty());
    }
}
