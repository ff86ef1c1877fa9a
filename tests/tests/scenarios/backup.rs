//! Backups of a lone node: to a bucket, incrementally, and with damage.

use aws_sdk_s3::types::{CompletedMultipartUpload, CompletedPart};
use e2e::bucket::{Bucket, State};
use e2e::http::send;
use e2e::program::{AwsCli, Finished};
use e2e::request::Request;
use e2e::server::{ACCESS_KEY, Options, REGION, SECRET_KEY, Server, esker, scratch_dir};
use e2e::wait::eventually;
use e2e::{contents, payload, sdk};
use serde_json::Value;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

/// Runs a command line of `esker` in the shell's directory.
fn run(shell: &AwsCli<'_>, line: &str, variables: &[(&str, &str)]) -> Finished {
    let mut command = esker();
    command.args(line.split(' '));
    shell.other(command, variables)
}

fn json(finished: Finished) -> Value {
    serde_json::from_str(&finished.success()).expect("JSON")
}

fn first_file(path: &Path) -> PathBuf {
    match std::fs::read_dir(path) {
        Ok(mut entries) => first_file(&entries.next().expect("a file").expect("an entry").path()),
        Err(_) => path.to_owned(),
    }
}

/// Damages a file, or undoes that.
fn flip_a_bit(path: &Path) {
    let mut bytes = std::fs::read(path).expect("the file");
    bytes[20] ^= 1;
    std::fs::write(path, bytes).expect("the file is ours");
}

/// Uploads parts, which the server must encrypt. Returns the upload's id and its parts.
async fn upload(bucket: &Bucket, key: &str, bodies: &[Vec<u8>]) -> (String, Vec<CompletedPart>) {
    let begin = bucket.client.create_multipart_upload().bucket(&bucket.name).key(key);
    let begun = begin.storage_class("STANDARD_IA".into()).send().await;
    let (id, mut parts) = (begun.expect("it begins").upload_id.expect("an id"), Vec::new());
    for (number, body) in (1..).zip(bodies) {
        let call = bucket.client.upload_part().bucket(&bucket.name).key(key).upload_id(&id);
        let part = call.part_number(number).body(body.clone().into()).send().await.expect("a part");
        assert!(part.server_side_encryption.is_some());
        parts.push(CompletedPart::builder().part_number(number).set_e_tag(part.e_tag).build());
    }
    (id, parts)
}

