//! Importing a bucket from another S3 store, with its history.

#[cfg_attr(not(test), expect(dead_code, reason = "no job calls the planner yet"))]
mod plan;
#[cfg(test)]
mod plan_tests;
