//! Our framing against tonic's, which earlier releases speak.

use super::framing::{self, Encoded, Inbound};
use super::piece::{self, PIECE_BYTES_MAX};
use super::{MESSAGE_BYTES_MAX, convert, get, put, with_storage};
use crate::grpc::proto::storage::storage_client::StorageClient;
use crate::grpc::proto::storage::{
    self as proto, GetMessage, PutMessage, get_message, put_message, put_reply,
};
use crate::testing::storage_contract::{FENCE, blob, content};
use crate::testing::{MemoryStorage, TestNode, identity, network};
use crate::transport::{GET_WINDOW_BYTES, Plane, Purpose, Routes};
use bytes::Bytes;
use esker_types::NodeId;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use hyper::body::{Body as HttpBody, Frame};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use prost::Message;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tonic::body::Body;
use tonic::codec::Codec as _;
use tonic::{Code, Status, Streaming};
use tonic_prost::ProstCodec;

struct Scripted(VecDeque<Frame<Bytes>>);

impl HttpBody for Scripted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Poll::Ready(self.0.pop_front().map(Ok))
    }
}

fn cut(bytes: &[u8], cuts: &[Index]) -> Body {
    let mut ends: Vec<_> =
        cuts.iter().map(|cut| cut.index(bytes.len() + 1)).chain([0, bytes.len()]).collect();
    ends.sort_unstable();
    Body::new(Scripted(
        ends.windows(2).map(|ends| Frame::data(bytes[ends[0]..ends[1]].to_vec().into())).collect(),
    ))
}

/// The messages before the end or the first error.
fn ours<M: Message + Default>(body: Body) -> Vec<M> {
    let mut messages = Inbound::new(body);
    std::iter::from_fn(|| messages.message().now_or_never().unwrap().ok()?).collect()
}

fn tonics<M: Message + Default + 'static>(body: Body) -> Vec<M> {
    let decoder = ProstCodec::<M, M>::default().decoder();
    let mut messages = Streaming::new_request(decoder, body, None, Some(MESSAGE_BYTES_MAX));
    std::iter::from_fn(|| messages.message().now_or_never().unwrap().ok()?).collect()
}

fn sent(field: u8, pieces: &[proto::Piece]) -> Body {
    let messages: Vec<_> = pieces.iter().map(|piece| Encoded::piece(field, piece.clone())).collect();
    framing::reply(stream::iter(messages)).into_body()
}

fn delimited(field: u32, bytes: &[u8]) -> Vec<u8> {
    let mut encoded = Vec::new();
    prost::encoding::bytes::encode(field, &bytes.to_vec(), &mut encoded);
    encoded
}

/// A `PutMessage` with its prefix. Its fields come in any order, and may be missing, repeated or unknown.
fn any_message() -> impl Strategy<Value = Vec<u8>> {
    let bytes = |field| vec(any::<u8>(), 0..200).prop_map(move |bytes| delimited(field, &bytes));
    let checksum =
        any::<u32>().prop_map(|crc32c| proto::Piece { bytes: Bytes::new(), crc32c }.encode_to_vec());
    let piece = vec(prop_oneof![bytes(1), checksum, bytes(9)], 0..5)
        .prop_map(|fields| delimited(2, &fields.concat()));
    let end = any::<u64>().prop_map(|length| delimited(3, &proto::PutEnd { length }.encode_to_vec()));
    vec(prop_oneof![3 => piece, 1 => end, 1 => bytes(300)], 0..3).prop_map(|fields| {
        let message = fields.concat();
        [&[0][..], &u32::try_from(message.len()).unwrap().to_be_bytes(), &message].concat()
    })
}

/// Its length is near one at which a varint grows.
fn any_piece() -> impl Strategy<Value = proto::Piece> {
    let length = prop_oneof![0..140_usize, 16_370..16_390_usize, Just(PIECE_BYTES_MAX)];
    (length, any::<u8>(), prop_oneof![Just(0), any::<u32>()])
        .prop_map(|(length, byte, crc32c)| proto::Piece { bytes: vec![byte; length].into(), crc32c })
}

