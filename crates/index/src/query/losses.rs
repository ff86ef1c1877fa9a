//! Lost data.

use super::spec::{QuerySpec, query};
use crate::keys;
use crate::records::{LossState, UnreadableRecord};
use crate::rows::{ReadRows, RowsError};
use crate::store::scan::{collect, decode};
use esker_types::{BlobId, DataId};

/// Whether data is known to be lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GetLoss {
    /// The data id.
    pub data: DataId,
}
query! { GetLoss { data } = 100, level: Five, is_lookup: true }

impl QuerySpec for GetLoss {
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
query! { ListUnreadable { after, limit } = 101, level: Five }

impl QuerySpec for ListUnreadable {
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