async fn complete(bucket: &Bucket, key: &str, (id, parts): (String, Vec<CompletedPart>)) {
    let parts = CompletedMultipartUpload::builder().set_parts(Some(parts)).build();
    let call = bucket.client.complete_multipart_upload().bucket(&bucket.name).key(key).upload_id(id);
    call.multipart_upload(parts).send().await.expect("it completes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_backup_to_a_bucket_copies_only_what_changed_and_restores_users_and_encrypted_uploads() {
    let ring = e2e::program::run(esker().args(["admin", "key", "new", "first"])).success();
    let dir = scratch_dir();
    let ring_file = dir.path().join("ring");
    std::fs::write(&ring_file, ring).expect("the directory is ours");
    let options = Options::default().args(&["--key-ring", ring_file.to_str().expect("a plain path")]);
    let (source, target) = (Server::start_with(options.clone()), Server::shared());
    let (shell, endpoint) = (AwsCli::new(&source), target.endpoint());
    let variables = [
        ("ESKER_BACKUP_ENDPOINT", endpoint.as_str()),
        ("ESKER_BACKUP_ACCESS_KEY", ACCESS_KEY),
        ("ESKER_BACKUP_SECRET_KEY", SECRET_KEY),
    ];
    let files = Bucket::create(&*target, State::Enabled).await;
    let place = format!("s3://{}/a&b/ü", files.name);
    let bucket = Bucket::create(&source, State::Enabled).await;
    bucket.put("two blobs", &payload::bytes(1, 9 << 20)).await;
    let bodies = [payload::bytes(4, 5 << 20), payload::bytes(2, 70_000)];
    complete(&bucket, "two parts", upload(&bucket, "two parts", &bodies).await).await;
    let unfinished = upload(&bucket, "upload", &bodies[1..]).await;
    let user = run(&shell, "user add anna --policy admin", &[]).success();
    let printed = |name| user.split_whitespace().find_map(|word| word.strip_prefix(name)).expect(name);
    let [access_key, secret_key] = ["AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="].map(printed);
    let as_user = [("AWS_ACCESS_KEY_ID", access_key), ("AWS_SECRET_ACCESS_KEY", secret_key)];
    assert!(run(&shell, "backup here", &as_user).failure().contains("wildcards don't include it"));
    let policy = r#"{"Statement":{"Effect":"Allow","Action":"esker:CreateBackup","Resource":"*"}}"#;
    let grant = "iam put-user-policy --user-name anna --policy-name backup --policy-document";
    shell.ok(&grant.split(' ').chain([policy]).collect::<Vec<_>>());
    run(&shell, "backup here", &as_user).success();

    let back_up = || json(run(&shell, &format!("backup {place} --json"), &variables))["new_bytes"].as_u64();
    assert!(back_up() > Some(9 << 20));
    bucket.put("later", &payload::bytes(3, 100_000)).await;
    assert!((Some(100_000)..Some(120_000)).contains(&back_up()));
    assert!(files.rows().await.iter().all(|file| file.latest), "no file is written twice");

    let restore = format!("restore {place} --data-dir new --identity-key key");
    shell.write("key", &[0; 32]);
    assert!(run(&shell, &restore, &variables).failure().contains("is not the identity key"));
    shell.write("key", &std::fs::read(source.data_dir().join("identity.key")).expect("the key"));
    assert!(run(&shell, &restore, &variables).success().contains("the key first of the key ring"));
    assert!(run(&shell, &restore, &variables).failure().contains("holds a node's data"));
    let restored = Server::start_in(&shell.dir().join("new"), options).expect("it starts");
    let client = sdk::client_as(&restored, access_key, secret_key, REGION);
    assert_eq!(contents::seen(&client).await, contents::seen(&bucket.client).await);

    let bucket = Bucket { client, ..bucket };
    complete(&bucket, "upload", unfinished).await;
    assert!(bucket.get("upload").await.as_ref() == bodies.last());
    for key in ["two parts", "upload"] {
        let head = bucket.client.head_object().bucket(&bucket.name).key(key).send().await;
        assert_eq!(head.expect("it exists").storage_class, Some("STANDARD_IA".into()));
    }
}

/// The files in the subfolders of a folder.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let entries =
        |folder: &Path| std::fs::read_dir(folder).expect("a folder").map(|it| it.expect("an entry").path());
    entries(folder).flat_map(|inner| entries(&inner)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pruned_directory_keeps_the_newest_backups_whole_and_those_of_other_clusters() {
    let source = Server::start();
    let shell = AwsCli::new(&source);
    let esker = |line: &str| run(&shell, line, &[]);
    let (bucket, saved) = (
        Bucket::create(&source, State::Unversioned).await,
        shell.dir().canonicalize().expect("it exists").join("saved"),
    );
    assert!(esker("backup saved --keep 0").failure().contains("at least 1"));
    let (mut names, mut blobs) = (Vec::new(), Vec::new());
    for number in 0..3 {
        bucket.put("photo", &payload::bytes(number, 100_000)).await;
        names.push(json(esker("backup saved --json"))["name"].as_str().expect("a name").to_owned());
        let new = files_below(&saved.join("blobs")).into_iter().find(|file| !blobs.contains(file));
        blobs.push(new.expect("a new blob"));
    }
    let third = contents::seen(&bucket.client).await;
    bucket.delete("photo").await;

    let aside = blobs[2].with_extension("aside");
    std::fs::copy(&blobs[2], &aside).expect("the folder is ours");
    std::fs::remove_file(&blobs[2]).expect("the file is ours");
    let refused = esker("backup saved --keep 2");
    assert!(refused.stdout.contains(&format!("Saved in {}", saved.display())), "{refused:?}");
    assert!(refused.failure().contains(&format!("the backup {} is damaged", names[2])));
    std::fs::copy(&aside, &blobs[2]).expect("the folder is ours");

    let pruned = json(esker("backup saved --keep 3 --json"));
    assert_eq!(pruned["pruned"]["removed"], serde_json::json!(names[..2]));
    assert_eq!(
        [&blobs[0], &blobs[1], &blobs[2], &aside].map(|file| file.exists()),
        [false, false, true, true]
    );
    let kept = esker("restore saved --list").success();
    assert_eq!(kept.lines().count(), 3);
    esker(&format!("restore saved --backup {} --data-dir new --without-identity-key", names[2])).success();
    let restored = Server::start_in(&shell.dir().join("new"), Options::default()).expect("it starts");
    assert_eq!(contents::seen(&sdk::client(&restored)).await, third);

    let said = run(&AwsCli::new(&restored), &format!("backup {} --keep 1", saved.display()), &[]).success();
    assert!(said.contains("does not apply to 3 backups"), "{said}");
    for name in kept.lines() {
        esker(&format!("restore saved --check --backup {name}")).success();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn two_restores_of_one_backup_prune_only_their_own_backups() {
    let source = Server::start();
    let shell = AwsCli::new(&source);
    let saved = shell.dir().join("saved").display().to_string();
    run(&shell, "backup saved", &[]).success();
    let twins = ["left", "right"].map(|dir| {
        run(&shell, &format!("restore saved --data-dir {dir} --without-identity-key"), &[]).success();
        Server::start_in(&shell.dir().join(dir), Options::default()).expect("it starts")
    });
    let back_up = async |twin: &Server, flags: &str| {
        Bucket::create(twin, State::Unversioned).await.put("photo", &payload::bytes(1, 100_000)).await;
        run(&AwsCli::new(twin), &format!("backup {saved} --keep 1{flags}"), &[])
    };
    let left = json(back_up(&twins[0], " --json").await);
    let right = json(back_up(&twins[1], " --json").await);
    assert_eq!(left["cluster"], right["cluster"]);
    assert_eq!(right["pruned"]["removed"], serde_json::json!([]));
    assert_eq!(right["pruned"]["unrecognized"], serde_json::json!([left["name"]]));

    let [left, right] = [&left, &right].map(|backup| backup["name"].as_str().expect("a name"));
    let said = back_up(&twins[0], "").await.success();
    assert!(
        said.contains("Removed 1 old backup") && said.contains(&format!("backups/.\n  {right}")),
        "{said}"
    );
    let listed = run(&shell, "restore saved --list", &[]).success();
    assert!(!listed.contains(left) && listed.contains(right), "{listed}");
    for name in listed.lines() {
        run(&shell, &format!("restore saved --check --backup {name}"), &[]).success();
    }
}

#[test]
fn a_clone_or_a_new_store_neither_prunes_the_originals_backups_nor_takes_their_place() {
    let (mut original, dir) = (Server::start(), scratch_dir());
    let back_up = |server: &Server, line: &str| {
        json(run(&AwsCli::new(server), &format!("backup --json {}/{line}", dir.path().display()), &[]))
    };
    let restore = |line: &str| {
        let args = line.split(' ').chain(["--data-dir", "new", "--without-identity-key"]);
        e2e::program::run(esker().current_dir(dir.path()).arg("restore").args(args))
    };
    back_up(&original, "idle");
    let (shared, copy) = (back_up(&original, "saved"), dir.path().join("copy"));
    assert!(original.sigterm_and_wait().success());
    e2e::program::run(std::process::Command::new("cp").arg("-a").arg(original.data_dir()).arg(&copy))
        .success();
    original.restart();
    let later = back_up(&original, "saved");
    assert_eq!(restore("saved --check").stderr, "");

    let clone = Server::start_in(&copy, Options::default()).expect("it starts");
    let first = back_up(&clone, "saved --keep 1");
    assert_eq!(first["pruned"]["unrecognized"], serde_json::json!([shared["name"], later["name"]]));
    assert_eq!(back_up(&clone, "saved --keep 1")["pruned"]["removed"], serde_json::json!([first["name"]]));

    // Here no later backup of the original shows that there are two.
    if copy.metadata().and_then(|it| it.created()).is_ok() {
        assert_eq!(back_up(&clone, "idle --keep 1")["pruned"]["removed"], serde_json::json!([]));
    }

    let name = |backup: &Value| backup["name"].as_str().expect("a name").to_owned();
    let before_mishap = back_up(&original, "other");
    back_up(&Server::start(), "other --keep 1");
    let [january, june] = [(); 2].map(|()| back_up(&original, "rehearsed"));
    restore(&format!("rehearsed --backup {}", name(&january))).success();
    let rehearsal = Server::start_in(&dir.path().join("new"), Options::default()).expect("it starts");
    for repository in ["idle", "rehearsed"] {
        back_up(&rehearsal, repository);
    }
    for (repository, wanted) in [("saved", later), ("other", before_mishap), ("rehearsed", june)] {
        let refusal = restore(repository).failure();
        assert!(refusal.contains("several stores") && refusal.contains(&name(&wanted)), "{refusal}");
        let checked = restore(&format!("{repository} --check"));
        assert!(checked.code == Some(0) && checked.stderr.contains("several stores"), "{checked:?}");
    }
}

#[test]
fn the_salvages_of_a_store_and_of_its_clone_are_never_mixed() {
    let (mut original, dir) = (Server::start(), scratch_dir());
    let command = |line: &str| e2e::program::run(esker().current_dir(dir.path()).args(line.split(' ')));
    let back_up = |server: &Server| {
        run(&AwsCli::new(server), &format!("backup {}/saved", dir.path().display()), &[]).success();
    };
    back_up(&original);
    assert!(original.sigterm_and_wait().success());
    let copy = dir.path().join("copy");
    e2e::program::run(std::process::Command::new("cp").arg("-a").arg(original.data_dir()).arg(&copy))
        .success();
    original.restart();
    let clone = Server::start_in(&copy, Options::default()).expect("it starts");
    back_up(&original);
    back_up(&clone);
    let [_, of_clone] = [(original, "original"), (clone, "clone")].map(|(mut server, bucket)| {
        send(&server, Request::new("PUT", &format!("/{bucket}"))).expect_status(200);
        assert!(server.sigterm_and_wait().success());
        let salvage = command(&format!("salvage saved --json --data-dir {}", server.data_dir().display()));
        json(salvage)["backup"]["name"].as_str().expect("a name").to_owned()
    });

    let restore = || command("restore saved --data-dir new --without-identity-key --accept-data-loss");
    let refusal = restore().failure();
    assert!(refusal.contains("another copy") && refusal.contains(&of_clone), "{refusal}");
    let named =
        format!("restore saved --data-dir new --without-identity-key --accept-data-loss --backup {of_clone}");
    assert!(command(&named).failure().contains("another copy"));
    assert!(command("restore saved --check").stderr.contains("another copy"));

    let insisted =
        command("restore saved --data-dir moved --without-identity-key --accept-data-loss --store-was-moved");
    assert!(insisted.code == Some(0) && insisted.stderr.contains("another copy"), "{insisted:?}");

    // Either copy may have the longer log, and so be the one that would be restored.
    let listed = refusal.split("\nOf ").find(|list| list.contains(&of_clone)).expect("a list for each copy");
    for (name, _) in listed.lines().filter_map(|line| line.strip_prefix("  ")?.split_once(',')) {
        std::fs::remove_file(dir.path().join("saved/backups").join(name)).expect("its file");
    }
    restore().success();
    let restored = Server::start_in(&dir.path().join("new"), Options::default()).expect("it starts");
    send(&restored, Request::new("HEAD", "/original")).expect_status(200);
    send(&restored, Request::new("HEAD", "/clone")).expect_status(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn pruning_a_bucket_explains_a_missing_permission_and_versions_that_remain() {
    let (source, target) = (Server::start(), Server::shared());
    let (shell, endpoint) = (AwsCli::new(&source), target.endpoint());
    let variables = [
        ("ESKER_BACKUP_ENDPOINT", endpoint.as_str()),
        ("ESKER_BACKUP_ACCESS_KEY", ACCESS_KEY),
        ("ESKER_BACKUP_SECRET_KEY", SECRET_KEY),
    ];
    let files = Bucket::create(&*target, State::Enabled).await;
    let esker = |line: &str| run(&shell, &format!("{line} s3://{}/esker", files.name), &variables);
    let policy = serde_json::json!({ "Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject", "Resource": format!("arn:aws:s3:::{}/*", files.name),
    }});
    files
        .client
        .put_bucket_policy()
        .bucket(&files.name)
        .policy(policy.to_string())
        .send()
        .await
        .expect("a policy");
    let bucket = Bucket::create(&source, State::Unversioned).await;
    bucket.put("photo", &payload::bytes(1, 100_000)).await;
    esker("backup").success();
    bucket.put("photo", &payload::bytes(2, 100_000)).await;
    assert!(esker("backup --keep 1").failure().contains("need s3:DeleteObject"));

    files.client.delete_bucket_policy().bucket(&files.name).send().await.expect("it goes");
    let said = esker("backup --keep 1").success();
    assert!(said.contains("Removed 2 old backups") && said.contains("no space was freed yet"), "{said}");
    let blobs = files.client.list_objects_v2().bucket(&files.name).prefix("esker/blobs/").send().await;
    assert_eq!(blobs.expect("a list").contents().len(), 1);
    esker("restore --check").success();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_backup_is_noticed_and_a_half_restored_node_does_not_start() {
    let source = Server::start();
    let shell = AwsCli::new(&source);
    let esker = |line: &str| run(&shell, line, &[]);
    let bucket = Bucket::create(&source, State::Unversioned).await;
    bucket.put("photo", &payload::bytes(1, 100_000)).await;
    for flags in ["--check", "--list", "--backup name", "--data-dir new"] {
        let refusal = esker(&format!("restore saved {flags}")).failure();
        assert!(refusal.contains("/saved does not exist. Give the directory"), "{refusal}");
    }
    std::fs::create_dir(shell.dir().join("saved")).expect("the directory is ours");
    assert!(esker("restore saved --check").failure().contains("no finished backup in /"));
    let backup = json(esker("backup saved --json"));
    for folder in ["backups", "pieces", "blobs"] {
        let file = first_file(&shell.dir().join("saved").join(folder));
        flip_a_bit(&file);
        esker("restore saved --check").failure();
        flip_a_bit(&file);
        esker("restore saved --check").success();
    }

    flip_a_bit(&first_file(&shell.dir().join("saved/blobs")));
    assert!(esker("restore saved --check").stdout.contains("\"photo\" version null"));
    assert!(esker("restore saved --data-dir new").failure().contains("--identity-key"));
    let name = backup["name"].as_str().expect("a name");
    let restore = format!("restore saved --backup {name} --data-dir new --without-identity-key");
    assert!(esker(&restore).failure().contains("wrong checksum"));
    let start = || Server::start_in(&shell.dir().join("new"), Options::default());
    assert!(start().is_err_and(|why| why.contains("did not finish")));

    esker("backup saved --repair").success();
    esker(&restore).success();
    let restored = start().expect("it starts");
    assert_eq!(contents::seen(&sdk::client(&restored)).await, contents::seen(&bucket.client).await);
    run(&AwsCli::new(&restored), "user add anna", &[]).success();
}

#[test]
fn a_backup_waits_for_a_prune_unless_its_lease_is_too_far_ahead() {
    let source = Server::start();
    let shell = AwsCli::new(&source);
    let (saved, leases) = (shell.dir().join("saved"), shell.dir().join("saved/leases"));
    run(&shell, "backup saved", &[]).success();

    let endless = leases.join("0000000000000001-prune-until-20990101T000000Z");
    std::fs::write(&endless, "").expect("the folder is ours");
    let refusal = run(&shell, "backup saved", &[]).failure();
    assert!(refusal.contains("until-20990101T000000Z expires more than 75 minutes"), "{refusal}");

    let mut names = std::fs::read_dir(&leases).expect("a folder").map(|it| it.expect("an entry").file_name());
    let until = names.find_map(|name| Some(name.to_str()?.split_once("-backup-until-")?.1.to_owned()));
    let running = format!("0000000000000001-prune-until-{}", until.expect("a backup's lease"));
    std::fs::rename(&endless, leases.join(&running)).expect("the folder is ours");
    let mut command = esker();
    command.arg("backup").arg(&saved).args(["--endpoint-url", &source.endpoint()]).env_clear();
    command.envs([("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)]);
    let mut backup = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
    let mut said = String::new();
    BufReader::new(backup.stderr.as_mut().expect("a pipe")).read_line(&mut said).expect("a line");
    let backups = std::fs::read_dir(saved.join("backups")).expect("a folder").count();
    std::fs::write(leases.join("0000000000000001-ended"), "").expect("the folder is ours");
    assert!(backup.wait().expect("it ends").success(), "{said}");
    assert!(said.contains("waiting") && said.contains(&running), "{said}");
    assert_eq!(backups, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_records_a_missing_second_chunk_as_lost_but_none_beyond_the_end_of_data() {
    let source = Server::start();
    let shell = AwsCli::new(&source);
    let bucket = Bucket::create(&source, State::Unversioned).await;
    bucket.put("one full chunk", &payload::bytes(1, 8 << 20)).await;
    bucket.put("two chunks", &payload::bytes(3, 9 << 20)).await;
    run(&shell, "backup saved", &[]).success();
    let files = files_below(&shell.dir().join("saved/blobs"));
    let data_of = |file: &PathBuf, chunk: &str| {
        u128::from_str_radix(file.file_name()?.to_str()?.strip_suffix(chunk)?, 16).ok()
    };
    let second = files.iter().find(|file| data_of(file, "-1").is_some()).expect("a second chunk");
    let mut firsts = files.iter().filter_map(|file| data_of(file, "-0"));
    let intact = firsts.find(|data| Some(*data) != data_of(second, "-1")).expect("the other object");

    // A restore skips a corrupt file and records nothing.
    flip_a_bit(second);
    run(&shell, "restore saved --data-dir new --without-identity-key --accept-data-loss", &[]).success();
    let restored = Server::start_in(&shell.dir().join("new"), Options::default()).expect("it starts");
    let shell = AwsCli::new(&restored);
    let unreadable = || {
        let said = run(&shell, "admin status --json", &[]);
        let status: Value = serde_json::from_str(&said.stdout).unwrap_or_else(|_| panic!("{said:?}"));
        status["data"]["unreadable"].as_u64().expect("a count")
    };
    assert_eq!(unreadable(), 0);

    let beyond_the_end = format!("/_esker/ReadBackup?data={intact}&chunk=1&length=1");
    send(&restored, Request::new("GET", &beyond_the_end)).expect_status(200);
    assert!(run(&shell, "backup saved", &[]).failure().contains("the backup is incomplete"));
    let await_unreadable = |count| {
        let seen = eventually("the count of unreadable data", Duration::from_secs(60), || {
            let seen = unreadable();
            if seen == count { Ok(()) } else { Err(seen.to_string()) }
        });
        seen.unwrap_or_else(|why| panic!("{why}"));
    };
    await_unreadable(1);
    // A record of the intact object would outlast this.
    assert!(run(&shell, "accept-loss --yes", &[]).success().contains("Accepted the loss of 1 "));
    await_unreadable(0);
}
