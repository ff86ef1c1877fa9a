//! What `esker admin key` asks of a gateway, and the JSON that it gets.

use crate::core::Core;
use esker_client::api::cluster::key_leases::KeyLeases;
use esker_client::api::{KeyList, KeyStatus, KeyStep};
use esker_iam::RingMark;
use esker_index::command::{ChangeIdentities, StepEnd};
use esker_index::query::{CountEnvelopes, GetBucketSetting, GetTopology};
use esker_objects::bucket_settings::BucketSetting as _;
use esker_objects::encryption::key_name;
use esker_objects::identities::Changed;
use esker_objects::refusal::s3_error;
use esker_objects::walk::{List, Position};
use esker_rpc::transport::NodeAddress;
use esker_rpc::{AdminApi, AdminRequest};
use esker_s3::bucket_encryption::{BucketEncryption, DefaultEncryption};
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{GroupId, NodeId, NodeRole};
use futures::{StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;

/// How often an activation is tried while others change identities.
const TRIES_MAX: usize = 10;
/// How many buckets are asked for their default encryption at once.
const BUCKETS_AT_ONCE: usize = 64;

fn required<'a>(given: &'a Query, name: &str) -> Result<&'a str, S3Error> {
    given.get(name).ok_or_else(|| refused(format!("the parameter {name} is missing")))
}

/// Where a step begins, unless it is the first.
async fn position(core: &Core, given: &Query) -> Result<Option<Position>, S3Error> {
    if !given.has("after") {
        // The operator may have activated a key through another gateway a moment ago.
        core.identities.newest().await?;
    }
    given.get("after").map(Position::parse).transpose()
}

fn refused(why: String) -> S3Error {
    S3Error::message(ErrorCode::InvalidRequest, why)
}

/// A step for a terminal that carries the position, as below format level 5 and for released commands.
pub(crate) async fn rewrap_step(core: &Core, given: &Query) -> Result<KeyStep, S3Error> {
    let (planned, end) = core.plan_rewrap(given.get("from"), position(core, given).await?).await?;
    let Some((group, rewrap)) = planned else { return Ok(key_step(0, end)) };
    let changed = rewrap.envelopes.len() as u64;
    core.metadata.propose(group, rewrap.into(), None).await.map_err(s3_error)?;
    Ok(key_step(changed, end))
}

pub(crate) async fn encrypt_step(core: &Core, given: &Query) -> Result<KeyStep, S3Error> {
    let (after, bucket) = (position(core, given).await?, required(given, "bucket")?);
    core.active_key().await?;
    let position = after.filter(|after| after.bucket == bucket);
    let position = position.unwrap_or_else(|| Position::start(bucket, List::Versions));
    let route = core.fresh_route(&position.bucket_name()?).await?;
    let (changed, end) = core.encrypt_page(route, &position, &|command| command).await?;
    Ok(key_step(changed, end))
}

fn key_step(changed: u64, StepEnd { next, failures }: StepEnd) -> KeyStep {
    KeyStep {
        changed,
        failed: failures.iter().map(|(item, reason)| format!("{item}: {reason}")).collect(),
        next,
    }
}

/// The cluster's mark with today's gateways, and the version of the identities that has it.
async fn mark(core: &Core) -> Result<(u64, RingMark), S3Error> {
    // Another gateway, or this one a moment ago, may have changed the mark.
    let directory = core.identities.newest().await?;
    let mut mark = directory.key_ring().cloned().unwrap_or_default();
    if let Some(topology) = core.metadata.ask(GroupId::DIRECTORY, GetTopology { newer_than: 0 }).await? {
        let gateways = topology
            .nodes
            .iter()
            .filter(|(_, node)| node.takes_part() && node.info.roles.has(NodeRole::Gateway));
        mark.set_gateways(gateways.map(|(id, node)| gateway_name(*id, &node.info.address)));
    }

    Ok((directory.version(), mark))
}

/// For each key, the first buckets whose default encryption names it.
async fn bucket_defaults(core: &Core) -> Result<BTreeMap<String, Vec<String>>, S3Error> {
    let settings = core.metadata.buckets("", None).map_ok(|(bucket, entry)| async move {
        let query = GetBucketSetting { bucket: entry.id, kind: BucketEncryption::KIND };
        Ok((bucket, core.metadata.ask(entry.group, query).await?))
    });
    let mut settings = settings.try_buffered(BUCKETS_AT_ONCE).boxed();
    let mut defaults = BTreeMap::<String, Vec<String>>::new();
    while let Some((bucket, setting)) = settings.try_next().await? {
        let default = setting.and_then(|setting| BucketEncryption::decode(&bucket, &setting.value?)?.default);
        if let Some(DefaultEncryption::Named(Some(id))) = default {
            let names = defaults.entry(key_name(&id).to_owned()).or_default();
            names.extend((names.len() < KeyStatus::DEFAULT_OF_MAX).then(|| bucket.to_string()));
        }
    }
    Ok(defaults)
}

/// The wrapped keys of all gateways. They live in memory, so the node asks each.
async fn leases(node: Option<&dyn AdminApi>) -> Result<KeyLeases, S3Error> {
    let Some(node) = node else { return Ok(KeyLeases::default()) };
    let reply = node.operate(AdminRequest::KeyLeases).await;
    let reply = reply.map_err(|error| S3Error::message(ErrorCode::ServiceUnavailable, error.to_string()))?;
    serde_json::from_str(&reply).map_err(|_| ErrorCode::InternalError.into())
}

pub(crate) async fn list(core: &Core, node: Option<&dyn AdminApi>) -> Result<KeyList, S3Error> {
    let (_, mark) = mark(core).await?;
    let leases = leases(node).await?;
    let mut counts = Vec::new();
    for group in core.metadata.groups().await?.open() {
        counts.extend(core.metadata.ask(group, CountEnvelopes).await?);
    }
    let mut defaults = bucket_defaults(core).await?;
    let keys = mark.keys().map(|(name, fingerprint)| KeyStatus {
        name: name.to_owned(),
        fingerprint: fingerprint.to_owned(),
        envelopes: counts.iter().filter(|(key, _)| key == name).map(|(_, count)| count).sum(),
        missing_on: mark.lacking(name),
        default_of: defaults.remove(name).unwrap_or_default(),
        locked_on: leases.locked_on(name),
    });
    let keys = keys.collect();
    Ok(KeyList { active: mark.active().map(str::to_owned), keys, unanswered: leases.unanswered })
}

pub(crate) async fn activate(
    core: &Core,
    node: Option<&dyn AdminApi>,
    given: &Query,
) -> Result<KeyList, S3Error> {
    let name = required(given, "key")?;
    let locked = leases(node).await?.locked_on(name).join(", ");
    if !locked.is_empty() {
        return Err(refused(format!("the key {name} is locked on {locked}: esker admin status says why")));
    }
    for _ in 0..TRIES_MAX {
        let (known, mut mark) = mark(core).await?;
        mark.activate(name).map_err(|error| refused(error.to_string()))?;
        if core.identities.change(ChangeIdentities { known, changes: vec![mark.row()] }).await?
            == Changed::Yes
        {
            return list(core, node).await;
        }
    }
    Err(ErrorCode::OperationAborted.into())
}

/// The name under which a node registers its key ring. The disks of a server share one gateway: under a name of its own, a
/// disk that has just joined or has failed would count as a gateway that lacks keys.
pub fn gateway_name(node: NodeId, address: &str) -> String {
    let address = NodeAddress::parse(address);
    match address.disk() {
        Some(_) => address.process().unwrap_or("this server").to_owned(),
        None => node.to_string(),
    }
}
