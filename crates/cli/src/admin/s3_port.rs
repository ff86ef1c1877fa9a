//! A node that is asked by S3's port, with signed requests, by whoever has no cluster's secret.

use crate::profile::{Found, Reach};
use crate::s3_client::{Keys, S3Client, element};
use async_trait::async_trait;
use esker_gateway::OperatorAction;
use esker_rpc::{Control, ControlError, DataLoss, Formation, Hello, RootKeysRequest, SettingsChange};
use esker_s3::encoding::encode;
use esker_types::{FormatLevel, NodeId, NodeInfo};
use hyper::StatusCode;
use serde::Deserialize;
use std::time::Duration;

/// Asks a node by its S3 port.
pub(super) struct S3Port(S3Client);

impl S3Port {
    /// The node that the AWS clients use.
    ///
    /// # Errors
    /// What is missing, or of no use.
    pub(super) fn new(access: Reach) -> Result<S3Port, String> {
        let Found { endpoint, region, ca_file, access_key, secret_key, session_token } = access.find()?;
        let keys = Keys { access_key, secret_key, session_token, region };
        S3Client::new(&endpoint, ca_file.as_deref(), keys).map(S3Port)
    }

    /// Who is asked, for people.
    pub(super) fn endpoint(&self) -> String {
        self.0.endpoint()
    }

    pub(super) async fn ask(&self, question: OperatorAction) -> Result<String, ControlError> {
        read(self.0.get(&path(question, &[])).await)
    }

    /// A command that may take long.
    pub(super) async fn command_within(
        &self,
        limit: Duration,
        command: OperatorAction,
        parameters: &[(&str, String)],
    ) -> Result<String, ControlError> {
        read(self.0.post_within(&path(command, parameters), limit).await)
    }

    pub(super) async fn command(
        &self,
        command: OperatorAction,
        parameters: &[(&str, String)],
    ) -> Result<String, ControlError> {
        read(self.0.post(&path(command, parameters)).await)
    }
}

/// Where a node answers something.
fn path(action: OperatorAction, parameters: &[(&str, String)]) -> String {
    let parameters: Vec<String> =
        parameters.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
    let separator = if parameters.is_empty() { "" } else { "?" };
    format!("/_esker/{}{separator}{}", action.name(), parameters.join("&"))
}

fn read(answer: Result<(StatusCode, String), String>) -> Result<String, ControlError> {
    let (status, text) = answer.map_err(ControlError::Unavailable)?;
    if status == StatusCode::OK {
        return Ok(text);
    }
    let why = element(&text, "Message").unwrap_or(text.as_str()).to_owned();
    Err(match (status, element(&text, "Code")) {
        (StatusCode::FORBIDDEN, _) => ControlError::Denied(why),
        (StatusCode::SERVICE_UNAVAILABLE, _) => ControlError::Unavailable(why),
        (_, Some("InvalidRequest" | "NoSuchKey")) => ControlError::Refused(why),
        (_, Some("InvalidBucketName")) => ControlError::Refused(
            "this node runs an older release, which does not answer this here".to_owned(),
        ),
        _ => ControlError::Refused(format!("{status}: {why}")),
    })
}

/// What only nodes ask of one another.
fn for_nodes<T>() -> Result<T, ControlError> {
    Err(ControlError::Refused("only the nodes of a cluster ask this, by its secret".to_owned()))
}

#[async_trait]
impl Control for S3Port {
    async fn status(&self) -> Result<String, ControlError> {
        self.ask(OperatorAction::Status).await
    }

    async fn upgrade(&self) -> Result<String, ControlError> {
        self.ask(OperatorAction::UpgradeStatus).await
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
        self.command(OperatorAction::DrainNode, &[("node", node.to_string())]).await.map(drop)
    }

    async fn undrain(&self, node: NodeId) -> Result<(), ControlError> {
        self.command(OperatorAction::UndrainNode, &[("node", node.to_string())]).await.map(drop)
    }

    async fn remove(&self, node: NodeId) -> Result<(), ControlError> {
        self.command(OperatorAction::RemoveNode, &[("node", node.to_string())]).await.map(drop)
    }

    async fn replace(&self, old: NodeId, new: Option<NodeId>, loss: DataLoss) -> Result<(), ControlError> {
        let mut parameters = vec![("node", old.to_string())];
        parameters.extend(new.map(|new| ("with", new.to_string())));
        if loss == DataLoss::Accepted {
            parameters.push(("accept_data_loss", "true".to_owned()));
        }
        self.command(OperatorAction::ReplaceNode, &parameters).await.map(drop)
    }

    async fn change_settings(&self, change: SettingsChange) -> Result<(), ControlError> {
        let SettingsChange { replicas, voters } = change;
        let given = [("replicas", replicas), ("voters", voters)];
        let parameters: Vec<(&str, String)> =
            given.into_iter().filter_map(|(name, value)| Some((name, value?.to_string()))).collect();
        self.command(OperatorAction::ChangeSettings, &parameters).await.map(drop)
    }

    async fn finish_upgrade(&self) -> Result<(), ControlError> {
        self.command(OperatorAction::FinishUpgrade, &[]).await.map(drop)
    }

    async fn replace_identity_key(&self) -> Result<(), ControlError> {
        self.command(OperatorAction::ReplaceIdentityKey, &[]).await.map(drop)
    }

    async fn root_keys(&self, request: RootKeysRequest) -> Result<String, ControlError> {
        match request {
            RootKeysRequest::Show => self.ask(OperatorAction::ListRootKeys).await,
            RootKeysRequest::Retire(key) => {
                self.command(OperatorAction::RetireRootKey, &[("key", key)]).await
            }
            RootKeysRequest::Reset => self.command(OperatorAction::ResetRootKeys, &[]).await,
        }
    }

    async fn add(&self, address: String) -> Result<NodeId, ControlError> {
        let told = self.command(OperatorAction::AddNode, &[("address", address)]).await?;
        let added = serde_json::from_str::<AddedNode>(&told).ok();
        let node = added.and_then(|added| u64::from_str_radix(&added.node, 16).ok());
        node.map(NodeId).ok_or_else(|| ControlError::Refused(format!("the node answers nonsense: {told}")))
    }
}

#[derive(Deserialize)]
struct AddedNode {
    node: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_encoded() {
        let path = path(OperatorAction::AddNode, &[("address", "[::1]:9100".to_owned())]);
        assert_eq!(path, "/_esker/AddNode?address=%5B%3A%3A1%5D%3A9100");
    }

    #[test]
    fn what_went_wrong_is_read_from_the_error_document() {
        let document = "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>";
        let refused = read(Ok((StatusCode::FORBIDDEN, document.to_owned())));
        assert_eq!(refused, Err(ControlError::Denied("Access Denied".to_owned())));
        assert_eq!(element("<html>", "Code"), None);
    }
}
