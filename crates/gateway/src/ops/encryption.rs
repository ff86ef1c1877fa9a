//! Which encryption a request gets, whether the key that it brings is right, and the headers with which replies report it.

use super::OpContext;
use crate::bucket_route::Route;
use crate::data::DataKey;
use crate::find_version::FoundObject;
use crate::keys::{MasterKey, no_key_ring};
use crate::reply::{Reply, ascii};
use esker_env::Random;
use esker_index::records;
use esker_s3::bucket_encryption::{CustomerKeys, DefaultEncryption};
use esker_s3::request::encryption::missing_key;
use esker_s3::request::{CustomerKey, Encryption};
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{EncryptionMode, Envelope, Place, Salt, open_envelope};
use esker_types::{BucketId, ETag, FormatLevel, ObjectKey};
use hyper::http::{HeaderName, HeaderValue};
use std::sync::Arc;

/// What clients call the key that SSE-KMS uses if they name none.
const DEFAULT_ALIAS: &str = "aws/s3";

const CONTEXT: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-context");
const MODE: HeaderName = HeaderName::from_static("x-amz-server-side-encryption");
const KEY_ID: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-aws-kms-key-id");
const BUCKET_KEY: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-bucket-key-enabled");
const CUSTOMER_ALGORITHM: HeaderName =
    HeaderName::from_static("x-amz-server-side-encryption-customer-algorithm");
const CUSTOMER_KEY_MD5: HeaderName = HeaderName::from_static("x-amz-server-side-encryption-customer-key-md5");

/// What a reply tells of an object's encryption; nothing if there is none.
#[derive(Clone, Debug, Default)]
pub(super) struct Shown(Vec<(HeaderName, HeaderValue)>);

impl Shown {
    fn customer(key: &CustomerKey) -> Shown {
        let algorithm = HeaderValue::from_static(CustomerKey::ALGORITHM);
        Shown(vec![(CUSTOMER_ALGORITHM, algorithm), (CUSTOMER_KEY_MD5, ascii(&key.md5()))])
    }

    /// The reply with the headers that tell it.
    pub(super) fn on(self, mut reply: Reply) -> Reply {
        reply.headers_mut().extend(self.0);
        reply
    }
}

/// What a new object is encrypted with.
pub(super) struct NewEncryption {
    /// The key of its data.
    pub(super) data: DataKey,
    master: MasterKey,
    random: Arc<dyn Random>,
    pub(super) shown: Shown,
}

impl NewEncryption {
    /// What the index keeps of an object whose body was encrypted with this salt; an empty one has none.
    pub(super) fn of_body(
        &self,
        bucket: BucketId,
        key: &ObjectKey,
        salt: Option<Salt>,
    ) -> Box<records::Encryption> {
        self.master.seal_body(&*self.random, &self.data, Place { bucket, key }, salt)
    }

    /// What the index keeps of an upload, whose parts have salts of their own.
    pub(super) fn of_upload(&self, bucket: BucketId, key: &ObjectKey) -> Box<records::Encryption> {
        self.seal(&self.data, Place { bucket, key })
    }

    /// What the index keeps of a copy that shares its source's data. None if either side has a client's key: with a shared data
    /// key, the other side's key would open both.
    pub(super) fn of_shared(&self, source: &DataKey, place: Place<'_>) -> Option<Box<records::Encryption>> {
        (![self.data.mode, source.mode].contains(&EncryptionMode::Customer)).then(|| self.seal(source, place))
    }

    fn seal(&self, data: &DataKey, place: Place<'_>) -> Box<records::Encryption> {
        Box::new(records::Encryption { envelope: self.master.seal(&*self.random, data, place), salt: None })
    }
}

/// An object whose key was checked.
#[derive(Default)]
pub(super) struct Opened {
    /// The key of its data; none if that is not encrypted.
    pub(super) data: Option<DataKey>,
    pub(super) shown: Shown,
}

