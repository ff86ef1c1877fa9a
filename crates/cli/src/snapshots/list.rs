//! Snapshots, schedules and forks as text.

use crate::format::{align_right, bytes, counted, table};
use crate::location::Location;
use esker_client::api::snapshots::{Fork, ObjectState, Schedule, Snapshot, Snapshots};
use esker_client::api::{Second, Time};
use esker_s3::printable::printable;
use std::fmt::Write as _;

const BUCKET_NAME_BYTES_MAX: usize = 63;

pub(super) fn time(time: Time) -> String {
    Second(time.0).to_string()
}

fn or_dash(value: Option<Time>) -> String {
    value.map_or_else(|| "-".to_owned(), time)
}

/// A period as it is typed, and exactly.
pub(crate) fn period(seconds: u32) -> String {
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (size, unit) = units.into_iter().find(|(size, _)| seconds.is_multiple_of(*size)).unwrap_or((1, 's'));
    format!("{}{unit}", seconds / size)
}

pub(super) fn describe(bucket: &str, snapshot: &Snapshot) -> String {
    let Snapshot { name, sequence, .. } = snapshot;
    let view = format!("{bucket}--at-{name}");
    let how = match view.len() <= BUCKET_NAME_BYTES_MAX {
        true => format!("as s3://{view}/"),
        false => format!("with the header x-esker-at: {name}"),
    };
    let mut text = format!("{name} holds {bucket} as of change {sequence}; read it {how}\n");
    if let Some(until) = snapshot.locked_until {
        let _ = writeln!(
            text,
            "locked until {}: nobody can drop it or free its space, even on a full disk",
            time(until)
        );
    }
    if let Some(expires) = snapshot.expires {
        let _ = writeln!(
            text,
            "expires at {}",
            time(Time(expires.0.max(snapshot.locked_until.unwrap_or(expires).0)))
        );
    }
    text
}

/// Whether it names an object, and not a bucket or a folder.
pub(super) fn is_key(location: &Location) -> bool {
    !location.prefix.is_empty() && !location.prefix.ends_with('/')
}

pub(super) fn render(location: &Location, listed: &Snapshots) -> String {
    if is_key(location) {
        return of_key(location, &listed.snapshots);
    }
    let mut rows = table(&["SNAPSHOT", "CHANGE", "TAKEN", "LOCKED UNTIL", "EXPIRES", "BY"]);
    align_right(&mut rows, &[1]);
    for snapshot in &listed.snapshots {
        let by =
            snapshot.schedule.as_ref().map(|name| format!("schedule {name}")).or(snapshot.author.clone());
        rows.add_row([
            snapshot.name.clone(),
            snapshot.sequence.to_string(),
            time(snapshot.taken),
            or_dash(snapshot.locked_until),
            or_dash(snapshot.expires),
            printable(by.as_deref().unwrap_or("-")).into_owned(),
        ]);
    }
    let mut text =
        if listed.snapshots.is_empty() { "no snapshots\n".to_owned() } else { rows.trim_fmt() + "\n" };
    if listed.kept.count > 0 {
        let versions = counted(listed.kept.count, "removed version", "removed versions");
        let pending =
            if listed.pending { "; those that no snapshot or mirror needs will be released" } else { "" };
        let _ = writeln!(text, "kept: {versions} ({}){pending}", bytes(listed.kept.bytes));
    }
    if !listed.schedules.is_empty() {
        let _ = writeln!(text, "\n{}", schedules(&listed.schedules));
    }
    let expiry =
        |fork: &Fork| fork.expires.map(|at| format!(", expires at {}", time(at))).unwrap_or_default();
    for fork in &listed.forks {
        let Fork { bucket, sequence, pinned, .. } = fork;
        let state = if *pinned { ", still filling" } else { "" };
        let _ = writeln!(text, "fork: {bucket}, as of change {sequence}{state}{}", expiry(fork));
    }
    if let Some(source) = &listed.forked_from {
        let _ = writeln!(
            text,
            "forked from {} at its change {}{}",
            source.bucket,
            source.sequence,
            expiry(source)
        );
    }
    text
}

fn schedules(schedules: &[Schedule]) -> String {
    let mut rows = table(&["SCHEDULE", "EVERY", "COUNT", "LOCK", "NEXT", "SET BY"]);
    align_right(&mut rows, &[1, 2, 3]);
    for schedule in schedules {
        rows.add_row([
            schedule.name.clone(),
            period(schedule.every_seconds),
            schedule.count.to_string(),
            schedule.lock_seconds.map_or_else(|| "-".to_owned(), period),
            schedule.next.map_or_else(|| "paused until it is set again".to_owned(), time),
            match schedule.author_removed {
                true => "a removed user or role".to_owned(),
                false => printable(schedule.author.as_deref().unwrap_or("-")).into_owned(),
            },
        ]);
    }
    rows.trim_fmt()
}

pub(super) fn of_key(location: &Location, snapshots: &[Snapshot]) -> String {
    if snapshots.is_empty() {
        return format!("no snapshot has an object with the key {}\n", printable(&location.prefix));
    }
    let mut rows = table(&["SNAPSHOT", "TAKEN", "LOCKED UNTIL", "SIZE", "STATE", "VERSION"]);
    align_right(&mut rows, &[3]);
    for (snapshot, object) in snapshots.iter().filter_map(|it| Some((it, it.object.as_ref()?))) {
        let state = match object.state {
            ObjectState::Present => "present",
            ObjectState::Kept => "kept",
            ObjectState::Erased => "erased",
        };
        rows.add_row([
            snapshot.name.clone(),
            time(snapshot.taken),
            or_dash(snapshot.locked_until),
            bytes(object.size),
            state.to_owned(),
            printable(&object.version_id).into_owned(),
        ]);
    }
    rows.trim_fmt() + "\n"
}
