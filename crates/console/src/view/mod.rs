//! Markup that pages share. Dialogs are popovers and folds are `<details>`, so both work without scripts.

pub(crate) mod chart;
pub(crate) mod format;
pub(crate) mod layout;

use crate::failure::Failure;
use crate::url::Url;
use maud::{Markup, Render, html};

/// How a state is coloured. Its text always says the same.
#[derive(Clone, Copy)]
pub(crate) enum Tone {
    Good,
    Warning,
    Bad,
    Plain,
}

pub(crate) fn badge(tone: Tone, text: &str) -> Markup {
    let class = match tone {
        Tone::Good => "badge good",
        Tone::Warning => "badge warning",
        Tone::Bad => "badge bad",
        Tone::Plain => "badge",
    };
    html! { span class=(class) { (text) } }
}

/// The title of a page, a line that says what it is for, and its actions.
pub(crate) fn heading(title: impl Render, lead: impl Render, actions: impl Render) -> Markup {
    html! { div.heading { div { h1 { (title) } p.muted { (lead) } } div.actions { (actions) } } }
}

pub(crate) fn card(title: impl Render, actions: impl Render, content: &Markup) -> Markup {
    html! { section.card { div.card-head { h2 { (title) } div.actions { (actions) } } (content) } }
}

/// What stands in place of an empty list.
pub(crate) fn empty(title: &str, advice: impl Render) -> Markup {
    html! { div.empty { p { strong { (title) } } p.muted { (advice) } } }
}

/// What stands in place of a part of a page that could not be read.
pub(crate) fn unavailable(failure: &Failure) -> Markup {
    empty(failure.title(), &failure.message)
}

/// A dialog, which a button opens by naming `id` as its `popovertarget`.
pub(crate) fn dialog(id: &str, title: &str, content: &Markup) -> Markup {
    html! { div.dialog id=(id) popover role="dialog" aria-label=(title) { h2 { (title) } (content) } }
}

/// The last row of a dialog's form.
pub(crate) fn submit(dialog: &str, label: &str) -> Markup {
    html! { div.actions { (cancel(dialog)) button.primary { (label) } } }
}

pub(crate) fn cancel(dialog: &str) -> Markup {
    html! { button type="button" popovertarget=(dialog) popovertargetaction="hide" { "Cancel" } }
}

/// The end of a dialog that destroys something once its name is typed.
pub(crate) fn confirmation(dialog: &str, name: &str, label: &str) -> Markup {
    html! {
        (field(html! { span { "Type " code { (name) } " to confirm" } }, "confirm"))
        div.actions { (cancel(dialog)) button.primary.danger { (label) } }
    }
}

/// A required field for a name.
pub(crate) fn field(label: impl Render, name: &str) -> Markup {
    html! { label { (label) input name=(name) required autocomplete="off" autocapitalize="off" spellcheck="false"; } }
}

pub(crate) fn hidden(name: &str, value: &str) -> Markup {
    html! { input type="hidden" name=(name) value=(value); }
}

/// A value to be copied.
pub(crate) fn copyable(label: &str, value: &str) -> Markup {
    html! {
        div.inline {
            label.grow { (label) input.mono readonly value=(value); } button.scripted type="button" data-copy { "Copy" }
        }
    }
}

/// Large figures with their labels.
pub(crate) fn figures(figures: &[(&str, String)]) -> Markup {
    html! { div.figures { @for (label, value) in figures { dl { dt { (label) } dd { (value) } } } } }
}

/// The header of a column that needs no visible title.
pub(crate) fn untitled(name: &str) -> Markup {
    html! { th { span.unseen { (name) } } }
}

pub(crate) fn next_page(url: Option<Url>) -> Markup {
    html! { @if let Some(url) = url { div.card-foot { a.button href=(url) rel="next" { "Next page" } } } }
}

/// The way from the list of buckets to a folder, each step a link.
pub(crate) fn breadcrumbs(bucket: &str, prefix: &str, at: Option<&str>) -> Markup {
    let mut end = 0;
    let folders = prefix.split_inclusive('/').map(|name| {
        end += name.len();
        (name.strip_suffix('/').filter(|name| !name.is_empty()).unwrap_or(name), &prefix[..end])
    });
    html! {
        nav.crumbs aria-label="Path" {
            a href="/ui/" { "Buckets" }
            @for (name, prefix) in [(bucket, "")].into_iter().chain(folders) {
                span aria-hidden="true" { "/" } a href=(Url::folder(bucket, prefix).with_some("at", at)) { (name) }
            }
        }
    }
}

/// Links to pages that belong together; `current` is the label of this one.
pub(crate) fn tabs(tabs: &[(&str, Url)], current: &str) -> Markup {
    html! {
        nav.tabs aria-label="Views" {
            @for (label, url) in tabs { a href=(url) aria-current=[(*label == current).then_some("page")] { (label) } }
        }
    }
}

pub(crate) fn bucket_tabs(bucket: &str, current: &str) -> Markup {
    let pages = [
        ("Objects", "browse"),
        ("Snapshots", "snapshots"),
        ("Restores", "undo"),
        ("Usage", "usage"),
        ("Settings", "settings"),
    ];
    tabs(&pages.map(|(label, page)| (label, Url::page(page).with("bucket", bucket))), current)
}

/// The top of a page about a whole bucket.
pub(crate) fn bucket_heading(bucket: &str, tab: &str) -> Markup {
    html! { (breadcrumbs(bucket, "", None)) (heading(bucket, "", "")) (bucket_tabs(bucket, tab)) }
}
