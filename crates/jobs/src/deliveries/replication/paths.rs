//! Keeps keys from harming one another in a store that treats them as paths (changes 31).
//!
//! While `a` has any version, MinIO accepts and serves `a/b`, but leaves it out of its lists. So of two such keys, the one that
//! arrives second fails: `a` is not sent, and `a/b` is sent all the same, since a hidden copy is better than none. The destination
//! decides which came first, since it also has versions that were removed here.

use super::upload::{Destination, Fault};
use esker_client::source::Product;
use esker_client::{Error, Fields as _, Method, Request, StatusCode};
use esker_s3::encoding::{Plus, decode};
use esker_s3::replication::REPLICA_HEADER;
use esker_s3::xml::Element;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// For how long a folder is taken to be no object, and how many are remembered. Only other writers can change that unnoticed.
const FOLDER_TRUST: Duration = Duration::from_secs(5);
const FOLDERS_MAX: usize = 1_000;

/// Why a store must get no request for a key.
pub(super) fn refusal(product: Product, key: &str) -> Option<String> {
    let mut segments = key.strip_suffix('/').unwrap_or(key).split('/');
    if matches!(product, Product::Esker | Product::Amazon) {
        return None;
    }
    // SeaweedFS takes a backslash for a slash.
    if key.contains('\\') || segments.clone().any(|segment| matches!(segment, "" | "." | "..")) {
        return Some("The store may normalize this key as a path, and overwrite another object.".to_owned());
    }
    let reserved = match product {
        // An unknown store may be derived from MinIO.
        Product::Minio | Product::Other => segments.find(|segment| {
            matches!(*segment, "xl.meta" | "xl.meta.bkp" | "xl.json") || segment.ends_with("__XLDIR__")
        }),
        Product::SeaweedFs if key.starts_with(".uploads/") => Some(".uploads"),
        Product::SeaweedFs => segments.find(|segment| segment.strip_suffix(".versions").is_some()),
        _ => None,
    };
    reserved
        .map(|name| format!("Rename this key: the store may use names such as {name:?} for its own files."))
}

/// The keys that would hide this one. MinIO keeps the folder object `a/` beside `a`, and not below it.
fn ancestors(key: &str) -> impl Iterator<Item = &str> {
    let path = key.strip_suffix('/').unwrap_or(key);
    path.match_indices('/').map(move |(at, _)| &path[..at])
}

/// Has the tasks for `a` and `a/b` take turns, so that each sees what the other has written.
#[derive(Default)]
pub(super) struct Turns {
    state: Mutex<State>,
    released: Notify,
}

#[derive(Default)]
struct State {
    /// The keys whose turn it is.
    busy: BTreeSet<String>,
    /// When each was found to have no versions at the destination.
    folders: BTreeMap<String, Instant>,
}

/// While it lasts, no task works on a key above or below its own.
pub(super) struct Turn<'a> {
    turns: &'a Turns,
    key: &'a str,
}

impl Turns {
    pub(super) async fn take<'a>(&'a self, key: &'a str) -> Turn<'a> {
        loop {
            let released = self.released.notified();
            if self.try_take(key) {
                return Turn { turns: self, key };
            }
            released.await;
        }
    }

    fn try_take(&self, key: &str) -> bool {
        let mut state = self.state();
        let is_below =
            |inner: &str, outer: &str| inner.strip_prefix(outer).is_some_and(|it| it.starts_with('/'));
        if state.busy.iter().any(|busy| is_below(busy, key) || is_below(key, busy)) {
            return false;
        }
        state.folders.remove(key);
        state.busy.insert(key.to_owned())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.turns.state().busy.remove(self.key);
        self.turns.released.notify_waiters();
    }
}

impl Destination {
    /// Fails if the store's lists lack this key.
    pub(super) async fn check_listed(&self, key: &str) -> Result<(), Fault> {
        if !self.is_minio() {
            return Ok(());
        }
        for folder in Vec::from_iter(ancestors(key)) {
            if self.turns.state().folders.get(folder).is_some_and(|seen| seen.elapsed() < FOLDER_TRUST) {
                continue;
            }
            if self.has_versions(folder).await? {
                return Err(Fault::Leave(format!(
                    "It was copied, but MinIO leaves it out of its lists. Rename it, or remove all versions of {folder:?} at the destination."
                )));
            }
            let folders = &mut self.turns.state().folders;
            if folders.len() >= FOLDERS_MAX {
                folders.clear();
            }
            folders.insert(folder.to_owned(), Instant::now());
        }
        Ok(())
    }

    /// A key that the store would no longer list once this one has a version or a delete marker.
    pub(super) async fn hidden_by(&self, key: &str) -> Result<Option<String>, Fault> {
        if !self.is_minio() || key.ends_with('/') {
            return Ok(None);
        }
        let folder = format!("{key}/");
        let below = self.first_keys(&folder).await?.into_iter().find(|other| *other != folder);
        // With several erasure sets, MinIO can list both.
        Ok(if below.is_some() && !self.has_versions(key).await? { below } else { None })
    }

    pub(super) async fn has_versions(&self, key: &str) -> Result<bool, Fault> {
        let head = Request::object(Method::HEAD, &self.bucket, key).header(REPLICA_HEADER, "true");
        match self.client.exchange(head).await {
            Ok(reply) if reply.status().is_success() => Ok(true),
            Ok(reply) if reply.status() == StatusCode::NOT_FOUND => {
                Ok(reply.headers().contains_key("x-amz-delete-marker"))
            }
            // Keys that are limited to a prefix may not read its folder. A list costs the store more.
            _ => Ok(self.first_keys(key).await?.iter().any(|other| other == key)),
        }
    }

    /// The keys of the first two versions with this prefix. A folder object has only one.
    async fn first_keys(&self, prefix: &str) -> Result<Vec<String>, Fault> {
        let list = || {
            let request = Request::bucket(Method::GET, &self.bucket).flag("versions").query("prefix", prefix);
            request.query("max-keys", 2).query("encoding-type", "url")
        };
        let body = self.ask(list).await??.into_body();
        let page = Element::parse_reply(&body, "ListVersionsResult").map_err(|_| Error::unreadable(&body))?;
        let keys = page.children.iter().filter_map(|entry| entry.optional("Key"));
        Ok(keys.map(|key| decode(&key, Plus::Space).unwrap_or(key)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn only_the_stores_that_would_mistake_a_key_are_spared_it() {
        for (key, expected) in [
            ("a/xl.meta.b/", [false; 4]),
            ("a//b", [false, true, true, true]),
            ("p/xl.meta", [false, true, true, false]),
            ("e__XLDIR__/f", [false, true, true, false]),
            ("a.versions/b", [false, false, false, true]),
            (".uploads/b", [false, false, false, true]),
        ] {
            let stores = [Product::Esker, Product::Other, Product::Minio, Product::SeaweedFs];
            assert_eq!(stores.map(|store| refusal(store, key).is_some()), expected, "{key}");
        }
    }

    #[test]
    fn only_keys_above_and_below_one_another_take_turns() {
        let turns = Turns::default();
        let first = turns.take("a/b").now_or_never().unwrap();
        let is_free = ["a", "a/b/c", "a/bc", "a/c"].map(|key| turns.take(key).now_or_never().is_some());
        assert_eq!(is_free, [false, false, true, true]);
        let mut waiting = Box::pin(turns.take("a"));
        assert!((&mut waiting).now_or_never().is_none());
        drop(first);
        assert!(waiting.now_or_never().is_some());
    }
}
