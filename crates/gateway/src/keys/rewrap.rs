//! Rotation: sealing data keys with the active key. No data is read or written.

use super::actions::{active_key, refused};
use super::walk::{List, Page, Position};
use crate::core::Core;
use esker_client::api::KeyStep;
use esker_index::command::{EnvelopeHolder, NewEnvelope, Rewrap, Target};
use esker_objects::key_ring::MasterKey;
use esker_objects::refusal::s3_error;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{EncryptionMode, Envelope, Place};
use esker_types::ObjectKey;

/// Rewraps one page. Clients chose the keys of SSE-KMS, so those envelopes move only if `from` names their key.
pub(super) async fn step(
    core: &Core,
    from: Option<&str>,
    after: Option<Position>,
) -> Result<KeyStep, S3Error> {
    let active = active_key(core).await?;
    from.map_or(Ok(()), |from| check_source(core, from, &active))?;
    let position = match after {
        None => Position::bucket_after(core, None).await?,
        given => given,
    };
    let Some(position) = position else { return Ok(KeyStep::default()) };
    let (step, next) = match envelopes(core, &position).await {
        Ok(mut page) => {
            page.entries.retain(|(_, _, envelope)| match from {
                Some(from) => envelope.ring_key() == Some(from),
                None => envelope.mode == EncryptionMode::Managed && envelope.key_name != active.name,
            });
            (rewrap(core, &active, &position.bucket, &page).await?, page.next)
        }
        Err(error) if error.code == ErrorCode::NoSuchBucket => (KeyStep::default(), None),
        Err(error) => return Err(error),
    };
    let next = match (next, position.list) {
        (Some(next), _) => Some(next),
        (None, List::Uploads) => Some(Position::start(&position.bucket, List::Versions)),
        (None, List::Versions) => Position::bucket_after(core, Some(position.bucket)).await?,
    };
    Ok(KeyStep { next: next.as_ref().map(Position::to_text), ..step })
}

fn check_source(core: &Core, from: &str, active: &MasterKey) -> Result<(), S3Error> {
    if from == active.name {
        return Err(refused(format!("{from} is the active key: activate another one first")));
    }
    let key = core.settings.key_ring.as_ref().and_then(|ring| ring.get(from));
    key.map(drop).ok_or_else(|| refused(format!("the key ring of this node has no key {from}")))
}

type Envelopes = Page<(ObjectKey, EnvelopeHolder, Envelope)>;

async fn envelopes(core: &Core, position: &Position) -> Result<Envelopes, S3Error> {
    match position.list {
        List::Uploads => {
            let Page { route, entries, next } = position.uploads(core).await?;
            let entries = entries.into_iter().filter_map(|entry| {
                Some((
                    entry.key,
                    EnvelopeHolder::Upload(entry.upload),
                    entry.record.attachments.encryption?.envelope,
                ))
            });
            Ok(Page { route, entries: entries.collect(), next })
        }
        List::Versions => {
            let Page { route, entries, next } = position.versions(core).await?;
            let entries = entries.into_iter().filter_map(|entry| {
                Some((entry.key, EnvelopeHolder::Version(entry.sequence), entry.record.envelope()?.clone()))
            });
            Ok(Page { route, entries: entries.collect(), next })
        }
    }
}

async fn rewrap(core: &Core, active: &MasterKey, bucket: &str, page: &Envelopes) -> Result<KeyStep, S3Error> {
    let (mut envelopes, mut failed) = (Vec::new(), Vec::new());
    for (key, holder, old) in &page.entries {
        let place = Place { bucket: page.route.bucket, key };
        let master = MasterKey {
            mode: old.mode,
            context: old.context.clone(),
            bucket_key: old.bucket_key,
            ..active.clone()
        };
        match core.data_key(old, place) {
            Ok(data) => envelopes.push(NewEnvelope {
                target: Target { bucket: place.bucket, key: key.clone() },
                holder: *holder,
                replaces: old.salt,
                envelope: master.seal(&*core.random, &data, place),
            }),
            Err(error) => failed.push(format!("{bucket}/{key}: {}", error.message)),
        }
    }
    let changed = envelopes.len() as u64;
    if changed > 0 {
        core.metadata.propose(page.route.group, Rewrap { envelopes }.into(), None).await.map_err(s3_error)?;
    }
    Ok(KeyStep { changed, failed, next: None })
}
