//! The version index as its users see it: commands, queries, rows and their bytes. One binary, because each would
//! compile the engines again.

mod accounts;
mod attachments;
mod backup;
mod batch;
mod cost;
mod encryption;
mod formats;
mod garbage;
mod guarded;
mod guards;
mod identities;
mod jobs;
mod levels;
mod lifecycle;
mod live_tree;
mod locks;
mod losses;
mod markers;
mod mfa_delete;
mod model;
mod nodes;
mod past;
mod past_formats;
mod placement;
mod query_formats;
mod removals;
mod repair;
mod repairs;
mod row_budget;
mod row_kinds;
mod storage_classes;
mod support;
mod undo_formats;
mod usage;
mod wire;
