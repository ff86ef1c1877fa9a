//! The audit log's lines for commands that come through the cluster port. They pass no gateway, and a node may have none.

use super::error_code;
use crate::request_trace::{AuditSink, write_command};
use esker_client::api::Call;
use esker_rpc::{AdminRequest, ControlError, DataLoss, DisksRequest, RootKeysRequest, SettingsChange};
use esker_types::Timestamp;
use std::fmt::Display;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

/// Records the commands that the cluster's secret authorizes.
#[derive(Default)]
pub struct CommandLog(OnceLock<Arc<dyn AuditSink>>);

impl CommandLog {
    /// Until this is called, nothing is written.
    pub fn open(&self, sink: Arc<dyn AuditSink>) {
        self.0.get_or_init(|| sink);
    }

    /// Writes the line that the same call would get at the S3 port, unless the request only reads.
    pub fn write(
        &self,
        at: Timestamp,
        source: Option<IpAddr>,
        request: &AdminRequest,
        outcome: Option<Result<(), &ControlError>>,
    ) {
        if let (Some(sink), Some((call, parameters))) = (self.0.get(), change(request)) {
            let is_withheld = call.names_key() && !matches!(outcome, Some(Ok(())));
            let (operation, resource) =
                (call.row().path(), if is_withheld { "" } else { parameters.trim_start() });
            write_command(&**sink, at, source, operation, resource, outcome.map(|it| it.map_err(error_code)));
        }
    }
}

/// The call and parameters that a request has at the S3 port. None if it only reads, or the cluster port does not take it.
fn change(request: &AdminRequest) -> Option<(Call, String)> {
    use AdminRequest::*;
    Some(match request {
        Drain(node) => (Call::DrainNode, format!("node={node}")),
        Undrain(node) => (Call::UndrainNode, format!("node={node}")),
        Remove(node) => (Call::RemoveNode, format!("node={node}")),
        Replace(node, with, loss) => {
            let loss = optional("accept_data_loss", (*loss == DataLoss::Accepted).then_some(true));
            (Call::ReplaceNode, format!("node={node}{}{loss}", optional("with", *with)))
        }
        ChangeSettings(SettingsChange { replicas, voters }) => {
            (Call::ChangeSettings, optional("replicas", *replicas) + &optional("voters", *voters))
        }
        FinishUpgrade => (Call::FinishUpgrade, String::new()),
        ReplaceIdentityKey => (Call::ReplaceIdentityKey, String::new()),
        RootKeys(RootKeysRequest::Retire(key)) => (Call::RetireRootKey, format!("key={key:.80}")),
        RootKeys(RootKeysRequest::Reset) => (Call::ResetRootKeys, String::new()),
        Disks(DisksRequest::Replace(disk)) => (Call::ReplaceDisk, format!("replace disk={disk:.80}")),
        RootKeys(RootKeysRequest::Show) | Disks(DisksRequest::List) => return None,
        Status | MetricHistory(_) | Trace(_) | UpgradeStatus => return None,
        KeyLeases | Shred(_) | Add(_) | Erasure(_) => return None,
    })
}

fn optional(name: &str, value: Option<impl Display>) -> String {
    value.map(|value| format!(" {name}={value}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::NodeCall;
    use esker_s3::request::query::Query;

    #[test]
    fn a_command_is_described_alike_at_both_ports() {
        for (call, query) in [
            (Call::DrainNode, "node=00000000000000ff"),
            (Call::UndrainNode, "node=00000000000000ff"),
            (Call::RemoveNode, "node=00000000000000ff"),
            (Call::ReplaceNode, "node=00000000000000ff"),
            (Call::ReplaceNode, "node=00000000000000ff&with=0000000000000001&accept_data_loss=true"),
            (Call::ChangeSettings, "voters=5"),
            (Call::ChangeSettings, "replicas=2&voters=5"),
            (Call::FinishUpgrade, ""),
            (Call::ReplaceIdentityKey, ""),
            (Call::RetireRootKey, "key=0a0b0c0d"),
            (Call::ResetRootKeys, ""),
            (Call::ReplaceDisk, "action=replace&disk=%2Fmnt%2Fd3"),
        ] {
            let query = Query::parse(query).unwrap();
            let expected = call.row().describe(&query);
            let Ok(NodeCall::Admin(request)) = NodeCall::parse(call, query) else { panic!("{call:?}") };
            let (named, parameters) = change(&request).unwrap();
            assert_eq!((named, parameters.trim_start()), (call, &*expected));
        }
    }
}
