//! Controls a node in another process.

use crate::control::{
    Control, ControlError, DataLoss, DisksRequest, Formation, Hello, IdentityKeyBytes, RootKeysRequest,
    SettingsChange,
};
use crate::grpc::call::{Lost, within};
use crate::grpc::control::convert;
use crate::grpc::proto::control::control_client::ControlClient;
use crate::grpc::proto::control::{self as proto, hello_reply, identity_key_reply, status_reply};
use crate::transport::{AddressError, AuthChannel, Network, Plane, Purpose};
use async_trait::async_trait;
use esker_types::{FormatLevel, GroupId, NodeId, NodeInfo};
use std::time::Duration;
use tonic::{Code, Response, Status};

const PURPOSE: Purpose = Purpose("control");
/// For what a node answers from what it knows.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
/// For what has to be agreed upon, perhaps by a group that is just electing its leader.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);

/// A node that is reached over the network.
#[derive(Clone, Debug)]
pub struct RemoteControl {
    client: ControlClient<AuthChannel>,
}

impl RemoteControl {
    /// The node `to` at `address`, or with a `to` of 0 whoever is there.
    ///
    /// # Errors
    /// The address is of no use.
    pub fn new(network: &Network, to: NodeId, address: &str) -> Result<RemoteControl, AddressError> {
        let channel = network.channel(to, address, Plane::Data, PURPOSE)?;
        Ok(RemoteControl { client: ControlClient::new(channel) })
    }
}

fn done(reply: Result<proto::DoneReply, Lost>) -> Result<(), ControlError> {
    reply?.failure.map_or(Ok(()), |failure| Err(failure.into()))
}

/// What a node says that does not know a call: its release is older than that.
fn or_refused<R>(
    reply: Result<Response<R>, Status>,
    refused: impl FnOnce(proto::Failure) -> R,
) -> Result<Response<R>, Status> {
    match reply {
        Err(status) if status.code() == Code::Unimplemented => {
            let why = "this node runs an older release, which knows nothing of it: ask one that was upgraded";
            Ok(Response::new(refused(ControlError::Refused(why.to_owned()).into())))
        }
        reply => reply,
    }
}

fn text(reply: Result<proto::StatusReply, Lost>) -> Result<String, ControlError> {
    match reply?.result {
        Some(status_reply::Result::Json(json)) => Ok(json),
        Some(status_reply::Result::Failure(failure)) => Err(failure.into()),
        None => Err(Lost::malformed().into()),
    }
}

