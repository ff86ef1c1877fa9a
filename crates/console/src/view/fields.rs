//! Fields that several forms have.

use super::field;
use super::format::{UNITS, unit_of};
use esker_s3::printable::printable;
use maud::{Html, html};

/// A field for a name that may stay empty.
pub(crate) fn optional(label: &str, name: &str, placeholder: &str) -> Html {
    html! {
        label {
            (label) " (optional)"
            input name=(name) placeholder=(placeholder) autocomplete="off" autocapitalize="off" spellcheck="false";
        }
    }
}

pub(crate) fn checkbox(label: &str, name: &str) -> Html {
    html! { label.check { input type="checkbox" name=(name); (label) } }
}

/// A list of which none is chosen yet; or a plain field, for somebody who may not know the options.
pub(crate) fn choice(label: &str, name: &str, options: &[&str]) -> Html {
    if options.is_empty() {
        return field(label, name);
    }
    html! {
        label { (label) select name=(name) required { option value="" { "Choose…" } @for text in options { option { (text) } } } }
    }
}

/// A number and its unit, which `Params::period` reads.
pub(crate) fn period(label: &str, name: &str, seconds: Option<u32>) -> Html {
    let (chosen, _) = seconds.map_or(UNITS[0], unit_of);
    let (number, unit_name) = (seconds.map(|seconds| seconds / chosen), format!("{name}-unit"));
    html! {
        div.pair {
            label { (label) input type="number" name=(name) min="0" value=[number]; }
            label {
                "Unit"
                select name=(unit_name) {
                    @for (size, unit) in UNITS { option value=(size) selected[size == chosen] { (unit) "s" } }
                }
            }
        }
    }
}

/// The field that `Params::confirm` checks.
pub(crate) fn typed_name(name: &str) -> Html {
    field(html! { span { "Type " code { (printable(name)) } " to confirm" } }, "confirm")
}
