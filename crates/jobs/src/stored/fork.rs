//! `fork`: fills a new bucket with the objects that another had at a moment, sharing their data (snapshots 12 to 15).
//!
//! Each key is decided like a copy of its version by the job's creator. The job for snapshots removes a fork whose job was
//! cancelled, was never started, or has been paused for a day.

use super::{Kind, Prepared, Progress, Start, StepInput, Stored, StoredJobs};
use crate::job::S3Future;
use crate::request::{Steer, authorize_prefix, bucket_name, may_create, required};
use esker_index::command::{
    CommandBody, FinishFilling, Guard, Origin, SealBucket, ShareVersions, SharedVersion, StartFork, StepEnd,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{KeyFilter, ListSnapshots, Listed, PastEntry, PastMarker};
use esker_objects::Objects;
use esker_objects::authorize::{Allowed, Sender};
use esker_objects::bucket_access::BucketAccess;
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::find_version::Naming;
use esker_objects::metadata::unexpected;
use esker_objects::new_bucket::{Beginnings, Creation, NewBucket};
use esker_objects::refusal::{refused, s3_error};
use esker_objects::route::Route;
use esker_objects::view::Listing;
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::request::query::Query;
use esker_s3::request::snapshots::PERIOD_SECONDS_MAX;
use esker_s3::request::view::{SEPARATOR, parse_moment};
use esker_s3::{ErrorCode, S3Error};
use esker_types::limits::KEY_BYTES_MAX;
use esker_types::{BucketId, BucketName, ObjectKey, Sequence, VersioningState};
use futures::future::BoxFuture;
use futures::future::join_all;

/// Twelve commands, which are in flight together.
const VERSIONS_PER_STEP: usize = 12 * ShareVersions::VERSIONS_MAX;
/// Each is tried for an SSE-C object.
const ANCESTORS_MAX: usize = 64;
/// The parameter that has the source's incarnation.
const SOURCE: &str = "_source";
const GONE: &str = "its version was removed for good";
const DENIED: &str = "the fork's creator may not copy it";

pub(super) struct Fork;

impl Kind for Fork {
    fn prepare<'a>(&'a self, Start { jobs, sender, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let (objects, request) = (&*jobs.objects, ForkRequest::parse(given)?);
            let (reader, writer) = (
                authorize_prefix(sender, &request.source, request.prefix).await?,
                may_create(sender, &request.name).await?,
            );
            // Anonymous senders can't have jobs, and must not leave a bucket behind.
            sender.creator()?;
            let source = reader.bucket()?;
            if source.is_filling() {
                return Err(objects.no_past(&source.bound).await);
            }
            let at = match given.get("at").map(parse_moment).transpose()? {
                Some(moment) => Some(reader.view(&source.bound, moment).await?.sequence),
                None => None,
            };
            if at.is_some_and(|at| source.has_imported_past(at)) && !request.accepts_incomplete {
                let message = "The moment is before the bucket was filled by its import or fork, so objects may be missing. \
                           Pass --incomplete to fork the versions that are left.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
            let route = create(objects, &writer, &request.name, source).await?;
            let start =
                StartFork { bucket: route.bucket, source: source.id, at, keep_seconds: request.keep_seconds };
            if let Err(error) = jobs.commit(route.group, CommandBody::from(start).with(Guard::Filler)).await {
                abandon(jobs, &request.name, route).await;
                return Err(error);
            }
            let listed =
                objects.metadata.ask(route.group, ListSnapshots { bucket: route.bucket, key: None }).await?;
            let at = listed.and_then(|listed| listed.own_fork).ok_or(ErrorCode::NoSuchBucket)?.at;
            let parameters = [
                ("bucket", request.name.to_string()),
                ("of", request.source.to_string()),
                ("prefix", request.prefix.to_owned()),
                ("at", at.0.to_string()),
                ("incomplete", request.accepts_incomplete.to_string()),
                (SOURCE, source.id.0.to_string()),
            ];
            Ok(Prepared::new(Some(route), parameters))
        })
    }

    fn abandon<'a>(
        &'a self,
        Start { jobs, given, .. }: Start<'a>,
        route: Option<Route>,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let (Ok(request), Some(route)) = (ForkRequest::parse(given), route) {
                abandon(jobs, &request.name, route).await;
            }
        })
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(
            async move { if is_creator(sender, job) { Ok(()) } else { admit(sender, job).await.map(drop) } },
        )
    }

    /// The source's owners may end a fork that holds its versions. A creator who has lost access to the source may only cancel,
    /// since any other change would prolong that hold.
    fn may_steer<'a>(&'a self, sender: &'a Sender<'a>, job: &'a Stored, steer: Steer) -> S3Future<'a, ()> {
        Box::pin(async move {
            match (is_creator(sender, job), steer) {
                (true, Steer::Cancel) => Ok(()),
                (true, _) => admit(sender, job).await.map(drop),
                (false, _) => admit(sender, job).await?.may_steer(&job.creator).map(drop),
            }
        })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            let name = bucket_name(job.parameter("bucket"))?;
            let step = Filling {
                objects: &jobs.objects,
                job,
                reader: admit(creator, job).await?,
                writer: may_create(creator, &name).await?,
                name,
                at: Sequence(job.parameter("at").parse().map_err(|_| ErrorCode::InternalError)?),
            };
            let after = Some(job.record.cursor.clone()).filter(|cursor| !cursor.is_empty());
            let listing = Listing {
                bucket: &step.reader.bucket()?.bound,
                filter: KeyFilter { prefix: job.parameter("prefix").to_owned(), delimiter: None },
                after: after.map(|key| PastMarker { key, version: None, is_inside: false }),
                limit: VERSIONS_PER_STEP,
            };
            let page = jobs.objects.list_at(Listed::Current, listing, step.at.into()).await?;
            let (mut versions, mut failures) = (Vec::new(), Vec::new());
            for listed in page.entries {
                match step.decide(&listed).await? {
                    Ok(version) => versions.push(version),
                    Err(reason) => failures.push(step.leave_out(&listed.entry.key, reason)?),
                }
            }
            let shared =
                join_all(versions.chunks(ShareVersions::VERSIONS_MAX).map(|some| step.share(some))).await;
            let commands = shared.len() as u64;
            for gone in shared {
                failures.extend(gone?);
            }
            let finish = CommandBody::from(FinishFilling { bucket: job.route()?.bucket }).with(Guard::Filler);
            let last = page.next.is_none().then_some((finish, 0));
            Ok(Progress { commands, last, end: StepEnd { next: page.next.map(|next| next.key), failures } })
        })
    }
}

