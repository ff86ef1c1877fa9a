//! An hour of trials on one cluster: nothing acknowledged is lost, and memory, open files and disk use level off.
//!
//! Every round has the same faults in another order, and its buckets are removed afterwards. So the live data stays about level,
//! and whatever keeps growing is a leak.

use crate::erasing::Erasure;
use crate::mounts::Image;
use crate::people::People;
use crate::rot::flip;
use e2e::cluster::{Node, Options};
use e2e::http::metric;
use e2e::load::KeyRing;
use e2e::payload::Payload;
use e2e::report::note;
use e2e::server::scratch_dir;
use e2e::small_objects::disk_use;
use e2e::trial::{Judged, Trial};
use std::time::{Duration, Instant};

const NAME: &str = "four nodes at 2+1, soak";
const NODES: usize = 4;
/// Leaders are balanced by count, so every node gets to lead one of these further groups.
const GROUPS: usize = NODES;
/// This node is never restarted, which would hide a leak.
const STEADY: usize = 0;
/// This one has the faults of disks, and gets a new disk in every round. All others keep their directories.
const WIPED: usize = 1;
const MIB: u64 = 1 << 20;
const DISK_BYTES: u64 = 4096 * MIB;
/// In a shorter run, caches and the first segments are still filling during the middle third.
const LEVEL_AFTER: Duration = Duration::from_mins(45);
/// Two rounds for each third. A slow machine needs more than an hour for them.
const MIN_ROUNDS: usize = 6;
/// Acknowledged during each fault.
const WRITES: usize = 100;

/// What a node holds, and by how much its mean may rise beyond a tenth.
struct Resource {
    name: &'static str,
    measure: fn(&Node) -> u64,
    slack: u64,
    /// Whether a leak outlasts the process.
    is_durable: bool,
}

const RESOURCES: [Resource; 3] = [
    Resource {
        name: "MiB of memory",
        measure: |node| metric(node, "process_resident_memory_bytes") / MIB,
        // A memtable fills and is flushed.
        slack: 16,
        is_durable: false,
    },
    Resource {
        name: "open files",
        measure: |node| metric(node, "process_open_fds"),
        // Tables of the index and connections come and go.
        slack: 8,
        is_durable: false,
    },
    Resource {
        name: "MiB on disk",
        measure: |node| disk_use(node.data_dir()) / MIB,
        // Segments and the journals of the index each pile up to about 256 MiB before they are freed. This is half of such a cycle.
        slack: 128,
        is_durable: true,
    },
];

/// By resource and node, after one round.
type Sample = [[u64; NODES]; RESOURCES.len()];

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill(usize),
    /// Restarts [`WIPED`] an hour ahead.
    WrongClock,
    Freeze(usize),
    IsolateLeader,
    /// From the next node.
    Part(usize),
    FullDisk,
    /// The disk fails under the running node, and comes back without what was not synced.
    FailedDisk,
    /// Changes bytes of segments.
    Rot,
    Wipe,
}

#[test]
#[ignore = "only with --long: it takes an hour"]
fn nothing_is_lost_in_an_hour_of_faults_and_resources_level_off() {
    let minutes = std::env::var("ESKER_SOAK_MINUTES").map_or(60, |it| it.parse().expect("whole minutes"));
    let (begun, length) = (Instant::now(), Duration::from_mins(minutes));
    let upkeep = ["--garbage-grace", "1m", "--orphan-age", "2m", "--upkeep-interval", "10s"];
    let root = scratch_dir();
    let disk = Image::sized(root.path().join(format!("node-{}", WIPED + 1)), DISK_BYTES);
    // Four nodes would code from the start, and leave no replicas to convert.
    let options =
        Options::nodes(NODES).namespaces().data(root.path().to_owned()).erasure("off").args(&upkeep);
    // Each person stays as a suspended user, so few may come.
    let mut people = People::start(Duration::from_secs(10));
    let trial =
        Trial::start_in_groups(NAME, people.configure(options), KeyRing::Present, "2+1", Some(GROUPS));
    trial.note(&format!("node {STEADY} is never restarted, and node {WIPED} is wiped"));

    people.visit(&trial.cluster);
    // Only in the first round: erasing collects all garbage and purges the logs, which would hide growth.
    Erasure::prepare(&trial);
    let erasure = Erasure::start(&trial);
    let mut trial = play(trial, &disk);
    erasure.finish(&mut trial, |_| people.check());

    let mut judged = trial.finish();
    let first = judged.written.clone();
    let mut samples = vec![sample(&judged, 1, begun)];
    let judges_resources = length >= LEVEL_AFTER;
    while begun.elapsed() < length || judges_resources && samples.len() < MIN_ROUNDS {
        people.check();
        judged = play(judged.again(), &disk).finish();
        judged.remove_buckets();
        samples.push(sample(&judged, samples.len() + 1, begun));
    }
    people.finish();
    judged.cluster.nodes().iter().for_each(|node| first.read_all_through(node));

    if !judges_resources {
        return note(&format!("{NAME}: too short to tell whether resources level off"));
    }
    let leaks = leaks(&samples);
    assert!(leaks.is_empty(), "{leaks:#?}");
}

