//! The parts of the status that need queries. A check that gets no answer is reported, so that silence never reads as health.

use super::report::SUMMARY_TIMEOUT;
use super::status::Status;
use super::{buckets, root_keys, time, unreadable};
use esker_client::api::cluster::findings::Finding;
use esker_client::api::cluster::kinds;
use esker_env::Clock;
use esker_rpc::{Metadata, MetadataError};
use esker_types::GroupId;
use tokio::time::timeout;

/// A query failed, or took too long.
pub(super) struct Unanswered;

/// The answer to a query, if it comes in time.
pub(super) async fn in_time<T>(
    query: impl Future<Output = Result<T, MetadataError>>,
) -> Result<T, Unanswered> {
    timeout(SUMMARY_TIMEOUT, query).await.ok().and_then(Result::ok).ok_or(Unanswered)
}

/// What the checks found besides the status's own fields.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) warnings: Vec<Finding>,
    pub(super) of_jobs: Vec<Finding>,
    /// The problem, if it is not known whether data was lost.
    pub(super) unknown_loss: Option<Finding>,
}

impl Findings {
    fn or_warn<T: Default>(&mut self, result: Result<T, Unanswered>, question: &str) -> T {
        result.unwrap_or_else(|Unanswered| {
            self.warnings.push(kinds::CHECK_UNANSWERED.finding(unknown(question)));
            T::default()
        })
    }
}

fn unknown(question: &str) -> String {
    format!("the index did not answer, so it is not known {question}")
}

/// Runs the checks that the groups with a quorum can answer. A group without one is a problem of its own.
pub(super) async fn run(metadata: &dyn Metadata, clock: &dyn Clock, status: &mut Status) -> Findings {
    let mut findings = Findings::default();
    let with_quorum = status.groups.iter().filter(|group| group.quorum);
    let groups: Vec<GroupId> = with_quorum.map(|group| GroupId(group.group)).collect();
    if groups.len() == status.groups.len() {
        let (unversioned, lost, pairs) = tokio::join!(
            buckets::without_versions(metadata),
            unreadable::count(metadata, &groups),
            root_keys::several(metadata, clock)
        );
        status.buckets_without_versioning = findings.or_warn(unversioned, "which buckets keep no versions");
        status.several_root_keys = findings.or_warn(pairs, "whether several pairs of root keys work");
        match lost {
            Ok(count) => status.data.unreadable = count,
            Err(Unanswered) => {
                findings.unknown_loss = Some(kinds::HEALTH_UNKNOWN.finding(unknown("whether data was lost")));
            }
        }
    }
    if groups.contains(&GroupId::DIRECTORY) {
        let (wrong_time, future, of_jobs) = tokio::join!(
            time::wrong_time(metadata, clock),
            time::future_buckets(metadata, &groups),
            in_time(esker_jobs::findings(metadata, &groups, clock.now()))
        );
        let wrong_time = findings.or_warn(wrong_time, "whether the store's time is right");
        let future = findings.or_warn(future, "whether buckets have dates in the future");
        findings.warnings.extend(wrong_time.map(|text| kinds::CLOCK_WRONG.finding(text)));
        findings.warnings.extend(future.map(|text| kinds::FUTURE_DATES.finding(text)));
        findings.of_jobs = of_jobs.unwrap_or_else(|Unanswered| {
            let text = "the state of jobs and mirrors could not be read. See esker job list";
            vec![kinds::CHECK_UNANSWERED.finding(text)]
        });
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::Group;
    use esker_env::ManualClock;
    use esker_index::command::AdjustTime;
    use esker_rpc::testing::{Call, Fault, FaultyMetadata, MemoryMetadata};
    use esker_types::{FormatLevel, Timestamp};
    use std::sync::Arc;

    #[tokio::test(start_paused = true)]
    async fn every_check_that_gets_no_answer_is_reported() {
        let clock = Arc::new(ManualClock::new(Timestamp::from_millis(1_800_000_000_000)));
        let metadata = FaultyMetadata::new(Arc::new(MemoryMetadata::new(clock.clone())));
        metadata.raise_level_to(FormatLevel::Six);
        let check = async || {
            let groups = vec![Group { quorum: true, ..Group::default() }];
            run(&metadata, &*clock, &mut Status { groups, ..Status::default() }).await
        };
        let findings = check().await;
        assert_eq!(
            (findings.warnings, findings.of_jobs, findings.unknown_loss),
            (Vec::new(), Vec::new(), None)
        );

        for fault in [Fault::Refuse(MetadataError::Failed("a test".to_owned())), Fault::Stall(0)] {
            metadata.set(Call::Query, fault);
            let Findings { warnings, of_jobs, unknown_loss } = check().await;
            assert_eq!(warnings.iter().filter(|it| it.text.contains("not known")).count(), 4, "{warnings:?}");
            assert!(unknown_loss.is_some());
            assert!(matches!(&of_jobs[..], [only] if only.text.contains("could not be read")), "{of_jobs:?}");
        }
    }

    #[tokio::test]
    async fn a_lead_is_reported_before_the_jump_that_caused_it() {
        let now = Timestamp::from_millis(1_800_000_000_000);
        let clock = Arc::new(ManualClock::new(now));
        let metadata = MemoryMetadata::new(clock.clone());
        metadata.raise_level_to(FormatLevel::Six);
        clock.jump_to(now.plus_millis(3_600_000));
        metadata.apply(GroupId::DIRECTORY, AdjustTime::Doubt(now).into()).expect("the jump is logged");
        for (lag, expected) in [(0, "the clock jumped 60 minutes"), (3_600, "60 minutes ahead of the clock")]
        {
            clock.set_local_lag(std::time::Duration::from_secs(lag));
            let warning = time::wrong_time(&metadata, &*clock).await.ok().flatten().expect("a warning");
            assert!(warning.contains(expected), "{warning}");
        }
    }
}
