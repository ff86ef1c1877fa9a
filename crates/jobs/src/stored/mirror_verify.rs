//! `mirror-verify`: compares a mirror's versions with its source's, and lists the differences as its failures (changes 27).
//!
//! Neither side stops for it. Each page of the source is compared once the mirror has reached that page's position, and the
//! versions that the mirror has changed beyond it are left out.

use super::{Kind, Prepared, Progress, Start, StepInput, Stored};
use crate::job::S3Future;
use crate::mirrors::link_of;
use crate::request::{bucket_name, flag, required};
use esker_access::Action;
use esker_index::command::{ChangeJob, StepEnd};
use esker_index::query::{CopyForMirror, CopyPage, ReadChanges};
use esker_index::records::Event;
use esker_index::records::{
    CopiedItem, CopyCursor, CopyNext, MirrorStage, MirroredVersion, ObjectRecord, Position, VersionEvent,
};
use esker_objects::Objects;
use esker_objects::authorize::Sender;
use esker_objects::mirror::exchange::Question;
use esker_objects::refusal::{mirror_filling, refused};
use esker_objects::route::{BucketRef, Route};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ObjectKey, Sequence, VersionId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a step waits for the mirror to reach the source's page, and how often it looks.
const CATCH_UP: (Duration, Duration) = (Duration::from_secs(30), Duration::from_millis(50));
/// A step that reads data ends with the version that brings it to this size.
const BYTES_PER_STEP: u64 = 1 << 30;

/// A version's place in a page.
type Place = (ObjectKey, Reverse<Sequence>);
type Versions = BTreeMap<Place, MirroredVersion>;

pub(super) struct MirrorVerify;

impl Kind for MirrorVerify {
    fn prepare<'a>(&'a self, Start { jobs, given, .. }: Start<'a>) -> S3Future<'a, Prepared> {
        Box::pin(async move {
            let bucket = bucket_name(required(given, "bucket")?)?;
            let route = jobs.objects.fresh_route(&bucket).await?;
            let status = jobs.mirrors.status(route).await?;
            let link = link_of(&status)?;
            if link.stage != MirrorStage::Open {
                return Err(mirror_filling());
            }
            if let Some(why) = link.error.as_deref().or(link.is_paused.then_some("It is paused.")) {
                let message = format!("Only a mirror that follows its source can be compared with it. {why}");
                return Err(S3Error::message(ErrorCode::InvalidBucketState, message));
            }
            let parameters = [("bucket", bucket.to_string()), ("data", flag(given, "data")?.to_string())];
            Ok(Prepared::new(Some(route), parameters))
        })
    }

    fn may_see<'a>(&'a self, sender: &'a Sender<'a>, _job: &'a Stored) -> S3Future<'a, ()> {
        Box::pin(async move { sender.may_operate(Action::ManageMirrors) })
    }

    fn step<'a>(&'a self, StepInput { jobs, creator, job }: StepInput<'a>) -> S3Future<'a, Progress> {
        Box::pin(async move {
            creator.may_operate(Action::ManageMirrors)?;
            let (objects, route, name) =
                (&*jobs.objects, job.route()?, bucket_name(job.parameter("bucket"))?);
            // The mirror's own feed tells what it has changed beyond the source's page.
            objects.lease_feed(&BucketRef::bound(&name, route)).await?;
            let remote = jobs.mirrors.remote(&link_of(&jobs.mirrors.status(route).await?)?.source).await?;
            let cursor = CopyCursor::Versions(parse_cursor(&job.record.cursor));
            let page: CopyPage = remote.ask(Question::Present(cursor.clone())).await?;
            let (at, mut last, theirs) =
                (page.end, page_end(&page), versions(page.items).collect::<Versions>());
            let deadline = Instant::now() + CATCH_UP.0;
            while jobs.mirrors.status(route).await?.sequence < at.sequence {
                if Instant::now() >= deadline {
                    return Err(S3Error::message(
                        ErrorCode::ServiceUnavailable,
                        "The mirror is behind its source.",
                    ));
                }
                sleep(CATCH_UP.1).await;
            }
            let page = objects
                .metadata
                .ask(route.group, CopyForMirror { bucket: route.bucket, at: None, cursor })
                .await?;
            let page = page.ok_or(ErrorCode::NoSuchBucket)?.map_err(|error| refused(error.into()))?;
            last = last.into_iter().chain(page_end(&page)).min();
            let (changed, ours) =
                (Changed::after(objects, route, at).await?, versions(page.items).collect::<Versions>());

            let (mut compared, mut bytes, mut failures) = (0, 0, Vec::new());
            let places: BTreeSet<&Place> = theirs.keys().chain(ours.keys()).collect();
            for place in places
                .into_iter()
                .filter(|place| last.as_ref().is_none_or(|last| *place <= last))
                .collect::<Vec<_>>()
            {
                let (key, Reverse(sequence)) = place;
                let (source, own) = (theirs.get(place), ours.get(place));
                let Some(id) = source.or(own).map(|version| &version.record.id) else { continue };
                if *sequence > at.sequence || changed.includes(place, id) {
                    continue;
                }
                let mut found = difference(source, own);
                if let Some(own) = own.filter(|_| found.is_none() && job.parameter("data") == "true") {
                    bytes += own.record.object().map_or(0, |object| object.size);
                    found = match objects.has_right_bytes(route, (key, *sequence)).await {
                        Ok(is_right) => (!is_right).then_some("its bytes don't match its checksum"),
                        Err(error) if error.code == ErrorCode::ServiceUnavailable => return Err(error),
                        Err(_) if Changed::after(objects, route, at).await?.includes(place, id) => None,
                        Err(_) => Some("its bytes can't be read"),
                    };
                }
                compared += 1;
                if let Some(reason) = found {
                    let version = format!("{key} (version {id})");
                    // The job's row has room for only the first few.
                    tracing::warn!(bucket = %name, ?version, reason, "a mirror differs from its source");
                    failures.push((version, reason.to_owned()));
                }
                if bytes >= BYTES_PER_STEP {
                    last = Some(place.clone());
                    break;
                }
            }
            jobs.commit(job.group, ChangeJob::Step(job.step(compared, None)).into()).await?;
            let next = last.map(|(key, Reverse(sequence))| format!("{}/{key}", sequence.0));
            Ok(Progress { commands: 1, last: None, end: StepEnd { next, failures } })
        })
    }
}

