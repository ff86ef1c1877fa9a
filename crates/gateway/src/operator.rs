//! What operators ask and command by S3's port, signed like any request: `GET /_esker/Status`, `POST /_esker/DrainNode?node=ID`.
//! So they need no other port and no other secret, which a node on its own does not have.
//!
//! No name of a bucket begins with an underscore, so these paths hide no object.

mod backup;
mod erasure;

use crate::keys::KeyAction;
use crate::reply::{Reply, json};
use esker_access::Action;
use esker_rpc::{
    AdminApi, AdminRequest, ControlError, DataLoss, DisksRequest, RootKeysRequest, SettingsChange,
};
use esker_s3::request::query::Query;
use esker_s3::request::{Hosting, RequestHead};
use esker_s3::{ErrorCode, S3Error};
use esker_types::NodeId;
use hyper::http::{Method, StatusCode};
use std::num::NonZeroU8;
use std::str::FromStr;

const PREFIX: &str = "/_esker/";

/// A question or a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperatorAction {
    /// The state of the cluster.
    Status,
    /// The last day of the metrics of `node`.
    MetricHistory,
    /// The format levels that its nodes know.
    UpgradeStatus,
    /// Holds garbage for the backup `holder`; `step` is `take`, `renew` or `release`.
    HoldBackup,
    /// For a backup: the blob `data`, `chunk` of `length` bytes, or without these the rows of the index.
    ReadBackup,
    /// Finds the lost ones among `blobs`; `step` is `find`, `read` or `accept`.
    AcceptDataLoss,
    /// The keys of root, without their secrets.
    ListRootKeys,
    /// Something about the key ring.
    Key(KeyAction),
    /// What `account` holds and may hold.
    GetAccountQuota,
    /// Limits `account` to `bytes`, which may be `none`.
    PutAccountQuota,
    /// Takes in the empty node at `address`, which waits for it.
    AddNode,
    /// Moves the data and votes of `node` away.
    DrainNode,
    /// Takes that back.
    UndrainNode,
    /// Removes `node`, which holds nothing any more.
    RemoveNode,
    /// Declares `node` lost for good. `with` takes its place; `accept_data_loss=true` says that its data may be lost.
    ReplaceNode,
    /// With `action=replace`, uses the new or repaired disk whose address is `disk`.
    Disks,
    /// Changes `replicas` and `voters`.
    ChangeSettings,
    /// `action` is `status`, or `plan` with an optional `mode`.
    ReadErasure,
    /// `action` is `set` or `run`.
    ChangeErasure,
    /// The Raft groups.
    ReadGroups,
    /// `action` is `set` with `count`, or `assign` with `bucket` and `to`.
    ChangeGroups,
    /// Ends an upgrade.
    FinishUpgrade,
    /// Ends the pair of root's keys whose id is `key`.
    RetireRootKey,
    /// Makes a new pair.
    ResetRootKeys,
    /// Makes a new identity key in place of one that no node has any more.
    ReplaceIdentityKey,
}

impl OperatorAction {
    /// All of them.
    pub const ALL: [OperatorAction; 28] = [
        OperatorAction::Status,
        OperatorAction::MetricHistory,
        OperatorAction::UpgradeStatus,
        OperatorAction::HoldBackup,
        OperatorAction::ReadBackup,
        OperatorAction::AcceptDataLoss,
        OperatorAction::ListRootKeys,
        OperatorAction::Key(KeyAction::List),
        OperatorAction::Key(KeyAction::Activate),
        OperatorAction::Key(KeyAction::Rewrap),
        OperatorAction::Key(KeyAction::EncryptBucket),
        OperatorAction::GetAccountQuota,
        OperatorAction::PutAccountQuota,
        OperatorAction::AddNode,
        OperatorAction::DrainNode,
        OperatorAction::UndrainNode,
        OperatorAction::RemoveNode,
        OperatorAction::ReplaceNode,
        OperatorAction::Disks,
        OperatorAction::ChangeSettings,
        OperatorAction::ReadErasure,
        OperatorAction::ChangeErasure,
        OperatorAction::ReadGroups,
        OperatorAction::ChangeGroups,
        OperatorAction::FinishUpgrade,
        OperatorAction::RetireRootKey,
        OperatorAction::ResetRootKeys,
        OperatorAction::ReplaceIdentityKey,
    ];

