//! Slow requests are told, and slow clients are not.

use crate::bytes;
use crate::support::{FakeStorage, World, is_discard};
use esker_rpc::testing::Log;
use std::sync::Arc;
use std::time::Duration;

const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";
const LIMIT: Duration = Duration::from_secs(3);
const SLOW: &str = "a request was slow";

async fn world(storage: Arc<FakeStorage>) -> World {
    let world = World::with(storage, |settings| settings.slow_after = Some(LIMIT)).await;
    world.bucket("photos", None).await;
    world
}

#[tokio::test]
async fn a_request_that_waits_for_storage_is_told_with_its_stages_and_its_trace() {
    let log = Log::start();
    let storage = FakeStorage::gated();
    let world = world(Arc::clone(&storage)).await;
    let parent = format!("00-{TRACE}-00f067aa0ba902b7-00");
    let put = world.put("/photos/a%20cat?x-id=PutObject", bytes(100_000)).header("traceparent", parent);
    let put = tokio::spawn(put.send());
    // All of the body has come: so much is collected first.
    storage.until_begun().await;
    world.clock.advance(LIMIT + Duration::from_millis(1500));
    storage.open_gate();
    put.await.unwrap().expect(200);

    let slow = log.lines_with(SLOW);
    assert_eq!(slow.len(), 1, "{slow:?}");
    for part in [
        " WARN ",
        &format!("trace={TRACE}"),
        r#"operation="PutObject""#,
        "bucket=photos",
        r#"path="/photos/a%20cat""#,
        r#"status="200""#,
        "seconds=4.5 own=4.5 ",
        "store=4.5 commit=0.0",
        "receive=0.0",
    ] {
        assert!(slow[0].contains(part), "{part} is missing: {}", slow[0]);
    }
    assert!(!slow[0].contains("x-id"), "a query may hold a signature: {}", slow[0]);
}

#[tokio::test]
async fn a_client_that_takes_its_time_is_not() {
    let log = Log::start();
    let world = world(FakeStorage::new()).await;
    let put = world.put("/photos/cat", bytes(100_000)).header("expect", "100-continue");
    let mut connection = world.connect().await;
    connection.write(&put.head(Some(100_000))).await;
    // From now on the server waits for the client.
    assert_eq!(connection.head().await.unwrap().0, 100);
    world.clock.advance(LIMIT * 20);
    connection.write(&bytes(100_000)).await;
    connection.reply(false).await.unwrap().expect(200);
    assert_eq!(log.lines_with(SLOW), [""; 0]);
}

// changes 4
#[tokio::test]
async fn a_long_poll_is_not_slow() {
    let log = Log::start();
    let world = world(FakeStorage::new()).await;
    world.metadata.raise_level();
    world.request("POST", "/photos?esker-readers=&action=lease").send().await.expect(200);
    let poll = tokio::spawn(world.get("/photos?esker-changes=&wait=60").send());
    world.metadata.until_polled().await;
    world.clock.advance(LIMIT * 10);
    world.put("/photos/cat", "x").send().await.expect(200);
    assert!(poll.await.unwrap().expect(200).text().contains("cat"));
    assert_eq!(log.lines_with(SLOW), [""; 0]);
}

#[tokio::test]
async fn a_client_that_gives_up_leaves_word_of_what_it_waited_for() {
    let log = Log::start();
    let storage = FakeStorage::gated();
    let world = world(Arc::clone(&storage)).await;
    let put = tokio::spawn(world.put("/photos/cat", bytes(100_000)).send());
    storage.until_begun().await;
    world.clock.advance(LIMIT * 2);
    put.abort();
    // The gateway has noticed when it gives up what it stored.
    world.metadata.until(is_discard).await;
    let slow = log.lines_with(SLOW);
    assert!(slow.len() == 1 && slow[0].contains("the client went away"), "{slow:?}");
    assert!(slow[0].contains("store=6.0"), "{slow:?}");
}
