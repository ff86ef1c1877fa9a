//! Upgrades: what a release wrote, offered and promised is there in every later one, and clusters change over node by node.
#![allow(
    clippy::disallowed_methods,
    reason = "the tests watch the product from outside: real clock, real files"
)]

mod backups;
mod conversion;
mod data;
mod finishing;
mod interface;
mod rolling;
mod versions;
