//! Translates between values of the tree and the API's parameters and XML, as the [schema](super::schema) says.

use super::policy;
use super::schema::{Field, Presence, Shape};
use super::tree::{entries, items, text};
use esker_client::Fields as _;
use esker_s3::times::{format_iso8601, parse_iso8601};
use esker_s3::xml::Element;
use esker_types::Timestamp;
use serde_json::{Map, Value};

fn encode(shape: Shape, value: &Value) -> String {
    match (shape, value) {
        (Shape::Switch(on, off), _) => if *value == true { on } else { off }.to_owned(),
        (Shape::Choice(words), _) => words.iter().filter(|(word, _)| value == word).map(|it| it.1).collect(),
        (_, Value::String(text)) => text.clone(),
        _ => value.to_string(),
    }
}

/// `None` if the text does not have this shape.
pub(super) fn decode(shape: Shape, text: &str) -> Option<Value> {
    Some(match shape {
        Shape::Switch(on, off) => [on, off].contains(&text).then_some(text == on)?.into(),
        Shape::Choice(words) => words.iter().find(|(_, word)| *word == text)?.0.into(),
        Shape::Number(..) | Shape::Size(..) | Shape::Span(..) => text.parse::<u64>().ok()?.into(),
        Shape::Time => {
            let time = parse_iso8601(text).or_else(|| parse_iso8601(&format!("{text}T00:00:00Z")))?;
            format_iso8601(Timestamp::from_millis(time.seconds() * 1000)).replace(".000", "").into()
        }
        Shape::Policy => policy::normalized(text)?,
        _ => text.into(),
    })
}

/// The value of a field that is absent.
pub(super) fn default(field: &Field) -> Value {
    let Presence::Default(text) = field.presence else { return Value::Null };
    decode(field.shape, text).unwrap_or_default()
}

/// A field of a table, or its default.
pub(super) fn effective(field: &Field, table: &Value) -> Value {
    Some(table[field.name].clone()).filter(|value| !value.is_null()).unwrap_or_else(|| default(field))
}

/// A table in its normal form, which omits defaults.
pub(super) fn table(fields: &[Field], mut value_of: impl FnMut(&Field) -> Value) -> Value {
    let values = fields.iter().map(|field| (field, value_of(field)));
    let set = values.filter(|(field, value)| !value.is_null() && *value != default(field));
    set.map(|(field, value)| (field.name, value)).collect()
}

/// The parameters of a request that sets a table.
pub(super) fn parameters(fields: &[Field], table: &Value) -> Vec<(String, String)> {
    let values =
        fields.iter().filter(|field| !field.wire.is_empty()).map(|field| (field, effective(field, table)));
    let set = values.filter(|(_, value)| !value.is_null());
    set.map(|(field, value)| (field.wire.to_owned(), encode(field.shape, &value))).collect()
}

/// The reverse of [`parameters`]; `None` if one is unreadable.
pub(super) fn from_parameters(fields: &[Field], get: impl Fn(&str) -> Option<String>) -> Option<Value> {
    let mut values = Value::Null;
    for field in fields {
        if let Some(text) = get(field.wire) {
            values[field.name] = decode(field.shape, &text)?;
        }
    }
    Some(table(fields, |field| values[field.name].take()))
}

pub(super) fn leaf(name: &str, text: impl Into<String>) -> Element {
    Element { name: name.to_owned(), text: text.into(), children: Vec::new() }
}

pub(super) fn parent(name: &str, children: Vec<Element>) -> Element {
    Element { children, ..leaf(name, "") }
}

/// The element at a path, which is added if it is missing.
pub(super) fn descend<'a>(root: &'a mut Element, path: &str) -> &'a mut Element {
    path.split_terminator('/').fold(root, |element, name| {
        let at = element.children.iter().position(|child| child.name == name).unwrap_or_else(|| {
            element.children.push(leaf(name, ""));
            element.children.len() - 1
        });
        &mut element.children[at]
    })
}

/// Removes and returns the elements at a path.
pub(super) fn take(root: &mut Element, path: &str) -> Vec<Element> {
    let (above, name) = path.rsplit_once('/').unwrap_or(("", path));
    descend(root, above).children.extract_if(.., |child| child.name == name).collect()
}

/// Adds a value to a document. The empty path stands for the element itself.
pub(super) fn write(root: &mut Element, path: &str, shape: Shape, value: &Value) {
    let (above, name) = path.rsplit_once('/').unwrap_or(("", path));
    match shape {
        _ if value.is_null() => {}
        Shape::BoolOr(shape) | Shape::TextOr(shape) => write(root, path, *shape, value),
        Shape::Table(fields) => {
            for field in fields {
                write(descend(root, path), field.wire, field.shape, &effective(field, value));
            }
        }
        Shape::List(shape) => descend(root, above).children.extend(items(value).iter().map(|item| {
            let mut element = leaf(name, "");
            write(&mut element, "", *shape, item);
            element
        })),
        Shape::Named(..) => {
            let tag = |(key, value)| parent(name, vec![leaf("Key", key), leaf("Value", text(value))]);
            descend(root, above).children.extend(entries(value).map(tag));
        }
        _ => descend(root, path).text = encode(shape, value),
    }
}

/// The reverse of [`write()`].
///
/// # Errors
/// The name of an element that the schema does not cover, as a newer server may send.
pub(super) fn read(mut root: Element, path: &str, shape: Shape) -> Result<Value, String> {
    let value = extract(&mut root, path, shape)?;
    unread(&root).map_or(Ok(value), |name| Err(name.to_owned()))
}

fn unread(element: &Element) -> Option<&str> {
    let own = (!element.text.trim().is_empty()).then_some(element.name.as_str());
    own.or_else(|| element.children.iter().find_map(unread))
}

fn extract(root: &mut Element, path: &str, shape: Shape) -> Result<Value, String> {
    Ok(match shape {
        _ if !path.is_empty() && root.find(path).is_none() => Value::Null,
        Shape::BoolOr(shape) | Shape::TextOr(shape) => extract(root, path, *shape)?,
        Shape::Table(fields) => {
            let mut values = Map::new();
            for field in fields {
                values.insert(field.name.to_owned(), extract(descend(root, path), field.wire, field.shape)?);
            }
            table(fields, |field| values[field.name].take())
        }
        Shape::List(shape) => {
            take(root, path).into_iter().map(|item| read(item, "", *shape)).collect::<Result<_, _>>()?
        }
        Shape::Named(..) => {
            take(root, path).iter().map(|tag| (tag.field("Key"), tag.field("Value"))).collect()
        }
        _ => {
            let element = descend(root, path);
            decode(shape, &std::mem::take(&mut element.text)).ok_or_else(|| element.name.clone())?
        }
    })
}
