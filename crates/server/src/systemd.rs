//! Tells systemd when the node is ready, and until then what it waits for: see sd_notify(3).

use esker_node::probe::{ConsoleProbe, SETTING_UP};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A node that waits longer is reported as started all the same. Its peers may be started only after it, and neither that nor
/// the machine's boot must hang, nor may the unit's start timeout kill it.
const PATIENCE: Duration = Duration::from_secs(60);
/// Twice [`PATIENCE`].
const EXTENSION: &str = "EXTEND_TIMEOUT_USEC=120000000\n";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Reports until the node is ready, if systemd listens.
pub(crate) async fn report_start(probe: Arc<ConsoleProbe>) {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let send = |message: &str| {
        let address = match name.as_bytes().strip_prefix(b"@") {
            Some(name) => esker_env::os::abstract_socket(name)?,
            None => SocketAddr::from_pathname(&name)?,
        };
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        socket.send_to_addr(message.as_bytes(), &address).map(drop)
    };
    if let Err(error) = report(|| probe.check(), send).await {
        tracing::warn!(%error, "can't notify systemd at NOTIFY_SOCKET");
    }
}

async fn report(
    check: impl Fn() -> Result<(), String>,
    mut send: impl FnMut(&str) -> io::Result<()>,
) -> io::Result<()> {
    let (mut deadline, mut sent) = (Instant::now() + PATIENCE, String::new());
    loop {
        let checked = check();
        // Units that follow this one expect their buckets, and a large file may take longer than the start timeout.
        let is_setting_up = checked.as_ref().is_err_and(|reason| reason == SETTING_UP);
        if is_setting_up {
            deadline = Instant::now() + PATIENCE;
        }
        let ready = match checked.is_ok() || Instant::now() >= deadline {
            true => "READY=1\n",
            false if is_setting_up => EXTENSION,
            false => "",
        };
        let reason = checked.as_ref().err().map(|reason| reason.replace('\n', " "));
        let message = format!("{ready}STATUS={}", reason.unwrap_or_default());
        if message != sent || is_setting_up {
            match send(&message) {
                // systemd is busy, as during a boot.
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result if checked.is_ok() => return result,
                result => sent = result.map(|()| message)?,
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_applies_a_large_file_is_not_ready_before_the_end() {
        let (begun, mut sent) = (Instant::now(), Vec::new());
        let check = || if begun.elapsed().as_secs() < 200 { Err(SETTING_UP.to_owned()) } else { Ok(()) };
        let send = |message: &str| {
            sent.push((begun.elapsed().as_secs(), message.to_owned()));
            Ok(())
        };
        report(check, send).await.unwrap();
        assert_eq!(sent.pop(), Some((200, "READY=1\nSTATUS=".to_owned())));
        assert_eq!(sent.last().map(|(second, _)| *second), Some(199));
        assert!(sent.iter().all(|(_, message)| message.starts_with(EXTENSION)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_waits_long_for_its_peers_counts_as_started_and_says_why_it_is_not_ready() {
        let (begun, mut sent) = (Instant::now(), Vec::new());
        let check = || if begun.elapsed().as_secs() < 600 { Err("no peers".to_owned()) } else { Ok(()) };
        let send = |message: &str| {
            sent.push(format!("{} s: {message}", begun.elapsed().as_secs()));
            Ok(())
        };
        report(check, send).await.unwrap();
        assert_eq!(
            sent,
            ["0 s: STATUS=no peers", "60 s: READY=1\nSTATUS=no peers", "600 s: READY=1\nSTATUS="]
        );
    }
}
