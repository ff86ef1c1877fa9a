//! Uploads by HTML forms: a POST to the bucket, whose body has everything that a PUT says in its head.

mod file;
mod policy;

pub use policy::FormPolicy;

use super::put_object::write;
use super::{OpContext, SentTo};
use crate::reply::{Reply, ReplyExt as _, empty, unless_null, xml};
use crate::request_body::RequestBody;
use bytes::{Bytes, BytesMut};
use esker_index::outcome::Written;
use esker_s3::body::BodyPlan;
use esker_s3::encoding::{encode, encode_path};
use esker_s3::form::{Delimiter, Form};
use esker_s3::request::operation::PutObject;
use esker_s3::xml::results::PostResponse;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Timestamp};
use file::FormFile;
use hyper::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use std::ops::RangeInclusive;

/// A form whose file has begun to arrive.
pub(crate) struct FormUpload {
    /// The fields before the file.
    pub(crate) form: Form,
    delimiter: Delimiter,
    /// The beginning of the file.
    begun: Bytes,
    body: RequestBody,
    /// How many bytes the file may have.
    size: RangeInclusive<u64>,
}

impl FormUpload {
    /// Reads the fields.
    ///
    /// # Errors
    /// The body is no form, or its fields are too long.
    pub(crate) async fn receive(headers: &HeaderMap, mut body: RequestBody) -> Result<FormUpload, S3Error> {
        let delimiter = Delimiter::parse(headers)?;
        let mut bytes = BytesMut::new();
        while let Some(piece) = body.next().await? {
            bytes.extend_from_slice(&piece);
            if let Some((form, begins_at)) = Form::parse(&bytes, &delimiter)? {
                let begun = bytes.split_off(begins_at).freeze();
                return Ok(FormUpload { form, delimiter, begun, body, size: 0..=u64::MAX });
            }
        }
        Err(ErrorCode::MalformedPostRequest.into())
    }

    /// Whether the form has something that should be a signature.
    pub(crate) fn is_signed(&self) -> bool {
        ["x-amz-signature", "signature"].iter().any(|name| self.form.get(name).is_some())
    }

    /// Holds the form to the policy that somebody signed.
    ///
    /// # Errors
    /// `AccessDenied` if the policy does not allow it or has expired; `InvalidPolicyDocument`.
    pub(crate) fn limit(
        &mut self,
        policy: &[u8],
        bucket: &BucketName,
        now: Timestamp,
    ) -> Result<(), S3Error> {
        let policy = FormPolicy::parse(policy)?;
        // object-api 25: the cause is named, and not the condition that fails for it.
        self.form.needed("key")?;
        policy.check(bucket, &self.form, now)?;
        self.size = policy.size;
        Ok(())
    }
}

/// Stores the file of a form.
pub(crate) async fn run(
    cx: OpContext<'_>,
    bucket: BucketName,
    upload: FormUpload,
    sent_to: SentTo<'_>,
) -> Result<Reply, S3Error> {
    let FormUpload { form, delimiter, begun, body, size } = upload;
    let input = PutObject::of_form(bucket, &form)?;
    let plan = BodyPlan::of_form(&form.headers()?)?;
    let path = format!("{}/{}", sent_to.path.trim_end_matches('/'), encode_path(input.key.as_str()));
    let location = format!("{}://{}{path}", sent_to.scheme.name(), sent_to.host);
    let (bucket, key) = (input.bucket.clone(), input.key.clone());
    let file = FormFile::new(delimiter, begun, body, size);
    let (written, encryption) = write(cx, input, file, plan).await?;
    let response =
        PostResponse { location: &location, bucket: &bucket, key: &key, etag: written.etag.clone() };
    let reply = encryption.on(reply(&form, &response, &written));
    Ok(cx.announce_written(reply, cx.expiring(&key), &written).await)
}

/// The reply that the form chooses (object-api 28).
fn reply(form: &Form, response: &PostResponse<'_>, written: &Written) -> Reply {
    let redirect = form.get("success_action_redirect").or_else(|| form.get("redirect"));
    let mut reply =
        match (redirect.and_then(|url| redirected(url, response)), form.get("success_action_status")) {
            (Some(url), _) => {
                let mut reply = empty(StatusCode::SEE_OTHER);
                reply.headers_mut().insert(header::LOCATION, url);
                reply
            }
            (None, Some("201")) => {
                let mut reply = xml(response.to_xml());
                *reply.status_mut() = StatusCode::CREATED;
                reply.with(header::LOCATION, response.location)
            }
            (None, Some("200")) => empty(StatusCode::OK).with(header::LOCATION, response.location),
            (None, _) => empty(StatusCode::NO_CONTENT).with(header::LOCATION, response.location),
        };
    reply = reply.with(header::ETAG, written.etag.quoted()).with_checksum(written.checksum.as_ref());
    reply.with_version(unless_null(written.shown_id.as_ref()))
}

/// The address that the browser goes to, which is told what was stored; `None` if it is no address of the web.
fn redirected(url: &str, response: &PostResponse<'_>) -> Option<HeaderValue> {
    let uri: Uri = url.parse().ok()?;
    uri.authority()?;
    if !matches!(uri.scheme_str(), Some("http" | "https")) {
        return None;
    }
    let (url, fragment) = url.split_once('#').map_or((url, None), |(url, fragment)| (url, Some(fragment)));
    let separator = if url.contains('?') { '&' } else { '?' };
    let (bucket, key) = (response.bucket.as_str(), encode(response.key.as_str()));
    let etag = encode(&response.etag.quoted());
    let fragment = fragment.map(|fragment| format!("#{fragment}")).unwrap_or_default();
    HeaderValue::try_from(format!("{url}{separator}bucket={bucket}&key={key}&etag={etag}{fragment}")).ok()
}
