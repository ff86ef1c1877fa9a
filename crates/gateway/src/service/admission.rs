//! What the head of a request decides, and carrying it out.

use super::recheck::{Basis, FirstDecision};
use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::follower::Admission;
use crate::ops::{self, Document, OpBody, OpContext, Rechecked, SentTo, UploadBody};
use crate::reply::{Reply, ReplyBody, ReplyExt as _};
use crate::request_body::RequestBody;
use crate::request_trace;
use esker_objects::authorize::{Allowed, Authenticated, Knowledge};
use esker_objects::observer::{self, Stage};
use esker_s3::auth::Payload;
use esker_s3::body::BodyPlan;
use esker_s3::request::hoisted::effective_headers;
use esker_s3::request::view::{AT, PAST};
use esker_s3::request::{Caller, Operation, Request as S3Request};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId};
use hyper::http::HeaderMap;
use hyper::http::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use hyper::http::{HeaderName, Method};
use std::mem;

/// A request whose head is in order, and which is allowed.
pub(super) struct Understood<'a> {
    pub(super) allowed: Allowed<'a>,
    pub(super) request: S3Request,
    pub(super) plan: Option<BodyPlan>,
    pub(super) basis: Basis,
    /// Whether it takes the permission to list to learn that a key does not exist (access 16).
    pub(super) hides_absence: bool,
}

/// Whether a refusal may rest on what this node has not heard yet of users and policies.
pub(super) fn depends_on_identities(error: &S3Error) -> bool {
    matches!(
        error.code,
        ErrorCode::AccessDenied | ErrorCode::InvalidAccessKeyId | ErrorCode::SignatureDoesNotMatch
    )
}

/// Whether a refusal may rest on an outdated configuration of the bucket.
fn may_be_stale(error: &S3Error, is_write: bool) -> bool {
    match is_write {
        true => error.code != ErrorCode::ServiceUnavailable,
        false => matches!(
            error.code,
            ErrorCode::AccessDenied | ErrorCode::InvalidBucketState | ErrorCode::NoSuchBucket
        ),
    }
}

impl S3Service {
    /// Refuses a head that takes too much room.
    pub(super) fn check_size(&self, arrival: Arrival<'_>) -> Result<(), S3Error> {
        let (limits, headers) = (&self.core.settings.limits, &arrival.head.headers);
        let bytes: usize = headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum();
        if headers.len() > limits.headers_max || bytes > limits.header_bytes_max {
            return Err(ErrorCode::RequestHeaderSectionTooLarge.into());
        }
        Ok(())
    }

