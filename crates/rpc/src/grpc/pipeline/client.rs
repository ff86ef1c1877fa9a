//! Opens a stream to a node that is called often, and sends calls on it while it lasts.

use crate::grpc::pipeline::{Method, REPLY_BYTES_MAX};
use crate::grpc::proto::pipeline::{self as proto, pipeline_client::PipelineClient};
use crate::trace;
use crate::transport::{AuthChannel, Network, Plane, Purpose};
use bytes::Bytes;
use esker_types::{GroupId, NodeId};
use futures::stream::poll_fn;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Request, Response, Status};

/// A larger request is sent by itself, so that it delays no small one.
pub(super) const REQUEST_BYTES_MAX: usize = 128 << 10;
/// How many calls may wait to be written. Further ones are sent by themselves.
const QUEUE_MAX: usize = 256;
/// A stream opens after this many calls in a row, each within [`GAP`] of the last.
const STREAK: u8 = 3;
/// A burst counts as one call, and polling once a second opens no stream.
const GAP: std::ops::Range<Duration> = Duration::from_millis(50)..Duration::from_millis(950);
/// An unused stream closes before its connection would be probed for it.
const IDLE_MAX: Duration = Duration::from_millis(1500);
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a stream has failed.
const RETRY: Duration = Duration::from_secs(1);
/// The pause after a node of an earlier release has refused one.
const RETRY_UNSUPPORTED: Duration = Duration::from_secs(30);

/// Where a call goes, and what it is.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    /// The node that is meant.
    pub to: NodeId,
    /// Where it is.
    pub address: &'a str,
    /// The connection to use.
    pub purpose: Purpose,
    /// The unary call that it stands for.
    pub method: Method,
    /// The Raft group that is meant.
    pub group: GroupId,
    /// When both sides give up.
    pub timeout: Duration,
}

/// The streams of one plane, one for each node and purpose.
#[derive(Debug)]
pub struct Pipelines {
    network: Network,
    plane: Plane,
    links: Mutex<BTreeMap<(NodeId, Purpose), Arc<Link>>>,
}

#[derive(Debug, Default)]
struct Link(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Where the stream leads. Calls to a node that has moved are unary until it closes.
    address: String,
    /// Set while the stream is open.
    outgoing: Option<mpsc::Sender<proto::Call>>,
    waiting: BTreeMap<u64, oneshot::Sender<proto::Reply>>,
    next_id: u64,
    /// Whether a task is opening or reading the stream, or pausing after its failure.
    has_task: bool,
    streak: u8,
    counted_at: Option<Instant>,
}

/// A call on a stream. Dropping it stops waiting for the reply.
struct Sent {
    link: Arc<Link>,
    id: u64,
    reply: oneshot::Receiver<proto::Reply>,
}

impl Pipelines {
    /// Their tasks run where `network`'s do.
    pub fn new(network: Network, plane: Plane) -> Pipelines {
        Pipelines { network, plane, links: Mutex::default() }
    }

    /// Makes a call, on the stream if there is one, and otherwise with `unary`.
    ///
    /// # Errors
    /// The call's status. `DeadlineExceeded` and `Aborted` (the stream broke) leave open whether it arrived.
    pub async fn call<Q: Message, R: Message + Default, F>(
        &self,
        call: Call<'_>,
        request: Q,
        unary: impl FnOnce(AuthChannel, Request<Q>) -> F,
    ) -> Result<R, Status>
    where
        F: Future<Output = Result<Response<R>, Status>>,
    {
        let replied = async {
            if let Some(mut sent) = self.send(call, &request) {
                return read((&mut sent.reply).await.map_err(|_| Status::aborted("the stream broke"))?);
            }
            let mut request = Request::new(request);
            request.set_timeout(call.timeout);
            // In a box, since every caller would be larger for it.
            Box::pin(unary(self.channel(call)?, request)).await.map(Response::into_inner)
        };
        let late = |_| Err(Status::deadline_exceeded("no answer in time"));
        timeout(call.timeout, replied).await.unwrap_or_else(late)
    }

    fn channel(&self, call: Call<'_>) -> Result<AuthChannel, Status> {
        let channel = self.network.channel(call.to, call.address, self.plane, call.purpose);
        channel.map_err(|error| Status::failed_precondition(error.to_string()))
    }

