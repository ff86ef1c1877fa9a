//! A network namespace for the whole comparison. No store can reach another host from there, and MinIO's nodes get an address
//! other than loopback, which they insist on in a container.

use crate::runs::context::{RunError, output};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

/// Where the other stores listen: an address reserved for documentation (RFC 5737).
pub(super) const HOST: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);

/// The disks that a comparison may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disks {
    /// That of the scratch directory. This needs no root where user namespaces are allowed.
    Scratch,
    /// Emulated spinning disks too. Only the real root can mount them.
    AlsoSpinning,
}

/// Runs a program in a new namespace.
pub fn isolated(program: &Path, disks: Disks) -> Command {
    let mut command = Command::new("unshare");
    command.args([if disks == Disks::Scratch { "--map-root-user" } else { "--mount" }, "--net"]).arg(program);
    command
}

/// Gives a new namespace its addresses.
///
/// # Errors
/// `ip` is missing or fails.
pub fn set_up_network() -> Result<(), RunError> {
    output(Command::new("ip").args(["link", "set", "lo", "up"]))?;
    output(Command::new("ip").args(["address", "add", &format!("{HOST}/32"), "dev", "lo"])).map(drop)
}
