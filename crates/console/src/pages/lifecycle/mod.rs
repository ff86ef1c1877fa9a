//! A bucket's lifecycle rules. They remove data for good, so every change is previewed before it can be saved.

pub(super) mod form;
mod preview;
mod sentences;

use super::Outcome;
use super::frame::Frame;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::store::call;
use crate::url::Url;
use crate::view::format::indented;
use crate::view::layout::Page;
use crate::view::{self, Tone, badge, card, hidden};
use esker_access::Action;
use esker_client::api::{History, LifecycleState};
use esker_client::documents;
use esker_s3::encoding::encode_path;
use esker_s3::lifecycle::{
    Filter, LifecycleConfiguration, Rule, RuleStatus, TRANSITION_MINIMUM, TransitionMinimum,
};
use hyper::StatusCode;
use maud::{Html, html};
use sha2::{Digest as _, Sha256};

fn url(bucket: &str) -> Url {
    Url::page("lifecycle").with("bucket", bucket)
}

/// The bucket's rules, of which there may be none.
async fn stored(cx: &Context<'_>, bucket: &str) -> Result<LifecycleConfiguration> {
    let none =
        || LifecycleConfiguration { rules: Vec::new(), transition_minimum: TransitionMinimum::default() };
    Ok(cx.store.client.lifecycle_rules(bucket).await?.unwrap_or_else(none))
}

