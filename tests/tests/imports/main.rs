//! `esker import` from real stores (import 32, 33). Each script starts its own source, and asserts for itself.
//!
//! They need the Python environment, and `minio`, `mc` and `weed` on the `PATH`; see `docs/developing.md`.

mod kills;

use e2e::program::script_passes;
use e2e::server::Server;

#[test]
fn minios_peculiarities_are_handled_or_reported() {
    script_passes(&Server::start(), "import_exceptions.py", &[]);
}

#[test]
fn minios_users_keep_their_keys_and_never_gain_access() {
    script_passes(&Server::start(), "import_users.py", &[]);
}

#[test]
fn the_commands_of_the_guide_move_a_store() {
    script_passes(&Server::start(), "import_guide.py", &[]);
}

#[test]
fn seaweedfs_is_imported_with_its_history() {
    script_passes(&Server::start(), "import_seaweedfs.py", &[]);
}
