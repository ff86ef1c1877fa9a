//! Rows of lost data. They sort before all others, so that one pass over the rows knows them when it reaches the manifests.

use super::RowKind;
use esker_types::{DataId, ManifestId};

/// The start of all data that was found unreadable.
pub const UNREADABLE: &[u8] = RowKind::Unreadable.tag();
/// The start of all accepted losses.
pub const LOSSES: &[u8] = RowKind::Loss.tag();

/// Data that was found unreadable, and whose loss nobody has accepted.
pub fn unreadable(data: DataId) -> Vec<u8> {
    RowKind::Unreadable.key().raw(data.as_bytes()).0
}

/// An accepted loss.
pub fn loss(data: DataId) -> Vec<u8> {
    RowKind::Loss.key().raw(data.as_bytes()).0
}

/// The accepted loss of a manifest's row. Nothing names its data any more, so the key has the manifest's own bits.
pub fn lost_manifest(manifest: ManifestId) -> Vec<u8> {
    loss(DataId::from_bytes(*manifest.as_bytes()))
}

/// The data id in an [`unreadable`] or [`loss`] key; none for any other key.
pub fn split_loss(row: &[u8]) -> Option<DataId> {
    let id = row.strip_prefix(UNREADABLE).or(row.strip_prefix(LOSSES))?;
    id.try_into().ok().map(DataId::from_bytes)
}
