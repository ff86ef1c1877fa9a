//! The names of a backup repository's files, one on each line. They say who holds a lease, and what a prune deletes.

use crate::repository::{BLOB, DATA, Files, LIVE, ROWS, SALVAGED};
use crate::runtime::block_on;
use esker_backup::{Lease, Purpose};
use esker_env::ManualClock;
use esker_types::Timestamp;
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// Leases that have ended or expired, unused files of each kind, and a lease that still counts.
pub fn seeds() -> Vec<Vec<u8>> {
    let (id, digest) = ("07".repeat(16), "ab".repeat(16));
    [
        "leases/00000000000000a2-prune-until-19700101T020000Z\nleases/00000000000000a2-ended\n\
         leases/00000000000000a3-backup-until-19700101T003000Z"
            .to_owned(),
        format!("pieces/07/{id}{id}\nblobs/07/{id}-10\nblobs/07/.0123456789abcdef.tmp"),
        format!("blobs/07/{id}-1.{digest}\n{BLOB}.{digest}"),
        "leases/00000000000000a4-backup-until-19700101T020000Z".to_owned(),
    ]
    .map(String::into_bytes)
    .to_vec()
}

/// Prunes a repository that also has empty files of these names.
pub fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    for name in block_on(prune(&text)).1 {
        assert!(is_ours(name), "a prune deleted {name:?}, which Esker would not have written");
    }
}

/// Returns whether a rival's lease stopped it, and the files that it deleted.
async fn prune(names: &str) -> (bool, Vec<&str>) {
    let files = Files::golden();
    let added: Vec<&str> = names.lines().filter(|name| files.read(name).is_none()).collect();
    added.iter().for_each(|name| files.write(name, b""));

    let (repository, clock) = (files.repository(), ManualClock::new(Timestamp::from_millis(3_600_000)));
    let fresh = repository.catalog(LIVE).await.expect("a golden catalog");
    let lease = Lease::take(&repository, Purpose::Prune, 1, &clock).await.expect("a lease");
    let pruned = lease.prune(&fresh, &|_| true, &BTreeSet::new(), NonZeroUsize::MIN).await;

    for name in [&format!("backups/{LIVE}"), &format!("backups/{SALVAGED}"), ROWS, DATA, BLOB] {
        assert!(files.read(name).is_some(), "a prune deleted {name}, which is in use");
    }
    let deleted: Vec<&str> = added.iter().copied().filter(|name| files.read(name).is_none()).collect();
    let rival = pruned.ok().and_then(|pruned| pruned.rival);
    if let Some(rival) = &rival {
        assert!(added.contains(&rival.as_str()) && is_ours(rival), "{rival}");
        assert!(deleted.is_empty(), "a prune gives way to everybody");
    }
    (rival.is_some(), deleted)
}

/// Checks the shape of a name, independently of the repository's parsers.
fn is_ours(name: &str) -> bool {
    let is_hex = |text: &str, length| {
        text.len() == length && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    let is_blob = |folder: &str, data: &str, chunk: &str| {
        is_hex(data, 32)
            && data.ends_with(folder)
            && chunk.parse::<u32>().is_ok_and(|it| it.to_string() == chunk)
    };
    match Vec::from_iter(name.split(['/', '-', '.']))[..] {
        ["leases", holder, "ended"] => is_hex(holder, 16),
        ["leases", holder, "backup" | "prune", "until", time] => is_hex(holder, 16) && time.len() == 16,
        ["pieces" | "blobs", .., "", digits, "tmp"] => is_hex(&digits.to_ascii_lowercase(), 16),
        ["pieces", folder, id] => is_hex(id, 64) && id.starts_with(folder),
        ["blobs", folder, data, chunk] => is_blob(folder, data, chunk),
        ["blobs", folder, data, chunk, digest] => is_blob(folder, data, chunk) && is_hex(digest, 32),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_spent_leases_unused_files_and_a_rival() {
        let outcome = |seed: &Vec<u8>| {
            let (has_rival, deleted) = block_on(prune(std::str::from_utf8(seed).unwrap()));
            (has_rival, deleted.len())
        };
        let outcomes: Vec<_> = seeds().iter().map(outcome).collect();
        // Shards stay, because the repository has a salvaged backup.
        assert_eq!(outcomes, [(false, 3), (false, 3), (false, 0), (true, 0)]);
    }
}
