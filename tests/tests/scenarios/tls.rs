//! A server with a certificate, as clients, probes and operators meet it.

use e2e::http::{send_unsigned, try_exchange};
use e2e::program::{Finished, run};
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, Options, REGION, SECRET_KEY, Server, esker, scratch_dir};
use e2e::wait::eventually;
use std::path::{Path, PathBuf};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);

fn data(name: &str) -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../crates/tls/testdata")).join(name)
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

fn health(server: &Server, args: &[&str]) -> Finished {
    let console = format!("https://{}", server.console());
    run(esker().args(["health", "--address", &console]).args(args))
}

#[test]
fn tls_serves_s3_and_health_and_follows_its_files() {
    let directory = scratch_dir();
    let (chain, key) = (directory.path().join("chain.pem"), directory.path().join("key.pem"));
    let put = |name: &str| {
        std::fs::copy(data(&format!("{name}.key")), &key).expect("it is ours");
        std::fs::copy(data(&format!("{name}.pem")), &chain).expect("it is ours");
    };
    put("server");
    let server =
        Server::start_with(Options::default().args(&["--tls-cert", text(&chain), "--tls-key", text(&key)]));
    assert!(server.logs().contains(&format!("S3 listening on https://{}", server.s3())), "{}", server.logs());

    let plain = send_unsigned(&server, &Request::new("GET", "/"));
    assert_eq!(plain.failure(), (400, "InvalidRequest".to_owned()));
    let probe = b"GET /health/ready HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    try_exchange(server.console(), probe, PATIENCE).expect("an answer").expect_status(200);
    let scrape = b"GET /metrics HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    let metrics = try_exchange(server.console(), scrape, PATIENCE).expect("an answer").text();
    assert!(
        metrics.contains("certificate_expiry_timestamp_seconds{port=\"s3\"} 4733510400\n"),
        "2120: {metrics}"
    );
    let authority = data("authority.pem");
    health(&server, &["--ca-file", text(&authority)]).success();
    let stranger = health(&server, &[]);
    assert!(stranger.code == Some(2) && stranger.stderr.contains("its CA in --ca-file"), "{stranger:?}");

    let endpoint = format!("https://{}", server.s3());
    let mut status = esker();
    status.args(["admin", "status"]).env("AWS_ENDPOINT_URL", &endpoint).env("AWS_CA_BUNDLE", &authority);
    status.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
    run(status.env("AWS_DEFAULT_REGION", REGION)).success();
    let told = run(status.env("AWS_CA_BUNDLE", data("self-signed.pem"))).failure();
    assert!(told.contains("its CA in AWS_CA_BUNDLE"), "{told}");

    let mut load = esker();
    load.args(["bench", "mixed", "--verify", "--duration", "500ms", "--warm-up", "0s", "--region", REGION]);
    load.args(["--endpoint", &endpoint, "--ca-file", text(&authority)]);
    load.args([
        "--objects",
        "20",
        "--concurrency",
        "4",
        "--access-key",
        ACCESS_KEY,
        "--secret-key",
        SECRET_KEY,
    ]);
    run(&mut load).success();

    put("self-signed");
    let renewed = || match health(&server, &["--ca-file", text(&data("self-signed.pem"))]) {
        Finished { code: Some(0), .. } => Ok(()),
        told => Err(format!("{told:?}")),
    };
    eventually("the new certificate is shown", PATIENCE, renewed).unwrap_or_else(|why| panic!("{why}"));
    assert!(health(&server, &["--ca-file", text(&authority)]).failure().contains("its CA in --ca-file"));
}

#[test]
fn tls_with_files_that_are_of_no_use_is_told_before_anything_is_written() {
    let directory = scratch_dir();
    let data_dir = directory.path().join("data");
    for (key, why) in
        [("self-signed.key", "is not that of the certificate"), ("none.key", "there is no file")]
    {
        let mut server = esker();
        server.args([
            "server",
            "--data-dir",
            text(&data_dir),
            "--address",
            "127.0.0.1:0",
            "--console-address",
            "127.0.0.1:0",
        ]);
        server.args(["--tls-cert", text(&data("server.pem")), "--tls-key", text(&data(key))]);
        let told = run(&mut server).failure();
        assert!(told.contains(why) && told.contains(key), "{told}");
        assert!(!data_dir.exists());
    }
}
