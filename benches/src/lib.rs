//! What the benchmarks share: a bucket on an engine, bodies and requests that are signed, the floors, and the macro runs
//! that compare the whole server with them.

pub mod bucket;
pub mod client;
pub mod engine_rows;
pub mod floor;
pub mod process;
pub mod ratio;
pub mod row;
pub mod runs;
pub mod sample;
pub mod signed;
pub mod stack;

/// Whether times are wanted. If not (`cargo test`, `cargo bench -- --test`), each benchmark runs once to show that
/// it works, and needs no large state.
pub fn is_measured() -> bool {
    let has = |name: &str| std::env::args().any(|arg| arg == name);
    has("--bench") && !has("--test")
}
