//! Warns about two primaries after a forced promotion, and about a source's Deny statements (changes 24, 25).
//!
//! The commit that promotes also raises the warning, so a source that never answers can't keep it from appearing. Checks of the
//! source only add to it, or end it.

use super::Mirrors;
use super::show::source_settings;
use crate::job::shorten;
use esker_client::api::mirrors::{Dismissed, MirrorWarning, deny_statements};
use esker_index::command::MirrorChange;
use esker_index::query::{GetFeed, GetMirror, MirrorStatus};
use esker_index::records::{FormerSource, InitialSettings, MirrorLink, SourceCheck};
use esker_objects::bucket_access::source_name;
use esker_objects::route::Route;
use esker_s3::printable::printable;
use esker_s3::{ErrorCode, S3Error};
use esker_types::FormatLevel;

/// A bucket's warnings in words.
pub(crate) fn warnings(status: &MirrorStatus) -> Vec<MirrorWarning> {
    let (bucket, standing) = (&status.name, &status.record.warnings);
    let former_source = standing.former_source.as_ref().map(|former| {
        let (source, at) = (source_name(&former.source), former.sequence.0);
        // Counts are lower bounds, and 0 proves nothing: a restored source uses sequences again.
        let found = match former.check.later_changes {
            None | Some(0) => "may still take writes".to_owned(),
            Some(later) => format!("has {} that {bucket} lacks", changes(later)),
        };
        let error = former.check.error.as_ref().map(|error| format!(" (the last check failed: {error})"));
        format!(
            "{bucket} was promoted by force at change {at}, and its former source {source} {found}{}. Keep clients away from \
             that bucket, and copy what you need from it",
            error.unwrap_or_default()
        )
    });
    let promoted_mirror = standing.promoted_mirror.as_ref().map(|(reader, at)| {
        let later = status.sequence.0.saturating_sub(at.0);
        let lacking = (later > 0).then(|| format!("; it lacks {} of this bucket", changes(later)));
        format!(
            "a mirror of {bucket} (reader {reader}) was promoted by force at change {}, and takes writes of its own{}. \
             Send all clients to one of the two",
            at.0,
            lacking.unwrap_or_default()
        )
    });
    let denies = standing.has_new_denies.then(|| {
        format!(
            "the source of {bucket} has Deny statements that do not apply here; esker mirror status {bucket} names them. Add \
             those that you need to this bucket's policy"
        )
    });
    let warning = |(kind, text): (&str, Option<String>)| {
        let message = format!("{}, then run esker mirror dismiss {bucket}", text?);
        Some(MirrorWarning { bucket: bucket.to_string(), kind: kind.to_owned(), message })
    };
    let all =
        [("former-source", former_source), ("promoted-mirror", promoted_mirror), ("source-denies", denies)];
    all.into_iter().filter_map(warning).collect()
}

fn changes(count: u64) -> String {
    format!("at least {count} {}", if count == 1 { "change" } else { "changes" })
}

impl Mirrors {
    /// Asks a former source once, and records the result. One that does not answer is a result, too.
    pub(super) async fn check_former_source(
        &self,
        route: Route,
        former: &FormerSource,
    ) -> Result<(), S3Error> {
        let check = self.ask_former_source(route, former).await.unwrap_or_else(|error| {
            let mut reason = printable(&error.message).into_owned();
            shorten(&mut reason, MirrorLink::ERROR_BYTES_MAX);
            Some(SourceCheck { error: Some(reason), ..former.check })
        });
        let has_diverged = |check: &SourceCheck| check.later_changes > Some(0);
        let source = source_name(&former.source);
        self.change(route, MirrorChange::Checked { heartbeat: former.heartbeat, check: check.clone() })
            .await?;
        match check {
            None => {
                tracing::info!(source, "the former source of a promoted mirror is deleted, or follows it");
            }
            Some(check) if has_diverged(&check) && !has_diverged(&former.check) => {
                tracing::warn!(
                    source,
                    "the former source of a promoted mirror has later changes; see esker mirror status"
                );
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// None if the former source is deleted, or has become a mirror of this bucket.
    async fn ask_former_source(
        &self,
        route: Route,
        former: &FormerSource,
    ) -> Result<Option<SourceCheck>, S3Error> {
        let notice = former.check.must_notify.then_some(former.sequence);
        let Some(standing) = self.remote(&former.source).await?.standing(notice).await? else {
            // A site that returns without the bucket may still get its disks or its backup back.
            let was_just_seen = former.check.later_changes.is_some() && former.check.error.is_none();
            return if was_just_seen { Ok(None) } else { Err(ErrorCode::NoSuchBucket.into()) };
        };
        if let Some(reader) = standing.own_reader {
            let feed = self.objects.metadata.ask(route.group, GetFeed { bucket: route.bucket }).await?;
            let reader =
                feed.iter().flatten().flat_map(|feed| &feed.readers).find(|known| known.name == reader);
            // A demoted source may have changes that never arrived here. Then its reader can't get past the promotion.
            if reader.is_some_and(|it| {
                standing.sequence <= former.sequence || it.record.position.sequence > former.sequence
            }) {
                return Ok(None);
            }
        }
        Ok(Some(SourceCheck {
            must_notify: former.check.must_notify && !standing.is_notified,
            later_changes: Some(standing.sequence.0.saturating_sub(former.sequence.0)),
            error: None,
        }))
    }

    /// Warns if the source's settings have Deny statements that the stored ones lack. Call it before they replace those.
    pub(super) async fn announce_denies(
        &self,
        route: Route,
        settings: &InitialSettings,
    ) -> Result<(), S3Error> {
        let stored =
            self.objects.metadata.ask(route.group, GetMirror { bucket: route.bucket, with_settings: true });
        let (status, stored) = stored.await?.ok_or(ErrorCode::NoSuchBucket)?;
        let [known, mut new] = [&stored, settings].map(|it| deny_statements(&source_settings(&status, it)));
        new.retain(|(_, statement)| known.iter().all(|(_, known)| known != statement));
        if new.is_empty() {
            return Ok(());
        }
        let statements: Vec<_> = new.into_iter().map(|(name, _)| name).collect();
        tracing::warn!(bucket = %status.name, ?statements, "a mirror's source has new Deny statements, which do not apply here");
        if self.objects.metadata.level(route.group) >= FormatLevel::Six {
            self.change(route, MirrorChange::NewDenies).await?;
        }
        Ok(())
    }

    pub(super) async fn dismiss(&self, route: Route) -> Result<Dismissed, S3Error> {
        let dismissed = warnings(&self.status(route).await?);
        if !dismissed.is_empty() {
            self.change(route, MirrorChange::Dismiss).await?;
        }
        Ok(Dismissed { dismissed })
    }
}
