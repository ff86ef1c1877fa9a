//! Several Raft groups: their places, their failures, and the features that span them.

use super::objects::{assert_all_there, fill};
use aws_sdk_s3::types::{ChecksumAlgorithm, CompletedMultipartUpload, CompletedPart, ObjectAttributes};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::http::{metrics, send};
use e2e::program::{esker_aws, run};
use e2e::request::Request;
use e2e::server::{esker, scratch_dir};
use e2e::trial::make_bucket;
use e2e::wait::eventually;
use e2e::{contents, payload, sdk};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use tokio::sync::watch;

fn text(path: &Path) -> &str {
    path.to_str().expect("a plain path")
}

fn with_groups(nodes: usize, groups: usize) -> Cluster {
    let cluster = Cluster::start(Options::nodes(nodes).args(&["--voters", "3"]));
    cluster.set_groups(groups);
    cluster
}

/// An unversioned bucket in this group.
async fn bucket_in(cluster: &Cluster, group: u64) -> Bucket {
    let (client, name) = (sdk::patient_client(cluster.node(0)), format!("in-{group}"));
    cluster.admin_signed(0, &["groups", "assign", &name, "--to", &group.to_string()]).success();
    client.create_bucket().bucket(&name).send().await.expect("it is created");
    Bucket { client, name }
}

async fn seen(cluster: &Cluster) -> Value {
    contents::seen(&sdk::patient_client(cluster.node(0))).await
}

/// A new cluster of so many nodes from a repository.
fn restored(nodes: usize, repository: &Path, key: &Path, flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::stopped(Options::nodes(nodes)).expect("addresses");
    for node in cluster.nodes() {
        run(node.command(&["restore", text(repository), "--identity-key", text(key)]).args(flags)).success();
    }
    (0..nodes).for_each(|index| cluster.node_mut(index).start());
    cluster.await_healthy();
    cluster
}

// scale 1, scale 3
#[tokio::test(flavor = "multi_thread")]
async fn groups_leaders_and_buckets_spread_over_the_nodes_and_leave_one_that_drains() {
    let mut cluster = with_groups(4, 4);
    let mut buckets = Vec::new();
    for _ in 0..8 {
        buckets.push(Bucket::create(cluster.node(0), State::Enabled).await);
        fill(&buckets[buckets.len() - 1], 0..4).await;
    }
    cluster.await_groups(1, "every node leads one group and votes in three", |groups| {
        let leaders: BTreeSet<_> = groups.iter().filter_map(|group| group["leader"].as_str()).collect();
        let voters: Vec<_> = groups.iter().flat_map(|group| cluster.voters_of(group)).collect();
        let votes = |index| voters.iter().filter(|voter| **voter == index).count();
        let counts: Vec<u64> = groups.iter().filter_map(|group| group["buckets"].as_u64()).collect();
        leaders.len() == 4
            && (0..4).all(|index| votes(index) == 3)
            && counts.iter().sum::<u64>() == 8
            && !counts.contains(&0)
    });
    assert!(
        cluster.admin_signed(0, &["cluster", "set", "--groups", "2"]).failure().contains("never removed")
    );
    assert!(
        cluster
            .admin_signed(0, &["groups", "assign", &buckets[0].name, "--to", "1"])
            .failure()
            .contains("exists")
    );

    let address = cluster.node(3).cluster_address();
    cluster.admin(0, &["node", "drain", &address]).success();
    let removed = eventually("the node is removed", 2 * PATIENCE, || {
        let told = cluster.admin(0, &["node", "remove", &address]);
        if told.code == Some(0) { Ok(()) } else { Err(told.stderr) }
    });
    removed.unwrap_or_else(|why| panic!("{why}"));
    // Every group now needs the nodes that it has moved to.
    [3, 2].into_iter().for_each(|index| cluster.node_mut(index).kill9());
    for bucket in &buckets {
        cluster.await_served(&bucket.name).await;
        assert_all_there(&cluster, 1, bucket, 0..4).await;
    }
}

