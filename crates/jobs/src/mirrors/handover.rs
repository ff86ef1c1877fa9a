//! Exchanges the roles of a source and its mirror, so that there are never two writers (changes 25).
//!
//! The source is demoted first, and names the one mirror that may take its place. Either half can be repeated.

use super::api::seconds;
use super::show::describe;
use super::{Mirrors, intake, link_of};
use esker_client::api::mirrors::{KEEP_DEFAULT, Mirror, MirrorState};
use esker_index::clock::is_future;
use esker_index::command::{ChangeMirror, Handover, MirrorChange};
use esker_index::outcome::Refusal;
use esker_index::query::{GetMirror, SourceHead};
use esker_index::records::{MirrorLink, MirrorStage, TargetKind};
use esker_objects::authorize::Sender;
use esker_objects::bucket_access::source_name;
use esker_objects::metadata::ProposeError;
use esker_objects::mirror::exchange::Question;
use esker_objects::refusal::{mirror_filling, refused, s3_error};
use esker_objects::route::{BucketRef, Route};
use esker_objects::targets::target_id;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, MfaDelete};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long one request waits for the mirror to catch up.
const CATCH_UP: Duration = Duration::from_secs(20);
/// Any node may be applying the changes, and clocks give no event.
const POLL: Duration = Duration::from_millis(25);

fn conflict(message: impl Into<String>) -> S3Error {
    S3Error::message(ErrorCode::InvalidBucketState, message.into())
}

impl Mirrors {
    /// Stops the writes to a bucket, which then follows its mirror `of`. The reader tells that from a namesake in a third cluster.
    pub(super) async fn demote(
        &self,
        sender: &Sender<'_>,
        name: &BucketName,
        target: Option<&str>,
        (of, reader): (BucketName, Option<&str>),
    ) -> Result<Mirror, S3Error> {
        let access = self.objects.bucket_access(name).await?;
        let (route, summary) = self.objects.bucket(&access.bound).await?;
        sender.may_demote(&access, summary.lock.is_some())?;
        let status = self.status(route).await?;
        let is_meant = |successor: &str| reader.is_none_or(|reader| reader == successor);
        match &status.record.link {
            Some(link) if link.successor.as_deref().is_some_and(is_meant) && link.source.bucket == of => {
                return self.show(name, false).await;
            }
            Some(link) => {
                return Err(conflict(format!("{name} is itself a mirror of {}.", source_name(&link.source))));
            }
            None => {}
        }
        if summary.mfa_delete == Some(MfaDelete::Enabled) {
            return Err(conflict(format!(
                "{name} has MFA delete, which a handover would bypass. Disable that first."
            )));
        }
        let target = match target {
            Some(target) => self.target(target)?,
            None => self.only_store().await?,
        };
        // This proves that the way back works, before any write is refused.
        let source = self.new_source(name, target, of);
        let (remote, named) = (self.remote(&source).await?, source_name(&source));
        let head = remote.attach().await?;
        let keep_seconds = status.record.keeping.map_or(seconds(KEEP_DEFAULT), |keeping| keeping.seconds);
        let successor = head.own_reader.unwrap_or_default();
        if !is_meant(&successor) {
            let error = conflict(format!(
                "{named} is not the mirror that is being promoted. Pass --source-target with a target that leads to that one."
            ));
            return Err(remote.abandon(error).await);
        }
        // The mirror can't open before its own time has reached this store's, and neither would take writes until then.
        if is_future(self.objects.now(), head.horizon) {
            let error = conflict(format!(
                "Nothing was changed, because {named} is over a minute behind this store's time. If its status shows no lag, \
                 check both clocks. If one here was ahead, wait for twice its error; see docs/clocks.md."
            ));
            return Err(remote.abandon(error).await);
        }
        let change =
            MirrorChange::Demote { source, successor, ancestors: head.state.ancestors, keep_seconds };
        if let Err(error) = self.propose(route, ChangeMirror { bucket: route.bucket, change }).await {
            let error = match error {
                // The bucket may need its reader.
                ProposeError::Unknown => return Err(remote.name_reader(s3_error(ProposeError::Unknown))),
                ProposeError::Refused(Refusal::NoSuchReader) => {
                    conflict(format!("{named} is not a mirror of {name}, or has expired."))
                }
                error => s3_error(error),
            };
            return Err(remote.abandon(error).await);
        }
        tracing::warn!(bucket = %name, source = named, "a bucket has stopped taking writes, and is now a mirror");
        self.hurry(route);
        self.show(name, false).await
    }

