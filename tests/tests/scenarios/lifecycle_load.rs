//! Lifecycle rules over many versions, whose number `ESKER_VERSIONS` sets: their speed, kills at random moments, and what they
//! cost PUTs. Speeds are noted and not judged, since they mean something only with an optimised binary on an idle machine.

use e2e::bucket::{Bucket, State};
use e2e::digest::md5_base64;
use e2e::http::{connect, metric, read_response, send};
use e2e::parallel;
use e2e::report::{by_length, note};
use e2e::request::Request;
use e2e::server::{Options, Server};
use e2e::sigv4::Signer;
use e2e::wait::eventually;
use std::hash::{BuildHasher as _, RandomState};
use std::io::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// Noncurrent versions of each key, of which the rule keeps the newest.
const NONCURRENT: usize = 30;
const WRITERS: usize = 16;
const KILLS: usize = 3;
const SEEN: &str = "esker_lifecycle_versions_seen_total";

/// The version ids of one PUT after another. It is signed once, to leave the processor to the server.
fn puts(address: SocketAddr, path: &str) -> impl Iterator<Item = String> + use<> {
    let request =
        Signer::root_at(address).sign(Request::new("PUT", path).body([0u8; 100])).bytes_kept_alive();
    let mut stream = connect(address);
    std::iter::repeat_with(move || {
        stream.write_all(&request).expect("it is sent");
        let reply = read_response(&mut stream, "PUT").expect("a reply").expect_status(200);
        reply.header("x-amz-version-id").expect("an id").to_owned()
    })
}

/// A bucket full of history.
struct History {
    name: String,
    /// The ids that the rule keeps, in the order of a list.
    kept: Vec<String>,
}

impl History {
    async fn fill(server: &Server, keys: usize) -> History {
        let (name, address) = (Bucket::create(server, State::Enabled).await.name, server.s3());
        let kept = parallel::map(server, keys, |_, key| {
            let ids: Vec<_> = puts(address, &format!("/{name}/{key:08}")).take(NONCURRENT + 1).collect();
            [ids[NONCURRENT].clone(), ids[NONCURRENT - 1].clone()]
        });
        History { name, kept: kept.concat() }
    }

    /// How many versions the rule removes.
    fn due(&self) -> usize {
        self.kept.len() / 2 * (NONCURRENT - 1)
    }

    /// Makes them due, and awaits the first removal. Returns how many are left then.
    fn begin_to_expire(&self, server: &Server) -> usize {
        self.expire_after(server, 1);
        self.await_left(server, self.due() - 1)
    }

    fn expire_after(&self, server: &Server, days: u32) {
        let rules = format!(
            "<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration>\
             <NoncurrentDays>{days}</NoncurrentDays><NewerNoncurrentVersions>1</NewerNoncurrentVersions>\
             </NoncurrentVersionExpiration></Rule></LifecycleConfiguration>"
        );
        let put = Request::new("PUT", &format!("/{}?lifecycle", self.name));
        send(server, put.header("content-md5", &md5_base64(rules.as_bytes())).body(rules)).expect_status(200);
    }

    /// Awaits that at most so many versions are left to remove, and returns how many are.
    fn await_left(&self, server: &Server, most: usize) -> usize {
        let begun = Instant::now();
        loop {
            let reply = send(server, Request::new("GET", &format!("/{}?esker-usage", self.name)));
            let usage: serde_json::Value = serde_json::from_slice(&reply.body).expect("JSON");
            let noncurrent: usize =
                serde_json::from_value(usage["noncurrent"]["count"].clone()).expect("a number");
            let left =
                noncurrent.checked_sub(self.kept.len() / 2).expect("no more is removed than the rule says");
            if left <= most {
                return left;
            }
            assert!(begun.elapsed().as_secs() < by_length(120, 1_200), "{left} are left\n{}", server.logs());
            // Jobs yield to ten requests a second, so faster polling would slow down what a long run measures.
            // sleep: the server does it by itself and tells nobody
            std::thread::sleep(Duration::from_millis(by_length(20, 200)));
        }
    }

    fn listed(&self, server: &Server) -> Vec<String> {
        let (mut ids, mut after) = (Vec::new(), Some(String::new()));
        while let Some(key) = after {
            let page = send(
                server,
                Request::new("GET", &format!("/{}?versions", self.name)).query("key-marker", &key),
            );
            ids.extend(page.elements("VersionId"));
            after = page.element("NextKeyMarker").filter(|key| !key.is_empty());
        }
        ids
    }
}

