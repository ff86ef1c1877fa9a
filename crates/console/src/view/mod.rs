//! Markup that pages share. Dialogs are popovers and folds are `<details>`, so both work without scripts.

pub(crate) mod chart;
pub(crate) mod escapes;
pub(crate) mod fields;
pub(crate) mod format;
pub(crate) mod layout;

use crate::failure::Failure;
use crate::url::Url;
use maud::{Html, ToHtml, html};

/// How a state is coloured. Its text always says the same.
#[derive(Clone, Copy)]
pub(crate) enum Tone {
    Good,
    Warning,
    Bad,
    Plain,
}

pub(crate) fn badge(tone: Tone, text: &str) -> Html {
    let class = match tone {
        Tone::Good => "badge good",
        Tone::Warning => "badge warning",
        Tone::Bad => "badge bad",
        Tone::Plain => "badge",
    };
    html! { span class=(class) { (text) } }
}

/// The title of a page, a line that says what it is for, and its actions.
pub(crate) fn heading(title: impl ToHtml, lead: impl ToHtml, actions: impl ToHtml) -> Html {
    html! { div.heading { div { h1 { (title) } p.muted { (lead) } } div.actions { (actions) } } }
}

pub(crate) fn card(title: impl ToHtml, actions: impl ToHtml, content: &Html) -> Html {
    html! { section.card { div.card-head { h2 { (title) } div.actions { (actions) } } (content) } }
}

/// What stands in place of an empty list.
pub(crate) fn empty(title: &str, advice: impl ToHtml) -> Html {
    html! { div.empty { p { strong { (title) } } p.muted { (advice) } } }
}

/// What stands in place of a part of a page that could not be read.
pub(crate) fn unavailable(failure: &Failure) -> Html {
    empty(failure.title(), &failure.message)
}

/// A dialog, which a button opens by naming `id` as its `popovertarget`.
pub(crate) fn dialog(id: &str, title: &str, content: &Html) -> Html {
    html! { div.dialog id=(id) popover role="dialog" aria-label=(title) { h2 { (title) } (content) } }
}

/// The last row of a dialog's form.
pub(crate) fn submit(dialog: &str, label: &str) -> Html {
    html! { div.actions { (cancel(dialog)) button.primary { (label) } } }
}

pub(crate) fn cancel(dialog: &str) -> Html {
    html! { button type="button" popovertarget=(dialog) popovertargetaction="hide" { "Cancel" } }
}

/// The end of a dialog that destroys something once its name is typed.
pub(crate) fn confirmation(dialog: &str, name: &str, label: &str) -> Html {
    html! {
        (fields::typed_name(name))
        div.actions { (cancel(dialog)) button.primary.danger { (label) } }
    }
}

/// A required field for a name.
pub(crate) fn field(label: impl ToHtml, name: &str) -> Html {
    html! { label { (label) input name=(name) required autocomplete="off" autocapitalize="off" spellcheck="false"; } }
}

pub(crate) fn hidden(name: &str, value: &str) -> Html {
    html! { input type="hidden" name=(name) value=(value); }
}

/// A value to be copied.
pub(crate) fn copyable(label: &str, value: &str) -> Html {
    html! {
        div.inline {
            label.grow { (label) input.mono readonly value=(value); } button.scripted type="button" data-copy { "Copy" }
        }
    }
}

/// Lines to be copied together.
pub(crate) fn copyable_lines(label: &str, lines: &[String]) -> Html {
    html! {
        div.inline {
            label.grow { (label) textarea readonly rows=(lines.len()) { (lines.join("\n")) } }
            button.scripted type="button" data-copy { "Copy" }
        }
    }
}

/// Rows for tags, with two spare ones.
pub(crate) fn tag_fields(tags: &[(&str, &str)]) -> Html {
    html! {
        p.muted { "Clear a name to remove its tag." }
        @for (name, value) in tags.iter().chain(&[("", ""); 2]) {
            div.pair {
                input name="tag" value=(name) placeholder="Name" aria-label="Name";
                input name="value" value=(value) placeholder="Value" aria-label="Value";
            }
        }
    }
}

/// Large figures with their labels.
pub(crate) fn figures(figures: &[(&str, String)]) -> Html {
    html! { div.figures { @for (label, value) in figures { dl { dt { (label) } dd { (value) } } } } }
}

/// The header of a column that needs no visible title.
pub(crate) fn untitled(name: &str) -> Html {
    html! { th { span.unseen { (name) } } }
}

/// The header of a column of checkboxes.
pub(crate) fn select_all() -> Html {
    html! { th.select { span.unseen { "Select" } input.scripted type="checkbox" data-select-all aria-label="Select all"; } }
}

/// What can be done with the selected rows of a form. It takes the place of the card's head once there are any.
pub(crate) fn selection(zip: &Url, may_read: bool, more: impl ToHtml) -> Html {
    html! {
        div.selection {
            // Enter in a checkbox presses a form’s first button, also one in a closed dialog.
            button disabled hidden {}
            span.muted data-selected {}
            @if may_read { button formaction=(zip) data-download { "Download ZIP" } }
            (more)
        }
    }
}

pub(crate) fn next_page(url: Option<Url>) -> Html {
    html! { @if let Some(url) = url { div.card-foot { a.button href=(url) rel="next" { "Next page" } } } }
}

/// Links to pages that belong together; `current` is the label of this one.
pub(crate) fn tabs(tabs: &[(&str, Url)], current: &str) -> Html {
    html! {
        nav.tabs aria-label="Views" {
            @for (label, url) in tabs { a href=(url) aria-current=[(*label == current).then_some("page")] { (label) } }
        }
    }
}
