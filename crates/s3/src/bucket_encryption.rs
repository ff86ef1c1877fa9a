//! How a bucket's new objects are encrypted when their requests don't say.
//!
//! Source: S3 API reference, `ServerSideEncryptionConfiguration`.

/// A bucket's default, and what it refuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketEncryption {
    /// None: the server's default.
    pub default: Option<DefaultEncryption>,
    /// Whether a bucket key is asked for, which has no effect but to be told.
    pub bucket_key: bool,
    /// Whether objects may come with keys of clients.
    pub customer_keys: CustomerKeys,
}

/// `ApplyServerSideEncryptionByDefault`
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DefaultEncryption {
    /// `AES256`
    Managed,
    /// `aws:kms`, with the key of this id or the default one.
    Named(Option<String>),
}

/// What becomes of writes with SSE-C.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CustomerKeys {
    /// They are refused, unless the bucket says otherwise: with a key of their own, intruders lock data in its place.
    Blocked,
    /// They are carried out.
    Allowed,
}

impl Default for BucketEncryption {
    fn default() -> BucketEncryption {
        BucketEncryption { default: None, bucket_key: false, customer_keys: CustomerKeys::Blocked }
    }
}
