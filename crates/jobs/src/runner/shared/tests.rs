//! Jobs that count to a number, in rows that several runners share.

use super::*;
use esker_types::GroupId;
use futures::future::BoxFuture;
use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::{broadcast, mpsc};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3_600);

#[derive(Default)]
struct Row {
    left: u64,
    revision: u64,
    heartbeat: u64,
    paused: Option<String>,
    /// What the next steps fail with.
    errors: VecDeque<StepError>,
}

/// What a step reports when it begins.
#[derive(Debug, PartialEq)]
struct Began {
    node: char,
    job: u8,
    millis: u128,
}

#[derive(Clone)]
struct Counting {
    node: char,
    rows: Arc<Mutex<BTreeMap<u8, Row>>>,
    step_time: Duration,
    start: Instant,
    steps: mpsc::UnboundedSender<Began>,
    handovers: broadcast::Sender<u8>,
}

impl Counting {
    fn row<T>(&self, id: u8, change: impl FnOnce(&mut Row) -> T) -> T {
        change(self.rows.lock().unwrap().entry(id).or_default())
    }

    fn spawn(&self, node: char, load: Load) -> (broadcast::Sender<u8>, AbortOnDropHandle<()>) {
        let handovers = broadcast::Sender::new(8);
        let kind = Counting { node, handovers: handovers.clone(), ..self.clone() };
        (handovers, AbortOnDropHandle::new(tokio::spawn(run(kind, load))))
    }
}

impl SharedKind for Counting {
    type Id = u8;
    type Job = (u8, u64);
    const CONCURRENCY: usize = 2;
    const TAKEOVER: Duration = Duration::from_secs(3);
    const IS_PACED: bool = true;
    const TURN: Option<Duration> = Some(Duration::from_secs(10));

    fn handovers(&self) -> Option<Receiver<u8>> {
        Some(self.handovers.subscribe())
    }

    fn find(&self, _: GroupId) -> BoxFuture<'_, Vec<Found<u8>>> {
        Box::pin(async move {
            let rows = self.rows.lock().unwrap();
            let running = rows.iter().filter(|(_, row)| row.left > 0 && row.paused.is_none());
            let found = |(id, row): (&u8, &Row)| Found {
                is_vacant: false,
                id: *id,
                kind: "counting",
                name: id.to_string(),
                group: GroupId::DIRECTORY,
                heartbeat: row.heartbeat,
            };
            running.map(found).collect()
        })
    }

    fn claim<'a>(&'a self, found: &'a Found<u8>) -> BoxFuture<'a, Result<(u8, u64), StepError>> {
        Box::pin(async move { Ok((found.id, self.row(found.id, |row| row.revision))) })
    }

    fn step<'a>(&'a self, (id, revision): &'a mut (u8, u64)) -> BoxFuture<'a, Result<Step, StepError>> {
        Box::pin(async move {
            let began = Began { node: self.node, job: *id, millis: self.start.elapsed().as_millis() };
            self.steps.send(began).unwrap();
            self.row(*id, |row| row.errors.pop_front()).map_or(Ok(()), Err)?;
            // sleep: a step takes time on the paused clock.
            sleep(self.step_time).await;
            self.row(*id, |row| {
                if row.revision != *revision {
                    return Err(StepError::Superseded);
                }
                *revision += 1;
                (row.left, row.revision, row.heartbeat) = (row.left - 1, *revision, row.heartbeat + 1);
                Ok(if row.left == 0 { Step::Finished } else { Step::More { commands: 1 } })
            })
        })
    }

    fn renew<'a>(&'a self, found: &'a Found<u8>) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            self.row(found.id, |row| {
                row.heartbeat += 1;
                row.paused.as_ref().map_or(Ok(()), |_| Err(StepError::Superseded))
            })
        })
    }

    fn pause<'a>(&'a self, (id, _): &'a (u8, u64), reason: &'a str) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            self.row(*id, |row| row.paused = Some(reason.to_owned()));
            Ok(())
        })
    }
}

fn jobs(lengths: &[u64], step_time: Duration) -> (Counting, mpsc::UnboundedReceiver<Began>) {
    let rows = (0..).zip(lengths).map(|(id, &left)| (id, Row { left, ..Row::default() })).collect();
    let (steps, began) = mpsc::unbounded_channel();
    let (rows, handovers) = (Arc::new(Mutex::new(rows)), broadcast::Sender::new(1));
    (Counting { node: '-', rows, step_time, start: Instant::now(), steps, handovers }, began)
}

/// All steps until an hour passes without one.
async fn all(began: &mut mpsc::UnboundedReceiver<Began>) -> Vec<Began> {
    let mut steps = Vec::new();
    while let Ok(Some(step)) = timeout(HOUR, began.recv()).await {
        steps.push(step);
    }
    steps
}

