//! How the other stores are started: with their default settings, but without update checks and telemetry.

use super::isolation::HOST;
use super::setup::Certificate;
use crate::client::sign::{ACCESS_KEY, REGION, SECRET_KEY};
use crate::process::Process;
use crate::runs::context::{Context, RunError, output};
use crate::runs::watch::until;
use esker_env::{Disk as _, OsDisk, Permissions, write_atomically};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU16, Ordering};

/// The only drive of a MinIO node, in its directory.
pub(super) const DRIVE: &str = "drive";

/// Another store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Peer {
    Minio,
    Seaweedfs,
    Garage,
}

/// Files outside of a store's directory, which are removed with this.
#[derive(Debug, Default)]
pub(super) struct Sockets(Vec<PathBuf>);

impl Drop for Sockets {
    fn drop(&mut self) {
        // Not all of them are created.
        self.0.iter().for_each(|path| drop(OsDisk.remove_file(path)));
    }
}

impl Peer {
    pub(super) const ALL: [Peer; 3] = [Peer::Minio, Peer::Seaweedfs, Peer::Garage];

    pub(super) fn name(self) -> &'static str {
        match self {
            Peer::Minio => "MinIO",
            Peer::Seaweedfs => "SeaweedFS",
            Peer::Garage => "Garage",
        }
    }

    /// None if it is not installed.
    pub(super) fn version(self) -> Option<String> {
        let (program, argument, word) = match self {
            Peer::Minio => ("minio", "--version", 2),
            Peer::Seaweedfs => ("weed", "version", 2),
            Peer::Garage => ("garage", "--version", 1),
        };
        let printed = output(command(program, Path::new(".")).arg(argument)).ok()?;
        Some(printed.split_whitespace().nth(word).unwrap_or("?").to_owned())
    }
}

/// Settings in the caller's environment, such as a proxy, must not reach a store.
fn command(program: &str, dir: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
    command.env("HOME", dir).current_dir(dir);
    command
}

/// An unused address. SeaweedFS names sockets in `/tmp` after its ports, so they also differ from those of other runs.
pub(super) fn address() -> SocketAddr {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let first = 10_000 + u16::try_from(std::process::id() % 100).unwrap_or_default() * 200;
    SocketAddr::from((HOST, first + TAKEN.fetch_add(1, Ordering::Relaxed)))
}

/// Nodes with one drive each. Three of them code objects at 2+1.
pub(super) fn minio(cx: &Context, nodes: usize, tls: Option<&Certificate>) -> Result<Vec<Process>, RunError> {
    let places = (0..nodes).map(|_| Ok((address(), std::path::absolute(cx.directory()?)?)));
    let places = places.collect::<Result<Vec<_>, RunError>>()?;
    let scheme = if tls.is_some() { "https" } else { "http" };
    let drive = |(address, dir): &(SocketAddr, PathBuf)| match nodes {
        1 => DRIVE.to_owned(),
        _ => format!("{scheme}://{address}{}/{DRIVE}", dir.display()),
    };
    let mut processes = Vec::new();
    for (address, dir) in &places {
        let mut server = minio_server(dir, *address, tls);
        server.args(places.iter().map(drive));
        processes.push(Process::spawn(server, dir.clone(), *address)?);
    }
    Ok(processes)
}

/// One node with these drives, two of them for parity.
pub(super) fn minio_on_disks(
    cx: &Context,
    drives: &[PathBuf],
    tls: Option<&Certificate>,
) -> Result<Process, RunError> {
    let (address, dir) = (address(), std::path::absolute(cx.directory()?)?);
    let mut server = minio_server(&dir, address, tls);
    server.args(drives).env("MINIO_STORAGE_CLASS_STANDARD", "EC:2");
    Ok(Process::spawn(server, dir, address)?)
}

fn minio_server(dir: &Path, address: SocketAddr, tls: Option<&Certificate>) -> Command {
    let mut server = command("minio", dir);
    server.args(["server", "--address", &address.to_string()]);
    if let Some(tls) = tls {
        server.arg("--certs-dir").arg(&tls.dir);
    }
    server.envs([("MINIO_ROOT_USER", ACCESS_KEY), ("MINIO_ROOT_PASSWORD", SECRET_KEY)]);
    server.envs([("MINIO_UPDATE", "off"), ("MINIO_CALLHOME_ENABLE", "off"), ("MINIO_BROWSER", "off")]);
    // Otherwise it refuses drives on the root file system.
    server.env("MINIO_CI_CD", "1");
    server
}

/// Master, volume server, filer and gateway in one process.
pub(super) fn seaweedfs(cx: &Context) -> Result<(Process, Sockets), RunError> {
    let dir = cx.directory()?;
    let credentials = format!(r#"[{{"accessKey":"{ACCESS_KEY}","secretKey":"{SECRET_KEY}"}}]"#);
    let identities =
        format!(r#"{{"identities":[{{"name":"root","credentials":{credentials},"actions":["Admin"]}}]}}"#);
    write_atomically(&OsDisk, &dir.join("s3.json"), identities.as_bytes(), Permissions::Default)?;
    let mut server = command("weed", &dir);
    server.args([
        "-logtostderr",
        "server",
        &format!("-ip={HOST}"),
        "-dir=.",
        "-master.telemetry=false",
        "-volume.max=100",
    ]);
    server.args(["-s3", "-s3.config=s3.json", "-s3.port.iceberg=0"]);
    server.args(["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]);
    let (s3, mut sockets) = (address(), Sockets::default());
    for (part, http) in [("master", address()), ("volume", address()), ("filer", address()), ("s3", s3)] {
        let (http, grpc) = (http.port(), address().port());
        server.args([format!("-{part}.port={http}"), format!("-{part}.port.grpc={grpc}")]);
        sockets.0.push(format!("/tmp/seaweedfs-{part}-grpc-{grpc}.sock").into());
    }
    Ok((Process::spawn(server, dir, s3)?, sockets))
}

/// One node, with a layout and a key that may create buckets.
pub(super) async fn garage(cx: &Context) -> Result<Process, RunError> {
    let (dir, s3, rpc) = (cx.directory()?, address(), address());
    let settings = [
        "metadata_dir = 'meta'\ndata_dir = 'data'\nreplication_factor = 1\n",
        &format!("rpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\nrpc_secret = '{SECRET_KEY}'\n"),
        &format!("[s3_api]\ns3_region = '{REGION}'\napi_bind_addr = '{s3}'\n"),
    ];
    write_atomically(&OsDisk, &dir.join("garage.toml"), settings.concat().as_bytes(), Permissions::Default)?;
    let garage = |line: &str| {
        let mut garage = command("garage", &dir);
        // It would log every request.
        garage.env("RUST_LOG", "warn").args(["--config", "garage.toml"]).args(line.split(' '));
        garage
    };
    let process = Process::spawn(garage("server"), dir.clone(), s3)?;
    until("Garage to start", async || Ok(output(&mut garage("status")).is_ok())).await?;
    let node = output(&mut garage("node id --quiet"))?;
    let node = node.split('@').next().unwrap_or_default();
    output(&mut garage(&format!("layout assign --zone bench --capacity 1T {node}")))?;
    output(&mut garage("layout apply --version 1"))?;
    output(&mut garage(&format!("key import --yes {ACCESS_KEY} {SECRET_KEY}")))?;
    output(&mut garage(&format!("key allow --create-bucket {ACCESS_KEY}")))?;
    Ok(process)
}
