//! Mirrors as the APIs show them.

use super::{Mirrors, warnings};
use crate::job::S3Future;
use crate::request::{Family, Filter, Steer, actions, bucket_name, split_id, visible};
use esker_access::Action;
use esker_client::api::Held;
use esker_client::api::jobs::{Job, JobPage, JobStatus};
use esker_client::api::mirrors::{Keep, MIRROR, Mirror, MirrorList, MirrorState, SourceSetting};
use esker_index::clock::is_future;
use esker_index::command::MirrorChange;
use esker_index::query::{ListMirrors, MirrorStatus};
use esker_index::records::{InitialSettings, Keeping, MirrorStage};
use esker_objects::authorize::Sender;
use esker_objects::bucket_access::source_name;
use esker_objects::mirror::settings;
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::FormatLevel;
use esker_types::{BucketName, Timestamp};

pub(super) fn job_id(bucket: &BucketName) -> String {
    format!("{MIRROR}:{bucket}")
}

pub(crate) fn state(status: &MirrorStatus) -> MirrorState {
    match &status.record.link {
        None => MirrorState::Promoted,
        Some(link) if link.is_paused => MirrorState::Paused,
        Some(link) if link.error.is_some() => MirrorState::Failing,
        Some(link) if link.stage == MirrorStage::Open => MirrorState::Following,
        Some(_) => MirrorState::Filling,
    }
}

/// The time from which a mirror's lag counts; none if that is unknown.
///
/// After a jump of the clocks, the last change may be dated in the future. Then only the time counts at which the mirror last had
/// all changes, and setting the store's time back has cleared that until it has them again.
pub(crate) fn as_of(status: &MirrorStatus, now: Timestamp) -> Option<Timestamp> {
    if !is_future(status.horizon, now) {
        return Some(status.horizon);
    }
    let caught_up = status.record.link.as_ref()?.horizon;
    (caught_up != Timestamp(0) && !is_future(caught_up, now)).then_some(caught_up)
}

pub(super) fn describe(status: &MirrorStatus, stored: &InitialSettings, now: Timestamp) -> Mirror {
    let link = status.record.link.as_ref();
    let open = link.is_none_or(|link| link.stage == MirrorStage::Open);
    let as_of = link.filter(|_| open).and_then(|_| as_of(status, now));
    Mirror {
        bucket: status.name.to_string(),
        source: link.map(|link| source_name(&link.source)),
        reader: link.map(|link| link.source.reader.clone()),
        state: state(status),
        demoted: link.is_some_and(|link| link.successor.is_some()),
        open,
        sequence: status.sequence.0,
        behind: link.map_or(0, |link| link.source_sequence.0.saturating_sub(status.sequence.0)),
        as_of: as_of.map(format_iso8601),
        lag_seconds: as_of.map(|time| now.millis().saturating_sub(time.millis()) / 1000),
        versions: status.versions,
        kept: Held { count: status.kept.count, bytes: status.kept.bytes },
        keep_removed: match status.record.keeping.map(|keeping| keeping.seconds) {
            None => Keep::Nothing,
            Some(Keeping::FOREVER) => Keep::Forever,
            Some(seconds) => Keep::Seconds(seconds),
        },
        rate: link.and_then(|link| link.rate),
        error: link.and_then(|link| link.error.clone()),
        source_settings: source_settings(status, stored),
        warnings: warnings(status),
    }
}

pub(super) fn source_settings(status: &MirrorStatus, stored: &InitialSettings) -> Vec<SourceSetting> {
    let named = status.record.link.as_ref().map_or(&status.name, |link| &link.source.bucket);
    let described = stored.iter().filter_map(|setting| settings::describe(named, setting));
    described.map(|(name, text)| SourceSetting { name: name.to_owned(), text }).collect()
}

fn may_see(sender: &Sender<'_>) -> Result<(), S3Error> {
    sender.may_operate(Action::GetStatus).or_else(|_| sender.may_operate(Action::ManageMirrors))
}

impl Mirrors {
    /// The buckets that follow a source, by name, and all warnings.
    pub(super) async fn overview(&self) -> Result<MirrorList, S3Error> {
        let mut all = Vec::new();
        for group in self.objects.metadata.groups_at(FormatLevel::Five).await? {
            all.extend(self.objects.metadata.ask(group, ListMirrors {}).await?);
        }
        all.sort_by(|one, other| one.name.as_str().cmp(other.name.as_str()));
        let following = all.iter().filter(|status| status.record.link.is_some());
        let mirrors = following.map(|status| describe(status, &Vec::new(), self.objects.now())).collect();
        all.sort_by_key(|status| !status.record.warnings.is_split());
        Ok(MirrorList { mirrors, warnings: all.iter().flat_map(warnings).collect() })
    }
}

impl Family for Mirrors {
    fn list<'a>(&'a self, sender: &'a Sender<'a>, filter: &'a Filter) -> S3Future<'a, JobPage> {
        Box::pin(async move {
            if visible(may_see(sender))?.is_none() {
                return Ok(JobPage::default());
            }
            let is_wanted =
                |mirror: &Mirror| filter.bucket.as_ref().is_none_or(|name| name.as_str() == mirror.bucket);
            Ok(JobPage {
                jobs: self.overview().await?.mirrors.into_iter().filter(is_wanted).map(job).collect(),
                next: None,
            })
        })
    }

    fn steer<'a>(&'a self, sender: &'a Sender<'a>, id: &'a str, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            sender.may_operate(Action::ManageMirrors)?;
            if steer == Steer::Cancel {
                let message = "A mirror ends with `esker mirror promote`, or while it is filling with `esker mirror discard`.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
            let route = self.objects.fresh_route(&bucket_name(split_id(id).1)?).await?;
            self.change(route, MirrorChange::Pause(steer == Steer::Pause)).await?;
            self.hurry(route);
            Ok(())
        })
    }
}

fn job(mirror: Mirror) -> Job {
    let state = if mirror.state == MirrorState::Paused { JobStatus::Paused } else { JobStatus::Running };
    Job {
        id: format!("{MIRROR}:{}", mirror.bucket),
        kind: MIRROR.to_owned(),
        state,
        reason: mirror.error,
        changed: mirror.versions,
        remaining: mirror.open.then_some(mirror.behind),
        parameters: [
            ("bucket".to_owned(), mirror.bucket),
            ("of".to_owned(), mirror.source.unwrap_or_default()),
        ]
        .into(),
        actions: actions(state).into_iter().filter(|action| action != "cancel").collect(),
        ..Job::default()
    }
}
