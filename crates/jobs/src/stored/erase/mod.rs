//! `erase`: removes a key or a folder from its bucket and its snapshots, and then its bytes from every node's files.
//!
//! Each removal is decided as if the creator had asked for it, and the index checks locks and MFA delete. What could not be removed
//! is not collected on the way: a last [survey](holders) finds it, so the job's verdict rests on what is there in the end.

mod holders;
mod selection;
mod traces;

use super::empty::{Emptying, MFA, may_start};
use super::{Kind, Prepared, Progress, Start, StepInput, Stored, StoredJobs};
use crate::job::S3Future;
use crate::request::{Steer, authorize_prefix, bucket_name, required};
use crate::thin::Release;
use esker_access::Action;
use esker_client::api::erase::{ErasePlan, Holder, HolderKind};
use esker_cluster::background::false_dates_from;
use esker_index::command::{ChangeSnapshots, SnapshotChange, StepEnd};
use esker_index::outcome::{Done, Refusal, Step};
use esker_index::query::{self, PlanErase, VersionEntry};
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::metadata::ProposeError;
use esker_objects::refusal::s3_error;
use esker_objects::walk::{List, Position};
use esker_rpc::ShredTicket;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, MfaDelete, ObjectKey, Sequence, Timestamp};
use futures::future::try_join_all;
use selection::{KeptPosition, Selection};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A mirror that follows passes a removal within seconds.
const MIRROR_PAUSE: Duration = Duration::from_secs(1);
const MIRROR_ATTEMPTS: u32 = 30;
/// How far a node's time may be ahead of the job's.
const SKEW_MILLIS: u64 = 10_000;

/// The parameter that says how many backups had begun before the job.
const BACKUPS: &str = "_backups";
/// The parameter that says how many mirrors and replication targets the key had then. Detaching one takes nothing out of it.
const STORES: &str = "_stores";

pub(super) struct Erase;

/// The job's cursor.
#[derive(Default, Serialize, Deserialize)]
enum Stage {
    /// Only the versions that are still there lead to the copies that share their data.
    #[default]
    Copies,
    /// Before the versions, so that none is completed behind the job.
    Uploads(Position),
    /// Before the current ones, or a job that stops would leave an old version current.
    Noncurrent(Position),
    Objects(Position),
    Kept(KeptPosition),
    Survey,
    /// Only if nothing stays, which would otherwise become current again.
    Markers(Position),
    Garbage(Pass),
    /// Collecting coded data makes its shards garbage of their own.
    Shards(Pass),
    Files(Pass),
    /// Deltas that stay, or that other keys share, keep the bytes of their removed bases. It follows the first pass: another
    /// bucket's trouble then can't hold up the first, and a base whose version goes later counts as a holder that has gone meanwhile.
    Bases(Pass, Release),
    Verdict(Pass),
}

/// There are three passes. Uploads of the key that were under way leave garbage when they are refused, so the first waits for them
/// to end, which can take a day, having cleaned all else. The second collects the rest of the key's data, and waits for later uploads and for
/// the workers that have read some of it. The last removes what those left.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Pass {
    /// The latest date of the uploads that it waits for.
    began_micros: u64,
    #[serde(default)]
    is_second: bool,
    is_last: bool,
    /// Whether anything outlasted the removals. A backup can save that until it goes, however late.
    #[serde(default = "assume_holders")]
    had_holders: bool,
    met_backup: bool,
    /// How many versions and uploads were left after the first pass. The bytes of one that has gone since may have escaped.
    left: u64,
}

impl Pass {
    fn is_first(self) -> bool {
        !self.is_second && !self.is_last
    }
}

/// A pass that did not record this may have had some.
fn assume_holders() -> bool {
    true
}

/// Admits an operator who may also delete under the key.
async fn admit<'a>(sender: &Sender<'a>, bucket: &BucketName, key: &str) -> Result<Allowed<'a>, S3Error> {
    sender.may_operate(Action::EraseData)?;
    let allowed = authorize_prefix(sender, bucket, key).await?;
    may_start(&allowed, key)?;
    let access = allowed.bucket()?;
    if access.is_filling() && access.mirrored().is_none() {
        let message =
            "The bucket is still being filled. Wait for its fork or import to finish, or cancel that.";
        return Err(S3Error::message(ErrorCode::InvalidBucketState, message));
    }
    Ok(allowed)
}

