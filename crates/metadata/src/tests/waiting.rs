//! Queries that wait for a change of a feed.

use std::future::poll_fn;

use esker_index::command::{LeaseFeed, RaiseLevel};
use esker_index::query::{GetFeed, ReadChanges};
use esker_rpc::MetadataExt as _;
use esker_types::FormatLevel;

use crate::tests::machine::Machine;
use crate::tests::nodes::Cluster;
use crate::tests::support::{GROUP, PATIENCE};

// changes 4
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_wakes_the_queries_that_wait_for_it_on_the_leader_and_on_followers() {
    let cluster = Cluster::form_on(Machine::simulated, |_| ()).await;
    let writer = cluster.client(0);
    writer.done(RaiseLevel { level: FormatLevel::NEWEST }.into()).await;
    let (bucket, other) = (writer.create_bucket("alpha").await, writer.create_bucket("beta").await);
    for bucket in [bucket, other] {
        writer.done(LeaseFeed { bucket, seconds: 600 }.into()).await;
    }
    // Nothing drives this runtime, so the timers that a query sets in it never fire: only a commit can end the wait.
    let timeless = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    for at in cluster.running() {
        let client = cluster.client(at);
        let after = client.0.ask(GROUP, GetFeed { bucket }).await.unwrap().flatten().unwrap().end;
        let query = ReadChanges { bucket, after, prefix: String::new(), max: 10, waits: true };
        let mut asked = Box::pin(client.0.ask(GROUP, query));
        let mut waiting = poll_fn(|context| {
            let _entered = timeless.enter();
            asked.as_mut().poll(context)
        });
        let unrelated = async {
            writer.put(other, "other").await;
            client.versions(other).await
        };
        tokio::select! {
            biased;
            early = &mut waiting => panic!("it did not wait: {early:?}"),
            _ = unrelated => {}
        }
        writer.put(bucket, "awaited").await;
        let answer = tokio::time::timeout(PATIENCE, waiting).await.expect("it is woken");
        let page = answer.unwrap().unwrap().unwrap();
        assert_eq!((page.changes.len(), page.is_end), (1, true));
    }
    timeless.shutdown_background();
    cluster.shutdown().await;
}
