//! A node whose index is damaged gets it again, if there are others.
//!
//! 1. The index can't be opened, or an earlier process found it corrupt and restarted. The node puts it aside,
//!    and opens an empty one. A [stand-in](crate::stand_in) serves its clients from now on.
//! 2. It lists its blobs anew from the segments. Nothing tells whether some of these are gone, too, so its lists count for
//!    nothing until they were compared with those of other nodes, as after `--rebuild-blob-index`.
//! 3. The log still has the latest changes of the metadata. The rows from before come from another replica
//!    (`metadata/src/node/rebuild.rs`).
//! 4. The damaged index is removed. A start that was cut short before, or found nobody, is continued by the next one.
//!
//! The only voter serves what it can read, or refuses to start, until its operator runs `esker recover` or `esker salvage`.

use crate::address_book::AddressBook;
use crate::forming::{Answer, Peers, ask, exact_address};
use crate::settings::Settings;
use crate::start_error::StartError;
use esker_client::api::cluster::status::Status;
use esker_kv::{Engine, Options};
use esker_metadata::{MetadataHandle, Peer, Remedy};
use esker_storage::DataDir;
use esker_types::{ClusterId, NodeId};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// How long others may take to say who they are. They may be starting, too.
const PATIENCE: Duration = Duration::from_secs(15);
const VOTERS_PAUSE: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(250);

/// What an index has when it is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexState {
    /// All that it had.
    Whole,
    /// Nothing, or not yet all that a damaged one had.
    Begun,
}

/// Opens the index, in the place of a damaged one if other nodes are known. Blocks.
pub(crate) fn open(
    settings: &Settings,
    dir: &DataDir,
    others: &[String],
) -> Result<(Arc<dyn Engine>, IndexState), StartError> {
    open_at(settings, &dir.kv(), Some(dir.node()), others)
}

/// Opens an engine that has no replica, and so can always be rebuilt. Blocks.
pub(crate) fn open_cache(
    settings: &Settings,
    path: &Path,
) -> Result<(Arc<dyn Engine>, IndexState), StartError> {
    open_at(settings, path, None, &[])
}

/// `replica` is the node whose replica is in the engine, if there is one.
fn open_at(
    settings: &Settings,
    path: &Path,
    replica: Option<NodeId>,
    others: &[String],
) -> Result<(Arc<dyn Engine>, IndexState), StartError> {
    let whole = Options::default();
    let options = Options {
        cache_bytes: settings.share_of(whole.cache_bytes),
        memtable_bytes: settings.share_of(whole.memtable_bytes),
        write_buffer_bytes: settings.share_of(whole.write_buffer_bytes),
    };
    let open = || {
        esker_kv::open(settings.engine, path, &options).inspect(|engine| {
            // Engines are always on real disks.
            if let Ok(space) = esker_env::Disk::space(&esker_env::OsDisk, path) {
                engine.set_reserve(esker_kv::Reserve(settings.free_space_at(path).bytes(space)));
            }
        })
    };
    let replace = |damage: &dyn Display| {
        tracing::error!(%damage, "the index is corrupt; rebuilding it from other nodes. Check the disk");
        esker_kv::put_aside(path)?;
        open()
    };
    let engine = match open() {
        Err(damage) if damage.is_damage() => {
            if replica.is_some() && others.is_empty() {
                let is_alone = settings.cluster.endpoint.is_none();
                let remedy = if is_alone { Remedy::RestoreBackup } else { Remedy::Unknown };
                return Err(StartError::IndexDamaged { damage, remedy });
            }
            replace(&damage)?
        }
        opened => {
            let engine = opened?;
            let is_only_voter =
                |node| others.is_empty() || Remedy::by_rows(&*engine, node) == Remedy::RestoreBackup;
            // Not at any start: after a power cut all nodes start, and each may know of one corrupt block.
            let is_due = || is_restarted(settings) && !replica.is_some_and(is_only_voter);
            match engine.damage().filter(|_| is_due()) {
                Some(damage) => {
                    drop(engine);
                    replace(&damage.description)?
                }
                None => engine,
            }
        }
    };
    let state = if esker_kv::is_aside(path)? { IndexState::Begun } else { IndexState::Whole };
    Ok((engine, state))
}

/// Set in the environment of the process that replaces this one.
pub const RESTARTED: &str = "_ESKER_RESTARTED";

/// Whether this node has replaced one that found the index corrupt.
pub fn is_restarted(settings: &Settings) -> bool {
    match &settings.cluster.disk_node {
        Some(node) => node.is_restarted,
        None => std::env::var_os(RESTARTED).is_some(),
    }
}

/// What an operator does about a corrupt index of a running node.
pub fn advice(has_others: bool) -> &'static str {
    match has_others {
        true => {
            "Check the disk. The node rebuilds the index by itself once the other voters answer and one has a sound index. If no \
             other node votes, stop it and run `esker recover`, or `esker salvage` if its cluster has other servers"
        }
        false => "Check the disk, then stop the node and run `esker recover` with its settings",
    }
}

/// Ends the start of a lone node that does not get past corrupt rows, for which it would wait for ever.
pub(crate) async fn blocks_start(engine: Option<&dyn Engine>) -> StartError {
    loop {
        tokio::time::sleep(PATIENCE).await;
        if let Some(damage) = engine.and_then(Engine::damage) {
            return StartError::IndexCorrupt { damage: damage.description, advice: advice(false) };
        }
    }
}

/// Another voter that serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Voter {
    node: NodeId,
    is_corrupt: bool,
}

