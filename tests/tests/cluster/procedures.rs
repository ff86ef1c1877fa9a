//! The manual's procedures for replacing, growing and restoring, however the cluster was formed, and for its first node too.

use super::objects::{assert_all_there, fill};
use e2e::bucket::{Bucket, State};
use e2e::cluster::{Cluster, Node, Options, PATIENCE};
use e2e::program::{esker_aws, run};
use e2e::server::scratch_dir;
use e2e::wait::eventually;
use std::path::Path;

/// Three servers with objects, and the one that a procedure is about.
struct Site {
    cluster: Cluster,
    bucket: Bucket,
    /// The id that the cluster must have afterwards.
    id: String,
    subject: usize,
}

/// A server that is never the subject.
const WITNESS: usize = 2;

impl Site {
    async fn new(form: fn(Options) -> Cluster, disks: usize, subject: usize) -> Site {
        let cluster = form(Options::nodes(3).node_per_disk(disks));
        let id = cluster.await_settled(WITNESS).cluster();
        let bucket = Bucket::create(cluster.node(subject), State::Unversioned).await;
        fill(&bucket, 0..12).await;
        cluster.await_settled(WITNESS);
        Site { cluster, bucket, id, subject }
    }

    fn node(&mut self) -> &mut Node {
        self.cluster.node_mut(self.subject)
    }

    fn address(&self, index: usize) -> String {
        self.cluster.node(index).cluster_address()
    }

    /// Repeats a command that is refused until the cluster is ready for it.
    fn admin(&self, index: usize, args: &[&str]) {
        let done = eventually(&args.join(" "), PATIENCE * 2, || match self.cluster.admin(index, args) {
            told if told.code == Some(0) => Ok(()),
            told => Err(told.stderr),
        });
        done.unwrap_or_else(|why| panic!("{why}"));
    }

    /// All servers are one store, which has every object and takes writes, also after it loses one more.
    async fn verify(mut self) {
        self.cluster.await_ready();
        let mut running: Vec<usize> = (0..self.cluster.nodes().len()).collect();
        running.retain(|index| self.cluster.node(*index).is_running());
        for index in &running {
            assert_eq!(self.cluster.status(*index).expect("a status").cluster(), self.id);
        }
        self.cluster.await_status(WITNESS, "every node has data", PATIENCE, |status| {
            let mut addresses = running.iter().flat_map(|index| self.cluster.node(*index).addresses());
            let idle = addresses
                .find(|address| status.active(address).is_none_or(|node| node.placement_groups == 0));
            idle.map_or(Ok(()), Err)
        });
        self.cluster.await_settled(WITNESS);
        self.cluster.node_mut(WITNESS).kill9();
        self.cluster.await_served(&self.bucket.name).await;
        for index in running.into_iter().filter(|index| *index != WITNESS) {
            assert_all_there(&self.cluster, index, &self.bucket, 0..12).await;
        }
    }

    fn replace_in_place(&mut self) {
        self.node().kill9();
        self.node().wipe();
        self.node().start();
    }

    fn rejoin_as_new(&mut self) {
        let status = self.cluster.status(WITNESS).expect("a status");
        let old = status.active(&self.address(self.subject)).expect("it is active").id;
        self.node().kill9();
        if !self.node().command(&[]).get_args().any(|arg| arg == "--peers" || arg == "--join") {
            let refusal = run(&mut self.node().command(&["server", "--rejoin-as-new", &old])).failure();
            assert!(refusal.contains("name a member with --join"), "{refusal}");
            let seed = self.address(WITNESS);
            self.node().set_belongs(&["--join", &seed]);
        }
        self.node().start_with(&["--rejoin-as-new", &old]);
        self.node().await_line("replaced-1", PATIENCE);
    }

    fn replace_at_another_address(&mut self) {
        self.node().kill9();
        self.cluster.add();
        self.admin(WITNESS, &["node", "replace", &self.address(self.subject)]);
    }

    fn return_after_removal(&mut self) {
        self.replace_at_another_address();
        self.cluster.await_settled(WITNESS);
        let old = self.address(self.subject);
        let nodes = self.cluster.status(WITNESS).expect("a status").nodes();
        if let Some(lost) = nodes.iter().find(|node| node.address == old && node.state == "lost") {
            self.admin(WITNESS, &["node", "remove", &lost.id]);
        }
        self.replace_in_place();
    }

    fn replace_a_disk(&mut self) {
        self.node().kill9();
        self.node().unmount(1);
        self.node().start();
        let disk = self.node().disk_address(1);
        self.admin(WITNESS, &["disk", "replace", &disk]);
    }

    fn add_a_disk(&mut self) {
        std::fs::create_dir(self.node().disk(3)).expect("its place is free");
        self.node().set_disks(3);
        self.node().restart();
    }

