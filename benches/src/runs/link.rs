//! A link between two sites: a relay that delays every byte.

use super::context::RunError;
use bytes::BytesMut;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

const ONE_WAY: Duration = Duration::from_millis(25);
const PIECE_BYTES: usize = 256 << 10;
/// A connection has at most so many pieces in flight, which stands for a TCP window of a few MiB.
const PIECES_MAX: usize = 16;

/// Leads to a server until it is dropped.
pub(super) struct Link {
    pub(super) address: SocketAddr,
    _accepting: AbortOnDropHandle<()>,
}

impl Link {
    pub(super) async fn to(server: SocketAddr) -> Result<Link, RunError> {
        let failed = |error: std::io::Error| RunError::Wrong(format!("the link can't listen: {error}"));
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let accepting = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, server));
            }
        });
        Ok(Link { address, _accepting: AbortOnDropHandle::new(accepting) })
    }
}

async fn relay(client: TcpStream, server: SocketAddr) -> std::io::Result<()> {
    let server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((requests, to_client), (replies, to_server)) = (client.into_split(), server.into_split());
    tokio::try_join!(pass(requests, to_server), pass(replies, to_client)).map(drop)
}

async fn pass(mut from: OwnedReadHalf, mut to: OwnedWriteHalf) -> std::io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel(PIECES_MAX);
    let reading = async move {
        loop {
            let mut piece = BytesMut::with_capacity(PIECE_BYTES);
            if from.read_buf(&mut piece).await? == 0
                || sender.send((Instant::now() + ONE_WAY, piece)).await.is_err()
            {
                return Ok(());
            }
        }
    };
    let writing = async move {
        while let Some((arrival, piece)) = in_flight.recv().await {
            // sleep: the delay is what is simulated
            sleep_until(arrival).await;
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(reading, writing).map(drop)
}
