//! The handlers of the API's calls about the cluster. They are signed like any request, so operators need no other port and no
//! other secret, which a node on its own does not have.

mod backup;
mod command_log;

pub use command_log::CommandLog;

use crate::core::Core;
use crate::reply::{Reply, json};
use crate::{account_quota, groups, keys};
use esker_client::api::trace::TracePoll;
use esker_client::api::{Call, Row, sorted};
use esker_rpc::{
    AdminApi, AdminRequest, BackupRequest, ControlError, DataLoss, DisksRequest, ErasureChange,
    ErasureRequest, RootKeysRequest, SettingsChange,
};
use esker_s3::request::query::Query;
use esker_s3::request::{Hosting, RequestHead};
use esker_s3::{ErrorCode, S3Error};
use esker_types::NodeId;
use hyper::http::StatusCode;
use std::num::NonZeroU8;
use std::str::FromStr;
use std::time::Duration;

/// Answers a call that the dispatcher has admitted.
pub(crate) async fn answer(
    core: &Core,
    node: Option<&dyn AdminApi>,
    call: Call,
    query: Query,
) -> Result<Reply, S3Error> {
    let value = |name| query.get(name).unwrap_or_default();
    let text = match call {
        Call::ListEncryptionKeys => call.reply(&keys::list(core, node).await?)?,
        Call::ActivateEncryptionKey => call.reply(&keys::activate(core, node, &query).await?)?,
        Call::RewrapEnvelopes => call.reply(&keys::rewrap_step(core, &query).await?)?,
        Call::EncryptBucket => call.reply(&keys::encrypt_step(core, &query).await?)?,
        Call::GetAccountQuota => call.reply(&account_quota::answer(core, value("account"), None).await?)?,
        Call::PutAccountQuota => {
            call.reply(&account_quota::answer(core, value("account"), Some(value("bytes"))).await?)?
        }
        Call::ListGroups => sorted(&groups::list(core, query.get("bucket")).await?).to_string(),
        Call::SetGroupCount => {
            groups::set(core, value("count")).await?;
            sorted(&groups::list(core, None).await?).to_string()
        }
        Call::AssignBucket => {
            groups::assign(core, value("bucket"), value("to")).await?;
            sorted(&groups::list(core, None).await?).to_string()
        }
        _ => {
            let node = node.ok_or_else(|| S3Error::not_implemented(call.row().path()))?;
            return ask_node(node, call, query).await;
        }
    };
    Ok(json(StatusCode::OK, text))
}

/// What a call asks of the node. The fuzzer reads it, too.
pub enum NodeCall {
    /// It is answered with JSON.
    Admin(AdminRequest),
    /// It is answered with bytes.
    Backup(BackupRequest),
}

impl NodeCall {
    /// Reads a call's parameters.
    ///
    /// # Errors
    /// `InvalidArgument`; `InternalError` for a call that is not for the node.
    pub fn parse(call: Call, query: Query) -> Result<NodeCall, S3Error> {
        let given = &Parameters(query);
        Ok(match call {
            Call::HoldBackup => NodeCall::Backup(backup::hold(given)?),
            Call::ReadBackup => NodeCall::Backup(backup::read(given)?),
            Call::AcceptDataLoss => NodeCall::Backup(backup::lost(given)?),
            _ => NodeCall::Admin(admin_request(call, given)?),
        })
    }
}

/// Passes a call on to this process's node.
async fn ask_node(node: &dyn AdminApi, call: Call, query: Query) -> Result<Reply, S3Error> {
    let reply = match NodeCall::parse(call, query)? {
        NodeCall::Admin(request) => node.operate(request).await.map(|text| json(StatusCode::OK, text)),
        NodeCall::Backup(request) => node.backup(request).await.map(backup::reply),
    };
    reply.map_err(|error| S3Error::message(error_code(&error), error.to_string()))
}

/// How a node's refusal is reported to clients and in the audit log.
fn error_code(error: &ControlError) -> ErrorCode {
    match error {
        ControlError::Unavailable(_) => ErrorCode::ServiceUnavailable,
        ControlError::NoSuchNode(_) => ErrorCode::NoSuchKey,
        _ => ErrorCode::InvalidRequest,
    }
}

