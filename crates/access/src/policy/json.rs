//! JSON in which no object has a member twice: which of the two would count?

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use std::fmt;

/// A JSON value. Numbers are texts, since policies mean the same by `10` and `"10"`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    Number(String),
    Text(String),
    List(Vec<Json>),
    /// In the order in which they were written.
    Object(Vec<(String, Json)>),
}

impl Json {
    pub(crate) fn parse(text: &str) -> Result<Json, serde_json::Error> {
        serde_json::from_str(text)
    }

    /// Sorts every list, at any depth, that has no object in it.
    pub(crate) fn sort_values(&mut self) {
        match self {
            Json::List(items) if items.iter().any(|item| matches!(item, Json::Object(_))) => {
                items.iter_mut().for_each(Json::sort_values);
            }
            // Texts go by their characters, not by their JSON: imported policies are stored, and compared, in that order.
            Json::List(items) => items.sort_by_cached_key(|item| match item {
                Json::Text(text) => (true, text.clone()),
                other => (false, other.to_string()),
            }),
            Json::Object(members) => members.iter_mut().for_each(|(_, value)| value.sort_values()),
            _ => {}
        }
    }

    /// A list of texts, or its only one.
    pub(crate) fn texts(texts: &[String]) -> Json {
        match texts {
            [text] => Json::Text(text.clone()),
            _ => Json::List(texts.iter().cloned().map(Json::Text).collect()),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: Error>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<Json, E> {
        Ok(Json::Number(value.to_string()))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Json, E> {
        Ok(Json::Number(value.to_string()))
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<Json, E> {
        Ok(Json::Number(value.to_string()))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Json, E> {
        Ok(Json::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = list.next_element()? {
            items.push(item);
        }
        Ok(Json::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Json, A::Error> {
        let mut members: Vec<(String, Json)> = Vec::new();
        while let Some((name, value)) = object.next_entry::<String, Json>()? {
            if members.iter().any(|(known, _)| *known == name) {
                return Err(A::Error::custom(format_args!("`{name}` is there twice")));
            }
            members.push((name, value));
        }
        Ok(Json::Object(members))
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Number(text) => f.write_str(text),
            Json::Text(text) => write_text(f, text),
            Json::List(items) => write_items(f, ('[', ']'), items, |f, item| write!(f, "{item}")),
            Json::Object(members) => write_items(f, ('{', '}'), members, |f, (name, value)| {
                write_text(f, name)?;
                write!(f, ":{value}")
            }),
        }
    }
}

fn write_text(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    f.write_str(&serde_json::to_string(text).map_err(|_| fmt::Error)?)
}

fn write_items<T>(
    f: &mut fmt::Formatter<'_>,
    (open, close): (char, char),
    items: &[T],
    write: impl Fn(&mut fmt::Formatter<'_>, &T) -> fmt::Result,
) -> fmt::Result {
    write!(f, "{open}")?;
    for (number, item) in items.iter().enumerate() {
        if number > 0 {
            f.write_str(",")?;
        }
        write(f, item)?;
    }
    write!(f, "{close}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_reads_the_same() {
        let text = r#"{"a":[1,-2,1.5,true,null,"\"\\\n\u0001ü"],"b":{},"c":[]}"#;
        let json = Json::parse(text).expect(text);
        assert_eq!(Json::parse(&json.to_string()).expect("its own text"), json);
    }

    #[test]
    fn values_are_sorted_by_their_characters_and_objects_keep_their_order() {
        let mut json = Json::parse(r#"[{"b":["docs 2","docs"]},{"a":[2,1]}]"#).expect("JSON");
        json.sort_values();
        assert_eq!(json.to_string(), r#"[{"b":["docs","docs 2"]},{"a":[1,2]}]"#);
    }

    // access 33
    #[test]
    fn a_member_that_is_there_twice_is_refused() {
        for text in [r#"{"a":1,"a":1}"#, r#"[{"b":{"a":1,"\u0061":2}}]"#] {
            let error = Json::parse(text).expect_err(text).to_string();
            assert!(error.starts_with("`a` is there twice"), "{error}");
        }
    }
}