/// How long something takes while clients write, and their PUTs a second.
fn beside_writers(server: &Server, bucket: &str, work: impl FnOnce()) -> (Duration, f64) {
    std::thread::scope(|scope| {
        let count = Arc::new(AtomicUsize::new(0));
        // The writers stop when it is dropped, by a panic too.
        let alive = Arc::new(());
        for writer in 0..WRITERS {
            let (count, alive) = (Arc::clone(&count), Arc::downgrade(&alive));
            let puts = puts(server.s3(), &format!("/{bucket}/{writer}"));
            scope.spawn(move || {
                for _ in puts.take_while(|_| alive.strong_count() > 0) {
                    count.fetch_add(1, Relaxed);
                }
            });
        }
        let begun = Instant::now();
        work();
        let took = begun.elapsed();
        (took, count.load(Relaxed) as f64 / took.as_secs_f64())
    })
}

fn with_short_days() -> Server {
    Server::start_with(Options::default().env("ESKER_TEST_DAY_SECONDS", "1"))
}

#[tokio::test(flavor = "multi_thread")]
async fn lifecycle_removes_exactly_what_is_due_across_kills() {
    let given = std::env::var("ESKER_VERSIONS")
        .map(|text| text.parse::<usize>().expect("ESKER_VERSIONS is a number"));
    let keys = given.unwrap_or(by_length(2_100, 1_000_000)).div_ceil(NONCURRENT);
    let mut server = with_short_days();
    let history = History::fill(&server, keys).await;

    history.expire_after(&server, 10_000);
    let all = (keys * (NONCURRENT + 1)) as u64;
    let walked = || Some(metric(&server, SEEN)).filter(|seen| *seen >= all).ok_or(String::new());
    eventually("the first walk", Duration::from_secs(120), walked).expect("it ends");
    // sleep: nothing is to happen while days pass
    std::thread::sleep(Duration::from_secs(by_length(2, 5)));
    // The key that a page of 1,000 versions cuts off is counted again with the next.
    let (seen, most) = (metric(&server, SEEN), all + all.div_ceil(1_000) * NONCURRENT as u64);
    assert!(seen <= most, "a bucket in which nothing is due is walked again: {seen} versions of {all}");

    let (left, half, begun) = (history.begin_to_expire(&server), history.due() / 2, Instant::now());
    let removed = left - history.await_left(&server, half);
    let speed = removed as f64 / begun.elapsed().as_secs_f64();
    note(&format!("lifecycle removed the first {removed} versions at {speed:.0} a second"));

    let mut moments: [usize; KILLS] = std::array::from_fn(|kill| {
        usize::try_from(RandomState::new().hash_one(kill) % half as u64).expect("it fits")
    });
    moments.sort_unstable();
    for left in moments.into_iter().rev() {
        note(&format!("lifecycle is killed with {} versions left", history.await_left(&server, left)));
        server.kill9();
        server.restart();
    }
    history.await_left(&server, 0);
    note(&format!("lifecycle removed {left} versions in {:.1?}, the kills included", begun.elapsed()));
    assert!(history.listed(&server) == history.kept, "the newest two versions of each key stay");
}

/// Turns with and without lifecycle alternate, since the machine's speed drifts.
#[tokio::test(flavor = "multi_thread")]
async fn lifecycle_goes_on_beside_puts() {
    let server = with_short_days();
    let front = Bucket::create(&server, State::Enabled).await.name;
    let mut histories = Vec::new();
    for _ in 0..by_length(1, 15) {
        histories.push(History::fill(&server, by_length(20, 100)).await);
    }
    let mut turns = Vec::new();
    for history in histories {
        let left = history.begin_to_expire(&server);
        let (took, rate) = beside_writers(&server, &front, || {
            history.await_left(&server, 0);
        });
        // sleep: the writers have as long to themselves
        let (_, usual) = beside_writers(&server, &front, || std::thread::sleep(took));
        assert!(history.listed(&server) == history.kept, "the newest two versions of each key stay");
        turns.push((rate / usual, left as f64 / took.as_secs_f64()));
    }
    turns.sort_by(|one, other| one.0.total_cmp(&other.0));
    let (share, speed) = turns[turns.len() / 2];
    note(&format!("PUTs keep {share:.2} of their rate while lifecycle removes {speed:.0} versions a second"));
}