impl Opened {
    /// The entity tag of more of this data, whose MD5 is known.
    pub(super) fn etag(&self, cx: OpContext<'_>, of_bytes: ETag) -> ETag {
        match &self.data {
            Some(data) => data.etag(&*cx.core.random, of_bytes),
            None => of_bytes,
        }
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

impl OpContext<'_> {
    /// What a new object is to be encrypted with, if it is: as its request says, or else its bucket.
    ///
    /// # Errors
    /// `AccessDenied` if the bucket takes no objects with keys of clients; `KMS.NotFoundException`; `NotImplemented` without a
    /// key ring, or until an upgrade is finished; `ServiceUnavailable` if this node lacks the key.
    pub(super) async fn new_encryption(
        &self,
        route: Route,
        asked: &Encryption,
    ) -> Result<Option<NewEncryption>, S3Error> {
        if *asked != Encryption::Unsaid {
            self.core.metadata.needs_level(route.group, FormatLevel::Four)?;
        }
        let bucket = &self.allowed.bucket()?.encryption;
        let master = match (asked, &bucket.default) {
            (Encryption::Customer(_), _) if bucket.customer_keys == CustomerKeys::Blocked => {
                let message = "The bucket blocks SSE-C. PutBucketEncryption with BlockedEncryptionTypes NONE allows it.";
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
            (Encryption::Managed | Encryption::Unsaid, default) => match self.core.master_key(None).await? {
                Some(master) => master,
                None if *asked == Encryption::Unsaid && default.is_none() => return Ok(None),
                None => return Err(no_key_ring()),
            },
        };
        let mut shown = match asked {
            Encryption::Customer(key) => Shown::customer(key),
            _ => self.shown(master.mode, &master.name, master.bucket_key),
        };
        shown.0.extend((!master.context.is_empty()).then(|| (CONTEXT, ascii(&master.context))));
        let random = Arc::clone(&self.core.random);
        Ok(Some(NewEncryption { data: DataKey::draw(&*random, master.mode), master, random, shown }))
    }

    /// The key of the ring that a client names, or the active one, for SSE-KMS.
    ///
    /// # Errors
    /// `NotImplemented`, `KMS.NotFoundException`, `KMS.DisabledException`, `ServiceUnavailable`
    pub(super) async fn named_key(&self, id: Option<&str>) -> Result<MasterKey, S3Error> {
        let name = id.map(key_name).filter(|name| *name != DEFAULT_ALIAS);
        let master = self.core.master_key(name).await?.ok_or_else(no_key_ring)?;
        Ok(MasterKey { mode: EncryptionMode::Named, ..master })
    }

    /// What a reply reports of an envelope without opening it. That is nothing for a client's key.
    pub(super) fn shown_of(&self, envelope: Option<&Envelope>) -> Shown {
        let of_ring = envelope.filter(|envelope| envelope.ring_key().is_some());
        of_ring
            .map(|envelope| self.shown(envelope.mode, &envelope.key_name, envelope.bucket_key))
            .unwrap_or_default()
    }

    fn shown(&self, mode: EncryptionMode, key_name: &str, bucket_key: bool) -> Shown {
        if mode == EncryptionMode::Managed {
            return Shown(vec![(MODE, HeaderValue::from_static("AES256"))]);
        }
        let (region, account) = (&self.core.settings.region, self.core.first_account().id);
        let arn = ascii(&format!("arn:aws:kms:{region}:{account}:key/{key_name}"));
        let mut shown = vec![(MODE, HeaderValue::from_static("aws:kms")), (KEY_ID, arn)];
        shown.extend(bucket_key.then(|| (BUCKET_KEY, HeaderValue::from_static("true"))));
        Shown(shown)
    }

    /// Opens an object with its own key, or with the one that a read offers.
    ///
    /// # Errors
    /// `InvalidRequest` if the client should have sent a key and did not, or the other way round; `AccessDenied` for a wrong
    /// one; `ServiceUnavailable` if this node lacks the object's.
    pub(super) fn open(
        &self,
        object: &FoundObject,
        offered: Option<&CustomerKey>,
    ) -> Result<Opened, S3Error> {
        // The past keeps no envelope of a removed version, so there is nothing to check a key against.
        let offered = offered.filter(|_| !object.is_gone);
        let place = Place { bucket: object.bucket, key: &object.key };
        self.open_any(object.record.envelope.as_deref(), place, offered).map_err(|unopened| match unopened {
            Unopened::KeyMissing => missing_key(),
            Unopened::KeyNeedless => S3Error::message(
                ErrorCode::InvalidRequest,
                "The encryption parameters are not applicable to this object.",
            ),
            Unopened::KeyWrong => ErrorCode::AccessDenied.into(),
            Unopened::Failed(error) => error,
        })
    }

    /// Opens an upload for one more part.
    ///
    /// # Errors
    /// `InvalidRequest` unless the part brings a key just as its upload did; `ServiceUnavailable` if this node lacks the
    /// upload's.
    pub(super) fn open_upload(
        &self,
        envelope: Option<&Envelope>,
        place: Place<'_>,
        offered: Option<&CustomerKey>,
    ) -> Result<Opened, S3Error> {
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
    ) -> Result<Opened, Unopened> {
        let Some(envelope) = envelope else {
            return if offered.is_none() { Ok(Opened::default()) } else { Err(Unopened::KeyNeedless) };
        };
        let (data, shown) = match (envelope.ring_key(), offered) {
            (None, None) => return Err(Unopened::KeyMissing),
            (None, Some(offered)) => {
                let key =
                    open_envelope(envelope, offered.cipher_key(), place).map_err(|_| Unopened::KeyWrong)?;
                (DataKey { key, identity: envelope.identity, mode: envelope.mode }, Shown::customer(offered))
            }
            (Some(_), Some(_)) => return Err(Unopened::KeyNeedless),
            (Some(_), None) => (
                self.core.data_key(envelope, place).map_err(Unopened::Failed)?,
                self.shown_of(Some(envelope)),
            ),
        };
        Ok(Opened { data: Some(data), shown })
    }
}

/// The name in what a client calls a key: itself, an alias, or an ARN. There is only one ring, so region and account don't count,
/// and a bucket's default outlives a change of either.
fn key_name(id: &str) -> &str {
    let id = id.strip_prefix("arn:aws:kms:").and_then(|rest| rest.splitn(3, ':').nth(2)).unwrap_or(id);
    id.strip_prefix("key/").or(id.strip_prefix("alias/")).unwrap_or(id)
}
