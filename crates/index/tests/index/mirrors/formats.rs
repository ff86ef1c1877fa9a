//! The bytes of mirrors: commands, rows and queries. Queries' answers also travel between clusters.

use super::{DAY_SECONDS, handover, stored, versioned, wipe};
use crate::support::golden::{command, pinned, query};
use crate::support::mirrors::{Pair, READER, advance, head, position, source, steer};
use crate::support::requests::{BUCKET, create_upload};
use bytes::Bytes;
use esker_index::command::{CommandBody, Guard, Handover, MirrorChange, MirrorStep, StartMirror};
use esker_index::keys::RowKind;
use esker_index::query::{CopyForMirror, GetMirror, GetSourceHead, ListMirrors, Query, ReadForMirror};
use esker_index::records::{CopyCursor, SettingKind};
use esker_types::Timestamp;
use expect_test::expect_file;

#[test]
fn the_bytes_of_mirrors_are_pinned() {
    let mut before = Pair::new(versioned(&["gone"]), 0);
    wipe(&mut before);
    before.wait(1_000);
    before.write([stored("a", 2)]);
    let (bucket, mut pair) = (BUCKET, Pair::new(before.source, DAY_SECONDS));
    let (at, state) = (position(&pair.mirror), head(&pair.source, READER).state);
    let settings = vec![(SettingKind(1), Bytes::from_static(b"policy"))];
    let handover = Some(Handover { position: at, horizon: Timestamp(5) });
    let mut commands = vec![
        (
            "start",
            StartMirror { bucket, source: source(READER), state, keep_seconds: 1, rate: Some(2) }.into(),
        ),
        ("stage", CommandBody::from(create_upload("a")).with(Guard::Mirroring)),
        ("demote", handover::demote(READER)),
        ("promote", steer(MirrorChange::Promote { handover, settings: settings.clone() })),
        ("discard", steer(MirrorChange::Discard)),
        ("set", steer(MirrorChange::Set { keep_seconds: Some(3), rate: Some(4) })),
        ("pause", steer(MirrorChange::Pause(true))),
        ("claim", steer(MirrorChange::Claim { heartbeat: 5, claim: 6 })),
        ("renew", advance(MirrorStep::Renew)),
        ("fail", advance(MirrorStep::Fail("why".into()))),
    ];
    pair.write([stored("b", 3)]);
    // The settings, four pages of the copy, and one of changes.
    for number in 0..6 {
        let step = if number == 0 { MirrorStep::Settings(7, settings.clone()) } else { pair.next_step(9) };
        pair.mirror.run(advance(step.clone())).expect("it is applied");
        commands.push(("step", advance(step)));
    }
    let reader = READER.to_owned();
    let copy = CopyForMirror { bucket, at: Some((reader.clone(), at)), cursor: CopyCursor::Versions(None) };
    let queries: [(_, Query, _); 5] = [
        ("mirror", GetMirror { bucket, with_settings: true }.into(), &pair.mirror),
        ("mirrors", ListMirrors {}.into(), &pair.mirror),
        (
            "head",
            GetSourceHead { bucket, reader: reader.clone(), kinds: vec![SettingKind(1)] }.into(),
            &pair.source,
        ),
        ("changes", ReadForMirror { bucket, reader, after: at, waits: true }.into(), &pair.source),
        ("copy", copy.into(), &pair.source),
    ];

    let mut all: Vec<_> =
        commands.into_iter().map(|(name, body)| (format!("command: {name}"), command(body))).collect();
    for (name, asked, group) in queries {
        all.push((format!("query: {name}"), query(asked.clone())));
        all.push((format!("answer: {name}"), group.answer_bytes(asked)));
    }
    use RowKind::{Bucket, Mirror, Reader, SourceSettings};
    for (kind, group) in [
        (Mirror, &pair.mirror),
        (SourceSettings, &pair.mirror),
        (Bucket, &pair.mirror),
        (Reader, &pair.source),
    ] {
        for (row, value) in group.rows.iter().filter(|(row, _)| row.starts_with(kind.tag())) {
            all.extend([
                (format!("key: {kind:?}"), row.to_vec()),
                (format!("row: {kind:?}"), value.to_vec()),
            ]);
        }
    }
    let all: Vec<_> = all.iter().map(|(name, bytes)| (name.as_str(), bytes.clone())).collect();
    pinned(&all, &expect_file!["../../golden/level-5-mirrors.txt"]);
}
