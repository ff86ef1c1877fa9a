//! The texts of `esker mirror status`.

use crate::format::{align_right, bytes, counted, span, table};
use crate::snapshots::period;
use esker_client::api::mirrors::{Keep, Mirror, MirrorState, MirrorWarning, deny_statements};
use esker_s3::printable::printable;
use std::fmt::Write as _;

pub(super) fn all(mirrors: &[Mirror]) -> String {
    if mirrors.is_empty() {
        return "no mirrors\n".to_owned();
    }
    let mut rows = table(&["BUCKET", "SOURCE", "STATE", "VERSIONS", "BEHIND", "LAG", "KEPT"]);
    align_right(&mut rows, &[3, 4, 5, 6]);
    for mirror in mirrors {
        let cells = [
            Some(mirror.bucket.clone()),
            mirror.source.clone(),
            Some(state(mirror)),
            Some(mirror.versions.to_string()),
            mirror.open.then(|| mirror.behind.to_string()),
            mirror.open.then(|| mirror.lag_seconds.map_or_else(|| "unknown".to_owned(), span)),
            Some(bytes(mirror.kept.bytes)),
        ];
        rows.add_row(cells.map(|cell| cell.unwrap_or_else(|| "-".to_owned())));
    }
    let mut text = rows.trim_fmt() + "\n";
    for (bucket, error) in mirrors.iter().filter_map(|mirror| Some((&mirror.bucket, mirror.error.as_ref()?)))
    {
        let _ = writeln!(text, "{bucket} fails: {}", printable(error));
    }
    text
}

fn state(mirror: &Mirror) -> String {
    let note = if !mirror.open && mirror.state != MirrorState::Filling { ", not yet filled" } else { "" };
    format!("{}{note}", mirror.state)
}

/// The time and the age of the state that an open mirror shows.
pub(super) fn as_of(mirror: &Mirror) -> String {
    match mirror.as_of.as_ref().zip(mirror.lag_seconds) {
        Some((time, lag)) => format!("{time} ({} ago)", span(lag)),
        None => "an unknown time (its last change is dated in the future; see docs/clocks.md)".to_owned(),
    }
}

pub(super) fn one(mirror: &Mirror) -> String {
    let mut text = format!("{}: {}\n", mirror.bucket, state(mirror));
    let keeps = match mirror.keep_removed {
        Keep::Nothing => "no removed versions".to_owned(),
        Keep::Seconds(seconds) => format!("removed versions for {}", period(seconds)),
        Keep::Forever => "removed versions forever".to_owned(),
    };
    let follows = mirror.open && mirror.source.is_some();
    let names: Vec<&str> = mirror.source_settings.iter().map(|setting| setting.name.as_str()).collect();
    let lines = [
        ("last error", mirror.error.clone()),
        ("source", mirror.source.clone()),
        ("reader", mirror.reader.clone()),
        ("as of", follows.then(|| format!("change {}, {}", mirror.sequence, as_of(mirror)))),
        ("behind", follows.then(|| counted(mirror.behind, "change", "changes"))),
        ("versions", Some(mirror.versions.to_string())),
        ("keeps", Some(keeps)),
        ("kept", Some(format!("{} ({})", bytes(mirror.kept.bytes), mirror.kept.count))),
        ("rate", mirror.rate.map(|rate| format!("{} a second", bytes(rate)))),
        (
            "stored",
            (!names.is_empty()).then(|| format!("the source's {}; --json shows them", names.join(", "))),
        ),
    ];
    for (name, value) in lines {
        if let Some(value) = value {
            let _ = writeln!(text, "  {name:<10} {}", printable(&value));
        }
    }
    text + &denies(mirror) + &warnings("warning", &mirror.warnings)
}

/// Names the source's Deny statements, which nobody should believe to protect the mirror too (changes 24).
pub(super) fn denies(mirror: &Mirror) -> String {
    let mut text = String::new();
    for (name, _) in deny_statements(&mirror.source_settings) {
        let _ = writeln!(
            text,
            "  the Deny statement {} of the source's policy does not apply here",
            printable(&name)
        );
    }
    text
}

pub(super) fn warnings(label: &str, warnings: &[MirrorWarning]) -> String {
    warnings.iter().map(|warning| format!("{label}: {}\n", printable(&warning.message))).collect()
}
