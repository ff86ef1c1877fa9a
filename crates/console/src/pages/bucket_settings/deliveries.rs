//! What the cards for events and replication know of a bucket's targets. Only operators see addresses and states.

use crate::context::Context;
use crate::pages::connections::{own_targets, target_url};
use crate::pages::job_list;
use crate::view::format::{plural, span};
use esker_access::Action;
use esker_client::api::jobs::Job;
use esker_client::api::targets::{MISSING, Target};
use esker_s3::printable::printable;
use maud::{Html, html};

pub(super) struct Deliveries {
    bucket: String,
    /// Those that the session's rules can name.
    pub(super) targets: Vec<Target>,
    jobs: Vec<Job>,
}

impl Deliveries {
    pub(super) async fn of(cx: &Context<'_>, bucket: &str) -> Deliveries {
        let mut jobs = Vec::new();
        if cx.rights.on_cluster(Action::GetStatus) || cx.rights.on_cluster(Action::ManageTargets) {
            jobs = cx.store.client.jobs(Some(bucket), false, None).await.unwrap_or_default().jobs;
            jobs.retain(Job::is_delivery);
        }
        Deliveries { bucket: bucket.to_owned(), targets: own_targets(cx).await, jobs }
    }

    /// Where a rule leads, and how its delivery is doing. `destination` is a replication's bucket.
    pub(super) fn describe(&self, name: &str, destination: Option<&str>) -> Html {
        let path = destination.map_or_else(|| name.to_owned(), |bucket| format!("{name}/{bucket}"));
        let job = self.jobs.iter().find(|job| job.parameters.get("target") == Some(&path));
        // The delivery tells a target from a namesake, if the bucket is another account's.
        let found = self.targets.iter().filter(|target| target.name == name).find_map(|target| {
            let mut deliveries = target.deliveries.iter();
            Some((
                target,
                deliveries.find(|it| it.bucket == self.bucket && it.destination.as_deref() == destination)?,
            ))
        });
        html! {
            p {
                "To "
                @if let Some((target, _)) = found { a href=(target_url("target", target)) { (printable(&path)) } }
                @else { strong { (printable(&path)) } }
                @if let Some(job) = job { " " (job_list::state(job)) }
            }
            @if let Some((target, delivery)) = found {
                @if target.kind == MISSING { small.detail { "There is no such target. Changes wait until one is added." } }
                @if let Some(url) = &target.url { small.detail { (printable(url)) } }
                @if delivery.lag_seconds > 0 { small.detail { (span(delivery.lag_seconds)) " behind" } }
            }
            @if let Some(job) = job {
                @if let Some(unread @ 1..) = job.remaining { small.detail { (plural(unread, "unread change")) } }
                (job_list::problems(job))
            }
        }
    }
}
