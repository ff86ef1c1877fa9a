//! The headers about encryption of stored data.
//!
//! Source: S3 user guide, "Protecting data with server-side encryption".

use crate::error::{ErrorCode, S3Error};
use crate::md5::Md5;
use crate::request::headers::{has_header, header_text};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use esker_seal::{CipherKey, Envelope};
use http::HeaderMap;

const MODE: &str = "x-amz-server-side-encryption";
const KEY_ID: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const CONTEXT: &str = "x-amz-server-side-encryption-context";
const BUCKET_KEY: &str = "x-amz-server-side-encryption-bucket-key-enabled";

/// How a client wants a new object to be encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Encryption {
    /// It does not say, so the bucket's default decides.
    Unsaid,
    /// With the server's key: SSE-S3.
    Managed,
    /// With a key that has a name: SSE-KMS.
    Named(NamedKey),
    /// With a key that the client brings: SSE-C.
    Customer(CustomerKey),
}

/// A key that the server has, as a client names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedKey {
    /// Its name, alias or ARN; none for the default one.
    pub id: Option<String>,
    /// What the object is bound to: Base64 of a JSON object, or nothing.
    pub context: String,
    /// Whether a bucket key was asked for.
    pub bucket_key: bool,
}

/// A key that the client brings, and does not want to be kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CustomerKey(CipherKey);

impl CustomerKey {
    /// The only algorithm that there is.
    pub const ALGORITHM: &str = "AES256";

    /// The key itself.
    pub fn cipher_key(&self) -> &CipherKey {
        &self.0
    }

    /// The Base64 of its MD5, by which replies tell which key was used.
    pub fn md5(&self) -> String {
        STANDARD.encode(Md5::of(self.0.expose()))
    }
}

/// The names of the three headers that bring a key.
struct Names {
    algorithm: &'static str,
    key: &'static str,
    md5: &'static str,
}

const OBJECT: Names = Names {
    algorithm: "x-amz-server-side-encryption-customer-algorithm",
    key: "x-amz-server-side-encryption-customer-key",
    md5: "x-amz-server-side-encryption-customer-key-md5",
};
const SOURCE: Names = Names {
    algorithm: "x-amz-copy-source-server-side-encryption-customer-algorithm",
    key: "x-amz-copy-source-server-side-encryption-customer-key",
    md5: "x-amz-copy-source-server-side-encryption-customer-key-md5",
};

/// Whether a request brings a key, which must not travel in clear.
pub fn brings_key(headers: &HeaderMap) -> bool {
    [&OBJECT, &SOURCE].iter().any(|names| has_header(headers, names.key))
}

impl Encryption {
    /// What a request that creates an object says.
    pub(super) fn parse(headers: &HeaderMap) -> Result<Encryption, S3Error> {
        let text = |name| header_text(headers, name).filter(|text| !text.is_empty());
        let mode = text(MODE);
        let (id, context) = (text(KEY_ID), text(CONTEXT));
        match (mode.as_deref(), part_key(headers)?) {
            (Some(mode), Some(_)) => {
                let message = "Server Side Encryption with Customer provided key is incompatible with the encryption \
                               method specified";
                Err(S3Error::invalid_argument(MODE, mode, message))
            }
            (Some("aws:kms"), None) => {
                let bucket_key = text(BUCKET_KEY).is_some_and(|asked| asked.eq_ignore_ascii_case("true"));
                let context = context.unwrap_or_default();
                check_context(&context)?;
                Ok(Encryption::Named(NamedKey { id, context, bucket_key }))
            }
            (None | Some("AES256"), _) if id.is_some() || context.is_some() => {
                let message = "Server Side Encryption with AWS KMS managed key requires HTTP header \
                               x-amz-server-side-encryption : aws:kms";
                Err(S3Error::invalid_argument(MODE, mode.unwrap_or_default(), message))
            }
            (Some("AES256"), None) => Ok(Encryption::Managed),
            (Some(other @ ("aws:kms:dsse" | "aws:fsx" | "aws:backup")), None) => {
                let message = format!("{MODE}: {other} is not implemented. Use AES256 or aws:kms.");
                Err(S3Error::message(ErrorCode::NotImplemented, message).with_extra("Header", MODE))
            }
            (Some(other), None) => {
                let message = "The encryption method specified is not supported. Use AES256 or aws:kms.";
                Err(S3Error::invalid_argument(MODE, other, message))
            }
            (None, Some(key)) => Ok(Encryption::Customer(key)),
            (None, None) => Ok(Encryption::Unsaid),
        }
    }
}

