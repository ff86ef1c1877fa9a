//! `esker mirror diff`: the versions that a bucket has and another lacks (changes 26).

use crate::context::Context;
use crate::format::counted;
use crate::report::{Format, Report};
use crate::{Error, terminal};
use esker_client::{Client, Entry, EntryKind, ListKind, Listing, Pages};
use esker_s3::printable::printable;
use esker_s3::times::format_iso8601;
use serde_json::json;
use std::collections::{BTreeSet, VecDeque};

/// A bucket's versions, in the order of their keys.
struct Versions {
    bucket: String,
    pages: Pages,
    ahead: VecDeque<Entry>,
}

impl Versions {
    fn of(client: &Client, bucket: &str) -> Versions {
        Versions {
            bucket: bucket.to_owned(),
            pages: client.list(Listing::new(ListKind::Versions, bucket, "")),
            ahead: VecDeque::new(),
        }
    }

    async fn next_if(&mut self, is_wanted: impl Fn(&Entry) -> bool) -> Result<Option<Entry>, Error> {
        while self.ahead.is_empty() && !self.pages.is_done() {
            let page = self.pages.next().await.map_err(|error| match error.is("NoSuchBucket") {
                true => Error::Failed(format!("there is no bucket {} (NoSuchBucket)", self.bucket)),
                false => error.into(),
            });
            self.ahead.extend(page?.unwrap_or_default());
        }
        Ok(if self.ahead.front().is_some_and(is_wanted) { self.ahead.pop_front() } else { None })
    }
}

pub(super) async fn run(cx: &Context, old: &str, new: &str) -> Result<Report, Error> {
    let (mut olds, mut news) = (Versions::of(&cx.client, old), Versions::of(&cx.client, new));
    // The id `null` alone does not tell two versions apart.
    let identity = |entry: &Entry| (entry.id.clone(), entry.modified, entry.etag.clone());
    let (mut key, mut known, mut count, mut listed) = (None, BTreeSet::new(), 0u64, Vec::new());
    // A mistyped name must fail even if the other bucket is empty.
    news.next_if(|_| false).await?;
    while let Some(entry) = olds.next_if(|_| true).await? {
        if key.as_ref() != Some(&entry.key) {
            (key, known) = (Some(entry.key.clone()), BTreeSet::new());
            while let Some(other) = news.next_if(|other| other.key <= entry.key).await? {
                known.extend((other.key == entry.key).then(|| identity(&other)));
            }
        }
        if known.contains(&identity(&entry)) {
            continue;
        }
        count += 1;
        let (date, is_marker) = (format_iso8601(entry.modified), entry.kind == EntryKind::DeleteMarker);
        if cx.format == Format::Text {
            let size = if is_marker { "marker".to_owned() } else { entry.size.to_string() };
            terminal::print(&format!(
                "{date}  {:<36}  {size:>12}  {}\n",
                printable(&entry.id),
                printable(&entry.key)
            ))?;
        } else {
            listed.push(json!({ "key": entry.key, "versionId": entry.id, "lastModified": date, "size": entry.size, "deleteMarker": is_marker }));
        }
    }
    let text = format!("{old} has {} that {new} lacks\n", counted(count, "version", "versions"));
    Ok(Report::new(text, &json!({ "versions": listed })))
}
