//! Background work: compaction, which gives space back, and scrubbing, which finds damage before it is needed.

mod compact;
mod facts;
mod plan;
mod progress;
mod run;
mod scrub;
mod shred;

pub use compact::CompactReport;
pub use plan::SegmentFacts;
pub use scrub::{Round, ScrubReport};

pub(crate) use compact::{compact, pressure};
pub(crate) use facts::{Allocations, facts};
pub(crate) use plan::plan;
pub(crate) use progress::Progress;
pub(crate) use run::{publish, run};
pub(crate) use scrub::scrub;
pub(crate) use shred::{CleanSegments, shred};
