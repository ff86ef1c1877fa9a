//! What a start that applies a file knows: which users and keys were removed, and which files came before.

use super::world::{World, element};
use crate::revocations::DIGESTS_MAX;
use crate::{AppliedFiles, Directory, FileStart, FileStep, StartId};
use esker_types::FormatLevel;
use proptest::prelude::*;

fn known(world: &World, names: &str) -> String {
    let names = names.split(' ').map(str::to_owned).collect();
    Vec::from_iter(world.directory.ever_existing(names)).join(" ")
}

fn import_and_remove(world: &mut World, id: &str) {
    world.by_root(&format!("ImportAccessKey UserName=anna AccessKeyId={id} SecretAccessKey=12345678"));
    world.by_root(&format!("DeleteAccessKey UserName=anna AccessKeyId={id}"));
}

#[test]
fn removals_are_recorded_from_level_six_on() {
    for (level, expected) in [(FormatLevel::Five, ""), (FormatLevel::Six, "key/one user/anna user/berta")] {
        let mut world = World { level, ..World::new() };
        world.by_root("CreateUser UserName=Anna");
        world.by_root("ImportAccessKey UserName=anna AccessKeyId=one SecretAccessKey=12345678");
        world.by_root("ImportAccessKey UserName=anna AccessKeyId=two SecretAccessKey=12345678 DryRun=true");
        world.by_root("UpdateUser UserName=anna NewUserName=berta");
        world.by_root("DeleteUser UserName=berta Cascade=true");
        assert_eq!(known(&world, "key/one key/two user/anna user/berta user/carl"), expected);
        assert_eq!(world.rows.is_empty(), expected.is_empty());
    }
}

#[test]
fn no_number_of_removals_makes_an_imported_key_new_again() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    import_and_remove(&mut world, "leaked");
    assert_eq!(known(&world, "key/AKIANEW"), "");
    let mut first = None;
    for _ in 0..DIGESTS_MAX {
        let id = element(&world.by_root("CreateAccessKey UserName=anna"), "AccessKeyId");
        world.by_root(&format!("DeleteAccessKey UserName=anna AccessKeyId={id}"));
        first.get_or_insert(format!("key/{id}"));
    }
    let forgotten = first.unwrap();
    assert_eq!(known(&world, &forgotten), forgotten);
    let names = "key/leaked key/new user/anna user/berta";
    assert_eq!(known(&world, names), "key/leaked user/anna");
    (0..DIGESTS_MAX).for_each(|number| import_and_remove(&mut world, &format!("key-{number}")));
    assert_eq!(known(&world, names), "key/leaked key/new user/anna");
    assert_eq!(known(&world, "key/leaked user/berta"), "key/leaked", "also under another user");
    assert!(world.rows.values().map(bytes::Bytes::len).sum::<usize>() < 24 << 10);
}

#[test]
fn a_store_that_is_older_than_its_record_doubts_all_names() {
    let (all, mut files) = ("key/one user/anna", AppliedFiles::default());
    run(&mut files, &start(1, "a"));
    for (version, row, expected) in [
        (2, None, ""),
        (3, None, all),
        (9, Directory::begin_revocations(0), ""),
        (9, Some(files.row()), all),
        (1, Some(Directory::doubt_all_names()), all),
    ] {
        let mut world = World::new();
        world.directory.apply(version, row).unwrap();
        world.directory.apply(version + 1, world.directory.doubt_unrecorded()).unwrap();
        assert_eq!((known(&world, all).as_str(), world.directory.doubt_unrecorded()), (expected, None));
    }
}

