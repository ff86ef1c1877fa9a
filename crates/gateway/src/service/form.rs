//! Uploads by HTML forms, whose signature is in their bodies.

use super::admission::{Understood, depends_on_identities};
use super::recheck::{Basis, FirstDecision};
use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::ops::{self, FormFile, FormPolicy, OpContext, Rechecked, SentTo};
use crate::reply::Reply;
use crate::request_body::RequestBody;
use crate::request_trace;
use esker_s3::form::{Delimiter, Form};
use esker_s3::request::operation::PutObject;
use esker_s3::request::{Caller, Operation, Request as S3Request, RequestHead};
use esker_s3::{ErrorCode, S3Error};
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
        let (form, mut file) = FormFile::receive(head.headers, body.take()).await?;
        let (Understood { allowed, basis, .. }, policy) =
            self.understand_form(arrival, &form, progress).await?;
        if let Some(policy) = policy {
            file.limit(policy);
        }
        let first = FirstDecision { service: self, arrival, form: Some(&form), allowed: &allowed, basis };
        let cx = OpContext { core: &self.core, allowed: &allowed, at: None };
        let sent_to = SentTo { scheme: arrival.scheme, host: head.host, path: head.path };
        ops::post_object(cx, allowed.bucket()?.name.clone(), &form, Rechecked::new(file, &first), sent_to)
            .await
    }

    /// As [`S3Service::understand`], by the fields. Also returns the policy of a signed form.
    pub(super) async fn understand_form<'a>(
        &self,
        arrival: Arrival<'a>,
        form: &Form,
        progress: &mut Progress,
    ) -> Result<(Understood<'a>, Option<FormPolicy>), S3Error> {
        let known = self.core.identities.latest().version();
        let admitted = self.admit_form(arrival, form, progress).await;
        if admitted.as_ref().is_err_and(depends_on_identities)
            && ["x-amz-signature", "signature"].iter().any(|name| form.get(name).is_some())
            && self.core.identities.has_changed_since(known).await?
        {
            return self.admit_form(arrival, form, progress).await;
        }
        admitted
    }

    async fn admit_form<'a>(
        &self,
        arrival: Arrival<'a>,
        form: &Form,
        progress: &mut Progress,
    ) -> Result<(Understood<'a>, Option<FormPolicy>), S3Error> {
        let basis = Basis::new(&self.core, progress);
        let request = S3Request::parse(&arrival.request_head(), &self.hosting, Caller::Anonymous)?;
        let signed = self.authenticator.authenticate_form(arrival, form);
        let signed = signed.map_err(|error| self.throttle.failed(arrival.address(), error))?;
        let (signed, policy) = signed.unzip();
        let sender = arrival.sender(signed.as_ref());
        request_trace::signed_by(&sender.caller.principal);
        self.count(signed.as_ref(), progress)?;
        let facts = request.operation.facts();
        progress.operation = facts.name;
        request_trace::understood(facts.name, facts.bucket);
        let bucket = facts.bucket.ok_or(ErrorCode::InternalError)?;
        let policy = policy.as_deref().map(FormPolicy::parse).transpose()?;
        if let Some(policy) = &policy {
            // object-api 25: the cause is named, and not the condition that fails for it.
            form.needed("key")?;
            policy.check(bucket, form, arrival.at.access_time)?;
        }
        // It needs what a PUT of the same object needs.
        let put = Operation::PutObject(PutObject::of_form(bucket.clone(), form)?);
        let request = S3Request { operation: put, ..request };
        let headers = form.headers()?;
        arrival.refuse_key_in_clear(&headers)?;
        let allowed = sender.authorize(&request, &headers).await?.by_form();
        allowed.check_writable()?;
        Ok((Understood { allowed, request, plan: None, basis, hides_absence: true }, policy))
    }
}