// scale 6
#[tokio::test(flavor = "multi_thread")]
async fn a_group_without_a_majority_stops_only_its_own_buckets() {
    let mut cluster = with_groups(5, 5);
    let groups = cluster.await_groups(0, "the groups are listed", |_| true);
    let voters: Vec<_> = groups.iter().map(|group| cluster.voters_of(group)).collect();
    let of_directory = cluster.await_status(0, "group 0 has its voters", PATIENCE, |status| {
        Some(status.voters(0)).filter(|voters| voters.len() == 3).ok_or_else(|| status.to_string())
    });
    let of_directory = cluster.voters_of(&json!({ "voters": of_directory }));
    let mut pairs =
        (0..5).flat_map(|first| (first + 1..5).map(move |second| BTreeSet::from([first, second])));
    let (victims, stopped, serving) = pairs
        .find_map(|pair| {
            let with = |has_both| {
                groups[voters.iter().position(|it| it.is_superset(&pair) == has_both)?]["group"].as_u64()
            };
            let (stopped, serving) = (with(true)?, with(false)?);
            (!of_directory.is_superset(&pair)).then_some((pair, stopped, serving))
        })
        .expect("the groups have different voters");
    let outage = format!("group {stopped} has no leader");
    let stopped_group = stopped;
    let (stopped, serving) = (bucket_in(&cluster, stopped).await, bucket_in(&cluster, serving).await);
    stopped.put("key", b"kept").await;
    let repository = scratch_dir();
    let back_up = |node: &Node| esker_aws(node, &["backup", text(repository.path()), "--keep", "1"]);
    back_up(cluster.node(0)).success();
    cluster.admin_signed(0, &["groups", "assign", "unsaved", "--to", &stopped_group.to_string()]).success();
    make_bucket(cluster.node(0).s3(), "unsaved");
    let members: Vec<String> = cluster.nodes().iter().map(Node::cluster_address).collect();
    let gateway = cluster.add_with(&["--join", &members.join(","), "--roles", "gateway"]);
    cluster.await_ready();

    victims.iter().for_each(|index| cluster.node_mut(*index).kill9());
    let asked = (0..5).find(|index| !victims.contains(index)).expect("a survivor");
    cluster.await_status(asked, "the stopped bucket is named", PATIENCE, |status| {
        let told = status.to_string();
        if told.contains(&stopped.name) && !told.contains(&serving.name) { Ok(()) } else { Err(told) }
    });
    cluster.await_ready();
    eventually("the gauge shows the group before any request for it", PATIENCE, || {
        let all: String = (0..5)
            .filter(|index| !victims.contains(index))
            .map(|index| metrics(cluster.node(index)))
            .collect();
        let mut values =
            all.lines().filter_map(|line| line.strip_prefix("esker_cluster_groups_without_quorum "));
        values.find(|value| *value != "0").map(drop).ok_or_else(String::new)
    })
    .expect("it rises");
    let put = |bucket: &Bucket| {
        send(cluster.node(asked), Request::new("PUT", &format!("/{}/new", bucket.name)).body("x")).status
    };
    eventually("the other bucket serves", PATIENCE, || {
        if put(&serving) == 200 { Ok(()) } else { Err(String::new()) }
    })
    .expect("it serves");
    assert_eq!(put(&stopped), 503);
    // A node that the group does not need is replaced meanwhile.
    cluster.node_mut(gateway).kill9();
    cluster.node_mut(gateway).wipe();
    cluster.node_mut(gateway).start();
    let console = cluster.node(asked).console().to_string();
    let health =
        run(esker().args(["health", "--cluster", "--timeout", "30s", "--address", &console])).failure();
    assert!(health.contains(&outage), "{health}");
    let partial = back_up(cluster.node(asked));
    assert!(partial.stdout.contains("It is partial"), "{}{}", partial.stdout, partial.stderr);
    assert!(partial.failure().contains("needs all groups"));
    check_partial(text(repository.path()), stopped_group);
    make_bucket(cluster.node(asked).s3(), "meanwhile");
    cluster.await_ready();

    victims.iter().for_each(|index| cluster.node_mut(*index).start());
    cluster.await_healthy();
    assert_eq!(stopped.get("key").await.as_deref(), Some(&b"kept"[..]));

    // The partial backup has what was written during the outage, and the stopped group from before it.
    let (key, unused) = (cluster.node(0).data_dir().join("identity.key"), scratch_dir());
    let restore = ["restore", text(repository.path()), "--identity-key", text(&key), "--data-dir"];
    assert!(run(esker().args(restore).arg(unused.path())).failure().contains("--accept-data-loss"));
    let copy = restored(1, repository.path(), &key, &["--accept-data-loss"]);
    for (name, key, body) in [(stopped.name, "key", "kept"), (serving.name, "new", "x")] {
        let bucket = Bucket { client: sdk::patient_client(copy.node(0)), name };
        assert_eq!(bucket.get(key).await.as_deref(), Some(body.as_bytes()));
    }
    drop(copy);

    cluster.stop();
    let name = complete_by_salvage(cluster.node(*victims.first().expect("two")), text(repository.path()));
    let copy = restored(1, repository.path(), &key, &["--accept-data-loss", "--backup", &name]);
    send(copy.node(0), Request::new("GET", "/unsaved")).expect_status(200);
}

