//! Rows of a bucket's settings.

use super::record;
use crate::codec::wire;
use bytes::Bytes;

/// A kind of configuration that a bucket can have, a policy say. The index keeps its value and knows nothing of it, so that
/// a new kind needs no new format level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingKind(pub u8);
wire! { SettingKind(number) }

impl SettingKind {
    /// Lifecycle rules. They remove versions without anybody's code, so a bucket has either them or MFA delete.
    pub const LIFECYCLE: SettingKind = SettingKind(7);
    /// Notification rules. `PutNotifications` sets them together with their deliveries.
    pub const NOTIFICATION: SettingKind = SettingKind(10);
    /// Replication rules. `PutReplication` sets them together with their deliveries.
    pub const REPLICATION: SettingKind = SettingKind(11);
}

/// Settings that a bucket has from its first moment.
pub type InitialSettings = Vec<(SettingKind, Bytes)>;

/// One setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingRecord {
    /// As whoever set it wrote it.
    pub value: Bytes,
}
record! { "bucket setting", SettingRecord { value } }
