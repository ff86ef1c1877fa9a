//! Jobs that only count their rounds, over a metadata layer in memory.

use super::*;
use esker_cluster::topology::Topology;
use esker_cluster::{ClusterView, Interrupted, TopologyWatchOptions, TopologyWatcher};
use esker_index::command::SetClusterSettings;
use esker_rpc::Metadata;
use esker_rpc::testing::{self, MemoryMetadata, sample};
use esker_types::{ClusterSettings, GroupId};
use futures::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

const SECOND: Duration = Duration::from_secs(1);
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A process that leads all groups, or none.
struct Process {
    memory: MemoryMetadata,
    leads: AtomicBool,
}

impl testing::MetadataDelegate for Process {
    fn inner(&self) -> &dyn Metadata {
        &self.memory
    }

    fn leads(&self, _: GroupId) -> bool {
        self.leads.load(Ordering::Relaxed)
    }
}

fn process(leads: bool) -> (Arc<Process>, Proposer) {
    let clock = sample::clock();
    let memory = MemoryMetadata::new(clock.clone());
    let process = Arc::new(Process { memory, leads: AtomicBool::new(leads) });
    let proposer = sample::proposer(process.clone(), clock);
    (process, proposer)
}

/// Reports the version of the topology in each round.
struct Reporter {
    rounds: mpsc::UnboundedSender<u64>,
    pause: Pause,
}

impl LeaderJob for Reporter {
    fn pause(&self, _: &ClusterView) -> Pause {
        self.pause
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            self.rounds.send(view.version()).expect("the test listens");
            Ok(())
        })
    }
}

fn start(proposer: Proposer, views: ViewHandle, pause: Pause) -> mpsc::UnboundedReceiver<u64> {
    let (rounds, reported) = mpsc::unbounded_channel();
    tokio::spawn(run("reporter", GroupId::DIRECTORY, Box::new(Reporter { rounds, pause }), proposer, views));
    reported
}

#[tokio::test(start_paused = true)]
async fn a_job_runs_only_while_its_group_is_led_here() {
    let (process, proposer) = process(false);
    let views = ViewHandle::fixed(ClusterView::new(Topology::default()));
    let mut rounds = start(proposer, views, Pause::Interval(SECOND));
    assert!(timeout(SECOND * 10, rounds.recv()).await.is_err(), "another node leads");
    process.leads.store(true, Ordering::Relaxed);
    for _ in 0..3 {
        assert!(timeout(SECOND * 2, rounds.recv()).await.is_ok(), "one round each second");
    }
    process.leads.store(false, Ordering::Relaxed);
    assert!(timeout(SECOND * 10, rounds.recv()).await.is_err(), "it stopped leading");
}

/// Has a gauge at 1 while it leads.
struct Shown(Arc<AtomicBool>);

impl LeaderJob for Shown {
    fn pause(&self, _: &ClusterView) -> Pause {
        Pause::Interval(DAY)
    }

    fn round<'a>(&'a mut self, _: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        self.0.store(true, Ordering::Relaxed);
        Box::pin(std::future::ready(Ok(())))
    }

    fn stand_by(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_stands_by_when_its_node_stops() {
    let (views, is_shown) = (ViewHandle::fixed(ClusterView::new(Topology::default())), Arc::default());
    let job = Box::new(Shown(Arc::clone(&is_shown)));
    let mut running = Box::pin(run("shown", GroupId::DIRECTORY, job, process(true).1, views));
    assert!(timeout(SECOND, &mut running).await.is_err() && is_shown.load(Ordering::Relaxed));
    drop(running);
    assert!(!is_shown.load(Ordering::Relaxed));
}

#[tokio::test(start_paused = true)]
async fn a_change_of_the_topology_begins_a_round_at_once() {
    let (process, proposer) = process(true);
    let (watcher, views) = TopologyWatcher::new(process, TopologyWatchOptions::default());
    tokio::spawn(watcher.run(CancellationToken::new()));
    let mut rounds = start(proposer.clone(), views, Pause::TopologyChange { at_most: DAY });
    let first = rounds.recv().await.expect("the job runs");
    let settings = ClusterSettings { replicas: std::num::NonZeroU8::MIN, ..ClusterSettings::default() };
    let (changed_at, body) = (Instant::now(), SetClusterSettings { settings }.into());
    proposer.propose(GroupId::DIRECTORY, body).await.expect("it answers").expect("it is applied");
    assert!(rounds.recv().await.expect("the job runs") > first);
    assert!(changed_at.elapsed() < SECOND * 5);
    rounds.recv().await.expect("the job runs");
    assert!(changed_at.elapsed() >= DAY, "nothing has changed since");
}
