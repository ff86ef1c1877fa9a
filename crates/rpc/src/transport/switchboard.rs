//! Connections to and among the nodes of a process that has one for each disk.
//!
//! Each node has a token that cuts it off: its connections end, in both directions, and no new ones open. That takes no
//! cooperation from the node, whose threads may be waiting for a disk.

use crate::transport::ending::Ending;
use crate::transport::listen::Queues;
use crate::transport::plane::read_opening;
use crate::transport::{Accepted, BoxedStream, Connect, Connection, NodeAddress, Plane};
use async_trait::async_trait;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio_util::sync::CancellationToken;

/// How many bytes may be in transit in each direction of a connection in memory.
const PIPE_BYTES: usize = 256 << 10;

/// The nodes of a process, by their disks. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Switchboard {
    /// None if no other process can reach this one.
    process: Option<Arc<str>>,
    lines: Arc<Mutex<Vec<Line>>>,
}

/// The way to one node.
#[derive(Clone, Debug)]
pub(super) struct Line {
    disk: String,
    pub(super) queues: Queues,
    pub(super) cut_off: CancellationToken,
    /// Cancelled while the node is muted.
    muted: CancellationToken,
    is_preferred: bool,
}

impl Switchboard {
    /// One without nodes, for the process at `HOST:PORT`.
    pub fn new(process: Option<&str>) -> Switchboard {
        Switchboard { process: process.map(Arc::from), lines: Arc::default() }
    }

    /// Routes the connections for a disk to the returned queues, until `cut_off` is cancelled.
    pub fn attach(&self, disk: &str, cut_off: CancellationToken) -> Accepted {
        let (queues, accepted) = Queues::new();
        let (disk, muted) = (disk.to_owned(), CancellationToken::new());
        self.lines().push(Line { disk, queues, cut_off, muted, is_preferred: false });
        accepted
    }

    /// Connections that name no disk go to this one's node from now on.
    pub fn prefer(&self, disk: &str) {
        self.lines().iter_mut().for_each(|line| line.is_preferred = line.disk == disk);
    }

    /// While a node is muted, its own Raft connections end and no new ones open, so the others elect another leader. It still
    /// answers them.
    pub fn set_muted(&self, disk: &str, is_muted: bool) {
        for line in self.lines().iter_mut().filter(|line| line.disk == disk) {
            if is_muted {
                line.muted.cancel();
            } else if line.muted.is_cancelled() {
                line.muted = CancellationToken::new();
            }
        }
    }

    /// Whether an address is in this process. A bare path stays local after the process gains a cluster address, because
    /// the topology and the views of it name the nodes that way until each has registered again.
    pub fn is_local(&self, address: &str) -> bool {
        let address = NodeAddress::parse(address);
        address.process() == self.process.as_deref()
            || (address.process().is_none() && address.disk().is_some())
    }

    /// How the node on a disk connects until `cut_off` is cancelled: in memory within the process, and otherwise by `remote`.
    pub fn connector(
        &self,
        disk: &str,
        remote: Arc<dyn Connect>,
        cut_off: CancellationToken,
    ) -> Arc<dyn Connect> {
        Arc::new(Connector { switchboard: self.clone(), disk: disk.to_owned(), remote, cut_off })
    }

    /// The node on a disk, or any node.
    pub(super) fn line(&self, disk: Option<&str>) -> Option<Line> {
        let lines = self.lines();
        let matching = lines.iter().filter(|line| disk.is_none_or(|disk| line.disk == disk));
        matching.min_by_key(|line| !line.is_preferred).cloned()
    }

    fn lines(&self) -> MutexGuard<'_, Vec<Line>> {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        lines.retain(|line| !line.cut_off.is_cancelled());
        lines
    }

    fn pipe(&self, address: &str) -> io::Result<BoxedStream> {
        let refused = || io::Error::new(io::ErrorKind::ConnectionRefused, "no node runs on that disk");
        let Line { queues, cut_off, .. } =
            self.line(NodeAddress::parse(address).disk()).ok_or_else(refused)?;
        let (near, mut far) = tokio::io::duplex(PIPE_BYTES);
        let near = until(Box::new(near), &cut_off);
        tokio::spawn(async move {
            if let Ok((plane, _)) = read_opening(&mut far).await {
                queues.offer(plane, Connection::new(far).until(cut_off)).await;
            }
        });
        Ok(near)
    }
}

#[derive(Debug)]
struct Connector {
    switchboard: Switchboard,
    disk: String,
    remote: Arc<dyn Connect>,
    cut_off: CancellationToken,
}

#[async_trait]
impl Connect for Connector {
    async fn connect(&self, address: &str, plane: Plane) -> io::Result<BoxedStream> {
        if self.cut_off.is_cancelled() {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "this node has stopped"));
        }
        let own = self.switchboard.line(Some(&self.disk));
        let muted = own.filter(|_| plane == Plane::Raft).map(|own| own.muted).unwrap_or_default();
        if muted.is_cancelled() {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "this node's disk does not answer"));
        }
        let stream = match self.switchboard.is_local(address) {
            true => self.switchboard.pipe(address)?,
            false => self.remote.connect(address, plane).await?,
        };
        Ok(until(until(stream, &muted), &self.cut_off))
    }
}

