//! `esker erase`: what leaves the nodes' files, and what must stay. Every job waits a minute or two for its garbage.

use super::command_line::{Terminal, code};
use e2e::bucket::{Bucket, State, unique_name};
use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::digest::md5_base64;
use e2e::http::{Response, connect, send, send_unsigned};
use e2e::markers::Marker;
use e2e::program::{Finished, add_store, esker_aws, run};
use e2e::report::note;
use e2e::request::{Request, path_of};
use e2e::server::{self, Server, scratch_dir};
use e2e::serves::Serves;
use e2e::sigv4::{Signer, UNSIGNED};
use e2e::small_disk::SmallDisk;
use e2e::undo::send_all;
use e2e::wait::eventually;
use serde_json::{Value, json};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

/// In the index, in segments, and large enough to be coded.
const LENGTHS: [usize; 3] = [3000, 100_000, 3 << 20];
const PART_BYTES: usize = 5 << 20;

fn esker(server: &impl Serves, line: &str) -> Finished {
    esker_aws(server, &line.split(' ').collect::<Vec<_>>())
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Resumes the job that a message names, and waits for it.
pub(crate) fn resume(server: &impl Serves, told: &str) -> Finished {
    let id = told.split_whitespace().find(|word| word.starts_with("erase:")).expect("it names its job");
    let id = id.trim_end_matches(|c: char| !c.is_ascii_hexdigit());
    esker(server, &format!("job resume {id}")).success();
    esker(server, &format!("job watch {id}"))
}

/// Returns the version's id.
fn put(server: &impl Serves, bucket: &str, key: &str, body: Vec<u8>) -> String {
    let reply = send(server, Request::new("PUT", &path_of(bucket, key)).body(body)).expect_status(200);
    reply.header("x-amz-version-id").unwrap_or("null").to_owned()
}

fn upload(server: &impl Serves, path: &str, parts: &[Vec<u8>], completes: bool) {
    let begun = send(server, Request::new("POST", &format!("{path}?uploads"))).expect_status(200);
    let (id, mut list) = (begun.element("UploadId").expect("an id"), String::new());
    for (number, part) in (1..).zip(parts) {
        let request = Request::new("PUT", &format!("{path}?partNumber={number}")).query("uploadId", &id);
        let reply = send(server, request.body(part.clone())).expect_status(200);
        let etag = reply.header("etag").expect("an ETag");
        list += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
    }
    if completes {
        let list = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
        send(server, Request::new("POST", path).query("uploadId", &id).body(list)).expect_status(200);
    }
}

/// A bucket whose key `secret` has data of every kind, each with a marker of its own, between versions of its neighbours.
struct Scene {
    bucket: String,
    erased: Vec<Marker>,
    neighbour: Marker,
    /// Key, id and length.
    versions: Vec<(&'static str, String, usize)>,
}

impl Scene {
    async fn new(server: &impl Serves) -> Scene {
        let bucket = Bucket::create(server, State::Enabled).await.name;
        let (erased, neighbour) = (Vec::from_iter((0..6).map(Marker::new)), Marker::new(100));
        let mut versions = Vec::new();
        for ((length, marker), key) in LENGTHS.into_iter().zip(&erased).zip(["secre", "secret/a", "secrets"])
        {
            put(server, &bucket, "secret", marker.body(length));
            for key in [key, "often"] {
                versions.push((key, put(server, &bucket, key, neighbour.body(length)), length));
            }
        }
        let path = path_of(&bucket, "secret");
        upload(server, &path, &[erased[3].body(PART_BYTES), erased[3].body(1000)], true);
        upload(server, &path, &[erased[4].body(PART_BYTES)], false);
        // Only the snapshot keeps this one.
        let kept = put(server, &bucket, "secret", erased[5].body(LENGTHS[0]));
        esker(server, &format!("snapshot take {bucket} before")).success();
        send(server, Request::new("DELETE", &path).query("versionId", &kept)).expect_status(204);
        send(server, Request::new("DELETE", &path)).expect_status(204);
        Scene { bucket, erased, neighbour, versions }
    }

    fn erase(&self, server: &impl Serves) -> Finished {
        esker(server, &format!("erase {}/secret --yes", self.bucket))
    }

    #[track_caller]
    fn assert_is_in(&self, dirs: &[impl AsRef<Path>]) {
        let missing = self.erased.iter().position(|marker| marker.holders(dirs).is_empty());
        assert_eq!(missing, None, "the search does not find this marker");
    }

    #[track_caller]
    fn assert_is_gone_from(&self, dirs: &[impl AsRef<Path>]) {
        for (number, marker) in self.erased.iter().enumerate() {
            assert_eq!(marker.holders(dirs), [] as [PathBuf; 0], "marker {number}");
        }
        assert!(!self.neighbour.holders(dirs).is_empty());
    }

    #[track_caller]
    fn assert_only_the_others_are_served(&self, server: &impl Serves) {
        let get = |bucket: &str, key: &str| Request::new("GET", &path_of(bucket, key));
        let snapshot = format!("{}--at-before", self.bucket);
        for (key, id, length) in &self.versions {
            let (version, body) =
                (get(&self.bucket, key).query("versionId", id), self.neighbour.body(*length));
            assert!(send(server, version).expect_status(200).body == body, "{key} {id}");
            assert!(
                *key == "often" || send(server, get(&snapshot, key)).expect_status(200).body == body,
                "{key}"
            );
        }
        send(server, get(&snapshot, "secret")).expect_error(403, "InvalidObjectState");
        for (list, count) in [("versions", self.versions.len()), ("uploads", 0)] {
            let listed = send(server, Request::new("GET", &format!("/{}?{list}", self.bucket)));
            assert_eq!(listed.expect_status(200).elements("Key").len(), count, "{list}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn on_one_node_the_bytes_leave_every_file() {
    let mut server = Server::start();
    let scene = Scene::new(&server).await;
    let line = format!("erase {}/secret", scene.bucket);
    let plan = esker(&server, &format!("{line} --dry-run")).success();
    for holder in ["the bucket (4 versions", "unfinished uploads (1)", "kept (1 version", "snapshot: before"]
    {
        assert!(plan.contains(holder) && !plan.contains("will stay"), "{holder}: {plan}");
    }
    assert!(esker(&server, &line).failure().contains("--yes"), "nobody is there to be asked");
    assert!(esker(&server, &format!("{line}x --yes")).failure().contains("check the spelling"));
    let other = Bucket::create(&server, State::Unversioned).await.name;
    put(&server, &other, "folder/key", Vec::new());
    assert!(
        esker(&server, &format!("erase {other}/folder --deleted --yes")).failure().contains("is a folder")
    );
    scene.assert_is_in(&[server.data_dir()]);

    assert!(scene.erase(&server).success().contains("is erased"));
    scene.assert_is_gone_from(&[server.data_dir()]);
    scene.assert_only_the_others_are_served(&server);
    server.kill9();
    server.restart();
    scene.assert_is_gone_from(&[server.data_dir()]);
    scene.assert_only_the_others_are_served(&server);
}

#[tokio::test(flavor = "multi_thread")]
async fn on_disks_with_erasure_coding_the_bytes_leave_every_shard() {
    let cluster = Cluster::machine(4);
    let (node, disks) = (cluster.node(0), Vec::from_iter((1..=4).map(|disk| cluster.node(0).disk(disk))));
    let scene = Scene::new(node).await;
    cluster.set_erasure(0, "2+1");
    cluster.run_erasure(0);
    let coded = cluster.coded_bytes(0);
    scene.assert_is_in(&disks);

    scene.erase(node).success();
    scene.assert_is_gone_from(&disks);
    assert!(cluster.coded_bytes(0) + (LENGTHS[2] + PART_BYTES) as u64 <= coded, "its data was not coded");
    scene.assert_only_the_others_are_served(node);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_fails_while_a_node_is_down_and_finishes_once_that_is_back() {
    let mut cluster = Cluster::start(Options::nodes(3));
    let dirs = Vec::from_iter(cluster.nodes().iter().map(|node| node.data_dir().to_owned()));
    let scene = Scene::new(cluster.node(0)).await;
    let has_all = || scene.erased.iter().all(|marker| !marker.holders(&dirs[2..]).is_empty());
    eventually("the node has all", Duration::from_secs(60), || has_all().then_some(()).ok_or(String::new()))
        .expect("replicas reach it");
    cluster.node_mut(2).kill9();
    cluster.await_served_by(0, &Bucket::create(cluster.node(0), State::Enabled).await.name).await;

    let told = scene.erase(cluster.node(0)).failure();
    assert!(told.contains(&cluster.node(2).cluster_address()) && told.contains("esker job resume"), "{told}");
    scene.assert_is_in(&dirs[2..]);

    cluster.node_mut(2).start();
    cluster.await_ready();
    assert!(esker(cluster.node(0), "admin status").stdout.contains("erasing is paused"));
    resume(cluster.node(1), &told).success();
    scene.assert_is_gone_from(&dirs);
    cluster.nodes().iter().for_each(|node| scene.assert_only_the_others_are_served(node));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_and_groups_that_have_moved_do_not_hold_it_up() {
    let mut cluster = Cluster::start(Options::nodes(3).args(&["--voters", "3"]));
    cluster.set_groups(4);
    let (bucket, marker) = (unique_name(), Marker::new(1));
    cluster.admin_signed(0, &["groups", "assign", &bucket, "--to", "1"]).success();
    send(cluster.node(0), Request::new("PUT", &format!("/{bucket}"))).expect_status(200);
    put(cluster.node(0), &bucket, "key", marker.body(LENGTHS[0]));
    let [_, last] = [cluster.add(), cluster.add()];
    cluster.await_ready();
    let address = cluster.node(last).cluster_address();
    // A node can be ready before the others list it.
    for verb in ["drain", "remove"] {
        let done = eventually(verb, 2 * PATIENCE, || {
            let told = cluster.admin(0, &["node", verb, &address]);
            if told.code == Some(0) { Ok(()) } else { Err(told.stderr) }
        });
        done.unwrap_or_else(|why| panic!("{why}"));
    }
    cluster.node_mut(last).kill9();
    let staying = &cluster.nodes()[..last];
    let has_left = || staying.iter().any(|node| node.logs().contains("a group that it has left"));
    eventually("a node leaves a group", 2 * PATIENCE, || has_left().then_some(()).ok_or(String::new()))
        .expect("they spread");
    let dirs = Vec::from_iter(staying.iter().map(Node::data_dir));
    assert!(!marker.holders(&dirs).is_empty());

    esker(cluster.node(0), &format!("erase {bucket}/key --yes")).success();
    assert_eq!(marker.holders(&dirs), [] as [PathBuf; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_that_is_taken_while_the_job_waits_is_named() {
    let (server, dir) = (Server::start(), scratch_dir());
    let bucket = Bucket::create(&server, State::Enabled).await.name;
    put(&server, &bucket, "key", Marker::new(1).body(LENGTHS[1]));
    let id = esker(&server, &format!("erase {bucket}/key --yes --detach")).success();
    esker_aws(&server, &["backup", dir.path().join("saved").to_str().expect("a plain path")]).success();
    let told = esker(&server, &format!("job watch {}", id.trim()));
    assert!(told.code == Some(1) && told.stdout.contains("a backup that ran meanwhile"), "{told:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the job pauses again and again"]
async fn earlier_files_pause_it_until_they_are_deleted() {
    let server = Server::start();
    let scene = Scene::new(&server).await;
    let folders =
        ["before-recovery-20270104T000000Z", "kv.discarded"].map(|name| server.data_dir().join(name));
    for folder in &folders {
        std::fs::create_dir(folder).expect("it is ours");
        std::fs::write(folder.join("rows"), scene.erased[0].body(100)).expect("it is ours");
    }
    let mut ended = scene.erase(&server);
    for folder in &folders {
        let told = ended.failure();
        assert!(told.contains(folder.to_str().expect("a plain path")), "{told}");
        std::fs::remove_dir_all(folder).expect("the node has left it alone");
        ended = resume(&server, &told);
    }
    ended.success();
    scene.assert_is_gone_from(&[server.data_dir()]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for the job to give up"]
async fn a_mirror_that_is_detached_during_a_pause_is_named() {
    let (server, mirror) = (Server::start(), Server::start());
    let bucket = Bucket::create(&server, State::Enabled).await.name;
    put(&server, &bucket, "key", Marker::new(1).body(LENGTHS[0]));
    add_store(&mirror, "main", &server.endpoint());
    esker(&mirror, &format!("mirror add main/{bucket}")).success();
    let obstacle = server.data_dir().join("recovering");
    std::fs::create_dir(&obstacle).expect("it is ours");
    let told = esker(&server, &format!("erase {bucket}/key --yes")).failure();

    let readers = esker(&server, &format!("reader list {bucket}")).success();
    let reader = readers.split_whitespace().find(|word| word.starts_with("mirror")).expect("it is listed");
    esker(&server, &format!("reader remove {bucket} {reader} --yes")).success();
    std::fs::remove_dir(obstacle).expect("it is empty");
    let ended = resume(&server, &told);
    assert!(ended.code == Some(1) && ended.stdout.contains("detached meanwhile"), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for the job to give up"]
async fn a_backup_of_a_holder_that_goes_during_a_pause_is_named() {
    let (server, dir) = (Server::start(), scratch_dir());
    let (bucket, marker) = (Bucket::create(&server, State::Enabled).await.name, Marker::new(1));
    let version = put(&server, &bucket, "key", marker.body(LENGTHS[0]));
    let obstacle = server.data_dir().join("recovering");
    std::fs::create_dir(&obstacle).expect("it is ours");
    let allow = json!({"Effect": "Allow", "Action": "*", "Resource": "*"});
    let deny =
        json!({"Effect": "Deny", "Action": "s3:DeleteObjectVersion", "Resource": "arn:aws:s3:::*/key"});
    let told = user(&server, "anna", &json!([allow, deny]))(&format!("erase {bucket}/key --yes")).failure();

    esker_aws(&server, &["backup", dir.path().join("saved").to_str().expect("a plain path")]).success();
    send(&server, Request::new("DELETE", &path_of(&bucket, "key")).query("versionId", &version))
        .expect_status(204);
    std::fs::remove_dir(obstacle).expect("it is empty");
    let ended = resume(&server, &told);
    assert!(ended.code == Some(1) && ended.stdout.contains("a backup that ran meanwhile"), "{ended:?}");
    assert_eq!(marker.holders(&[server.data_dir()]), [] as [PathBuf; 0]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for the job to give up"]
async fn sled_never_reports_an_erasure() {
    let server = Server::start_with(server::Options::default().args(&["--engine", "sled"]));
    let scene = Scene::new(&server).await;
    let told = scene.erase(&server).failure();
    assert!(told.contains("use fjall"), "{told}");
    scene.assert_only_the_others_are_served(&server);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it waits for the job to give up"]
async fn a_full_disk_pauses_it_until_there_is_room() {
    let dir = scratch_dir();
    let disk = SmallDisk::at(dir.path());
    let options = server::Options::default().args(&["--disk-reserve", "32MiB"]);
    let server = Server::start_in(&dir.path().join("data"), options).unwrap_or_else(|why| panic!("{why}"));
    let scene = Scene::new(&server).await;
    disk.fill(24 << 20);
    let told = scene.erase(&server).failure();
    assert!(told.contains("free some space"), "{told}");
    disk.empty();
    resume(&server, &told).success();
    scene.assert_is_gone_from(&[server.data_dir()]);
    scene.assert_only_the_others_are_served(&server);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: such a store's time runs at half speed"]
async fn a_store_whose_time_is_hours_ahead_erases() {
    let (data, options) = (Arc::new(scratch_dir()), server::Options::default);
    let start = |options| Server::start_on(&data, options).unwrap_or_else(|why| panic!("{why}"));
    start(options().env("ESKER_TEST_CLOCK_OFFSET_SECONDS", "14400")).sigterm_and_wait();
    let server = start(options());
    let scene = Scene::new(&server).await;
    scene.erase(&server).success();
    assert!(server.logs().contains("ahead of the clock"));
    scene.assert_is_gone_from(&[server.data_dir()]);
}

/// The job can't tell it from an earlier upload with a false date.
#[test]
#[ignore = "only with --long: it waits for the job to give up"]
fn an_upload_that_begins_during_the_first_pass_is_waited_for_and_its_garbage_is_erased() {
    let (server, marker, version) = (Server::start(), Marker::new(1), Marker::new(2));
    let dirs = [server.data_dir()];
    send(&server, Request::new("PUT", "/bucket")).expect_status(200);
    put(&server, "bucket", "secret", version.body(LENGTHS[1]));
    let id = esker(&server, "erase bucket/secret --yes --detach").success();
    let is_removed = || send(&server, Request::new("HEAD", "/bucket/secret")).status == 404;
    eventually("the key is removed", PATIENCE, || is_removed().then_some(()).ok_or(String::new()))
        .unwrap_or_else(|why| panic!("{why}"));
    // sleep: nothing shows that the first pass has taken its date, and it then waits a minute for the garbage
    std::thread::sleep(Duration::from_secs(10));

    let request = Request::new("PUT", "/bucket/secret").header("content-length", &(1_u64 << 32).to_string());
    let mut stream = connect(server.s3());
    let head = Signer::root(&server).sign(request.header("x-amz-content-sha256", UNSIGNED)).head();
    stream.write_all(&head).expect("it reads");
    // The gateway holds up to a block back. An unfinished blob would keep its segment open, and pause the first pass instead.
    stream.write_all(&marker.body((8 << 20) + (256 << 10))).expect("it reads");
    let stored = eventually("a blob is stored", PATIENCE, || {
        if marker.holders(&dirs).is_empty() { Err("not yet".to_owned()) } else { Ok(()) }
    });
    stored.unwrap_or_else(|why| panic!("{why}"));
    let halted = eventually("the job halts", 4 * PATIENCE, || {
        stream.write_all(b"x").expect("it reads");
        let job = parsed(&esker(&server, &format!("job show {} --json", id.trim())).success());
        if job["state"] == "running" { Err(job.to_string()) } else { Ok(job.to_string()) }
    });
    let job = halted.unwrap_or_else(|why| panic!("{why}"));
    assert!(job.contains("uncommitted data of an upload"), "{job}");

    drop(stream);
    resume(&server, &id).success();
    assert_eq!([marker, version].map(|it| it.holders(&dirs)).concat(), [] as [PathBuf; 0]);
}

#[test]
#[ignore = "only with --long: it waits for garbage twice"]
fn an_abandoned_upload_with_a_future_date_is_erased() {
    // Less would pass for downtime, and the store's time would stay ahead.
    let ahead = time::Duration::hours(22);
    let mut cluster = Cluster::start(Options::nodes(3).erasure("2+1"));
    let restart = |cluster: &mut Cluster, offset: time::Duration| {
        (0..3).for_each(|at| cluster.node_mut(at).kill9());
        for at in 0..3 {
            cluster.node_mut(at).set_clock_offset(offset.whole_seconds());
            cluster.node_mut(at).start();
        }
        cluster.await_ready();
    };
    cluster.await_erasure(0, "the code", |status| status["code"] == "2+1");
    send(cluster.node(0), Request::new("PUT", "/bucket")).expect_status(200);
    put(cluster.node(0), "bucket", "secret", b"first".to_vec());
    restart(&mut cluster, ahead);

    let (gateway, markers) = (cluster.node(0), [Marker::new(1), Marker::new(2)]);
    let dirs = Vec::from_iter(cluster.nodes().iter().map(|node| node.data_dir().to_owned()));
    let request = Request::new("PUT", "/bucket/secret").header("content-length", &(1_u64 << 32).to_string());
    let signer = Signer { time: time::OffsetDateTime::now_utc() + ahead, ..Signer::root(gateway) };
    let ask = |request| send_unsigned(gateway, &signer.sign(request));
    let await_writes = |ask: &dyn Fn(Request) -> Response| {
        let put = || ask(Request::new("PUT", "/bucket/other")).status;
        let taken = eventually("the store takes writes", PATIENCE, || {
            (put() == 200).then_some(()).ok_or(String::new())
        });
        taken.unwrap_or_else(|why| panic!("{why}"));
    };
    await_writes(&ask);
    let mut stream = connect(gateway.s3());
    stream
        .write_all(&signer.sign(request.header("x-amz-content-sha256", UNSIGNED)).head())
        .expect("it reads");
    let mut send_until_stored = |marker: &Marker| {
        let stored = eventually("a further blob is stored", PATIENCE, || {
            stream.write_all(&marker.body(8 << 20)).expect("it reads");
            if marker.holders(&dirs).is_empty() { Err("not yet".to_owned()) } else { Ok(()) }
        });
        stored.unwrap_or_else(|why| panic!("{why}"));
    };
    // The index knows the first stripes as staged data, and nothing of the last one's shards.
    send_until_stored(&markers[0]);
    let staged = eventually("stripes are staged", PATIENCE, || {
        let status = ask(Request::new("GET", "/_esker/Erasure?action=status")).text();
        if parsed(&status)["codes"][0]["bytes"].as_u64() > Some(0) { Ok(()) } else { Err(status) }
    });
    staged.unwrap_or_else(|why| panic!("{why}"));
    send_until_stored(&markers[1]);
    restart(&mut cluster, time::Duration::ZERO);

    await_writes(&|request| send(cluster.node(0), request));
    esker(cluster.node(0), "erase bucket/secret --yes").success();
    for marker in markers {
        assert_eq!(marker.holders(&dirs), [] as [PathBuf; 0]);
    }
}

/// Adds a user with these statements, and returns what runs a command as that user.
pub(crate) fn user(server: &Server, name: &str, statements: &Value) -> impl Fn(&str) -> Finished + use<> {
    let dir = scratch_dir();
    let file = dir.path().join("policy.json");
    std::fs::write(&file, json!({"Version": "2012-10-17", "Statement": statements}).to_string())
        .expect("it is ours");
    esker_aws(server, &["policy", "add", name, file.to_str().expect("a plain path")]).success();
    let key =
        parsed(&esker(server, &format!("user add {name} --policy {name} --json")).success())["key"].clone();
    let endpoint = server.endpoint();
    move |line| {
        let mut command = e2e::server::esker();
        command.args(line.split(' ')).env("AWS_ENDPOINT_URL", &endpoint);
        command.env("AWS_ACCESS_KEY_ID", key["accessKey"].as_str().expect("a key"));
        run(command.env("AWS_SECRET_ACCESS_KEY", key["secretKey"].as_str().expect("a secret")))
    }
}

#[test]
fn locks_denies_forks_copies_and_mirrors_keep_their_data_and_are_named() {
    let (server, mirror) = (Server::start(), Server::start());
    let (bucket, fork) = (unique_name(), unique_name());
    let create =
        Request::new("PUT", &format!("/{bucket}")).header("x-amz-bucket-object-lock-enabled", "true");
    send(&server, create).expect_status(200);
    let keys = ["frozen", "forked", "free", "copied", "denied", "held", "retained"];
    let body =
        |key: &str| Marker::new(keys.iter().position(|it| *it == key).expect("a key") as u64).body(20_000);
    let write = |key: &str, headers: &[(&str, &str)]| {
        let request = Request::new("PUT", &format!("/{bucket}/f/{key}")).body(body(key));
        let request = request.header("content-md5", &md5_base64(&body(key)));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(name, value));
        send(&server, request).expect_status(200);
    };
    write("frozen", &[]);
    esker(&server, &format!("snapshot take {bucket} frozen --lock 1d")).success();
    write("forked", &[]);
    esker(&server, &format!("fork {bucket} {fork}")).success();
    ["free", "copied", "denied"].into_iter().for_each(|key| write(key, &[]));
    write("held", &[("x-amz-object-lock-legal-hold", "ON")]);
    let until = ("x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z");
    write("retained", &[("x-amz-object-lock-mode", "GOVERNANCE"), until]);
    let copy = Request::new("PUT", &format!("/{bucket}/copy"));
    send(&server, copy.header("x-amz-copy-source", &format!("{bucket}/f/copied"))).expect_status(200);
    add_store(&mirror, "main", &server.endpoint());
    esker(&mirror, &format!("mirror add main/{bucket}")).success();
    let read = |server: &Server, path: String| send(server, Request::new("GET", &path));
    let is_mirrored = || (read(&mirror, format!("/{bucket}/copy")).status == 200).then_some(());
    eventually("the mirror", Duration::from_secs(60), || is_mirrored().ok_or(String::new()))
        .expect("it fills");
    esker(&mirror, &format!("snapshot take {bucket} own")).success();

    let line = format!("erase {bucket}/f/ --yes");
    let allow = |action: &str| json!({"Effect": "Allow", "Action": action, "Resource": "*"});
    for (name, action) in [("writer", "s3:*"), ("operator", "esker:EraseData")] {
        let told = user(&server, name, &allow(action))(&line).failure();
        assert!(told.contains("not authorized"), "{name}: {told}");
    }
    let deny =
        json!({"Effect": "Deny", "Action": "s3:DeleteObjectVersion", "Resource": "arn:aws:s3:::*/f/denied"});
    let Finished { code, stdout, stderr } = user(&server, "anna", &json!([allow("*"), deny]))(&line);
    assert_eq!(code, Some(1), "{stdout}{stderr}");
    let (in_fork, in_copy) = (format!("fork: {fork} (2 versions"), format!("copy: {bucket}/copy"));
    let named =
        ["locked snapshot: frozen", "retention: f/retained", "legal hold: f/held", "denied to you: f/denied"];
    for holder in named.into_iter().chain([&*in_fork, &*in_copy, "mirror: ", "until 2099-01-01"]) {
        assert!(
            stderr.contains(holder) && stdout.contains(holder),
            "{holder}\nplan: {stderr}\nend: {stdout}"
        );
    }

    for key in ["denied", "held", "retained"] {
        assert!(read(&server, format!("/{bucket}/f/{key}")).body == body(key), "{key}");
    }
    for (server, path, key) in [
        (&server, format!("/{bucket}--at-frozen/f/frozen"), "frozen"),
        (&server, format!("/{fork}/f/forked"), "forked"),
        (&server, format!("/{bucket}/copy"), "copied"),
        (&mirror, format!("/{bucket}--at-own/f/free"), "free"),
    ] {
        assert!(read(server, path).body == body(key), "{key}");
    }
    let free = Marker::new(2);
    assert_eq!(free.holders(&[server.data_dir()]), [] as [PathBuf; 0]);
    assert!(!free.holders(&[mirror.data_dir()]).is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn under_mfa_delete_it_takes_a_code_and_a_mirrors_operator_erases_there() {
    let (server, mirror) = (Server::start(), Server::start());
    let (bucket, marker) = (Bucket::create(&server, State::Enabled).await.name, Marker::new(1));
    put(&server, &bucket, "key", marker.body(LENGTHS[0]));
    add_store(&mirror, "main", &server.endpoint());
    esker(&mirror, &format!("mirror add main/{bucket}")).success();
    let await_status = |status| {
        let found = || send(&mirror, Request::new("GET", &path_of(&bucket, "key"))).status;
        eventually("the mirror", Duration::from_secs(60), || {
            (found() == status).then_some(()).ok_or(String::new())
        })
    };
    await_status(200).expect("it fills");
    esker(&mirror, &format!("snapshot take {bucket} own")).success();
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_secs() / 30;
    let [proof, proof_at_mirror] = [&server, &mirror].map(|server| {
        let device = parsed(&esker(server, "mfa add phone --json").success());
        let [serial, secret] =
            ["serialNumber", "secret"].map(|name| device[name].as_str().expect(name).to_owned());
        esker(server, &format!("mfa enable phone {} {}", code(&secret, now - 1), code(&secret, now)))
            .success();
        move |period| format!("{serial} {}", code(&secret, period))
    });
    let on = "<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Enabled</MfaDelete></VersioningConfiguration>";
    let request = Request::new("PUT", &format!("/{bucket}?versioning")).header("x-amz-mfa", &proof(now + 1));
    send(&server, request.body(on)).expect_status(200);

    let subject = format!("{bucket}/key");
    let erase = |proof: &str| esker_aws(&server, &["erase", &subject, "--yes", "--detach", "--mfa", proof]);
    assert!(esker(&server, &format!("erase {subject} --yes")).failure().contains("--mfa"));
    let bare = Request::new("POST", &format!("/_esker/Jobs?action=start&kind=erase&bucket={bucket}&key=key"));
    send(&server, bare).expect_error(403, "AccessDenied");
    assert!(erase(&proof(now + 1)).failure().contains("AccessDenied"), "a code works once");
    // The next code is accepted from the next period on.
    let has_begun = || SystemTime::UNIX_EPOCH.elapsed().is_ok_and(|it| it.as_secs() / 30 > now);
    eventually("the next period", Duration::from_secs(60), || has_begun().then_some(()).ok_or(String::new()))
        .expect("time passes");
    let id = erase(&proof(now + 2)).success();
    await_status(404).expect("the removal reaches it");
    assert!(!marker.holders(&[mirror.data_dir()]).is_empty());
    esker_aws(&mirror, &["erase", &subject, "--yes", "--mfa", &proof_at_mirror(now + 1)]).success();
    let told = esker(&server, &format!("job watch {}", id.trim()));
    assert!(told.code == Some(1) && told.stdout.contains("mirror's operator"), "{told:?}");
    assert_eq!(marker.holders(&[server.data_dir(), mirror.data_dir()]), [] as [PathBuf; 0]);
}

/// The paths of the index's tables and of the segments, with their sizes.
fn large_files(dir: &Path) -> Vec<(PathBuf, u64)> {
    let entries = dir.read_dir().into_iter().flatten().flatten();
    let found = entries.flat_map(|entry| match entry.metadata() {
        Ok(it) if it.is_dir() => large_files(&entry.path()),
        Ok(it) if dir.ends_with("tables") || dir.ends_with("segments") => vec![(entry.path(), it.len())],
        _ => Vec::new(),
    });
    found.collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: it writes a million versions"]
async fn one_key_among_a_million_versions_leaves_most_files_alone() {
    const VERSIONS: usize = 1_000_000;
    let server = Server::start();
    let other = Bucket::create(&server, State::Enabled).await.name;
    let fill = |bucket: &str, from: usize, count: usize| {
        send_all(&server, count, |number| {
            let length = if number % 100 == 0 { 20_000 } else { 500 };
            let path = format!("/{bucket}/often/{:06}", (from + number) / 4);
            Request::new("PUT", &path).body(e2e::payload::bytes(number as u64, length))
        });
    };
    fill(&other, 0, VERSIONS / 2);
    let scene = Scene::new(&server).await;
    fill(&scene.bucket, VERSIONS / 2, VERSIONS / 2);
    scene.assert_is_in(&[server.data_dir()]);
    let (before, begun) = (large_files(server.data_dir()), Instant::now());

    scene.erase(&server).success();
    let (took, after) = (begun.elapsed(), large_files(server.data_dir()));
    scene.assert_is_gone_from(&[server.data_dir()]);
    let is_replaced = |(path, _): &&(PathBuf, u64)| after.iter().all(|(other, _)| other != path);
    let replaced: u64 = before.iter().filter(is_replaced).map(|(_, bytes)| bytes).sum();
    let all: u64 = before.iter().map(|(_, bytes)| bytes).sum();
    note(&format!(
        "erasing among a million versions took {took:.0?}, and replaced {replaced} of {all} bytes of files"
    ));
    assert!(replaced < all / 2);
}

/// What the command prints with `--json`.
pub(crate) fn commands(terminal: &Terminal) {
    terminal.check(&[("erase photos/none --deleted --dry-run", "/holders", json!([]))]);
}
