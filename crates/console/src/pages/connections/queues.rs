//! The built-in queues of the session's account, with the permissions of SQS.

use super::heading;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::store::for_each;
use crate::url::Url;
use crate::view::format::{count, period, plural};
use crate::view::layout::Page;
use crate::view::{self, fields};
use esker_access::Action;
use esker_client::sqs::{Queue, QueueSettings, queue_name};
use maud::{Html, html};

/// Queues on a page. Each takes a request.
const PAGE_QUEUES: usize = 50;
/// What the editor sends, and a question about it sends again.
const FIELDS: [&str; 7] = ["name", "keep", "keep-unit", "visibility", "visibility-unit", "wait", "wait-unit"];
const RULES_STAY: &str = "Any rules that name it stay, and their events wait.";

/// What can be done with a queue: the parameter that asks for its form, the link, and the permission.
const VERBS: [(&str, &str, Action); 3] = [
    ("change", "Change…", Action::SetQueueAttributes),
    ("purge", "Purge…", Action::PurgeQueue),
    ("remove", "Remove…", Action::DeleteQueue),
];

fn url() -> Url {
    Url::page("queues")
}

pub(in crate::pages) async fn show(cx: &Context<'_>) -> Result<Page> {
    let urls = cx.store.client.queue_urls().await?;
    let mut names: Vec<String> = urls.iter().map(String::as_str).map(queue_name).map(str::to_owned).collect();
    names.retain(|name| name.as_str() > cx.params.text("next"));
    let next = (names.len() > PAGE_QUEUES).then(|| url().with("next", &names[PAGE_QUEUES - 1]));
    names.truncate(PAGE_QUEUES);
    let queues = for_each(&names, |name| read(cx, name)).await;
    let question = question(cx).await;
    let may_add = cx.rights.on_queues(Action::CreateQueue);
    let add = html! { @if may_add { button.primary popovertarget="add" { "Add a queue…" } } };
    let form = html! {
        (view::field("Name", "name"))
        p.muted { "Up to 80 letters, digits, hyphens and underscores." }
        (fields::period("Keep messages for (optional; up to 14 days)", "keep", None))
        (view::submit("add", "Add queue"))
    };
    let content = html! {
        (heading(cx, "Queues", "A queue holds the events of buckets for consumers that are written for Amazon SQS.", add))
        (question)
        div.card {
            @if names.is_empty() { (view::empty("No queues", "A bucket’s settings can send its events to a queue.")) }
            @else { (table(cx, &names, &queues)) }
            (view::next_page(next))
        }
        @if may_add { (view::dialog("add", "Add a queue", &cx.form(&url().action("add"), &form))) }
    };
    Ok(Page::new("Queues", content))
}

/// None if the session may not read it.
async fn read(cx: &Context<'_>, name: &str) -> Option<Queue> {
    cx.store.client.queue(name).await.ok()
}

fn table(cx: &Context<'_>, names: &[String], queues: &[Option<Queue>]) -> Html {
    let verbs: Vec<_> = VERBS.into_iter().filter(|(.., needs)| cx.rights.on_queues(*needs)).collect();
    html! {
        table.jobs {
            thead.unseen { tr { th { "Queue" } th { "Messages" } th { "Actions" } } }
            tbody {
                @for (name, queue) in names.iter().zip(queues) {
                    tr {
                        td.name {
                            (name)
                            @if let Some(queue) = queue {
                                small.detail { code { (queue.arn) } " · keeps messages for " (period(queue.keep_seconds)) }
                            }
                        }
                        td {
                            @if let Some(queue) = queue {
                                (count(queue.messages.into())) " waiting, " (count(queue.messages_in_flight.into())) " in flight"
                            }
                        }
                        td.row-actions { @for (verb, label, _) in &verbs { a href=(url().with(verb, name)) { (label) } } }
                    }
                }
            }
        }
    }
}