proptest! {
    #[test]
    fn tonic_reads_the_pieces_that_we_send(pieces in vec(any_piece(), 0..4)) {
        let puts = pieces.iter().map(|it| PutMessage { part: Some(put_message::Part::Piece(it.clone())) });
        prop_assert!(puts.eq(tonics::<PutMessage>(sent(put::PIECE_FIELD, &pieces))));
        let gets = pieces.iter().map(|it| GetMessage { part: Some(get_message::Part::Piece(it.clone())) });
        prop_assert!(gets.eq(tonics::<GetMessage>(sent(get::PIECE_FIELD, &pieces))));
    }

    #[test]
    fn we_read_what_tonic_reads_however_it_is_split_cut_short_or_damaged(
        messages in vec(any_message(), 1..5),
        cuts in vec(any::<Index>(), 0..60),
        (at, bit) in (any::<Index>(), 0..8_u8),
    ) {
        let whole = messages.concat();
        prop_assert_eq!(ours::<PutMessage>(cut(&whole, &cuts)).len(), messages.len());
        let (at, mut damaged) = (at.index(whole.len()), whole.clone());
        damaged[at] ^= 1_u8 << bit;
        for bytes in [&whole[..], &whole[..at], &damaged[..]] {
            prop_assert_eq!(ours::<PutMessage>(cut(bytes, &cuts)), tonics::<PutMessage>(cut(bytes, &[])));
        }
    }
}

#[test]
fn whole_pieces_are_not_copied_and_fill_a_window_exactly() {
    let pieces = [piece::seal(vec![7; PIECE_BYTES_MAX].into())];
    let message = ours::<GetMessage>(sent(get::PIECE_FIELD, &pieces)).remove(0);
    assert_eq!(GET_WINDOW_BYTES as usize % (5 + message.encoded_len()), 0);
    let Some(get_message::Part::Piece(arrived)) = message.part else { panic!("it is no piece") };
    assert_eq!(arrived.bytes.as_ptr(), pieces[0].bytes.as_ptr());
}

#[test]
fn small_messages_share_a_frame_unless_they_would_have_to_wait() {
    let piece = |length| Encoded::piece(get::PIECE_FIELD, piece::seal(vec![7; length].into()));
    let messages = stream::iter([100, 4096, PIECE_BYTES_MAX, 100].map(piece)).chain(stream::pending());
    let mut body = framing::reply(messages).into_body();
    let mut next = || poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).now_or_never().flatten();
    let kibibytes = std::iter::from_fn(|| Some(next()?.unwrap().into_data().unwrap().len() >> 10));
    assert_eq!(kibibytes.collect::<Vec<_>>(), [4, 256, 0]);
}

#[tokio::test]
async fn a_failed_status_and_the_prefix_of_an_oversized_message_are_errors() {
    let trailers = Status::unavailable("gone").into_http::<()>().into_parts().0.headers;
    let oversized = Bytes::from_static(&[0, 0, 0x10, 0, 1]);
    for (frame, code) in
        [(Frame::trailers(trailers), Code::Unavailable), (Frame::data(oversized), Code::Internal)]
    {
        let mut messages = Inbound::new(Body::new(Scripted([frame].into())));
        assert_eq!(messages.message::<GetMessage>().await.unwrap_err().code(), code);
    }
}

#[tokio::test]
async fn tonics_client_stores_and_reads_a_blob() {
    use put_message::Part;
    let routes = with_storage(Routes::default(), Arc::new(MemoryStorage::default()));
    let node = TestNode::start(identity(2, 7), routes).await;
    let channel =
        network(identity(1, 7)).channel(NodeId(2), &node.address.to_string(), Plane::Data, Purpose("test"));
    let mut client = StorageClient::new(channel.unwrap());
    let (blob, length) = (Some(convert::blob(blob(1))), 2_000_000);

    let mut parts = vec![Part::Header(proto::PutHeader {
        blob: blob.clone(),
        fence: Some(convert::fence(FENCE)),
        headroom: 0,
    })];
    parts.extend(piece::cut(content(1, length)).map(piece::seal).map(Part::Piece));
    parts.push(Part::End(proto::PutEnd { length }));
    let reply = client.put(stream::iter(parts.into_iter().map(|part| PutMessage { part: Some(part) }))).await;
    assert_eq!(reply.unwrap().into_inner().result, Some(put_reply::Result::Length(length)));

    let reply = client.get(proto::GetRequest { blob, first: 0, last: length - 1 }).await;
    let pieces = reply.unwrap().into_inner().map_ok(|message| match message.part {
        Some(get_message::Part::Piece(piece)) => piece::open(piece).unwrap().to_vec(),
        other => panic!("{other:?}"),
    });
    assert!(pieces.try_concat().await.unwrap() == content(1, length));
    assert_eq!(client.get(proto::GetRequest::default()).await.unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn a_refused_call_says_why() {
    let node = TestNode::start(identity(2, 7), Routes::default()).await;
    let channel =
        network(identity(1, 8)).channel(NodeId(2), &node.address.to_string(), Plane::Data, Purpose("test"));
    let lost = framing::call(channel.unwrap(), get::PATH, stream::empty()).await.err().unwrap();
    assert_eq!(lost.why(), crate::transport::OTHER_CLUSTER);
}
