//! From a bucket's name to the incarnation and the Raft group that order its versions.
//!
//! Positive routes are cached: an incarnation's id is never reused, so a stale route reaches nothing rather
//! than the wrong bucket, and is then looked up again. Negative ones are not: a bucket that was created through
//! another gateway is seen at once.

use crate::cache::Generations;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketId, BucketName, GroupId};
use std::fmt;
use std::ops::Deref;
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

/// The bucket that a query or command is for.
///
/// A name can pass to another bucket at any time, even to another account's. So a decision yields a reference that is bound to the
/// incarnation that it was made for, and reaches nothing once that is deleted.
#[derive(Clone, Debug)]
pub struct BucketRef {
    name: BucketName,
    /// None if the name is resolved at each use.
    pub(crate) bound: Option<Route>,
}

impl BucketRef {
    /// Whichever bucket has this name at each use. Only for work that no bucket's policy decides, such as an operator's.
    pub fn by_name(name: &BucketName) -> BucketRef {
        BucketRef { name: name.clone(), bound: None }
    }

    /// The incarnation that a decision or a stored job names.
    pub fn bound(name: &BucketName, route: Route) -> BucketRef {
        BucketRef { name: name.clone(), bound: Some(route) }
    }
}

impl Deref for BucketRef {
    type Target = BucketName;

    fn deref(&self) -> &BucketName {
        &self.name
    }
}

impl fmt::Display for BucketRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.name, f)
    }
}

/// Whether a route is known to have been right when the request came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// It was looked up for this request, or the request is bound to it.
    Fresh,
    /// It was looked up for an earlier one.
    Cached,
}

/// The routes that were used lately.
pub(crate) struct Routes(Mutex<Generations<BucketName, Route>>);

impl Routes {
    pub(crate) fn new() -> Routes {
        Routes(Mutex::new(Generations::new(ROUTES_MAX)))
    }

    pub(crate) fn with<T>(&self, change: impl FnOnce(&mut Generations<BucketName, Route>) -> T) -> T {
        // Every change leaves the cache whole, so a panic elsewhere does not make it unusable.
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Forgets a route that led nowhere.
    pub(crate) fn forget(&self, name: &BucketName, route: Route) {
        self.with(|routes| routes.remove_if(name, |cached| *cached == route));
    }
}

/// 404 that names the bucket.
pub fn no_such_bucket(name: &BucketName) -> S3Error {
    S3Error::new(ErrorCode::NoSuchBucket).with_extra("BucketName", name.as_str())
}
