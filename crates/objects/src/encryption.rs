//! Chooses the encryption of a new object, and opens the data key of an existing one.

use crate::data::DataKey;
use crate::find_version::FoundObject;
use crate::handle::Objects;
use crate::key_ring::{MasterKey, no_key_ring};
use crate::route::Route;
use esker_env::Random;
use esker_index::records;
use esker_s3::bucket_encryption::{BucketEncryption, CustomerKeys, DefaultEncryption};
use esker_s3::request::encryption::missing_key;
use esker_s3::request::{CustomerKey, Encryption};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{EncryptionMode, Envelope, Place, Salt, open_envelope};
use esker_types::{BucketId, FormatLevel, ObjectKey};
use std::sync::Arc;

/// What clients call the key that SSE-KMS uses if they name none.
const DEFAULT_ALIAS: &str = "aws/s3";

/// What a new object is encrypted with.
pub struct NewEncryption {
    /// The key of its data.
    pub(crate) data: DataKey,
    /// The key that seals it.
    pub master: MasterKey,
    random: Arc<dyn Random>,
}

impl NewEncryption {
    /// What the index keeps of an object whose body was encrypted with this salt; an empty one has none.
    pub(crate) fn of_body(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        salt: Option<Salt>,
    ) -> Box<records::Encryption> {
        self.master.seal_body(&*self.random, &self.data, Place { bucket, key }, salt)
    }

    /// What the index keeps of an upload, whose parts have salts of their own.
    pub(crate) fn of_upload(&self, bucket: BucketId, key: &ObjectKey) -> Box<records::Encryption> {
        self.seal(&self.data, Place { bucket, key })
    }

    /// What the index keeps of a copy that shares its source's data. None if either side has a client's key: with a shared data
    /// key, the other side's key would open both.
    pub fn of_shared(&self, source: &DataKey, place: Place<'_>) -> Option<Box<records::Encryption>> {
        (![self.data.mode, source.mode].contains(&EncryptionMode::Customer)).then(|| self.seal(source, place))
    }

    fn seal(&self, data: &DataKey, place: Place<'_>) -> Box<records::Encryption> {
        Box::new(records::Encryption { envelope: self.master.seal(&*self.random, data, place), salt: None })
    }
}

/// Why an envelope can't be opened.
enum Unopened {
    /// The client should have sent its key.
    KeyMissing,
    /// The client sent a key, and it is encrypted with the server's or not at all.
    KeyNeedless,
    /// The client sent another key.
    KeyWrong,
    /// The client can't help it.
    Failed(S3Error),
}

impl Objects {
    /// What a new object is to be encrypted with, if it is: as its request says, or else its bucket.
    ///
    /// # Errors
    /// `AccessDenied` if the bucket takes no objects with keys of clients; `KMS.NotFoundException`; `NotImplemented` without a
    /// key ring, or until an upgrade is finished; `ServiceUnavailable` if this node lacks the key.
    pub async fn new_encryption(
        &self,
        route: Route,
        asked: &Encryption,
        bucket: &BucketEncryption,
    ) -> Result<Option<NewEncryption>, S3Error> {
        if *asked != Encryption::Unsaid {
            self.metadata.needs_level(route.group, FormatLevel::Four)?;
        }
        let master = match (asked, &bucket.default) {
            (Encryption::Customer(_), _) if bucket.customer_keys == CustomerKeys::Blocked => {
                let message = "The bucket blocks SSE-C. PutBucketEncryption with BlockedEncryptionTypes NONE allows it; \
                               the server setting --sse-c allow does so for new buckets.";
                return Err(S3Error::message(ErrorCode::AccessDenied, message));
            }
            (Encryption::Customer(key), _) => MasterKey::new(EncryptionMode::Customer, "", key.cipher_key()),
            (Encryption::Named(named), _) => MasterKey {
                context: named.context.clone(),
                bucket_key: named.bucket_key,
                ..self.named_key(named.id.as_deref()).await?
            },
            (Encryption::Unsaid, Some(DefaultEncryption::Named(id))) => {
                MasterKey { bucket_key: bucket.bucket_key, ..self.named_key(id.as_deref()).await? }
            }
            (Encryption::Managed | Encryption::Unsaid, default) => match self.master_key(None).await? {
                Some(master) => master,
                None if *asked == Encryption::Unsaid && default.is_none() => return Ok(None),
                None => return Err(no_key_ring()),
            },
        };
        let random = Arc::clone(&self.random);
        Ok(Some(NewEncryption { data: DataKey::draw(&*random, master.mode), master, random }))
    }

