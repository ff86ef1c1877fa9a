//! The warnings after a forced promotion (changes 25).

use super::{stored, versioned};
use crate::support::golden::{command, pinned, record_at};
use crate::support::mirrors::{Pair, READER, status, steer};
use crate::support::requests::group_at;
use esker_index::command::{CommandBody, MirrorChange};
use esker_index::outcome::Refusal;
use esker_index::query::ListMirrors;
use esker_index::records::SourceCheck;
use esker_types::{FormatLevel, Sequence, VersioningState};
use expect_test::expect_file;

fn force() -> CommandBody {
    steer(MirrorChange::Force { settings: Vec::new(), must_notify: true })
}

fn checked(heartbeat: u64) -> CommandBody {
    let check = Some(SourceCheck { must_notify: false, later_changes: Some(2), error: Some("why".into()) });
    steer(MirrorChange::Checked { heartbeat, check })
}

fn notice(sequence: Sequence) -> CommandBody {
    steer(MirrorChange::MirrorPromoted { reader: READER.into(), sequence })
}

#[test]
fn a_late_check_neither_replaces_a_newer_one_nor_revives_a_dismissed_warning() {
    let mut group = Pair::following(versioned(&["a"]), 0).mirror;
    group.run(force()).expect("it is promoted");
    assert!(group.answer(&ListMirrors {})[0].record.warnings.is_split());
    group.run(checked(0)).expect("it is recorded");
    assert_eq!(group.run(checked(0)), Err(Refusal::JobChanged));
    group.run(steer(MirrorChange::Dismiss)).expect("it is dismissed");
    assert_eq!(group.run(checked(1)), Err(Refusal::JobChanged));
    assert_eq!(group.answer(&ListMirrors {}), []);
}

#[test]
fn a_source_ignores_the_promotion_of_an_outdated_copy_of_its_mirror() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let outdated = status(&pair.mirror).sequence;
    pair.write([stored("b", 2)]);
    pair.catch_up();
    for (sequence, is_split) in [(outdated, false), (status(&pair.mirror).sequence, true)] {
        pair.write([notice(sequence)]);
        let record = status(&pair.source).record;
        assert_eq!((record.warnings.is_split(), record.has_mirrored()), (is_split, false));
    }
}

#[test]
fn warnings_need_level_six_and_their_bytes_are_pinned() {
    let (mut group, mut all) = (Pair::following(versioned(&["a"]), 0).mirror, Vec::new());
    for body in [force(), checked(0), notice(Sequence(3)), steer(MirrorChange::NewDenies)] {
        assert!(group_at(FormatLevel::Five, VersioningState::Enabled).run(body.clone()).is_err());
        group.run(body.clone()).expect("it is applied");
        all.push(("command", command(body)));
    }
    all.push(("command", command(steer(MirrorChange::Dismiss))));
    all.push(("row", record_at(FormatLevel::Six, status(&group).record)));
    pinned(&all, &expect_file!["../../golden/level-6-mirrors.txt"]);
}

#[test]
fn a_source_stops_warning_once_the_original_mirror_passes_the_promotion() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    pair.write([notice(status(&pair.mirror).sequence), stored("b", 2)]);
    pair.report();
    assert!(status(&pair.source).record.warnings.is_split(), "that report may predate the promotion");
    pair.catch_up();
    assert!(status(&pair.source).record.warnings.is_empty());
}
