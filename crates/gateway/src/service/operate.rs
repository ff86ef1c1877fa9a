//! What operators ask and command.

use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::operator::OperatorAction;
use crate::ops::Document;
use crate::reply::{Reply, ReplyBody, binary, json, pieces_of};
use crate::request_body::RequestBody;
use crate::request_trace;
use esker_access::Principal;
use esker_objects::authorize::{Authenticated, Scheme, Sender};
use esker_objects::mirror::exchange::{self, Call};
use esker_objects::mirror::{Served, Visitor};
use esker_objects::observer;
use esker_s3::auth::Payload;
use esker_s3::body::{BodyKind, BodyPlan};
use esker_s3::request::query::Query;
use esker_s3::request::refuse_others;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, GroupId};
use hyper::http::{Method, StatusCode};

/// The paths that the jobs answer.
#[derive(Clone, Copy)]
pub(super) enum JobApiPart {
    Jobs,
    Targets,
    Mirrors,
}

impl S3Service {
    /// Answers an operator.
    pub(super) async fn operate(
        &self,
        arrival: Arrival<'_>,
        action: OperatorAction,
        progress: &mut Progress,
    ) -> Result<Reply, S3Error> {
        let signed = self.signer(arrival, progress).await?;
        request_trace::understood(action.name(), None);
        observer::audited(|notes| notes.is_change = action.is_change());
        let sender = arrival.sender(Some(&signed));
        sender.may_operate(action.permission())?;
        if action.is_for_root() && !matches!(sender.caller.principal, Principal::Root(_)) {
            // Whoever could change these keys would be root, whatever policies forbid.
            return Err(S3Error::message(ErrorCode::AccessDenied, "Only the root account can do this."));
        }
        if let Some(parameters) = action.parameters() {
            refuse_others(&Query::parse(arrival.request_head().query)?, parameters)?;
        }
        if let OperatorAction::Key(action) = action {
            return action.answer(&self.core, arrival.request_head().query).await;
        }
        if action.is_backup() {
            self.core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Four)?;
        }
        if action == OperatorAction::AcceptDataLoss {
            self.core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Five)?;
        }
        if matches!(action, OperatorAction::GetAccountQuota | OperatorAction::PutAccountQuota) {
            return crate::account_quota::answer(&self.core, action, arrival.request_head().query).await;
        }
        if matches!(action, OperatorAction::ReadGroups | OperatorAction::ChangeGroups) {
            return Box::pin(crate::groups::answer(&self.core, action, arrival.request_head().query)).await;
        }
        action.answer(arrival.request_head().query, self.control.as_deref()).await
    }

    /// Answers `/_esker/Jobs`, `/_esker/Targets` and `/_esker/Mirrors`, which authorize for themselves.
    pub(super) async fn answer_jobs(
        &self,
        arrival: Arrival<'_>,
        part: JobApiPart,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Result<Reply, S3Error> {
        let signed = self.signer(arrival, progress).await?;
        let is_change = arrival.head.method != Method::GET;
        progress.operation = match (part, is_change) {
            (JobApiPart::Jobs, false) => "ReadJobs",
            (JobApiPart::Jobs, true) => "ChangeJob",
            (JobApiPart::Targets, false) => "ReadTargets",
            (JobApiPart::Targets, true) => "ChangeTarget",
            (JobApiPart::Mirrors, false) => "ReadMirrors",
            (JobApiPart::Mirrors, true) => "ChangeMirror",
        };
        request_trace::understood(progress.operation, None);
        observer::audited(|notes| notes.is_change = is_change);
        let api = self.core.jobs.get().ok_or_else(|| S3Error::not_implemented("Jobs"))?;
        let (sender, body) = match is_change {
            true => self.signed_body(arrival, signed, body, progress).await?,
            false => (arrival.sender(Some(&signed)), Document::default()),
        };
        let (method, query) = (&arrival.head.method, arrival.request_head().query);
        let reply = match part {
            JobApiPart::Jobs => api.answer(&sender, method, query, &body).await?,
            JobApiPart::Targets => api.answer_targets(&sender, method, query, &body).await?,
            JobApiPart::Mirrors => api.answer_mirrors(&sender, method, query).await?,
        };
        Ok(json(StatusCode::OK, reply))
    }

    /// Answers a mirror of one of this cluster's buckets (changes 16).
    pub(super) async fn serve_mirror(
        &self,
        arrival: Arrival<'_>,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Result<Reply, S3Error> {
        let signed = self.signer(arrival, progress).await?;
        progress.operation = "MirrorBucket";
        let (sender, document) = self.signed_body(arrival, signed, body, progress).await?;
        let call: Call = exchange::decode(document.to_vec().into())?;
        request_trace::understood(
            progress.operation,
            if let Call::Of(bucket, ..) = &call { Some(bucket) } else { None },
        );
        observer::audited(|notes| notes.is_change = call.is_change());
        let may_mirror = |bucket: &BucketName| sender.may_mirror(bucket);
        let visitor = Visitor { may_mirror: &may_mirror, is_secure: arrival.scheme == Scheme::Https };
        let body = match self.core.serve_mirror(call, visitor).await? {
            Served::Message(message) => ReplyBody::Full(Some(message)),
            Served::Stream(remaining, bytes) => ReplyBody::Stream { pieces: pieces_of(bytes), remaining },
        };
        Ok(binary(body))
    }

    /// Reads a small document. It must be signed, or whoever sees the request could replay it with another.
    /// Returns it with the sender as of its end, since `signed` may be outdated by then.
    async fn signed_body<'a>(
        &self,
        arrival: Arrival<'a>,
        signed: Authenticated,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Result<(Sender<'a>, Document), S3Error> {
        let plan = BodyPlan::parse(&arrival.request_head(), signed.payload.clone(), BodyKind::Document)?;
        let document = Document::receive(&self.core, body.take(), plan).await?;
        if !document.is_empty() && !matches!(signed.payload, Payload::Sha256(_)) {
            let message = "The body must be signed: put its SHA-256 in x-amz-content-sha256.";
            return Err(S3Error::message(ErrorCode::InvalidRequest, message));
        }
        let arrival = arrival.after_body();
        let signed = self.signer(arrival, progress).await?;
        Ok((arrival.sender(Some(&signed)), document))
    }

    /// Who signed a request. Nobody may be anonymous here.
    async fn signer(&self, arrival: Arrival<'_>, progress: &mut Progress) -> Result<Authenticated, S3Error> {
        let authenticate = || self.authenticator.authenticate(arrival);
        let known = self.core.identities.latest().version();
        let mut signed = authenticate();
        if signed.as_ref().is_err_and(|error| error.code == ErrorCode::InvalidAccessKeyId)
            && self.core.identities.has_changed_since(known).await
        {
            signed = authenticate();
        }
        let signed = signed.map_err(|error| self.throttle.failed(arrival.address(), error))?;
        let signed = signed.ok_or(ErrorCode::AccessDenied)?;
        request_trace::signed_by(&signed.caller.principal);
        self.count(Some(&signed), progress)?;
        Ok(signed)
    }
}
