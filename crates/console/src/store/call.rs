//! Requests to the gateway, for the addresses that pages build.

use crate::url::Url;
use esker_client::{Method, Request};

pub(crate) fn new(method: Method, url: &Url) -> Request {
    Request::new(method, url.as_str())
}

pub(crate) fn get(url: &Url) -> Request {
    new(Method::GET, url)
}

pub(crate) fn post(url: &Url) -> Request {
    new(Method::POST, url)
}

pub(crate) fn delete(url: &Url) -> Request {
    new(Method::DELETE, url)
}

pub(crate) fn put(url: &Url, document: String) -> Request {
    new(Method::PUT, url).checked_body(document)
}
