//! What `esker admin key` asks of a gateway, and the JSON that it gets.

use super::walk::Position;
use super::{convert, rewrap};
use crate::core::Core;
use crate::reply::{Reply, json};
use esker_access::Action;
use esker_client::api::{KeyList, KeyStatus};
use esker_iam::RingMark;
use esker_index::command::ChangeIdentities;
use esker_index::query::{CountEnvelopes, GetTopology};
use esker_objects::identities::Changed;
use esker_objects::key_ring::{MasterKey, no_key_ring};
use esker_s3::request::query::Query as Parameters;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{FormatLevel, GroupId, NodeRole};
use hyper::http::StatusCode;

/// How often an activation is tried while others change identities.
const TRIES_MAX: usize = 10;

/// A question or a command about the key ring. Only gateways answer them, since only they have the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyAction {
    /// Answered by a [`KeyList`].
    List,
    /// Makes `key` the one for new objects. Answered by a [`KeyList`].
    Activate,
    /// Seals some envelopes with the active key: those of SSE-S3, or all of the key `from`. Answered by a `KeyStep`.
    Rewrap,
    /// Encrypts some of the unencrypted versions of `bucket`. Answered by a `KeyStep`.
    EncryptBucket,
}

impl KeyAction {
    pub(crate) fn permission(self) -> Action {
        match self {
            KeyAction::List => Action::ListEncryptionKeys,
            KeyAction::Activate => Action::ActivateEncryptionKey,
            KeyAction::Rewrap => Action::RewrapEnvelopes,
            KeyAction::EncryptBucket => Action::EncryptBucket,
        }
    }

    /// Does it, and answers with JSON.
    pub(crate) async fn answer(self, core: &Core, query: &str) -> Result<Reply, S3Error> {
        core.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Four)?;
        let given = Parameters::parse(query)?;
        let required =
            |name| given.get(name).ok_or_else(|| refused(format!("the parameter {name} is missing")));
        let after = given.get("after").map(Position::parse).transpose()?;
        if after.is_none() {
            // The operator may have activated a key through another gateway a moment ago.
            core.identities.has_changed_since(core.identities.latest().version()).await;
        }
        let text = match self {
            KeyAction::List => serde_json::to_string(&list(core).await?),
            KeyAction::Activate => serde_json::to_string(&activate(core, required("key")?).await?),
            KeyAction::Rewrap => serde_json::to_string(&rewrap::step(core, given.get("from"), after).await?),
            KeyAction::EncryptBucket => {
                serde_json::to_string(&convert::step(core, required("bucket")?, after).await?)
            }
        };
        text.map(|text| json(StatusCode::OK, text)).map_err(|_| ErrorCode::InternalError.into())
    }
}

pub(super) fn refused(why: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, why)
}

pub(super) async fn active_key(core: &Core) -> Result<MasterKey, S3Error> {
    core.master_key(None).await?.ok_or_else(no_key_ring)
}

/// The cluster's mark with today's gateways, and the version of the identities that has it.
async fn mark(core: &Core) -> Result<(u64, RingMark), S3Error> {
    let directory = core.identities.refreshed().await?;
    let mut mark = directory.key_ring().cloned().unwrap_or_default();
    if let Some(topology) = core.metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: 0 }).await? {
        let gateways = topology
            .nodes
            .iter()
            .filter(|(_, node)| node.takes_part() && node.info.roles.has(NodeRole::Gateway));
        mark.set_gateways(gateways.map(|(id, _)| id.to_string()));
    }

    Ok((directory.version(), mark))
}

async fn list(core: &Core) -> Result<KeyList, S3Error> {
    let (_, mark) = mark(core).await?;
    let mut counts = Vec::new();
    for group in &core.settings.data_groups {
        counts.extend(core.metadata.ask(*group, CountEnvelopes).await?);
    }
    let keys = mark.keys().map(|(name, fingerprint)| KeyStatus {
        name: name.to_owned(),
        fingerprint: fingerprint.to_owned(),
        envelopes: counts.iter().filter(|(key, _)| key == name).map(|(_, count)| count).sum(),
        missing_on: mark.lacking(name),
    });
    Ok(KeyList { active: mark.active().map(str::to_owned), keys: keys.collect() })
}

async fn activate(core: &Core, name: &str) -> Result<KeyList, S3Error> {
    for _ in 0..TRIES_MAX {
        let (known, mut mark) = mark(core).await?;
        mark.activate(name).map_err(|error| refused(error.to_string()))?;
        if core.identities.change(ChangeIdentities { known, changes: vec![mark.row()] }).await?
            == Changed::Yes
        {
            return list(core).await;
        }
    }
    Err(ErrorCode::OperationAborted.into())
}
