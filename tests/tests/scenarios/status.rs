//! What the operator of a node on its own is told, who has no other secret than the root keys.

use e2e::bucket::{Bucket, State};
use e2e::program::{Finished, run};
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, esker, scratch_dir};
use e2e::wait::eventually;
use std::time::Duration;

/// Runs `esker admin ARGS` with the variables of the AWS clients.
pub(crate) fn admin(server: &Server, args: &[&str]) -> Finished {
    admin_with(server, args, SECRET_KEY)
}

fn admin_with(server: &Server, args: &[&str], secret_key: &str) -> Finished {
    let mut command = esker();
    command.arg("admin").args(args).env("AWS_ENDPOINT_URL", server.endpoint());
    run(command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", secret_key))
}

#[tokio::test]
async fn a_node_on_its_own_tells_its_state_to_who_has_its_root_keys() {
    let server = Server::start();
    let kept = Bucket::create(&server, State::Enabled).await;
    let [off, suspended] =
        [Bucket::create(&server, State::Unversioned).await, Bucket::create(&server, State::Suspended).await];
    let told = admin(&server, &["status"]).success();
    assert!(told.contains("health    ok"), "{told}");
    let note = told.lines().find(|line| line.starts_with("note")).expect("buckets without versioning");
    assert!(
        note.contains(&off.name) && note.contains(&suspended.name) && !note.contains(&kept.name),
        "{note}"
    );
    assert!(admin(&server, &["upgrade", "status"]).success().contains("the upgrade is finished"));
    admin(&server, &["upgrade", "check"]).success();

    let denied = admin_with(&server, &["status"], "wrong");
    assert!(denied.code == Some(4), "{denied:?}");
    // All commands go there, and are carried out as far as a node on its own can.
    admin(&server, &["cluster", "set", "--replicas", "2"]).success();
    let changed = eventually("the change is shown", Duration::from_secs(20), || {
        let told = admin(&server, &["status"]).success();
        if told.contains("2 replicas") { Ok(()) } else { Err(told) }
    });
    changed.expect("two replicas");
    for (command, because) in [
        (&["node", "add", "127.0.0.1:1"][..], "--cluster-address"),
        (&["root-key", "reset"][..], "--data-dir"),
        (&["root-key", "retire", ACCESS_KEY][..], "no other pair would last; this node is on its own"),
        (&["identity-key", "replace"][..], "nothing is lost"),
    ] {
        let refused = admin(&server, command);
        assert!(refused.code == Some(1) && refused.stderr.contains(because), "{refused:?}");
    }
}

#[test]
fn a_node_with_two_disks_warns_that_it_keeps_one_copy_and_stays_healthy() {
    let second = scratch_dir();
    let second = second.path().to_str().expect("UTF-8");
    let server = Server::start_with(Options::default().args(&["--data-dir", second]));
    let text = eventually("the copies are known", Duration::from_secs(20), || {
        let text = admin(&server, &["status"]).success();
        if text.starts_with("copies    unknown") { Err(text) } else { Ok(text) }
    });
    let text = text.expect("the node has pinged itself");
    for line in [
        "copies    1 of the data and 1 of the metadata reachable",
        "may fail  0 disks or 0 machines without stopping service or losing data",
        "has 2 data directories but keeps only one copy",
        "health    ok",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
}

#[test]
fn a_node_that_was_given_root_keys_keeps_them_until_it_gets_others() {
    let mut server = Server::start();
    let data = server.data();
    let asked = |server: &Server, [access_key, secret_key]: [&str; 2]| {
        let mut ask = esker();
        ask.args(["admin", "root-key"]).env("AWS_ENDPOINT_URL", server.endpoint());
        run(ask.env("AWS_ACCESS_KEY_ID", access_key).env("AWS_SECRET_ACCESS_KEY", secret_key)).code
    };
    let given = [ACCESS_KEY, SECRET_KEY];
    assert_eq!(asked(&server, given), Some(0));
    let reset = |data_dir: &std::path::Path| {
        run(esker().args(["admin", "root-key", "reset", "--data-dir"]).arg(data_dir))
    };
    assert_eq!(reset(data.path()).code, Some(1), "the node runs");

    assert!(server.sigterm_and_wait().success());
    let mut server = Server::start_on(&data, Options::default().generated_root()).expect("it starts");
    assert!(server.logs().contains(ACCESS_KEY), "{}", server.logs());
    assert_eq!(asked(&server, given), Some(0));

    assert!(server.sigterm_and_wait().success());
    let told = reset(data.path()).success();
    let made = ["AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="].map(|name| {
        let value = told.lines().find_map(|line| line.split_once(name)).map(|(_, value)| value);
        value.unwrap_or_else(|| panic!("{name} in {told}"))
    });
    let server = Server::start_on(&data, Options::default().generated_root()).expect("it starts");
    assert_eq!((asked(&server, made), asked(&server, given)), (Some(0), Some(4)));
}

#[test]
fn an_operator_who_names_the_wrong_port_or_nothing_is_told_what_to_name() {
    let server = Server::start();
    for port in [server.s3(), server.console()] {
        let mut command = esker();
        command.args(["admin", "status", "--endpoint", &port.to_string()]);
        let told = run(command.env("ESKER_CLUSTER_SECRET", "0123456789abcdef"));
        assert!(told.code == Some(3) && told.stderr.contains("--cluster-address"), "{told:?}");
    }
    let mut command = esker();
    command.args(["admin", "status"]).env_remove("AWS_ACCESS_KEY_ID").env("HOME", "/nowhere");
    let told = run(&mut command);
    assert!(told.code == Some(2) && told.stderr.contains("AWS_ACCESS_KEY_ID"), "{told:?}");
}
