//! A webhook that accepts everything, and notes how old each event is when it arrives.

use super::context::RunError;
use crate::sample::Latencies;
use bytes::Bytes;
use esker_env::{Clock, SystemClock};
use http::{Request, Response};
use http_body_util::{BodyExt as _, Empty};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// How long the next event may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// It listens on loopback as long as the runtime lives.
pub(super) struct Webhook {
    pub(super) url: String,
    delays: UnboundedReceiver<Duration>,
}

impl Webhook {
    pub(super) async fn start() -> Result<Webhook, RunError> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (url, (sender, delays)) = (format!("http://{}/", listener.local_addr()?), unbounded_channel());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let sender = sender.clone();
                let service = service_fn(move |request| accept(request, sender.clone()));
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        Ok(Webhook { url, delays })
    }

    /// Awaits so many more events, and returns how long after its change each has arrived.
    pub(super) async fn delays(&mut self, count: u64) -> Result<Latencies, RunError> {
        let mut delays = Latencies::default();
        while delays.count() < count {
            match tokio::time::timeout(PATIENCE, self.delays.recv()).await {
                Ok(Some(delay)) => delays.add(delay),
                _ => return Err(RunError::Wrong(format!("{} of {count} events have come", delays.count()))),
            }
        }
        Ok(delays)
    }
}

async fn accept(
    request: Request<Incoming>,
    delays: UnboundedSender<Duration>,
) -> Result<Response<Empty<Bytes>>, hyper::Error> {
    let body = request.into_body().collect().await?.to_bytes();
    let text = String::from_utf8_lossy(&body);
    // The sequencer is the change's date in microseconds, by this machine's clock.
    let sequencer = text.split_once("\"sequencer\":\"").and_then(|(_, rest)| rest.get(..16));
    if let Some(changed) = sequencer.and_then(|hex| u64::from_str_radix(hex, 16).ok()) {
        let _ = delays.send(Duration::from_micros(SystemClock::new().now().0.saturating_sub(changed)));
    }
    Ok(Response::new(Empty::new()))
}
