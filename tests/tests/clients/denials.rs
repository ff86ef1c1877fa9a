//! Esker's own features open no way around a Deny, and commands say what stays open.

use e2e::program::script_passes;
use e2e::server::{Options, Server};

// access 70, 71, 72
#[test]
fn every_route_to_an_object_obeys_each_deny_as_the_manual_says() {
    let server = Server::start_with(Options::default().args(&["--website-domain", "web.test"]));
    script_passes(&server, "access_routes.py", &[&server.console().to_string()]);
}

// access 70; snapshots 6
#[test]
fn commands_name_what_stays_open_and_what_a_removed_user_leaves() {
    script_passes(&Server::start(), "access_commands.py", &[]);
}