    /// Everything that the head decides. Before somebody is refused by what this node knows of users and policies, it looks
    /// for news.
    pub(super) async fn understand<'a>(
        &self,
        arrival: Arrival<'a>,
        progress: &mut Progress,
    ) -> Result<Understood<'a>, S3Error> {
        let known = self.core.identities.latest().version();
        let error = match self.admit(arrival, progress).await {
            Ok(understood) => return Ok(understood),
            Err(error) => error,
        };
        if arrival.claims_signature() && depends_on_identities(&error) {
            // In a box, since it is rare and every request would be larger for it.
            let again = async {
                match self.core.identities.has_changed_since(known).await? {
                    true => self.admit(arrival, progress).await,
                    false => Err(error),
                }
            };
            return Box::pin(again).await;
        }
        Err(error)
    }

    async fn admit<'a>(
        &self,
        arrival: Arrival<'a>,
        progress: &mut Progress,
    ) -> Result<Understood<'a>, S3Error> {
        self.check_size(arrival)?;
        let basis = Basis::new(&self.core, progress);
        let head = arrival.request_head();
        let authenticate = || self.authenticator.authenticate(arrival);
        let signed = observer::stage_here(Stage::Auth, authenticate);
        let signed = signed.map_err(|error| self.throttle.failed(arrival.address(), error))?;
        let caller = if signed.is_some() { Caller::Signed } else { Caller::Anonymous };
        let mut sender = arrival.sender(signed.as_ref());
        request_trace::signed_by(&sender.caller.principal);
        self.count(signed.as_ref(), progress)?;
        let request = S3Request::parse(&head, &self.hosting, caller)?;
        if let Some((bucket, id)) = request.operation.foreign_id() {
            // In a box, since every request would be larger for it.
            Box::pin(self.core.check_version_id(bucket, id)).await?;
        }
        let facts = request.operation.facts();
        progress.operation = facts.name;
        request_trace::understood(facts.name, facts.bucket);
        let plan = match (facts.body, &signed) {
            (Some(kind), Some(signed)) => Some(BodyPlan::parse(&head, signed.payload.clone(), kind)?),
            (Some(kind), None) => Some(BodyPlan::parse(&head, Payload::of_headers(head.headers)?, kind)?),
            (None, _) => None,
        };
        if !self.may_presume(&request, head.headers) {
            sender.knowledge = Knowledge::Current;
        }
        let (headers, knowledge) = (effective_headers(&head)?, sender.knowledge);
        arrival.refuse_key_in_clear(&headers)?;
        let is_write = !matches!(*head.method, Method::GET | Method::HEAD);
        let writable = |allowed: Allowed<'a>| match is_write {
            true => allowed.check_writable().map(|()| allowed),
            false => Ok(allowed),
        };
        let allowed = match sender.authorize(&request, &headers).await.and_then(writable) {
            // What is presumed allows only what is seen to be right, and denies nothing. A fork may be complete by now.
            Err(error) if knowledge == Knowledge::Presumed && may_be_stale(&error, is_write) => {
                let current = Arrival { knowledge: Knowledge::Current, ..arrival };
                writable(current.sender(signed.as_ref()).authorize(&request, &headers).await?)?
            }
            allowed => allowed?,
        };
        Ok(Understood { allowed, request, plan, basis, hides_absence: true })
    }

    /// Whether a request finds out that a cached configuration is outdated before it changes or reveals anything: a read by the
    /// index's answer, and a PUT by its command's guard. Its body must fit into the index, so that it is cheap to keep for a second
    /// decision, and the first leaves no garbage.
    fn may_presume(&self, request: &S3Request, headers: &HeaderMap) -> bool {
        let length = || headers.get(CONTENT_LENGTH)?.to_str().ok()?.parse::<usize>().ok();
        request.at.is_none()
            && match request.operation {
                Operation::GetObject(_) | Operation::HeadObject(_) => true,
                Operation::PutObject(_) => {
                    length().is_some_and(|length| length <= self.core.settings.inline_bytes_max)
                        && !headers.contains_key(TRANSFER_ENCODING)
                        && self.core.metadata.level(GroupId::DIRECTORY) >= FormatLevel::Five
                }
                _ => false,
            }
    }

    /// Notes who signed, and counts it once, however often the request is decided.
    pub(super) fn count(
        &self,
        signed: Option<&Authenticated>,
        progress: &mut Progress,
    ) -> Result<(), S3Error> {
        let Some(signed) = signed else { return Ok(()) };
        observer::audited(|notes| notes.access_key = Some(signed.access_key.clone()));
        if !mem::replace(&mut progress.is_counted, true) {
            self.core.count(signed, "s3")?;
        }
        Ok(())
    }

    /// Carries out what is allowed. `None`: it was decided by what is not the case any more, and nothing was done.
    pub(super) async fn carry_out<'a>(
        &self,
        arrival: Arrival<'a>,
        mut understood: Understood<'a>,
        body: &mut RequestBody,
    ) -> Option<Result<Reply, S3Error>> {
        // A body comes only once, unless it is lent.
        let (is_repeatable, mut returned) = (understood.plan.is_none(), None);
        let document = match understood.take_document_plan() {
            None => Document::default(),
            Some(plan) => match Box::pin(understood.receive_document(self, arrival, body.take(), plan)).await
            {
                Ok(document) => document,
                Err(error) => return Some(Err(error)),
            },
        };
        let Understood { allowed, request, plan, basis, hides_absence } = understood;
        let at = match allowed.bucket().ok().zip(request.at) {
            None => None,
            // In a box, since every request would be larger for it.
            Some((bucket, moment)) => match Box::pin(allowed.view(&bucket.bound, moment)).await {
                Ok(at) => Some(at),
                Err(error) => return Some(Err(error)),
            },
        };
        let cx = OpContext { core: &self.core, allowed: &allowed, at };
        let first = FirstDecision { service: self, arrival, form: None, allowed: &allowed, basis };
        let given = plan.map_or(OpBody::Document(document), |plan| {
            let body = match allowed.is_presumed() {
                true => {
                    let (body, receiver) = body.lend();
                    returned = Some(receiver);
                    body
                }
                false => body.take(),
            };
            OpBody::Upload(UploadBody { body: Rechecked::new(body.without_deadline(), &first), plan })
        });
        let head = arrival.request_head();
        let sent_to = SentTo { scheme: arrival.scheme, host: head.host, path: head.path };
        let admission = Admission { authenticator: &self.authenticator, arrival };
        let run = match ops::refuse_replica(cx, head.headers) {
            Ok(()) => ops::run(cx, request.operation, given, sent_to, admission, &first).await,
            Err(error) => {
                drop(given);
                Err(error)
            }
        };
        // A read learns of a changed configuration from the index's answer, but a deleted bucket gives none.
        if let Err(error) = &run
            && (returned.is_some() || error.code == ErrorCode::NoSuchBucket)
        {
            // In a box, since it is rare and every request would be larger for it.
            Box::pin(allowed.review_failure(error)).await;
            if let Some(mut returned) = returned.filter(|_| allowed.is_outdated()) {
                let Ok(whole) = returned.try_recv() else {
                    return Some(Err(ErrorCode::OperationAborted.into()));
                };
                *body = whole;
                return None;
            }
        }
        if is_repeatable && allowed.is_outdated() {
            return None;
        }
        Some(run.map_err(|error| if hides_absence { allowed.told(error) } else { error }).map(|mut reply| {
            if let Some(at) = at.map(|at| at.sequence) {
                reply = reply.with(HeaderName::from_static(AT), at.0.to_string());
                if allowed.bucket().is_ok_and(|bucket| bucket.has_imported_past(at)) {
                    reply = reply.with(HeaderName::from_static(PAST), "imported");
                }
            }
            if *head.method == Method::HEAD {
                *reply.body_mut() = ReplyBody::Empty;
            }
            reply
        }))
    }
}
