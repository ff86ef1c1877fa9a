//! `esker backup --keep` while clients write and delete: killed within its prune, and beside another backup.
//!
//! The repository is a bucket that stops the command at a chosen request, so no fault depends on timing.

use e2e::bucket::{Bucket, State};
use e2e::faulty_bucket::{Fault, FaultyBucket, Gate};
use e2e::output::Output;
use e2e::payload::Payload;
use e2e::program::run;
use e2e::report::{by_length, note};
use e2e::server::{ACCESS_KEY, Options, SECRET_KEY, Server, esker, scratch_dir};
use e2e::small_objects;
use e2e::wait::eventually;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, TryRecvError};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(120);
/// Each generation deletes so many objects and writes as many. It shares as many again with the one before.
const STEP: usize = 8;

/// A store with a known history, and its repository.
struct Site {
    source: Server,
    repository: FaultyBucket,
    /// Changes only between backups, so it is known what each must restore.
    settled: String,
    /// Changes during backups.
    busy: String,
    generation: usize,
    /// The generation of each backup that was listed.
    generations: BTreeMap<String, usize>,
}

/// A command that is running. Dropping it kills it.
struct Running(Child, Output);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Running {
    fn success(mut self) -> String {
        assert!(self.1.await_end(PATIENCE), "it does not end: {:?}", self.1.lines());
        let said = self.1.lines().join("\n");
        assert!(self.0.wait().expect("it has ended").success(), "{said}");
        said
    }
}

fn await_that(what: &str, running: &Running, holds: impl Fn() -> bool) {
    let held =
        eventually(what, PATIENCE, || holds().then_some(()).ok_or_else(|| running.1.lines().join("\n")));
    held.unwrap_or_else(|why| panic!("{why}"));
}

impl Site {
    /// Has two backups.
    async fn start() -> Site {
        let source = Server::start_with(Options::default().args(&["--inline-size", "1KiB"]));
        let settled = Bucket::create(&source, State::Unversioned).await.name;
        let busy = Bucket::create(&source, State::Unversioned).await.name;
        small_objects::put(&source, &settled, 0..2 * STEP);
        let (repository, generations) = (FaultyBucket::start(), BTreeMap::new());
        let mut site = Site { source, repository, settled, busy, generation: 0, generations };
        for _ in 0..2 {
            site.next_generation(|site| site.spawn("backup").success());
        }
        site
    }

    fn command(&self, line: &str) -> Command {
        let mut command = esker();
        command.args(line.split(' ')).arg("s3://backups/esker").env_clear().envs([
            ("AWS_ENDPOINT_URL", self.source.endpoint().as_str()),
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
            ("ESKER_BACKUP_ENDPOINT", self.repository.endpoint()),
            ("ESKER_BACKUP_ACCESS_KEY", "cloud"),
            ("ESKER_BACKUP_SECRET_KEY", "secret"),
        ]);
        command
    }

    fn spawn(&self, line: &str) -> Running {
        let child = self.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let (mut child, output) = (child.expect("it starts"), Output::default());
        output.collect(child.stdout.take().expect("piped"));
        output.collect(child.stderr.take().expect("piped"));
        Running(child, output)
    }

    /// Starts a command, and awaits that the gate stops it.
    fn spawn_until(&self, line: &str, gate: Gate) -> Running {
        self.repository.contents().gate = Some(gate);
        let running = self.spawn(line);
        await_that("the gate", &running, || !self.repository.contents().stopped.is_empty());
        running
    }

    /// Replaces some settled objects, and then takes backups while a client writes and deletes others.
    fn next_generation<T>(&mut self, back_up: impl FnOnce(&Site) -> T) -> T {
        let first = self.generation * STEP;
        small_objects::delete(&self.source, &self.settled, first..first + STEP);
        small_objects::put(&self.source, &self.settled, first + 2 * STEP..first + 3 * STEP);
        self.generation += 1;
        let site = &*self;
        let result = std::thread::scope(|scope| {
            let (_until_dropped, stop) = mpsc::channel::<()>();
            scope.spawn(move || {
                for number in (0..4).cycle().take_while(|_| stop.try_recv() == Err(TryRecvError::Empty)) {
                    small_objects::put(&site.source, &site.busy, number..number + 1);
                    small_objects::delete(&site.source, &site.busy, [(number + 1) % 4].into_iter());
                }
            });
            back_up(site)
        });
        for name in self.files("esker/backups/") {
            self.generations.entry(name).or_insert(self.generation);
        }
        result
    }

    /// The rest of the keys that begin like this.
    fn files(&self, prefix: &str) -> BTreeSet<String> {
        self.repository
            .contents()
            .objects
            .keys()
            .filter_map(|key| key.strip_prefix(prefix))
            .map(str::to_owned)
            .collect()
    }

