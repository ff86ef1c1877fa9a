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
use std::collections::HashSet;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// How long the next event may take.
const PATIENCE: Duration = Duration::from_secs(60);

/// It listens on loopback as long as the runtime lives.
pub(super) struct Webhook {
    pub(super) url: String,
    /// Each event's sequencer and delay.
    delays: UnboundedReceiver<(u64, Duration)>,
    seen: HashSet<u64>,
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
        Ok(Webhook { url, delays, seen: HashSet::new() })
    }

    /// Awaits so many more events, and returns how long after its change each has arrived. Repeats don't count.
    pub(super) async fn delays(&mut self, count: u64) -> Result<Latencies, RunError> {
        let mut delays = Latencies::default();
        while delays.count() < count {
            match tokio::time::timeout(PATIENCE, self.delays.recv()).await {
                Ok(Some((sequencer, delay))) if self.seen.insert(sequencer) => delays.add(delay),
                Ok(Some(_)) => {}
                _ => return Err(RunError::Wrong(format!("{} of {count} events have come", delays.count()))),
            }
        }
        Ok(delays)
    }
}

async fn accept(
    request: Request<Incoming>,
    delays: UnboundedSender<(u64, Duration)>,
) -> Result<Response<Empty<Bytes>>, hyper::Error> {
    let body = request.into_body().collect().await?.to_bytes();
    let text = String::from_utf8_lossy(&body);
    // The sequencer is the change's date in microseconds, by this machine's clock.
    let sequencer = text.split_once("\"sequencer\":\"").and_then(|(_, rest)| rest.get(..16));
    if let Some(changed) = sequencer.and_then(|hex| u64::from_str_radix(hex, 16).ok()) {
        let delay = Duration::from_micros(SystemClock::new().now().0.saturating_sub(changed));
        let _ = delays.send((changed, delay));
    }
    Ok(Response::new(Empty::new()))
}
