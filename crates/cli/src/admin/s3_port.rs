//! A node that is asked by S3's port, with signed requests, by whoever has no cluster's secret.

use crate::error::{NOT_S3, is_not_s3};
use async_trait::async_trait;
use esker_client::api::Call;
use esker_client::{Client, Refusal, Request, StatusCode};
use esker_rpc::{
    AdminApi, AdminRequest, ControlError, DataLoss, DisksRequest, RootKeysRequest, SettingsChange,
};
use std::time::Duration;

/// How long a command may take that all nodes have to agree upon.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Asks a node by its S3 port.
pub(super) struct S3Port(pub(super) Client);

pub(super) fn command(call: Call) -> Request {
    call.request().timeout(COMMAND_TIMEOUT)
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

/// The requests that commands send to either port.
#[async_trait]
impl AdminApi for S3Port {
    async fn operate(&self, request: AdminRequest) -> Result<String, ControlError> {
        use AdminRequest::*;
        let request = match request {
            Status => Call::Status.request(),
            Add(address) => command(Call::AddNode).query("address", address),
            Drain(node) => command(Call::DrainNode).query("node", node),
            Undrain(node) => command(Call::UndrainNode).query("node", node),
            Remove(node) => command(Call::RemoveNode).query("node", node),
            Replace(old, new, loss) => command(Call::ReplaceNode)
                .query("node", old)
                .query_some("with", new)
                .query_some("accept_data_loss", (loss == DataLoss::Accepted).then_some(true)),
            ChangeSettings(SettingsChange { replicas, voters }) => {
                command(Call::ChangeSettings).query_some("replicas", replicas).query_some("voters", voters)
            }
            UpgradeStatus => Call::UpgradeStatus.request(),
            FinishUpgrade => command(Call::FinishUpgrade),
            ReplaceIdentityKey => command(Call::ReplaceIdentityKey),
            RootKeys(RootKeysRequest::Show) => Call::ListRootKeys.request(),
            RootKeys(RootKeysRequest::Retire(key)) => command(Call::RetireRootKey).query("key", key),
            RootKeys(RootKeysRequest::Reset) => command(Call::ResetRootKeys),
            Disks(DisksRequest::Replace(address)) => command(Call::ReplaceDisk).query("disk", address),
            other => return Err(ControlError::Refused(format!("{other:?} has only one port"))),
        };
        self.send(request).await
    }
}
