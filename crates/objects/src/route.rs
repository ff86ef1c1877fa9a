//! From a bucket's name to the incarnation and the Raft group that order its versions.
//!
//! Positive routes are cached: an incarnation's id is never reused, so a stale route reaches nothing rather
//! than the wrong bucket, and is then looked up again. Negative ones are not: a bucket that was created through
//! another gateway is seen at once.

use crate::cache::Generations;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, BucketName, GroupId};
use std::sync::{Mutex, PoisonError};

/// Most routes that are kept.
const ROUTES_MAX: usize = 20_000;

/// Where a bucket's versions are ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The incarnation.
    pub bucket: BucketId,
    /// Its group.
    pub group: GroupId,
}

/// Whether a route is known to have been right when the request came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// It was looked up for this request.
    Fresh,
    /// It was looked up for an earlier one.
    Cached,
}

/// The routes that were used lately.
pub struct Routes(Mutex<Generations<BucketName, Route>>);

impl Routes {
    pub(crate) fn new() -> Routes {
        Routes(Mutex::new(Generations::new(ROUTES_MAX)))
    }

    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut Generations<BucketName, Route>) -> T) -> T {
        // Every change leaves the cache whole, so a panic elsewhere does not make it unusable.
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Forgets a route that led nowhere.
    pub fn forget(&self, name: &BucketName, route: Route) {
        self.with(|routes| routes.remove_if(name, |cached| *cached == route));
    }
}

/// 404 that names the bucket.
pub fn no_such_bucket(name: &BucketName) -> S3Error {
    S3Error::new(ErrorCode::NoSuchBucket).with_extra("BucketName", name.as_str())
}
