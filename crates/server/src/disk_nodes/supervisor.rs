//! Looks after one disk: starts its node, cuts it off when it fails, and starts another when an operator asks.
//!
//! It runs on the runtime of the process, and never touches the disk.

use super::machine::{Machine, Occasion};
use super::node_thread::{End, Event, NodeThread, PANICKED};
use super::watchdog::{Calls, VANISHED};
use esker_node::disks::mount_point::check_mounted;
use esker_node::disks::plan::{MISSING, check_apart, check_own_device, check_together};
use esker_node::disks::survey::{Content, HANG_SECONDS, Survey};
use esker_node::disks::{DiskError, DiskState, DiskStatus, StartRequest};
use esker_node::settings::IndexDisk;
use esker_node::start_error::StartError;
use esker_storage::Affiliation;
use esker_types::FormatLevel;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long a node that has stopped may take to close its files, while an operator waits.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(15);
/// A node is stalled if its disk is silent and it has not read the topology for so long; it does that every second.
const STALL: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);
/// How much later than a data disk's node its index disk may turn out to have failed.
const INDEX_DISK_DELAY: Duration = Duration::from_secs(3);
const NOT_RELEASED: &str =
    "its last node still waits for the disk. Try again once the device is detached, or restart the server";

/// The supervisor of one disk.
pub(super) struct Supervisor {
    pub(super) machine: Arc<Machine>,
    pub(super) disk: usize,
    pub(super) requests: mpsc::Receiver<StartRequest>,
    /// That of the last node.
    pub(super) thread: Option<JoinHandle<()>>,
    pub(super) calls: Arc<Calls>,
}

impl Supervisor {
    /// Runs until the process closes, beginning with a node if there is an `occasion`. An error is that of closing the node.
    pub(super) async fn run(mut self, mut occasion: Option<Occasion>) -> Result<(), StartError> {
        let machine = self.machine.clone();
        loop {
            let Some(now) = occasion.take() else {
                let Some(()) = machine.closing.run_until_cancelled(self.await_request()).await else {
                    return Ok(());
                };
                occasion = Some(Occasion::BesideMember);
                continue;
            };
            let Some(index_disk) =
                machine.closing.run_until_cancelled(machine.choose_index_disk(self.disk, now)).await
            else {
                return Ok(());
            };
            let (next, why) = match self.run_beside(index_disk.as_ref(), now).await {
                Some(End::Closed) => return Ok(()),
                Some(End::Failed(error)) if machine.closing.is_cancelled() => return Err(error),
                Some(End::Failed(error)) => {
                    self.note_failure(&error);
                    continue;
                }
                Some(End::Rebuild) => (Occasion::Rebuild, "its index is corrupt"),
                None => (Occasion::BesideMember, "its index disk is out of use"),
            };
            tracing::error!(disk = %machine.status(self.disk).path.display(), "restarting the disk's node, because {why}");
            machine.set_state(self.disk, DiskState::Starting);
            if index_disk.is_some()
                && let Some(Err(error)) =
                    machine.closing.run_until_cancelled(self.evict(index_disk.as_ref())).await
            {
                self.note_failure(&error);
                continue;
            }
            // No time limit: a large index on a slow disk takes long to close, and nobody would try again.
            let Some(()) = machine.closing.run_until_cancelled(self.await_release()).await else {
                return Ok(());
            };
            occasion = Some(next);
        }
    }

    /// Runs a node to its end; none if its index disk ended first, or with it.
    async fn run_beside(&mut self, index_disk: Option<&IndexDisk>, occasion: Occasion) -> Option<End> {
        let (machine, disk) = (self.machine.clone(), self.disk);
        let end = tokio::select! {
            end = self.run_node(occasion, index_disk.cloned()) => end,
            () = machine.await_departure(disk, index_disk) => return None,
        };
        let is_suspect = index_disk.is_some() && matches!(end, End::Failed(_));
        let has_ended = is_suspect && timeout(INDEX_DISK_DELAY, machine.await_loss(index_disk)).await.is_ok();
        (!has_ended).then_some(end)
    }