    /// Its name in paths.
    pub fn name(self) -> &'static str {
        match self {
            OperatorAction::Status => "Status",
            OperatorAction::MetricHistory => "MetricHistory",
            OperatorAction::UpgradeStatus => "UpgradeStatus",
            OperatorAction::HoldBackup => "HoldBackup",
            OperatorAction::ReadBackup => "ReadBackup",
            OperatorAction::Disks => "Disks",
            OperatorAction::ReadErasure | OperatorAction::ChangeErasure => "Erasure",
            OperatorAction::ReadGroups | OperatorAction::ChangeGroups => "Groups",
            // Policies name the others so.
            other => other.permission().text().trim_start_matches("esker:"),
        }
    }

    /// What whoever asks must be allowed.
    pub(crate) fn permission(self) -> Action {
        match self {
            OperatorAction::Status | OperatorAction::UpgradeStatus => Action::GetStatus,
            OperatorAction::HoldBackup | OperatorAction::ReadBackup => Action::CreateBackup,
            OperatorAction::AcceptDataLoss => Action::AcceptDataLoss,
            OperatorAction::MetricHistory | OperatorAction::ReadErasure => Action::GetStatus,
            OperatorAction::ListRootKeys => Action::ListRootKeys,
            OperatorAction::Key(action) => action.permission(),
            OperatorAction::GetAccountQuota => Action::GetAccountQuota,
            OperatorAction::PutAccountQuota => Action::PutAccountQuota,
            OperatorAction::AddNode => Action::AddNode,
            OperatorAction::DrainNode => Action::DrainNode,
            OperatorAction::UndrainNode => Action::UndrainNode,
            OperatorAction::RemoveNode => Action::RemoveNode,
            OperatorAction::ReplaceNode | OperatorAction::Disks => Action::ReplaceNode,
            OperatorAction::ChangeSettings | OperatorAction::ChangeErasure => Action::ChangeSettings,
            OperatorAction::ReadGroups => Action::GetStatus,
            OperatorAction::ChangeGroups => Action::ChangeSettings,
            OperatorAction::FinishUpgrade => Action::FinishUpgrade,
            OperatorAction::RetireRootKey => Action::RetireRootKey,
            OperatorAction::ResetRootKeys => Action::ResetRootKeys,
            OperatorAction::ReplaceIdentityKey => Action::ReplaceIdentityKey,
        }
    }

    /// Whether it is a command, which is posted, and no question.
    pub fn is_change(self) -> bool {
        self.parameters().is_some()
    }

    /// All parameters of a command; any other is refused. `None` for a question: those were released ignoring unknown ones.
    pub(crate) fn parameters(self) -> Option<&'static [&'static str]> {
        Some(match self {
            OperatorAction::HoldBackup => &["step", "holder", "skip"],
            OperatorAction::AcceptDataLoss => &["step", "blobs"],
            OperatorAction::Key(KeyAction::Activate) | OperatorAction::RetireRootKey => &["key"],
            OperatorAction::Key(KeyAction::Rewrap) => &["from", "after"],
            OperatorAction::Key(KeyAction::EncryptBucket) => &["bucket", "after"],
            OperatorAction::PutAccountQuota => &["account", "bytes"],
            OperatorAction::AddNode => &["address"],
            OperatorAction::DrainNode | OperatorAction::UndrainNode | OperatorAction::RemoveNode => &["node"],
            OperatorAction::ReplaceNode => &["node", "with", "accept_data_loss"],
            OperatorAction::Disks => &["action", "disk"],
            OperatorAction::ChangeSettings => &["replicas", "voters"],
            OperatorAction::ChangeErasure => &erasure::PARAMETERS,
            OperatorAction::ChangeGroups => &["action", "count", "bucket", "to"],
            OperatorAction::FinishUpgrade
            | OperatorAction::ResetRootKeys
            | OperatorAction::ReplaceIdentityKey => &[],
            OperatorAction::Status
            | OperatorAction::UpgradeStatus
            | OperatorAction::MetricHistory
            | OperatorAction::ListRootKeys
            | OperatorAction::Key(KeyAction::List)
            | OperatorAction::ReadBackup
            | OperatorAction::GetAccountQuota
            | OperatorAction::ReadErasure
            | OperatorAction::ReadGroups => return None,
        })
    }

    /// Whether it is a step of a backup.
    pub(crate) fn is_backup(self) -> bool {
        matches!(self, OperatorAction::HoldBackup | OperatorAction::ReadBackup)
    }

    /// Whether no policy can allow it: only root itself may do it.
    pub(crate) fn is_for_root(self) -> bool {
        matches!(
            self,
            OperatorAction::RetireRootKey
                | OperatorAction::ResetRootKeys
                | OperatorAction::ReplaceIdentityKey
                | OperatorAction::AcceptDataLoss
        )
    }

    /// What a request asks, if it is an operator's.
    pub(crate) fn of(head: &RequestHead<'_>, hosting: &Hosting) -> Option<OperatorAction> {
        let name = head.path.strip_prefix(PREFIX)?;
        let method = |action: OperatorAction| if action.is_change() { Method::POST } else { Method::GET };
        let is_meant = |action: &OperatorAction| action.name() == name && method(*action) == *head.method;
        let action = OperatorAction::ALL.into_iter().find(is_meant)?;
        // Where the host names a bucket, the path is a key of it.
        hosting.resolve(head).is_err().then_some(action)
    }

    /// Does it, and answers with JSON, or with the bytes of a backup.
    ///
    /// # Errors
    /// `InvalidArgument` for parameters that make no sense, `ServiceUnavailable` if nobody can do it now, `NoSuchKey` if there is
    /// no such node, `InvalidRequest` if it can't be done.
    pub(crate) async fn answer(self, query: &str, control: Option<&dyn AdminApi>) -> Result<Reply, S3Error> {
        let control = control.ok_or_else(|| S3Error::not_implemented(self.name()))?;
        let given = Parameters(Query::parse(query)?);
        let reply = match self {
            OperatorAction::HoldBackup => control.backup(backup::hold(&given)?).await.map(backup::reply),
            OperatorAction::ReadBackup => control.backup(backup::read(&given)?).await.map(backup::reply),
            OperatorAction::AcceptDataLoss => control.backup(backup::lost(&given)?).await.map(backup::reply),
            _ => self.carry_out(&given, control).await?.map(|told| json(StatusCode::OK, told)),
        };
        reply.map_err(|error| match error {
            ControlError::Unavailable(why) => S3Error::message(ErrorCode::ServiceUnavailable, why),
            error @ ControlError::NoSuchNode(_) => S3Error::message(ErrorCode::NoSuchKey, error.to_string()),
            other => S3Error::message(ErrorCode::InvalidRequest, other.to_string()),
        })
    }

    async fn carry_out(
        self,
        given: &Parameters,
        control: &dyn AdminApi,
    ) -> Result<Result<String, ControlError>, S3Error> {
        let done = match self {
            OperatorAction::Status => return Ok(control.status().await),
            OperatorAction::MetricHistory => {
                return Ok(control.operate(AdminRequest::MetricHistory(given.node()?)).await);
            }
            OperatorAction::UpgradeStatus => return Ok(control.operate(AdminRequest::UpgradeStatus).await),
            // These are not answered with JSON.
            OperatorAction::HoldBackup | OperatorAction::ReadBackup | OperatorAction::AcceptDataLoss => {
                return Err(ErrorCode::InternalError.into());
            }
            OperatorAction::ReadErasure => {
                return Ok(control.operate(AdminRequest::Erasure(erasure::question(given)?)).await);
            }
            OperatorAction::ChangeErasure => {
                return Ok(control.operate(AdminRequest::Erasure(erasure::command(given)?)).await);
            }
            OperatorAction::ListRootKeys => {
                return Ok(control.operate(AdminRequest::RootKeys(RootKeysRequest::Show)).await);
            }
            OperatorAction::ResetRootKeys => {
                return Ok(control.operate(AdminRequest::RootKeys(RootKeysRequest::Reset)).await);
            }
            OperatorAction::RetireRootKey => {
                let id = given.required("key")?.to_owned();
                return Ok(control.operate(AdminRequest::RootKeys(RootKeysRequest::Retire(id))).await);
            }
            // The gateway answers these itself.
            OperatorAction::Key(_)
            | OperatorAction::ReadGroups
            | OperatorAction::ChangeGroups
            | OperatorAction::GetAccountQuota
            | OperatorAction::PutAccountQuota => {
                return Err(ErrorCode::InternalError.into());
            }
            OperatorAction::AddNode => {
                control.operate(AdminRequest::Add(given.required("address")?.to_owned())).await
            }
            OperatorAction::Disks => {
                let request = match given.required("action")? {
                    "replace" => DisksRequest::Replace(given.required("disk")?.to_owned()),
                    _ => return Err(invalid("action")),
                };
                return Ok(control.operate(AdminRequest::Disks(request)).await);
            }
            OperatorAction::DrainNode => control.operate(AdminRequest::Drain(given.node()?)).await,
            OperatorAction::UndrainNode => control.operate(AdminRequest::Undrain(given.node()?)).await,
            OperatorAction::RemoveNode => control.operate(AdminRequest::Remove(given.node()?)).await,
            OperatorAction::ReplaceNode => {
                let with = given.0.get("with").map(|id| node("with", id)).transpose()?;
                let loss = match given.parsed::<bool>("accept_data_loss")? {
                    Some(true) => DataLoss::Accepted,
                    _ => DataLoss::Refused,
                };
                control.operate(AdminRequest::Replace(given.node()?, with, loss)).await
            }
            OperatorAction::ChangeSettings => {
                control.operate(AdminRequest::ChangeSettings(given.settings()?)).await
            }
            OperatorAction::FinishUpgrade => control.operate(AdminRequest::FinishUpgrade).await,
            OperatorAction::ReplaceIdentityKey => control.operate(AdminRequest::ReplaceIdentityKey).await,
        };
        Ok(done)
    }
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
    use hyper::http::{HeaderMap, HeaderValue, Uri, header};

    fn asked(method: &Method, host: &'static str, target: &'static str) -> Option<OperatorAction> {
        let hosting = Hosting { domains: vec!["s3.test".to_owned()] };
        let headers = HeaderMap::from_iter([(header::HOST, HeaderValue::from_static(host))]);
        OperatorAction::of(&RequestHead::new(method, &Uri::from_static(target), &headers), &hosting)
    }

    #[test]
    fn an_operator_s_path_is_no_object_s() {
        assert_eq!(asked(&Method::GET, "10.0.0.1:9000", "/_esker/Status"), Some(OperatorAction::Status));
        assert_eq!(
            asked(&Method::GET, "s3.test", "/_esker/UpgradeStatus"),
            Some(OperatorAction::UpgradeStatus)
        );
        assert_eq!(
            asked(&Method::POST, "s3.test", "/_esker/DrainNode?node=a"),
            Some(OperatorAction::DrainNode)
        );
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
        let failed = OperatorAction::Status.answer("", Some(&failing)).await.map(drop).expect_err("it fails");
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
        };
        let control = ScriptedControl::good(hello, "{}");
        for (action, query) in [
            (OperatorAction::DrainNode, "node=00000000000000ff"),
            (OperatorAction::ReplaceNode, "node=a&with=b&accept_data_loss=true"),
            (OperatorAction::ChangeSettings, "voters=5"),
            (OperatorAction::AddNode, "address=%5B::1%5D:9100"),
            (OperatorAction::RetireRootKey, "key=0a0b0c0d"),
            (OperatorAction::Disks, "action=replace&disk=%2Fmnt%2Fd3"),
        ] {
            action.answer(query, Some(&control)).await.map(drop).expect(query);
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
            (OperatorAction::DrainNode, ""),
            (OperatorAction::DrainNode, "node=xyz"),
            (OperatorAction::ReplaceNode, "node=a&accept_data_loss=perhaps"),
            (OperatorAction::ChangeSettings, "replicas=0"),
            (OperatorAction::Disks, "action=format&disk=%2Fmnt%2Fd3"),
            (OperatorAction::Disks, "action=replace"),
            (OperatorAction::ReadErasure, "action=run"),
            (OperatorAction::ReadErasure, "action=plan&mode=4"),
            (OperatorAction::ChangeErasure, "action=set&bytes_per_second=0"),
            (OperatorAction::ChangeErasure, "action=set&mode=auto&speed=1"),
            (OperatorAction::AcceptDataLoss, "step=all&blobs=1.0.5"),
            (OperatorAction::AcceptDataLoss, "step=accept&blobs=1.0"),
            (OperatorAction::AcceptDataLoss, "step=accept&blobs=1.0.5_2.0.0"),
        ] {
            let refused = action.answer(query, Some(&control)).await.map(drop).expect_err(query);
            assert_eq!(refused.code, ErrorCode::InvalidArgument, "{query}");
        }
        assert_eq!(control.asked().len(), 6, "what makes no sense is not done");
    }
}
