//! The top of every page about a bucket: the path to it, what sets it apart, and its tabs. Nothing links to what the session can't open.

use crate::context::Context;
use crate::store::Traits;
use crate::url::Url;
use crate::view::{self, Tone, badge};
use esker_access::Action;
use esker_gateway::BucketRights;
use esker_s3::printable::printable;
use esker_types::limits::KEY_BYTES_MAX;
use maud::{Html, ToHtml, html};

/// Enough for a time or a snapshot's name.
const MOMENT_BYTES_MAX: usize = 64;

/// With any of these there is something to do in a bucket's settings.
const OF_SETTINGS: [Action; 12] = [
    Action::PutBucketVersioning,
    Action::GetBucketPolicy,
    Action::PutBucketPolicy,
    Action::GetBucketCORS,
    Action::GetBucketWebsite,
    Action::GetBucketTagging,
    Action::GetBucketNotification,
    Action::GetReplicationConfiguration,
    Action::PutBucketObjectLockConfiguration,
    Action::PutEncryptionConfiguration,
    Action::PutBucketQuota,
    Action::DeleteBucket,
];

/// A bucket, and the session's rights in it.
pub(super) struct Frame<'a> {
    pub(super) bucket: &'a str,
    /// The folder that the tabs keep to: the top, unless the session may list only a part of the bucket.
    pub(super) home: &'a str,
    /// The same for its past; none if the session may not see that.
    past: Option<&'a str>,
    pub(super) may: BucketRights<'a>,
}

impl<'a> Frame<'a> {
    /// `prefix` is the folder that the page is about.
    pub(super) async fn of(cx: &'a Context<'_>, bucket: &'a str, prefix: &'a str) -> Frame<'a> {
        let may = cx.rights.in_bucket(bucket).await;
        let home = ancestors(prefix).find(|folder| may.to_list(Action::ListBucket, folder)).unwrap_or(prefix);
        let past = ancestors(prefix).find(|folder| may.to_list_all(Action::ListBucketVersions, folder));
        Frame { bucket, home, past, may }
    }

    /// The way from the list of buckets to a folder.
    pub(super) fn crumbs(&self, prefix: &str, at: Option<&str>) -> Html {
        let names = prefix
            .split_inclusive('/')
            .map(|name| name.strip_suffix('/').filter(|name| !name.is_empty()).unwrap_or(name));
        html! {
            nav.crumbs aria-label="Path" {
                a href="/ui/" { "Buckets" }
                @for (name, folder) in [self.bucket].into_iter().chain(names).zip(ancestors(prefix)) {
                    span aria-hidden="true" { "/" }
                    @if self.may.to_list(Action::ListBucket, folder) {
                        a href=(crumb_url(self.bucket, folder, at)) { (printable(name)) }
                    } @else { span { (printable(name)) } }
                }
            }
        }
    }

    pub(super) fn tabs(&self, current: &str) -> Html {
        let may = &self.may;
        let pages = [
            ("Objects", "browse", may.to_list(Action::ListBucket, self.home)),
            ("Snapshots", "snapshots", self.past == Some("")),
            ("Restores", "undo", self.past.is_some()),
            ("Usage", "usage", may.on_bucket(Action::ListBucket)),
            ("Lifecycle", "lifecycle", may.on_bucket(Action::GetLifecycleConfiguration)),
            ("Settings", "settings", OF_SETTINGS.iter().any(|action| may.on_bucket(*action))),
        ];
        let url = |page| {
            let prefix = if page == "undo" { self.past } else { Some(self.home) };
            Url::page(page)
                .with("bucket", self.bucket)
                .with_some("prefix", prefix.filter(|it| !it.is_empty()))
        };
        let usable = pages.into_iter().filter(|(label, _, is_usable)| *is_usable || *label == current);
        view::tabs(&Vec::from_iter(usable.map(|(label, page, _)| (label, url(page)))), current)
    }

    pub(super) async fn title(&self, cx: &Context<'_>, title: &str, actions: Html) -> Html {
        titled(title, cx.store.traits(self.bucket, &self.may).await, actions)
    }

    /// All of it, for a page about the whole bucket.
    pub(super) async fn heading(&self, cx: &Context<'_>, tab: &str) -> Html {
        let title = self.title(cx, self.bucket, Html::default()).await;
        html! { (self.crumbs(self.home, None)) (title) (self.tabs(tab)) }
    }
}

pub(super) fn titled(title: &str, traits: Traits, actions: impl ToHtml) -> Html {
    html! { div.heading { div.actions { h1 { (printable(title)) } (badges(traits)) } div.actions { (actions) } } }
}

pub(super) fn badges(traits: Traits) -> Html {
    html! {
        @if traits.is_importing { (badge(Tone::Warning, "Importing, read-only")) }
        @if traits.is_public { (badge(Tone::Warning, "Public")) }
        @if traits.has_lock { (badge(Tone::Plain, "Locked")) }
        @if traits.is_encrypted { (badge(Tone::Plain, "Encrypted")) }
    }
}

/// `at` may come unchecked from the request, and every crumb repeats it.
fn crumb_url(bucket: &str, folder: &str, at: Option<&str>) -> Url {
    Url::folder(bucket, folder).with_some("at", at.filter(|at| at.len() <= MOMENT_BYTES_MAX))
}

/// The top of the bucket, each folder on the way, and this one. Their total length is quadratic in the prefix's, so they
/// stop at the length of the longest key.
fn ancestors(prefix: &str) -> impl Iterator<Item = &str> {
    let ends = prefix.split_inclusive('/').scan(0, |end, name| {
        *end += name.len();
        Some(*end)
    });
    [0].into_iter().chain(ends.take_while(|end| *end <= KEY_BYTES_MAX)).map(|end| &prefix[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overlong_prefix_or_moment_does_not_inflate_the_crumbs() {
        let long = "/".repeat(60_000);
        assert_eq!(Vec::from_iter(ancestors("ü//b")), ["", "ü/", "ü//", "ü//b"]);
        assert_eq!(ancestors(&long).map(str::len).max(), Some(KEY_BYTES_MAX));
        assert_eq!(crumb_url("b", "", Some("nightly")).as_str(), "/ui/browse?bucket=b&at=nightly");
        assert_eq!(crumb_url("b", "", Some(long.as_str())).as_str(), "/ui/browse?bucket=b");
    }
}
