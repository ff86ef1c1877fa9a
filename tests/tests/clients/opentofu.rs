//! The recipe for OpenTofu in `docs/recipes.md`, run from the page's own text.

use e2e::program::script_passes;
use e2e::server::Server;

#[test]
fn the_state_backend_keeps_a_second_run_out() {
    script_passes(&Server::start(), "opentofu.py", &["backend"]);
}

/// It needs `ESKER_AWS_PROVIDER` and minutes, so only `cargo xtask verify --long` runs it.
#[test]
fn the_provider_creates_reads_and_destroys_resources() {
    script_passes(&Server::start(), "opentofu.py", &["provider"]);
}
