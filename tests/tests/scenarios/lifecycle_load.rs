//! Lifecycle rules over many versions: their speed, what they cost PUTs, and kills at random moments. Each of the three has a
//! bucket with a third of the versions, whose number `ESKER_VERSIONS` sets. Speeds are noted and not judged, since they mean
//! something only with an optimised binary on an idle machine.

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
/// Most versions that are removed beside the writers, where that is slow by design.
const SAMPLE: usize = 20_000;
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
            // sleep: the server does it by itself and tells nobody
            std::thread::sleep(Duration::from_millis(20));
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

/// How many seconds something takes while so many clients write, and their PUTs a second.
fn timed(server: &Server, bucket: &str, writers: usize, work: impl FnOnce()) -> (f64, f64) {
    std::thread::scope(|scope| {
        let count = Arc::new(AtomicUsize::new(0));
        // The writers stop when it is dropped, by a panic too.
        let alive = Arc::new(());
        for writer in 0..writers {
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
        let seconds = begun.elapsed().as_secs_f64();
        (seconds, count.load(Relaxed) as f64 / seconds)
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn lifecycle_removes_exactly_what_is_due_alone_beside_puts_and_across_kills() {
    let given = std::env::var("ESKER_VERSIONS")
        .map(|text| text.parse::<usize>().expect("ESKER_VERSIONS is a number"));
    let keys = given.unwrap_or(by_length(2_700, 1_000_000)).div_ceil(3 * NONCURRENT);
    let due = keys * (NONCURRENT - 1);
    let mut server = Server::start_with(Options::default().env("ESKER_TEST_DAY_SECONDS", "1"));
    let front = Bucket::create(&server, State::Enabled).await.name;
    let alone = History::fill(&server, keys).await;
    let beside = History::fill(&server, keys).await;
    let killed = History::fill(&server, keys).await;

    alone.expire_after(&server, 10_000);
    let all = (keys * (NONCURRENT + 1)) as u64;
    let walked = || Some(metric(&server, SEEN)).filter(|seen| *seen >= all).ok_or(String::new());
    let seen = eventually("the first walk", Duration::from_secs(120), walked).expect("it ends");
    // sleep: nothing is to happen meanwhile
    let days_pass = || std::thread::sleep(Duration::from_secs(by_length(2, 5)));
    let (_, usual) = timed(&server, &front, WRITERS, days_pass);
    assert_eq!(metric(&server, SEEN), seen, "a bucket in which nothing is due is not walked again");

    for (history, writers, until) in
        [(&beside, WRITERS, due.saturating_sub(SAMPLE).max(due / 2)), (&alone, 0, 0)]
    {
        history.expire_after(&server, 1);
        let left = history.await_left(&server, due - 1);
        let mut removed = 0;
        let (seconds, rate) =
            timed(&server, &front, writers, || removed = left - history.await_left(&server, until));
        history.await_left(&server, 0);
        let speed = removed as f64 / seconds;
        note(&format!("lifecycle beside {writers} writers: {removed} versions at {speed:.0} a second"));
        if writers > 0 {
            note(&format!("PUTs beside lifecycle: {rate:.0} a second, {:.2} of {usual:.0}", rate / usual));
        }
    }

    killed.expire_after(&server, 1);
    let mut moments: [usize; KILLS] = std::array::from_fn(|kill| {
        usize::try_from(RandomState::new().hash_one(kill) % due as u64).expect("it fits")
    });
    moments.sort_unstable();
    for left in moments.into_iter().rev() {
        note(&format!("lifecycle is killed with {} versions left", killed.await_left(&server, left)));
        server.kill9();
        server.restart();
    }
    for history in [alone, beside, killed] {
        history.await_left(&server, 0);
        assert!(history.listed(&server) == history.kept, "the newest two versions of each key stay");
    }
}
