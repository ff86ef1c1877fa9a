//! The buckets whose import is unfinished. Imports are started by commands, which have the source's keys.

use super::heading;
use crate::context::Context;
use crate::failure::Result;
use crate::pages::{job_list, job_sentences};
use crate::url::Url;
use crate::view;
use crate::view::layout::Page;
use esker_client::api::import::UnfinishedImport;
use esker_client::api::jobs::{Job, JobStatus};
use esker_s3::printable::printable;
use maud::{Html, html};

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let imports = cx.store.client.import_states().await?;
    let is_running =
        imports.iter().any(|(_, job)| job.as_ref().is_some_and(|job| job.state == JobStatus::Running));
    let advice = html! { code { "esker import copy" } " copies buckets from another S3 store." };
    let content = html! {
        (heading(cx, "Imports", "Buckets that are being copied from another store.", ""))
        div.card data-poll[is_running] {
            @if imports.is_empty() { (view::empty("No import is unfinished", advice)) }
            @else {
                table.jobs {
                    thead.unseen { tr { th { "Import" } th { "Last job" } } }
                    tbody { @for (import, job) in &imports { (row(import, job.as_ref())) } }
                }
                p.card-foot.muted { "Each is read-only until " code { "esker import finish SOURCE BUCKET" } " opens it." }
            }
        }
    };
    Ok(Page::new("Imports", content))
}

fn row(import: &UnfinishedImport, job: Option<&Job>) -> Html {
    html! {
        tr {
            td.name {
                a href=(Url::folder(&import.bucket, "")) { (import.bucket) } " from " (printable(&import.source))
                @if let Some(job) = job {
                    small.detail { "Last job: " (job_sentences::task(job)) } (job_list::facts(job)) (job_list::problems(job))
                }
            }
            td { @if let Some(job) = job { (job_list::state(job)) } }
        }
    }
}
