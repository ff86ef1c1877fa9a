//! A file and a store are both held as a JSON tree, in which null stands for "none". These are the helpers for it.

use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// The keys that lead to a value, such as `users`, `anna`, `boundary`.
pub(super) type Path = Vec<String>;

pub(super) fn path(keys: &[&str]) -> Path {
    child(&[], keys)
}

pub(super) fn child(parent: &[String], keys: &[&str]) -> Path {
    parent.iter().map(String::as_str).chain(keys.iter().copied()).map(str::to_owned).collect()
}

pub(super) fn keys(path: &[String]) -> Vec<&str> {
    path.iter().map(String::as_str).collect()
}

/// `None` if the tree does not mention the path, which in a file differs from stating "none".
pub(super) fn stated<'a>(tree: &'a Value, path: &[String]) -> Option<&'a Value> {
    path.iter().try_fold(tree, |value, key| value.get(key))
}

pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value))
}

pub(super) fn entries_mut(value: Option<&mut Value>) -> impl Iterator<Item = (&str, &mut Value)> {
    value.and_then(Value::as_object_mut).into_iter().flatten().map(|(name, value)| (name.as_str(), value))
}

pub(super) fn names(value: &Value) -> impl Iterator<Item = &str> {
    entries(value).map(|(name, _)| name)
}

pub(super) fn names_in_either<'a>(one: &'a Value, other: &'a Value) -> BTreeSet<&'a str> {
    names(one).chain(names(other)).collect()
}

/// The items of a list. A single item may stand for its list.
pub(super) fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        one => std::slice::from_ref(one),
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_array().is_some_and(Vec::is_empty)
        || value.as_object().is_some_and(Map::is_empty)
}

/// Sets are tables, so that each member has a path of its own.
pub(super) fn set(members: impl IntoIterator<Item = impl Into<String>>) -> Value {
    members.into_iter().map(|member| (member, true)).collect()
}

/// Turns policies by bucket into buckets by policy, or back.
pub(super) fn inverted(sets: &Value) -> Value {
    let mut result = Value::Null;
    for (name, members) in entries(sets) {
        for member in names(members) {
            result[member][name] = true.into();
        }
    }
    result
}

/// What is wrong in a file, with its remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mistake {
    pub(super) path: Path,
    pub(super) message: String,
}

impl Mistake {
    pub(super) fn new(path: &[String], message: impl Into<String>) -> Mistake {
        Mistake { path: path.to_vec(), message: message.into() }
    }
}

/// A question about the most similar name, if there is a close one.
pub(super) fn suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let distance = |other: &str| strsim::damerau_levenshtein(&name.to_lowercase(), &other.to_lowercase());
    let nearest = known.into_iter().min_by_key(|other| distance(other))?;
    (distance(nearest) <= nearest.len().div_ceil(3)).then(|| format!("did you mean {nearest}?"))
}
