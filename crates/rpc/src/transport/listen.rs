//! Accepts connections of other nodes and sorts them by plane.

use crate::transport::connection::ServedStream;
use crate::transport::credential::Refusal;
use crate::transport::plane::read_opening;
use crate::transport::refusals::Refusals;
use crate::transport::socket::Socket;
use crate::transport::{Claims, Connection, NodeTls, Plane, PrefaceError, Switchboard};
use esker_tls::{HANDSHAKE_BYTE, MeetError};
use futures::Stream;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How long a connection may take to prove the secret and say what it is for.
const PREFACE_TIMEOUT: Duration = Duration::from_secs(3);
/// Connections in all, whoever makes them.
const CONNECTIONS_MAX: usize = 4096;
/// Connections that wait for their server to take them, per plane.
const QUEUE_MAX: usize = 128;
/// How long a connection waits for a place among them. The other node tries again; if connections piled up here, those of
/// the other plane would find no place any more.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to wait after the system refuses to accept, say for want of file descriptors.
const REFUSED_PAUSE: Duration = Duration::from_millis(100);

/// The socket on which other nodes reach this one.
#[derive(Debug)]
pub struct Listener {
    listener: TcpListener,
    tls: Option<NodeTls>,
    claims: Arc<Claims>,
}

/// The connections that come, by plane.
#[derive(Debug)]
pub struct Accepted {
    /// Those of Raft.
    pub raft: Incoming,
    /// All others.
    pub data: Incoming,
}

impl Listener {
    /// Binds the socket.
    ///
    /// # Errors
    /// The address is taken, or not one of this machine.
    pub async fn bind(address: SocketAddr) -> io::Result<Listener> {
        Ok(Listener { listener: TcpListener::bind(address).await?, tls: None, claims: Arc::default() })
    }

    /// The same socket, on which others now need TLS.
    #[must_use]
    pub fn secured(self, tls: NodeTls) -> Listener {
        Listener { tls: Some(tls), ..self }
    }

    /// The same socket, which notes refused handshakes in `claims`.
    #[must_use]
    pub fn reporting_to(self, claims: Arc<Claims>) -> Listener {
        Listener { claims, ..self }
    }

    /// Where it listens.
    ///
    /// # Errors
    /// The socket is broken.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Starts to accept, in a task of the current runtime that ends with `stop`.
    pub fn start(self, stop: CancellationToken) -> Accepted {
        let (queues, accepted) = Queues::new();
        self.start_for(Nodes::One(queues), stop);
        accepted
    }

    /// The same for a process that has a node for each disk.
    pub fn start_for_disks(self, switchboard: Switchboard, stop: CancellationToken) {
        self.start_for(Nodes::Disks(switchboard), stop);
    }

    fn start_for(self, nodes: Nodes, stop: CancellationToken) {
        let sorter = Sorter { nodes, tls: self.tls, claims: self.claims, refusals: Arc::default() };
        tokio::spawn(async move {
            tokio::select! {
                () = accept(self.listener, sorter, stop.clone()) => {}
                () = stop.cancelled() => {}
            }
        });
    }
}

async fn accept(listener: TcpListener, sorter: Sorter, stop: CancellationToken) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        match listener.accept().await {
            Ok((stream, _)) => {
                let sorted = sorter.clone().sort(stream, place);
                let stop = stop.clone();
                tokio::spawn(async move { stop.run_until_cancelled(sorted).await });
            }
            Err(error) => {
                tracing::warn!(%error, "can't accept a node's connection");
                sleep(REFUSED_PAUSE).await;
            }
        }
    }
}

/// Where the connections for one node go.
#[derive(Clone, Debug)]
pub(super) struct Queues {
    raft: IncomingSender,
    data: IncomingSender,
}

impl Queues {
    pub(super) fn new() -> (Queues, Accepted) {
        let ((to_raft, raft), (to_data, data)) = (Incoming::queue(), Incoming::queue());
        (Queues { raft: to_raft, data: to_data }, Accepted { raft, data })
    }

    pub(super) async fn offer(&self, plane: Plane, connection: Connection) {
        let queue = match plane {
            Plane::Raft => &self.raft,
            Plane::Data => &self.data,
        };
        // The server may have stopped, or not have begun.
        if timeout(QUEUE_TIMEOUT, queue.send(connection)).await.is_err() {
            tracing::debug!(?plane, "dropped a connection that nobody takes");
        }
    }
}

