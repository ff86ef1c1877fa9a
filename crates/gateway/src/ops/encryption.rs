//! The encryption of a request, and the headers with which replies report it.

use super::OpContext;
use crate::reply::Reply;
use esker_objects::data::DataKey;
use esker_objects::encryption::NewEncryption;
use esker_objects::find_version::FoundObject;
use esker_objects::headers::ascii;
use esker_objects::route::Route;
use esker_s3::S3Error;
use esker_s3::request::{CustomerKey, Encryption};
use esker_seal::{EncryptionMode, Envelope};
use hyper::http::{HeaderName, HeaderValue};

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

/// An object whose key was checked.
pub(super) struct Opened {
    /// The key of its data; none if that is not encrypted.
    pub(super) data: Option<DataKey>,
    pub(super) shown: Shown,
}

impl OpContext<'_> {
    /// The encryption of a new object in the request's bucket.
    pub(super) async fn new_encryption(
        &self,
        route: Route,
        asked: &Encryption,
    ) -> Result<Option<NewEncryption>, S3Error> {
        self.core.new_encryption(route, asked, &self.allowed.bucket()?.encryption).await
    }

    /// What a reply reports of a new object's encryption.
    pub(super) fn shown_new(&self, asked: &Encryption, new: Option<&NewEncryption>) -> Shown {
        let Some(NewEncryption { master, .. }) = new else { return Shown::default() };
        let mut shown = match asked {
            Encryption::Customer(key) => Shown::customer(key),
            _ => self.shown(master.mode, &master.name, master.bucket_key),
        };
        shown.0.extend((!master.context.is_empty()).then(|| (CONTEXT, ascii(&master.context))));
        shown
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

    /// What a reply reports of an envelope that was opened, with `offered` if it needs the client's key.
    pub(super) fn shown_opened(&self, envelope: Option<&Envelope>, offered: Option<&CustomerKey>) -> Shown {
        let of_client = envelope.filter(|envelope| envelope.ring_key().is_none());
        of_client.and(offered).map_or_else(|| self.shown_of(envelope), Shown::customer)
    }

    /// Opens an object with its own key, or with the one that a read offers.
    pub(super) fn open(
        &self,
        object: &FoundObject,
        offered: Option<&CustomerKey>,
    ) -> Result<Opened, S3Error> {
        let data = self.core.object_key(object, offered)?;
        Ok(Opened { data, shown: self.shown_opened(object.record.envelope.as_deref(), offered) })
    }
}
