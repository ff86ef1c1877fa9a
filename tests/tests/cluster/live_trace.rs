//! `esker trace` across gateways: who may follow it, what it shows, and what it says of a gateway that is gone.

use e2e::cluster::{Cluster, Node, PATIENCE};
use e2e::http::{send, send_unsigned};
use e2e::program::{Running, esker_aws, esker_aws_command, run};
use e2e::request::Request;
use e2e::server::{SECRET_KEY, scratch_dir};
use e2e::sigv4::Signer;
use serde_json::{Value, json};

fn root(node: &Node, line: &str) -> String {
    esker_aws(node, &line.split(' ').collect::<Vec<_>>()).success()
}

#[test]
fn a_trace_shows_every_gateway_and_no_secret_until_its_permission_ends() {
    let mut cluster = Cluster::of(3);
    let (here, there) = (cluster.node(0), cluster.node(1));
    root(here, "bucket add photos");
    let added: Value = serde_json::from_str(&root(here, "user add anna --policy read-only --json")).unwrap();
    let [key, secret] = ["accessKey", "secretKey"].map(|name| added["key"][name].as_str().unwrap());
    let trace = |args: &[&str]| {
        let mut command = esker_aws_command(here, &[&["trace"], args].concat());
        command.env("AWS_ACCESS_KEY_ID", key).env("AWS_SECRET_ACCESS_KEY", secret);
        command
    };
    assert!(run(&mut trace(&[])).failure().contains("esker:TraceRequests"));
    let dir = scratch_dir();
    let file = dir.path().join("tracer.json");
    let statement = json!({"Effect": "Allow", "Action": "esker:TraceRequests", "Resource": "*"});
    std::fs::write(&file, json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()).unwrap();
    root(here, &format!("policy add tracer {}", file.display()));
    root(here, "policy attach anna tracer");
    let all = Running::start(&mut trace(&["--json"]));
    let refusals = Running::start(&mut trace(&["photos", "--status", "403"]));
    for running in [&all, &refusals] {
        running.await_note("tracing 3 gateways");
    }

    send(cluster.node(2), Request::new("PUT", "/photos/a%1B%5B2J").body("meow")).expect_status(200);
    let link = Signer::root(there).presign(Request::new("GET", "/photos/missing"), "60");
    send_unsigned(there, &link).expect_status(404);
    let anna = Signer { access_key: key.to_owned(), secret_key: secret.to_owned(), ..Signer::root(there) };
    send_unsigned(there, &anna.sign(Request::new("DELETE", "/photos/a%0Aforged"))).expect_status(403);

    let put: Value = serde_json::from_str(&all.await_output("PutObject")).unwrap();
    assert_eq!((&put["key"], &put["receivedBytes"]), (&json!("a\u{1b}[2J"), &json!(4)));
    assert_eq!(put["gateway"], cluster.node(2).cluster_address());
    all.await_output("NoSuchKey");
    let reason = refusals.await_output("AccessDenied");
    assert!(reason.contains("s3:DeleteObject"), "{reason}");
    let shown = refusals.stdout.lines();
    assert!(shown.len() == 2 && shown[0].contains("by anna"), "{shown:?}");
    let printed = all.stdout.lines().concat();
    let signature = link.target().rsplit('=').next().unwrap().to_owned();
    for hidden in [SECRET_KEY, secret, &signature, "meow", "\u{1b}", r#""operation":"Trace""#] {
        assert!(!printed.contains(hidden), "{hidden:?} in {printed}");
    }

    let gone = cluster.node(2).cluster_address();
    cluster.node_mut(2).kill9();
    all.await_note(&format!("the requests at {gone} are missing"));
    cluster.node_mut(2).start();
    all.await_note(&format!("tracing {gone} from now on"));
    cluster.await_healthy();
    root(cluster.node(1), "policy detach anna tracer");
    all.await_note("esker:TraceRequests");
    assert!(all.stdout.await_end(PATIENCE));
}
