//! What a request is about.

use crate::account::AccountId;
use crate::arn::EntityArn;
use std::fmt;

/// What a request is about. It borrows its names, so that it costs nothing to make.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    /// Nothing in particular, such as the list of buckets, or the cluster.
    Whole,
    /// A bucket.
    Bucket(&'a str),
    /// An object, or the place for one.
    Object {
        /// Its bucket.
        bucket: &'a str,
        /// Its key.
        key: &'a str,
    },
    /// All objects of a bucket, whatever their keys: a Deny for any of them refuses.
    AllObjects(&'a str),
    /// Any object whose key begins with a prefix. A refusal holds for all of them, but a permission only means that one may be
    /// allowed: each key still needs a decision of its own.
    Prefix {
        /// Their bucket.
        bucket: &'a str,
        /// The beginning of their keys.
        prefix: &'a str,
    },
    /// A user, a group, a role, a policy or an identity provider.
    Entity(&'a EntityArn),
    /// A policy that every account has.
    CannedPolicy(&'a str),
    /// Somebody for whom GetFederationToken issues keys.
    FederatedUser {
        /// The issuer's account.
        account: AccountId,
        /// The name that the issuer chose.
        name: &'a str,
    },
    /// A target of notifications: a built-in queue, or an external address.
    Queue {
        /// The server's region.
        region: &'a str,
        /// Its account.
        account: AccountId,
        /// Its name; `*` for the list of queues.
        name: &'a str,
    },
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Whole => f.write_str("*"),
            Resource::Bucket(bucket) => write!(f, "arn:aws:s3:::{bucket}"),
            Resource::Object { bucket, key } => write!(f, "arn:aws:s3:::{bucket}/{key}"),
            Resource::AllObjects(bucket) => write!(f, "arn:aws:s3:::{bucket}/*"),
            Resource::Prefix { bucket, prefix } => write!(f, "arn:aws:s3:::{bucket}/{prefix}*"),
            Resource::Entity(arn) => write!(f, "{arn}"),
            Resource::CannedPolicy(name) => write!(f, "arn:aws:iam::aws:policy/{name}"),
            Resource::FederatedUser { account, name } => {
                write!(f, "arn:aws:sts::{account}:federated-user/{name}")
            }
            Resource::Queue { region, account, name } => write!(f, "arn:aws:sqs:{region}:{account}:{name}"),
        }
    }
}
