//! Collects the versions of one key from the pages of a list, in bounded memory.

use super::{KeyVersions, NULL_ID, SourceKey, SourceVersion};
use std::collections::HashSet;

/// The most versions and delete markers of one key that are held in memory.
pub const KEY_VERSIONS_MAX: usize = 200_000;

/// Limits the texts whose length the source chooses.
const KEY_TEXT_BYTES_MAX: usize = 64 << 20;

/// An entry of a page.
pub(super) struct Listed {
    pub(super) version: SourceVersion,
    /// `IsLatest`; true if the store omits it.
    pub(super) is_current: bool,
}

/// The versions of one key that have been listed so far.
#[derive(Default)]
pub(super) struct History {
    pub(super) key: String,
    entries: Vec<Listed>,
    ids: HashSet<String>,
    text_bytes: usize,
    /// The most entries that it ever had, so that starting over does not count as progress.
    length_max: usize,
}

impl History {
    pub(super) fn new(key: String) -> History {
        History { key, ..History::default() }
    }

    /// Adds the key's entries of one page, without repeats. Returns whether that is progress.
    pub(super) fn extend(&mut self, page: Vec<Listed>) -> bool {
        if self.starts_over(&page) {
            self.entries.clear();
            self.ids.clear();
            self.text_bytes = 0;
        }
        for entry in page {
            if self.ids.insert(entry.version.id.clone()) {
                self.text_bytes += text_bytes(&entry.version);
                self.entries.push(entry);
            }
        }
        let has_grown = self.entries.len() > self.length_max;
        self.length_max = self.length_max.max(self.entries.len());
        has_grown
    }

    /// MinIO lists a key from its top again if the marker's version is gone (import 22). Versions may have been added since,
    /// and appending those would put them below older ones.
    fn starts_over(&self, page: &[Listed]) -> bool {
        let Some((first, rest)) = page.split_first() else { return false };
        first.is_current
            && self.last_id() != Some(first.version.id.as_str())
            && !rest.iter().any(|entry| entry.is_current)
            && page.iter().any(|entry| self.ids.contains(&entry.version.id))
    }

    pub(super) fn last_id(&self) -> Option<&str> {
        self.entries.last().map(|entry| entry.version.id.as_str())
    }

    pub(super) fn has_current(&self) -> bool {
        self.entries.iter().any(|entry| entry.is_current)
    }

    pub(super) fn is_too_large(&self) -> bool {
        self.entries.len() > KEY_VERSIONS_MAX || self.text_bytes > KEY_TEXT_BYTES_MAX
    }

    pub(super) fn finish(self) -> SourceKey {
        let versions = match self.is_too_large() {
            true => KeyVersions::TooLarge,
            false => KeyVersions::Listed(newest_first(self.entries)),
        };
        SourceKey { key: self.key, versions, ends_page: false }
    }
}

/// The list's order, unless the list contradicts itself: the version that it calls current goes first. SeaweedFS lists the null
/// version last and calls it current wherever it belongs, so only its date can place it.
fn newest_first(mut entries: Vec<Listed>) -> Vec<SourceVersion> {
    let null = entries.iter().position(|entry| entry.is_current && entry.version.id == NULL_ID);
    let misplaced = null.filter(|at| *at > 0).map(|at| entries.remove(at).version);
    let current = entries.iter().position(|entry| entry.is_current);
    if let Some(at) = current {
        entries[..=at].rotate_right(1);
    }
    let mut versions: Vec<SourceVersion> = entries.into_iter().map(|entry| entry.version).collect();
    if let Some(null) = misplaced {
        let newer = versions.iter().skip(1).take_while(|version| version.modified >= null.modified).count();
        versions.insert(if current.is_some() { 1 + newer } else { 0 }, null);
    }
    versions
}

fn text_bytes(version: &SourceVersion) -> usize {
    let tags = version.attachments.iter().flat_map(|attachments| &attachments.tags);
    let tag_bytes: usize =
        tags.map(|(key, value)| size_of::<(String, String)>() + key.len() + value.len()).sum();
    2 * version.id.len() + version.etag.len() + version.storage_class.len() + tag_bytes
}
