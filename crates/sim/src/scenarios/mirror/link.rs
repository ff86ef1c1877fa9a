//! The way from a mirror to its source, which is the same cluster. It loses requests and replies, and breaks or corrupts bodies.

use super::super::delivery::Webhook;
use bytes::Bytes;
use esker_client::{Body, Transport, TransportError};
use esker_objects::Objects;
use esker_objects::mirror::{Served, Visitor, exchange};
use esker_s3::S3Error;
use futures::future::BoxFuture;
use futures::{StreamExt as _, TryStreamExt as _};
use http::{Request, Response};
use std::sync::Arc;

pub(in crate::scenarios) const URL: &str = "s3+https://source.invalid";

/// Has the calls of a gateway's mirrors answered by that gateway.
#[derive(Clone)]
pub(in crate::scenarios) struct Link {
    pub(in crate::scenarios) network: Webhook,
    pub(in crate::scenarios) objects: Arc<Objects>,
}

impl Transport for Link {
    fn send(&self, request: Request<Body>) -> BoxFuture<'static, Result<Response<Body>, TransportError>> {
        let (link, mut body) = (self.clone(), request.into_body());
        Box::pin(async move {
            let call = body.chunk().await.ok().flatten().expect("a call is in memory");
            link.network.travel().await;
            let reply = link.answer(call).await.unwrap_or_else(|error| {
                let xml = format!(
                    "<Error><Code>{}</Code><Message>{}</Message></Error>",
                    error.code.text(),
                    error.message
                );
                let mut reply = Response::new(Body::from(Bytes::from(xml)));
                *reply.status_mut() = error.status();
                reply
            });
            link.network.travel().await;
            if link.network.meets_fault() {
                Err(TransportError::Interrupted("timed out".to_owned()))
            } else {
                Ok(reply)
            }
        })
    }
}

impl Link {
    async fn answer(&self, call: Bytes) -> Result<Response<Body>, S3Error> {
        let visitor = Visitor { may_mirror: &|_| Ok(()), is_secure: true };
        Ok(Response::new(
            match Box::pin(self.objects.serve_mirror(exchange::decode(call)?, visitor)).await? {
                Served::Message(message) => Body::from(self.spoil(message)),
                Served::Stream(length, pieces) => {
                    let link = self.clone();
                    let pieces = pieces
                        .map_ok(move |piece| link.spoil(piece))
                        .map_err(|error| error.to_string().into());
                    Body::of_pieces(length, pieces.boxed())
                }
            },
        ))
    }

    fn spoil(&self, bytes: Bytes) -> Bytes {
        if bytes.is_empty() || !self.network.meets_fault() {
            return bytes;
        }
        self.network.oracle.saw("mirror sent wrong bytes");
        let mut spoilt = bytes.to_vec();
        spoilt[bytes.len() / 2] ^= 1;
        spoilt.into()
    }
}