/// A context is stored and authenticated as it came, so it only has to be what S3 takes.
fn check_context(context: &str) -> Result<(), S3Error> {
    let is_object = |json: Vec<u8>| json.trim_ascii().starts_with(b"{") && json.trim_ascii().ends_with(b"}");
    let fits = context.len() <= Envelope::CONTEXT_BYTES_MAX;
    if context.is_empty() || (fits && STANDARD.decode(context).is_ok_and(is_object)) {
        return Ok(());
    }
    Err(S3Error::invalid_argument(
        CONTEXT,
        context,
        "The encryption context must be the Base64 of a JSON object, of at most 8 KiB",
    ))
}

/// The key that a part is to be encrypted with, which has to be its upload's.
pub(super) fn part_key(headers: &HeaderMap) -> Result<Option<CustomerKey>, S3Error> {
    let Some(sent) = Sent::of(headers, &OBJECT)? else { return Ok(None) };
    let invalid = |header, message| S3Error::message(ErrorCode::InvalidArgument, message).naming(header);
    let key = sent.key.ok_or_else(|| invalid(
        OBJECT.key,
        "Requests specifying Server Side Encryption with Customer provided keys must provide an appropriate secret key.",
    ))?;
    let md5 = sent.md5.ok_or_else(|| invalid(
        OBJECT.md5,
        "Requests specifying Server Side Encryption with Customer provided keys must provide the client calculated MD5 of \
         the secret key.",
    ))?;
    let key = decode(&key)
        .ok_or_else(|| invalid(OBJECT.key, "The secret key was invalid for the specified algorithm."))?;
    if key.md5() != md5 {
        return Err(invalid(
            OBJECT.md5,
            "The calculated MD5 hash of the key did not match the hash that was provided.",
        ));
    }
    Ok(Some(key))
}

/// The key that a read brings for its object.
pub(super) fn read_key(headers: &HeaderMap) -> Result<Option<CustomerKey>, S3Error> {
    offered(headers, &OBJECT)
}

/// The key that a copy brings for its source.
pub(super) fn source_key(headers: &HeaderMap) -> Result<Option<CustomerKey>, S3Error> {
    offered(headers, &SOURCE)
}

/// Whoever reads has to show the right key, and learns no more than that another one is not it.
fn offered(headers: &HeaderMap, names: &Names) -> Result<Option<CustomerKey>, S3Error> {
    let Some(sent) = Sent::of(headers, names)? else { return Ok(None) };
    let Some(key) = sent.key else { return Err(missing_key().naming(names.key)) };
    let key = decode(&key).filter(|key| sent.md5.as_ref() == Some(&key.md5()));
    key.map(Some).ok_or(ErrorCode::AccessDenied.into())
}

/// 400 for a read that needs its client's key and came without.
pub fn missing_key() -> S3Error {
    S3Error::message(
        ErrorCode::InvalidRequest,
        "The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve \
         the object.",
    )
}

/// Reads need no header about encryption, and one that asks for it was meant for a write.
pub(super) fn refuse_on_read(headers: &HeaderMap) -> Result<(), S3Error> {
    match header_text(headers, MODE) {
        None => Ok(()),
        Some(mode) => {
            let message = "x-amz-server-side-encryption header is not supported for this operation.";
            Err(S3Error::invalid_argument(MODE, mode, message))
        }
    }
}

/// What came of a key, once its algorithm is known to be the right one.
struct Sent {
    key: Option<String>,
    md5: Option<String>,
}

impl Sent {
    /// `None` if there is none of the three headers.
    fn of(headers: &HeaderMap, names: &Names) -> Result<Option<Sent>, S3Error> {
        let text = |name| header_text(headers, name).filter(|text| !text.is_empty());
        let (algorithm, key, md5) = (text(names.algorithm), text(names.key), text(names.md5));
        match algorithm.as_deref() {
            None if key.is_none() && md5.is_none() => Ok(None),
            None => Err(S3Error::message(
                ErrorCode::InvalidArgument,
                "Requests specifying Server Side Encryption with Customer provided keys must provide a valid encryption \
                 algorithm.",
            ).naming(names.algorithm)),
            Some(CustomerKey::ALGORITHM) => Ok(Some(Sent { key, md5 })),
            Some(_) => Err(S3Error::new(ErrorCode::InvalidEncryptionAlgorithm).naming(names.algorithm)),
        }
    }
}

fn decode(text: &str) -> Option<CustomerKey> {
    let mut bytes = STANDARD.decode(text).ok()?;
    let key = CipherKey::from_slice(&bytes).map(CustomerKey);
    bytes.fill(0);
    key
}

#[cfg(test)]
#[path = "encryption_tests.rs"]
mod tests;
