//! Rows of a bucket's settings.

use super::Record;
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;

/// A kind of configuration that a bucket can have, a policy say. The index keeps its value and knows nothing of it, so that
/// a new kind needs no new format level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SettingKind(pub u8);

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

pub(crate) fn write_initial_settings(w: &mut Writer, settings: &InitialSettings) {
    w.list(settings, |w, (kind, value)| {
        w.u8(kind.0).bytes(value);
    });
}

pub(crate) fn read_initial_settings(r: &mut Reader) -> Result<InitialSettings, Malformed> {
    r.list(|r| Ok((SettingKind(r.u8()?), r.bytes()?)))
}

/// One setting of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingRecord {
    /// As whoever set it wrote it.
    pub value: Bytes,
}

impl Record for SettingRecord {
    const NAME: &'static str = "bucket setting";

    fn write(&self, w: &mut Writer) {
        w.bytes(&self.value);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SettingRecord { value: r.bytes()? })
    }
}
