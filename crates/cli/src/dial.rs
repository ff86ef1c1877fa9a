//! Connections of commands to the HTTP ports of a node.

use esker_rpc::transport::BoxedStream;
use esker_tls::ClientTls;
use std::io;
use tokio::net::TcpStream;

/// Connects to `HOST:PORT`, by TLS if there is somebody to trust. The caller sets the deadline.
pub async fn open(authority: &str, tls: Option<&ClientTls>) -> io::Result<BoxedStream> {
    let stream = TcpStream::connect(authority).await?;
    stream.set_nodelay(true)?;
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    Ok(Box::new(tls.connect(host.trim_matches(['[', ']']), stream).await?))
}
