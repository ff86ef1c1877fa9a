//! Reading a bucket as it was (undo 1 to 6).

use crate::find_version::{Found, Naming, Wanted, found};
use crate::handle::Objects;
use crate::refusal::{bucket_filling, fork_filling};
use crate::route::{BucketRef, no_such_bucket};
use esker_index::command::Discard;
use esker_index::query::{
    Detail, GetPastVersion, KeyFilter, ListPast, Listed, MomentAnswer, PastEntry, PastError, PastMarker,
    PastPage, PastVersion, ResolveMoment, TypedQuery, VersionAnswer,
};
use esker_index::records::Role;
use esker_s3::request::{CopySource, ReadConditions};
use esker_s3::times::format_iso8601;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{
    BucketId, BucketName, ETagCondition, FormatLevel, Moment, ObjectKey, Sequence, SnapshotName, Timestamp,
    VersionId,
};
use futures::future::BoxFuture;

/// A moment, resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct At {
    /// The last change that it includes.
    pub sequence: Sequence,
    /// Whether it is read as a snapshot, which shows only the versions that were current (snapshots 2).
    pub is_snapshot: bool,
    /// Whether the request named a snapshot. A pinned sequence or a time in a mirror's period is only read like one.
    is_named: bool,
}

impl At {
    fn snapshot(sequence: Sequence, moment: Moment) -> At {
        At { sequence, is_snapshot: true, is_named: matches!(moment, Moment::Snapshot(_)) }
    }
}

impl From<Sequence> for At {
    fn from(sequence: Sequence) -> At {
        At { sequence, is_snapshot: false, is_named: false }
    }
}

/// What is listed, and from where.
pub struct Listing<'a> {
    /// The bucket.
    pub bucket: &'a BucketRef,
    /// The prefix and the delimiter.
    pub filter: KeyFilter,
    /// Where the previous page ended.
    pub after: Option<PastMarker>,
    /// Most entries and common prefixes of the page.
    pub limit: usize,
}

impl Objects {
    /// The sequence that a moment of a bucket is.
    ///
    /// # Errors
    /// As [`Objects::view`].
    pub async fn moment(&self, bucket: &BucketRef, moment: Moment) -> Result<Sequence, S3Error> {
        Ok(self.view(bucket, moment).await?.sequence)
    }

    /// Resolves a moment of a bucket. The result is the same whenever this is asked, unless a snapshot's name is reused.
    ///
    /// # Errors
    /// `InvalidArgument` for a moment that is still to come, `InvalidRequest` for one before the bucket's past begins,
    /// `NoSuchBucket` for an unknown snapshot.
    pub fn view<'a>(&'a self, bucket: &'a BucketRef, moment: Moment) -> BoxFuture<'a, Result<At, S3Error>> {
        Box::pin(async move {
            let name = if let Moment::Snapshot(name) = moment { Some(name) } else { None };
            if name.is_some() && self.metadata.level(self.route(bucket).await?.0.group) < FormatLevel::Five {
                return Err(no_such_snapshot(bucket, name));
            }
            let mut has_waited = false;
            loop {
                let (route, answer) = self.ask(bucket, |bucket| ResolveMoment { bucket, moment }).await?;
                match answer {
                    MomentAnswer::Exact(sequence) => return Ok(sequence.into()),
                    MomentAnswer::Snapshot(sequence) => return Ok(At::snapshot(sequence, moment)),
                    MomentAnswer::NoSuchSnapshot => return Err(no_such_snapshot(bucket, name)),
                    MomentAnswer::TooEarly(from, since) => {
                        let created = self.directory_entry(bucket).await?.map(|entry| entry.created);
                        let is_later = |time: &Timestamp| matches!(moment, Moment::Second(second) if second <= time.seconds());
                        return Err(too_early(created.filter(is_later), from, since));
                    }
                    MomentAnswer::NoPast => return Err(self.no_past(bucket).await),
                    MomentAnswer::NotYet => {}
                }
                let is_over = matches!(moment, Moment::Second(second) if second <= self.now().seconds());
                if has_waited || !is_over {
                    let is_mirror = Box::pin(self.bucket_access(bucket)).await?.role() != Role::Primary;
                    return Err(if is_mirror && is_over {
                        not_yet_mirrored()
                    } else {
                        still_to_come(moment)
                    });
                }
                // Nothing happened in the group since then. Any command moves its time on, before which no change can be dated.
                has_waited = true;
                let nothing = Discard { data: Vec::new() };
                self.metadata
                    .propose(route.group, nothing.into(), None)
                    .await
                    .map_err(crate::refusal::s3_error)?;
            }
        })
    }

