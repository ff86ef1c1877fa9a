//! Scenarios over whole nodes, and checks of formats and of openraft's contracts.

mod backlog;
mod catch_up;
mod cluster;
mod crash;
mod cuts;
mod disk_full;
mod failover;
mod forgetful;
mod formats;
mod groups;
mod histories;
mod lost_log;
mod machine;
mod members;
mod nodes;
mod partitions;
mod restored;
mod rows;
mod single;
mod slow_disks;
mod snapshots;
mod suite;
mod support;
mod waiting;
mod wrong_clocks;
