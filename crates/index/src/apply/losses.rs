//! Records of lost data. They explain failed reads, never decide what is deleted, and go away with their data.

use super::{Applied, Context, done, refuse};
use crate::command::RecordLoss;
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{DataRecord, LossRecord, LossState, UnreadableRecord};
use crate::rows::{Rows, RowsError};
use crate::store::load;
use esker_types::{BlobId, DataId};

pub(crate) fn record(context: &mut Context<'_>, command: &RecordLoss) -> Applied {
    if command.blobs.len() > RecordLoss::BLOBS_MAX {
        refuse!(Refusal::Malformed);
    }
    for &BlobId { data, chunk } in &command.blobs {
        let is_held = load::<DataRecord>(context.rows, &keys::data(data))? == Some(DataRecord::Held);
        if !is_held || data.is_shard() || context.rows.get(&keys::loss(data))?.is_some() {
            continue;
        }
        let row = keys::unreadable(data);
        match (command.state, load::<UnreadableRecord>(context.rows, &row)?) {
            (LossState::None, Some(found)) if found.chunk == chunk => context.rows.delete(row),
            (LossState::Found, None) => context.save(row, &UnreadableRecord { chunk }),
            (LossState::Accepted, _) => {
                forget(context.rows, data)?;
                context.save(keys::loss(data), &LossRecord::Accepted);
            }
            (LossState::None | LossState::Found, _) => {}
        }
    }
    done()
}

/// Removes the records of this data. Returns how many there were.
pub(super) fn forget(rows: &mut dyn Rows, data: DataId) -> Result<usize, RowsError> {
    let mut removed = 0;
    for row in [keys::unreadable(data), keys::loss(data)] {
        // Nearly all data has none, and deleting an absent row would leave a tombstone.
        if rows.get(&row)?.is_some() {
            rows.delete(row);
            removed += 1;
        }
    }
    Ok(removed)
}
