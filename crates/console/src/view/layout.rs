//! The document around a page.

use crate::assets::{ICON, SCRIPT, STYLE};
use crate::context::Context;
use crate::failure::Failure;
use crate::url::Url;
use esker_access::{Action, EntityKind};
use hyper::StatusCode;
use maud::{DOCTYPE, Html, html};

/// The main navigation: the labels and pages that the session can use.
fn sections(cx: &Context<'_>) -> impl Iterator<Item = (&'static str, &'static str)> {
    let sees_cluster = cx.rights.on_cluster(Action::GetStatus);
    let connection = connections(cx).first().map(|tab| tab.1);
    let all = [
        ("Buckets", "", true),
        ("Jobs", "jobs", true),
        ("Usage", "usage", cx.rights.to_list_buckets()),
        ("Users", "users", cx.rights.on_entities(Action::ListUsers, EntityKind::User)),
        ("Connections", connection.unwrap_or_default(), connection.is_some()),
        ("Cluster", "cluster", sees_cluster),
        ("Metrics", "metrics", sees_cluster),
        ("Trace", "trace", cx.rights.on_cluster(Action::TraceRequests)),
    ];
    all.into_iter().filter_map(|(label, name, is_usable)| is_usable.then_some((label, name)))
}

/// The same for the tabs of the section *Connections*, whose entry leads to the first.
pub(crate) fn connections(cx: &Context<'_>) -> Vec<(&'static str, &'static str)> {
    let may = |action| cx.rights.on_cluster(action);
    let all = [
        ("Targets", "targets", may(Action::ManageTargets)),
        ("Queues", "queues", cx.rights.on_queues(Action::ListQueues)),
        ("Mirrors", "mirrors", may(Action::GetStatus) || may(Action::ManageMirrors)),
        ("Imports", "imports", may(Action::GetStatus) || may(Action::Import)),
    ];
    all.into_iter().filter_map(|(label, name, is_usable)| is_usable.then_some((label, name))).collect()
}

/// What a page shows.
pub(crate) struct Page {
    title: String,
    content: Html,
    pub(crate) status: StatusCode,
}

impl Page {
    pub(crate) fn new(title: &str, content: Html) -> Page {
        Page { title: title.to_owned(), content, status: StatusCode::OK }
    }

    pub(crate) fn with_status(self, status: StatusCode) -> Page {
        Page { status, ..self }
    }

    pub(crate) fn failed(failure: &Failure) -> Page {
        let content = html! {
            div.card.empty {
                h1 { (failure.title()) }
                p.muted data-failure { (failure.message) }
                a.button href="/ui/" { "Go to the buckets" }
            }
        };
        Page::new(failure.title(), content).with_status(failure.status)
    }
}

/// Says why a change was not made. The script moves the text into the form that was sent.
pub(crate) fn alert(failure: &Failure) -> Html {
    html! { p.notice.bad role="alert" data-failure { (failure.message) } }
}

/// A page of the section `section`, below the result of the change that led to it.
pub(crate) fn signed_in(cx: &Context<'_>, section: &str, notice: &Html, page: &Page) -> Html {
    let body = html! {
        div id="page" data-token=(cx.token) {
            header {
                a.skip href="#main" { "Skip to the content" }
                (brand())
                nav aria-label="Main" {
                    @for (label, name) in sections(cx) {
                        a href=(Url::page(name)) aria-current=[(name == section).then_some("true")] { (label) }
                    }
                }
                div.account {
                    span title=(cx.session.key.access_key) {
                        (cx.session.user_name()) @if let Some(role) = cx.session.role() { " (" (role) ")" }
                    }
                    (cx.button(&Url::page("sign-out"), "Sign out"))
                }
            }
            main id="main" tabindex="-1" { (notice) (page.content) }
        }
    };
    document(&page.title, &body)
}

/// A single card, for somebody who is not signed in.
pub(crate) fn signed_out(title: &str, content: &Html) -> Html {
    document(title, &html! { main.gate { (brand()) div.card { h1 { (title) } (content) } } })
}

/// The page for a request that was not admitted.
pub(crate) fn refusal(failure: &Failure) -> Html {
    signed_out(failure.title(), &html! { p data-failure { (failure.message) } })
}

fn brand() -> Html {
    html! { a.brand href="/ui/" { img src=(ICON.path) alt="" width="26" height="26"; "Esker" } }
}

fn document(title: &str, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Esker" }
                link rel="icon" href=(ICON.path);
                link rel="stylesheet" href=(STYLE.path);
                script type="module" src=(SCRIPT.path) {}
            }
            body { (body) }
        }
    }
}
