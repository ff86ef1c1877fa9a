//! The dispatcher of Esker's own API. It enforces each call's row in `esker_client::api`, so that no handler can forget to.

use super::{Progress, S3Service};
use crate::arrival::Arrival;
use crate::ops::Document;
use crate::reply::{Reply, ReplyBody, binary, json, pieces_of};
use crate::request_body::RequestBody;
use crate::{operator, request_trace};
use esker_access::Principal;
use esker_client::api::{Area, Call, Input, Permission, Row};
use esker_objects::authorize::{Actor, Authenticated, Scheme, Sender};
use esker_objects::mirror::exchange;
use esker_objects::mirror::{Served, Visitor};
use esker_objects::observer;
use esker_s3::auth::Payload;
use esker_s3::body::{BodyKind, BodyPlan};
use esker_s3::notification::is_target_name;
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, FormatLevel, GroupId};
use hyper::http::{Method, StatusCode};

const MIRROR_BUCKET: &str = "MirrorBucket";

/// Authenticates the caller anew and checks the call's permission, for a change that has waited for its turn.
pub(super) type Admit<'a> = &'a (dyn Fn() -> Result<Sender<'a>, S3Error> + Sync);

impl S3Service {
    /// Answers a request to the path of `route`.
    pub(super) async fn operate(
        &self,
        arrival: Arrival<'_>,
        route: &'static Row,
        body: &mut RequestBody,
        progress: &mut Progress,
    ) -> Result<Reply, S3Error> {
        let signed = self.signer(arrival, progress).await?;
        let (area, is_change) = (route.area, arrival.head.method != Method::GET);
        note_operation(route, is_change, progress);
        let query = Query::parse(arrival.request_head().query)?;
        let selected = route.select(arrival.head.method.as_str(), &query);
        let row = selected.as_ref().ok().copied();
        // The job runner's paths check the signature of any body, even where the call has no use for one.
        let reads_body =
            is_change && area != Area::Cluster || row.is_some_and(|row| row.input == Input::Body);
        let (sender, body) = match reads_body {
            true => self.signed_body(arrival, signed, body, progress).await?,
            false => (arrival.sender(Some(&signed)), Document::default()),
        };
        let resource = || audited_resource(area, &arrival.head.method, row, &query);
        let on_success = row.filter(|row| row.call.names_key()).and_then(|_| resource());
        if on_success.is_none() {
            observer::audited(|notes| notes.resource = resource());
        }
        let call = self.admit_call(&sender, route, selected, &query)?;
        let admit = || {
            let arrival = arrival.after_body();
            let signed = self.authenticator.authenticate(arrival)?.ok_or(ErrorCode::AccessDenied)?;
            let sender = arrival.sender(Some(&signed));
            authorize(&sender, call.row().permission).map(|()| sender)
        };
        match area {
            Area::Cluster => {
                let reply = operator::answer(&self.core, self.control.as_deref(), call, query).await?;
                if on_success.is_some() {
                    observer::audited(|notes| notes.resource = on_success);
                }
                Ok(reply)
            }
            Area::Jobs | Area::Targets | Area::Mirrors | Area::Thin => {
                let jobs = self.core.jobs.get().ok_or_else(|| S3Error::not_implemented("Jobs"))?;
                if sender.mfa_proof().is_some() {
                    self.core.throttle.mfa_code(&sender.caller.principal.user_id())?;
                }
                Ok(json(StatusCode::OK, jobs.answer(&sender, call, &query, &body).await?))
            }
            Area::Logging => {
                let test =
                    self.test_logging(arrival, sender, query.get("bucket").unwrap_or_default()).await?;
                Ok(json(StatusCode::OK, call.reply(&test)?))
            }
            Area::Ldap => Ok(json(
                StatusCode::OK,
                super::ldap::answer(&self.core, &sender, &admit, call, &query).await?,
            )),
            Area::Limits => {
                Ok(json(StatusCode::OK, super::limits::answer(&self.core, &admit, call, &query).await?))
            }
            Area::MirrorSource => self.serve_mirror(arrival, &sender, &body).await,
        }
    }

    /// Checks permission, parameters and format level. A request with two faults gets the status that its path was released with.
    fn admit_call(
        &self,
        sender: &Sender<'_>,
        route: &Row,
        selected: Result<&Row, S3Error>,
        query: &Query,
    ) -> Result<Call, S3Error> {
        let check_level = |row: &Row| match row.level {
            FormatLevel::One => Ok(()),
            level => self.core.metadata.needs_level(GroupId::DIRECTORY, level),
        };
        match (&selected, route.area) {
            (Err(_), Area::Cluster) => {
                authorize(sender, route.permission).and_then(|()| check_level(route))?;
            }
            (Err(_), Area::Targets) if query.has("action") => authorize(sender, route.permission)?,
            (Ok(row), Area::Jobs) => check_level(row)?,
            _ => {}
        }
        let row = selected?;
        authorize(sender, row.permission)?;
        row.check_parameters(query)?;
        check_level(row).map(|()| row.call)
    }

    /// Answers a mirror of one of this cluster's buckets (changes 16).
    async fn serve_mirror(
        &self,
        arrival: Arrival<'_>,
        sender: &Sender<'_>,
        body: &[u8],
    ) -> Result<Reply, S3Error> {
        let call: exchange::Call = exchange::decode(body.to_vec().into())?;
        let bucket = if let exchange::Call::Of(bucket, ..) = &call { Some(bucket) } else { None };
        request_trace::understood(MIRROR_BUCKET, bucket);
        observer::audited(|notes| notes.is_change = call.is_change());
        let may_mirror = |bucket: &BucketName| sender.may_mirror(bucket);
        let visitor = Visitor { may_mirror: &may_mirror, is_secure: arrival.scheme == Scheme::Https };
        let body = match self.core.serve_mirror(call, visitor).await? {
            Served::Message(message) => ReplyBody::Full(Some(message)),
            Served::Stream(remaining, bytes) => match request_trace::pace() {
                None => ReplyBody::Stream { pieces: pieces_of(bytes), remaining },
                Some(pace) => ReplyBody::Stream { pieces: pieces_of(pace.stream(bytes)), remaining },
            },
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
        // Nobody sees the console's requests, which stay in the process.
        let is_local = arrival.head.extensions.get::<Actor>().is_some();
        if !document.is_empty() && !is_local && !matches!(signed.payload, Payload::Sha256(_)) {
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
            && self.core.identities.has_changed_since(known).await?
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

fn authorize(sender: &Sender<'_>, permission: Permission) -> Result<(), S3Error> {
    match permission {
        Permission::ByResource => Ok(()),
        Permission::Any([]) => Err(ErrorCode::AccessDenied.into()),
        Permission::Any([others @ .., last]) => match others.iter().any(|it| sender.may_operate(*it).is_ok())
        {
            true => Ok(()),
            false => sender.may_operate(*last),
        },
        Permission::Root(action) => sender.may_operate(action).and(match sender.caller.principal {
            Principal::Root(_) => Ok(()),
            _ => Err(S3Error::message(ErrorCode::AccessDenied, "Only the root account can do this.")),
        }),
    }
}

/// Names the request in logs and metrics.
fn note_operation(route: &Row, is_change: bool, progress: &mut Progress) {
    let operation = match (route.area, is_change) {
        (Area::Cluster, _) => route.path(),
        (Area::Jobs, false) => "ReadJobs",
        (Area::Jobs, true) => "ChangeJob",
        (Area::Targets, false) => "ReadTargets",
        (Area::Targets, true) => "ChangeTarget",
        (Area::Mirrors, false) => "ReadMirrors",
        (Area::Mirrors, true) => "ChangeMirror",
        (Area::Thin, false) => "ReadThin",
        (Area::Thin, true) => "ChangeThin",
        (Area::Logging, _) => "TestLogging",
        (Area::Ldap, false) => "ReadLdap",
        (Area::Ldap, true) => "ChangeLink",
        (Area::Limits, false) => "ReadLimits",
        (Area::Limits, true) => "ChangeLimit",
        (Area::MirrorSource, _) => MIRROR_BUCKET,
    };
    // Metrics have no labels for the calls about the cluster.
    if route.area != Area::Cluster {
        progress.operation = operation;
    }
    // Only a mirror's body tells what it does, and to which bucket.
    if route.area != Area::MirrorSource {
        request_trace::understood(operation, None);
        observer::audited(|notes| notes.is_change = is_change);
    }
}

/// What the audit log names even if the request is refused. Handlers replace it once they know more.
fn audited_resource(area: Area, method: &Method, row: Option<&Row>, query: &Query) -> Option<String> {
    if area == Area::Cluster {
        return row
            .filter(|_| *method == Method::POST)
            .map(|row| row.describe(query))
            .filter(|it| !it.is_empty());
    }
    let action = query.get("action")?;
    match area {
        Area::Jobs if *method != Method::POST => None,
        Area::Jobs if action == "start" => Some(format!("start {}", query.get("kind")?)),
        Area::Jobs if row.is_some() => Some(format!("{action} {}", query.get("id")?)),
        Area::Targets => {
            let name = query.get("name").filter(|name| is_target_name(name)).unwrap_or_default();
            Some(format!("{action} {name}").trim_end().to_owned())
        }
        Area::Mirrors | Area::Thin | Area::Logging | Area::Ldap | Area::Limits => Some(row?.describe(query)),
        _ => None,
    }
}
