//! What a user has set up, and what stays when the user is removed.
//!
//! The search uses the caller's permissions and never prevents a removal. It names what it could not read.

use crate::api::Second;
use crate::api::jobs::Job;
use crate::{Client, Error, Fields as _};
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use futures::stream::{self, StreamExt as _};
use serde::Serialize;
use std::time::Duration;

const BUCKETS_IN_FLIGHT: usize = 8;
/// A removal must not hang on a bucket that is unavailable.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
const UNCHECKED_SHOWN: usize = 5;

/// Something that outlasts its user.
#[derive(Serialize)]
pub struct Leftover {
    /// A schedule, snapshot, reader or job.
    pub kind: &'static str,
    /// Where it is.
    pub bucket: String,
    /// Its name or id.
    pub name: String,
    /// What becomes of it, and the remedy.
    pub outcome: String,
}

/// The result of a search.
#[derive(Default)]
pub struct Leftovers {
    /// What stays.
    pub found: Vec<Leftover>,
    /// What could not be read.
    pub unchecked: Vec<String>,
}

impl Leftovers {
    /// `user` is the reply of GetUser, if the caller got one. The user may have been removed since.
    pub async fn of(client: &Client, user: Option<&Element>) -> Leftovers {
        let mut all = Leftovers::default();
        let Some(user) = user else {
            return Leftovers { unchecked: vec!["any bucket without iam:GetUser".to_owned()], ..all };
        };
        let searched = tokio::time::timeout(SEARCH_TIMEOUT, all.search(client, user)).await;
        if !matches!(searched, Ok(Ok(()))) {
            all.unchecked.insert(0, "some or all buckets and jobs".to_owned());
        }
        all
    }

    async fn search(&mut self, client: &Client, user: &Element) -> Result<(), Error> {
        let (id, arn) = (user.field("User/UserId"), user.field("User/Arn"));
        // The store shows an author's ARN while it exists, and its id afterwards.
        let is_user = |author: &str| author == arn || author.split(':').next() == Some(id);
        let read = client.buckets().await?.into_iter().map(|bucket| async move {
            (client.snapshots(&bucket.name).await, client.feed(&bucket.name).await, bucket.name)
        });
        let mut buckets = stream::iter(read).buffered(BUCKETS_IN_FLIGHT);
        while let Some((listed, feed, bucket)) = buckets.next().await {
            let listed = self.checked(listed, "snapshots", &bucket).unwrap_or_default();
            for schedule in listed.schedules.iter().filter(|it| it.author.as_deref().is_some_and(is_user)) {
                self.add(
                    "schedule",
                    &bucket,
                    &schedule.name,
                    "pauses until it is set again: esker snapshot schedule",
                );
            }
            for snapshot in listed.snapshots.iter().filter(|it| it.author.as_deref().is_some_and(is_user)) {
                let outcome = match snapshot.locked_until {
                    Some(until) => format!("is locked until {}", Second(until.0)),
                    None => "keeps its versions: esker snapshot drop".to_owned(),
                };
                self.add("snapshot", &bucket, &snapshot.name, &outcome);
            }
            let readers = self.checked(feed, "readers", &bucket).into_iter().flat_map(|feed| feed.readers);
            for reader in readers.filter(|reader| is_user(&reader.owner)) {
                self.add(
                    "reader",
                    &bucket,
                    &reader.name,
                    "keeps changes until it expires: esker reader remove",
                );
            }
        }
        let mut after = None;
        loop {
            let page = client.jobs(None, false, after.as_deref()).await?;
            page.jobs.iter().for_each(|job| self.add_job(job, arn));
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    fn add_job(&mut self, job: &Job, arn: &str) {
        let outcome = match job.creator.as_deref() {
            Some(creator) if creator == arn => "stops, and may hold versions: esker job cancel",
            None if job.is_replication() => "stops if this user put its rules: put them again",
            None if job.is_delivery() => "goes on, whoever put its rules: review them",
            _ => return,
        };
        self.add("job", job.parameters.get("bucket").map_or("", String::as_str), &job.id, outcome);
    }

    fn add(&mut self, kind: &'static str, bucket: &str, name: &str, outcome: &str) {
        self.found.push(Leftover {
            kind,
            bucket: bucket.to_owned(),
            name: name.to_owned(),
            outcome: outcome.to_owned(),
        });
    }

    fn checked<T>(&mut self, reply: Result<T, Error>, what: &str, bucket: &str) -> Option<T> {
        // A deleted bucket has nothing to find, nor has one below format level 5.
        if reply.as_ref().is_err_and(|error| !error.is("NoSuchBucket") && !error.is("NotImplemented")) {
            self.unchecked.push(format!("the {what} of {bucket}"));
        }
        reply.ok()
    }

    /// Says that the search was incomplete, if it was.
    pub fn warning(&self) -> Option<String> {
        let shown = self.unchecked.chunks(UNCHECKED_SHOWN).next()?.join(", ");
        let more = if self.unchecked.len() > UNCHECKED_SHOWN { ", …" } else { "" };
        Some(format!("could not search {}{more} for the user's work", printable(&shown)))
    }
}