fn target(given: &Query) -> Result<(BucketName, &str), S3Error> {
    let (bucket, key) = (bucket_name(required(given, "bucket")?)?, required(given, "key")?);
    let message = "Name a key of at most 1,024 bytes, or a folder with a slash at its end.";
    ObjectKey::parse(key).map_err(|_| S3Error::message(ErrorCode::InvalidArgument, message))?;
    Ok((bucket, key))
}

impl StoredJobs {
    /// What erasing would do for this sender.
    pub(crate) async fn plan_erase(&self, sender: &Sender<'_>, given: &Query) -> Result<ErasePlan, S3Error> {
        let (bucket, key) = target(given)?;
        let allowed = admit(sender, &bucket, key).await?;
        let mut plan = holders::survey(&self.objects, sender, &allowed, key).await?;
        let summary = self.objects.bucket(&allowed.bucket()?.bound).await?.1;
        plan.needs_mfa = summary.mfa_delete == Some(MfaDelete::Enabled);
        Ok(plan)
    }
}

impl Kind for Erase {
    fn prepare<'a>(&'a self, Start { jobs, sender, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let (bucket, key) = target(given)?;
            let allowed = admit(sender, &bucket, key).await?;
            let (route, summary) = jobs.objects.bucket(&allowed.bucket()?.bound).await?;
            let mut parameters = vec![
                ("bucket", bucket.to_string()),
                ("prefix", key.to_owned()),
                ("sequence", summary.sequence.0.to_string()),
                (BACKUPS, jobs.objects.count_backups().await?.to_string()),
                (
                    STORES,
                    holders::other_stores(&jobs.objects, allowed.bucket()?, key).await?.len().to_string(),
                ),
            ];
            if summary.mfa_delete == Some(MfaDelete::Enabled) {
                let purpose = format!("erase {bucket} {} {key}", summary.sequence.0);
                allowed.use_mfa_code(sender.mfa_proof(), purpose.as_bytes()).await?;
                parameters.push((MFA, "true".to_owned()));
            }
            Ok(Prepared::new(Some(route), parameters))
        })
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, _: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move { sender.may_operate(Action::EraseData) })
    }

    fn may_steer<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            match steer {
                Steer::Resume => {
                    let allowed = admit_for(sender, job).await?;
                    allowed.may_steer(&job.creator)?;
                    if job.parameters.contains_key(MFA) { allowed.may_give_mfa_code() } else { Ok(()) }
                }
                Steer::Pause | Steer::Cancel => sender.may_operate(Action::EraseData),
            }
        })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            let stage = match job.record.cursor.as_str() {
                "" => Stage::default(),
                cursor => serde_json::from_str(cursor).map_err(|_| ErrorCode::InternalError)?,
            };
            let allowed = admit_for(creator, job).await?;
            let selection =
                Selection { objects: &jobs.objects, route: job.route()?, key: job.parameter("prefix") };
            let mut erasing = Erasing {
                jobs,
                job,
                creator,
                allowed: &allowed,
                selection,
                commands: 0,
                failures: Vec::new(),
            };
            let next = erasing.advance(stage).await?.map(|stage| serde_json::json!(stage).to_string());
            let Erasing { commands, failures, .. } = erasing;
            Ok(Progress { commands, last: None, end: StepEnd { next, failures } })
        })
    }
}

async fn admit_for<'a>(sender: &Sender<'a>, job: &Stored) -> Result<Allowed<'a>, S3Error> {
    let allowed = admit(sender, &bucket_name(job.parameter("bucket"))?, job.parameter("prefix")).await?;
    allowed.for_incarnation(job.route()?.bucket)
}

/// Copies and backups are reported earlier. Snapshots stand for the kept versions, which are reported themselves.
fn is_outstanding(holder: &Holder) -> bool {
    ![HolderKind::Copy, HolderKind::Backup, HolderKind::Snapshot].contains(&holder.kind)
}

fn count_left(holders: &[Holder]) -> u64 {
    holders.iter().filter(|holder| is_outstanding(holder)).map(|holder| holder.count).sum()
}

/// One step of a job.
struct Erasing<'a> {
    jobs: &'a StoredJobs,
    job: &'a Stored,
    creator: &'a Sender<'a>,
    allowed: &'a Allowed<'a>,
    selection: Selection<'a>,
    commands: u64,
    failures: Vec<(String, String)>,
}

