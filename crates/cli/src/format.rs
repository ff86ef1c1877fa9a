//! Numbers, sizes and tables as people read them.

use comfy_table::{CellAlignment, Table, presets::NOTHING};
pub use esker_client::format::{bytes, counted};

/// A list of names on one line.
pub(crate) fn or_none(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

pub(crate) fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(NOTHING);
    table.set_header(header.iter().copied());
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    table
}

/// A title, and named values below it. A value may have several lines.
pub(crate) fn fields(title: &str, values: &[(&str, String)]) -> String {
    let width = values.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let indent = format!("\n{}", " ".repeat(width + 4));
    let lines =
        values.iter().map(|(name, value)| format!("  {name:<width$}  {}\n", value.replace('\n', &indent)));
    format!("{title}\n{}", lines.collect::<String>())
}

/// Aligns the columns of numbers.
pub(crate) fn align_right(table: &mut Table, columns: &[usize]) {
    for column in columns {
        if let Some(column) = table.column_mut(*column) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
}

/// A time in the largest unit of which there is one.
pub(crate) fn span(seconds: u64) -> String {
    let units = [(86_400, "day", "days"), (3_600, "h", "h"), (60, "min", "min")];
    let unit = units.into_iter().find(|(size, ..)| seconds >= *size);
    unit.map_or_else(|| format!("{seconds} s"), |(size, one, several)| counted(seconds / size, one, several))
}
