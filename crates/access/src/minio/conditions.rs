//! Translates MinIO's conditions and variables. Only keys and operators that are known to agree are accepted.

use super::change::{ChangeKind, Notes};
use super::draft::Clause;
use super::resources::counts_bytes;
use crate::action::{Action, Scope};
use crate::condition::{Condition, Key, KeyName, Operator};
use crate::context::{Context, Keys};
use crate::pattern::Variables;
use crate::policy::Effect;

/// In MinIO a user's id is its name.
const USER_ID: &str = "aws:userid";
const USER_NAME: &str = "aws:username";

/// How the values of a key in MinIO relate to ours.
enum Values {
    /// They are the same, but for the actions that [`differs`] names.
    Same,
    /// Where the key is missing here, it is empty in MinIO.
    NeverMissing,
    /// Some requests have the key here, but not in MinIO.
    Rarer,
}

fn values_of(key: KeyName) -> Option<Values> {
    use KeyName::*;
    match key {
        CurrentTime | EpochTime | SecureTransport | SourceIp | Prefix | Delimiter | ContentSha256
        | Encryption | EncryptionKeyId | CustomerAlgorithm | MetadataDirective | StorageClass
        | ExistingObjectTag | RequestObjectTag | RequestObjectTagKeys => Some(Values::Same),
        UserName | Referer | UserAgent | VersionId | AuthType | SignatureVersion => {
            Some(Values::NeverMissing)
        }
        MaxKeys | SignatureAge | LockMode | LockLegalHold | LockRemainingDays | LockRetainUntil => {
            Some(Values::Rarer)
        }
        _ => None,
    }
}

/// Whether MinIO may give a condition's key another value in requests that need this action.
pub(super) fn differs(clause: &Clause, action: Action) -> bool {
    use Action::*;
    // MinIO has one set of tags under both names: a read's existing ones, and a write's new ones. Deletions have none.
    let may_have_tags =
        action.scope() == Some(Scope::Object) && !matches!(action, DeleteObject | DeleteObjectVersion);
    match Key::parse(&clause.key).map(|key| key.name()) {
        Ok(KeyName::Prefix | KeyName::Delimiter) => action == ListBucketMultipartUploads,
        // A view of the past reaches old versions without naming their ids.
        Ok(KeyName::VersionId) => action.text().contains("ObjectVersion"),
        Ok(KeyName::ExistingObjectTag) => {
            may_have_tags
                && !matches!(
                    action,
                    GetObject | GetObjectVersion | GetObjectTagging | GetObjectVersionTagging
                )
        }
        Ok(KeyName::RequestObjectTag | KeyName::RequestObjectTagKeys) => {
            may_have_tags && !matches!(action, PutObject | PutObjectTagging | PutObjectVersionTagging)
        }
        _ => false,
    }
}

/// Translates the variables in a resource or a value. Only the user's name has an equivalent.
pub(super) fn variables(text: &str, notes: &mut Notes) -> Result<String, String> {
    let (id, name) = (format!("${{{USER_ID}}}"), format!("${{{USER_NAME}}}"));
    let translated = text.replace(&id, &name);
    if translated.split(name.as_str()).any(|rest| rest.contains("${")) {
        return Err(format!("a variable in `{text}` has no equivalent"));
    }
    if translated != text {
        notes.add(ChangeKind::Rewritten { from: id, to: name });
    }
    Ok(translated)
}

/// Translates a condition of a statement with this effect.
pub(super) fn translate(clause: &mut Clause, effect: Effect, notes: &mut Notes) -> Result<(), String> {
    if clause.key == USER_ID {
        USER_NAME.clone_into(&mut clause.key);
        notes.add(ChangeKind::Rewritten { from: USER_ID.to_owned(), to: USER_NAME.to_owned() });
    }
    for value in &mut clause.values {
        *value = variables(value, notes)?;
    }
    let unsupported = format!("the condition `{}` on `{}` has no equivalent", clause.operator, clause.key);
    let (Some(operator), Ok(key)) = (shared_operator(&clause.operator), Key::parse(&clause.key)) else {
        return Err(unsupported);
    };
    if !compares_alike(clause, key.name()) {
        return Err(unsupported);
    }
    match key.name() {
        KeyName::SourceIp => notes.add(ChangeKind::NeedsProxies),
        KeyName::ExistingObjectTag | KeyName::RequestObjectTag => {
            notes.add(ChangeKind::IgnoresCase(clause.key.clone()));
        }
        _ => {}
    }
    let is_null = clause.operator == "Null";
    let is_quantified = clause.operator.contains(':');
    match values_of(key.name()) {
        Some(Values::Same) if !key.is_list() || is_quantified || is_null => Ok(()),
        Some(Values::NeverMissing) if !is_null => treat_missing_as_empty(clause, operator, key, notes),
        // Such a condition fails without the key, so more values only deny more.
        Some(Values::Rarer)
            if effect == Effect::Deny && !is_null && !is_quantified && !clause.operator.contains("Not") =>
        {
            notes.add(ChangeKind::Stricter(clause.key.clone()));
            Ok(())
        }
        _ => Err(unsupported),
    }
}

/// The operator, if both evaluate it alike. They disagree on negated comparisons of lists, and of missing numbers and dates.
fn shared_operator(text: &str) -> Option<Operator> {
    let operator = Operator::parse(text).filter(|operator| operator.to_string() == text)?;
    let is_shared = match text.split_once(':') {
        _ if text.ends_with("IfExists") => false,
        Some((_, name)) => name.starts_with("String") && !name.contains("Not"),
        None if text.starts_with("Numeric") || text.starts_with("Date") => !text.contains("Not"),
        None => text.starts_with("String") || matches!(text, "Bool" | "Null" | "IpAddress" | "NotIpAddress"),
    };
    is_shared.then_some(operator)
}

/// Whether both read the key's value alike for this operator. They parse and print numbers and dates differently.
fn compares_alike(clause: &Clause, key: KeyName) -> bool {
    use KeyName::*;
    let operator = clause.operator.as_str();
    match key {
        _ if operator == "Null" => true,
        CurrentTime | LockRetainUntil => operator.starts_with("Date"),
        _ if operator.starts_with("Numeric") => {
            matches!(key, EpochTime | MaxKeys | SignatureAge | LockRemainingDays)
        }
        _ if operator.ends_with("Like") => !clause.values.iter().any(|value| counts_bytes(value)),
        _ => !operator.starts_with("Date"),
    }
}

/// On a key with one value, a quantifier only decides what its absence means (access 26).
fn treat_missing_as_empty(
    clause: &mut Clause,
    operator: Operator,
    key: Key,
    notes: &mut Notes,
) -> Result<(), String> {
    let condition = Condition::new(operator, key.clone(), clause.values.clone(), Variables::Count)
        .map_err(|error| error.to_string())?;
    let context = &Context::default().with(key, "");
    let empty = Keys { context: Some(&context), ..Keys::NONE };
    let holds_if_empty = condition.holds(&empty, Effect::Allow);
    if holds_if_empty != condition.holds(&Keys::NONE, Effect::Allow) {
        let quantifier = if holds_if_empty { "ForAllValues" } else { "ForAnyValue" };
        let to = format!("{quantifier}:{}", clause.operator.rsplit(':').next().unwrap_or_default());
        let from = std::mem::replace(&mut clause.operator, to.clone());
        notes.add(ChangeKind::Rewritten { from, to });
    }
    Ok(())
}
