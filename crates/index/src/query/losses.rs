//! Lost data.

use super::QuerySpec;
use crate::codec::wire;
use crate::keys;
use crate::records::{LossState, UnreadableRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use esker_types::{BlobId, DataId, FormatLevel};

/// Whether data is known to be lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetLoss {
    /// The data id.
    pub data: DataId,
}
wire! { GetLoss { data } }

impl QuerySpec for GetLoss {
    const NUMBER: u8 = 100;
    const LEVEL: FormatLevel = FormatLevel::Five;
    const IS_LOOKUP: bool = true;
    type Answer = LossState;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        if rows.get(&keys::loss(self.data))?.is_some() {
            return Ok(LossState::Accepted);
        }
        Ok(rows.get(&keys::unreadable(self.data))?.map_or(LossState::None, |_| LossState::Found))
    }
}

/// The data that was found unreadable and whose loss nobody has accepted, in order of the ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListUnreadable {
    /// Data ids are greater than this.
    pub after: Option<DataId>,
    /// Most entries.
    pub limit: usize,
}
wire! { ListUnreadable { after, limit } }

impl QuerySpec for ListUnreadable {
    const NUMBER: u8 = 101;
    const LEVEL: FormatLevel = FormatLevel::Five;
    /// One unreadable blob of each data id.
    type Answer = Vec<BlobId>;

    fn answer(&self, rows: &dyn ReadRows) -> Result<Self::Answer, RowsError> {
        let Self { after, limit } = *self;
        let start =
            after.map_or(keys::UNREADABLE.to_vec(), |after| [keys::unreadable(after), vec![0]].concat());
        collect(rows, &start, &keys::prefix_end(keys::UNREADABLE), limit, &mut |row, value| {
            let data = keys::split_loss(row).ok_or_else(|| RowsError::corrupt(row, "malformed key"))?;
            let UnreadableRecord { chunk } = decode(row, value.clone())?;
            Ok(Some(BlobId { data, chunk }))
        })
    }
}