fn parse_cursor(cursor: &str) -> Option<(ObjectKey, Sequence)> {
    let (sequence, key) = cursor.split_once('/')?;
    Some((ObjectKey::parse(key).ok()?, Sequence(sequence.parse().ok()?)))
}

/// The last place that a page covers; none if it covers all the rest.
fn page_end(page: &CopyPage) -> Option<Place> {
    match &page.next {
        CopyNext::More(CopyCursor::Versions(Some((key, sequence)))) => {
            Some((key.clone(), Reverse(*sequence)))
        }
        _ => None,
    }
}

fn versions(items: Vec<CopiedItem>) -> impl Iterator<Item = (Place, MirroredVersion)> {
    items.into_iter().filter_map(|item| match item {
        CopiedItem::Version(key, sequence, version) => Some(((key, Reverse(sequence)), version)),
        _ => None,
    })
}

/// What the mirror has changed after a position.
#[derive(Default)]
struct Changed {
    versions: BTreeSet<Place>,
    /// The keys that got a null version, which replaces another without a change of its own.
    nulls: BTreeSet<ObjectKey>,
}

impl Changed {
    /// The mirror has its source's marks, so this also proves that they share their history up to the position.
    async fn after(objects: &Objects, route: Route, mut after: Position) -> Result<Changed, S3Error> {
        let mut changed = Changed::default();
        loop {
            let query = ReadChanges {
                bucket: route.bucket,
                after,
                prefix: String::new(),
                max: u32::MAX,
                waits: false,
            };
            let page = objects.metadata.ask(route.group, query).await?.ok_or(ErrorCode::NoSuchBucket)?;
            let page = page.map_err(|error| refused(error.into()))?;
            for (_, change) in page.changes {
                match change.event {
                    Event::Version(version, VersionEvent::Added { .. }) => {
                        changed.nulls.extend((version.id == VersionId::Null).then_some(version.key));
                    }
                    Event::Version(version, _) => {
                        _ = changed.versions.insert((version.key, Reverse(version.sequence)));
                    }
                    Event::Versioning(..) | Event::Lock(_) => {}
                }
            }
            if page.is_end {
                return Ok(changed);
            }
            after = page.next;
        }
    }

    fn includes(&self, place: &Place, id: &VersionId) -> bool {
        self.versions.contains(place) || (*id == VersionId::Null && self.nulls.contains(&place.0))
    }
}

/// How two versions at one place differ, apart from where their bytes are and how they are encrypted.
fn difference(source: Option<&MirroredVersion>, own: Option<&MirroredVersion>) -> Option<&'static str> {
    let (source, own) = match (source, own) {
        (Some(source), Some(own)) => (source, own),
        (Some(_), None) => return Some("only the source has it"),
        (None, _) => return Some("only the mirror has it"),
    };
    let identity = |version: &MirroredVersion| {
        let record = version.record.clone();
        (record.id, record.last_modified, record.author, record.access.owner)
    };
    let content = |version: &MirroredVersion| {
        let object = version.record.object()?.clone();
        Some(ObjectRecord { manifest: None, envelope: None, tags: 0, lock: Default::default(), ..object })
    };
    let lock = |version: &MirroredVersion| version.record.object().map(|object| object.lock);
    let is_lost =
        |it: &MirroredVersion| it.manifest.is_none() && it.record.object().is_some_and(|it| it.size > 0);
    let parts =
        |version: &MirroredVersion| version.manifest.as_ref().map(|it| it.parts.clone()).unwrap_or_default();
    [
        (identity(source) != identity(own), "its id, date, author or owner differs"),
        (content(source) != content(own), "its size, ETag, checksum or headers differ"),
        (lock(source) != lock(own), "its retention or legal hold differs"),
        ((&source.tags, &source.acl) != (&own.tags, &own.acl), "its tags or its ACL differ"),
        (is_lost(own) && !is_lost(source), "the mirror has lost its data"),
        (is_lost(source) && !is_lost(own), "the source has lost its data"),
        (parts(source) != parts(own), "its parts differ"),
    ]
    .into_iter()
    .find_map(|(differs, reason)| differs.then_some(reason))
}