    fn send(&self, call: Call<'_>, request: &impl Message) -> Option<Sent> {
        let parent = trace::current();
        // Exported traces show each call of a request as a span of its own.
        if request.encoded_len() > REQUEST_BYTES_MAX || (parent.is_some() && trace::exporting()) {
            return None;
        }
        let link = Arc::clone(lock(&self.links).entry((call.to, call.purpose)).or_default());
        let mut state = lock(&link.0);
        let Some(outgoing) = state.outgoing.as_ref().filter(|_| state.address == call.address) else {
            if state.is_worth_opening(Instant::now()) {
                let channel = self.channel(call).ok()?;
                state.has_task = true;
                call.address.clone_into(&mut state.address);
                drop(state);
                self.network.runtime().spawn(link.run(channel));
            }
            return None;
        };
        let id = state.next_id;
        outgoing.try_reserve().ok()?.send(proto::Call {
            id,
            method: call.method.into(),
            group: call.group.0.into(),
            request: request.encode_to_vec().into(),
            timeout_millis: u32::try_from(call.timeout.as_micros().div_ceil(1000)).unwrap_or(u32::MAX),
            traceparent: parent.map_or_else(Bytes::new, |parent| parent.to_string().into()),
        });
        let (tell, reply) = oneshot::channel();
        state.next_id += 1;
        state.waiting.insert(id, tell);
        drop(state);
        Some(Sent { link, id, reply })
    }
}

fn read<R: Message + Default>(reply: proto::Reply) -> Result<R, Status> {
    match Code::from(reply.code) {
        Code::Ok => R::decode(reply.body).map_err(|error| Status::internal(error.to_string())),
        code => Err(Status::new(code, String::from_utf8_lossy(&reply.body))),
    }
}

impl State {
    /// Counts a call that found no stream.
    fn is_worth_opening(&mut self, now: Instant) -> bool {
        let gap = self.counted_at.map_or(Duration::MAX, |at| now - at);
        if self.has_task || gap < GAP.start {
            return false;
        }
        self.streak = if GAP.contains(&gap) { self.streak.saturating_add(1) } else { 1 };
        self.counted_at = Some(now);
        self.streak >= STREAK
    }

    /// Fails the calls that wait.
    fn close(&mut self) {
        self.outgoing = None;
        self.waiting.clear();
    }
}

impl Link {
    async fn run(self: Arc<Link>, channel: AuthChannel) {
        if let Err(status) = self.carry(channel).await {
            lock(&self.0).close();
            tracing::debug!(%status, "a stream of calls failed");
            sleep(if status.code() == Code::Unimplemented { RETRY_UNSUPPORTED } else { RETRY }).await;
        }
        lock(&self.0).has_task = false;
    }

    /// Opens the stream, and delivers its replies until it is idle.
    async fn carry(&self, channel: AuthChannel) -> Result<(), Status> {
        let (outgoing, mut queue) = mpsc::channel(QUEUE_MAX);
        let mut client = PipelineClient::new(channel).max_decoding_message_size(REPLY_BYTES_MAX);
        let opened = timeout(OPEN_TIMEOUT, client.open(poll_fn(move |cx| queue.poll_recv(cx)))).await;
        let mut replies = opened.map_err(|_| Status::deadline_exceeded("it did not open"))??.into_inner();
        lock(&self.0).outgoing = Some(outgoing);
        loop {
            let next = timeout(IDLE_MAX, replies.message()).await;
            let mut state = lock(&self.0);
            match next {
                Ok(reply) => {
                    let reply = reply?.ok_or_else(|| Status::unavailable("the node is stopping"))?;
                    if let Some(tell) = state.waiting.remove(&reply.id) {
                        // Its caller may be giving up at this moment.
                        let _ = tell.send(reply);
                    }
                }
                Err(_) if state.waiting.is_empty() => {
                    state.close();
                    return Ok(());
                }
                Err(_) => {}
            }
        }
    }
}

impl Drop for Sent {
    fn drop(&mut self) {
        lock(&self.link.0).waiting.remove(&self.id);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