fn admin_request(call: Call, given: &Parameters) -> Result<AdminRequest, S3Error> {
    use AdminRequest::*;
    Ok(match call {
        Call::Status => Status,
        Call::MetricHistory => MetricHistory(given.node()?),
        Call::Trace => Trace(serde_json::json!(TracePoll::parse(&given.0)?).to_string()),
        Call::UpgradeStatus => UpgradeStatus,
        Call::FinishUpgrade => FinishUpgrade,
        Call::AddNode => Add(given.required("address")?.to_owned()),
        Call::DrainNode => Drain(given.node()?),
        Call::UndrainNode => Undrain(given.node()?),
        Call::RemoveNode => Remove(given.node()?),
        Call::ReplaceNode => {
            let with = given.0.get("with").map(|id| node("with", id)).transpose()?;
            let accepts_loss = given.parsed("accept_data_loss")?.unwrap_or(false);
            Replace(given.node()?, with, if accepts_loss { DataLoss::Accepted } else { DataLoss::Refused })
        }
        Call::ReplaceDisk => Disks(DisksRequest::Replace(given.required("disk")?.to_owned())),
        Call::ChangeSettings => ChangeSettings(given.settings()?),
        Call::ErasureStatus => Erasure(ErasureRequest::Status),
        Call::PlanErasure => Erasure(ErasureRequest::Plan(given.parsed("mode")?)),
        Call::SetErasure => Erasure(ErasureRequest::Change(ErasureChange {
            mode: given.parsed("mode")?,
            accepts_single_parity: given.parsed("accept_single_parity")?.unwrap_or(false),
            after: given.parsed("after_millis")?.map(Duration::from_millis),
            bytes_per_second: given.parsed("bytes_per_second")?,
            others: given.settings()?,
        })),
        Call::RunErasure => Erasure(ErasureRequest::Run),
        Call::ListRootKeys => RootKeys(RootKeysRequest::Show),
        Call::RetireRootKey => RootKeys(RootKeysRequest::Retire(given.required("key")?.to_owned())),
        Call::ResetRootKeys => RootKeys(RootKeysRequest::Reset),
        Call::ReplaceIdentityKey => ReplaceIdentityKey,
        _ => return Err(ErrorCode::InternalError.into()),
    })
}

