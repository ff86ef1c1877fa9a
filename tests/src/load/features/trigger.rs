//! How a trial has a client start a job on the node that it is about to harm.

use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

/// The gateway that is to start the job, and where to report that it has.
pub(super) type Pull = (SocketAddr, Sender<()>);

/// Asks for a job on a certain gateway.
pub(super) struct Trigger {
    pulls: Sender<Pull>,
    patience: Duration,
}

impl Trigger {
    /// `patience` is how long a fault waits for its job.
    pub(super) fn new(patience: Duration) -> (Trigger, Receiver<Pull>) {
        let (pulls, receiver) = channel();
        (Trigger { pulls, patience }, receiver)
    }

    /// Returns when the job was accepted, or that takes too long.
    pub(super) fn pull(&self, gateway: SocketAddr) {
        let (accept, accepted) = channel();
        if self.pulls.send((gateway, accept)).is_ok() {
            let _ = accepted.recv_timeout(self.patience);
        }
    }
}