/// The parameters of a new fork, except for its moment.
struct ForkRequest<'a> {
    name: BucketName,
    source: BucketName,
    prefix: &'a str,
    keep_seconds: Option<u32>,
    accepts_incomplete: bool,
}

impl ForkRequest<'_> {
    fn parse(given: &Query) -> Result<ForkRequest<'_>, S3Error> {
        let (name, prefix) = (required(given, "bucket")?, given.get("prefix").unwrap_or_default());
        if name.contains(SEPARATOR) {
            let message = format!("A bucket's name must not contain {SEPARATOR}, which names views");
            return Err(S3Error::invalid_argument("bucket", name, message));
        }
        if prefix.len() > KEY_BYTES_MAX {
            return Err(S3Error::message(ErrorCode::InvalidArgument, "The prefix is longer than any key."));
        }
        let keep = given.get("keep").map(|text| {
            let message = format!("The parameter keep must be from 1 to {PERIOD_SECONDS_MAX} seconds");
            let seconds = text.parse().ok().filter(|seconds| (1..=PERIOD_SECONDS_MAX).contains(seconds));
            seconds.ok_or_else(|| S3Error::invalid_argument("keep", text, message))
        });
        let incomplete = given.get("incomplete").map(|text| {
            text.parse()
                .map_err(|_| S3Error::invalid_argument("incomplete", text, "It must be true or false"))
        });
        Ok(ForkRequest {
            name: bucket_name(name)?,
            source: bucket_name(required(given, "of")?)?,
            prefix,
            keep_seconds: keep.transpose()?,
            accepts_incomplete: incomplete.transpose()?.unwrap_or(false),
        })
    }
}

fn is_creator(sender: &Sender<'_>, job: &Stored) -> bool {
    job.creator.user_id == sender.caller.principal.author_id()
}

/// Admits a sender who may list the job's versions, by the policy of its own source and not of a later namesake.
async fn admit<'a>(sender: &Sender<'a>, job: &Stored) -> Result<Allowed<'a>, S3Error> {
    let allowed =
        authorize_prefix(sender, &bucket_name(job.parameter("of"))?, job.parameter("prefix")).await?;
    allowed.for_incarnation(BucketId(job.parameter(SOURCE).parse().map_err(|_| ErrorCode::InternalError)?))
}

