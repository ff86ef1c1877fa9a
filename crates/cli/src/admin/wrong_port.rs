//! Notices that an operator named the wrong port of a node, where the errors of the protocol say nothing that helps.

use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// How long the answer may take.
const PATIENCE: Duration = Duration::from_secs(2);

/// Whether what is at an address speaks plain HTTP: then it is the port for clients or for probes, and not the one for nodes
/// and operators.
pub(super) async fn speaks_http(address: &str) -> bool {
    let ask = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n").await?;
        let mut begin = [0; 7];
        stream.read_exact(&mut begin).await?;
        Ok::<bool, std::io::Error>(&begin == b"HTTP/1.")
    };
    matches!(timeout(PATIENCE, ask).await, Ok(Ok(true)))
}
