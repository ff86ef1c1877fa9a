//! Assembles translated statements. Each passes the checks of a new policy first, so the result is always accepted.

use super::Origin;
use super::change::{Change, ChangeKind, Notes};
use super::draft::{Draft, effect_of, items, members};
use super::statement::UPLOAD_KEY;
use crate::policy::{Effect, Json, MalformedPolicy, Policy, PolicyKind, Problem};

/// A policy that is being translated.
pub(super) struct Document<'a> {
    kind: PolicyKind<'a>,
    /// The members before `Statement`.
    head: Vec<(String, Json)>,
    /// Each with the number of the original statement that it derives from.
    statements: Vec<(usize, Draft)>,
    changes: Vec<Change>,
}

impl<'a> Document<'a> {
    /// Replaces each statement by those that `translate` returns. Its error says why a statement is left out.
    pub(super) fn translate(
        text: &str,
        kind: PolicyKind<'a>,
        origin: Origin,
        translate: impl Fn(Draft, &mut Notes) -> Result<Vec<Draft>, String>,
    ) -> Document<'a> {
        let mut document = Document { kind, head: Vec::new(), statements: Vec::new(), changes: Vec::new() };
        let statements = document.read(text, origin).unwrap_or_else(|why| {
            document.changes.push(Change { statement: None, kind: ChangeKind::DenyLost(why) });
            Vec::new()
        });
        for (number, json) in (1..).zip(&statements) {
            let mut notes = Notes::default();
            let added = Draft::read(json).and_then(|draft| translate(draft, &mut notes)).and_then(|drafts| {
                drafts.into_iter().try_for_each(|draft| document.add(number, draft, &mut notes))
            });
            document.changes.extend(notes.0.into_iter().map(|kind| Change { statement: Some(number), kind }));
            if let Err(why) = added {
                document.leave_out(number, dropped(effect_of(json), why));
            }
        }
        document
    }

    /// Keeps the head, and returns the statements.
    fn read(&mut self, text: &str, origin: Origin) -> Result<Vec<Json>, String> {
        if origin == Origin::Minio {
            // MinIO has no other version, and always substitutes variables.
            self.head.push(("Version".to_owned(), Json::Text("2012-10-17".to_owned())));
        }
        let json = Json::parse(text).map_err(|error| format!("it is not JSON: {error}"))?;
        let mut statements = Vec::new();
        for (name, value) in members(&json)? {
            match (name.as_str(), origin) {
                ("Statement", _) => statements = items(value).to_vec(),
                ("Version" | "Id" | "ID", Origin::Minio) => {}
                ("Version" | "Id", Origin::Other) => self.head.push((name.clone(), value.clone())),
                _ => return Err(format!("the element `{name}` is not expected")),
            }
        }
        Ok(statements)
    }

    fn add(&mut self, number: usize, mut draft: Draft, notes: &mut Notes) -> Result<(), String> {
        // MinIO accepts a repeated `Sid`, and one statement may become several.
        if self.statements.iter().any(|(_, other)| other.sid == draft.sid) {
            draft.sid = None;
        }
        while let Err(error) = self.check(&self.text([&draft])) {
            match error.problem {
                Problem::Inapplicable(name, _)
                    if !draft.actions.is_negated && draft.actions.items.contains(&name) =>
                {
                    draft.actions.items.retain(|other| *other != name);
                    notes.add(ChangeKind::InertActions(vec![name]));
                    if draft.actions.items.is_empty() {
                        return Ok(());
                    }
                }
                problem => {
                    let element = error.element.trim_start_matches("Statement[0].").to_owned();
                    return Err(MalformedPolicy { element, problem }.to_string());
                }
            }
        }
        self.statements.push((number, draft));
        Ok(())
    }

    /// Parses a document, and checks it as a new policy.
    pub(super) fn check(&self, text: &str) -> Result<Policy, MalformedPolicy> {
        let policy = Policy::parse(text, self.kind)?;
        policy.check_new(self.kind, None)?;
        Ok(policy)
    }

    fn text<'d>(&self, statements: impl IntoIterator<Item = &'d Draft>) -> String {
        let mut members = self.head.clone();
        members
            .push(("Statement".to_owned(), Json::List(statements.into_iter().map(Draft::to_json).collect())));
        Json::Object(members).to_string()
    }

    /// Removes all that derives from an original statement, and reports only that.
    fn leave_out(&mut self, number: usize, kind: ChangeKind) {
        self.statements.retain(|(own, _)| *own != number);
        self.changes.retain(|change| change.statement != Some(number));
        self.changes.push(Change { statement: Some(number), kind });
    }

    /// The number of the first statement that lets the public in (access 45).
    fn first_public(&self) -> Option<usize> {
        let is_public =
            |draft: &Draft| self.check(&self.text([draft])).is_ok_and(|policy| policy.is_public());
        self.statements.iter().find(|(_, draft)| is_public(draft)).map(|(number, _)| *number)
    }

    pub(super) fn drop_public(&mut self) {
        while let Some(number) = self.first_public() {
            self.leave_out(number, ChangeKind::PublicAllowDropped);
        }
    }

    pub(super) fn is_unchanged(&self) -> bool {
        self.changes.is_empty()
    }

    /// Removes the last `Allow` that is for uploads only, and returns whether there was one.
    fn drop_upload_allow(&mut self) -> bool {
        let last = self.statements.iter().rposition(|(_, draft)| {
            draft.effect == Effect::Allow && draft.conditions.iter().any(|clause| clause.key == UPLOAD_KEY)
        });
        let Some(last) = last else { return false };
        let (number, draft) = self.statements.remove(last);
        let statement = Some(number);
        self.changes.retain(|change| {
            change.statement != statement || !matches!(change.kind, ChangeKind::AllowedOnUpload(_))
        });
        self.changes.push(Change { statement, kind: ChangeKind::StricterActions(draft.actions.items) });
        true
    }

    /// The JSON, unless no statement is left, and the changes. A document that is too long first loses its Allows for uploads
    /// only, then its last other ones.
    pub(super) fn finish(mut self) -> (Option<String>, Vec<Change>) {
        let text = loop {
            let last_allow = self.statements.iter().rfind(|(_, draft)| draft.effect == Effect::Allow);
            let last = last_allow.or(self.statements.last()).map(|(number, draft)| (*number, draft.effect));
            let Some((number, effect)) = last else { break None };
            let text = self.text(self.statements.iter().map(|(_, draft)| draft));
            match Policy::parse(&text, self.kind) {
                Ok(_) => break Some(text),
                Err(error) => {
                    if !self.drop_upload_allow() {
                        self.leave_out(number, dropped(effect, format!("the policy {}", error.problem)));
                    }
                }
            }
        };
        self.changes.sort_by_key(|change| change.statement);
        (text, self.changes)
    }
}

fn dropped(effect: Effect, why: String) -> ChangeKind {
    match effect {
        Effect::Allow => ChangeKind::AllowDropped(why),
        Effect::Deny => ChangeKind::DenyLost(why),
    }
}
