//! Offers the metadata layer, as this node has it, to nodes that have no replicas.

use crate::grpc::call::malformed;
use crate::grpc::metadata::{MESSAGE_BYTES_MAX, convert};
use crate::grpc::pipeline::{Handler, Method, decoded, with_pipeline};
use crate::grpc::proto::metadata::metadata_server::{Metadata as MetadataCalls, MetadataServer};
use crate::grpc::proto::metadata::{self as proto, propose_reply, query_reply};
use crate::metadata::Metadata;
use crate::transport::Routes;
use bytes::Bytes;
use esker_env::Clock;
use esker_index::outcome::OutcomeRecord;
use esker_index::query::Query;
use esker_index::records::Record as _;
use esker_types::GroupId;
use prost::Message as _;
use std::sync::Arc;
use tonic::{Request, Response, Status};

/// Adds the metadata layer to what a node's server offers. `clock` is the time by which deadlines are judged, as this
/// node knows it; callers take theirs from it.
pub fn with_metadata(routes: Routes, metadata: Arc<dyn Metadata>, clock: Arc<dyn Clock>) -> Routes {
    let service = Arc::new(Service { metadata, clock });
    let server = MetadataServer::from_arc(Arc::clone(&service))
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    with_pipeline(routes.add_service(server), service)
}

struct Service {
    metadata: Arc<dyn Metadata>,
    clock: Arc<dyn Clock>,
}

impl Service {
    /// Any replica of group 0 serves it, so its callers stay where they are.
    fn leader(&self, group: GroupId) -> u64 {
        let leader = (group != GroupId::DIRECTORY).then(|| self.metadata.leader(group));
        leader.flatten().map_or(0, |node| node.0)
    }
}

fn group(number: u32) -> Result<GroupId, Status> {
    u16::try_from(number).map(GroupId).map_err(|_| malformed("group"))
}

#[tonic::async_trait]
impl MetadataCalls for Service {
    async fn propose(
        &self,
        request: Request<proto::ProposeRequest>,
    ) -> Result<Response<proto::ProposeReply>, Status> {
        let request = request.into_inner();
        let group = group(request.group)?;
        let proposal = convert::read_command(request.command).ok_or_else(|| malformed("command"))?;
        let proposed = self.metadata.propose(group, proposal).await;
        let level = self.metadata.level(group);
        let result = match proposed {
            Ok(outcome) => propose_reply::Result::Outcome(OutcomeRecord(outcome).encode(level).into()),
            Err(error) => propose_reply::Result::Failure(error.into()),
        };
        let now_micros = self.clock.now().micros();
        Ok(Response::new(proto::ProposeReply {
            result: Some(result),
            now_micros,
            ahead_micros: now_micros.saturating_sub(self.clock.local_now().micros()),
            format_level: level.number().into(),
            leader: self.leader(group),
        }))
    }

    async fn query(
        &self,
        request: Request<proto::QueryRequest>,
    ) -> Result<Response<proto::QueryReply>, Status> {
        let request = request.into_inner();
        let group = group(request.group)?;
        let query = Query::decode(request.query).map_err(|_| malformed("query"))?;
        let answer = self.metadata.query(group, query).await;
        // Asked after the rows were read, so that it is no lower than theirs.
        let level = self.metadata.level(group);
        let result = match answer {
            Ok(answer) => query_reply::Result::Answer(answer.encode(level)),
            Err(error) => query_reply::Result::Failure(error.into()),
        };
        let now_micros = self.clock.now().micros();
        Ok(Response::new(proto::QueryReply {
            result: Some(result),
            now_micros,
            ahead_micros: now_micros.saturating_sub(self.clock.local_now().micros()),
            format_level: level.number().into(),
            leader: self.leader(group),
        }))
    }
}

#[tonic::async_trait]
impl Handler for Service {
    async fn answer(&self, method: Method, _: GroupId, request: Bytes) -> Result<Vec<u8>, Status> {
        Ok(match method {
            Method::MetadataPropose => {
                self.propose(Request::new(decoded(request)?)).await?.get_ref().encode_to_vec()
            }
            Method::MetadataQuery => {
                self.query(Request::new(decoded(request)?)).await?.get_ref().encode_to_vec()
            }
            _ => return Err(Status::unimplemented("no such method")),
        })
    }
}
