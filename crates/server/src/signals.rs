//! The signals that stop the process.
//!
//! The first signal lets the requests under way finish; another one, or a failure, cuts them off.

use esker_node::start_error::StartError;
use esker_node::stop::{Ends, failure};
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};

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

/// Treats SIGHUP as SIGTERM, so that a closed terminal leaves no temporary store behind.
pub(crate) fn stop_on_hangup() -> io::Result<()> {
    let mut hangups = signal(SignalKind::hangup())?;
    tokio::spawn(async move {
        hangups.recv().await?;
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::TERM).ok()
    });
    Ok(())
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
