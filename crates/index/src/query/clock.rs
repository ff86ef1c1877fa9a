//! The state of a group's time.

use super::QuerySpec;
use crate::clock::GroupClock;
use crate::codec::wire;
use crate::rows::{ReadRows, RowsError};
use crate::store::group_clock;
use esker_types::FormatLevel;

/// The group's time, and its unconfirmed jumps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetGroupClock;
wire! { GetGroupClock {} }
wire! { GroupClock { time, history } }

impl QuerySpec for GetGroupClock {
    const NUMBER: u8 = 206;
    const LEVEL: FormatLevel = FormatLevel::Six;
    const IS_LOOKUP: bool = true;
    type Answer = GroupClock;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        group_clock(rows)
    }
}