/// Creates the empty fork in its source's group, whose data ids it will share.
async fn create(
    objects: &Objects,
    writer: &Allowed<'_>,
    name: &BucketName,
    source: &BucketAccess,
) -> Result<Route, S3Error> {
    let ancestors = [vec![source.id], source.ancestors()].concat();
    if ancestors.len() > ANCESTORS_MAX {
        let message =
            format!("A chain of forks can be {ANCESTORS_MAX} buckets long. Copy the objects instead.");
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    let origin = Some(Origin::of_fork(&source.name, &ancestors, objects.now()));
    let encryption = Some(&source.encryption).filter(|it| **it != BucketEncryption::default());
    let settings = Vec::from_iter(encryption.map(|it| (BucketEncryption::KIND, it.encode())));
    let beginnings = &Beginnings { lock: None, settings, origin };
    let owner = &objects.identities.latest().owner_name(writer.account().ok_or(ErrorCode::AccessDenied)?);
    let new = NewBucket { name, owner, beginnings, versioning: VersioningState::Unversioned };
    let Creation::Created(route) = objects.create_bucket_in(new, source.group).await? else {
        let message = format!(
            "The bucket {name} already exists. A fork creates its own bucket, so choose another name."
        );
        return Err(S3Error::message(ErrorCode::BucketAlreadyOwnedByYou, message));
    };
    Ok(route)
}

/// Deletes a fork that could not be started. If this fails too, the job for snapshots does it.
async fn abandon(jobs: &StoredJobs, name: &BucketName, route: Route) {
    let seal = CommandBody::from(SealBucket { bucket: route.bucket }).with(Guard::Filler);
    if jobs.commit(route.group, seal).await.is_ok() {
        let _ = jobs.objects.free_bucket_name(name, route).await;
    }
}

/// One step of a job.
struct Filling<'a> {
    objects: &'a Objects,
    job: &'a Stored,
    /// For the source.
    reader: Allowed<'a>,
    /// For the fork.
    writer: Allowed<'a>,
    name: BucketName,
    at: Sequence,
}

impl Filling<'_> {
    /// The version to share, or why the key can't have it.
    async fn decide(&self, listed: &PastEntry) -> Result<Result<SharedVersion, &'static str>, S3Error> {
        let PastEntry { entry, removed: None } = listed else { return Ok(Err(GONE)) };
        let readable = self.reader.readable(entry, Naming::ById, Some(self.at)).await?;
        let has_tags = !readable.tags.is_empty();
        let buckets = (self.job.parameter("of"), &self.name);
        let is_allowed = readable.headers
            && !readable.hides_tags
            && self.writer.may_share(buckets, &entry.key, &readable.tags).is_ok();
        Ok(is_allowed
            .then(|| SharedVersion { key: entry.key.clone(), sequence: entry.sequence, has_tags })
            .ok_or(DENIED))
    }

    /// The failure to record for a key, or the error that pauses the job unless its creator accepts an incomplete fork.
    fn leave_out(&self, key: &ObjectKey, reason: &str) -> Result<(String, String), S3Error> {
        if self.job.parameter("incomplete") == "true" {
            return Ok((key.to_string(), reason.to_owned()));
        }
        let message = format!(
            "{key} can't be forked: {reason}. To leave such keys out, cancel the job and fork again with --incomplete."
        );
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    }

    /// Returns the failures of the versions that are gone by now.
    async fn share(&self, versions: &[SharedVersion]) -> Result<Vec<(String, String)>, S3Error> {
        let Route { bucket, group } = self.job.route()?;
        let share = ShareVersions { bucket, versions: versions.to_vec(), author: self.writer.author() };
        let command = self.job.guarded(share.into(), versions.len() as u64).with(Guard::Filler);
        let outcomes = match self.objects.metadata.propose(group, command, None).await.map_err(s3_error)? {
            Done::Batch { outcomes } => outcomes,
            other => return Err(unexpected(&other)),
        };
        let mut failures = Vec::new();
        for (version, outcome) in versions.iter().zip(outcomes) {
            match outcome {
                // The step is being repeated.
                Ok(_) | Err(Refusal::DateTaken) => {}
                Err(Refusal::NoSuchVersion) => failures.push(self.leave_out(&version.key, GONE)?),
                Err(refusal) => return Err(refused(refusal)),
            }
        }
        Ok(failures)
    }
}
