//! Disabling and removing a user, as `esker user` does.

use super::user_url;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::url::Url;
use crate::view::layout::Page;
use crate::view::{self, card};
use esker_access::{Action, EntityKind};
use esker_client::Leftovers;
use maud::{Html, html};

/// The buttons of a user's page, and the notice if the user is disabled.
pub(super) async fn controls(cx: &Context<'_>, name: &str) -> (Html, Html) {
    let is_disabled = cx.store.client.is_disabled(name).await.unwrap_or(false);
    let button = |action, verb, label| {
        html! { @if cx.rights.on_entities(action, EntityKind::User) { (cx.button(&user_url(name).action(verb), label)) } }
    };
    let buttons = html! {
        @if is_disabled { (button(Action::DeleteUserPolicy, "enable", "Enable user")) }
        @else { (button(Action::PutUserPolicy, "disable", "Disable user")) }
        (button(Action::DeleteUser, "ask-remove", "Remove…"))
    };
    (
        buttons,
        html! { @if is_disabled { p.notice.warning { "This user is disabled, and is denied everything." } } },
    )
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (client, name) = (&cx.store.client, cx.params.required("UserName")?);
    if action != "enable" && client.signs_as(name).await? {
        return Err(Failure::invalid("You can’t lock yourself out. Ask root or another administrator."));
    }
    Ok(match action {
        "enable" => client.enable_user(name).await.map(|()| Outcome::done("The user is enabled."))?,
        "disable" => {
            client.disable_user(name).await?;
            Outcome::done("Disabled. Sessions of roles that the user has assumed last until they expire.")
        }
        "ask-remove" => Outcome::Ask(removal(cx, name).await),
        _ => {
            cx.params.confirm(name)?;
            cx.store.iam("DeleteUser", &[("UserName", name), ("Cascade", "true")]).await?;
            Outcome::Go(Url::page("users"))
        }
    })
}

async fn removal(cx: &Context<'_>, name: &str) -> Page {
    let user = cx.store.iam("GetUser", &[("UserName", name)]).await.ok();
    let leftovers = Leftovers::of(&cx.store.client, user.as_ref()).await;
    let stays = html! {
        @for leftover in &leftovers.found {
            p.item { "The " (leftover.kind) " " (leftover.name) " of " (leftover.bucket) " " (leftover.outcome) }
        }
    };
    let fields = html! {
        (view::field(html! { span { "Type " code { (name) } " to confirm" } }, "confirm"))
        div.actions { a.button href=(user_url(name)) { "Cancel" } button.primary.danger { "Remove user" } }
    };
    let content = html! {
        (view::heading(
            format!("Remove {name}?"),
            "This removes the user’s keys, devices and inline policies for good. Disabling the user can be undone.",
            "",
        ))
        @if let Some(warning) = leftovers.warning() { p.notice.warning { "Warning: " (warning) "." } }
        @if !leftovers.found.is_empty() { (card("What stays", "", &stays)) }
        div.card.body { (cx.form(&user_url(name).action("remove"), &fields)) }
    };
    Page::new(&format!("Remove {name}"), content)
}
