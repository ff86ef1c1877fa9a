//! The versions and uploads of one key, or of one folder, a page at a time.

use esker_index::query::{ListKept, UploadEntry, VersionEntry};
use esker_objects::Objects;
use esker_objects::route::Route;
use esker_objects::walk::{Position, Walk};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ObjectKey, Sequence};

const VERSIONS_PER_PAGE: usize = 360;
/// Each upload takes a command, and so does each key with kept versions. One command erases at most 150 of those.
const COMMANDS_PER_PAGE: usize = 100;

/// The key and the sequence after which a page of kept versions begins; none for the first.
pub(super) type KeptPosition = Option<(String, u64)>;

/// A part of a bucket.
#[derive(Clone, Copy)]
pub(super) struct Selection<'a> {
    pub(super) objects: &'a Objects,
    pub(super) route: Route,
    /// A folder if it ends with a slash, and the whole bucket if it is empty.
    pub(super) key: &'a str,
}

/// Whether `key` selects `other`. A key never selects those that merely begin with it.
pub(super) fn covers(key: &str, other: &str) -> bool {
    if key.is_empty() || key.ends_with('/') { other.starts_with(key) } else { other == key }
}

impl Selection<'_> {
    fn walk(self, limit: usize) -> Walk<'static> {
        Walk { route: self.route, prefix: "", limit }
    }

    /// Cuts a page off at the first key that is not selected. All that are come before it.
    fn cut<T, P>(
        self,
        (mut page, next): (Vec<T>, Option<P>),
        key: impl Fn(&T) -> &ObjectKey,
    ) -> (Vec<T>, Option<P>) {
        let length = page.len();
        page.retain(|entry| covers(self.key, key(entry).as_str()));
        let next = next.filter(|_| page.len() == length);
        (page, next)
    }

    pub(super) async fn versions(
        self,
        at: &Position,
    ) -> Result<(Vec<VersionEntry>, Option<Position>), S3Error> {
        let walk = Walk { prefix: self.key, ..self.walk(VERSIONS_PER_PAGE) };
        Ok(self.cut(walk.versions(self.objects, at).await?, |version| &version.key))
    }

    pub(super) async fn uploads(
        self,
        at: &Position,
    ) -> Result<(Vec<UploadEntry>, Option<Position>), S3Error> {
        let walk = Walk { prefix: self.key, ..self.walk(COMMANDS_PER_PAGE) };
        Ok(self.cut(walk.uploads(self.objects, at).await?, |upload| &upload.key))
    }

    /// The removed versions whose data is kept.
    pub(super) async fn kept(
        self,
        after: KeptPosition,
    ) -> Result<(Vec<VersionEntry>, KeptPosition), S3Error> {
        let (key, made) = after.unwrap_or_else(|| (self.key.to_owned(), u64::MAX));
        let query = ListKept {
            bucket: self.route.bucket,
            after: Some((key, Sequence(made))),
            limit: COMMANDS_PER_PAGE,
        };
        let (page, next) =
            self.objects.metadata.ask(self.route.group, query).await?.ok_or(ErrorCode::NoSuchBucket)?;
        let next = next.filter(|(key, _)| covers(self.key, key)).map(|(key, made)| (key, made.0));
        Ok(self.cut((page, next), |version| &version.key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_folder_selects_other_keys() {
        assert!(covers("a", "a") && covers("a/", "a/") && covers("a/", "a/b/c"));
        assert!(!covers("a", "ab") && !covers("a", "a/b") && !covers("a/", "a") && !covers("a/", "a0"));
    }
}