/// Every read polls the token, so each stream gets one of its own.
pub(super) fn until(stream: BoxedStream, cut_off: &CancellationToken) -> BoxedStream {
    Box::new(Ending::new(stream, cut_off.child_token().cancelled_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grpc::{RemoteControl, with_control};
    use crate::testing::{ScriptedControl, identity};
    use crate::transport::{Guard, Listener, Network, Routes, TcpConnect, serve};
    use crate::{Control as _, Hello, JoinStage, Levels};
    use esker_types::NodeId;
    use tokio::io::AsyncReadExt as _;
    use tokio::runtime::Handle;

    /// Serves node `node` on `/dNODE`. Only the returned token stops it.
    fn attach(switchboard: &Switchboard, node: u64) -> CancellationToken {
        let cut_off = CancellationToken::new();
        let accepted = switchboard.attach(&format!("/d{node}"), cut_off.clone());
        let (stage, address, peers) = (JoinStage::Member, String::new(), Vec::new());
        let hello = Hello {
            node: NodeId(node),
            cluster: None,
            stage,
            address,
            peers,
            levels: Levels::FIRST,
            metadata_nodes: Vec::new(),
        };
        let routes = with_control(Routes::default(), Arc::new(ScriptedControl::good(hello, "")));
        let guard = Guard::new(identity(node, 7));
        tokio::spawn(serve(accepted.data, Plane::Data, routes, guard, CancellationToken::new()));
        cut_off
    }

    async fn who(network: &Network, address: &str) -> Option<u64> {
        let control = RemoteControl::new(network, NodeId(0), address).unwrap();
        control.hello().await.ok().map(|hello| hello.node.0)
    }

    #[tokio::test]
    async fn a_node_that_is_cut_off_neither_answers_nor_calls() {
        let switchboard = Switchboard::new(None);
        let [first, second, _] = [1, 2, 3].map(|node| attach(&switchboard, node));
        let connect = switchboard.connector("/d1", Arc::new(TcpConnect), first.clone());
        let network = Network::new(identity(1, 7), connect, Handle::current());
        assert_eq!((who(&network, "/d2").await, who(&network, "/d3").await), (Some(2), Some(3)));
        assert_eq!(who(&network, "/d4").await, None);
        second.cancel();
        assert_eq!((who(&network, "/d2").await, who(&network, "/d3").await), (None, Some(3)));
        first.cancel();
        assert_eq!(who(&network, "/d3").await, None);
    }

    #[tokio::test]
    async fn siblings_are_found_at_the_addresses_from_before_their_process_had_one() {
        let switchboard = Switchboard::new(Some("machine:9100"));
        let [first, _] = [1, 2].map(|node| attach(&switchboard, node));
        let connect = switchboard.connector("/d1", Arc::new(TcpConnect), first);
        let network = Network::new(identity(1, 7), connect, Handle::current());
        assert_eq!((who(&network, "/d2").await, who(&network, "machine:9100/d2").await), (Some(2), Some(2)));
        assert!(!switchboard.is_local("other:9100/d2") && !switchboard.is_local(""));
    }

    #[tokio::test]
    async fn a_muted_node_loses_its_raft_connections_for_that_time_and_keeps_the_others() {
        let switchboard = Switchboard::new(None);
        let _queues = ["/d1", "/d2"].map(|disk| switchboard.attach(disk, CancellationToken::new()));
        let node = switchboard.connector("/d1", Arc::new(TcpConnect), CancellationToken::new());
        let mut open = node.connect("/d2", Plane::Raft).await.unwrap();
        switchboard.set_muted("/d1", true);
        assert_eq!(open.read(&mut [0]).await.unwrap(), 0);
        assert!(node.connect("/d2", Plane::Raft).await.is_err());
        assert!(node.connect("/d2", Plane::Data).await.is_ok());
        switchboard.set_muted("/d1", false);
        assert!(node.connect("/d2", Plane::Raft).await.is_ok());
    }

    #[tokio::test]
    async fn another_process_reaches_the_disk_that_it_names_or_else_a_preferred_one() {
        let listener = Listener::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        let process = listener.local_addr().unwrap().to_string();
        let switchboard = Switchboard::new(Some(&process));
        listener.start_for_disks(switchboard.clone(), CancellationToken::new());
        let [first, _] = [1, 2].map(|node| attach(&switchboard, node));
        switchboard.prefer("/d2");
        let network = Network::new(identity(9, 7), Arc::new(TcpConnect), Handle::current());
        assert_eq!(who(&network, &format!("{process}/d1")).await, Some(1));
        assert_eq!(who(&network, &process).await, Some(2));
        first.cancel();
        assert_eq!(who(&network, &format!("{process}/d1")).await, None);
    }
}