    /// Takes the disk from a node that hangs on its index disk. Fails if it hangs on its own disk.
    async fn evict(&mut self, index_disk: Option<&IndexDisk>) -> Result<(), StartError> {
        if timeout(RELEASE_TIMEOUT, self.await_release()).await.is_ok() {
            return Ok(());
        }
        let revoked = async {
            while !self.calls.revoke() {
                sleep(PAUSE).await;
            }
        };
        timeout(Duration::from_secs(HANG_SECONDS), revoked).await.map_err(|_| hang())?;
        // An engine that stays in its place must close before it is opened again.
        tokio::select! {
            () = self.await_release() => {}
            () = self.machine.await_loss(index_disk) => {}
        }
        self.thread = None;
        Ok(())
    }

    /// Runs a node to its end, after which it is cut off.
    async fn run_node(&mut self, occasion: Occasion, index_disk: Option<IndexDisk>) -> End {
        let (machine, disk) = (self.machine.clone(), self.disk);
        let (cut_off, (sender, mut events)) = (CancellationToken::new(), mpsc::channel(4));
        let _cut_off = cut_off.clone().drop_guard();
        let settings = machine.node_settings(disk, occasion, index_disk);
        self.calls = Arc::default();
        match (NodeThread {
            calls: self.calls.clone(),
            machine: machine.clone(),
            occasion,
            settings,
            cut_off,
            events: sender,
        })
        .spawn()
        {
            Ok(thread) => self.thread = Some(thread),
            Err(error) => return End::Failed(StartError::Runtime(error)),
        }
        // Counted and not measured, so that a process that was suspended does not wake up to find all its disks hanging.
        let mut silent_seconds = 0;
        while silent_seconds < HANG_SECONDS {
            let event = tokio::select! {
                event = timeout(Duration::from_secs(1), events.recv()) => event,
                Some(request) = self.requests.recv() => {
                    let _ = request.answer.send(Err(DiskError::InUse(machine.status(disk).path)));
                    continue;
                }
            };
            silent_seconds = if event.is_ok() { 0 } else { silent_seconds + 1 };
            self.note_silence(Duration::from_secs(silent_seconds));
            match event {
                Err(_) | Ok(Some(Event::Alive)) => {}
                Ok(Some(Event::Opened(node))) => {
                    if machine.status(disk).is_index_disk {
                        machine.assignment.send_modify(|assignment| _ = assignment.open.insert(disk, node));
                    }
                    machine.states.send_modify(|states| states[disk].node = Some(node));
                    let path = machine.status(disk).path;
                    machine.known.send_modify(|known| {
                        known.note(node, &path);
                        known.paths.insert(path);
                    });
                }
                Ok(Some(Event::Started(node, cluster))) => {
                    let (affiliation, level) = (Affiliation::Member(cluster), FormatLevel::NEWEST);
                    machine
                        .surveys
                        .send_modify(|all| all[disk].content = Content::Node { node, affiliation, level });
                    machine.set_state(disk, DiskState::Running);
                }
                Ok(Some(Event::Ended(end))) => return end,
                Ok(None) => return End::Failed(StartError::Disk(PANICKED.to_owned())),
            }
        }
        End::Failed(hang())
    }

    /// A leader whose disk hangs keeps sending heartbeats, and would hold up every request until the disk counts as failed.
    /// A disk that is merely slow to sync is left alone as long as its node gets on.
    fn note_silence(&self, silence: Duration) {
        let DiskStatus { path, node, .. } = self.machine.status(self.disk);
        let Some(node) = node.and_then(|node| self.machine.nodes.get(node)) else { return };
        let age = node.serving.get().and_then(|serving| serving.probe.views.age());
        node.silent.store(silence >= STALL, Ordering::Relaxed);
        // If all disks are slow, an election would only add to the wait.
        let another_answers =
            || self.machine.nodes.started().iter().any(|other| !other.silent.load(Ordering::Relaxed));
        let is_stalled = silence >= STALL
            && (node.is_stalled() || (age.is_some_and(|age| age >= STALL) && another_answers()));
        if node.stalled.swap(is_stalled, Ordering::Relaxed) != is_stalled {
            self.machine.switchboard.set_muted(&path.to_string_lossy(), is_stalled);
            match is_stalled {
                true => tracing::warn!("the disk {} does not answer: going on without it", path.display()),
                false => tracing::info!("the disk {} answers again", path.display()),
            }
        }
    }