#[async_trait]
impl Control for RemoteControl {
    async fn hello(&self) -> Result<Hello, ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.hello(request).await };
        match within(ANSWER_LIMIT, proto::HelloRequest {}, call).await?.result {
            Some(hello_reply::Result::Hello(hello)) => {
                convert::read_hello(hello).ok_or_else(|| Lost::malformed().into())
            }
            Some(hello_reply::Result::Failure(failure)) => Err(failure.into()),
            None => Err(Lost::malformed().into()),
        }
    }

    async fn form(&self, formation: Formation) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.form(request).await };
        done(within(CHANGE_LIMIT, convert::formation(formation), call).await)
    }

    async fn join(&self, node: NodeId, info: NodeInfo, newest: FormatLevel) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.join(request).await };
        let newest_level = newest.number().into();
        let request = proto::JoinRequest { node: node.0, info: Some(convert::info(info)), newest_level };
        done(within(CHANGE_LIMIT, request, call).await)
    }

    async fn invite(&self, seed: String) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.invite(request).await };
        done(within(CHANGE_LIMIT, proto::InviteRequest { seed }, call).await)
    }

    async fn status(&self) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.status(request).await };
        text(within(ANSWER_LIMIT * 2, proto::StatusRequest {}, call).await)
    }

    async fn metric_history(&self, node: NodeId) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.metric_history(request).await };
        text(within(ANSWER_LIMIT, proto::MetricHistoryRequest { node: node.0 }, call).await)
    }

    async fn replica_status(&self, group: GroupId) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.replica_status(request).await };
        text(within(ANSWER_LIMIT, proto::ReplicaStatusRequest { group: group.0.into() }, call).await)
    }

    async fn drain(&self, node: NodeId) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.drain(request).await };
        done(within(CHANGE_LIMIT, proto::DrainRequest { node: node.0 }, call).await)
    }

    async fn undrain(&self, node: NodeId) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.undrain(request).await };
        done(within(CHANGE_LIMIT, proto::UndrainRequest { node: node.0 }, call).await)
    }

    async fn remove(&self, node: NodeId) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.remove(request).await };
        done(within(CHANGE_LIMIT, proto::RemoveRequest { node: node.0 }, call).await)
    }

    async fn replace(&self, old: NodeId, new: Option<NodeId>, loss: DataLoss) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.replace(request).await };
        let request = proto::ReplaceRequest {
            old: old.0,
            new: new.map(|node| node.0),
            accept_data_loss: loss == DataLoss::Accepted,
        };
        done(within(CHANGE_LIMIT, request, call).await)
    }

    async fn change_settings(&self, change: SettingsChange) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let call = |request| async move { client.change_settings(request).await };
        done(within(CHANGE_LIMIT, convert::settings_change(change), call).await)
    }

    async fn upgrade(&self) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let refused = |failure| proto::StatusReply { result: Some(status_reply::Result::Failure(failure)) };
        let call = |request| async move { or_refused(client.upgrade(request).await, refused) };
        text(within(ANSWER_LIMIT * 2, proto::UpgradeRequest {}, call).await)
    }

    async fn finish_upgrade(&self) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let refused = |failure| proto::DoneReply { failure: Some(failure) };
        let call = |request| async move { or_refused(client.finish_upgrade(request).await, refused) };
        done(within(CHANGE_LIMIT, proto::FinishUpgradeRequest {}, call).await)
    }

    async fn identity_key(&self) -> Result<IdentityKeyBytes, ControlError> {
        let mut client = self.client.clone();
        let refused =
            |failure| proto::IdentityKeyReply { result: Some(identity_key_reply::Result::Failure(failure)) };
        let call = |request| async move { or_refused(client.identity_key(request).await, refused) };
        match within(ANSWER_LIMIT, proto::IdentityKeyRequest {}, call).await?.result {
            Some(identity_key_reply::Result::Key(key)) => {
                key.as_ref().try_into().map(IdentityKeyBytes).map_err(|_| Lost::malformed().into())
            }
            Some(identity_key_reply::Result::Failure(failure)) => Err(failure.into()),
            None => Err(Lost::malformed().into()),
        }
    }

    async fn replace_identity_key(&self) -> Result<(), ControlError> {
        let mut client = self.client.clone();
        let refused = |failure| proto::DoneReply { failure: Some(failure) };
        let call = |request| async move { or_refused(client.replace_identity_key(request).await, refused) };
        done(within(CHANGE_LIMIT, proto::ReplaceIdentityKeyRequest {}, call).await)
    }

    async fn disks(&self, request: DisksRequest) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let refused = |failure| proto::StatusReply { result: Some(status_reply::Result::Failure(failure)) };
        let call = |request| async move { or_refused(client.disks(request).await, refused) };
        let (limit, replace) = match request {
            DisksRequest::List => (ANSWER_LIMIT, String::new()),
            DisksRequest::Replace(address) => (CHANGE_LIMIT, address),
        };
        text(within(limit, proto::DisksRequest { replace }, call).await)
    }

    async fn root_keys(&self, request: RootKeysRequest) -> Result<String, ControlError> {
        let mut client = self.client.clone();
        let refused = |failure| proto::StatusReply { result: Some(status_reply::Result::Failure(failure)) };
        let call = |request| async move { or_refused(client.root_keys(request).await, refused) };
        text(within(CHANGE_LIMIT, convert::root_keys_request(request), call).await)
    }
}
