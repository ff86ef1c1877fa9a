//! Removing accounts and users with the operators' commands.

use crate::command_line::{Terminal, code, run_with};
use e2e::http::send;
use e2e::request::Request;
use e2e::server::scratch_dir;
use serde_json::{Value, json};
use std::time::SystemTime;

// access 66
#[test]
fn an_emptied_account_is_removed_and_a_namesake_inherits_nothing() {
    let terminal = Terminal::start();
    let first = terminal.document("account add shop", 0);
    let (id, admin) = (first["id"].as_str().expect("a string"), &first["key"]);
    let policy = json!({ "Statement": {
        "Effect": "Allow", "Principal": { "AWS": id }, "Action": "s3:*", "Resource": "arn:aws:s3:::photos",
    } });
    send(&terminal.server, Request::new("PUT", "/photos?policy").body(policy.to_string())).expect_status(204);
    for line in ["usage photos", "bucket add goods"] {
        run_with(&terminal, admin, line).success();
    }
    terminal.run("account quota shop 1GB").success();
    let refusal = terminal.run("account remove shop").failure();
    assert!(
        refusal.contains("Users: admin. Buckets: goods.") && refusal.contains("recover shop"),
        "{refusal}"
    );

    let root = terminal.get("account recover shop", "/key");
    run_with(&terminal, &root, "user remove admin").success();
    let refusal = terminal.run("account remove shop").failure();
    assert!(refusal.contains("Buckets: goods. (DeleteConflict)"), "{refusal}");
    run_with(&terminal, &root, "bucket remove goods").success();
    assert_eq!(
        terminal.document("account remove shop", 0),
        json!({ "account": "shop", "id": id, "removed": true })
    );
    assert!(!terminal.run("account list").success().contains("shop"));

    let second = terminal.document("account add shop", 0);
    assert_ne!(second["id"], id);
    assert_eq!(terminal.get("account quota shop", "/quota"), Value::Null);
    assert!(run_with(&terminal, &second["key"], "usage photos").failure().contains("AccessDenied"));
    assert!(run_with(&terminal, &root, "bucket list").failure().contains("InvalidAccessKeyId"));
}

#[test]
fn a_user_is_removed_whole_or_not_at_all() {
    let terminal = Terminal::start();
    let anna = terminal.get("user add anna --policy admin", "/key");
    let secret = terminal.text("mfa add phone", "/secret");
    let period = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs() / 30;
    terminal
        .run(&format!("mfa enable phone {} {} --user anna", code(&secret, period), code(&secret, period + 1)))
        .success();
    for line in ["user remove anna", "user disable ANNA"] {
        assert!(run_with(&terminal, &anna, line).failure().contains("nothing was changed"), "{line}");
    }

    let dir = scratch_dir();
    let file = dir.path().join("policy.json");
    let actions = ["iam:List*", "iam:Delete*", "iam:DetachUserPolcy"];
    let policy = json!({ "Statement": { "Effect": "Allow", "Action": actions, "Resource": "*" } });
    std::fs::write(&file, policy.to_string()).expect("the directory is ours");
    let added = terminal.run(&format!("policy add remover {}", file.display()));
    assert!(added.stderr.ends_with("the nearest is iam:DetachUserPolicy\n"), "{added:?}");
    let ben = terminal.get("user add ben --policy remover", "/key");
    assert!(run_with(&terminal, &ben, "user remove anna").failure().contains("iam:DetachUserPolicy"));
    run_with(&terminal, &anna, "user list").success();
    // He may not read who is disabled.
    assert!(run_with(&terminal, &ben, "user list --json").success().contains(r#""disabled":null"#));

    terminal.check(&[
        ("user remove anna", "/removed", json!(true)),
        ("mfa list", "/devices/0/enabled", json!(false)),
    ]);
}
