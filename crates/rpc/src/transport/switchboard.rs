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
        self.lines().push(Line { disk: disk.to_owned(), queues, cut_off, is_preferred: false });
        accepted
    }

    /// Connections that name no disk go to this one's node rather than to one that is still starting.
    pub fn prefer(&self, disk: &str) {
        self.lines().iter_mut().filter(|line| line.disk == disk).for_each(|line| line.is_preferred = true);
    }

    /// Whether an address is in this process.
    pub fn is_local(&self, address: &str) -> bool {
        NodeAddress::parse(address).process() == self.process.as_deref()
    }

    /// How a node connects until `cut_off` is cancelled: in memory within the process, and otherwise by `remote`.
    pub fn connector(&self, remote: Arc<dyn Connect>, cut_off: CancellationToken) -> Arc<dyn Connect> {
        Arc::new(Connector { switchboard: self.clone(), remote, cut_off })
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
    remote: Arc<dyn Connect>,
    cut_off: CancellationToken,
}

#[async_trait]
impl Connect for Connector {
    async fn connect(&self, address: &str, plane: Plane) -> io::Result<BoxedStream> {
        if self.cut_off.is_cancelled() {
            return Err(io::Error::new(io::ErrorKind::NotConnected, "this node has stopped"));
        }
        let stream = match self.switchboard.is_local(address) {
            true => self.switchboard.pipe(address)?,
            false => self.remote.connect(address, plane).await?,
        };
        Ok(until(stream, &self.cut_off))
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
    use tokio::runtime::Handle;

    /// Serves node `node` on `/dNODE`. Only the returned token stops it.
    fn attach(switchboard: &Switchboard, node: u64) -> CancellationToken {
        let cut_off = CancellationToken::new();
        let accepted = switchboard.attach(&format!("/d{node}"), cut_off.clone());
        let (stage, address, peers) = (JoinStage::Member, String::new(), Vec::new());
        let hello = Hello { node: NodeId(node), cluster: None, stage, address, peers, levels: Levels::FIRST };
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
        let connect = switchboard.connector(Arc::new(TcpConnect), first.clone());
        let network = Network::new(identity(1, 7), connect, Handle::current());
        assert_eq!((who(&network, "/d2").await, who(&network, "/d3").await), (Some(2), Some(3)));
        assert_eq!(who(&network, "/d4").await, None);
        second.cancel();
        assert_eq!((who(&network, "/d2").await, who(&network, "/d3").await), (None, Some(3)));
        first.cancel();
        assert_eq!(who(&network, "/d3").await, None);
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