/// The form that the address asks for, if any.
async fn question(cx: &Context<'_>) -> Html {
    let chosen =
        VERBS.into_iter().find(|(verb, _, needs)| cx.params.has(verb) && cx.rights.on_queues(*needs));
    let Some((verb, ..)) = chosen else { return Html::default() };
    let name = cx.params.text(verb);
    let queue = read(cx, name).await;
    let queue = queue.as_ref();
    let messages =
        queue.map_or_else(|| "all messages".to_owned(), |queue| plural(queue.all_messages(), "message"));
    let destroy = |more: &str, label: &str| {
        html! {
            p { "This deletes " (messages) " for good. " (more) }
            (fields::typed_name(name))
            div { button.primary.danger { (label) } }
        }
    };
    let (title, form) = match verb {
        "purge" => (format!("Purge {name}?"), destroy("", "Purge queue")),
        "remove" => (format!("Remove {name}?"), destroy(RULES_STAY, "Remove queue")),
        _ => (format!("Change {name}"), editor(queue)),
    };
    cx.question(&title, &url(), &url().action(verb), &html! { (view::hidden("name", name)) (form) })
}

fn editor(queue: Option<&Queue>) -> Html {
    html! {
        (fields::period("Keep messages for (1 minute to 14 days)", "keep", queue.map(|it| it.keep_seconds)))
        (fields::period("Hide a received message for (up to 12 hours)", "visibility", queue.map(|it| it.visibility_timeout_seconds)))
        (fields::period("Let consumers wait for (up to 20 seconds)", "wait", queue.map(|it| it.receive_wait_seconds)))
        div { button.primary { "Save queue" } }
    }
}

fn shortening(cx: &Context<'_>, name: &str, keep_seconds: u32) -> Page {
    let form = html! {
        p.notice.warning { "This deletes the messages that are older than " (period(keep_seconds)) " for good." }
        @for field in FIELDS { (view::hidden(field, cx.params.text(field))) }
        (fields::typed_name(name))
        div { button.primary.danger { "Save queue" } }
    };
    let title = format!("Keep the messages of {name} for less time?");
    let content = html! {
        (view::heading(&title, "Nothing has been changed yet.", ""))
        (cx.question("What it means", &url(), &url().action("change"), &form))
    };
    Page::new(&title, content)
}

pub(in crate::pages) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (client, name) = (&cx.store.client, cx.params.required("name")?);
    let settings = QueueSettings {
        keep_seconds: cx.params.period("keep")?,
        visibility_timeout_seconds: cx.params.period("visibility")?,
        receive_wait_seconds: cx.params.period("wait")?,
    };
    let text = match action {
        "add" => {
            client.add_queue(name, settings).await?;
            format!("The queue {name} is ready. A bucket’s settings can now send events to it.")
        }
        "change" => {
            let old = read(cx, name).await;
            // After a restore, a queue keeps its messages for longer than anybody could ask for.
            let keep_seconds =
                settings.keep_seconds.filter(|keep| old.as_ref().is_none_or(|old| old.keep_seconds != *keep));
            let is_at_risk = |keep: &u32| {
                old.as_ref().is_none_or(|old| *keep < old.keep_seconds && old.all_messages() > 0)
            };
            match keep_seconds.filter(is_at_risk) {
                Some(keep) if !cx.params.has("confirm") => {
                    return Ok(Outcome::Ask(shortening(cx, name, keep)));
                }
                Some(_) => cx.params.confirm(name)?,
                None => {}
            }
            client.set_queue(name, QueueSettings { keep_seconds, ..settings }).await?;
            format!("{name} is changed.")
        }
        "purge" => {
            cx.params.confirm(name)?;
            client.purge_queue(name).await?;
            format!("{name} is purged.")
        }
        "remove" => {
            cx.params.confirm(name)?;
            client.remove_queue(name).await?;
            format!("{name} is removed. {RULES_STAY}")
        }
        _ => return Err(Failure::unknown_action()),
    };
    Ok(Outcome::done(&text))
}