#[test]
fn the_rows_keep_their_format() {
    let mut world = World::new();
    world.by_root("CreateUser UserName=anna");
    world.by_root("DeleteUser UserName=anna");
    let row = r#"{"version":1,"named":[11740528878044119906],"generated":[],"has_overflowed":false}"#;
    assert_eq!(world.rows["revocations/866"], row);

    let mut files = AppliedFiles::default();
    run(&mut files, &start(1, "a"));
    files.begin(&start(2, "b"), None);
    let row = r#"{"version":1,"settled":["a"],"unfinished":["b"],"nodes":["n2"],"claim":{"start":2,"node":"n2","renewals":0},"attempts":2}"#;
    assert_eq!(files.row(), ("applied-files/all".to_owned(), Some(row.into())));
    world.directory.apply(3, [files.row()]).unwrap();
    assert_eq!(*world.directory.applied_files(), files);
    let without_count = row.replace(r#","attempts":2"#, "");
    world.directory.apply(4, [(files.row().0, Some(without_count.into()))]).unwrap();
    assert!(world.directory.applied_files().is_claimed_by(StartId(2)));
}

fn start(node: u64, file: &str) -> FileStart {
    FileStart {
        id: StartId(node),
        node: format!("n{node}"),
        is_first: false,
        file: file.to_owned(),
        postponed_at: None,
    }
}

/// A start that succeeds, after waiting out any claim.
fn run(files: &mut AppliedFiles, start: &FileStart) -> FileStep {
    let step = match files.begin(start, None) {
        FileStep::Wait(claim) => files.begin(start, Some(&claim)),
        step => step,
    };
    assert!(step != FileStep::Apply || files.finish(start.id, false));
    step
}

#[test]
fn only_a_node_that_had_the_newest_file_goes_back_to_an_older_one() {
    use FileStep::{Apply, Outdated, Unchanged};
    let files = &mut AppliedFiles::default();
    let starts = [(1, "a"), (2, "a"), (1, "b"), (2, "a"), (2, "b"), (2, "a"), (1, "b")];
    let steps = starts.map(|(node, file)| run(files, &start(node, file)));
    assert_eq!(steps, [Apply, Unchanged, Apply, Outdated, Unchanged, Apply, Outdated]);
    assert_eq!(run(files, &FileStart { is_first: true, ..start(2, "b") }), Outdated, "it was replaced");
    assert_eq!(run(files, &start(2, "b")), Outdated);
}

#[test]
fn a_claim_is_taken_over_only_if_it_was_not_renewed() {
    let (mut files, one, two) = (AppliedFiles::default(), start(1, "a"), start(2, "b"));
    assert_eq!(files.begin(&one, None), FileStep::Apply);
    let FileStep::Wait(seen) = files.begin(&two, None) else { panic!("the file is claimed") };
    assert!(files.renew(one.id));
    assert!(matches!(files.begin(&two, Some(&seen)), FileStep::Wait(_)));
    assert_eq!(run(&mut files, &two), FileStep::Apply);
    assert!(!files.renew(one.id) && !files.finish(one.id, false));
    assert_eq!(files.begin(&one, None), FileStep::Outdated);
}

#[test]
fn going_back_from_an_unfinished_file_applies_nothing() {
    let files = &mut AppliedFiles::default();
    run(files, &start(1, "a"));
    assert_eq!(files.begin(&start(1, "b"), None), FileStep::Apply);
    assert_eq!(run(files, &start(1, "a")), FileStep::Unchanged);
    assert!(files.is_partial() && !files.is_claimed_by(StartId(1)));
    assert_eq!(run(files, &start(2, "b")), FileStep::Outdated);
    assert_eq!(run(files, &start(1, "b")), FileStep::Apply);
    assert!(!files.is_partial());
}

#[test]
fn a_match_is_not_confirmed_if_another_file_was_tried_since_the_comparison() {
    let (files, other) = (&mut AppliedFiles::default(), start(1, "b"));
    let fail = |files: &mut AppliedFiles| {
        let before = files.clone().without_renewals();
        assert!(files.begin(&other, None) == FileStep::Apply && files.release(other.id));
        assert_ne!(files.clone().without_renewals(), before, "each attempt shows in the row");
    };
    run(files, &start(1, "a"));
    fail(files);
    fail(files);
    assert!(!files.confirm("a", &files.clone()), "the other file is unfinished");
    run(files, &start(1, "a"));
    let compared = files.clone();
    fail(files);
    run(files, &start(1, "a"));
    assert!(!files.confirm("a", &compared) && files.is_partial());
    assert!(files.confirm("a", &files.clone()) && !files.is_partial());
}

#[test]
fn a_postponed_file_yields_to_one_that_was_recorded_meanwhile() {
    let files = &mut AppliedFiles::default();
    let postponed = |node, file| FileStart { postponed_at: Some(String::new()), ..start(node, file) };
    let steps = [(1, "b"), (2, "a"), (3, "b")].map(|(node, file)| run(files, &postponed(node, file)));
    assert_eq!(steps, [FileStep::Apply, FileStep::Outdated, FileStep::Unchanged]);
}

proptest! {
    /// Whatever was begun, failed or killed before.
    #[test]
    fn a_rolling_restart_leaves_its_file_applied_or_marked_as_partial(
        earlier in prop::collection::vec((0..3_u64, "[abc]", 0..3), 0..20),
        wanted in "[abc]",
    ) {
        let (mut files, mut in_store) = (AppliedFiles::default(), None);
        for (node, file, fate) in earlier {
            let start = start(node, &file);
            match files.begin(&start, None) {
                FileStep::Unchanged => prop_assert!(files.is_partial() || in_store == Some(file)),
                FileStep::Apply => {
                    in_store = (fate == 0 && files.finish(start.id, false)).then_some(file);
                    prop_assert!(fate != 1 || files.release(start.id));
                }
                FileStep::Outdated | FileStep::Wait(_) => {}
            }
        }
        let applied = (0..3).filter(|node| run(&mut files, &start(*node, &wanted)) == FileStep::Apply).count();
        prop_assert_eq!(files.newest(), &wanted);
        prop_assert_eq!(applied, usize::from(in_store != Some(wanted) && !files.is_partial()));
    }
}
