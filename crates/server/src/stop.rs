//! What ends a node: a signal, its own failure, or that the cluster has given it up.
//!
//! The first signal lets the requests under way finish; another one, or a failure, cuts them off.

use crate::disks::DiskSet;
use crate::start_error::StartError;
use esker_types::NodeState;
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

/// The signals that ask the node to stop. While this exists they no longer end the process by themselves.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    pub(crate) fn new() -> io::Result<Signals> {
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    /// Waits for the next of them.
    pub(crate) async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Keeps the signals with which tools ask daemons to reload or to reopen logs from ending the node. It needs neither:
/// certificates are read again when they change, and the audit log rotates itself.
pub(crate) fn ignore_reload_signals() -> io::Result<()> {
    for (name, kind) in [
        ("SIGHUP", SignalKind::hangup()),
        ("SIGUSR1", SignalKind::user_defined1()),
        ("SIGUSR2", SignalKind::user_defined2()),
    ] {
        let mut signals = signal(kind)?;
        tokio::spawn(async move {
            while signals.recv().await.is_some() {
                tracing::info!("{name} is ignored; to apply changed settings, restart the node");
            }
        });
    }
    Ok(())
}

/// What can end a node, or the nodes of all disks, from within.
pub(crate) enum Ends {
    Node {
        /// Becomes `Some` when a metadata replica has failed; none without the metadata role.
        failure: Option<watch::Receiver<Option<String>>>,
        /// Becomes `Some` when the cluster has given the node up.
        gone: watch::Receiver<Option<Dismissal>>,
    },
    /// That no disk is left.
    Disks(DiskSet),
}

/// That a node was given up, or can't be taken in.
#[derive(Clone, Debug)]
pub(crate) enum Dismissal {
    /// It was declared lost, or removed.
    Up(NodeState),
    /// The cluster refuses it.
    Refusal(String),
}

/// Waits until the node ends by itself, and returns why.
pub(crate) async fn failure(ends: &mut Ends) -> StartError {
    let (failure, dismissal) = match ends {
        Ends::Node { failure, gone } => (failure, gone),
        Ends::Disks(disks) => return StartError::NoDiskLeft(disks.exhausted().await),
    };
    let failed = async {
        let Some(failure) = failure else { return std::future::pending().await };
        let failed = failure.wait_for(Option::is_some).await;
        failed.ok().and_then(|failed| failed.clone())
    };
    tokio::select! {
        why = failed => StartError::Failed(why.unwrap_or_else(|| "the replica is gone".to_owned())),
        given = gone(dismissal) => match given {
            Dismissal::Up(state) => StartError::Gone(state),
            Dismissal::Refusal(why) => StartError::Refused(why),
        },
    }
}

/// Waits for the next signal; an error is the node's own failure.
pub(crate) async fn wait(signals: &mut Signals, ends: &mut Ends) -> Result<(), StartError> {
    tokio::select! {
        failure = failure(ends) => Err(failure),
        _ = signals.terminate.recv() => {
            tracing::info!("SIGTERM: finishing the requests under way");
            Ok(())
        }
        _ = signals.interrupt.recv() => {
            tracing::info!("interrupted: finishing the requests under way");
            Ok(())
        }
    }
}

async fn gone(gone: &mut watch::Receiver<Option<Dismissal>>) -> Dismissal {
    if let Ok(given) = gone.wait_for(Option::is_some).await
        && let Some(given) = given.clone()
    {
        return given;
    }
    std::future::pending().await
}
