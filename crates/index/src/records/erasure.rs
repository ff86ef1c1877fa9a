//! Rows of the settings for erasure coding, and of the reports on its progress.

use super::{Record, read_code, write_code};
use crate::codec::{Malformed, Reader, Writer};
use esker_types::{ErasureMode, ErasureSettings, NodeId, Timestamp};
use std::time::Duration;

/// The cluster's settings for erasure coding. Every change raises the topology's version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ErasureRecord {
    /// The settings.
    pub settings: ErasureSettings,
    /// Whether coding was ever on, or a stripe was ever written. Until then nobody has to look for stripe rows. `auto` counts
    /// as on from the fourth storage node.
    pub ever_on: bool,
}

impl Record for ErasureRecord {
    const NAME: &'static str = "erasure settings";

    fn write(&self, w: &mut Writer) {
        let ErasureSettings { mode, after, bytes_per_second, paused, run_at } = self.settings;
        write_erasure_mode(w, mode);
        write_duration(w, after);
        w.u64(bytes_per_second).flag(paused).time(run_at).flag(self.ever_on);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let settings = ErasureSettings {
            mode: read_erasure_mode(r)?,
            after: read_duration(r)?,
            bytes_per_second: r.u64()?,
            paused: r.flag()?,
            run_at: r.time()?,
        };
        Ok(ErasureRecord { settings, ever_on: r.flag()? })
    }
}

/// Keeps new shards off a node while it is removed. A further group has no rows of nodes to decide that by (scale 9).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardBan {
    /// When it ends, by the group's logical time.
    pub until: Timestamp,
}

impl Record for ShardBan {
    const NAME: &'static str = "ban on shards";

    fn write(&self, w: &mut Writer) {
        w.time(self.until);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ShardBan { until: r.time()? })
    }
}

/// Who wrote a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReportSource {
    /// The walk over the stripe rows (erasure 20).
    Walk,
    /// A storage node.
    Node(NodeId),
}

impl ReportSource {
    pub(crate) fn write(self, w: &mut Writer) -> &mut Writer {
        match self {
            ReportSource::Walk => w.u8(0),
            ReportSource::Node(node) => w.u8(1).u64(node.0),
        }
    }

    pub(crate) fn read(r: &mut Reader) -> Result<ReportSource, Malformed> {
        match r.u8()? {
            0 => Ok(ReportSource::Walk),
            1 => Ok(ReportSource::Node(NodeId(r.u64()?))),
            _ => Err(r.malformed()),
        }
    }
}

/// The latest figures of one source. The index does not interpret them, so a new figure needs no new format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportRecord {
    /// When it was written, by the group's logical time.
    pub at: Timestamp,
    /// Each figure's tag and value.
    pub figures: Vec<(u8, u64)>,
}

impl Record for ReportRecord {
    const NAME: &'static str = "erasure report";

    fn write(&self, w: &mut Writer) {
        write_figures(w.time(self.at), &self.figures);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(ReportRecord { at: r.time()?, figures: read_figures(r)? })
    }
}

pub(crate) fn write_figures(w: &mut Writer, figures: &[(u8, u64)]) {
    w.list(figures, |w, (tag, value)| {
        w.u8(*tag).u64(*value);
    });
}

pub(crate) fn read_figures(r: &mut Reader) -> Result<Vec<(u8, u64)>, Malformed> {
    r.list(|r| Ok((r.u8()?, r.u64()?)))
}

pub(crate) fn write_erasure_mode(w: &mut Writer, mode: ErasureMode) {
    match mode {
        ErasureMode::Off => w.u8(0),
        ErasureMode::Auto => w.u8(1),
        ErasureMode::Code(code) => write_code(w.u8(2), code),
    };
}

pub(crate) fn read_erasure_mode(r: &mut Reader) -> Result<ErasureMode, Malformed> {
    match r.u8()? {
        0 => Ok(ErasureMode::Off),
        1 => Ok(ErasureMode::Auto),
        2 => read_code(r).map(ErasureMode::Code),
        _ => Err(r.malformed()),
    }
}

pub(crate) fn write_duration(w: &mut Writer, duration: Duration) {
    w.u64(duration.as_secs()).u32(duration.subsec_nanos());
}

pub(crate) fn read_duration(r: &mut Reader) -> Result<Duration, Malformed> {
    match (r.u64()?, r.u32()?) {
        (seconds, nanos @ ..1_000_000_000) => Ok(Duration::new(seconds, nanos)),
        _ => Err(r.malformed()),
    }
}
