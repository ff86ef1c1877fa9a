//! When data is durable, where it goes, and when it may be deleted.

mod collect;
mod moves;
mod placement;
mod plan;
mod protocol;
mod read;
mod room;
mod session;
mod stripe_placement;
mod stripes;
mod thin;