/// The first row at a request's path, if the request is for Esker's own API.
pub(crate) fn route(head: &RequestHead<'_>, hosting: &Hosting) -> Option<&'static Row> {
    // Where the host names a bucket, the path is a key of it.
    Row::route(head.method.as_str(), head.path).filter(|_| hosting.resolve(head).is_err())
}

/// Rewords S3's refusal of `_esker` as a bucket's name. The code stays: clients recognize an older server by it.
pub(crate) fn explain_unknown_call(error: S3Error, head: &RequestHead<'_>, hosting: &Hosting) -> S3Error {
    if error.code == ErrorCode::InvalidBucketName
        && head.path.starts_with("/_esker/")
        && hosting.resolve(head).is_err()
    {
        let why = "This release has no such call below /_esker/. Check the path and the method.";
        return S3Error::message(error.code, why);
    }
    error
}

/// What the query of a request says.
struct Parameters(Query);

fn invalid(name: &'static str) -> S3Error {
    S3Error::new(ErrorCode::InvalidArgument).with_extra("ArgumentName", name)
}

fn node(name: &'static str, id: &str) -> Result<NodeId, S3Error> {
    u64::from_str_radix(id, 16).map(NodeId).map_err(|_| invalid(name))
}

impl Parameters {
    fn required(&self, name: &'static str) -> Result<&str, S3Error> {
        self.0.get(name).filter(|value| !value.is_empty()).ok_or_else(|| invalid(name))
    }

    fn parsed<T: FromStr>(&self, name: &'static str) -> Result<Option<T>, S3Error> {
        self.0.get(name).map(|value| value.parse().map_err(|_| invalid(name))).transpose()
    }

    fn settings(&self) -> Result<SettingsChange, S3Error> {
        Ok(SettingsChange { replicas: self.parsed("replicas")?, voters: self.parsed::<NonZeroU8>("voters")? })
    }

    fn node(&self) -> Result<NodeId, S3Error> {
        node("node", self.required("node")?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::testing::{Asked, ScriptedControl};
    use esker_rpc::{Hello, JoinStage, Levels};
    use hyper::http::{HeaderMap, HeaderValue, Method, Uri, header};

    fn asked(method: &Method, host: &'static str, target: &'static str) -> Option<Call> {
        let hosting = Hosting { domains: vec!["s3.test".to_owned()] };
        let headers = HeaderMap::from_iter([(header::HOST, HeaderValue::from_static(host))]);
        route(&RequestHead::new(method, &Uri::from_static(target), &headers), &hosting).map(|row| row.call)
    }

    /// Sends a query to the path of `route`, with its method.
    async fn send(node: &ScriptedControl, route: Call, query: &str) -> Result<Reply, S3Error> {
        let query = Query::parse(query)?;
        let row = route.row().select(route.row().method, &query)?;
        row.check_parameters(&query)?;
        ask_node(node, row.call, query).await
    }

    #[test]
    fn an_operator_s_path_is_no_object_s() {
        assert_eq!(asked(&Method::GET, "10.0.0.1:9000", "/_esker/Status"), Some(Call::Status));
        assert_eq!(asked(&Method::GET, "s3.test", "/_esker/UpgradeStatus"), Some(Call::UpgradeStatus));
        assert_eq!(asked(&Method::POST, "s3.test", "/_esker/DrainNode?node=a"), Some(Call::DrainNode));
        assert_eq!(asked(&Method::GET, "bucket.s3.test", "/_esker/Status"), None, "a key of the bucket");
        assert_eq!(asked(&Method::PUT, "s3.test", "/_esker/Status"), None);
        assert_eq!(
            asked(&Method::GET, "s3.test", "/_esker/DrainNode?node=a"),
            None,
            "a link changes nothing"
        );
        assert_eq!(asked(&Method::GET, "s3.test", "/_esker/Other"), None);
        assert_eq!(asked(&Method::GET, "s3.test", "/esker/Status"), None);
    }

    #[tokio::test]
    async fn who_asks_is_told_that_nobody_knows() {
        let failing = ScriptedControl::failing(&ControlError::Unavailable("no leader".to_owned()));
        let failed = send(&failing, Call::Status, "").await.map(drop).expect_err("it fails");
        assert_eq!((failed.code, &*failed.message), (ErrorCode::ServiceUnavailable, "no leader"));
    }

    #[tokio::test]
    async fn commands_take_their_parameters_from_the_query() {
        let hello = Hello {
            node: NodeId(7),
            cluster: None,
            stage: JoinStage::Member,
            address: String::new(),
            peers: Vec::new(),
            levels: Levels::FIRST,
            metadata_nodes: Vec::new(),
        };
        let control = ScriptedControl::good(hello, "{}");
        for (action, query) in [
            (Call::DrainNode, "node=00000000000000ff"),
            (Call::ReplaceNode, "node=a&with=b&accept_data_loss=true"),
            (Call::ChangeSettings, "voters=5"),
            (Call::AddNode, "address=%5B::1%5D:9100"),
            (Call::RetireRootKey, "key=0a0b0c0d"),
            (Call::ReplaceDisk, "action=replace&disk=%2Fmnt%2Fd3"),
        ] {
            send(&control, action, query).await.map(drop).expect(query);
        }
        let voters = NonZeroU8::new(5);
        assert_eq!(
            control.asked(),
            [
                Asked::Admin(AdminRequest::Drain(NodeId(0xff))),
                Asked::Admin(AdminRequest::Replace(NodeId(0xa), Some(NodeId(0xb)), DataLoss::Accepted)),
                Asked::Admin(AdminRequest::ChangeSettings(SettingsChange { replicas: None, voters })),
                Asked::Admin(AdminRequest::Add("[::1]:9100".to_owned())),
                Asked::Admin(AdminRequest::RootKeys(RootKeysRequest::Retire("0a0b0c0d".to_owned()))),
                Asked::Admin(AdminRequest::Disks(DisksRequest::Replace("/mnt/d3".to_owned()))),
            ]
        );
        for (action, query) in [
            (Call::DrainNode, ""),
            (Call::DrainNode, "node=xyz"),
            (Call::ReplaceNode, "node=a&accept_data_loss=perhaps"),
            (Call::ChangeSettings, "replicas=0"),
            (Call::ReplaceDisk, "action=format&disk=%2Fmnt%2Fd3"),
            (Call::ReplaceDisk, "action=replace"),
            (Call::PlanErasure, "action=run"),
            (Call::PlanErasure, "action=plan&mode=4"),
            (Call::SetErasure, "action=set&bytes_per_second=0"),
            (Call::SetErasure, "action=set&mode=auto&speed=1"),
            (Call::AcceptDataLoss, "step=all&blobs=1.0.5"),
            (Call::AcceptDataLoss, "step=accept&blobs=1.0"),
            (Call::AcceptDataLoss, "step=accept&blobs=1.0.5_2.0.0"),
        ] {
            let refused = send(&control, action, query).await.map(drop).expect_err(query);
            assert_eq!(refused.code, ErrorCode::InvalidArgument, "{query}");
        }
        assert_eq!(control.asked().len(), 6, "what makes no sense is not done");
    }
}
