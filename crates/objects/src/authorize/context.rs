//! What conditions can know of a request.
//!
//! Most decisions ask for none of it, so it is put together when the first one does.

use super::given::Given;
use super::upload_steps::{Values, describe_upload};
use super::{Sender, TlsVersion, operations};
use esker_access::{AccountId, Circumstances, Context, KeyName, On, Operation as Row, Signature};
use esker_s3::request::Operation;
use esker_s3::request::operation::{
    BucketSnapshots, DiffBucket, ListChanges, ListenBucketNotification, ResourceTags, TagsChange, UndoBucket,
    UndoJobs,
};
use esker_s3::request::query::Query;
use esker_types::Timestamp;
use http::HeaderMap;
use std::cell::OnceCell;
use std::ops::Deref;

/// A context that is made when somebody looks at it.
pub(super) struct Lazy<F> {
    make: F,
    made: OnceCell<Context>,
}

impl<F: Fn() -> Context> Lazy<F> {
    pub(super) fn new(make: F) -> Lazy<F> {
        Lazy { make, made: OnceCell::new() }
    }
}

impl<F: Fn() -> Context> Deref for Lazy<F> {
    type Target = Context;

    fn deref(&self) -> &Context {
        self.made.get_or_init(&self.make)
    }
}

impl Sender<'_> {
    /// What the server knows of the request, if it is about something that belongs to this account.
    pub fn circumstances(&self, resource_account: AccountId) -> Circumstances<'_> {
        let text = |name: &str| self.head.headers.get(name).and_then(|value| value.to_str().ok());
        let age = |time: Timestamp| self.arrived_at.millis().saturating_sub(time.millis());
        let signature = self.signature.map(|signature| Signature {
            version: signature.version,
            auth_type: signature.auth_type,
            // Who does not say when may have signed long ago.
            age_millis: signature.time.map_or(u64::MAX, age),
            content_sha256: text("x-amz-content-sha256"),
        });
        Circumstances {
            principal: &self.caller.principal,
            resource_account,
            region: &self.objects.settings.region,
            time: self.decided_at,
            source_ip: self.source_ip,
            is_secure: self.is_secure,
            tls_version: self.head.extensions.get::<TlsVersion>().map(|version| version.0),
            signature,
            temporary_key: self.caller.temporary,
            user_agent: self.head.headers.get("user-agent").map(http::HeaderValue::as_bytes),
            referer: self.head.headers.get("referer").map(http::HeaderValue::as_bytes),
        }
    }
}

/// The keys of single operations, and the headers that they are the values of.
const OF_WRITES: [(KeyName, &str); 4] = [
    (KeyName::ObjectOwnership, "x-amz-object-ownership"),
    (KeyName::MetadataDirective, "x-amz-metadata-directive"),
    (KeyName::IfMatch, "if-match"),
    (KeyName::IfNoneMatch, "if-none-match"),
];

/// The same for headers that describe a new object, which a multipart upload sends only with its first request.
pub(super) const OF_OBJECTS: [(KeyName, &str); 11] = [
    (KeyName::Acl, "x-amz-acl"),
    (KeyName::GrantFullControl, "x-amz-grant-full-control"),
    (KeyName::GrantRead, "x-amz-grant-read"),
    (KeyName::GrantReadAcp, "x-amz-grant-read-acp"),
    (KeyName::GrantWrite, "x-amz-grant-write"),
    (KeyName::GrantWriteAcp, "x-amz-grant-write-acp"),
    (KeyName::StorageClass, "x-amz-storage-class"),
    (KeyName::Encryption, "x-amz-server-side-encryption"),
    (KeyName::EncryptionKeyId, "x-amz-server-side-encryption-aws-kms-key-id"),
    (KeyName::CustomerAlgorithm, "x-amz-server-side-encryption-customer-algorithm"),
    (KeyName::WebsiteRedirect, esker_types::WEBSITE_REDIRECT),
];

