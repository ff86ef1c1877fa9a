//! Uploads by HTML forms: a POST to the bucket, whose body has everything that a PUT says in its head.

mod file;
mod policy;

pub(crate) use file::FormFile;
pub use policy::FormPolicy;

use super::put_object::write;
use super::{OpContext, Rechecked, SentTo};
use crate::reply::{Reply, ReplyExt as _, empty, unless_null, xml};
use esker_index::outcome::Written;
use esker_s3::S3Error;
use esker_s3::body::BodyPlan;
use esker_s3::encoding::{encode, encode_path};
use esker_s3::form::Form;
use esker_s3::request::operation::PutObject;
use esker_s3::xml::results::PostResponse;
use esker_types::BucketName;
use hyper::http::{HeaderValue, StatusCode, Uri, header};

/// Stores the file of a form.
pub(crate) async fn run(
    cx: OpContext<'_>,
    bucket: BucketName,
    form: &Form,
    file: Rechecked<'_, FormFile>,
    sent_to: SentTo<'_>,
) -> Result<Reply, S3Error> {
    let input = PutObject::of_form(bucket, form)?;
    let plan = BodyPlan::of_form(&form.headers()?)?;
    let path = format!("{}/{}", sent_to.path.trim_end_matches('/'), encode_path(input.key.as_str()));
    let location = format!("{}://{}{path}", sent_to.scheme.name(), sent_to.host);
    let (bucket, key) = (input.bucket.clone(), input.key.clone());
    let (written, encryption) = write(cx, input, file, plan).await?;
    let response =
        PostResponse { location: &location, bucket: &bucket, key: &key, etag: written.etag.clone() };
    let reply = encryption.on(reply(form, &response, &written));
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
