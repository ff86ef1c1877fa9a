//! Clients of a group that hangs, in paused time: what elapses is exact, and passes at once.

use super::*;
use esker_env::SystemClock;
use esker_rpc::testing::{Call, Fault, FaultyMetadata, MemoryMetadata};
use std::future::ready;
use std::pin::pin;

const PATIENCE: Duration = Duration::from_secs(6);

/// Lets so much of the paused time pass.
async fn pass(time: Duration) {
    // sleep: the time is what is tested, and it is paused.
    tokio::time::sleep(time).await;
}

fn hanging() -> (Arc<FaultyMetadata>, Arc<Breaker>) {
    let group = Arc::new(FaultyMetadata::new(Arc::new(MemoryMetadata::new(Arc::new(SystemClock::new())))));
    group.set_all(&Fault::Stall(0));
    let breakers = Breakers::new(group.clone(), PATIENCE);
    (group, breakers.of(GroupId::DIRECTORY))
}

#[tokio::test(start_paused = true)]
async fn the_first_requests_wait_together_and_later_ones_not_at_all() {
    let (group, breaker) = hanging();
    let start = Instant::now();
    let waits = |delay: Duration| {
        let breaker = Arc::clone(&breaker);
        async move {
            pass(delay).await;
            assert_eq!(breaker.patiently(std::future::pending::<()>()).await, Err(CircuitOpen));
            start.elapsed()
        }
    };
    let ended = futures::join!(waits(Duration::ZERO), waits(Duration::from_secs(5)));
    assert_eq!(ended, (PATIENCE, PATIENCE), "who came later is told at the same time");
    assert_eq!(breaker.patiently(ready(1)).await, Err(CircuitOpen));
    assert_eq!(breaker.to_the_end(ready(1)).await, Err(CircuitOpen), "a command is not even sent");
    assert_eq!(start.elapsed(), PATIENCE);

    // Each question hangs, and is given up for the next one.
    pass(Duration::from_secs(60)).await;
    assert!((20..=40).contains(&group.seen(Call::Query).begun), "{:?}", group.seen(Call::Query));
    group.release();
    breaker.silence.subscribe().wait_for(|silence| !silence.lasts()).await.expect("it lives");
    assert_eq!(breaker.patiently(ready(1)).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_command_is_waited_for_to_the_end_and_its_waiting_counts() {
    let (_, breaker) = hanging();
    let command = async {
        pass(PATIENCE + Duration::from_secs(3)).await;
        "done"
    };
    let others = async {
        pass(PATIENCE + Duration::from_secs(1)).await;
        breaker.patiently(ready(())).await
    };
    assert_eq!(futures::join!(breaker.to_the_end(Box::pin(command)), others), (Ok("done"), Err(CircuitOpen)));
    breaker.heard();
    assert_eq!(breaker.patiently(ready(())).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn slow_answers_are_waited_for_while_others_come() {
    let (_, breaker) = hanging();
    let answered = async {
        for _ in 0..4 {
            pass(Duration::from_secs(3)).await;
            breaker.heard();
        }
    };
    let slow = async {
        for _ in 0..3 {
            assert_eq!(breaker.patiently(pin!(pass(Duration::from_secs(5)))).await, Ok(()));
        }
    };
    futures::join!(answered, slow);
}

#[tokio::test(start_paused = true)]
async fn nobody_listens_any_more_once_the_gateway_is_gone() {
    let (group, breaker) = hanging();
    assert_eq!(breaker.patiently(std::future::pending::<()>()).await, Err(CircuitOpen));
    drop(breaker);
    pass(Duration::from_secs(60)).await;
    let asked = group.seen(Call::Query).begun;
    assert_eq!(Arc::strong_count(&group), 1, "the listener has ended");
    assert!(asked <= 2, "{asked}");
}