impl Sender<'_> {
    /// Adds what an operation's own condition keys say (access 19, 21, 28), as far as they are about this part of the request.
    pub(super) fn with_operation(
        &self,
        context: Context,
        operation: &Operation,
        on: On,
        headers: &HeaderMap,
        values: Values<'_>,
    ) -> Context {
        if let Operation::DiffBucket(DiffBucket { prefix, .. })
        | Operation::UndoBucket(UndoBucket { prefix, .. })
        | Operation::UndoJobs(UndoJobs { prefix, .. })
        | Operation::ListChanges(ListChanges { prefix, .. })
        | Operation::BucketSnapshots(BucketSnapshots { prefix, .. })
        | Operation::ListenBucketNotification(ListenBucketNotification { prefix, .. }) = operation
        {
            return context.with(KeyName::Prefix, prefix);
        }
        let row = operations::row(operation);
        match row {
            Row::ListObjects | Row::ListObjectsV2 | Row::HeadBucket | Row::ListObjectVersions => {
                let query = Query::parse(self.query()).unwrap_or_default();
                let keys_max = query.get("max-keys").filter(|text| !text.is_empty()).unwrap_or("1000");
                return context
                    .with_some(KeyName::Prefix, query.get("prefix"))
                    .with_some(KeyName::Delimiter, query.get("delimiter"))
                    .with(KeyName::MaxKeys, keys_max);
            }
            Row::ListBuckets | Row::ListMultipartUploads => return context,
            _ => {}
        }
        let mut context = match values {
            Values::Request => of_headers(context, headers),
            Values::Absent => of_table(context, headers, &OF_WRITES),
            Values::Upload(upload) => describe_upload(of_table(context, headers, &OF_WRITES), upload, row),
        };
        let facts = operation.facts();
        let version = match on {
            On::Source => facts.source.and_then(|source| source.version.as_ref()),
            _ => facts.version,
        };
        // However it was encoded, and whichever version it names.
        let source = facts.source.map(|source| format!("{}/{}", source.bucket, source.key));
        context = context
            .with_some(KeyName::VersionId, version.map(ToString::to_string))
            .with_some(KeyName::ObjectCreationOperation, creates_object(row))
            .with_some(KeyName::CopySource, source);
        if let Operation::ResourceTags(ResourceTags { change: TagsChange::Remove(keys), .. }) = operation {
            context = keys.iter().fold(context, |context, key| context.with(KeyName::TagKeys, key));
        }
        Given::of(operation).describe(context, row, self.arrived_at)
    }
}

/// Lets a policy demand `If-None-Match` of all writes but the steps of an upload, which can't have it.
pub(super) fn creates_object(row: Row) -> Option<&'static str> {
    match row {
        Row::PutObject | Row::PostObject | Row::CopyObject | Row::CompleteMultipartUpload => Some("true"),
        Row::CreateMultipartUpload | Row::UploadPart | Row::UploadPartCopy => Some("false"),
        _ => None,
    }
}

/// Adds what the headers of a write say.
pub(super) fn of_headers(context: Context, headers: &HeaderMap) -> Context {
    of_table(of_table(context, headers, &OF_WRITES), headers, &OF_OBJECTS)
}

fn of_table(context: Context, headers: &HeaderMap, table: &[(KeyName, &str)]) -> Context {
    let given = headers.keys().filter_map(|name| table.iter().find(|(_, own)| *own == name.as_str()));
    given.fold(context, |context, (key, name)| context.with(*key, header_text(headers, name)))
}

/// All values of a header. Other bytes than ASCII don't hide it, since operations heed them.
pub(super) fn header_text(headers: &HeaderMap, name: &str) -> String {
    let values = headers.get_all(name).iter();
    let texts: Vec<_> = values.map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
    texts.join(",").trim_ascii().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    #[test]
    fn conditions_see_white_space_that_operations_do_not_ignore() {
        let mut headers = HeaderMap::new();
        headers.insert("x-amz-acl", HeaderValue::from_bytes(b" private\xc2\xa0\t").expect("a value"));
        assert_eq!(header_text(&headers, "x-amz-acl"), "private\u{a0}");
    }
}