    fn note_failure(&self, error: &StartError) {
        let state = match error {
            StartError::Gone(_) | StartError::GivenUp(_) => DiskState::Removed,
            StartError::NoData(_) => DiskState::Failed(VANISHED.to_owned()),
            // Only the node has to restart.
            StartError::Failed(why) => DiskState::Failed(format!("its log or index failed: {why}")),
            error => DiskState::Failed(error.to_string()),
        };
        tracing::error!("the disk {} {state}", self.machine.status(self.disk).path.display());
        self.machine.set_state(self.disk, state);
    }

    /// Answers requests until one is granted.
    async fn await_request(&mut self) {
        loop {
            // The machine has a sender.
            let Some(request) = self.requests.recv().await else { return std::future::pending().await };
            let path = self.machine.status(self.disk).path;
            let result = if request.is_dry_run { self.check().await.map(drop) } else { self.admit().await };
            let is_granted = result.is_ok() && !request.is_dry_run;
            let _ = request.answer.send(result.map_err(|why| DiskError::Unusable { path, why }));
            if is_granted {
                return;
            }
        }
    }

    /// Marks the disk as starting, if a node can start on it.
    async fn admit(&self) -> Result<(), String> {
        timeout(RELEASE_TIMEOUT, self.await_release()).await.map_err(|_| NOT_RELEASED.to_owned())?;
        let (machine, survey) = (&self.machine, self.check().await?);
        machine.known.send_modify(|known| _ = known.paths.insert(survey.path.clone()));
        machine.states.send_modify(|all| all[self.disk].backing = survey.backing.clone());
        machine.surveys.send_modify(|all| all[self.disk] = survey);
        machine.set_state(self.disk, DiskState::Starting);
        machine.disks.warn_of_shared_devices();
        Ok(())
    }

    /// Checks that a node can start on what is in the directory now.
    async fn check(&self) -> Result<Survey, String> {
        let machine = &self.machine;
        let others = machine.settings.data_dirs.others_of_disk(self.disk);
        let survey = Survey::of(&machine.status(self.disk).path, others).await;
        match &survey.content {
            Content::Missing => return Err(MISSING.to_owned()),
            Content::Unusable(why) => return Err(why.clone()),
            Content::Empty | Content::Node { .. } => {}
        }
        let (states, surveys) = (machine.states.borrow().clone(), machine.surveys.borrow().clone());
        let running = surveys.iter().zip(&states).filter(|(_, status)| status.state.is_active());
        let siblings =
            running.clone().filter(|(_, status)| status.is_index_disk == states[self.disk].is_index_disk);
        check_mounted(&survey, &siblings.map(|(other, _)| other).collect::<Vec<_>>(), machine.shared_device)?;
        for (other, _) in running {
            check_apart(other, &survey)?;
            check_together(other, &survey, machine.shared_device)?;
            // A server whose disks have shared a device all along may have nowhere else to put a replacement.
            if survey.node().is_none() && machine.known.borrow().has_separate_devices {
                check_own_device(other, &survey, machine.shared_device)?;
            }
        }
        Ok(survey)
    }

    /// The last node opens files by their paths, so it must be gone before another one uses them.
    async fn await_release(&self) {
        while self.thread.as_ref().is_some_and(|thread| !thread.is_finished()) {
            sleep(PAUSE).await;
        }
    }
}

fn hang() -> StartError {
    StartError::Disk(format!("it did not answer for {HANG_SECONDS} s"))
}
