//! The node of a seed's machine: its settings, its short timers, and the decorators that watch it or make mistakes.

use super::coding::{Domain, Hardship, domain_of};
use super::machine::Machine;
use super::plan::Plan;
use super::process;
use super::server::{INDEX_DISKS, IndexDisks};
use crate::faults::Stalls;
use crate::mutants::{
    Careless, DeleteRefusedShards, Mutant, SkipReaders, StaleReads, SweepHeld, UncommittedStripes,
};
use crate::scenarios::expiry::DAY_SECONDS;
use crate::scenarios::feed;
use crate::watch::{Watched, Witness};
use esker_cluster::background::BackgroundSettings;
use esker_env::Random as _;
use esker_jobs::JobSettings;
use esker_kv::Engine as _;
use esker_metadata::{MetadataHandle, Runtime};
use esker_node::hooks::Hooks;
use esker_node::settings::{Settings, UpgradeEnd};
use esker_node::start_error::StartError;
use esker_rpc::{BlobStore, Metadata, Proposer, Storage};
use esker_s3::lifecycle::Calendar;
use esker_storage::StorageOptions;
use esker_types::{FormatLevel, NodeRole, NodeRoles, PlacementGroup};
use esker_wal::WalOptions;
use std::num::{NonZeroU16, NonZeroU32};
use std::sync::Arc;
use std::time::Duration;

/// So often the rows are synced, in entries.
const ENTRIES_PER_SNAPSHOT: u64 = 100;
const SHORT_LOG_SEGMENT_BYTES: u64 = 32 << 10;
/// Longer than clients are patient, so that their uploads mostly succeed.
pub const ORPHAN_AGE: Duration = Duration::from_secs(20);
/// Shorter than many faults, so that nodes also become overdue and return.
const LOST_AFTER: Duration = Duration::from_secs(4);
/// Where shards rot, this stands for the week between two rounds of scrubbing, and for the day between two walks.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(10);
/// What of a disk is left to those who free space.
pub const DISK_RESERVE_BYTES: u64 = 1 << 20;

/// Runs a node until its machine stops. If the node ends by itself, its machine knows why.
pub async fn run(machine: Arc<Machine>, plan: Arc<Plan>) -> turmoil::Result {
    if plan.scale.features.index_disks.is_some() {
        prepare_for_index_disks(&machine, &plan).await;
    }
    let hooks = hooks(&machine, &plan);
    let settled_in = |cluster| plan.watch.looks_at_store(&machine, cluster);
    let report = |error| match error {
        StartError::Gone(_) | StartError::GivenUp(_) => machine.dismissed(),
        error => machine.failed(error.to_string()),
    };
    match process::start(&machine, &settings(&machine, &plan), hooks, plan.mutant, &settled_in).await {
        Ok(started) => {
            machine.serves(&started.node.backend().control);
            report(esker_node::stop::failure(&mut started.node.ends()).await);
        }
        Err(error) => report(error),
    }
    std::future::pending().await
}

/// Delays an index disk that is adopted. A data disk may have lost its blob index with another one.
async fn prepare_for_index_disks(machine: &Machine, plan: &Plan) {
    let (random, engine) = (machine.random(), machine.engine());
    if machine.index_disk == Some(IndexDisks::Adopted) && !plan.opened.is_cancelled() {
        plan.opened.cancelled().await;
        tokio::time::sleep(Duration::from_millis(random.below(8_000))).await;
    }
    if machine.index_disk.is_none() && random.chance(1, 3) {
        let names = engine.keyspaces().expect("no fault strikes the engine");
        for name in names.iter().filter(|name| esker_node::blob_index::has_keyspace(name)) {
            engine.drop_keyspace(name).expect("no fault strikes the engine");
        }
    }
}

/// How the seed changes a machine's node.
pub fn hooks(machine: &Arc<Machine>, plan: &Arc<Plan>) -> Arc<dyn Hooks> {
    Arc::new(SeedHooks { machine: machine.clone(), plan: plan.clone() })
}

/// A machine's flags.
pub fn settings(machine: &Machine, plan: &Plan) -> Settings {
    let is_upgraded_later = plan.scale.first_level < FormatLevel::NEWEST;
    let mut settings = Settings {
        upkeep_interval: Duration::from_secs(1),
        garbage_grace: Duration::from_secs(1),
        orphan_age: ORPHAN_AGE,
        disk_reserve_bytes: plan.scale.features.small_disks.then_some(DISK_RESERVE_BYTES),
        upgrade: if is_upgraded_later { UpgradeEnd::Held } else { UpgradeEnd::ByItself },
        ..process::settings(machine)
    };
    let (cluster, shared) = (&mut settings.cluster, format!("domain-{}", domain_of(machine.at)));
    cluster.roles = NodeRoles::new([NodeRole::Metadata, NodeRole::Storage]).expect("there are roles");
    if machine.index_disk.is_some() {
        cluster.become_index_disk(INDEX_DISKS);
    }
    cluster.lost_after = None;
    match plan.scale.features.hardship() {
        Some(Hardship::Crowding(Domain::Zone)) => cluster.zone = shared,
        Some(Hardship::Crowding(Domain::Host)) => cluster.host = Some(shared),
        Some(Hardship::Silence(_)) => cluster.lost_after = Some(LOST_AFTER),
        Some(Hardship::Rot) | None => {}
    }
    if let Some(server) = &machine.server {
        server.adapt(&mut settings, machine, &plan.watch.machines());
    }
    settings
}

