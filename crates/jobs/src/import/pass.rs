//! One step of a pass: the settings, a page of keys, or the uploads at its end (import 4, 6, 7).

use super::cursor::{Cursor, Mode, Next, Stage};
use super::fault::{Fault, RETRIES};
use super::page::{Page, Reads};
use super::report::{Finding, Report, failures};
use super::transfers::Transfers;
use super::{Goal, ImportSource};
use crate::remover::Remover;
use esker_client::api::import::{DIFFERS, FOREIGN_ETAG, ImportRequest, STILL_CHANGING, is_note};
use esker_client::source::SourceBucket;
use esker_client::source::losses::lost_uploads;
use esker_index::command::{CommandBody, FinishFilling, Guard, StepEnd};
use esker_index::query::{BucketSummary, GetBucket, GetJob, GetOrigin};
use esker_index::records::JobRecord;
use esker_objects::fill::Filler;
use esker_s3::{ErrorCode, S3Error};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// What a job brings to a step.
#[derive(Clone, Copy)]
pub(crate) struct StepContext<'a> {
    pub(crate) goal: Goal,
    pub(crate) job: &'a JobRecord,
    /// Without the source's keys.
    pub(crate) request: &'a ImportRequest,
    pub(crate) source: &'a ImportSource,
    pub(crate) filler: Filler<'a>,
    pub(crate) remover: &'a Arc<Remover>,
}

/// The state of one attempt at a step.
pub(super) struct Pass<'a> {
    pub(super) cx: StepContext<'a>,
    pub(super) mode: Mode,
    /// As of the step's start.
    pub(super) bucket: BucketSummary,
    pub(super) transfers: Transfers,
    pub(super) report: Report,
    pub(super) has_random_etags: AtomicBool,
}

/// Takes the step at a job's cursor. Returns its end, and the command that must commit with it.
pub(crate) async fn step(cx: StepContext<'_>) -> Result<(StepEnd, Option<CommandBody>), S3Error> {
    let mut retries = RETRIES;
    loop {
        match attempt(cx).await {
            Ok(done) => return Ok(done),
            Err(fault) if fault.is_transient() && retries.wait().await => {}
            Err(fault) => return Err(fault.pause()),
        }
    }
}

async fn attempt(cx: StepContext<'_>) -> Result<(StepEnd, Option<CommandBody>), Fault> {
    let (mut cursor, id) = (Cursor::parse(&cx.job.cursor)?, cx.filler.route.bucket);
    let bucket = cx.filler.ask(GetBucket { bucket: id }).await?;
    if cursor.is_at_start() {
        cursor.removable = bucket.versions / 100;
    }
    let (mode, transfers) = (cursor.mode(cx.goal), Transfers::new(cx.request.rate));
    let pass = Pass {
        cx,
        mode,
        bucket,
        transfers,
        report: Report::default(),
        has_random_etags: cursor.has_random_etags.into(),
    };
    let stage = match &cursor.stage {
        Stage::Settings => pass.settings().await.map(|()| Some(Stage::Keys(None)))?,
        Stage::Keys(after) => {
            pass.page(after.as_deref(), &mut cursor.removable, &mut cursor.compared).await?
        }
        Stage::Uploads => pass.uploads().await.map(|()| None)?,
    };
    if stage.is_none() && cx.goal == Goal::Finish {
        pass.count_changes(&mut cursor).await?;
    }
    cursor.has_random_etags = pass.has_random_etags.into_inner();
    let mut findings = pass.report.into_findings();
    // Only the pass that copies a version learns that its ETag is no MD5.
    findings.retain(|(reason, _)| cursor.reports(cx.goal) || *reason == FOREIGN_ETAG);
    for (reason, item) in &findings {
        cursor.record(reason);
        if !is_note(reason) {
            // The job's row has room for only the first few.
            tracing::warn!(bucket = %cx.filler.bucket, reason, ?item, "an import has left an item");
        }
    }
    let (next, last) = match cursor.advance(stage, cx.goal, cx.request.accept_losses) {
        Next::Step(cursor) => (Some(cursor.to_text()?), None),
        Next::End => (None, None),
        Next::Open => (None, Some(CommandBody::from(FinishFilling { bucket: id }).with(Guard::Filler))),
    };
    Ok((StepEnd { next, failures: failures(findings) }, last))
}

impl Pass<'_> {
    pub(super) fn source(&self) -> &dyn SourceBucket {
        &*self.cx.source.bucket
    }

    /// Whether the pass may change the bucket.
    pub(super) fn writes(&self) -> bool {
        self.mode != Mode::Verify
    }

    /// What it means that something was not as at the source. A pass that writes has corrected it.
    pub(super) fn difference(&self, detail: &str) -> Option<Finding> {
        match self.mode {
            Mode::Copy => None,
            Mode::Verify => Some((DIFFERS, detail.to_owned())),
            Mode::Confirm => Some((STILL_CHANGING, detail.to_owned())),
        }
    }

    pub(super) fn add(&self, item: &str, findings: impl IntoIterator<Item = Finding>) {
        findings.into_iter().for_each(|finding| self.report.add(item, finding));
    }

    /// Returns the stage that follows.
    async fn page(
        &self,
        after: Option<&str>,
        removable: &mut u64,
        compared: &mut u64,
    ) -> Result<Option<Stage>, Fault> {
        let StepContext { filler, request, .. } = self.cx;
        if !request.keys.is_empty() {
            self.keys(Page::of_keys(filler, &request.keys).await?.pairs, removable).await?;
            return Ok(None);
        }
        let boundary =
            filler.ask(GetOrigin { bucket: filler.route.bucket }).await?.and_then(|origin| origin.boundary);
        let reads = match self.mode {
            Mode::Verify | Mode::Confirm if request.data => Reads::All,
            Mode::Confirm if !request.skip_read_back => Reads::All,
            Mode::Verify => Reads::Nothing,
            Mode::Copy | Mode::Confirm => Reads::Missing,
        };
        let Page { pairs, has_more } = Page::read(self.source(), filler, boundary, after, reads).await?;
        *compared += pairs.iter().map(|pair| pair.weight().0 as u64).sum::<u64>();
        let last = pairs.last().map(|pair| pair.key.clone());
        self.keys(pairs, removable).await?;
        Ok(Some(if has_more { Stage::Keys(last) } else { Stage::Uploads }))
    }

    /// A step that is repeated no longer sees what it has corrected, but the job's row has counted that.
    async fn count_changes(&self, cursor: &mut Cursor) -> Result<(), S3Error> {
        let changed = self.job_row().await?.changed;
        if self.mode == Mode::Copy {
            cursor.changed_by_first_pass = changed;
        } else if changed > cursor.changed_by_first_pass && !cursor.is_changing {
            self.report.add("some versions", (STILL_CHANGING, "they changed after the last copy".to_owned()));
        }
        Ok(())
    }

    /// The job's row as it is now.
    pub(super) async fn job_row(&self) -> Result<JobRecord, S3Error> {
        let Filler { objects, route, .. } = self.cx.filler;
        let row = objects.metadata.ask(route.group, GetJob { job: self.cx.job.id }).await?;
        Ok(row.ok_or(ErrorCode::OperationAborted)?)
    }

    /// Reports the source's unfinished uploads, and aborts those here that no version came back for.
    async fn uploads(&self) -> Result<(), Fault> {
        for (item, finding) in lost_uploads(self.source()).await? {
            self.report.add(&item, finding);
        }
        if self.writes() {
            self.cx.filler.abort_uploads().await?;
        }
        Ok(())
    }
}
