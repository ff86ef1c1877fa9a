//! Subjects that take turns under the same load.

use super::context::{Context, RunError};
use crate::client::drive::{Turn, Until, Work, drive};
use crate::process::{Process, cpu_of};
use crate::sample::Series;
use std::net::SocketAddr;

/// How many short turns take the time of an ordinary one.
const SHORT_TURNS: u32 = 10;

/// One or more processes under one load.
#[derive(Debug)]
pub(super) struct Subject<'a> {
    pub(super) processes: Vec<&'a Process>,
    pub(super) work: Work<'a>,
}

impl<'a> Subject<'a> {
    pub(super) fn new(process: &'a Process, work: Work<'a>) -> Subject<'a> {
        Subject { processes: vec![process], work }
    }

    /// One turn, with the processor time of all processes in it.
    pub(super) async fn turn(&self, cx: &Context, clients: usize) -> Result<Turn, RunError> {
        self.run(clients, Until::Time { warm_up: cx.scale.warm_up, counted: cx.scale.counted }).await
    }

    pub(super) async fn run(&self, clients: usize, until: Until) -> Result<Turn, RunError> {
        let addresses: Vec<SocketAddr> = self.processes.iter().map(|process| process.s3()).collect();
        let before = cpu_of(&self.processes)?;
        let mut turn = drive(&addresses, clients, &self.work, until).await?;
        // With the warm-up, because requests are under way when that ends.
        let requests = u32::try_from(turn.replies.values().sum::<u64>().max(1)).unwrap_or(u32::MAX);
        turn.sample.cpu = cpu_of(&self.processes)?.saturating_sub(before) / requests;
        Ok(turn)
    }
}

/// Each subject in turn, as often as the scale says.
pub(super) async fn take_turns(
    cx: &Context,
    clients: usize,
    subjects: &[&Subject<'_>],
) -> Result<Vec<Series>, RunError> {
    alternate(cx, clients, subjects, 1).await
}

/// The same in many short turns, for quick requests to subjects that differ by a few percent: a shared machine's speed drifts by
/// more than that within seconds.
pub(super) async fn take_short_turns(
    cx: &Context,
    clients: usize,
    subjects: &[&Subject<'_>],
) -> Result<Vec<Series>, RunError> {
    alternate(cx, clients, subjects, SHORT_TURNS).await
}

/// Cuts each of the scale's turns into so many parts.
async fn alternate(
    cx: &Context,
    clients: usize,
    subjects: &[&Subject<'_>],
    parts: u32,
) -> Result<Vec<Series>, RunError> {
    let until = Until::Time { warm_up: cx.scale.warm_up / parts, counted: cx.scale.counted / parts };
    let mut series = vec![Series::default(); subjects.len()];
    for _ in 0..cx.scale.rounds * parts as usize {
        for (subject, series) in subjects.iter().zip(&mut series) {
            series.0.push(subject.run(clients, until).await?.sample);
        }
    }
    Ok(series)
}
