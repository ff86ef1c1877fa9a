//! Reading the past of a bucket: what each key held as of a sequence.

mod moment;
mod state;
mod walk;

pub(crate) use moment::{at_time, begins};
pub(crate) use state::{Basis, Version, held_versions, last_present, or_kept, pinned_state, state};
pub(crate) use walk::{Next, Walk};
