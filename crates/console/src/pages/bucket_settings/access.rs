//! Who else may use a bucket: the public, those whom its policy names, and other websites.

use super::{Editor, Settings, setting};
use crate::context::{Context, Params};
use crate::failure::{Failure, Result};
use crate::pages::Outcome;
use crate::view::format::indented;
use crate::view::{Tone, badge};
use esker_access::Action;
use esker_client::documents;
use maud::{Html, html};

const DORMANT: &str = "The bucket policy has statements for the public, which only the public access block holds back. Remove \
                       them from the policy before you make anything public here.";

impl Settings<'_> {
    pub(super) async fn public_access(&self) -> Html {
        if !self.may.on_bucket(Action::GetBucketPolicyStatus) {
            return Html::default();
        }
        let may_change = self.may.on_bucket(Action::PutBucketPublicAccessBlock);
        if self.traits.is_public {
            let button = html! { @if may_change { (self.button(Action::PutBucketPolicy, "unpublish", "Make private")) } };
            let text = match self.cx.store.client.published(self.bucket).await.as_deref() {
                Some("") => "Anybody can download this bucket’s objects without a key.".to_owned(),
                Some(prefix) => format!("Anybody can download what begins with {prefix} without a key."),
                None => "The bucket policy lets in people without a key.".to_owned(),
            };
            return setting("Public access", badge(Tone::Warning, "Public"), text, button);
        }
        if self.traits.has_public_policy {
            return setting("Public access", badge(Tone::Plain, "Blocked"), DORMANT, "");
        }
        let fields = html! {
            p { "Anybody who can reach this store will be able to download these objects without a key. They can’t list them, or read older versions." }
            label { "Only this folder (optional)" input name="folder" placeholder="public/" autocomplete="off" autocapitalize="off" spellcheck="false"; }
        };
        let editor = Editor {
            verb: "publish",
            needs: Action::PutBucketPolicy,
            button: "Make public…",
            title: "Make this bucket public?",
            submit: "Make public",
        };
        let controls = html! { @if may_change { (self.editor(editor, &fields)) } };
        setting(
            "Public access",
            badge(Tone::Plain, "Not public"),
            "The bucket policy is not open to everybody. It may still let in certain networks, and so may ACLs.",
            controls,
        )
    }

    pub(super) async fn policy(&self) -> Html {
        let editor = Editor {
            verb: "policy",
            needs: Action::PutBucketPolicy,
            button: "Edit policy…",
            title: "Bucket policy",
            submit: "Save",
        };
        self.document(editor, Action::GetBucketPolicy, "Who else may use this bucket, as S3’s JSON.").await
    }

    pub(super) async fn cors(&self) -> Html {
        let editor = Editor {
            verb: "cors",
            needs: Action::PutBucketCORS,
            button: "Edit CORS rules…",
            title: "CORS",
            submit: "Save",
        };
        self.document(
            editor,
            Action::GetBucketCORS,
            "Which other websites may use this bucket, as S3’s JSON or XML.",
        )
        .await
    }

    /// A configuration that is edited as S3's own document.
    async fn document(&self, editor: Editor<'_>, read: Action, purpose: &str) -> Html {
        let (title, name) = (editor.title, editor.verb);
        let show = |text: Option<&str>| {
            let field = html! {
                label {
                    "Document (leave it empty to remove it)"
                    textarea name="document" rows="14" spellcheck="false" { (text.map(indented).unwrap_or_default()) }
                }
            };
            let state = badge(Tone::Plain, if text.is_some() { "Set" } else { "None" });
            let shown = match text.filter(|_| !self.may.on_bucket(editor.needs)) {
                Some(text) => html! { pre.grow tabindex="0" { (indented(text)) } },
                None => self.editor(editor, &field),
            };
            Ok((state, html! { (purpose) }, shown))
        };
        self.card_of(title, (name, read), show).await
    }
}

/// The form's document; none if it was emptied.
pub(super) fn typed<'a>(cx: &'a Context<'_>) -> Option<&'a str> {
    Some(cx.params.text("document").trim()).filter(|text| !text.is_empty())
}

pub(super) fn cors_document(text: &str) -> Result<String> {
    let rules =
        documents::cors(text).map_err(|why| Failure::invalid(format!("The rules were not saved: {why}")))?;
    Ok(rules.to_xml())
}

/// The prefix of the folder to publish.
pub(crate) fn public_prefix(params: &Params) -> Result<String> {
    let folder = params.text("folder").trim_matches('/');
    // In a policy these would match other folders, too.
    if folder.contains(['*', '?', '$']) {
        return Err(Failure::invalid("For a folder with *, ? or $ in its name, edit the bucket policy."));
    }
    Ok(if folder.is_empty() { String::new() } else { format!("{folder}/") })
}

pub(super) async fn change_public(cx: &Context<'_>, action: &str) -> Result<Outcome> {
    let (bucket, client) = (cx.params.bucket()?, &cx.store.client);
    if action == "unpublish" {
        let public = client.unpublish(bucket).await?.public_statements;
        return match public.is_empty() {
            false => Err(Failure::invalid(format!(
                "The bucket’s policy still has a statement for the public, which was written by hand: {}. Edit the policy.",
                public.join(", ")
            ))),
            true => Ok(Outcome::done("The bucket is private.")),
        };
    }
    // Publishing lifts the block, and with it more than the dialog promised.
    let traits = cx.store.traits(bucket, &cx.rights.in_bucket(bucket).await).await;
    if traits.has_public_policy || client.is_public_by_hand(bucket).await? {
        return Err(Failure::invalid(if traits.is_public {
            "The bucket is public already. Reload the page."
        } else {
            DORMANT
        }));
    }
    let prefix = public_prefix(&cx.params)?;
    client.publish(bucket, &prefix).await?;
    Ok(Outcome::done(&format!("Anybody can now read what is at {}/{bucket}/{prefix}", cx.s3_url()?)))
}
