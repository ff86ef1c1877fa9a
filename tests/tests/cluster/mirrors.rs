//! Two clusters, a bucket and its mirror, while nodes are killed and the link between them is cut (changes 15, 17, 25).

use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::connection::Connection;
use e2e::http::{Response, metric, send};
use e2e::payload::bytes;
use e2e::program::{add_store, esker_aws, esker_aws_beside};
use e2e::relay::Relay;
use e2e::request::Request;
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use serde_json::Value;
use std::collections::{BTreeSet, HashSet, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

/// So many acknowledged versions stay, so that one page lists the bucket.
const VERSIONS_KEPT: usize = 60;

/// The ids of a bucket's versions.
type State = BTreeSet<String>;

#[derive(Default)]
struct Progress {
    writes: AtomicUsize,
    is_over: AtomicBool,
}

/// Ends the traffic even if the test panics, which would otherwise wait for it forever.
struct Ending<'a>(&'a Progress);

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, SeqCst);
    }
}

impl Progress {
    fn await_writes(&self) {
        let before = self.writes.load(SeqCst);
        until("writes succeed", || {
            (self.writes.load(SeqCst) >= before + 20).then_some(()).ok_or_else(String::new)
        });
    }
}

fn until<T>(what: &str, ask: impl FnMut() -> Result<T, String>) -> T {
    eventually(what, 2 * PATIENCE, ask).unwrap_or_else(|why| panic!("{why}"))
}

fn listed(reply: &Response) -> State {
    assert_eq!(reply.element("IsTruncated").as_deref(), Some("false"));
    reply.elements("VersionId").into_iter().collect()
}

/// Writes to every node of both clusters in turn, removes old versions by id, and lists. Returns the acknowledged versions that
/// it never tried to remove, and each list.
fn traffic(nodes: &[SocketAddr], progress: &Progress) -> (VecDeque<(String, String)>, HashSet<State>) {
    let mut connections: Vec<_> =
        nodes.iter().map(|node| Connection::new(*node, Duration::from_secs(3))).collect();
    let (mut acknowledged, mut seen) = (VecDeque::new(), HashSet::new());
    for number in (0..).take_while(|_| !progress.is_over.load(SeqCst)) {
        let mut ask =
            |request| connections[number % nodes.len()].exchange(request).ok().filter(|it| it.status < 300);
        let (path, length) = (format!("/bucket/{}", number % 7), if number % 5 == 0 { 200_000 } else { 100 });
        if let Some(stored) = ask(Request::new("PUT", &path).body(bytes(number as u64, length))) {
            acknowledged.push_back((path, stored.header("x-amz-version-id").expect("an id").to_owned()));
            progress.writes.fetch_add(1, SeqCst);
            if acknowledged.len() > VERSIONS_KEPT
                && let Some((path, id)) = acknowledged.pop_front()
            {
                ask(Request::new("DELETE", &path).query("versionId", &id));
            }
        }
        seen.extend(ask(Request::new("GET", "/bucket?versions")).as_ref().map(listed));
    }
    (acknowledged, seen)
}

/// Every state that the bucket had, by its feed, and the last.
fn history(cluster: &Cluster) -> (HashSet<State>, State) {
    let (mut states, mut state) = (HashSet::from([State::new()]), State::new());
    for line in
        esker_aws(cluster.node(0), &["changes", "bucket", "--reader", "history", "--json"]).success().lines()
    {
        let change: Value = serde_json::from_str(line).expect("JSON");
        let id = change["versionId"].as_str().expect("an id").to_owned();
        assert!(
            if change["event"] == "ObjectCreated:Put" { state.insert(id) } else { state.remove(&id) },
            "{line}"
        );
        states.insert(state.clone());
    }
    (states, state)
}

fn worker(cluster: &Cluster) -> Result<usize, String> {
    let node =
        cluster.nodes().iter().position(|node| metric(node, "esker_jobs_running{kind=\"mirror\"}") > 0);
    node.ok_or_else(|| "no node runs the mirror".to_owned())
}

fn kill(cluster: &mut Cluster, find: fn(&Cluster) -> Result<usize, String>, progress: &Progress) {
    let node = until("the node is found", || find(cluster));
    cluster.node_mut(node).kill9();
    progress.await_writes();
    cluster.node_mut(node).start();
    cluster.await_ready();
}

/// Repeats a command until it succeeds.
fn insist(at: &Cluster, other: &Cluster, line: &str) {
    until(line, || {
        let finished = esker_aws_beside(at.node(0), other.node(0), &line.split(' ').collect::<Vec<_>>());
        if finished.code == Some(0) { Ok(()) } else { Err(finished.stderr) }
    });
}

#[test]
fn a_mirror_shows_only_states_of_its_source_and_promotions_lose_no_write() {
    const PROMOTE: &str = "mirror promote bucket --source-profile other --yes";
    let [mut first, mut second] = [(); 2].map(|()| Cluster::start(Options::nodes(3)));
    let [to_first, to_second] = [&first, &second].map(|cluster| Relay::to(cluster.node(1).s3()));
    add_store(second.node(0), "first", &to_first.endpoint());
    add_store(first.node(0), "second", &to_second.endpoint());
    make_bucket(first.node(0).s3(), "bucket");
    esker_aws(first.node(0), &["reader", "add", "bucket", "history"]).success();
    let nodes: Vec<_> = first.nodes().iter().chain(second.nodes()).map(e2e::cluster::Node::s3).collect();

    let progress = &Progress::default();
    let (acknowledged, seen) = std::thread::scope(|scope| {
        let (traffic, ending) = (scope.spawn(|| traffic(&nodes, progress)), Ending(progress));
        progress.await_writes();
        esker_aws(second.node(0), &["mirror", "add", "first/bucket"]).success();
        kill(&mut second, worker, progress);
        kill(&mut first, |cluster| cluster.leader(0), progress);
        insist(&second, &first, "mirror verify bucket");
        kill(&mut second, |cluster| cluster.leader(0), progress);
        // The link breaks in the middle of a reply.
        to_first.vanish_after(300_000);
        progress.await_writes();
        progress.await_writes();
        to_first.reappear();

        // The handover is interrupted after its first half, with a backlog.
        to_first.vanish_after(0);
        progress.await_writes();
        let demote = Request::new("POST", "/_esker/Mirrors?action=demote&bucket=bucket&of=bucket");
        until("the source stops", || {
            Some(send(first.node(0), demote.clone())).filter(|it| it.status == 200).ok_or_else(String::new)
        });
        first.node_mut(1).restart();
        to_first.reappear();
        insist(&second, &first, PROMOTE);
        kill(&mut first, worker, progress);
        insist(&first, &second, PROMOTE);
        progress.await_writes();
        drop(ending);
        traffic.join().expect("the traffic has not panicked")
    });

    insist(&second, &first, "mirror verify bucket --data");
    let (states, last) = history(&first);
    for cluster in [&first, &second] {
        assert_eq!(listed(&send(cluster.node(0), Request::new("GET", "/bucket?versions"))), last);
    }
    let lost: Vec<_> = acknowledged.iter().filter(|(_, id)| !last.contains(id)).collect();
    assert!(lost.is_empty() && seen.len() > 100, "{} lists; lost: {lost:?}", seen.len());
    assert_eq!(seen.difference(&states).next(), None);
    assert!(progress.writes.load(SeqCst) <= states.iter().flatten().collect::<HashSet<_>>().len());
}
