//! A statement as plain text, before anything checks whether it means something here.

use crate::action::Action;
use crate::policy::{Effect, Json};

/// A statement that is being translated.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) sid: Option<String>,
    pub(super) effect: Effect,
    /// Each with its type, such as `AWS`.
    pub(super) principals: List<(String, String)>,
    pub(super) actions: List<String>,
    pub(super) resources: List<String>,
    pub(super) conditions: Vec<Clause>,
}

/// An element such as `Action` or `NotAction`. It is missing if it has no items.
#[derive(Clone, Default)]
pub(super) struct List<T> {
    pub(super) is_negated: bool,
    pub(super) items: Vec<T>,
}

/// One operator on one condition key.
#[derive(Clone)]
pub(super) struct Clause {
    pub(super) operator: String,
    pub(super) key: String,
    pub(super) values: Vec<String>,
}

impl List<String> {
    pub(super) fn of(items: &[&str]) -> List<String> {
        List { is_negated: false, items: items.iter().copied().map(str::to_owned).collect() }
    }

    pub(super) fn of_actions(actions: &[Action]) -> List<String> {
        List { is_negated: false, items: names(actions) }
    }
}

/// The names of actions in policies.
pub(super) fn names(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.text().to_owned()).collect()
}

/// The effect of a statement that may be unreadable. Unless it is clearly an `Allow`, it may restrict something.
pub(super) fn effect_of(statement: &Json) -> Effect {
    let allow = ("Effect".to_owned(), Json::Text("Allow".to_owned()));
    if members(statement).is_ok_and(|members| members.contains(&allow)) {
        Effect::Allow
    } else {
        Effect::Deny
    }
}

impl Draft {
    /// Reads a statement, or says why it can't.
    pub(super) fn read(statement: &Json) -> Result<Draft, String> {
        let mut draft = Draft {
            sid: None,
            effect: effect_of(statement),
            principals: List::default(),
            actions: List::default(),
            resources: List::default(),
            conditions: Vec::new(),
        };
        let mut has_effect = false;
        for (name, value) in members(statement)? {
            let is_negated = name.starts_with("Not");
            match name.as_str() {
                "Sid" => draft.sid = texts(value)?.pop().filter(|sid| !sid.is_empty()),
                "Effect" => {
                    has_effect = matches!(value, Json::Text(text) if text == "Allow" || text == "Deny");
                }
                "Principal" | "NotPrincipal" if draft.principals.items.is_empty() => {
                    draft.principals = List { is_negated, items: principals(value)? };
                }
                "Action" | "NotAction" if draft.actions.items.is_empty() => {
                    draft.actions = List { is_negated, items: texts(value)? };
                }
                "Resource" | "NotResource" if draft.resources.items.is_empty() => {
                    draft.resources = List { is_negated, items: texts(value)? };
                }
                "Condition" => draft.conditions = clauses(value)?,
                _ => return Err(format!("the element `{name}` is not expected")),
            }
        }
        if !has_effect || draft.actions.items.is_empty() {
            return Err("it needs an action, and the effect `Allow` or `Deny`".to_owned());
        }
        Ok(draft)
    }

    /// Adds a condition.
    pub(super) fn require(&mut self, operator: &str, key: &str, value: &str) {
        let values = vec![value.to_owned()];
        self.conditions.push(Clause { operator: operator.to_owned(), key: key.to_owned(), values });
    }

    pub(super) fn to_json(&self) -> Json {
        let mut members = Vec::new();
        let mut add = |name: &str, is_negated: bool, value: Json| {
            members.push((if is_negated { format!("Not{name}") } else { name.to_owned() }, value));
        };
        if let Some(sid) = &self.sid {
            add("Sid", false, Json::Text(sid.clone()));
        }
        add(
            "Effect",
            false,
            Json::Text(if self.effect == Effect::Allow { "Allow" } else { "Deny" }.to_owned()),
        );
        if !self.principals.items.is_empty() {
            let by_type = grouped(self.principals.items.iter().cloned(), |names| Json::texts(&names));
            add("Principal", self.principals.is_negated, by_type);
        }
        add("Action", self.actions.is_negated, Json::texts(&self.actions.items));
        add("Resource", self.resources.is_negated, Json::texts(&self.resources.items));
        if !self.conditions.is_empty() {
            let entry = |clause: &Clause| {
                (clause.operator.clone(), (clause.key.clone(), Json::texts(&clause.values)))
            };
            add("Condition", false, grouped(self.conditions.iter().map(entry), Json::Object));
        }
        Json::Object(members)
    }
}

/// An object with one member for each distinct name.
fn grouped<T>(entries: impl Iterator<Item = (String, T)>, value: impl Fn(Vec<T>) -> Json) -> Json {
    let mut groups: Vec<(String, Vec<T>)> = Vec::new();
    for (name, item) in entries {
        match groups.iter_mut().find(|(known, _)| *known == name) {
            Some((_, items)) => items.push(item),
            None => groups.push((name, vec![item])),
        }
    }
    Json::Object(groups.into_iter().map(|(name, items)| (name, value(items))).collect())
}

pub(super) fn members(json: &Json) -> Result<&[(String, Json)], String> {
    match json {
        Json::Object(members) => Ok(members.as_slice()),
        _ => Err("a JSON object is expected".to_owned()),
    }
}

/// The items of a list, or a value that stands for a list of one. MinIO writes an empty list as `null`.
pub(super) fn items(json: &Json) -> &[Json] {
    match json {
        Json::Null => &[],
        Json::List(items) => items.as_slice(),
        one => std::slice::from_ref(one),
    }
}

fn texts(json: &Json) -> Result<Vec<String>, String> {
    let text = |item: &Json| match item {
        Json::Text(text) | Json::Number(text) => Ok(text.clone()),
        Json::Bool(value) => Ok(value.to_string()),
        _ => Err("a string or a list of strings is expected".to_owned()),
    };
    items(json).iter().map(text).collect()
}

fn principals(json: &Json) -> Result<Vec<(String, String)>, String> {
    if matches!(json, Json::Text(text) if text == "*") {
        return Ok(vec![("AWS".to_owned(), "*".to_owned())]);
    }
    let mut all = Vec::new();
    for (kind, names) in members(json)? {
        all.extend(texts(names)?.into_iter().map(|name| (kind.clone(), name)));
    }
    Ok(all)
}

fn clauses(json: &Json) -> Result<Vec<Clause>, String> {
    let mut all = Vec::new();
    for (operator, keys) in members(json)? {
        let keys = members(keys)?;
        if keys.is_empty() {
            return Err(format!("the operator `{operator}` has no key"));
        }
        for (key, values) in keys {
            all.push(Clause { operator: operator.clone(), key: key.clone(), values: texts(values)? });
        }
    }
    Ok(all)
}
