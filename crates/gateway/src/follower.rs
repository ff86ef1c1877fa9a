//! A request that waits for changes: a long poll or a watch. It outlasts the decision that admitted it, so it is decided again
//! before it learns anything (changes 4, 14).

use crate::arrival::Arrival;
use crate::auth::Authenticator;
use crate::core::Core;
use crate::net::Peer;
use crate::request_trace;
use crate::throttle::Permit;
use esker_access::Principal;
use esker_objects::authorize::{Allowed, Knowledge, Scheme};
use esker_s3::request::{Operation, Request};
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, Timestamp};
use hyper::http::request::Parts;
use std::sync::Arc;

/// How a request was admitted.
#[derive(Clone, Copy)]
pub(crate) struct Admission<'a> {
    pub(crate) authenticator: &'a Arc<Authenticator>,
    pub(crate) arrival: Arrival<'a>,
}

/// Counts the request that is worked on as a waiting one, until the places are dropped.
///
/// # Errors
/// `SlowDown` if too many are waiting.
pub(crate) fn take_places(core: &Core, principal: &Principal) -> Result<[Option<Permit>; 2], S3Error> {
    let arn = principal.lasting_arn();
    let places = core.throttle.follow(arn.as_deref(), core.settings.limits.followers_max)?;
    request_trace::waits();
    Ok(places)
}

/// A waiting request. It holds one of the gateway's places for those until it is dropped.
pub(crate) struct Follower {
    pub(crate) core: Arc<Core>,
    authenticator: Arc<Authenticator>,
    head: Parts,
    id: u64,
    arrived_at: Timestamp,
    peer: Peer,
    scheme: Scheme,
    request: Request,
    bucket: BucketId,
    _places: [Option<Permit>; 2],
}

impl Follower {
    /// Makes the request that is worked on a waiting one.
    ///
    /// # Errors
    /// `SlowDown` if too many are waiting.
    pub(crate) fn new(
        core: &Arc<Core>,
        admission: Admission<'_>,
        allowed: &Allowed<'_>,
        operation: Operation,
    ) -> Result<Follower, S3Error> {
        let Admission { authenticator, arrival } = admission;
        let places = take_places(core, allowed.principal())?;
        Ok(Follower {
            core: Arc::clone(core),
            authenticator: Arc::clone(authenticator),
            head: arrival.head.clone(),
            id: arrival.id,
            arrived_at: arrival.at.time_of_day,
            peer: arrival.peer,
            scheme: arrival.scheme,
            // An incarnation keeps its owner.
            request: Request {
                operation,
                expected_bucket_owner: None,
                expected_source_owner: None,
                at: None,
            },
            bucket: allowed.bucket()?.id,
            _places: places,
        })
    }

    /// Decides the request by the present keys, policies and time.
    ///
    /// # Errors
    /// Those of a new request; `HistoryDiverged` if the name is another bucket's now.
    pub(crate) async fn authorize(&self) -> Result<Allowed<'_>, S3Error> {
        let Follower { core, head, id, peer, scheme, .. } = self;
        core.identities.refreshed().await?;
        let arrival = Arrival {
            core,
            head,
            id: *id,
            at: core.present(),
            decided_at: core.present(),
            session_grace_millis: 0,
            peer: *peer,
            scheme: *scheme,
            knowledge: Knowledge::Current,
        };
        let signed = self.authenticator.authenticate_again(arrival, self.arrived_at)?;
        let allowed = arrival.sender(signed.as_ref()).authorize(&self.request, &head.headers).await?;
        if allowed.bucket()?.id != self.bucket {
            return Err(ErrorCode::HistoryDiverged.into());
        }
        Ok(allowed)
    }
}