    fn add_by_command(&mut self) {
        let new = self.cluster.add_with(&["--await-join"]);
        self.admin(self.subject, &["node", "add", &self.address(new)]);
    }

    fn add_by_join_and_remove(&mut self) {
        let old = self.address(self.subject);
        self.cluster.add_with(&["--join", &old]);
        self.admin(WITNESS, &["node", "drain", &old]);
        self.admin(WITNESS, &["node", "remove", &old]);
        self.node().kill9();
        // Its flags may name only the node that is gone.
        self.cluster.node_mut(WITNESS).restart();
    }

    fn restore_a_backup(&mut self) {
        let repository = scratch_dir();
        esker_aws(&*self.node(), &["backup", &repository.path().to_string_lossy()]).success();
        self.cluster.stop();
        self.restore(repository.path(), &[]);
    }

    fn salvage_the_survivor(&mut self) {
        let repository = scratch_dir();
        (0..3).for_each(|index| self.cluster.node_mut(index).kill9());
        run(self.node().command(&["salvage"]).arg(repository.path())).success();
        self.restore(repository.path(), &["--accept-data-loss"]);
    }

    /// Restores onto the same machines, which all need `--peers` for that.
    fn restore(&mut self, repository: &Path, flags: &[&str]) {
        let keys = scratch_dir();
        let key = keys.path().join("identity.key");
        std::fs::copy(self.node().data_dir().join("identity.key"), &key).expect("every node has it");
        let peers = [0, 1, 2].map(|index| self.address(index)).join(",");
        for index in 0..3 {
            let node = self.cluster.node_mut(index);
            node.wipe();
            node.set_belongs(&["--peers", &peers]);
            run(node.command(&["restore"]).arg(repository).arg("--identity-key").arg(&key).args(flags))
                .success();
        }
        (0..3).for_each(|index| self.cluster.node_mut(index).start());
        let restored = self.cluster.await_settled(WITNESS).cluster();
        assert_ne!(std::mem::replace(&mut self.id, restored), self.id);
    }
}

/// Four tests of a procedure on servers with so many `--disk`s. The attribute is for the hardest, which otherwise always runs.
macro_rules! matrix {
    ($(#[$long:meta])? $name:ident, $procedure:ident, $disks:expr) => {
        mod $name {
            use super::{Cluster, Site};
            matrix!(@case $(#[$long])? first_node_of_join, grown, 0, $procedure, $disks);
            matrix!(@long later_node_of_join, grown, 1, $procedure, $disks);
            matrix!(@long first_node_of_peers, start, 0, $procedure, $disks);
            matrix!(@long later_node_of_peers, start, 1, $procedure, $disks);
        }
    };
    (@long $($case:tt)*) => {
        matrix!(@case #[ignore = "only with --long: the first node of a grown cluster is the hardest case"] $($case)*);
    };
    (@case $(#[$long:meta])? $name:ident, $form:ident, $subject:expr, $procedure:ident, $disks:expr) => {
        #[tokio::test(flavor = "multi_thread")]
        $(#[$long])?
        async fn $name() {
            let mut site = Site::new(Cluster::$form, $disks, $subject).await;
            site.$procedure();
            site.verify().await;
        }
    };
}

matrix!(replace_in_place, replace_in_place, 0);
matrix!(
    #[ignore = "only with --long: after moving its files, the node joins as in replace_in_place"]
    rejoin_as_new,
    rejoin_as_new,
    0
);
matrix!(
    #[ignore = "only with --long: replace_in_place does this with a data directory"]
    replace_all_disks,
    replace_in_place,
    2
);
matrix!(
    #[ignore = "only with --long: settings declares a node lost"]
    replace_at_another_address,
    replace_at_another_address,
    0
);
matrix!(
    #[ignore = "only with --long: disk_commands replaces disks"]
    replace_a_disk,
    replace_a_disk,
    2
);
matrix!(
    #[ignore = "only with --long: disks adds one"]
    add_a_disk,
    add_a_disk,
    2
);
matrix!(
    #[ignore = "only with --long: replace_in_place invites a node too"]
    add_by_command,
    add_by_command,
    0
);
matrix!(
    #[ignore = "only with --long: faults::growth adds and drains a node"]
    add_by_join_and_remove,
    add_by_join_and_remove,
    0
);
matrix!(
    #[ignore = "only with --long: backup restores a cluster"]
    restore_a_backup,
    restore_a_backup,
    0
);
matrix!(
    #[ignore = "only with --long: backup salvages a survivor"]
    salvage_the_survivor,
    salvage_the_survivor,
    0
);
matrix!(
    #[ignore = "only with --long: a node is given up only after 10 s"]
    return_after_removal,
    return_after_removal,
    0
);
