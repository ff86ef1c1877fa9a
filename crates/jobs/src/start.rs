//! All jobs of a process.

use crate::account_quotas::AccountQuotas;
use crate::api::UserJobs;
use crate::batch::Batch;
use crate::batch::api::BatchFamily;
use crate::cluster_jobs::ClusterFamily;
use crate::deliveries::{Deliveries, Sinks};
use crate::departed_nodes::{DepartedNodes, RaftMembers};
use crate::feeds::Feeds;
use crate::garbage::Garbage;
use crate::groups::GroupUpkeep;
use crate::import::Sources;
use crate::job::LeaderJobs;
use crate::lifecycle::{Lifecycle, Steps};
use crate::lost_nodes::LostNodes;
use crate::mirrors::Mirrors;
use crate::placement::Placement;
use crate::queues::Queues;
use crate::runner::{Jobs, paced};
use crate::settings::JobSettings;
use crate::snapshots::Snapshots;
use crate::stored::StoredJobs;
use crate::stripes::Stripes;
use crate::thin::Thinner;
use crate::thin::survey::ThinSizes;
use crate::undo::Undo;
use crate::undo::api::UndoFamily;
use crate::unfinished_buckets::UnfinishedBuckets;
use crate::usage::Usage;
use crate::usage_history::UsageHistory;
use esker_client::Transport;
use esker_client::api::thin::FormTotal;
use esker_cluster::background::Liveness;
use esker_cluster::stripe::Census;
use esker_cluster::{StorageNodes, ViewHandle};
use esker_env::Load;
use esker_objects::Objects;
use esker_objects::jobs::RemovalLog;
use esker_rpc::{AdminApi, BlobStore, Proposer};
use esker_s3::lifecycle::Calendar;
use esker_types::GroupId;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// What the jobs work with.
#[derive(Clone)]
pub struct JobComponents {
    /// The metadata layer.
    pub proposer: Proposer,
    /// Slows bulk work down while clients write.
    pub load: Load,
    /// The blobs of the cluster.
    pub blobs: Arc<dyn BlobStore>,
    /// The topology.
    pub views: ViewHandle,
    /// All storage nodes.
    pub nodes: Arc<StorageNodes>,
    /// Which of them answer.
    pub liveness: Arc<Liveness>,
    /// The members of the Raft groups, as far as this process knows them.
    pub members: Arc<dyn RaftMembers>,
}

impl fmt::Debug for JobComponents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JobComponents").finish_non_exhaustive()
    }
}

/// What the jobs that act for users work with.
pub struct UserJobComponents {
    /// The objects, with the key ring and current identities.
    pub objects: Arc<Objects>,
    /// The gateway of this process. Without one, batch jobs are left to other nodes.
    pub local: Option<Arc<dyn Transport>>,
    /// The audit log, if there is one.
    pub removal_log: Option<Arc<dyn RemovalLog>>,
    /// How imports reach their sources.
    pub sources: Arc<dyn Sources>,
    /// How deliveries reach webhooks and brokers.
    pub sinks: Arc<dyn Sinks>,
    /// How erasing reaches the nodes. Without one, its last step waits for another process.
    pub control: Option<Arc<dyn AdminApi>>,
    /// Slows bulk work down while clients write.
    pub load: Load,
    /// How long the hours are that thinning counts.
    pub calendar: Calendar,
}

impl Jobs {
    /// Starts to run this process's share of the jobs that act for users.
    pub fn start_for_users(&self, components: UserJobComponents) -> UserJobs {
        let UserJobComponents { objects, local, removal_log, sources, sinks, control, load, calendar } =
            components;
        self.share(Undo(Arc::clone(&objects)), load.clone());
        if let Some(local) = local {
            self.share(Batch::new(Arc::clone(&objects), local), load.clone());
        }
        let deliveries = Deliveries::new(Arc::clone(&objects), sinks);
        let mirrors = Mirrors::new(Arc::clone(&objects), deliveries.clone());
        let stored = StoredJobs::new(Arc::clone(&objects), removal_log, sources, mirrors.clone(), control);
        self.share(stored.clone(), load.clone());
        self.share(deliveries.clone(), load.clone());
        self.share(mirrors.clone(), load.clone());
        let thinner = Thinner::new(Arc::clone(&objects), calendar, load.clone());
        self.share(thinner.clone(), load);
        let (undo, batch) = (UndoFamily(objects.clone()), BatchFamily(objects.clone()));
        UserJobs {
            cluster: ClusterFamily(objects.clone()),
            objects,
            stored,
            deliveries,
            mirrors,
            thinner,
            undo,
            batch,
        }
    }