impl Erasing<'_> {
    /// Returns the next stage; none after the last.
    async fn advance(&mut self, stage: Stage) -> Result<Option<Stage>, S3Error> {
        let start = |list| Position::start(self.job.parameter("bucket"), list);
        let (uploads, versions) = (start(List::Uploads), start(List::Versions));
        // Only its source changes a mirror.
        let is_mirror = self.allowed.bucket()?.mirrored().is_some();
        let is_object = |version: &VersionEntry| version.record.object().is_some();
        let objects = &*self.jobs.objects;
        let first_pass = |had_holders| {
            Stage::Garbage(Pass { began_micros: objects.now().0, had_holders, ..Pass::default() })
        };
        Ok(Some(match stage {
            Stage::Copies => {
                self.report(|holder| holder.kind == HolderKind::Copy).await?;
                if is_mirror { Stage::Kept(None) } else { Stage::Uploads(uploads) }
            }
            Stage::Uploads(at) => {
                let (found, next) = self.selection.uploads(&at).await?;
                let commands = self.emptying()?.abort(self.creator, found).await?.0;
                self.commands += commands;
                next.map_or(Stage::Noncurrent(versions), Stage::Uploads)
            }
            Stage::Noncurrent(at) => {
                let next = self.remove(&at, |version| is_object(version) && !version.latest).await?;
                next.map_or(Stage::Objects(versions), Stage::Noncurrent)
            }
            Stage::Objects(at) => {
                self.remove(&at, is_object).await?.map_or(Stage::Kept(None), Stage::Objects)
            }
            Stage::Kept(after) => {
                let (found, next) = self.selection.kept(after).await?;
                let keys = found.chunk_by(|one, next| one.key == next.key);
                let commands = try_join_all(keys.map(|versions| self.erase_kept(versions))).await?.len();
                self.commands += commands as u64;
                if next.is_some() { Stage::Kept(next) } else { Stage::Survey }
            }
            Stage::Survey => {
                // A backup may have read the key, and be over by the end.
                let holders = self.report(|holder| holder.kind == HolderKind::Backup).await?;
                if is_mirror || holders.iter().any(is_outstanding) {
                    first_pass(true)
                } else {
                    Stage::Markers(versions)
                }
            }
            Stage::Markers(at) => {
                let next = self.remove(&at, |version| !is_object(version)).await?;
                next.map_or_else(|| first_pass(false), Stage::Markers)
            }
            Stage::Bases(pass, mut release) => {
                let step = release.step(objects, self.selection.route.group, &mut self.failures);
                if Box::pin(step).await? { Stage::Bases(pass, release) } else { Stage::Garbage(pass) }
            }
            Stage::Garbage(mut pass) => {
                // A deleted base outlasts this pass, so a later backup can save it.
                if !pass.had_holders && pass.is_first() {
                    pass.had_holders = Release::is_needed(objects, self.selection.route.group).await?;
                }
                traces::discard_future_uploads(objects).await?;
                if pass.is_second {
                    // Workers repair staged stripes, so those must be dropped before the nodes wait for their workers.
                    traces::await_staged(objects, Timestamp(pass.began_micros)).await?;
                }
                let had_any = traces::collect_garbage(objects).await?;
                // Until now, a backup has saved small objects with their garbage.
                if pass.is_first() {
                    pass.met_backup = self.has_met_backup().await?;
                }
                if had_any && pass.is_last { Stage::Shards(pass) } else { Stage::Files(pass) }
            }
            Stage::Shards(pass) => traces::collect_garbage(objects).await.map(|_| Stage::Files(pass))?,
            Stage::Files(pass @ Pass { began_micros, is_last, .. }) => {
                let control = self.jobs.control.as_deref().ok_or(ErrorCode::ServiceUnavailable)?;
                let (job, began) = (self.job.record.id.0, Timestamp(began_micros));
                traces::shred_files(control, ShredTicket { job, began, is_last }).await?;
                if !is_last {
                    // The clock may have been corrected meanwhile, and the job would wait for their dates.
                    traces::discard_future_uploads(objects).await?;
                }
                traces::await_staged(objects, began).await?;
                if is_last {
                    return Ok(Some(Stage::Verdict(pass)));
                }
                if pass.is_second {
                    return Ok(Some(Stage::Garbage(Pass { is_second: false, is_last: true, ..pass })));
                }
                let left = count_left(&self.report(|_| false).await?);
                // Data with any earlier false date has outlasted this pass. Nodes tell the passes apart by their dates.
                let limit = false_dates_from(objects.now()).plus_millis(SKEW_MILLIS);
                let began_micros = limit.0.max(began_micros + 1);
                Stage::Bases(Pass { began_micros, is_second: true, left, ..pass }, Release::default())
            }
            Stage::Verdict(pass) => {
                let holders = self.report(is_outstanding).await?;
                if count_left(&holders) < pass.left {
                    let remedy = "Its bytes may be left. Erase again, with --deleted.";
                    self.failures.push(("a holder that has gone meanwhile".to_owned(), remedy.to_owned()));
                }
                let is_store = |it: &&Holder| matches!(it.kind, HolderKind::Mirror | HolderKind::Replication);
                if holders.iter().filter(is_store).count() < self.job.parameter(STORES).parse().unwrap_or(0) {
                    let name = "a mirror or replication target that was detached meanwhile";
                    self.failures.push((name.to_owned(), "Have the key erased in that store.".to_owned()));
                }
                if pass.met_backup || (pass.had_holders && self.has_met_backup().await?) {
                    let remedy = "It may have the data. Forget it, and prune its repository.";
                    self.failures.push(("a backup that ran meanwhile".to_owned(), remedy.to_owned()));
                }
                return Ok(None);
            }
        }))
    }

    /// Whether a backup has begun since the job did.
    async fn has_met_backup(&self) -> Result<bool, S3Error> {
        Ok(self.jobs.objects.count_backups().await?.to_string() != self.job.parameter(BACKUPS))
    }

    fn emptying(&self) -> Result<Emptying<'_>, S3Error> {
        Emptying::new(self.jobs, self.job, self.creator, Some(self.allowed), true)
    }

    /// Removes the wanted versions of a page, as far as permissions and locks allow.
    async fn remove(
        &mut self,
        at: &Position,
        is_wanted: impl Fn(&VersionEntry) -> bool,
    ) -> Result<Option<Position>, S3Error> {
        let (mut versions, next) = self.selection.versions(at).await?;
        versions.retain(is_wanted);
        let commands = self.emptying()?.remove(versions).await?.0;
        self.commands += commands;
        Ok(next)
    }

    /// Gives up the data of these kept versions of one key, unless a lock or a Deny forbids it.
    async fn erase_kept(&self, versions: &[VersionEntry]) -> Result<(), S3Error> {
        let (metadata, route, key) = (&self.jobs.objects.metadata, self.selection.route, &versions[0].key);
        let newest = Sequence(self.job.parameter("sequence").parse().map_err(|_| ErrorCode::InternalError)?);
        let versions: Vec<_> = versions.iter().map(|it| it.sequence).filter(|made| *made <= newest).collect();
        if versions.is_empty() || !holders::may_erase_kept(self.creator, self.allowed, key).await? {
            return Ok(());
        }
        let mut attempts = 0;
        loop {
            let planned =
                metadata.ask(route.group, PlanErase { bucket: route.bucket, key: key.clone() }).await?;
            let shown = planned.ok_or(ErrorCode::NoSuchBucket)?.shown;
            let plan = query::ErasePlan { shown, versions: versions.clone(), has_more: false };
            let change = SnapshotChange::ErasePlanned(key.clone(), plan);
            let command =
                self.emptying()?.guarded(ChangeSnapshots { bucket: route.bucket, change }.into(), 0);
            match metadata.propose(route.group, command, None).await {
                // A snapshot was taken since the plan.
                Ok(Done::Step(Step::More)) => {}
                Ok(_) | Err(ProposeError::Refused(Refusal::SnapshotLocked)) => return Ok(()),
                Err(ProposeError::Refused(Refusal::KeptForMirror)) if attempts < MIRROR_ATTEMPTS => {
                    attempts += 1;
                    tokio::time::sleep(MIRROR_PAUSE).await;
                }
                // The verdict names it, and the nodes are cleaned of all else.
                Err(ProposeError::Refused(Refusal::KeptForMirror)) => return Ok(()),
                Err(error) => return Err(s3_error(error)),
            }
        }
    }

    /// Returns all holders, and records these as failures.
    async fn report(&mut self, is_wanted: impl Fn(&Holder) -> bool) -> Result<Vec<Holder>, S3Error> {
        let plan =
            holders::survey(&self.jobs.objects, self.creator, self.allowed, self.selection.key).await?;
        for holder in plan.holders.iter().filter(|holder| is_wanted(holder)) {
            let later = "It is newer than the job, or a locked snapshot or a mirror that is behind keeps it. Erase again later.";
            self.failures.push((holder.to_string(), holder.remedy.as_deref().unwrap_or(later).to_owned()));
        }
        Ok(plan.holders)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_that_was_stored_with_fewer_fields_is_read() {
        let cursor = r#"{"Files":{"began_micros":7,"is_last":true,"met_backup":true,"left":2}}"#;
        let stage = serde_json::from_str(cursor).unwrap();
        assert!(matches!(stage, Stage::Files(Pass { had_holders: true, is_last: true, left: 2, .. })));
    }
}
