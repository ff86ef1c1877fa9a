//! MinIO's client, which people keep using after their move. The cases are functions in `tests/python/mc.py`.

use e2e::program::script_passes;
use e2e::server::Server;

#[test]
fn everyday_commands_work() {
    script_passes(&Server::shared(), "mc.py", &["files", "versions", "tags_and_rules", "locks", "links"]);
}

// changes 14
#[test]
fn watch_filters_by_prefix_suffix_and_event() {
    script_passes(&Server::shared(), "mc.py", &["watch"]);
}

// changes 7, 11
#[test]
fn event_adds_lists_and_removes_rules() {
    script_passes(&Server::shared(), "mc.py", &["events"]);
}

// s3-rules 39–42
#[test]
fn extensions_work_or_name_their_equivalent() {
    script_passes(&Server::shared(), "mc.py", &["extensions"]);
}