    /// Asks about a bucket's past.
    pub async fn past<T, Q: TypedQuery<Answer = Option<Result<T, PastError>>>>(
        &self,
        name: &BucketRef,
        query: impl Fn(BucketId) -> Q,
    ) -> Result<T, S3Error> {
        self.past_at(name, None, query).await
    }

    /// The same for a view. A snapshot can't be read once it is dropped.
    async fn past_at<T, Q: TypedQuery<Answer = Option<Result<T, PastError>>>>(
        &self,
        name: &BucketRef,
        at: Option<At>,
        query: impl Fn(BucketId) -> Q,
    ) -> Result<T, S3Error> {
        self.ask(name, query).await?.1.map_err(|error| unreadable(name, at, error))
    }

    /// The error for a bucket that has no past: it is filling, or never kept versions.
    pub async fn no_past(&self, name: &BucketRef) -> S3Error {
        match Box::pin(self.origin(name)).await {
            Ok(Some(record)) if record.is_filling() && record.origin.forked_from().is_some() => {
                fork_filling()
            }
            Ok(Some(record)) if record.is_filling() => bucket_filling(),
            Ok(_) => never_versioned(),
            Err(error) => error,
        }
    }

    /// A version as of a moment, with its tags.
    pub(crate) async fn past_version(
        &self,
        bucket: &BucketRef,
        key: &ObjectKey,
        version: Option<&VersionId>,
        at: At,
    ) -> Result<PastVersion, S3Error> {
        let named = version.filter(|_| !at.is_snapshot);
        let query =
            |bucket| GetPastVersion { bucket, key: key.clone(), version: named.cloned(), at: at.sequence };
        let mut answer = *self.past_at(bucket, Some(at), query).await?;
        if version.zip(answer.found.as_ref()).is_some_and(|(id, found)| found.entry.record.id != *id) {
            (answer.found, answer.manifest, answer.tags) = (None, None, Vec::new());
        }
        Ok(answer)
    }

    /// Finds what a read names, as of a sequence. `check` is first given the bucket and the number of changes of its
    /// configuration, and may refuse.
    pub async fn find_at(
        &self,
        wanted: Wanted<'_>,
        at: At,
        check: impl FnOnce(BucketId, u64) -> Result<(), S3Error>,
    ) -> Result<Found, S3Error> {
        let Wanted { bucket, key, version, detail } = wanted;
        let (route, _) = self.route(bucket).await?;
        let PastVersion { versioning, found: entry, manifest, tags, settings } =
            self.past_version(bucket, key, version.as_ref(), at).await?;
        check(route.bucket, settings)?;
        let removed = entry.as_ref().and_then(|entry| entry.removed);
        if let (Some(removed), Some(entry), Detail::Manifest) = (removed, &entry, detail)
            && entry.entry.record.object().is_some()
        {
            return Err(is_gone(removed));
        }
        let found_entry = entry.map(|entry| entry.entry);
        let answer = VersionAnswer {
            versioning,
            key_exists: found_entry.is_some(),
            found: found_entry,
            manifest,
            tags,
            acl: None,
            settings,
        };
        let mut found = found(route.bucket, answer, Naming::of(version.as_ref()));
        if let Found::Object(object) = &mut found {
            object.is_gone = removed.is_some();
        }
        Ok(found)
    }

    /// A page of a list as of a sequence. It has an entry unless there are no more, and does not end inside of a common prefix
    /// that it does not show, since clients go on behind the last key.
    pub async fn list_at(&self, listed: Listed, listing: Listing<'_>, at: At) -> Result<PastPage, S3Error> {
        let listed = if at.is_snapshot { Listed::Current } else { listed };
        let Listing { bucket, filter, mut after, limit } = listing;
        let mut all = PastPage::default();
        loop {
            let limit = limit - all.entries.len() - all.common_prefixes.len();
            let query = |bucket| ListPast {
                bucket,
                listed,
                filter: filter.clone(),
                after: after.clone(),
                limit,
                at: at.sequence,
            };
            let page = self.past_at(bucket, Some(at), query).await?;
            all.entries.extend(page.entries);
            all.common_prefixes.extend(page.common_prefixes);
            let is_empty = all.entries.is_empty() && all.common_prefixes.is_empty();
            match page.next {
                Some(next) if is_empty || next.is_inside => after = Some(next),
                next => {
                    all.next = next;
                    return Ok(all);
                }
            }
        }
    }

