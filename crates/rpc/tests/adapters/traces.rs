//! A call is made in the trace of the request that it is made for, whether spans are exported or not.

use esker_env::SystemClock;
use esker_index::outcome::{Outcome, Refusal};
use esker_index::query::{Answer, GetGroupSummary, Query};
use esker_rpc::grpc::{RemoteMetadata, with_metadata};
use esker_rpc::testing::{Log, TestNode, identity, network};
use esker_rpc::trace::{self, TraceParent};
use esker_rpc::transport::Routes;
use esker_rpc::{Metadata, MetadataError, MetadataExt as _, Proposal};
use esker_types::{FormatLevel, GroupId, NodeId};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;
use tracing::{Instrument as _, Level, field};

/// Notes for whom it is asked.
#[derive(Debug, Default)]
struct Asked(Mutex<Vec<Option<TraceParent>>>);

#[async_trait::async_trait]
impl Metadata for Asked {
    async fn propose(&self, _: GroupId, _: Proposal) -> Result<Outcome, MetadataError> {
        Ok(Err(Refusal::Malformed))
    }

    async fn query(&self, _: GroupId, _: Query) -> Result<Answer, MetadataError> {
        self.0.lock().unwrap().push(trace::current());
        Ok(Answer::GetGroupSummary(Default::default()))
    }

    fn leads(&self, _: GroupId) -> bool {
        true
    }

    fn level(&self, _: GroupId) -> FormatLevel {
        FormatLevel::One
    }
}

#[tokio::test]
async fn a_node_knows_for_which_request_it_is_asked_and_for_its_own_calls_none() {
    // All tasks of the test are on this thread.
    let _log = Log::start();
    let asked = Arc::new(Asked::default());
    let routes = with_metadata(Routes::default(), asked.clone(), Arc::new(SystemClock::new()));
    let node = TestNode::start(identity(2, 7), routes).await;
    let members = watch::Sender::new(vec![(NodeId(2), node.address.to_string())]);
    let remote = RemoteMetadata::new(network(identity(1, 7)), members.subscribe());
    let ask = || async { remote.ask(GroupId::DIRECTORY, GetGroupSummary).await.unwrap() };

    let place = TraceParent::unrecorded(7, 8);
    let span = tracing::span!(
        target: trace::TARGET, Level::ERROR, "request", trace = field::display(place.trace)
    );
    trace::begin(&span, Some(place));
    ask().instrument(span.clone()).await;
    ask().await;
    // Spans of others between the request's and the call change nothing.
    ask().instrument(tracing::info_span!(parent: &span, "inner")).await;
    assert_eq!(*asked.0.lock().unwrap(), [Some(place), None, Some(place)]);
}