    /// Restores each listed backup, which reads all of its files, and compares the settled objects. Returns their number.
    fn restore_all(&self) -> usize {
        let listed = run(&mut self.command("restore --list")).success();
        for name in listed.lines() {
            let dir = scratch_dir();
            let mut restore = self.command(&format!("restore --backup {name} --without-identity-key"));
            run(restore.arg("--data-dir").arg(dir.path())).success();
            let restored = Server::start_in(dir.path(), Options::default()).expect("it starts");
            let first = self.generations[name] * STEP;
            let numbers = first - STEP..first + 3 * STEP;
            small_objects::check(&restored, &self.settled, numbers, |it| {
                (first..first + 2 * STEP).contains(&it)
            });
        }
        listed.lines().count()
    }

    /// Does what the manual says about the lease of a killed command.
    fn remove_the_lease_of_a_killed_prune(&self) {
        let leases = self.files("esker/leases/");
        let holders = leases.iter().filter(|name| name.contains("-prune-")).map(|name| &name[..16]);
        let open: Vec<_> = holders.filter(|holder| !leases.contains(&format!("{holder}-ended"))).collect();
        assert_eq!(open.len(), 1, "{leases:?}");
        self.repository
            .contents()
            .objects
            .retain(|key, _| !key.starts_with(&format!("esker/leases/{}", open[0])));
    }

    /// Asserts that one more run leaves nothing but the files that its backup reads.
    fn clean_up(&mut self) {
        self.next_generation(|site| site.spawn("backup --keep 1").success());
        self.repository.contents().requests.clear();
        assert_eq!(self.restore_all(), 1);
        let requests = std::mem::take(&mut self.repository.contents().requests);
        let read = requests.iter().filter_map(|request| request.strip_prefix("GET ")).map(str::to_owned);
        let (leases, others): (BTreeSet<_>, BTreeSet<_>) =
            self.files("").into_iter().partition(|key| key.contains("/leases/"));
        assert_eq!(others, read.collect());
        assert_eq!(leases.len(), 2, "only the last prune's: {leases:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prune_that_is_killed_leaves_whole_backups_and_the_next_one_cleans_up() {
    let (seed, mut site) = (e2e::trial::seed(), Site::start().await);
    note(&format!("killed prunes: ESKER_SEED={seed}"));
    let mut random = Payload::new(seed);
    // At least two backups go each time, and with them at least so many files of each folder.
    let stages = [("blobs", 2 * STEP as u64), ("pieces", 4), ("backups", 2)];
    for (folder, deletions) in stages.into_iter().cycle().take(by_length(3, 60)) {
        site.next_generation(|site| site.spawn("backup").success());
        let passes = random.next_word() % deletions;
        let gate = Gate { prefix: format!("DELETE esker/{folder}/"), passes, fault: Fault::Stall };
        let status = site.next_generation(|site| {
            let mut running = site.spawn_until("backup --keep 2", gate);
            running.0.kill().expect("it runs");
            running.0.wait().expect("it ends")
        });
        assert_eq!(status.signal(), Some(9), "{folder} {passes}");
        let undeleted = site.repository.open_gate();
        assert!(site.files("").contains(&undeleted[0]), "it was killed with deletions left");
        assert!(site.restore_all() >= 2);
        site.remove_the_lease_of_a_killed_prune();
    }
    site.clean_up();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_waits_for_a_running_prune_and_a_prune_gives_way_to_a_running_backup() {
    let mut site = Site::start().await;
    site.next_generation(|site| {
        let gate = Gate { prefix: "DELETE esker/pieces/".to_owned(), passes: 1, fault: Fault::Pause };
        let pruning = site.spawn_until("backup --keep 1", gate);
        let second = site.spawn("backup");
        await_that("the wait", &second, || {
            second.1.lines().iter().any(|line| line.contains("is being pruned"))
        });
        assert_eq!(site.files("esker/backups/").len(), 1);
        site.repository.open_gate();
        assert!(pruning.success().contains("Removed 2 old backups"));
        second.success();
    });
    site.next_generation(|site| {
        // This backup has written files that no catalog names yet. Only its own request stays paused.
        let gate = Gate { prefix: "PUT esker/backups/".to_owned(), passes: 0, fault: Fault::Pause };
        let slow = site.spawn_until("backup", gate);
        site.repository.contents().gate.as_mut().expect("it was set").passes = u64::MAX;
        assert!(site.spawn("backup --keep 1").success().contains("Pruned nothing"));
        site.repository.open_gate();
        slow.success();
    });
    assert_eq!(site.restore_all(), 4);
    site.clean_up();
}
