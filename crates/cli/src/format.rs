//! Numbers, sizes and tables as people read them.

use comfy_table::{CellAlignment, Table, presets::NOTHING};

/// `1 replica`, `3 replicas`: a number and what there is, in the form that fits.
pub fn counted(number: impl Into<u64>, one: &str, several: &str) -> String {
    let number = number.into();
    format!("{number} {}", if number == 1 { one } else { several })
}

/// A list of names on one line.
pub(crate) fn or_none(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

pub(crate) fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_preset(NOTHING);
    table.set_header(header.iter().copied());
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table
}

/// Aligns the columns of numbers.
pub(crate) fn align_right(table: &mut Table, columns: &[usize]) {
    for column in columns {
        if let Some(column) = table.column_mut(*column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
}

/// A size in the largest binary unit that keeps a digit before the point.
pub fn bytes(bytes: u64) -> String {
    let units = ["KiB", "MiB", "GiB", "TiB", "PiB"];
    let Some(power) = (1..=5_u32).rev().find(|power| bytes >= 1 << (10 * power)) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10) >> (10 * power);
    format!("{}.{} {}", tenths / 10, tenths % 10, units[power as usize - 1])
}

/// A time in the largest unit of which there is one.
pub(crate) fn span(seconds: u64) -> String {
    let units = [(86_400, "day", "days"), (3_600, "h", "h"), (60, "min", "min")];
    let unit = units.into_iter().find(|(size, ..)| seconds >= *size);
    unit.map_or_else(|| format!("{seconds} s"), |(size, one, several)| counted(seconds / size, one, several))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_one_digit_after_the_point() {
        for (size, text) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1024, "1.0 KiB"),
            (1_600_000, "1.5 MiB"),
            (u64::MAX, "16383.9 PiB"),
        ] {
            assert_eq!(bytes(size), text);
        }
    }

    #[test]
    fn one_thing_is_no_things() {
        let replicas = |number: u8| counted(number, "replica", "replicas");
        assert_eq!([0, 1, 2].map(replicas), ["0 replicas", "1 replica", "2 replicas"]);
    }
}