/// Salvages a voter of the stopped group. Returns the name that the check advises in place of the partial backup's.
fn complete_by_salvage(voter: &Node, repository: &str) -> String {
    let names = run(esker().args(["restore", "--list", repository])).success();
    run(&mut voter.command(&["salvage", repository])).success();
    let check = |name: &str| run(esker().args(["restore", "--check", repository, "--backup", name])).stderr;
    let warnings = check(names.lines().last().expect("the partial one"));
    let advice = warnings.lines().find_map(|line| line.split_once("To use it, give --backup "));
    let (_, name) = advice.unwrap_or_else(|| panic!("{warnings}"));
    let warnings = check(name);
    assert!(warnings.contains("is from a salvage") && !warnings.contains("another copy"), "{warnings}");
    name.to_owned()
}

/// The second backup is partial, and the first one is older than the stopped group's bucket `unsaved`.
fn check_partial(repository: &str, stopped: u64) {
    let names = run(esker().args(["restore", "--list", repository])).success();
    assert!(names.lines().map(|name| name.ends_with("-partial")).eq([false, true]), "{names}");
    for choice in [&[][..], &["--backup", names.lines().last().expect("there are two")]] {
        let checked = run(esker().args(["restore", "--check", repository]).args(choice));
        for line in [&format!("Group {stopped} is stale: it is as of 2"), "(stale)", "lose them: unsaved."] {
            assert!(checked.stdout.contains(line), "{}", checked.stdout);
        }
        let told = checked.failure();
        assert!(told.contains("warning: the backup is partial") && told.contains("incomplete"), "{told}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_with_shards_is_replaced_beside_a_stopped_group_but_no_second_one() {
    let mut cluster =
        Cluster::stopped(Options::nodes(2).args(&["--voters", "1", "--replicas", "3"])).expect("addresses");
    for index in 0..2 {
        cluster.node_mut(index).set_env("ESKER_ROLES", "metadata,gateway");
        cluster.node_mut(index).start();
    }
    let seed = cluster.node(0).cluster_address();
    for _ in 2..6 {
        cluster.add_with(&["--join", &seed, "--roles", "storage,gateway"]);
    }
    cluster.await_healthy();
    cluster.admin_signed(0, &["cluster", "set", "--erasure", "2+2"]).success();
    cluster.set_groups(2);
    let asked = cluster.leader(0).expect("group 0 has a leader");
    let groups = cluster.await_groups(0, "the groups are listed", |_| true);
    let stopped =
        groups.iter().find(|group| !cluster.voters_of(group).contains(&asked)).expect("they are spread");
    let (bucket, body) =
        (bucket_in(&cluster, stopped["group"].as_u64().expect("its id")).await, vec![7; 1 << 20]);
    bucket.put("key", &body).await;
    cluster.admin_signed(0, &["erasure", "run"]).success();

    [1 - asked, 5].into_iter().for_each(|index| cluster.node_mut(index).kill9());
    let replace = |cluster: &Cluster, index: usize, refusal: Option<&str>| {
        let told = eventually("the node is judged", 2 * PATIENCE, || {
            let told = cluster.admin(asked, &["node", "replace", &cluster.node(index).cluster_address()]);
            if refusal.map_or(told.code == Some(0), |why| told.stderr.contains(why)) {
                Ok(())
            } else {
                Err(told.stderr)
            }
        });
        told.unwrap_or_else(|why| panic!("{why}"));
    };
    replace(&cluster, 5, None);
    cluster.node_mut(4).kill9();
    replace(&cluster, 1 - asked, Some("bring its voters back"));
    replace(&cluster, 4, Some("has no majority, so its stripes can't be checked"));
    [1 - asked, 4].into_iter().for_each(|index| cluster.node_mut(index).start());
    cluster.await_served(&bucket.name).await;
    assert!(bucket.get("key").await.as_deref() == Some(&body[..]));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_restart_is_allowed_while_a_voter_of_any_group_is_missing() {
    let mut cluster = with_groups(3, 3);
    cluster.await_groups(0, "every node leads a group", |groups| {
        groups.iter().filter_map(|group| group["leader"].as_str()).collect::<BTreeSet<_>>().len() == 3
    });
    let await_restart = ["upgrade", "check", "--wait", "--timeout", "60s"];
    cluster.admin(0, &await_restart).success();

    // The third node goes on leading its group, so the one that answers can't know that group's followers by itself.
    let asked = eventually("a leader", PATIENCE, || cluster.leader(0)).expect("group 0 has a leader");
    let missing = (asked + 1) % 3;
    cluster.node_mut(missing).kill9();
    let named = eventually("every group is named", PATIENCE, || {
        let reasons = cluster.admin(asked, &["upgrade", "check"]).stderr;
        let is_named = |group| reasons.contains(&format!("has yet to follow group {group}"));
        if (0..=3).all(is_named) { Ok(()) } else { Err(reasons) }
    });
    named.unwrap_or_else(|why| panic!("{why}"));
    cluster.node_mut(missing).start();
    cluster.admin(asked, &await_restart).success();
}

// scale 7
#[tokio::test(flavor = "multi_thread")]
async fn an_accounts_quota_counts_its_buckets_in_all_groups() {
    let cluster = with_groups(1, 2);
    let (node, buckets) = (
        cluster.node(0),
        [bucket_in(&cluster, 0).await, bucket_in(&cluster, 1).await, bucket_in(&cluster, 2).await],
    );
    buckets[1].put("large", &[0; 1_900]).await;
    let accounts = esker_aws(node, &["account", "list"]).success();
    let account = accounts.split_whitespace().find(|word| word.parse::<u64>().is_ok()).expect("an account");
    esker_aws(node, &["account", "quota", account, "2KB"]).success();
    let await_status = |bucket: &Bucket, wanted| {
        let reached = eventually("the groups agree", PATIENCE, || {
            let target = format!("/{}/small", bucket.name);
            let status = send(node, Request::new("PUT", &target).body([0u8; 200])).status;
            send(node, Request::new("DELETE", &target)).expect_status(204);
            if status == wanted { Ok(()) } else { Err(format!("{target}: {status}")) }
        });
        reached.unwrap_or_else(|why| panic!("{why}"));
    };
    buckets.iter().for_each(|bucket| await_status(bucket, 403));
    buckets[1].delete("large").await;
    buckets.iter().for_each(|bucket| await_status(bucket, 200));
}

// scale 24
#[tokio::test(flavor = "multi_thread")]
#[ignore = "only with --long: the gateway's tests copy small multipart objects between groups"]
async fn a_copy_of_over_5_gib_between_groups_keeps_etag_parts_checksum_and_bytes() {
    const PART_BYTES: usize = 64 << 20;
    const PARTS: u8 = 81;
    let cluster = Cluster::alone();
    cluster.set_groups(2);
    let (near, far) = (bucket_in(&cluster, 1).await, bucket_in(&cluster, 2).await);
    let client = &near.client;
    // Each part is another range of one object, so that the parts differ and only one is sent.
    let seed = payload::bytes(1, PART_BYTES + usize::from(PARTS));
    let range = |number: u8| usize::from(number)..=usize::from(number) + PART_BYTES - 1;
    near.put("seed", &seed).await;
    let create = client.create_multipart_upload().bucket(&near.name).key("large");
    let created = create.checksum_algorithm(ChecksumAlgorithm::Crc32).send().await.expect("it begins");
    let (id, mut parts) = (created.upload_id.expect("an id"), CompletedMultipartUpload::builder());
    for number in 1..=PARTS {
        let (first, last) = range(number).into_inner();
        let copy = client.upload_part_copy().bucket(&near.name).key("large").upload_id(&id);
        let copy = copy.part_number(number.into()).copy_source(format!("{}/seed", near.name));
        let copied = copy.copy_source_range(format!("bytes={first}-{last}")).send().await.expect("a part");
        let copied = copied.copy_part_result.expect("its digests");
        let part = CompletedPart::builder().part_number(number.into()).set_e_tag(copied.e_tag);
        parts = parts.parts(part.set_checksum_crc32(copied.checksum_crc32).build());
    }
    let complete = client.complete_multipart_upload().bucket(&near.name).key("large").upload_id(&id);
    complete.multipart_upload(parts.build()).send().await.expect("it is completed");

    let copy = client.copy_object().bucket(&far.name).key("large");
    copy.copy_source(format!("{}/large", near.name)).send().await.expect("it is copied");

    let describe = async |bucket: &Bucket| {
        let asked = ["ETag", "Checksum", "ObjectParts", "ObjectSize"].map(ObjectAttributes::from);
        let get = client.get_object_attributes().bucket(&bucket.name).key("large");
        let told = get.set_object_attributes(Some(asked.into())).send().await.expect("it exists");
        assert!(told.object_size > Some(5 << 30));
        (told.e_tag.expect("an ETag"), told.checksum.expect("a checksum"), told.object_parts.expect("parts"))
    };
    assert_eq!(describe(&far).await, describe(&near).await);
    for number in 1..=PARTS {
        let get = client.get_object().bucket(&far.name).key("large").part_number(number.into());
        let body = get.send().await.expect("a part").body.collect().await.expect("the whole part");
        assert!(body.into_bytes()[..] == seed[range(number)], "part {number}");
    }
}

/// Moves an object back and forth by a copy and a delete, for as long as somebody watches.
async fn shuttle(buckets: [Bucket; 2], key: String, moves: watch::Sender<usize>) {
    for number in (0..).take_while(|number| moves.send(*number).is_ok()) {
        let (from, to) = (&buckets[number % 2], &buckets[(number + 1) % 2]);
        let copy =
            to.client.copy_object().bucket(&to.name).key(&key).copy_source(format!("{}/{key}", from.name));
        copy.send().await.expect("it is copied");
        from.delete(&key).await;
    }
}

// scale 11
#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_objects_that_move_between_groups_restores_them_all_to_one_node_and_to_five() {
    let (source, repository) = (with_groups(4, 2), scratch_dir());
    let buckets = [bucket_in(&source, 1).await, bucket_in(&source, 2).await];
    let through = |cluster: &Cluster, index| {
        [0, 1].map(|at| Bucket {
            client: sdk::patient_client(cluster.node(index)),
            name: buckets[at].name.clone(),
        })
    };
    let body = |number: u64| payload::bytes(number, if number.is_multiple_of(2) { 100 } else { 40_000 });
    let mut movers = Vec::new();
    for number in 0..12 {
        buckets[0].put(&number.to_string(), &body(number)).await;
        let (moves, mut progress) = watch::channel(0);
        let mover = tokio::spawn(shuttle(through(&source, 1), number.to_string(), moves));
        progress.wait_for(|moves| *moves >= 2).await.expect("it moves");
        movers.push((progress, mover));
    }
    esker_aws(source.node(0), &["backup", text(repository.path())]).success();
    for (progress, mover) in movers {
        drop(progress);
        mover.await.expect("no request failed");
    }

    for nodes in [1, 5] {
        let cluster =
            restored(nodes, repository.path(), &source.node(0).data_dir().join("identity.key"), &[]);
        cluster.await_groups(0, "each group has its bucket", |groups| {
            groups.iter().map(|it| &it["buckets"]).eq([1, 1].iter())
        });
        let [first, second] = through(&cluster, nodes - 1);
        for (number, key) in (0..12).map(|number| (number, number.to_string())) {
            assert!(
                first.get(&key).await.or(second.get(&key).await) == Some(body(number)),
                "{key} on {nodes}"
            );
        }
        cluster.await_served(&second.name).await;
    }
}

// scale 11
#[tokio::test(flavor = "multi_thread")]
async fn groups_are_salvaged_from_the_nodes_that_have_them() {
    let (mut cluster, repository) = (with_groups(4, 4), scratch_dir());
    for group in 0..=4 {
        fill(&bucket_in(&cluster, group).await, 0..4).await;
    }
    let expected = seen(&cluster).await;
    cluster.await_healthy();
    cluster.stop();
    // Neither of these has all groups, but together they have a replica of every group and blob.
    for index in [1, 2] {
        run(&mut cluster.node(index).command(&["salvage", text(repository.path())])).success();
    }
    let key = cluster.node(1).data_dir().join("identity.key");
    let check = ["restore", text(repository.path()), "--check", "--json"];
    let report: Value =
        serde_json::from_str(&run(&mut cluster.node(1).command(&check)).success()).expect("JSON");
    let flags = ["--accept-data-loss", "--backup", report["name"].as_str().expect("a name")];
    assert_eq!(seen(&restored(1, repository.path(), &key, &flags)).await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lone_node_with_several_groups_is_recovered_after_its_log_is_lost() {
    let mut cluster = Cluster::alone();
    cluster.set_groups(2);
    for group in 0..=2 {
        fill(&bucket_in(&cluster, group).await, 0..4).await;
    }
    let expected = seen(&cluster).await;
    assert!(cluster.node_mut(0).stop().success());
    std::fs::remove_dir_all(cluster.node(0).data_dir().join("wal")).expect("the directory is ours");
    run(&mut cluster.node(0).command(&["recover", "--accept-data-loss"])).success();
    cluster.node_mut(0).start();
    cluster.await_ready();
    assert_eq!(seen(&cluster).await, expected);
    cluster.await_served("in-2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn several_groups_are_told_apart_by_their_rows_when_their_keyspaces_have_lost_their_names() {
    let mut cluster = Cluster::alone();
    cluster.set_groups(4);
    // Group 2 has only a small object, and the last two have no bucket.
    for group in 0..=2 {
        let bucket = bucket_in(&cluster, group).await;
        bucket.put("small", bucket.name.as_bytes()).await;
        fill(&bucket, 0..if group == 2 { 0 } else { 4 }).await;
    }
    let expected = seen(&cluster).await;
    assert!(cluster.node_mut(0).stop().success());
    // The log would make up for rows that were not found.
    for lost in ["kv/keyspaces/0", "wal"] {
        std::fs::remove_dir_all(cluster.node(0).data_dir().join(lost)).expect("the directory is ours");
    }
    run(&mut cluster.node(0).command(&["recover", "--accept-data-loss"])).success();
    cluster.node_mut(0).start();
    cluster.await_ready();
    assert_eq!(seen(&cluster).await, expected);
    cluster.await_served(&bucket_in(&cluster, 4).await.name).await;
}