/// Waits until the index is found corrupt, and every group can spare this node for a rebuild.
pub(crate) async fn rebuild_due(
    engine: &dyn Engine,
    node: NodeId,
    replica: impl Fn() -> Option<MetadataHandle>,
    peers: &dyn Peers,
    address_book: &AddressBook,
) {
    while engine.damage().is_none() {
        tokio::time::sleep(PAUSE).await;
    }
    while let Some(replicas) = replica() {
        let sets = replicas.voter_sets();
        let others: Vec<NodeId> = sets.iter().flatten().copied().filter(|voter| *voter != node).collect();
        if all_can_spare(node, &sets, &serving(peers, &address_book.all(), &others).await) {
            return;
        }
        tokio::time::sleep(VOTERS_PAUSE).await;
    }
}

/// Those of the voters that have started and answer.
async fn serving(peers: &dyn Peers, addresses: &[String], voters: &[NodeId]) -> Vec<Voter> {
    let mut serving = Vec::new();
    for (address, answer) in ask(peers, addresses.iter()).await {
        let Answer::Said(hello) = answer else { continue };
        let told = async {
            let control = peers.control(&address).ok()?;
            serde_json::from_str::<Status>(&timeout(PATIENCE, control.status()).await.ok()?.ok()?).ok()
        };
        // A node with a corrupt index answers for itself; any other may pass its leader's answer on.
        if voters.contains(&hello.node)
            && !serving.iter().any(|voter: &Voter| voter.node == hello.node)
            && let Some(told) = told.await.filter(|told| told.settings.is_some())
        {
            let is_corrupt = told.index_is_corrupt && told.node == hello.node.to_string();
            serving.push(Voter { node: hello.node, is_corrupt });
        }
    }
    serving
}

/// Whether each of these sets of voters can spare the node. Its groups share one index, so it rebuilds all of them at once.
fn all_can_spare(node: NodeId, sets: &[Vec<NodeId>], serving: &[Voter]) -> bool {
    let spares = |voters: &Vec<NodeId>| {
        let serving: Vec<Voter> = serving.iter().copied().filter(|it| voters.contains(&it.node)).collect();
        can_be_spared(node, voters.len(), voters.iter().filter(|it| **it != node).count(), &serving)
    };
    !sets.is_empty() && sets.iter().all(spares)
}

/// Whether the others keep a majority, and one of them can give its rows. Of several corrupt nodes, the lowest id goes first. Two
/// voters never have a majority without one of them, so they accept the interruption.
fn can_be_spared(node: NodeId, voters: usize, others: usize, serving: &[Voter]) -> bool {
    serving.len() >= (voters / 2 + 1).min(others)
        && serving.iter().any(|voter| !voter.is_corrupt)
        && !serving.iter().any(|voter| voter.is_corrupt && voter.node < node)
}

/// Who may have what an index lacks: the nodes of a cluster that answer at these addresses. Nobody is asked for a whole one.
pub(crate) async fn helpers(
    state: IndexState,
    peers: &dyn Peers,
    addresses: &[String],
    cluster: ClusterId,
) -> BTreeMap<NodeId, Peer> {
    if state == IndexState::Whole {
        return BTreeMap::new();
    }
    let deadline = Instant::now() + PATIENCE;
    loop {
        let answers = ask(peers, addresses.iter()).await;
        let member = |(address, answer)| match answer {
            Answer::Said(hello) if hello.cluster == Some(cluster) => {
                Some((hello.node, Peer { address: exact_address(address, &hello) }))
            }
            _ => None,
        };
        let members: Vec<(NodeId, Peer)> = answers.into_iter().filter_map(member).collect();
        if members.len() >= addresses.len() || Instant::now() > deadline {
            return members.into_iter().collect();
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Removes the damaged index, if there is one: the new one has everything.
pub(crate) async fn forget(state: IndexState, dir: &DataDir) -> Result<(), StartError> {
    if state == IndexState::Begun {
        let path = dir.kv();
        esker_env::spawn_blocking(move || esker_kv::remove_aside(&path)).await??;
        tracing::info!("the index is whole again");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rebuild_waits_for_a_majority_a_sound_replica_and_its_turn() {
        let spared = |voters: usize, serving: &[(u64, bool)]| {
            let voter =
                |(node, is_corrupt): &(u64, bool)| Voter { node: NodeId(*node), is_corrupt: *is_corrupt };
            can_be_spared(NodeId(5), voters, voters - 1, &serving.iter().map(voter).collect::<Vec<_>>())
        };
        assert!(spared(3, &[(1, false), (9, false)]) && spared(3, &[(1, false), (9, true)]));
        assert!(spared(2, &[(1, false)]) && spared(5, &[(1, false), (2, false), (3, false)]));
        assert!(!spared(1, &[]) && !spared(3, &[(1, false)]) && !spared(5, &[(1, false), (2, false)]));
        assert!(!spared(3, &[(8, true), (9, true)]) && !spared(3, &[(1, true), (9, false)]));
    }

    #[test]
    fn no_index_is_rebuilt_while_a_further_group_needs_its_replica() {
        let serving = [2, 3, 4].map(|node| Voter { node: NodeId(node), is_corrupt: false });
        let set = |nodes: &[u64]| nodes.iter().copied().map(NodeId).collect::<Vec<_>>();
        let spared = |further: &[u64]| all_can_spare(NodeId(1), &[set(&[1, 2, 3]), set(further)], &serving);
        assert!(spared(&[1, 3, 4]));
        assert!(!spared(&[1]), "it has the only replica");
        assert!(!spared(&[1, 4, 5]), "the group would lose its majority");
    }
}