/// Tells whether somebody else has changed the rules since a page was made.
fn digest(rules: &LifecycleConfiguration) -> String {
    Sha256::digest(rules.to_xml()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

pub(super) async fn show(cx: &Context<'_>) -> Result<Page> {
    let bucket = cx.params.bucket()?;
    let (rules, frame, here) = (stored(cx, bucket).await?, Frame::of(cx, bucket, "").await, url(bucket));
    let may_change = frame.may.on_bucket(Action::PutLifecycleConfiguration);
    let step = |verb: &str| here.action(verb).with("seen", digest(&rules));
    let history = cx.store.json::<History>(call::get(&Url::s3(bucket).flag("esker-history"))).await;
    let edited =
        rules.rules.iter().find(|rule| Some(rule.id.as_str()) == cx.params.get("edit") && form::fits(rule));
    let editor = |title: &str, action: Url, fields: Html| {
        let fields = html! { (fields) button.primary { "Preview" } };
        card(
            title,
            html! { a.button href=(here) { "Cancel" } },
            &html! { div.body { (cx.form(&action, &fields)) } },
        )
    };
    let document = html! {
        label {
            "All rules, as the JSON of aws or mc, or as S3’s XML"
            textarea name="document" rows="16" spellcheck="false" { @if !rules.rules.is_empty() { (indented(&rules.to_xml())) } }
        }
    };
    let buttons = |rule: &Rule| {
        html! {
            @if may_change {
                @if form::fits(rule) { a.button href=(here.with("edit", &rule.id)) { "Edit" } }
                (cx.button(&step("remove").with("target", &rule.id), "Remove…"))
            }
        }
    };
    let actions = html! {
        @if may_change {
            a.button href=(here.flag("text")) { "Edit as text" } a.button.primary href=(here.flag("new")) { "Add a rule" }
        }
    };
    let heading = frame.heading(cx, "Lifecycle").await;
    let content = html! {
        (heading)
        @if history.is_ok_and(|history| history.lifecycle == LifecycleState::Paused) {
            p.notice.warning { "These rules are paused, and remove nothing until somebody runs esker lifecycle resume " (bucket) "." }
        }
        @if !may_change {}
        @else if let Some(rule) = edited { (editor("Edit the rule", step("rule").with("target", &rule.id), form::fields(rule))) }
        @else if cx.params.has("new") { (editor("Add a rule", step("rule"), form::fields(&form::blank()))) }
        @else if cx.params.has("text") { (editor("Edit as text", step("text"), document)) }
        (card("Rules", actions, &list(&rules.rules, buttons)))
    };
    Ok(Page::new(&format!("Lifecycle rules of {bucket}"), content))
}

fn list(rules: &[Rule], buttons: impl Fn(&Rule) -> Html) -> Html {
    html! {
        @if rules.is_empty() { (view::empty("No rules", "Everything is kept until somebody deletes it.")) }
        @for rule in rules {
            div.item {
                div.grow {
                    p {
                        strong { (sentences::scope(&rule.filter)) } " " span.muted { (rule.id) } " "
                        @if rule.status == RuleStatus::Disabled { (badge(Tone::Warning, "Disabled")) }
                    }
                    @for sentence in sentences::actions(rule) { p { (sentence) } }
                }
                div.actions { (buttons(rule)) }
            }
        }
    }
}

pub(super) async fn change(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (bucket, params) = (cx.params.bucket()?, &cx.params);
    let mut rules = stored(cx, bucket).await?;
    if params.text("seen") != digest(&rules) {
        return Err(Failure::new(
            StatusCode::CONFLICT,
            "Nothing was saved: the rules have changed meanwhile. Reload the page.",
        ));
    }
    let before = rules.rules.clone();
    let is_target = |rule: &Rule| Some(rule.id.as_str()) == params.get("target");
    let parse = |text: &str| match text.trim() {
        "" => Ok(Vec::new()),
        text => documents::lifecycle(text)
            .map(|it| it.rules)
            .map_err(|why| Failure::invalid(format!("These rules can’t be used: {why}"))),
    };
    match action {
        "remove" => rules.rules.retain(|rule| !is_target(rule)),
        "text" => rules.rules = parse(params.text("document"))?,
        "rule" => {
            if params.get("keep").is_some() {
                // Only rules in the newer form can keep a number of versions.
                rules
                    .rules
                    .iter_mut()
                    .for_each(|rule| rule.filter = Filter::Conditions(sentences::conditions(&rule.filter)));
            }
            let new = form::read(params, rules.rules.first())?;
            match rules.rules.iter_mut().find(|rule| is_target(rule)) {
                Some(old) => *old = new,
                None => rules.rules.push(new),
            }
            // As the server will read them: checked, and with names.
            rules.rules = parse(&rules.to_xml())?;
        }
        "save" => {
            let request = match params.decoded("document")?.pop() {
                Some(document) => call::put(&Url::s3(bucket).flag("lifecycle"), document),
                None => call::delete(&Url::s3(bucket).flag("lifecycle")),
            };
            cx.store.send(request.header(TRANSITION_MINIMUM, rules.transition_minimum.name())).await?;
            return Ok(Outcome::done("The rules are saved."));
        }
        _ => return Err(Failure::unknown_action()),
    }
    Ok(Outcome::Ask(confirmation(cx, bucket, &before, &rules).await))
}

async fn confirmation(
    cx: &Context<'_>,
    bucket: &str,
    before: &[Rule],
    rules: &LifecycleConfiguration,
) -> Page {
    // Without a new or changed rule, nothing goes that would have stayed.
    let changed: Vec<_> = rules
        .rules
        .iter()
        .filter(|rule| rule.status == RuleStatus::Enabled && !before.contains(rule))
        .collect();
    let preview = match changed.is_empty() {
        true => Html::default(),
        false => preview::show(cx, bucket, rules, &changed).await.unwrap_or_else(|failure| {
            html! { p.notice.warning { "What these rules would remove can’t be shown: " (failure.message) } }
        }),
    };
    let save = html! {
        (hidden("seen", cx.params.text("seen")))
        @if !rules.rules.is_empty() { (hidden("document", &encode_path(&rules.to_xml()))) }
        button.primary { "Save rules" }
    };
    let actions =
        html! { a.button href=(url(bucket)) { "Cancel" } (cx.form(&url(bucket).action("save"), &save)) };
    let crumbs = Frame::of(cx, bucket, "").await.crumbs("", None);
    let content = html! {
        (crumbs)
        (view::heading("Save these rules?", "Nothing has changed yet. What rules remove for good can’t be restored.", actions))
        (preview)
        (card("The rules after this change", "", &list(&rules.rules, |_| Html::default())))
    };
    Page::new("Save these rules?", content)
}
