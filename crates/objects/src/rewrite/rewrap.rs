//! Rotation: sealing data keys with the active key. No data is read or written.

use crate::handle::Objects;
use crate::key_ring::{MasterKey, is_locked_key};
use crate::route::Route;
use crate::walk::{List, Position, Walk};
use esker_index::command::{EnvelopeHolder, NewEnvelope, Rewrap, StepEnd, Target};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{EncryptionMode, Envelope, Place};
use esker_types::{GroupId, ObjectKey};

type Held = (ObjectKey, EnvelopeHolder, Envelope);

impl Objects {
    /// The key that a rewrap moves envelopes to.
    ///
    /// # Errors
    /// If there is no active key, or `from` is that key or unknown to this node.
    pub async fn rewrap_target(&self, from: Option<&str>) -> Result<MasterKey, S3Error> {
        let active = self.active_key().await?;
        let refusal = match from {
            Some(from) if from == active.name => {
                format!("{from} is the active key: activate another one first")
            }
            Some(from) if self.settings.key_ring.as_ref().is_none_or(|ring| !ring.has(from)) => {
                // The name may be key material, and messages are logged.
                "the key ring of this node has no key of that name".to_owned()
            }
            _ => return Ok(active),
        };
        Err(S3Error::message(ErrorCode::InvalidRequest, refusal))
    }

    /// Plans one page of a rewrap of all buckets: the command and its group, unless there is nothing to change. Clients chose
    /// the keys of SSE-KMS, so those envelopes move only if `from` names their key.
    pub async fn plan_rewrap(
        &self,
        from: Option<&str>,
        after: Option<Position>,
    ) -> Result<(Option<(GroupId, Rewrap)>, StepEnd), S3Error> {
        let active = self.rewrap_target(from).await?;
        // Uploads come first, so that one that completes meanwhile is met as a version.
        let position = match after {
            None => self.bucket_after(None, List::Uploads).await?,
            given => given,
        };
        let (mut command, mut failures) = (None, Vec::new());
        let Some(position) = position else { return Ok((None, StepEnd { next: None, failures })) };
        let next = match self.envelopes(&position).await {
            Ok((route, mut held, next)) => {
                held.retain(|(_, _, envelope)| match from {
                    Some(from) => envelope.ring_key() == Some(from),
                    None => envelope.mode == EncryptionMode::Managed && envelope.key_name != active.name,
                });
                let mut envelopes = Vec::new();
                for held in &held {
                    match self.rewrapped(&active, route, held) {
                        Ok(envelope) => envelopes.push(envelope),
                        Err(error) if is_locked_key(&error) => return Err(error),
                        Err(error) => failures
                            .push((format!("{}/{}", position.bucket, held.0), error.message.into_owned())),
                    }
                }
                command = (!envelopes.is_empty()).then_some((route.group, Rewrap { envelopes }));
                next
            }
            Err(error) if error.code == ErrorCode::NoSuchBucket => None,
            Err(error) => return Err(error),
        };
        let next = match (next, position.list) {
            (Some(next), _) => Some(next),
            (None, List::Uploads) => Some(Position::start(&position.bucket, List::Versions)),
            (None, _) => self.bucket_after(Some(position.bucket), List::Uploads).await?,
        };
        Ok((command, StepEnd { next: next.as_ref().map(Position::to_text), failures }))
    }

    async fn envelopes(&self, position: &Position) -> Result<(Route, Vec<Held>, Option<Position>), S3Error> {
        let route = self.fresh_route(&position.bucket_name()?).await?;
        let walk = Walk { route, prefix: "", limit: Rewrap::ENVELOPES_MAX };
        if position.list == List::Uploads {
            let (uploads, next) = walk.uploads(self, position).await?;
            let held = uploads.into_iter().filter_map(|entry| {
                Some((
                    entry.key,
                    EnvelopeHolder::Upload(entry.upload),
                    entry.record.attachments.encryption?.envelope,
                ))
            });
            return Ok((route, held.collect(), next));
        }
        let (versions, next) = walk.stored_versions(self, position).await?;
        let held = versions.into_iter().filter_map(|entry| {
            Some((entry.key, EnvelopeHolder::Version(entry.sequence), entry.record.envelope()?.clone()))
        });
        Ok((route, held.collect(), next))
    }

    fn rewrapped(
        &self,
        active: &MasterKey,
        route: Route,
        (key, holder, old): &Held,
    ) -> Result<NewEnvelope, S3Error> {
        let place = Place { bucket: route.bucket, key };
        let master = MasterKey {
            mode: old.mode,
            context: old.context.clone(),
            bucket_key: old.bucket_key,
            ..active.clone()
        };
        Ok(NewEnvelope {
            target: Target { bucket: route.bucket, key: key.clone() },
            holder: *holder,
            replaces: old.salt,
            envelope: master.seal(&*self.random, &self.data_key(old, place)?, place),
        })
    }
}