    /// See [`Allowed::pin`](crate::authorize::Allowed::pin).
    pub(crate) async fn pin(
        &self,
        bucket: &BucketRef,
        source: &mut CopySource,
        conditions: &mut ReadConditions,
        at: At,
    ) -> Result<Option<Sequence>, S3Error> {
        let found = self.past_version(bucket, &source.key, source.version.as_ref(), at).await?.found;
        let absent = || S3Error::new(ErrorCode::NoSuchKey).with_extra("Key", source.key.as_str());
        let PastEntry { entry, removed } = found.ok_or_else(absent)?;
        let object = entry.record.object().ok_or_else(absent)?;
        if let Some(removed) = removed {
            return Err(is_gone(removed));
        }
        source.version = Some(entry.record.id.clone());
        if self.metadata.level(self.route(bucket).await?.0.group) >= FormatLevel::Five {
            return Ok(Some(entry.sequence));
        }
        source.at = None;
        if entry.record.id == VersionId::Null && conditions.if_match.is_none() {
            // Another null version may take its place before it is copied.
            conditions.if_match = Some(ETagCondition::Tags(vec![object.etag.clone()]));
        }
        Ok(None)
    }
}

/// A view whose moment is lost during a request is refused as the same request would be afterwards.
fn unreadable(bucket: &BucketName, at: Option<At>, error: PastError) -> S3Error {
    match error {
        _ if at.is_some_and(|at| at.is_named) => no_such_snapshot(bucket, None),
        PastError::NoPast => never_versioned(),
        PastError::Forgotten(from, since) => too_early(None, from, since),
    }
}

/// To S3 tools a snapshot is a bucket. Without a name, it was dropped during the request or the listing.
pub fn no_such_snapshot(bucket: &BucketName, name: Option<SnapshotName>) -> S3Error {
    let message = match name {
        Some(name) => {
            format!("The bucket has no snapshot {name}. `esker snapshot list {bucket}` shows its snapshots.")
        }
        None => "The snapshot has been dropped.".to_owned(),
    };
    S3Error { message: message.into(), ..no_such_bucket(bucket) }
}

/// What can't be read, since the version was removed for good.
fn is_gone(removed: Timestamp) -> S3Error {
    let message = format!("The version was removed for good at {}.", format_iso8601(removed));
    S3Error::message(ErrorCode::InvalidObjectState, message).with_extra("StorageClass", "GLACIER")
}

fn never_versioned() -> S3Error {
    let message = "The bucket has no past that could be read: versioning was never enabled. Its snapshots can be read \
                   and forked; to undo to one, enable versioning first. A mirror has only the moments of its period.";
    S3Error::message(ErrorCode::InvalidRequest, message)
}

fn still_to_come(moment: Moment) -> S3Error {
    let message = match moment {
        Moment::Second(_) | Moment::Snapshot(_) => "The moment is still to come.".to_owned(),
        // It may have been meant as a date, or as seconds since the epoch.
        Moment::Sequence(Sequence(number)) => format!(
            "{number} was read as the number of a change, which is still to come. Write a time like 2026-11-20T12:00:00Z."
        ),
    };
    S3Error::message(ErrorCode::InvalidArgument, message)
}

/// Changes from before the moment may still arrive (changes 20).
fn not_yet_mirrored() -> S3Error {
    let message = "The mirror has not reached that moment yet. `esker mirror status` shows how far it is.";
    S3Error::message(ErrorCode::InvalidArgument, message)
}

/// `created` is given if the moment is before the bucket's creation.
fn too_early(created: Option<Timestamp>, from: Sequence, since: Timestamp) -> S3Error {
    let why = match created {
        Some(created) => {
            format!("The bucket did not exist then: it was created at {}", format_iso8601(created))
        }
        None => {
            "What the bucket held then is not known exactly: it was never recorded, or has been forgotten"
                .to_owned()
        }
    };
    let first = Timestamp((since.seconds() + 1) * 1_000_000);
    let message = format!(
        "{why}. The first moment that can be read is {}, or the change {}.",
        // Without a fraction, so that it can be given as a moment.
        format_iso8601(first).replace(".000", ""),
        from.0
    );
    S3Error::message(ErrorCode::InvalidRequest, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_lost_during_a_request_is_a_missing_bucket_only_if_it_named_a_snapshot() {
        let (bucket, pinned) = (BucketName::parse("photos").unwrap(), Sequence(3));
        for (moment, code) in [
            (Moment::Snapshot(SnapshotName::parse("daily").unwrap()), ErrorCode::NoSuchBucket),
            (Moment::Sequence(pinned), ErrorCode::InvalidRequest),
            (Moment::Second(60), ErrorCode::InvalidRequest),
        ] {
            for error in [PastError::NoPast, PastError::Forgotten(Sequence(9), Timestamp(90_000_000))] {
                let refusal = unreadable(&bucket, Some(At::snapshot(pinned, moment)), error);
                assert_eq!(refusal.code, code, "{moment:?}, {error:?}");
            }
        }
    }
}
