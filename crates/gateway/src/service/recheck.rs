//! Decides a request again when its body has arrived, or a copy has read its source.
//!
//! The client chooses how long that takes. Meanwhile its key may be revoked, a policy changed or the bucket replaced. The second
//! decision is made by the code that made the first, so the two can't differ in what they check.

use super::admission::Understood;
use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::core::Core;
use crate::ops::{self, Document, OpContext, Recheck};
use crate::request_body::RequestBody;
use esker_access::{Principal, Removal};
use esker_objects::authorize::{Allowed, Knowledge};
use esker_objects::mutant::Mutant;
use esker_objects::route::no_such_bucket;
use esker_s3::body::{BodyKind, BodyPlan};
use esker_s3::form::Form;
use esker_s3::request::Operation;
use esker_s3::request::operation::{CopyObject, PutObject};
use esker_s3::{ErrorCode, S3Error};
use futures::future::BoxFuture;
use std::time::Duration;

/// How long a decision stands unchecked. A request that takes longer hardly notices one more query.
const FRESH_FOR: Duration = Duration::from_millis(100);

/// A client can't renew the session of an upload that is under way, so its mere expiry does not fail that for so long.
const UPLOAD_SESSION_GRACE_MILLIS: u32 = 12 * 3_600_000;

/// What tells, without a query, whether a decision has to be made again.
#[derive(Clone, Copy)]
pub(super) struct Basis {
    /// When the request arrived, by the monotonic clock.
    began: Duration,
    /// The version of the identities before the decision.
    identities: u64,
}

impl Basis {
    pub(super) fn new(core: &Core, progress: &Progress) -> Basis {
        Basis { began: progress.began, identities: core.identities.latest().version() }
    }

    fn is_stale(self, core: &Core) -> bool {
        let is_stale = core.clock.monotonic().saturating_sub(self.began) >= FRESH_FOR
            || core.identities.latest().version() != self.identities;
        is_stale && !Mutant::SkipRecheck.is_planted()
    }
}

/// The decision by which a body was let in.
pub(super) struct FirstDecision<'a, 'b> {
    pub(super) service: &'b S3Service,
    pub(super) arrival: Arrival<'a>,
    /// The fields, if the request is a form.
    pub(super) form: Option<&'b Form>,
    pub(super) allowed: &'b Allowed<'a>,
    pub(super) basis: Basis,
}

impl<'a> FirstDecision<'a, '_> {
    /// Decides by the present keys and policies, for the same incarnations of its buckets.
    async fn repeat(&self, session_grace_millis: u32) -> Result<Understood<'a>, S3Error> {
        let FirstDecision { service, form, allowed, basis, .. } = *self;
        if !matches!(allowed.principal(), Principal::Root(_) | Principal::Anonymous) {
            // Waits out an election, rather than have the whole body sent again.
            service.core.identities.refreshed().await?;
        }
        // The index checks a cached configuration when it applies the write, so a small PUT needs no query even now.
        let knowledge = if allowed.is_presumed() { Knowledge::Presumed } else { Knowledge::Current };
        let arrival = Arrival { knowledge, session_grace_millis, ..self.arrival.after_body() };
        let mut progress = Progress { is_counted: true, ..Progress::new(basis.began) };
        let mut second = match form {
            Some(form) => service.understand_form(arrival, form, &mut progress).await?.0,
            None => service.understand(arrival, &mut progress).await?,
        };
        if let Ok(bucket) = allowed.bucket() {
            second.allowed = second.allowed.for_incarnation(bucket.id)?;
        }
        if let Ok(source) = allowed.source()
            && second.allowed.source()?.id != source.id
        {
            return Err(no_such_bucket(&source.name));
        }
        Ok(second)
    }

    /// An upload or a copy is committed on the terms of its first decision, so the second must grant no less.
    async fn confirm_upload(&self) -> Result<(), S3Error> {
        let Understood { allowed, request, .. } = self.repeat(UPLOAD_SESSION_GRACE_MILLIS).await?;
        if let Operation::PutObject(PutObject { acl, .. }) | Operation::CopyObject(CopyObject { acl, .. }) =
            &request.operation
        {
            let cx = OpContext { core: &self.service.core, allowed: &allowed, at: None };
            ops::acl_of_upload(cx, acl.as_ref())?;
        }
        if (self.allowed.removal(), allowed.removal()) == (Removal::Allowed, Removal::Refused) {
            let message =
                "The permission to replace versions was withdrawn during the upload. Please try again.";
            return Err(S3Error::message(ErrorCode::OperationAborted, message));
        }
        Ok(())
    }
}

impl Recheck for FirstDecision<'_, '_> {
    fn if_due(&self) -> Option<BoxFuture<'_, Result<(), S3Error>>> {
        if self.basis.is_stale(&self.service.core) { Some(Box::pin(self.confirm_upload())) } else { None }
    }
}

impl<'a> Understood<'a> {
    /// Takes the plan of the body, if that is read whole before the handler runs.
    pub(super) fn take_document_plan(&mut self) -> Option<BodyPlan> {
        self.plan.take_if(|_| self.request.operation.facts().body != Some(BodyKind::Object))
    }

    /// Reads a document, and replaces the decision if it has gone stale meanwhile.
    pub(super) async fn receive_document(
        &mut self,
        service: &S3Service,
        arrival: Arrival<'a>,
        body: RequestBody,
        plan: BodyPlan,
    ) -> Result<Document, S3Error> {
        let document = Document::receive(&service.core, body, plan).await?;
        if self.basis.is_stale(&service.core) {
            let first =
                FirstDecision { service, arrival, form: None, allowed: &self.allowed, basis: self.basis };
            let second = first.repeat(0).await?;
            self.allowed = second.allowed;
        }
        Ok(document)
    }
}
