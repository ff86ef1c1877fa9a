//! The document around a page.

use crate::assets::{ICON, SCRIPT, STYLE};
use crate::context::Context;
use crate::failure::Failure;
use crate::url::Url;
use maud::{DOCTYPE, Markup, html};

/// The main navigation: labels and pages.
const SECTIONS: [(&str, &str); 6] = [
    ("Buckets", ""),
    ("Jobs", "jobs"),
    ("Usage", "usage"),
    ("Users", "users"),
    ("Cluster", "cluster"),
    ("Metrics", "metrics"),
];

/// What a page shows.
pub(crate) struct Page {
    title: String,
    content: Markup,
}

impl Page {
    pub(crate) fn new(title: &str, content: Markup) -> Page {
        Page { title: title.to_owned(), content }
    }

    pub(crate) fn failed(failure: &Failure) -> Page {
        let content = html! {
            div.card.empty {
                h1 { (failure.title()) }
                p.muted data-failure { (failure.message) }
                a.button href="/ui/" { "Go to the buckets" }
            }
        };
        Page::new(failure.title(), content)
    }
}

/// Says why a change was not made. The script moves the text into the form that was sent.
pub(crate) fn alert(failure: &Failure) -> Markup {
    html! { p.notice.bad role="alert" data-failure { (failure.message) } }
}

/// A page of the section `section`, below the result of the change that led to it.
pub(crate) fn signed_in(cx: &Context<'_>, section: &str, notice: &Markup, page: &Page) -> Markup {
    let body = html! {
        div id="page" data-token=(cx.token) {
            header {
                a.skip href="#main" { "Skip to the content" }
                (brand())
                nav aria-label="Main" {
                    @for (label, name) in SECTIONS {
                        a href=(Url::page(name)) aria-current=[(name == section).then_some("true")] { (label) }
                    }
                }
                div.account {
                    span title=(cx.session.access_key) { (cx.session.user_name()) }
                    (cx.button(&Url::page("sign-out"), "Sign out"))
                }
            }
            main id="main" tabindex="-1" { (notice) (page.content) }
        }
    };
    document(&page.title, &body)
}

/// A single card, for somebody who is not signed in.
pub(crate) fn signed_out(title: &str, content: &Markup) -> Markup {
    document(title, &html! { main.gate { (brand()) div.card { h1 { (title) } (content) } } })
}

/// The page for a request that was not admitted.
pub(crate) fn refusal(failure: &Failure) -> Markup {
    signed_out(failure.title(), &html! { p data-failure { (failure.message) } })
}

fn brand() -> Markup {
    html! { a.brand href="/ui/" { img src=(ICON.path) alt="" width="26" height="26"; "Esker" } }
}

fn document(title: &str, body: &Markup) -> Markup {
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
