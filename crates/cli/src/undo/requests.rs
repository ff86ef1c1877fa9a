//! The requests about a bucket's past and its undo jobs.

use crate::Error;
use crate::location::Location;
use esker_client::{Client, Method, Request};
use serde::de::DeserializeOwned;

pub(super) fn get(location: &Location, operation: &str) -> Request {
    request(Method::GET, location, operation)
}

pub(super) fn post(location: &Location, operation: &str) -> Request {
    request(Method::POST, location, operation)
}

fn request(method: Method, Location { bucket, prefix }: &Location, operation: &str) -> Request {
    Request::bucket(method, bucket).query(operation, "").query("prefix", prefix)
}

/// Sends a request, and reads its JSON reply.
pub(super) async fn ask<T: DeserializeOwned>(client: &Client, request: Request) -> Result<T, Error> {
    client.json(request).await.map_err(|error| classify(client, error))
}

/// A load balancer that has no node to ask counts as no answer.
pub(super) fn classify(client: &Client, error: esker_client::Error) -> Error {
    match error.into() {
        Error::Refused(refusal) if refusal.code.is_empty() && refusal.status.is_server_error() => {
            Error::Unreachable { endpoint: client.endpoint(), why: refusal.status.to_string() }
        }
        error => error,
    }
}
