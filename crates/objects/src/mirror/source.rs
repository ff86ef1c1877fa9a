//! Answers a mirror's calls (changes 16, 21).

use super::exchange::{Call, DataKeys, Question, Standing, encode};
use super::{READER_OWNER, settings};
use crate::feed::ReaderCaller;
use crate::handle::Objects;
use crate::refusal::{refused, s3_error};
use crate::route::BucketRef;
use bytes::Bytes;
use esker_index::command::{ChangeMirror, MirrorChange, ReaderChange};
use esker_index::query::{
    CopyForMirror, GetMirror, GetSourceHead, MirrorChanges, PositionError, ReadForMirror, TypedQuery,
};
use esker_index::records::{CopiedItem, MirroredVersion, Position, ReaderRecord};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::Place;
use esker_types::{BucketId, BucketName, FormatLevel, ObjectKey, Sequence};
use futures::future::BoxFuture;
use futures::stream::{BoxStream, TryStreamExt as _};
use std::future::ready;
use std::time::Duration;
use tokio::time::Instant;

/// How long a call waits for a change. It may take a second longer.
const WAIT: Duration = Duration::from_millis(1_400);

/// Who calls.
#[derive(Clone, Copy)]
pub struct Visitor<'a> {
    /// Refuses a bucket that it may not mirror.
    pub may_mirror: &'a (dyn Fn(&BucketName) -> Result<(), S3Error> + Sync),
    /// Whether the answer travels over TLS.
    pub is_secure: bool,
}