/// One round: every feature under every fault.
fn play(mut trial: Trial, disk: &Image) -> Trial {
    trial.subscribe();
    trial.follow_changes();
    trial.thin_versions();
    let mut has_led = false;
    for fault in faults(trial.seed()) {
        trial.calm(40);
        let status = trial.cluster.status(STEADY).unwrap_or_else(|why| panic!("{why}"));
        let steady = Some(trial.cluster.node(STEADY).cluster_address());
        let led = Vec::from_iter((0..=GROUPS as u64).filter(|group| status.leader(*group) == steady));
        has_led |= !led.is_empty();
        trial.note(&format!("{fault:?}, while node {STEADY} leads the groups {led:?}"));
        inflict(&mut trial, disk, fault);
        trial.open_webhook();
    }
    assert!(has_led, "a leader's leaks could not show");
    trial
}

fn faults(seed: u64) -> Vec<Fault> {
    let mut choices = Payload::new(seed);
    let mut any = || usize::try_from(choices.next_word() % NODES as u64).expect("it is small");
    let mut faults = vec![Fault::Freeze(any()), Fault::IsolateLeader, Fault::Part(any())];
    faults.extend((0..NODES).filter(|node| ![STEADY, WIPED].contains(node)).map(Fault::Kill));
    faults.extend([Fault::WrongClock, Fault::FullDisk, Fault::FailedDisk]);
    faults.sort_by_cached_key(|_| choices.next_word());
    // Last, because a stripe survives no further fault until its shard is rebuilt, which the trial's end awaits.
    faults.extend([Fault::Rot, Fault::Wipe]);
    faults
}

/// Causes a fault, awaits that the other nodes serve in spite of it, and ends it.
fn inflict(trial: &mut Trial, disk: &Image, fault: Fault) {
    match fault {
        Fault::Kill(node) => drop(trial.kill(node)),
        Fault::Wipe => drop(trial.kill(WIPED)),
        Fault::WrongClock => {
            trial.kill(WIPED);
            trial.cluster.node_mut(WIPED).set_clock_offset(3600);
            trial.cluster.node_mut(WIPED).start();
        }
        Fault::FullDisk => {
            trial.expect_down(WIPED);
            disk.fill();
        }
        Fault::FailedDisk => {
            trial.expect_down(WIPED);
            disk.shut_down();
        }
        Fault::Rot => assert!(flip(&disk.at.join("segments")) > 0),
        Fault::Freeze(node) => {
            trial.expect_down(node);
            trial.cluster.node(node).pause();
        }
        Fault::IsolateLeader => {
            let leader = trial.leader();
            trial.expect_down(leader);
            trial.cluster.isolate(leader);
        }
        Fault::Part(node) => {
            let next = (node + 1) % NODES;
            trial.expect_down(node);
            trial.expect_down(next);
            trial.cluster.part(node, next);
        }
    }
    let gap = trial.gap_since(trial.now());
    trial.await_writes(WRITES);
    match fault {
        Fault::Kill(node) => trial.cluster.node_mut(node).start(),
        Fault::WrongClock => restart(trial, |node| node.set_clock_offset(0)),
        // The node may have ended, or refuse writes for good.
        Fault::FullDisk => restart(trial, |_| disk.empty()),
        Fault::FailedDisk => restart(trial, |_| disk.remount()),
        Fault::Rot => {}
        Fault::Wipe => {
            disk.replace();
            trial.cluster.node_mut(WIPED).start();
        }
        Fault::Freeze(node) => trial.cluster.node(node).resume(),
        Fault::IsolateLeader | Fault::Part(_) => trial.cluster.heal(),
    }
    let took = trial.await_whole();
    trial.note(&format!("{fault:?}: mended in {took:.1?}; {gap}"));
}

