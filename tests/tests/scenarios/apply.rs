//! The JSON of `esker export` and `esker apply`. Their behaviour is tested in `tests/tests/clients/apply.rs`.

use super::command_line::Terminal;
use e2e::server::scratch_dir;
use serde_json::json;

pub(crate) fn commands(terminal: &Terminal) {
    let home = scratch_dir();
    let file = home.path().join("store.toml");
    std::fs::write(&file, terminal.text("export", "/toml") + "[queues.declared]\nwait = '1s'")
        .expect("the directory is ours");
    let plan = terminal.document(&format!("apply {} --check", file.display()), 1);
    let change = json!({
        "action": "add", "path": ["queues", "declared"], "before": null, "after": "{ wait = \"1s\" }", "marks": [],
    });
    assert_eq!((&plan["changes"], &plan["applied"]), (&json!([change]), &json!(0)));
}