/// The answer to a call.
pub enum Served {
    /// A message.
    Message(Bytes),
    /// So many bytes, which are read while they are sent.
    Stream(u64, BoxStream<'static, Result<Bytes, S3Error>>),
}

impl Objects {
    /// Answers a call of a mirror.
    ///
    /// # Errors
    /// `HistoryDiverged` and `ChangesExpired` if the mirror can't continue; `InvalidRequest` for data keys without TLS.
    pub fn serve_mirror<'a>(
        &'a self,
        call: Call,
        visitor: Visitor<'a>,
    ) -> BoxFuture<'a, Result<Served, S3Error>> {
        Box::pin(async move {
            let Call::Of(name, reader, question) = call else {
                return Ok(Served::Message(encode(&self.mirrorable_buckets(visitor).await?)));
            };
            (visitor.may_mirror)(&name)?;
            // That permission is for the name: no bucket's policy has a say in it.
            let name = BucketRef::by_name(&name);
            if !ReaderRecord::is_name(&reader) {
                return Err(S3Error::message(
                    ErrorCode::InvalidArgument,
                    "The name of the mirror's reader is invalid.",
                ));
            }
            let caller = ReaderCaller { id: READER_OWNER.to_owned(), may_change_others: false };
            let change = |change| self.change_reader(&name, &reader, &caller, change);
            Ok(Served::Message(match question {
                Question::Attach | Question::Head => {
                    if question == Question::Attach {
                        change(ReaderChange::AddMirror).await?;
                    }
                    let query = |bucket| GetSourceHead {
                        bucket,
                        reader: reader.clone(),
                        kinds: settings::KINDS.to_vec(),
                    };
                    encode(&self.at_position(&name, query).await?.1)
                }
                Question::Advance(position) => {
                    change(ReaderChange::Advance(position)).await.map(|()| encode(&true))?
                }
                Question::Detach => change(ReaderChange::Remove).await.map(|()| encode(&true))?,
                Question::Copy(at, cursor) => {
                    let query = |bucket| CopyForMirror {
                        bucket,
                        at: Some((reader.clone(), at)),
                        cursor: cursor.clone(),
                    };
                    let (bucket, page) = self.at_position(&name, query).await?;
                    let versions = page.items.iter().filter_map(|item| match item {
                        CopiedItem::Version(key, _, version) => Some((key, version)),
                        _ => None,
                    });
                    let keys = self.data_keys(bucket, versions, visitor)?;
                    encode(&(page, keys))
                }
                Question::Present(cursor) => encode(
                    &self
                        .at_position(&name, |bucket| CopyForMirror {
                            bucket,
                            at: None,
                            cursor: cursor.clone(),
                        })
                        .await?
                        .1,
                ),
                Question::Changes(after) => {
                    let (bucket, page) = self.changes_for_mirror(&name, &reader, after).await?;
                    let added = page
                        .changes
                        .iter()
                        .filter_map(|it| Some((&it.record.version()?.key, it.version.as_ref()?)));
                    let keys = self.data_keys(bucket, added, visitor)?;
                    encode(&(page, keys))
                }
                Question::Extent { key, sequence, manifest, number } => {
                    return self.serve_extent(&name, (&key, sequence), manifest, number).await;
                }
                Question::Standing(promoted_at) => encode(&self.standing(&name, &reader, promoted_at).await?),
            }))
        })
    }

    async fn standing(
        &self,
        name: &BucketRef,
        reader: &str,
        promoted_at: Option<Sequence>,
    ) -> Result<Option<Standing>, S3Error> {
        let (route, (status, _)) =
            match self.ask(name, |bucket| GetMirror { bucket, with_settings: false }).await {
                Err(error) if error.code == ErrorCode::NoSuchBucket => return Ok(None),
                found => found?,
            };
        let notice = promoted_at.filter(|_| self.metadata.level(route.group) >= FormatLevel::Six);
        if let Some(sequence) = notice {
            let change = MirrorChange::MirrorPromoted { reader: reader.to_owned(), sequence };
            let command = ChangeMirror { bucket: route.bucket, change };
            self.metadata.propose(route.group, command.into(), None).await.map_err(s3_error)?;
        }
        let own_reader = status.record.link.map(|link| link.source.reader);
        Ok(Some(Standing { sequence: status.sequence, own_reader, is_notified: notice.is_some() }))
    }

    async fn at_position<T, Q: TypedQuery<Answer = Option<Result<T, PositionError>>>>(
        &self,
        name: &BucketRef,
        query: impl Fn(BucketId) -> Q,
    ) -> Result<(BucketId, T), S3Error> {
        let (route, answer) = self.ask(name, query).await?;
        Ok((route.bucket, answer.map_err(|error| refused(error.into()))?))
    }

    async fn changes_for_mirror(
        &self,
        name: &BucketRef,
        reader: &str,
        after: Position,
    ) -> Result<(BucketId, MirrorChanges), S3Error> {
        let deadline = Instant::now() + WAIT;
        loop {
            let began = Instant::now();
            let query = |bucket| ReadForMirror { bucket, reader: reader.to_owned(), after, waits: true };
            let (bucket, page) = self.at_position(name, query).await?;
            if !page.changes.is_empty() || Instant::now() >= deadline {
                return Ok((bucket, page));
            }
            tokio::time::sleep_until(began + crate::feed::QUERY_INTERVAL).await;
        }
    }

    fn data_keys<'a>(
        &self,
        bucket: BucketId,
        versions: impl Iterator<Item = (&'a ObjectKey, &'a MirroredVersion)>,
        visitor: Visitor<'_>,
    ) -> Result<DataKeys, S3Error> {
        let mut keys = DataKeys::default();
        for (key, version) in versions {
            let Some(envelope) = version.record.envelope().filter(|envelope| envelope.ring_key().is_some())
            else {
                continue;
            };
            if !visitor.is_secure {
                let message = "The keys of encrypted objects travel only over TLS. Give the target an s3+https URL with \
                               `esker target add --replace`.";
                return Err(S3Error::message(ErrorCode::InvalidRequest, message));
            }
            keys.0.push(self.data_key(envelope, Place { bucket, key })?.key);
        }
        Ok(keys)
    }

    async fn mirrorable_buckets(&self, visitor: Visitor<'_>) -> Result<Vec<BucketName>, S3Error> {
        let names = self.metadata.buckets("", None).map_ok(|(name, _)| name);
        names.try_filter(|name| ready((visitor.may_mirror)(name).is_ok())).try_collect().await
    }
}
