//! A node that is asked by S3's port, with signed requests, by whoever has no cluster's secret.

use crate::error::{NOT_S3, is_not_s3};
use async_trait::async_trait;
use esker_client::{Client, Method, Refusal, Request, StatusCode};
use esker_rpc::{
    Control, ControlError, DataLoss, DisksRequest, Formation, Hello, RootKeysRequest, SettingsChange,
};
use esker_types::{FormatLevel, NodeId, NodeInfo};
use serde::Deserialize;
use std::time::Duration;

/// How long a command may take that all nodes have to agree upon.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Asks a node by its S3 port.
pub(super) struct S3Port(pub(super) Client);

pub(super) fn question(action: &str) -> Request {
    Request::operator(Method::GET, action)
}

pub(super) fn command(action: &str) -> Request {
    Request::operator(Method::POST, action).timeout(COMMAND_TIMEOUT)
}

impl S3Port {
    /// Returns the reply, or the error that the port for nodes would give.
    pub(super) async fn send(&self, request: Request) -> Result<String, ControlError> {
        self.0.text(request).await.map_err(|error| match error {
            esker_client::Error::Unreachable { reason, .. } => ControlError::Unavailable(reason),
            esker_client::Error::Refused(refusal) => refused(refusal),
            error => ControlError::Refused(error.to_string()),
        })
    }
}

pub(super) fn refused(refusal: Refusal) -> ControlError {
    if is_not_s3(&refusal) {
        return ControlError::Refused(format!("{refusal}\n{NOT_S3}"));
    }
    let Refusal { status, code, message } = refusal;
    match (status, code.as_str()) {
        (StatusCode::FORBIDDEN, _) => ControlError::Denied(message),
        (StatusCode::SERVICE_UNAVAILABLE, _) => ControlError::Unavailable(message),
        (_, "InvalidRequest" | "NoSuchKey") => ControlError::Refused(message),
        (_, "InvalidBucketName") => ControlError::Refused(
            "this node runs an older release, which does not answer this here".to_owned(),
        ),
        _ => ControlError::Refused(format!("{status}: {message}")),
    }
}

/// What only nodes ask of one another.
fn for_nodes<T>() -> Result<T, ControlError> {
    Err(ControlError::Refused("only the nodes of a cluster ask this, by its secret".to_owned()))
}

#[async_trait]
impl Control for S3Port {
    async fn status(&self) -> Result<String, ControlError> {
        self.send(question("Status")).await
    }

    async fn upgrade(&self) -> Result<String, ControlError> {
        self.send(question("UpgradeStatus")).await
    }

    async fn hello(&self) -> Result<Hello, ControlError> {
        for_nodes()
    }

    async fn form(&self, _: Formation) -> Result<(), ControlError> {
        for_nodes()
    }

    async fn join(&self, _: NodeId, _: NodeInfo, _: FormatLevel) -> Result<(), ControlError> {
        for_nodes()
    }

    async fn invite(&self, _: String) -> Result<(), ControlError> {
        for_nodes()
    }

    async fn drain(&self, node: NodeId) -> Result<(), ControlError> {
        self.send(command("DrainNode").query("node", node)).await.map(drop)
    }

    async fn undrain(&self, node: NodeId) -> Result<(), ControlError> {
        self.send(command("UndrainNode").query("node", node)).await.map(drop)
    }

    async fn remove(&self, node: NodeId) -> Result<(), ControlError> {
        self.send(command("RemoveNode").query("node", node)).await.map(drop)
    }

    async fn replace(&self, old: NodeId, new: Option<NodeId>, loss: DataLoss) -> Result<(), ControlError> {
        let request = command("ReplaceNode").query("node", old).query_some("with", new);
        self.send(request.query_some("accept_data_loss", (loss == DataLoss::Accepted).then_some(true)))
            .await
            .map(drop)
    }

    async fn change_settings(&self, change: SettingsChange) -> Result<(), ControlError> {
        let SettingsChange { replicas, voters } = change;
        self.send(command("ChangeSettings").query_some("replicas", replicas).query_some("voters", voters))
            .await
            .map(drop)
    }

    async fn finish_upgrade(&self) -> Result<(), ControlError> {
        self.send(command("FinishUpgrade")).await.map(drop)
    }

    async fn replace_identity_key(&self) -> Result<(), ControlError> {
        self.send(command("ReplaceIdentityKey")).await.map(drop)
    }

    async fn root_keys(&self, request: RootKeysRequest) -> Result<String, ControlError> {
        match request {
            RootKeysRequest::Show => self.send(question("ListRootKeys")).await,
            RootKeysRequest::Retire(key) => self.send(command("RetireRootKey").query("key", key)).await,
            RootKeysRequest::Reset => self.send(command("ResetRootKeys")).await,
        }
    }

    async fn disks(&self, request: DisksRequest) -> Result<String, ControlError> {
        let DisksRequest::Replace(address) = request else { return for_nodes() };
        self.send(command("Disks").query("action", "replace").query("disk", address)).await
    }

    async fn add(&self, address: String) -> Result<NodeId, ControlError> {
        let told = self.send(command("AddNode").query("address", address)).await?;
        let added = serde_json::from_str::<AddedNode>(&told).ok();
        let node = added.and_then(|added| u64::from_str_radix(&added.node, 16).ok());
        node.map(NodeId).ok_or_else(|| ControlError::Refused(format!("the node answers nonsense: {told}")))
    }
}

#[derive(Deserialize)]
struct AddedNode {
    node: String,
}
