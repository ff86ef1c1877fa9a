//! The background work of a whole cluster, as scenarios.

#![allow(missing_docs, unreachable_pub, clippy::unwrap_used, clippy::needless_pass_by_value)]

mod bases;
mod cleaning;
mod coded_uploads;
mod coding;
mod erasing;
mod gone;
mod late_puts;
mod losses;
mod moves;
mod repairs;
mod retired;
mod scale;
mod schedules;
mod stripe_faults;
mod stripes;
mod support;
mod worker;
