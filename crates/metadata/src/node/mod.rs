//! A metadata node: its groups, the runtime they run on, and the handle that the other roles use.

mod admission;
mod config;
mod directory;
mod failure;
mod forward;
mod group;
mod handle;
mod history;
mod host;
mod lost_entries;
mod membership;
mod observe;
mod pause;
mod propose;
mod purge;
mod read;
mod rebuild;
mod remedy;
mod runtime;
mod settings;
mod start;
mod status;
pub(crate) mod telemetry;
mod timekeeping;

pub(crate) use directory::Listing;
pub(crate) use group::{Group, NotDone, Trace};
pub use handle::MetadataHandle;
pub use history::HistoryError;
pub(crate) use lost_entries::{OtherVoters, Sent};
pub(crate) use observe::{Observer, are_two, is_settled, votes_alone};
pub use remedy::Remedy;
pub use settings::{Components, Formation, RaftPlane, Runtime, Settings};
pub use start::{MetadataNode, StartError};
pub use status::{GroupStatus, MemberStatus, Role};
pub use telemetry::METRICS;
pub(crate) use telemetry::{show, show_summary};