    async fn only_store(&self) -> Result<String, S3Error> {
        let mut targets = self.objects.targets(&target_id(self.objects.first_account().id, "")).await?;
        targets
            .retain(|(_, record)| matches!(&record.kind, TargetKind::External(target) if target.is_store()));
        let message = match (targets.pop(), targets.is_empty()) {
            (Some((id, _)), true) => return Ok(id),
            (Some(_), false) => {
                "The source has several stores as targets. Pass --source-target with the one that leads to the mirror."
            }
            (None, _) => {
                "The source has no target that leads to the mirror, which it must follow afterwards. Add one there with `esker target add`."
            }
        };
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    }

    /// Opens a mirror for writes. The reply has the position at which it did, and the source's settings.
    pub(super) async fn promote(
        &self,
        name: &BucketName,
        force: bool,
        with_settings: bool,
    ) -> Result<Mirror, S3Error> {
        let (route, (status, stored)) = self
            .objects
            .ask(&BucketRef::by_name(name), |bucket| GetMirror { bucket, with_settings: true })
            .await?;
        let link = match &status.record.link {
            Some(link) if link.stage == MirrorStage::Open => link,
            Some(_) => return Err(mirror_filling()),
            None if !status.record.has_mirrored() => return Err(refused(Refusal::NotAMirror)),
            None => return self.show(name, true).await,
        };
        let (handover, stored) = if force { (None, stored) } else { self.catch_up(route, link).await? };
        let settings = match with_settings {
            true => self.objects.applicable_settings(route, &link.source.bucket, stored.clone()).await?,
            false => Vec::new(),
        };
        if force {
            self.change(route, MirrorChange::Pause(true)).await?;
        }
        // Afterwards its staged data could not be told from the uploads of clients.
        intake::filler(&self.objects, name, route).abort_uploads().await?;
        let before = self.status(route).await?;
        let deadline = Instant::now() + CATCH_UP;
        let change = match force && self.objects.metadata.level(route.group) >= FormatLevel::Six {
            true => MirrorChange::Force { settings, must_notify: true },
            false => MirrorChange::Promote { handover, settings },
        };
        loop {
            match self.propose(route, ChangeMirror { bucket: route.bucket, change: change.clone() }).await {
                Ok(_) => break,
                Err(ProposeError::Refused(Refusal::TooEarly)) if Instant::now() < deadline => {
                    sleep(10 * POLL).await;
                }
                Err(ProposeError::Refused(Refusal::TooEarly)) => {
                    return Err(conflict(
                        "This cluster's time is behind the source's. Check both clocks, and repeat the command in a minute.",
                    ));
                }
                Err(error) => return Err(s3_error(error)),
            }
        }
        tracing::warn!(bucket = %name, force, sequence = before.sequence.0, "a mirror was promoted, and takes writes");
        // One that was not following may be a restored copy, whose original still needs the reader.
        if !force || !(link.is_paused || link.error.is_some()) {
            self.detach(link).await;
        }
        Ok(Mirror {
            state: MirrorState::Promoted,
            error: None,
            ..describe(&before, &stored, self.objects.now())
        })
    }

    /// Waits until the mirror has the last change of a source that has handed over to it.
    async fn catch_up(
        &self,
        route: Route,
        link: &MirrorLink,
    ) -> Result<(Option<Handover>, esker_index::records::InitialSettings), S3Error> {
        let head: Box<SourceHead> = self.remote(&link.source).await?.ask(Question::Head).await?;
        if !head.has_handed_over {
            return Err(conflict(format!(
                "{} has not handed its writes over to this mirror. Pass --source-profile, or --force if it is gone. If a promotion \
                 in the other direction was interrupted, repeat that one.",
                source_name(&link.source)
            )));
        }
        if link.is_paused {
            self.change(route, MirrorChange::Pause(false)).await?;
        }
        self.hurry(route);
        let (position, deadline) = (head.state.position, Instant::now() + CATCH_UP);
        loop {
            let status = self.status(route).await?;
            if status.sequence >= position.sequence {
                return Ok((Some(Handover { position, horizon: head.horizon }), head.settings));
            }
            if Instant::now() >= deadline {
                let (behind, error) =
                    (position.sequence.0 - status.sequence.0, link_of(&status)?.error.clone());
                let message =
                    format!("The mirror still lacks {behind} changes. {}", error.unwrap_or_default());
                return Err(S3Error::message(ErrorCode::OperationAborted, message.trim_end().to_owned()));
            }
            sleep(POLL).await;
        }
    }
}
