//! The settings for erasure coding, and reports on its progress.

use super::family::{Payload, Scope};
use crate::apply::cluster::erasure;
use crate::apply::{Applied, Context, stripes};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{
    ReportSource, read_duration, read_erasure_mode, read_figures, write_duration, write_erasure_mode,
    write_figures,
};
use crate::rows::Rows;
use esker_types::{ErasureMode, FormatLevel, NodeId, Timestamp};
use std::time::Duration;

/// Changes the [`ErasureSettings`](esker_types::ErasureSettings) that are given, and leaves the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetErasure {
    /// The proposer checks that a code fits the nodes.
    pub mode: Option<ErasureMode>,
    /// The age at which replicas are coded.
    pub after: Option<Duration>,
    /// The rate limit. Zero is refused.
    pub bytes_per_second: Option<u64>,
    /// Whether optional background work is paused.
    pub paused: Option<bool>,
    /// The time of an `erasure run`.
    pub run_at: Option<Timestamp>,
}

impl Payload for SetErasure {
    const NUMBER: u8 = 224;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.option(self.mode, write_erasure_mode).option(self.after, write_duration);
        w.option(self.bytes_per_second, |w, rate| {
            w.u64(rate);
        });
        w.option(self.paused, |w, paused| {
            w.flag(paused);
        });
        w.option(self.run_at, |w, at| {
            w.time(at);
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(SetErasure {
            mode: r.option(read_erasure_mode)?,
            after: r.option(read_duration)?,
            bytes_per_second: r.option(Reader::u64)?,
            paused: r.option(Reader::flag)?,
            run_at: r.option(Reader::time)?,
        })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        erasure::set(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Replaces the report of a source. A node's report goes when the node is removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutReport {
    /// Whose it is.
    pub source: ReportSource,
    /// At most [`PutReport::FIGURES_MAX`].
    pub figures: Vec<(u8, u64)>,
}

impl PutReport {
    /// Most figures of one report.
    pub const FIGURES_MAX: usize = 64;
}

impl Payload for PutReport {
    const NUMBER: u8 = 225;
    const SCOPE: Scope = Scope::DirectoryGroup;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        write_figures(self.source.write(w), &self.figures);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutReport { source: ReportSource::read(r)?, figures: read_figures(r)? })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        erasure::put_report(context, self)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}

/// Has a further group refuse new shards on a node that is about to be removed. `NodeInUse` if it has any there (scale 9).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BanShards {
    /// The node.
    pub node: NodeId,
}

impl BanShards {
    /// How long the ban lasts. It ends by itself, since the removal may fail and the node stay.
    pub const LIFETIME_MILLIS: u64 = 120_000;
}

impl Payload for BanShards {
    const NUMBER: u8 = 226;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        w.u64(self.node.0);
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(BanShards { node: NodeId(r.u64()?) })
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        stripes::ban(context, self.node)
    }

    fn level(&self) -> FormatLevel {
        FormatLevel::Five
    }
}
