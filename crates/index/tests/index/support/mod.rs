//! What the index's tests share: a naive model, a generator of commands, engines to run them on, and golden texts.

pub(crate) mod agreement;
pub(crate) mod attachments;
pub(crate) mod changes;
pub(crate) mod cluster;
pub(crate) mod cluster_commands;
pub(crate) mod commands;
pub(crate) mod deliveries;
pub(crate) mod engines;
pub(crate) mod feed;
pub(crate) mod golden;
pub(crate) mod guarded;
pub(crate) mod identities;
pub(crate) mod import;
pub(crate) mod lists;
pub(crate) mod locks;
pub(crate) mod losses;
pub(crate) mod mirrors;
pub(crate) mod model;
pub(crate) mod removals;
pub(crate) mod requests;
pub(crate) mod rows;
pub(crate) mod settings;
pub(crate) mod snapshots;
pub(crate) mod stripe_model;
pub(crate) mod stripes;
pub(crate) mod usage;
