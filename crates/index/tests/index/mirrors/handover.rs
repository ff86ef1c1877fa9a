//! A source and its mirror change places (changes 25).

use super::{DAY_MILLIS, DAY_SECONDS, assert_equal, stored, versioned};
use crate::support::import::listed;
use crate::support::mirrors::{Pair, READER, attach, claim, forced, head, source, steer};
use crate::support::requests::BUCKET;
use esker_index::command::{AdjustTime, CommandBody, Handover, MirrorChange};
use esker_index::outcome::Refusal;
use esker_index::query::{PositionError, ReadForMirror};

const BACK: &str = "mirror.bucket.2";

pub(super) fn demote(successor: &str) -> CommandBody {
    let (source, successor) = (source(BACK), successor.to_owned());
    steer(MirrorChange::Demote { source, successor, ancestors: vec![BUCKET], keep_seconds: DAY_SECONDS })
}

#[test]
fn a_mirror_opens_only_with_the_last_change_of_its_source_which_then_follows_it() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    pair.write([stored("b", 2)]);
    attach(&mut pair.mirror, BACK);
    assert_eq!(pair.source.run(demote("stranger")), Err(Refusal::NoSuchReader));
    pair.source.now = pair.source.now.plus_millis(1_000);
    pair.write([demote(READER)]);
    assert_eq!(pair.source.run(stored("c", 3)), Err(Refusal::BucketIsMirror));

    let head = head(&pair.source, READER);
    assert!(head.has_handed_over && !attach(&mut pair.source.clone(), "other").has_handed_over);
    let handover = Some(Handover { position: head.state.position, horizon: head.horizon });
    let promote = steer(MirrorChange::Promote { handover, settings: Vec::new() });
    assert_eq!(pair.mirror.run(promote.clone()), Err(Refusal::PreconditionFailed));
    pair.catch_up();
    assert_eq!(pair.mirror.run(promote.clone()), Err(Refusal::TooEarly));
    pair.wait(1_000);
    pair.mirror.run(promote).expect("it is promoted");

    std::mem::swap(&mut pair.source, &mut pair.mirror);
    claim(&mut pair.mirror);
    pair.write([stored("c", 3)]);
    pair.catch_up();
    let shown = |group| listed(group).into_iter().map(|it| (it.key, it.record.id, it.record.last_modified));
    assert!(shown(&pair.mirror).eq(shown(&pair.source)) && shown(&pair.mirror).count() == 3);
}

#[test]
fn a_handover_that_began_during_a_jump_of_both_clocks_ends_after_their_correction() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    let real = pair.mirror.now;
    pair.wait(3 * DAY_MILLIS);
    pair.write([stored("b", 2)]);
    pair.catch_up();
    attach(&mut pair.mirror, BACK);
    pair.write([demote(READER)]);
    for group in [&mut pair.source, &mut pair.mirror] {
        group.run(AdjustTime::Confirm(real).into()).expect("the time is set back");
        group.now = real.plus_millis(600_000);
    }

    let last = head(&pair.source, READER);
    let handover = Some(Handover { position: last.state.position, horizon: last.horizon });
    pair.mirror.run(steer(MirrorChange::Promote { handover, settings: Vec::new() })).expect("it is promoted");
    pair.mirror.run(stored("c", 3)).expect("it takes writes");
    assert!(head(&pair.mirror, BACK).state.date > last.state.date);
}

// changes 3
#[test]
fn a_bucket_with_changes_of_its_own_cannot_follow_its_promoted_mirror() {
    let mut pair = Pair::following(versioned(&["a"]), 0);
    assert_equal(&pair);
    attach(&mut pair.mirror, BACK);
    pair.mirror.run(forced()).expect("it is promoted");
    pair.mirror.run(stored("b", 2)).expect("it takes writes");
    pair.write([stored("c", 3)]);
    let after = head(&pair.source, READER).state.position;
    let query = ReadForMirror { bucket: BUCKET, reader: BACK.into(), after, waits: false };
    assert_eq!(pair.mirror.answer(&query), Some(Err(PositionError::Diverged)));
}
