//! The network between simulated machines, in the place of TCP.

use super::traffic::{CountedStream, Traffic};
use async_trait::async_trait;
use esker_rpc::transport::{
    Accepted, BoxedStream, Connect, Connection, Incoming, IncomingSender, NodeAddress, Plane, read_preface,
};
use std::io;
use std::time::Duration;
use tokio::time::timeout;
use turmoil::net::{TcpListener, TcpStream};

/// Where every machine listens.
pub const PORT: u16 = 9100;
/// As TCP's own: connecting, and saying what for.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
const PREFACE_TIMEOUT: Duration = Duration::from_secs(3);

/// Connects through the simulated network.
#[derive(Clone, Debug)]
pub struct SimConnect(pub Traffic);

#[async_trait]
impl Connect for SimConnect {
    async fn connect(&self, address: &str, _plane: Plane) -> io::Result<BoxedStream> {
        // A disk's path is the name of its machine.
        let of_disk = NodeAddress::parse(address).disk().map(|path| format!("{}:{PORT}", &path[1..]));
        let address = of_disk.as_deref().unwrap_or(address);
        let late = |_| io::Error::new(io::ErrorKind::TimedOut, "connecting took too long");
        let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await.map_err(late)??;
        Ok(Box::new(self.0.of_client(stream)))
    }
}

/// The queues of a node's connections, and the task that opens its port and fills them until the machine stops.
pub fn listener(traffic: Traffic) -> (Accepted, impl Future<Output = ()> + Send) {
    let ((to_raft, raft), (to_data, data)) = (Incoming::queue(), Incoming::queue());
    let accept = async move {
        let listener = TcpListener::bind(("0.0.0.0", PORT)).await.expect("a machine has one process");
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(sort(traffic.of_server(stream), to_raft.clone(), to_data.clone()));
        }
    };
    (Accepted { raft, data }, accept)
}

async fn sort(mut stream: CountedStream, raft: IncomingSender, data: IncomingSender) {
    let queue = match timeout(PREFACE_TIMEOUT, read_preface(&mut stream)).await {
        Ok(Ok(Plane::Raft)) => raft,
        Ok(Ok(Plane::Data)) => data,
        Ok(Err(_)) | Err(_) => return,
    };
    // The server may have stopped.
    let _ = queue.send(Connection::new(stream)).await;
}
