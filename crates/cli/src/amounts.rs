//! Sizes and times that were released with an optional unit. A forgotten one makes a quota of ten bytes, or a key that lasts
//! 90 seconds, so a bare number gets a note.

use crate::terminal;
use esker_types::units::{InvalidAmount, parse_bytes, parse_duration};
use std::time::Duration;

pub(crate) fn size(text: &str) -> Result<u64, InvalidAmount> {
    parse_bytes(text).inspect(|_| note_missing_unit(text, "bytes", "B, MB or GB"))
}

pub(crate) fn time(text: &str) -> Result<Duration, InvalidAmount> {
    parse_duration(text).inspect(|_| note_missing_unit(text, "seconds", "s, h or d"))
}

fn note_missing_unit(text: &str, meaning: &str, units: &str) {
    if text.trim().parse::<f64>().is_ok_and(|number| number > 0.0) {
        terminal::note(&format!(
            "esker: note: {text} has no unit, so it is read as {meaning}; add one such as {units}"
        ));
    }
}