    /// The encryption of a copy that keeps the key of the ring which seals its source, because no key is active.
    ///
    /// # Errors
    /// `ServiceUnavailable` if this node lacks the key.
    pub fn encryption_like(&self, source: &Envelope) -> Result<NewEncryption, S3Error> {
        let key = MasterKey::new(source.mode, &source.key_name, &self.own_key(&source.key_name)?);
        let master = MasterKey { context: source.context.clone(), bucket_key: source.bucket_key, ..key };
        let random = Arc::clone(&self.random);
        Ok(NewEncryption { data: DataKey::draw(&*random, master.mode), master, random })
    }

    /// The key of the ring that a client names, or the active one, for SSE-KMS.
    ///
    /// # Errors
    /// `NotImplemented`, `KMS.NotFoundException`, `KMS.DisabledException`, `ServiceUnavailable`
    pub async fn named_key(&self, id: Option<&str>) -> Result<MasterKey, S3Error> {
        let name = id.map(key_name).filter(|name| *name != DEFAULT_ALIAS);
        let master = self.master_key(name).await?.ok_or_else(no_key_ring)?;
        Ok(MasterKey { mode: EncryptionMode::Named, ..master })
    }

    /// The data key of an object, opened with the key ring or with the key that a read offers. None if it is not encrypted.
    ///
    /// # Errors
    /// `InvalidRequest` if the client should have sent a key and did not, or the other way round; `AccessDenied` for a wrong
    /// one; `ServiceUnavailable` if this node lacks the object's.
    pub fn object_key(
        &self,
        object: &FoundObject,
        offered: Option<&CustomerKey>,
    ) -> Result<Option<DataKey>, S3Error> {
        // The past keeps no envelope of a removed version, so there is nothing to check a key against.
        let offered = offered.filter(|_| !object.is_gone);
        let open = |bucket| {
            self.open_any(object.record.envelope.as_deref(), Place { bucket, key: &object.key }, offered)
        };
        // The server can't reseal a client's envelope, so one that a fork inherited is sealed for an ancestor (snapshots 16).
        let opened = object
            .ancestors
            .iter()
            .fold(open(object.bucket), |opened, bucket| opened.or_else(|_| open(*bucket)));
        opened.map_err(|unopened| match unopened {
            Unopened::KeyMissing => missing_key(),
            Unopened::KeyNeedless => S3Error::message(
                ErrorCode::InvalidRequest,
                "The encryption parameters are not applicable to this object.",
            ),
            Unopened::KeyWrong => ErrorCode::AccessDenied.into(),
            Unopened::Failed(error) => error,
        })
    }

    /// The data key of an upload, for one more part. None if it is not encrypted.
    ///
    /// # Errors
    /// `InvalidRequest` unless the part brings a key just as its upload did; `ServiceUnavailable` if this node lacks the
    /// upload's.
    pub fn upload_key(
        &self,
        envelope: Option<&Envelope>,
        place: Place<'_>,
        offered: Option<&CustomerKey>,
    ) -> Result<Option<DataKey>, S3Error> {
        self.open_any(envelope, place, offered).map_err(|unopened| {
            let message = match unopened {
                Unopened::KeyMissing => {
                    "The multipart upload initiate requested encryption. Subsequent part requests must include the \
                     appropriate encryption parameters."
                }
                Unopened::KeyNeedless => {
                    "The multipart upload was not created with a customer provided key, so its parts can't have one."
                }
                Unopened::KeyWrong => "The provided encryption parameters did not match the ones used originally.",
                Unopened::Failed(error) => return error,
            };
            S3Error::message(ErrorCode::InvalidRequest, message)
        })
    }

    fn open_any(
        &self,
        envelope: Option<&Envelope>,
        place: Place<'_>,
        offered: Option<&CustomerKey>,
    ) -> Result<Option<DataKey>, Unopened> {
        let Some(envelope) = envelope else {
            return if offered.is_none() { Ok(None) } else { Err(Unopened::KeyNeedless) };
        };
        match (envelope.ring_key(), offered) {
            (None, None) => Err(Unopened::KeyMissing),
            (None, Some(offered)) => {
                let key =
                    open_envelope(envelope, offered.cipher_key(), place).map_err(|_| Unopened::KeyWrong)?;
                Ok(Some(DataKey { key, identity: envelope.identity, mode: envelope.mode }))
            }
            (Some(_), Some(_)) => Err(Unopened::KeyNeedless),
            (Some(_), None) => self.data_key(envelope, place).map(Some).map_err(Unopened::Failed),
        }
    }
}

/// The name in what a client calls a key: itself, an alias, or an ARN. There is only one ring, so region and account don't count,
/// and a bucket's default outlives a change of either. MinIO's ARNs have neither: `arn:aws:kms:NAME`.
pub fn key_name(id: &str) -> &str {
    let id = id.strip_prefix("arn:aws:kms:").map_or(id, |rest| rest.splitn(3, ':').nth(2).unwrap_or(rest));
    id.strip_prefix("key/").or(id.strip_prefix("alias/")).unwrap_or(id)
}