    /// Starts the cluster's own jobs on the current runtime. They run until `stop` is cancelled.
    pub fn start(components: &JobComponents, settings: JobSettings, stop: &CancellationToken) -> Jobs {
        let jobs = Jobs::new(stop);
        let (components, settings) = (components.clone(), Arc::new(settings));
        let (proposer, views) = (components.proposer.clone(), components.views.clone());
        jobs.lead(of_cluster(&components, &settings), &proposer, &views);
        jobs.lead(of_group(&components, &settings, GroupId::DIRECTORY), &proposer, &views);
        jobs.lead_further(move |group| of_group(&components, &settings, group), proposer, views);
        jobs
    }
}

/// The jobs that the leader of group 0 does for the whole cluster.
fn of_cluster(components: &JobComponents, settings: &Arc<JobSettings>) -> LeaderJobs {
    let JobComponents { proposer, views, nodes, liveness, members, .. } = components.clone();
    let census = Census { proposer: proposer.clone(), nodes, liveness: Arc::clone(&liveness) };
    let mut jobs = LeaderJobs { group: GroupId::DIRECTORY, jobs: Vec::new() };
    let placement = Placement {
        proposer: proposer.clone(),
        views: views.clone(),
        nodes: Arc::clone(&census.nodes),
        liveness: Arc::clone(&liveness),
        settings: Arc::clone(settings),
        first_node_at: None,
    };
    jobs.add("placement", placement);
    jobs.add("groups", GroupUpkeep { proposer: proposer.clone(), liveness, stopped: 0 });
    jobs.add("account-quotas", AccountQuotas::new(proposer.clone()));
    jobs.add("stripes", Stripes::new(census.clone(), views.clone(), settings));
    jobs.add("lost-nodes", LostNodes { census: census.clone(), views, settings: Arc::clone(settings) });
    let departed = DepartedNodes {
        proposer: proposer.clone(),
        census,
        members,
        settings: Arc::clone(settings),
        forgotten: BTreeSet::new(),
        looked_at_all: None,
    };
    jobs.add("departed-nodes", departed);
    if let Some(timing) = settings.feeds {
        jobs.add("queues", Queues::new(proposer.clone(), timing.interval));
    }
    jobs
}

/// The jobs of a group's leader.
fn of_group(components: &JobComponents, settings: &JobSettings, group: GroupId) -> LeaderJobs {
    let JobComponents { proposer, load, blobs, .. } = components;
    let mut jobs = LeaderJobs { group, jobs: Vec::new() };
    let (proposer, interval) = (proposer.clone(), settings.upkeep_interval);
    let new_buckets = settings.new_buckets;
    jobs.add(
        "unfinished-buckets",
        UnfinishedBuckets { group, proposer: proposer.clone(), interval, new_buckets },
    );
    let calendar = settings.calendar;
    jobs.add(
        "usage-history",
        UsageHistory { group, proposer: proposer.clone(), interval, calendar, due: None },
    );
    jobs.add("usage", Usage { group, proposer: proposer.clone(), interval, is_complete: false });
    jobs.add(
        "thin-sizes",
        ThinSizes { group, proposer: proposer.clone(), interval, shown: FormTotal::default() },
    );
    let lifecycle = Lifecycle {
        group,
        proposer: paced(proposer.clone(), load),
        interval,
        calendar: settings.calendar,
        steps: Steps::default(),
        is_behind: false,
    };
    jobs.add("lifecycle", lifecycle);
    if let Some(timing) = settings.feeds {
        jobs.add("feeds", Feeds::new(group, proposer.clone(), timing));
    }
    if let Some(interval) = settings.snapshot_interval {
        jobs.add("snapshots", Snapshots::new(group, proposer.clone(), interval));
    }
    let (blobs, grace, orphan_age) = (Arc::clone(blobs), settings.garbage_grace, settings.orphan_age);
    jobs.add("garbage", Garbage { group, proposer, blobs, interval, grace, orphan_age, resume: None });
    jobs
}
