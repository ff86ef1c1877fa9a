//! The state of a group's time.

use super::spec::{QuerySpec, query};
use crate::clock::{GroupClock, agree};
use crate::codec::wire;
use crate::keys;
use crate::records::{BucketPhase, BucketRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::group_clock;
use crate::store::scan::{collect, decode};
use esker_types::BucketName;

/// The group's time, and its unconfirmed jumps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroupClock;
query! { GetGroupClock {} = 206, level: Six, is_lookup: true }
wire! { GroupClock { time, history } }

impl QuerySpec for GetGroupClock {
    type Answer = GroupClock;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        group_clock(rows)
    }
}

/// The buckets that still date versions from a time that was set back, in the order of their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListFutureBuckets {
    /// Most buckets.
    pub limit: usize,
}
query! { ListFutureBuckets { limit } = 207, level: Six }

impl QuerySpec for ListFutureBuckets {
    type Answer = Vec<BucketName>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let clock = group_clock(rows)?;
        if !clock.was_set_back() {
            return Ok(Vec::new());
        }
        let first = keys::buckets();
        collect(rows, &first, &keys::prefix_end(&first), self.limit, &mut |row, value| {
            let BucketRecord { name, phase, last_modified, .. } = decode(row, value.clone())?;
            let is_ahead = last_modified > clock.time && !agree(last_modified, clock.time);
            Ok((is_ahead && phase != BucketPhase::Sealed).then_some(name))
        })
    }
}
