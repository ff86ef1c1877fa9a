//! What protects a bucket's objects: versioning, Object Lock and encryption.

use super::{Editor, Settings, setting};
use crate::context::Params;
use crate::failure::{Failure, Result};
use crate::pages::buckets::versioning_badge;
use crate::store::Versioning;
use crate::view::format::plural;
use crate::view::{Tone, badge};
use esker_access::Action;
use esker_s3::bucket_encryption::{BucketEncryption, DefaultEncryption};
use esker_s3::xml::{Writer, read};
use esker_types::{RetentionMode, RetentionPeriod};
use maud::{Html, html};

impl Settings<'_> {
    pub(super) fn versioning(&self) -> Html {
        let state = self.versioning;
        let (text, button) = match state {
            Versioning::Unknown if !self.may.on_bucket(Action::PutBucketVersioning) => {
                return Html::default();
            }
            Versioning::Enabled if self.traits.has_lock => (
                "Every change is kept and can be undone. With Object Lock, versioning can’t be suspended.",
                None,
            ),
            Versioning::Enabled => (
                "Every change is kept and can be undone. If you suspend this, existing versions stay, but later ones replace each other.",
                Some(("suspend", "Suspend versioning")),
            ),
            Versioning::Off | Versioning::Suspended | Versioning::Unknown => (
                "Without versioning, whatever is overwritten or deleted is gone for good.",
                Some(("enable", "Turn on versioning")),
            ),
        };
        let button = button.map(|(verb, label)| self.button(Action::PutBucketVersioning, verb, label));
        setting("Versioning", versioning_badge(state), text, button.unwrap_or_default())
    }

    pub(super) async fn lock(&self) -> Html {
        let show = |document: Option<&str>| {
            let lock = document.map(|xml| read::object_lock_configuration(xml.as_bytes())).transpose()?;
            let default = lock.and_then(|lock| lock.default);
            let period = default.map(|default| match default.period {
                RetentionPeriod::Days(days) => (days, "day"),
                RetentionPeriod::Years(years) => (years, "year"),
            });
            let is_compliance = default.is_some_and(|default| default.mode == RetentionMode::Compliance);
            let text = html! {
                @if let Some((number, unit)) = period {
                    "New versions can’t be removed for " (plural(number.into(), unit))
                    @if is_compliance { ", not even by root (compliance)." } @else { ", except with a special permission (governance)." }
                } @else if lock.is_some() { "Versions can be locked one by one. New ones are not locked by default." }
                @else { "Object Lock keeps versions from being removed for a time. It needs versioning, and can’t be turned off again." }
            };
            let fields = html! {
                @if lock.is_none() { p { "Object Lock can’t be turned off again, and versioning then stays on." } }
                div.pair {
                    label { "Lock new versions for (optional)" input type="number" name="period" min="1" value=[period.map(|it| it.0)]; }
                    label { "Unit" select name="unit" { option { "Days" } option selected[period.is_some_and(|it| it.1 == "year")] { "Years" } } }
                }
                label.check {
                    input type="radio" name="mode" value="GOVERNANCE" checked[!is_compliance];
                    "Governance: users with a special permission can lift it"
                }
                label.check {
                    input type="radio" name="mode" value="COMPLIANCE" checked[is_compliance];
                    "Compliance: nobody can lift or shorten it, not even root"
                }
            };
            let (state, button) = match lock {
                Some(_) => (badge(Tone::Good, "On"), "Set default retention…"),
                None => (badge(Tone::Plain, "Off"), "Turn on Object Lock…"),
            };
            let needs = Action::PutBucketObjectLockConfiguration;
            let editor = Editor { verb: "object-lock", needs, button, title: "Object Lock", submit: "Save" };
            let is_possible = !matches!(self.versioning, Versioning::Off | Versioning::Suspended);
            Ok((state, text, html! { @if is_possible { (self.editor(editor, &fields)) } }))
        };
        self.card_of("Object Lock", ("object-lock", Action::GetBucketObjectLockConfiguration), show).await
    }

    pub(super) async fn encryption(&self) -> Html {
        let show = |document: Option<&str>| {
            let default = encryption_of(document)?.default;
            let key =
                if let Some(DefaultEncryption::Named(Some(key))) = &default { key.as_str() } else { "" };
            let text = html! {
                @if default.is_none() { "New objects are stored unencrypted. Encryption needs a key ring on the server (--key-ring)." }
                @else {
                    "New objects are encrypted with " @if key.is_empty() { "the key ring’s active key" } @else { "the key " (key) } ". "
                    code { "esker admin key encrypt" } " encrypts older ones."
                }
            };
            let field = html! {
                label { "Key of the key ring" input name="key" value=(key) autocomplete="off" autocapitalize="off" spellcheck="false"; }
                p.muted { "Leave it empty for the active key." }
            };
            let (needs, title) = (Action::PutEncryptionConfiguration, "Default encryption");
            let state = if default.is_some() { badge(Tone::Good, "On") } else { badge(Tone::Plain, "Off") };
            Ok((
                state,
                text,
                self.editor(
                    Editor { verb: "encryption", needs, button: "Choose a key…", title, submit: "Save" },
                    &field,
                ),
            ))
        };
        self.card_of("Encryption", ("encryption", Action::GetEncryptionConfiguration), show).await
    }
}

fn encryption_of(document: Option<&str>) -> Result<BucketEncryption> {
    Ok(document.map(|xml| read::bucket_encryption(xml.as_bytes())).transpose()?.unwrap_or_default())
}

/// The form's key, with the rest of the configuration as it is.
pub(crate) fn encryption_document(params: &Params, stored: Option<&str>) -> Result<String> {
    let stored = encryption_of(stored)?;
    let default = match (params.text("key").trim(), &stored.default) {
        ("", Some(DefaultEncryption::Named(None))) => DefaultEncryption::Named(None),
        ("", _) => DefaultEncryption::Managed,
        (key, _) => DefaultEncryption::Named(Some(key.to_owned())),
    };
    Ok(BucketEncryption { default: Some(default), ..stored }.to_xml())
}

pub(crate) fn lock_document(params: &Params) -> Result<String> {
    let (period, unit) = (params.number("period")?, params.text("unit"));
    if !matches!(unit, "Days" | "Years") {
        return Err(Failure::invalid("Choose days or years."));
    }
    Ok(Writer::document("ObjectLockConfiguration", None, |w| {
        w.text("ObjectLockEnabled", "Enabled");
        let Some(period) = period else { return };
        w.element("Rule", |w| {
            w.element("DefaultRetention", |w| {
                w.text("Mode", params.text("mode"));
                w.plain(unit, period);
            });
        });
    }))
}
