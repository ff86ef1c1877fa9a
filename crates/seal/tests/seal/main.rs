//! Format 1: what opens, what does not, and its exact bytes.

mod blocks;
mod format;