/// The nodes behind a socket.
#[derive(Clone, Debug)]
enum Nodes {
    One(Queues),
    Disks(Switchboard),
}

#[derive(Clone, Debug)]
struct Sorter {
    nodes: Nodes,
    tls: Option<NodeTls>,
    claims: Arc<Claims>,
    refusals: Arc<Refusals>,
}

/// Why a connection is dropped before it is served.
#[derive(Debug, thiserror::Error)]
enum Dropped {
    #[error(transparent)]
    Preface(#[from] PrefaceError),
    #[error(transparent)]
    Tls(#[from] MeetError),
    #[error("it broke: {0}")]
    Broken(#[from] io::Error),
}

impl Sorter {
    /// Lets a connection open and hands it on. One that does not open as a node's does is dropped without a word; whoever scans
    /// ports would fill the log.
    async fn sort(self, stream: TcpStream, place: OwnedSemaphorePermit) {
        let source = stream.peer_addr().ok().map(|address| address.ip());
        let (plane, disk, connection) = match timeout(PREFACE_TIMEOUT, self.open(stream, place)).await {
            Ok(Ok(opened)) => opened,
            Ok(Err(Dropped::Tls(error @ (MeetError::OtherSecret | MeetError::Certificate(_))))) => {
                self.claims.note_refusal();
                if self.refusals.is_news(source, Refusal::Token) {
                    tracing::warn!(?source, "refused a connection: {error}; further ones are not logged");
                }
                return;
            }
            Ok(Err(error)) => return tracing::debug!(?source, %error, "dropped a connection"),
            Err(_) => return tracing::debug!(?source, "dropped a connection that says nothing"),
        };
        match (&self.nodes, disk.as_deref()) {
            (Nodes::One(queues), None) => queues.offer(plane, connection).await,
            (Nodes::Disks(switchboard), disk) => match switchboard.line(disk) {
                Some(line) => line.queues.offer(plane, connection.until(line.cut_off)).await,
                None => tracing::debug!(?source, disk, "dropped a connection for a disk without a node"),
            },
            (Nodes::One(_), Some(disk)) => tracing::debug!(?source, disk, "dropped a connection for a disk"),
        }
    }

    /// Reads how a connection opens: with TLS, if it is not of a node of the first release, and then with its preface.
    async fn open(
        &self,
        mut stream: TcpStream,
        place: OwnedSemaphorePermit,
    ) -> Result<(Plane, Option<String>, Connection), Dropped> {
        stream.set_nodelay(true)?;
        if let Some(tls) = &self.tls {
            let mut first = [0];
            stream.peek(&mut first).await?;
            if first == [HANDSHAKE_BYTE] {
                let address = stream.peer_addr().ok().map(|address| address.ip());
                let mut stream = tls.accept(Socket::Watched(stream)).await?;
                let (plane, disk) = read_opening(&mut stream).await?;
                return Ok((plane, disk, Connection::tls(stream, address, place)?));
            }
        }
        let (plane, disk) = read_opening(&mut stream).await?;
        let plain = self.tls.as_ref().map(NodeTls::plain_calls);
        Ok((plane, disk, Connection::tcp(stream, place, plain)?))
    }
}

/// Connections for a server. Whoever polls it binds them to its runtime.
#[derive(Debug)]
pub struct Incoming {
    queue: mpsc::Receiver<Connection>,
}

/// Where connections are put for a server to take.
#[derive(Clone, Debug)]
pub struct IncomingSender {
    queue: mpsc::Sender<Connection>,
}

impl Incoming {
    /// A bounded queue of connections, for a network that has no listener.
    pub fn queue() -> (IncomingSender, Incoming) {
        let (sender, queue) = mpsc::channel(QUEUE_MAX);
        (IncomingSender { queue: sender }, Incoming { queue })
    }

    /// The next connection; none once the listener has stopped.
    pub async fn accept(&mut self) -> Option<Connection> {
        self.queue.recv().await
    }
}

impl IncomingSender {
    /// Hands a connection to the server, once it has room.
    ///
    /// # Errors
    /// The server has stopped; the connection comes back.
    pub async fn send(&self, connection: Connection) -> Result<(), Connection> {
        self.queue.send(connection).await.map_err(|refused| refused.0)
    }
}

/// The connections, on the runtime that polls.
pub(super) struct Served(pub(super) Incoming);

impl Stream for Served {
    type Item = io::Result<ServedStream>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.0.queue.poll_recv(cx).map(|connection| connection.map(Connection::adopt))
    }
}
