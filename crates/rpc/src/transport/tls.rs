//! TLS between nodes, and what becomes of nodes of the first release, which speak none.

use crate::transport::connect::{Connect, TcpConnect};
use crate::transport::ending::Ending;
use crate::transport::{BoxedStream, ClusterSecret, NodeAddress, Plane};
use async_trait::async_trait;
use esker_tls::{ClientStream, MeetError, Pki, PkiMode, ServerStream, SharedKeyTls};
use std::io;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// How long a handshake may take.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// Whether calls without TLS are made and taken. They are until the cluster's upgrade from the first release is finished; that
/// can't be undone.
#[derive(Clone, Debug, Default)]
pub struct PlainCalls(CancellationToken);

impl PlainCalls {
    /// No such call is made or taken any more, and connections that carry them end.
    pub fn end(&self) {
        self.0.cancel();
    }

    /// Whether none is made or taken any more.
    pub fn are_over(&self) -> bool {
        self.0.is_cancelled()
    }

    pub(super) fn until_over(&self) -> WaitForCancellationFutureOwned {
        self.0.clone().cancelled_owned()
    }
}

/// What a process speaks TLS with among the nodes of its cluster.
#[derive(Clone, Debug)]
pub struct NodeTls {
    shared: SharedKeyTls,
    plain: PlainCalls,
}

/// Another process has another secret, so neither lets the other in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the other node has another cluster secret than this process")]
pub(crate) struct OtherSecret;

impl NodeTls {
    /// Derives the process's keys from the cluster's secret. That takes a twentieth of a second of a processor, on purpose, so do it
    /// once and where nobody waits.
    pub fn derive(secret: &ClusterSecret) -> NodeTls {
        NodeTls::with_pki(secret, None)
    }

    /// The same, with certificates beside those keys or in their place.
    pub fn with_pki(secret: &ClusterSecret, pki: Option<&Pki>) -> NodeTls {
        let ((own, accepted), plain) = (secret.bytes(), PlainCalls::default());
        if pki.is_some_and(|pki| pki.mode == PkiMode::Require) {
            plain.end();
        }
        NodeTls { shared: SharedKeyTls::derive(own, accepted, pki), plain }
    }

    /// Whether calls without TLS are made and taken, too.
    pub fn plain_calls(&self) -> &PlainCalls {
        &self.plain
    }

    pub(super) async fn accept<S>(&self, stream: S) -> Result<ServerStream<S>, MeetError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        self.shared.accept(stream).await
    }

    async fn call<S>(&self, address: &str, stream: S) -> Result<ClientStream<S>, MeetError>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let address = NodeAddress::parse(address).process().unwrap_or_default();
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let late = |_| MeetError::Broken(io::ErrorKind::TimedOut.into());
        timeout(HANDSHAKE_TIMEOUT, self.shared.connect(host, stream)).await.map_err(late)?
    }
}

/// Connects by TCP and TLS.
#[derive(Clone, Debug)]
pub struct TlsConnect(pub NodeTls);

#[async_trait]
impl Connect for TlsConnect {
    async fn connect(&self, address: &str, plane: Plane) -> io::Result<BoxedStream> {
        let TlsConnect(tls) = self;
        let stream = TcpConnect.connect(address, plane).await?;
        match tls.call(address, stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            // As the first release does, which takes the handshake for a bad preface. So does somebody on the way who wants to
            // listen: that, too, must end.
            Err(MeetError::HungUp(_)) if !tls.plain.are_over() => {
                let stream = TcpConnect.connect(address, plane).await?;
                Ok(Box::new(Ending::new(stream, tls.plain.until_over())))
            }
            Err(MeetError::OtherSecret) => Err(io::Error::new(io::ErrorKind::PermissionDenied, OtherSecret)),
            Err(error @ MeetError::Certificate(_)) => {
                Err(io::Error::new(io::ErrorKind::PermissionDenied, error))
            }
            Err(MeetError::HungUp(error) | MeetError::Broken(error)) => Err(error),
        }
    }
}
