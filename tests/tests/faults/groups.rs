//! All features at once, with their buckets in further Raft groups.

use e2e::cluster::Options;
use e2e::load::KeyRing;
use e2e::trial::Trial;

#[tokio::test(flavor = "multi_thread")]
async fn leaders_of_further_groups_are_killed_while_replicas_move_to_a_new_node() {
    let options = Options::nodes(3).args(&["--voters", "3"]);
    let mut trial = Trial::start_in_groups("three groups at 2+1", options, KeyRing::Present, "2+1", Some(3));
    trial.subscribe();
    trial.follow_changes();
    trial.thin_versions();
    let added = trial.cluster.add();
    trial.cluster.await_ready();
    trial.use_gateway(added);
    trial.await_whole();
    for victim in [0, 1] {
        let killed = trial.kill(victim);
        trial.note(&format!("without node {victim}: {}", trial.gap_since(killed)));
        trial.open_webhook();
        trial.revive(victim);
    }

    trial.cluster.await_groups(0, "the new node votes", |groups| {
        groups.iter().any(|group| trial.cluster.voters_of(group).contains(&added))
    });
    trial.await_writes(50);
    trial.finish();
}
