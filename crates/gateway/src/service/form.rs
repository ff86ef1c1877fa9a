//! Uploads by HTML forms, whose signature is in their bodies.

use super::admission::depends_on_identities;
use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::ops::{self, FormUpload, OpContext, SentTo};
use crate::reply::Reply;
use crate::request_body::RequestBody;
use crate::request_trace;
use esker_objects::authorize::Allowed;
use esker_s3::form::Delimiter;
use esker_s3::request::operation::PutObject;
use esker_s3::request::{Caller, Operation, Request as S3Request, RequestHead};
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;
use hyper::http::Method;

impl S3Service {
    /// Whether a request is an upload by an HTML form, whose signature is in its body.
    pub(super) fn is_form_upload(&self, head: &RequestHead<'_>) -> bool {
        *head.method == Method::POST
            && Delimiter::parse(head.headers).is_ok()
            && S3Request::parse(head, &self.hosting, Caller::Anonymous)
                .is_ok_and(|request| matches!(request.operation, Operation::PostObject(_)))
    }

    pub(super) async fn receive_form(
        &self,
        arrival: Arrival<'_>,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Result<Reply, S3Error> {
        self.check_size(arrival)?;
        let head = arrival.request_head();
        let request = S3Request::parse(&head, &self.hosting, Caller::Anonymous)?;
        let bucket = request.operation.facts().bucket.cloned().ok_or(ErrorCode::InternalError)?;
        let mut upload = FormUpload::receive(head.headers, body.take()).await?;

        let known = self.core.identities.latest().version();
        let mut admitted = self.admit_form(arrival, &request, &bucket, &mut upload, progress).await;
        if let Err(error) = &admitted
            && depends_on_identities(error)
            && upload.is_signed()
            && self.core.identities.has_changed_since(known).await
        {
            admitted = self.admit_form(arrival, &request, &bucket, &mut upload, progress).await;
        }
        let allowed = admitted?;
        allowed.check_writable()?;
        let cx = OpContext { core: &self.core, allowed: &allowed, at: None };
        let sent_to = SentTo { scheme: arrival.scheme, host: head.host, path: head.path };
        ops::post_object(cx, bucket, upload, sent_to).await
    }

    /// Decides by the fields.
    async fn admit_form<'a>(
        &self,
        arrival: Arrival<'a>,
        request: &S3Request,
        bucket: &BucketName,
        upload: &mut FormUpload,
        progress: &mut Progress,
    ) -> Result<Allowed<'a>, S3Error> {
        let signed = self.authenticator.authenticate_form(arrival, &upload.form);
        let signed = signed.map_err(|error| self.throttle.failed(arrival.address(), error))?;
        let (signed, policy) = signed.unzip();
        let sender = arrival.sender(signed.as_ref());
        request_trace::signed_by(&sender.caller.principal);
        self.count(signed.as_ref(), progress)?;
        let facts = request.operation.facts();
        progress.operation = facts.name;
        request_trace::understood(facts.name, facts.bucket);
        if let Some(policy) = policy {
            upload.limit(&policy, bucket, arrival.at)?;
        }
        // It needs what a PUT of the same object needs.
        let put = Operation::PutObject(PutObject::of_form(bucket.clone(), &upload.form)?);
        let request = S3Request { operation: put, ..request.clone() };
        let headers = upload.form.headers()?;
        arrival.refuse_key_in_clear(&headers)?;
        sender.authorize(&request, &headers).await.map(Allowed::by_form)
    }
}