fn times(steps: &[Began]) -> Vec<u128> {
    steps.iter().map(|step| step.millis).collect()
}

#[tokio::test(start_paused = true)]
async fn a_job_begins_where_it_was_handed_over_and_moves_only_when_that_node_dies() {
    let (kind, mut began) = jobs(&[3], SECOND * 20);
    let ((handovers, first), _second) = (kind.spawn('a', Load::default()), kind.spawn('b', Load::default()));
    tokio::task::yield_now().await;
    handovers.send(0).unwrap();
    assert_eq!(began.recv().await, Some(Began { node: 'a', job: 0, millis: 0 }));
    assert_eq!(began.recv().await, Some(Began { node: 'a', job: 0, millis: 20_000 }), "it is renewed");
    drop(first);
    let rest = all(&mut began).await;
    assert!(rest.len() == 2 && rest.iter().all(|step| step.node == 'b'), "{rest:?}");
    assert!((22_000..=24_000).contains(&rest[0].millis), "{rest:?}");
    assert_eq!(kind.row(0, |row| row.left), 0);
}

#[tokio::test(start_paused = true)]
async fn transient_errors_are_retried_with_a_backoff_that_a_success_resets() {
    let (kind, mut began) = jobs(&[2], Duration::from_millis(10));
    let error = || StepError::Transient("no leader".to_owned());
    kind.row(0, |row| row.errors.extend((0..6).map(|_| error())));
    let _node = kind.spawn('a', Load::default());
    for second in [3, 4, 6, 10, 18, 34, 50] {
        assert_eq!(began.recv().await.unwrap().millis, second * 1_000);
    }
    kind.row(0, |row| row.errors.push_back(error()));
    assert_eq!(times(&all(&mut began).await), [50_010, 54_000], "it only has to stand still");
}

#[tokio::test(start_paused = true)]
async fn a_permanent_error_pauses_the_job_until_it_is_resumed() {
    let (kind, mut began) = jobs(&[1], SECOND);
    kind.row(0, |row| row.errors.push_back(StepError::Permanent("the disk is full".to_owned())));
    let _node = kind.spawn('a', Load::default());
    assert_eq!(all(&mut began).await.len(), 1);
    assert_eq!(kind.row(0, |row| row.paused.take()).as_deref(), Some("the disk is full"));
    assert_eq!((all(&mut began).await.len(), kind.row(0, |row| row.left)), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn pausing_a_job_interrupts_a_long_step() {
    let (kind, mut began) = jobs(&[1], SECOND * 60);
    let _node = kind.spawn('a', Load::default());
    began.recv().await.unwrap();
    kind.row(0, |row| row.paused = Some(String::new()));
    assert_eq!((all(&mut began).await.len(), kind.row(0, |row| row.left)), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn jobs_beyond_the_limit_wait_for_their_turn() {
    let (kind, mut began) = jobs(&[1, 1, 1], Duration::from_millis(9_500));
    let _node = kind.spawn('a', Load::default());
    assert_eq!(times(&all(&mut began).await), [3_000, 3_000, 13_000]);
}

#[tokio::test(start_paused = true)]
async fn long_jobs_take_turns_with_all_that_wait() {
    let (kind, mut began) = jobs(&[100, 100, 100, 100, 100, 1], Duration::from_millis(1_100));
    let _node = kind.spawn('a', Load::default());
    let steps = all(&mut began).await;
    let last = steps.iter().find(|step| step.job == 5).unwrap();
    assert!((23_000..30_000).contains(&last.millis), "it waits for two rounds: {last:?}");
    assert_eq!(steps.len(), 501, "no step is lost or repeated");
}

#[tokio::test(start_paused = true)]
async fn a_job_rests_between_steps_while_clients_write() {
    for (appended, expected) in [(1, [3_000, 3_010, 3_020]), (5, [3_000, 3_060, 3_120])] {
        let (kind, mut began) = jobs(&[3], Duration::from_millis(10));
        let end = AtomicU64::new(0);
        let _node = kind
            .spawn('a', Load::default().with_logs(move |_| Some(end.fetch_add(appended, Ordering::Relaxed))));
        assert_eq!(times(&all(&mut began).await), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_rests_between_steps_while_clients_only_read() {
    for (reads_per_second, expected) in [(5, [3_000, 3_010, 3_020]), (100, [3_000, 3_060, 3_120])] {
        let (kind, mut began) = jobs(&[3], Duration::from_millis(10));
        let (requests, end) = (Arc::<AtomicU64>::default(), AtomicU64::new(0));
        // The log grows by the job's own commands only.
        let load =
            Load::of_requests(requests.clone()).with_logs(move |_| Some(end.fetch_add(1, Ordering::Relaxed)));
        let _node = kind.spawn('a', load);
        requests.fetch_add(3 * reads_per_second, Ordering::Relaxed);
        assert_eq!(times(&all(&mut began).await), expected);
    }
}
