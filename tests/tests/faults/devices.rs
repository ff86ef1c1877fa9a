//! Directories that look like disks of their own, but are subvolumes of one device or bind mounts of a bare mount point.

use crate::mounts::{Bound, Image};
use e2e::cluster::{Cluster, Options, PATIENCE};
use e2e::program::{esker_aws, run};
use e2e::server::{Server, scratch_dir};
use e2e::small_disk::SmallDisk;
use std::path::Path;

fn server(root: &Path) -> Cluster {
    let mut cluster = Cluster::stopped_alone(Options::nodes(0).data(root.to_owned()).node_per_disk(3));
    cluster.node_mut(0).forbid_shared_device();
    cluster
}

fn stop(cluster: &mut Cluster) {
    assert!(cluster.node_mut(0).stop().success(), "{}", cluster.node(0).logs());
}

/// Replaces the third disk, and returns the devices of all three.
fn replace(cluster: &Cluster) -> [String; 3] {
    cluster.await_status(0, "the disk is accepted", PATIENCE, |_| {
        let done = cluster.admin(0, &["disk", "replace", &cluster.node(0).disk_address(3)]);
        if done.code == Some(0) { Ok(()) } else { Err(done.stderr) }
    });
    cluster.await_status(0, "all disks run", PATIENCE, |status| {
        let disks = [0, 1, 2].map(|at| &status.value()["disks"][at]);
        match disks.iter().all(|disk| disk["state"] == "running") {
            true => Ok(disks.map(|disk| disk["devices"][0].as_str().expect("a device").to_owned())),
            false => Err(status.to_string()),
        }
    })
}

#[test]
fn subvolumes_of_one_device_form_no_new_store_but_an_existing_one_starts_and_replaces_a_disk() {
    let root = scratch_dir();
    let image = Image::btrfs(root.path().join("node-1"));
    for name in ["d1", "d2", "d3"] {
        image.subvolume(name);
    }
    let mut cluster = server(root.path());
    let told = run(&mut cluster.node(0).command(&["server"])).failure();
    assert!(told.contains(&format!("on the same device ({})", image.device())), "{told}");

    // The flag leaves no trace, so this is the store that an earlier release formed without it.
    cluster.node_mut(0).start_with(&["--allow-shared-device"]);
    cluster.await_healthy();
    stop(&mut cluster);
    std::fs::rename(cluster.node(0).disk(3), image.at.join("old")).expect("it is ours");
    image.subvolume("d3");
    cluster.node_mut(0).start();
    cluster.node(0).await_line("some disks share a device", PATIENCE);
    assert_eq!(replace(&cluster), [image.device(), image.device(), image.device()]);
    cluster.await_healthy();
    let status = cluster.status(0).expect("it answers");
    assert_eq!(status.value()["redundancy"]["without_data_loss"]["disks"], 0, "{status}");
    stop(&mut cluster);
}

#[test]
fn neither_a_bound_mount_point_nor_a_part_of_another_disk_replaces_a_separate_disk() {
    let root = scratch_dir();
    let mut cluster = server(root.path());
    let host = Image::new(root.path().join("host"));
    let first = Image::btrfs(root.path().join("first"));
    let [second, third, new] =
        ["second", "third", "new"].map(|name| Image::sized(root.path().join(name), 2 << 30));
    let bind = |from: &Path, disk: usize| Bound::new(from, root.path().join(format!("node-1/d{disk}")));
    let (_staying, failing) = ([bind(&first.subvolume("one"), 1), bind(&second.at, 2)], bind(&third.at, 3));
    cluster.node_mut(0).start();
    cluster.await_healthy();
    stop(&mut cluster);
    drop(failing);
    cluster.node_mut(0).start();

    let bare = host.at.join("d3");
    std::fs::create_dir(&bare).expect("it is ours");
    for (dir, why) in [(bare, "a bind mount of a directory"), (first.subvolume("two"), "on the same device")]
    {
        let _bound = bind(&dir, 3);
        cluster.await_status(0, "the directory is refused", PATIENCE, |_| {
            let done = cluster.admin(0, &["disk", "replace", &cluster.node(0).disk_address(3)]);
            assert_ne!(done.code, Some(0), "{}", done.stdout);
            if done.stderr.contains(why) { Ok(()) } else { Err(done.stderr) }
        });
    }
    let _bound = bind(&new.at, 3);
    assert_eq!(replace(&cluster), [&first, &second, &new].map(Image::device));
    assert!(!cluster.node(0).logs().contains("share a device"));
    stop(&mut cluster);
}

#[test]
fn a_restore_writes_nothing_while_one_of_its_disks_is_not_mounted() {
    let (root, backup, old) = (scratch_dir(), scratch_dir(), Server::start());
    let repository = backup.path().to_string_lossy();
    esker_aws(&old, &["backup", &repository]).success();
    let cluster = server(root.path());
    let node = cluster.node(0);
    let _mounted = [1, 2].map(|disk| SmallDisk::at(&node.disk(disk)));
    std::fs::create_dir_all(node.disk(3)).expect("it is ours");
    let restore = || run(&mut node.command(&["restore", &repository, "--without-identity-key"]));
    let told = restore().failure();
    assert!(told.contains("d3 can't be used: no disk seems to be mounted there"), "{told}");
    assert!((1..=3).all(|disk| node.disk(disk).read_dir().expect("it is there").next().is_none()));
    let _third = SmallDisk::at(&node.disk(3));
    restore().success();
}

fn await_sharers(cluster: &Cluster, expected: [u64; 3]) {
    cluster.await_status(0, &format!("the nodes share space with {expected:?} others"), PATIENCE, |status| {
        let sharers = [0, 1, 2].map(|at| {
            let mut nodes = status.value()["nodes"].as_array()?.iter();
            nodes.find(|it| it["address"] == cluster.node(at).cluster_address())?["disk"]["other_sharers"]
                .as_u64()
        });
        if sharers == expected.map(Some) { Ok(()) } else { Err(status.to_string()) }
    });
}

#[test]
fn servers_divide_the_free_space_of_one_file_system_unless_they_declare_otherwise() {
    let root = scratch_dir();
    let _own = SmallDisk::of_node(root.path(), 0);
    let mut cluster = Cluster::start(Options::nodes(3).data(root.path().to_owned()));
    await_sharers(&cluster, [0, 1, 1]);
    for (at, sharing, expected) in
        [(1, "pool:a", [0, 1, 1]), (0, "pool:b", [0, 1, 1]), (2, "none", [0, 0, 0]), (0, "pool:a", [1, 1, 0])]
    {
        cluster.node_mut(at).set_env("ESKER_SPACE_SHARING", sharing);
        cluster.node_mut(at).restart();
        await_sharers(&cluster, expected);
    }
    for mistake in ["None", "a", "pool:", "pool: a", "pool:a,pool:b"] {
        let told = run(&mut cluster.node(1).command(&["server", "--space-sharing", mistake])).failure();
        assert!(told.contains("auto, none or pool:NAME"), "{mistake}: {told}");
    }
}