fn restart(trial: &mut Trial, meanwhile: impl FnOnce(&mut Node)) {
    let node = trial.cluster.node_mut(WIPED);
    node.kill9();
    meanwhile(node);
    node.start();
}

fn sample(judged: &Judged, round: usize, begun: Instant) -> Sample {
    RESOURCES.map(|Resource { name, measure, .. }| {
        let values = std::array::from_fn(|node| measure(judged.cluster.node(node)));
        assert!(values.iter().all(|value| *value > 0), "{name} are not measured: {values:?}");
        note(&format!("{NAME}: after round {round} at {} s, {name}: {values:?}", begun.elapsed().as_secs()));
        values
    })
}

/// What does not level off, on the nodes that have kept it from the beginning.
fn leaks(samples: &[Sample]) -> Vec<String> {
    let mut leaks = Vec::new();
    for (index, Resource { name, slack, is_durable, .. }) in RESOURCES.into_iter().enumerate() {
        for node in (0..NODES).filter(|node| *node == STEADY || is_durable && *node != WIPED) {
            let values = Vec::from_iter(samples.iter().map(|sample| sample[index][node]));
            if let Err(why) = levels_off(&values, slack) {
                leaks.push(format!("node {node}, {name}: {why}: {values:?}"));
            }
        }
    }
    leaks
}

/// The mean of the last third may exceed that of the middle third by a tenth and `slack`. The first third is for warming up.
fn levels_off(values: &[u64], slack: u64) -> Result<(), String> {
    if values.len() < MIN_ROUNDS {
        return Err("too few rounds to tell".to_owned());
    }
    let third = values.len() / 3;
    let mean = |values: &[u64]| values.iter().sum::<u64>() / third as u64;
    let (middle, last) = values[values.len() - 2 * third..].split_at(third);
    match (mean(middle), mean(last)) {
        (middle, last) if last > middle + middle / 10 + slack => {
            Err(format!("it rose from {middle} to {last}"))
        }
        _ => Ok(()),
    }
}

#[test]
fn flat_values_level_off_even_after_warming_up_or_in_a_sawtooth() {
    assert_eq!(levels_off(&[100; 6], 0), Ok(()));
    assert_eq!(levels_off(&[1, 20, 50, 80, 100, 100, 100, 100, 100, 100], 0), Ok(()));
    assert_eq!(levels_off(&[100, 200, 300, 100, 200, 300, 100, 200, 300], 0), Ok(()));
    assert_eq!(levels_off(&[0, 0, 100, 100, 115, 115], 5), Ok(()));
}

#[test]
fn growth_does_not_level_off_and_neither_do_too_few_values() {
    let linear = Vec::from_iter((0..18).map(|round| 100 + 10 * round));
    assert_eq!(levels_off(&linear, 16), Err("it rose from 185 to 245".to_owned()));
    assert!(levels_off(&[0, 0, 100, 100, 116, 116], 5).is_err());
    assert!(levels_off(&[100; 5], 0).is_err());
}

#[test]
fn only_nodes_that_keep_a_resource_are_judged_for_it() {
    let samples = Vec::from_iter((0..6).map(|round| [[round * 1000; NODES]; RESOURCES.len()]));
    let leaks = leaks(&samples);
    let judged = Vec::from_iter(leaks.iter().filter_map(|leak| leak.split(':').next()));
    let disks = ["node 0, MiB on disk", "node 2, MiB on disk", "node 3, MiB on disk"];
    assert_eq!(judged, [&["node 0, MiB of memory", "node 0, open files"][..], &disks].concat());
}
