//! Who may use the readers of a change feed (changes 4).

use super::operations::Removes;
use super::{Allowed, Need, Owner, Sender};
use crate::bucket_access::BucketAccess;
use esker_access::{Action, Operation as Row, Resource};

impl Sender<'_> {
    /// Whether a request is about readers, and its sender may manage all of them. That needs no other permission.
    pub(super) fn manages_readers(&self, row: Row, bucket: Option<&BucketAccess>) -> bool {
        let Some(bucket) = bucket.filter(|_| matches!(row, Row::ListReaders | Row::ChangeReaders)) else {
            return false;
        };
        let need =
            Need::new(Action::ManageReaders, Resource::Bucket(bucket.name.as_str()), Owner::Bucket(bucket));
        self.decide(&need, Removes::Never, &|context| context).is_ok()
    }
}

impl Allowed<'_> {
    /// Whether a request about readers extends to those of others.
    pub fn manages_readers(&self) -> bool {
        self.manages_readers
    }
}
