//! Streams over real sockets. The unary call is a stand-in that says so.

use super::client::REQUEST_BYTES_MAX;
use super::*;
use crate::testing::{TestNode, identity, network};
use crate::transport::{ClusterSecret, Identity, Plane, Purpose, Routes};
use bytes::Bytes;
use esker_types::{GroupId, NodeId};
use futures::future::join_all;
use prost::Message as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{interval, timeout};
use tonic::{Code, Response, Status};

const SERVER: NodeId = NodeId(2);
const PATIENCE: Duration = Duration::from_secs(30);
const UNARY: &str = "unary";

#[derive(Default)]
struct Echo {
    arrived: Notify,
    release: Notify,
}

#[async_trait::async_trait]
impl Handler for Echo {
    async fn answer(&self, _: Method, group: GroupId, request: Bytes) -> Result<Vec<u8>, Status> {
        let text: String = decoded(request)?;
        match text.as_str() {
            "refuse" => return Err(Status::resource_exhausted("no room")),
            "wait" => {
                self.arrived.notify_one();
                self.release.notified().await;
            }
            _ => {}
        }
        Ok(format!("{text} in {}", group.0).encode_to_vec())
    }
}

struct Caller {
    pipelines: Pipelines,
    address: String,
}

impl Caller {
    fn new(identity: Identity, server: &TestNode) -> Caller {
        Caller {
            pipelines: Pipelines::new(network(identity), Plane::Data),
            address: server.address.to_string(),
        }
    }

    async fn call(&self, text: &str, timeout: Duration) -> Result<String, Status> {
        let (purpose, method, group) = (Purpose("test"), Method::MetadataQuery, GroupId(7));
        let call = Call { to: SERVER, address: &self.address, purpose, method, group, timeout };
        self.pipelines.call(call, text.to_owned(), |_, _| async { Ok(Response::new(UNARY.to_owned())) }).await
    }

    /// Calls as often as a leader sends heartbeats. Returns whether one of so many calls went by a stream.
    async fn opens_within(&self, calls: usize) -> bool {
        let mut beats = interval(Duration::from_millis(60));
        for _ in 0..calls {
            beats.tick().await;
            if self.call("hello", PATIENCE).await.unwrap() != UNARY {
                return true;
            }
        }
        false
    }
}

async fn server() -> (TestNode, Arc<Echo>) {
    let echo = Arc::new(Echo::default());
    let routes = with_pipeline(Routes::default(), Arc::clone(&echo) as Arc<dyn Handler>);
    (TestNode::start(identity(SERVER.0, 7), routes).await, echo)
}

async fn opened() -> (TestNode, Arc<Echo>, Caller) {
    let (server, echo) = server().await;
    let caller = Caller::new(identity(1, 7), &server);
    assert_eq!(caller.call("first", PATIENCE).await.unwrap(), UNARY);
    assert!(caller.opens_within(500).await);
    (server, echo, caller)
}

#[tokio::test]
async fn each_call_gets_its_own_reply_while_an_earlier_one_waits() {
    let (_server, echo, caller) = opened().await;
    let others = async {
        echo.arrived.notified().await;
        let texts: Vec<String> = (0..200).map(|number| number.to_string()).collect();
        for (text, reply) in
            texts.iter().zip(join_all(texts.iter().map(|it| caller.call(it, PATIENCE))).await)
        {
            assert_eq!(reply.unwrap(), format!("{text} in 7"));
        }
        let refused = caller.call("refuse", PATIENCE).await.unwrap_err();
        assert_eq!((refused.code(), refused.message()), (Code::ResourceExhausted, "no room"));
        assert_eq!(caller.call(&"x".repeat(REQUEST_BYTES_MAX), PATIENCE).await.unwrap(), UNARY);
        echo.release.notify_one();
    };
    assert_eq!(tokio::join!(caller.call("wait", PATIENCE), others).0.unwrap(), "wait in 7");
}

#[tokio::test]
async fn a_call_that_times_out_leaves_the_stream_usable() {
    let (_server, _, caller) = opened().await;
    let late = caller.call("wait", Duration::from_millis(20)).await.unwrap_err();
    assert_eq!(late.code(), Code::DeadlineExceeded);
    assert_eq!(caller.call("next", PATIENCE).await.unwrap(), "next in 7");
}

#[tokio::test]
async fn a_stopping_node_finishes_its_calls_and_refuses_new_ones_as_not_begun() {
    let (server, echo, caller) = opened().await;
    let stop = async {
        echo.arrived.notified().await;
        drop(server);
        assert_eq!(caller.call("next", PATIENCE).await.unwrap_err().code(), Code::FailedPrecondition);
        echo.release.notify_one();
    };
    assert_eq!(tokio::join!(caller.call("wait", PATIENCE), stop).0.unwrap(), "wait in 7");
    let closed = async { while !caller.call("later", PATIENCE).await.is_ok_and(|reply| reply == UNARY) {} };
    timeout(PATIENCE, closed).await.unwrap();
}

#[tokio::test]
async fn calls_stay_unary_to_an_earlier_release_and_without_the_secret() {
    let earlier = TestNode::start(identity(SERVER.0, 7), Routes::default()).await;
    assert!(!Caller::new(identity(1, 7), &earlier).opens_within(10).await);
    let stranger = Identity { secret: ClusterSecret::new("the secret of others").unwrap(), ..identity(1, 7) };
    let (server, _) = server().await;
    assert!(!Caller::new(stranger, &server).opens_within(10).await);
}
