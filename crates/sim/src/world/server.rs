//! A process with several `--disk`s.
//!
//! Each disk is a [`Machine`] with a runtime of its own, as in the product. They share an address, a host name, a clock and the
//! product's switchboard. The server's supervisor needs threads, so the simulator starts and stops the nodes in its place.

use super::machine::Machine;
use super::net::{PORT, SimConnect};
use esker_node::settings::{Beginning, DiskNode, Disks, Settings};
use esker_rpc::transport::{Accepted, Connect, Plane, Switchboard};
use futures::future::BoxFuture;
use std::ops::Range;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;
use turmoil::net::TcpListener;

/// With fewer, the loss of one would stop the store.
pub const INDEX_DISKS: usize = 3;

/// When a process gets its index disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexDisks {
    /// At its first start.
    Founders,
    /// One after another, under load and faults.
    Adopted,
}

/// What the nodes of one process share.
#[derive(Clone, Debug)]
pub struct Server {
    /// The positions of its disks among the machines.
    pub disks: Range<usize>,
    /// That of its first disk's machine, which takes the connections that name no disk.
    pub name: String,
    switchboard: Switchboard,
}

impl Server {
    /// Makes these neighbours the disks of one process.
    pub fn combine(machines: &mut [Machine]) {
        let [first, .., last] = &*machines else { return };
        let (switchboard, clock) = (Switchboard::new(Some(&first.address())), first.clock.clone());
        let server = Server { disks: first.at..last.at + 1, name: first.name.clone(), switchboard };
        for machine in machines {
            (machine.server, machine.clock) = (Some(server.clone()), clock.clone());
        }
    }

    /// Turns the settings of the process into those of one disk's node, as `esker server` does.
    pub fn adapt(&self, settings: &mut Settings, own: &Machine, all: &[Arc<Machine>]) {
        let (cluster, disks, address) = (&mut settings.cluster, &all[self.disks.clone()], own.address());
        let (local, seeds) = (disks.iter().map(|disk| disk.address()), cluster.seeds());
        let siblings: Vec<String> = local.filter(|other| *other != address).collect();
        let data_disks = disks.iter().filter(|disk| disk.index_disk.is_none());
        settings.disks =
            own.index_disk.map(|_| Disks::new(data_disks.map(|disk| disk.name.clone().into()).collect()));
        let of_kind = |kind| -> Vec<String> {
            disks.iter().filter(|disk| disk.index_disk == kind).map(|disk| disk.address()).collect()
        };
        cluster.beginning = match disks.iter().any(|disk| disk.is_member()) {
            true => Beginning::Join(siblings.clone()),
            false => {
                cluster.beginning_of_disk(&address, &of_kind(None), &of_kind(Some(IndexDisks::Founders)))
            }
        };
        cluster.host = Some(self.name.clone());
        cluster.disk_node = Some(DiskNode {
            address,
            others: [siblings, seeds].concat(),
            disks: disks.len(),
            is_restarted: false,
            index_disk: None,
        });
    }

    /// Connects a disk's node to the switchboard. The task passes other processes' connections on, and its end cuts the node off.
    pub fn attach(&self, machine: &Machine) -> (Arc<dyn Connect>, Accepted, BoxFuture<'static, ()>) {
        let (path, cut_off) = (format!("/{}", machine.name), CancellationToken::new());
        let connect =
            self.switchboard.connector(&path, Arc::new(SimConnect(machine.traffic.clone())), cut_off.clone());
        let accepted = self.switchboard.attach(&path, cut_off.clone());
        let (inward, address, attached) = (connect.clone(), machine.address(), cut_off.drop_guard());
        let listen = async move {
            let _attached = attached;
            let listener = TcpListener::bind(("0.0.0.0", PORT)).await.expect("a disk has one node");
            while let Ok((mut outer, _)) = listener.accept().await {
                // The switchboard reads the real plane from the stream.
                let mut inner = inward.connect(&address, Plane::Data).await.expect("the node is attached");
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional_with_sizes(&mut outer, &mut inner, 64 << 10, 64 << 10).await
                });
            }
        };
        (connect, accepted, Box::pin(listen))
    }
}
