//! What becomes of given, kept and the cluster's keys.

use super::decide::{Decision, Known, Own, decide};
use super::last_start::{Digest, LastStart};
use crate::settings::RootKeys;
use esker_env::{Disk as _, Permissions, SeededRandom, SimDisk, read_file, write_atomically};
use esker_types::FormatLevel;
use std::path::Path;

fn keys(name: &str) -> RootKeys {
    RootKeys { access_key: "admin".to_owned(), secret_key: name.to_owned() }
}

/// The cluster's pairs; those with a `-` have been replaced, and end soon.
fn cluster(names: &str) -> Vec<Known> {
    let known = |name: &str| Known { keys: keys(name.trim_end_matches('-')), ends: name.ends_with('-') };
    names.split_whitespace().map(known).collect()
}

fn gave(name: &str) -> LastStart {
    LastStart::Gave((!name.is_empty()).then(|| Digest::new(&keys(name), [7; 32])))
}

/// The cluster's pairs afterwards, or `ignored`.
fn after(given: &str, used: &str, last: &LastStart, before: Option<&str>) -> String {
    let some = |name: &str| (!name.is_empty()).then(|| keys(name));
    let (given, used) = (some(given), some(used));
    let before = before.map(cluster);
    let own = Own { given: given.as_ref(), used: used.as_ref(), last, has_ended: false };
    let mut pairs = before.clone().unwrap_or_default();
    match decide(&own, before.as_deref()) {
        Decision::Agreed => {}
        Decision::Ignored => return "ignored".to_owned(),
        Decision::Add(keys) => pairs.push(Known { keys, ends: false }),
        Decision::Replace(keys, former) => {
            former.into_iter().for_each(|place| pairs[place].ends = true);
            pairs.retain(|pair| pair.keys != keys);
            pairs.push(Known { keys, ends: false });
        }
    }
    let name = |pair: &Known| pair.keys.secret_key.clone() + if pair.ends { "-" } else { "" };
    pairs.iter().map(name).collect::<Vec<String>>().join(" ")
}

#[test]
fn the_first_keys_are_those_in_force_given_else_kept_else_of_the_secret() {
    assert_eq!(after("a", "b", &LastStart::Unknown, None), "a");
    assert_eq!(after("", "b", &LastStart::Unknown, None), "b");
    assert_eq!(after("", "", &LastStart::Unknown, None), "");
}

#[test]
fn keys_of_nodes_that_had_different_ones_all_go_on_working() {
    assert_eq!(after("b", "", &LastStart::Unknown, Some("a")), "a b");
    assert_eq!(after("", "c", &LastStart::Unknown, Some("a b")), "a b c");
    assert_eq!(after("a", "", &LastStart::Unknown, Some("a b")), "a b");
    assert_eq!(after("", "a", &LastStart::Unknown, Some("a b")), "a b");
}

#[test]
fn changed_keys_become_the_cluster_s_and_the_former_ones_end_later() {
    assert_eq!(after("b", "", &gave("a"), Some("a")), "a- b");
    // The next node of the round has the same settings.
    assert_eq!(after("b", "", &gave("a"), Some("a- b")), "a- b");
    // One that restarts before its turn changes nothing back.
    assert_eq!(after("a", "", &gave("a"), Some("a- b")), "ignored");
    // Somebody thinks better of it.
    assert_eq!(after("a", "", &gave("b"), Some("a- b")), "b- a");
    // Another node's keys are none of this one's business.
    assert_eq!(after("c", "", &gave("a"), Some("a b")), "a- b c");
    // Who had none means all.
    assert_eq!(after("c", "", &gave(""), Some("a b")), "a- b- c");
}

#[test]
fn keys_that_were_given_before_are_no_wish_to_change_the_cluster_s() {
    assert_eq!(after("a", "", &gave("a"), Some("b")), "ignored");
    // Nor do settings without keys say anything.
    assert_eq!(after("", "", &gave("a"), Some("a")), "a");
    assert_eq!(after("", "c", &gave("a"), Some("a")), "a");
    // A new node that was given keys that had just been replaced.
    assert_eq!(after("a", "", &LastStart::Unknown, Some("a- b")), "ignored");
}

#[test]
fn keys_that_have_ended_come_back_only_by_a_recorded_change_of_the_settings() {
    let (old, now) = (keys("a"), cluster("b"));
    let decided = |given, last: LastStart| {
        decide(&Own { given, used: Some(&old), last: &last, has_ended: true }, Some(&now))
    };
    for last in [LastStart::Unknown, LastStart::Empty, LastStart::Corrupt, gave("a")] {
        assert!(decided(Some(&old), last) == Decision::Ignored);
    }
    assert!(decided(None, LastStart::Unknown) == Decision::Agreed);
    assert!(decided(Some(&old), gave("")) == Decision::Replace(old.clone(), vec![0]));
}

#[test]
fn a_node_remembers_what_its_settings_gave_and_does_not_tell_it() {
    let (disk, dir) = (SimDisk::new(), Path::new("/d"));
    disk.create_dir_all(dir).unwrap();
    assert_eq!(LastStart::read(&disk, dir).unwrap(), LastStart::Unknown);
    for level in [FormatLevel::Four, FormatLevel::Five] {
        LastStart::write(Some(&keys("a")), level, &disk, dir, &SeededRandom::new(1)).unwrap();
        let LastStart::Gave(Some(digest)) = LastStart::read(&disk, dir).unwrap() else { panic!("a digest") };
        assert!(digest.is_of(&keys("a")) && !digest.is_of(&keys("b")));
        LastStart::write(None, level, &disk, dir, &SeededRandom::new(1)).unwrap();
        let none = if level == FormatLevel::Four { LastStart::Empty } else { LastStart::Gave(None) };
        assert_eq!(LastStart::read(&disk, dir).unwrap(), none);
    }
}

#[test]
fn a_corrupt_record_of_the_last_start_revives_no_retired_keys() {
    let (disk, dir) = (SimDisk::new(), Path::new("/d"));
    let path = dir.join("root-keys.given");
    disk.create_dir_all(dir).unwrap();
    LastStart::write(Some(&keys("a")), FormatLevel::Five, &disk, dir, &SeededRandom::new(1)).unwrap();
    let sound = read_file(&disk, &path, 4096).unwrap().unwrap();
    let flipped = (0..sound.len()).map(|at| [&sound[..at], &[sound[at] ^ 1], &sound[at + 1..]].concat());
    let truncated = (1..sound.len()).map(|length| sound[..length].to_vec());
    for bytes in flipped.chain(truncated).chain([vec![0; sound.len()]]) {
        write_atomically(&disk, &path, &bytes, Permissions::OwnerOnly).unwrap();
        let last = LastStart::read(&disk, dir).unwrap();
        assert_eq!(after("a", "", &last, Some("b")), "ignored", "{bytes:?}");
        assert_eq!(after("b", "", &last, Some("b")), "b");
    }
    super::clear_corrupt_record(&disk, dir).unwrap();
    let last = LastStart::read(&disk, dir).unwrap();
    assert_eq!(after("c", "", &last, Some("b")), "b- c", "a reset takes effect");
}