struct SeedHooks {
    machine: Arc<Machine>,
    plan: Arc<Plan>,
}

impl SeedHooks {
    fn has_rot(&self) -> bool {
        self.plan.scale.features.hardship() == Some(Hardship::Rot)
    }
}

impl Hooks for SeedHooks {
    fn tune_log(&self, options: &mut WalOptions) {
        options.segment_bytes = process::WAL_SEGMENT_BYTES;
        if self.plan.scale.features.short_log_segments {
            options.early_end_bytes = SHORT_LOG_SEGMENT_BYTES;
        }
    }

    fn tune_storage(&self, options: &mut StorageOptions) {
        process::shrink_segments(options);
        options.maintenance_interval = Duration::from_secs(2);
        if self.has_rot() && self.plan.mutant != Some(Mutant::NeverScrub) {
            options.scrub_interval = INSPECTION_INTERVAL;
        }
    }

    fn tune_metadata(&self, settings: &mut esker_metadata::Settings) {
        settings.runtime = Runtime::Current;
        settings.entries_per_snapshot = ENTRIES_PER_SNAPSHOT;
        settings.entries_kept = self.plan.scale.entries_kept;
        settings.disk_reserve_bytes = DISK_RESERVE_BYTES;
        if self.plan.mutant == Some(Mutant::TrustClocks) {
            settings.expected_downtime = Duration::MAX;
        }
    }

    fn tune_background(&self, settings: &mut BackgroundSettings) {
        settings.repair_interval = Duration::from_secs(1);
        settings.repair_retry = Duration::from_secs(3);
        settings.misplaced_interval = Duration::from_secs(20);
        settings.audit_interval = Duration::from_secs(600);
    }

    fn tune_jobs(&self, settings: &mut JobSettings) {
        let scale = &self.plan.scale;
        settings.calendar = match self.plan.mutant {
            Some(Mutant::ExpireEarly) => Calendar::with_days_of(NonZeroU32::MIN),
            Some(Mutant::ExpireNever) => Calendar::default(),
            _ => Calendar::with_days_of(DAY_SECONDS),
        };
        if self.has_rot() {
            // A start drops a rotten shard of an unsealed segment as torn, and only a walk misses it then.
            settings.walk.interval = INSPECTION_INTERVAL;
        }
        settings.walk.retry_max = Duration::from_secs(8);
        let groups = if scale.features.splits { PlacementGroup::BASE } else { 16 };
        settings.placement_groups = NonZeroU16::new(groups).expect("not zero");
        // One round of splits, also with a machine less or more.
        settings.groups_per_node = 2 * usize::from(PlacementGroup::BASE) / (scale.machines + 1);
        if scale.is_restored {
            // It has all placement groups from the start, and splitting them would cost more than its checks.
            settings.groups_per_node = 1;
        }
        settings.balance_floor_bytes = 0;
        settings.feeds = scale.features.feed.then_some(feed::TIMING);
    }

    fn storage(&self, mut storage: Arc<dyn Storage>) -> Arc<dyn Storage> {
        if let Some(mutant) = self.plan.mutant {
            storage = Arc::new(Careless { storage, mutant });
        }
        Arc::new(Watched { storage, node: self.machine.node(), watch: self.plan.watch.clone() })
    }

    fn own_metadata(&self, replicas: &MetadataHandle) -> Arc<dyn Metadata> {
        self.machine.runs(replicas.clone());
        let metadata =
            Arc::new(Witness { metadata: Arc::new(replicas.clone()), watch: self.plan.watch.clone() });
        Arc::new(Stalls { metadata, random: Arc::new(self.machine.random()) })
    }

    fn served_metadata(&self, metadata: Arc<dyn Metadata>) -> Arc<dyn Metadata> {
        match self.plan.mutant {
            Some(Mutant::StaleReads) => Arc::new(StaleReads { metadata, machine: self.machine.clone() }),
            _ => metadata,
        }
    }

    fn background_proposer(&self, proposer: Proposer, blobs: Arc<dyn BlobStore>) -> Proposer {
        proposer.wrap(|metadata| match self.plan.mutant {
            Some(Mutant::SweepHeld) => Arc::new(SweepHeld(metadata)),
            Some(Mutant::DeleteRefusedShards) => Arc::new(DeleteRefusedShards { metadata, blobs }),
            Some(Mutant::UncommittedStripes) => Arc::new(UncommittedStripes::new(metadata)),
            _ => metadata,
        })
    }

    fn job_proposer(&self, proposer: Proposer) -> Proposer {
        match self.plan.mutant {
            Some(Mutant::SkipReaders) => {
                proposer.clone().wrap(|metadata| Arc::new(SkipReaders { metadata, proposer }))
            }
            _ => proposer,
        }
    }
}
