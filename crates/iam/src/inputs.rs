//! The parameters of a call, checked as they are read.

use crate::error::{ApiError, ErrorCode, refuse};
use crate::rows::Tag;
use esker_access::{Policy, PolicyKind};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Names and values, such as `Tags.member.1.Key`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inputs(BTreeMap<String, String>);

/// Most tags of an entity.
pub(crate) const TAGS_MAX: usize = 50;

impl Inputs {
    pub(crate) fn new(values: BTreeMap<String, String>) -> Inputs {
        Inputs(values)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(crate) fn required(&self, name: &str) -> Result<&str, ApiError> {
        let missing =
            || ApiError::new(ErrorCode::ValidationError, format!("The parameter {name} is missing."));
        self.get(name).filter(|value| !value.is_empty()).ok_or_else(missing)
    }

    /// The name of a user, group, role or policy. It becomes part of ARNs and of rows' names.
    pub(crate) fn name(&self, parameter: &str, length_max: usize) -> Result<&str, ApiError> {
        check_name(parameter, self.required(parameter)?, length_max)
    }

    /// A path such as `/` or `/teams/photo/`.
    pub(crate) fn path(&self, parameter: &str) -> Result<Option<String>, ApiError> {
        let Some(path) = self.get(parameter) else { return Ok(None) };
        let is_valid = path.len() <= 512
            && path.starts_with('/')
            && path.ends_with('/')
            && path.bytes().all(|b| b.is_ascii_graphic() && !matches!(b, b'*' | b'?'));
        if !is_valid {
            let message = format!(
                "{parameter} must begin and end with / and hold at most 512 visible characters of ASCII."
            );
            return refuse(ErrorCode::ValidationError, message);
        }
        Ok(Some(path.to_owned()))
    }

    /// What entities' paths begin with in a list.
    pub(crate) fn path_prefix(&self) -> Result<&str, ApiError> {
        let prefix = self.get("PathPrefix").unwrap_or("/");
        if prefix.starts_with('/') {
            Ok(prefix)
        } else {
            refuse(ErrorCode::ValidationError, "PathPrefix must begin with /.")
        }
    }

    pub(crate) fn number(&self, name: &str, range: RangeInclusive<u32>) -> Result<Option<u32>, ApiError> {
        let Some(text) = self.get(name) else { return Ok(None) };
        let number = text.parse().ok().filter(|number| range.contains(number));
        let message = || format!("{name} must be a number from {} to {}.", range.start(), range.end());
        number.map(Some).ok_or_else(|| ApiError::new(ErrorCode::ValidationError, message()))
    }

    pub(crate) fn flag(&self, name: &str) -> Result<bool, ApiError> {
        match self.get(name) {
            None | Some("false") => Ok(false),
            Some("true") => Ok(true),
            Some(_) => refuse(ErrorCode::ValidationError, format!("{name} must be true or false.")),
        }
    }

    /// A text for people.
    pub(crate) fn description(&self) -> Result<Option<String>, ApiError> {
        let text = self.get("Description").filter(|text| !text.is_empty());
        if text.is_some_and(|text| text.chars().count() > 1000) {
            return refuse(ErrorCode::ValidationError, "Description has more than 1000 characters.");
        }
        Ok(text.map(str::to_owned))
    }

    /// An identity policy that is about to be stored. It may keep the mistakes of the one that it replaces.
    pub(crate) fn policy(
        &self,
        name: &str,
        kind: PolicyKind<'_>,
        replaced: Option<&Policy>,
    ) -> Result<&str, ApiError> {
        let text = self.required(name)?;
        let checked = Policy::parse(text, kind).and_then(|policy| policy.check_new(kind, replaced));
        checked.map(|()| text).map_err(|error| ApiError::new(ErrorCode::MalformedPolicyDocument, error))
    }

    /// The texts of a list, in its order.
    pub(crate) fn list(&self, name: &str) -> Result<Vec<&str>, ApiError> {
        let members = self.members(name)?.into_values();
        members.map(|fields| field(name, &fields, "")).collect()
    }

    /// One field of each member of a list.
    pub(crate) fn list_of(&self, name: &str, of: &str) -> Result<Vec<&str>, ApiError> {
        let members = self.members(name)?.into_values();
        members.map(|fields| field(name, &fields, of)).collect()
    }

    /// The members of a list by their numbers, with the values of their fields. A text is its member's only field, without a name.
    pub(crate) fn members(&self, name: &str) -> Result<BTreeMap<u32, BTreeMap<&str, &str>>, ApiError> {
        let mut members: BTreeMap<u32, BTreeMap<&str, &str>> = BTreeMap::new();
        let own = self.0.range(name.to_owned()..);
        for (key, value) in own.take_while(|(key, _)| key.starts_with(name)) {
            let rest = match &key[name.len()..] {
                // An empty list.
                "" if value.is_empty() => continue,
                // A parameter whose name only begins the same.
                rest if !rest.is_empty() && !rest.starts_with('.') => continue,
                rest => rest.strip_prefix(".member.").unwrap_or_default(),
            };
            let (number, field) = rest.split_once('.').unwrap_or((rest, ""));
            let Ok(number) = number.parse() else {
                let message = format!("{key} is no member of a list, as {name}.member.1 is.");
                return refuse(ErrorCode::ValidationError, message);
            };
            members.entry(number).or_default().insert(field, value);
        }
        Ok(members)
    }

    /// The tags of a new entity, or new ones for one that is there.
    pub(crate) fn tags(&self) -> Result<Vec<Tag>, ApiError> {
        let mut tags: Vec<Tag> = Vec::new();
        for fields in self.members("Tags")?.into_values() {
            let (key, value) =
                (field("Tags", &fields, "Key")?, fields.get("Value").copied().unwrap_or_default());
            check_tag(key, value)?;
            if tags.iter().any(|(other, _)| is_same_key(other, key)) {
                return refuse(ErrorCode::InvalidInput, "Duplicate tag keys found. Tag keys ignore case.");
            }
            tags.push((key.to_owned(), value.to_owned()));
        }
        if tags.len() > TAGS_MAX {
            return refuse(ErrorCode::LimitExceeded, format!("There may be at most {TAGS_MAX} tags."));
        }
        Ok(tags)
    }
}

/// Whether two tags are the same one.
pub(crate) fn is_same_key(a: &str, b: &str) -> bool {
    a == b || a.to_lowercase() == b.to_lowercase()
}

fn field<'a>(list: &str, fields: &BTreeMap<&str, &'a str>, name: &str) -> Result<&'a str, ApiError> {
    let value = fields.get(name).copied().filter(|value| !value.is_empty());
    let message = || match name {
        "" => format!("A member of {list} is empty."),
        _ => format!("A member of {list} has no {name}."),
    };
    value.ok_or_else(|| ApiError::new(ErrorCode::ValidationError, message()))
}

pub(crate) fn check_name<'a>(parameter: &str, name: &'a str, length_max: usize) -> Result<&'a str, ApiError> {
    if !name.bytes().all(|b| b.is_ascii_alphanumeric() || b"+=,.@_-".contains(&b)) {
        let message = format!(
            "The specified value for {parameter} is invalid. It must contain only alphanumeric characters and/or the \
             following: +=,.@_-"
        );
        return refuse(ErrorCode::ValidationError, message);
    }
    if name.len() > length_max {
        return refuse(
            ErrorCode::ValidationError,
            format!("{parameter} has more than {length_max} characters."),
        );
    }
    Ok(name)
}

pub(crate) fn check_tag(key: &str, value: &str) -> Result<(), ApiError> {
    let is_valid =
        |text: &str| text.chars().all(|c| c.is_alphanumeric() || c == ' ' || "_.:/=+-@".contains(c));
    let problem = if key.chars().count() > 128 || value.chars().count() > 256 {
        "has more than 128 characters in its key or 256 in its value"
    } else if !is_valid(key) || !is_valid(value) {
        "may only have letters, numbers, spaces and _.:/=+-@"
    } else if key.to_lowercase().starts_with("aws:") {
        "has a key that begins with aws:, which is reserved"
    } else {
        return Ok(());
    };
    refuse(ErrorCode::InvalidInput, format!("The tag {key:?} {problem}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inputs(pairs: &[(&str, &str)]) -> Inputs {
        Inputs(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    // access 50
    #[test]
    fn lists_keep_the_order_of_their_numbers() {
        let list = inputs(&[("A.member.10", "z"), ("A.member.2", "y"), ("AB.member.1", "no"), ("B", "")]);
        assert_eq!(list.list("A").expect("a list"), ["y", "z"]);
        assert!(list.list("B").expect("empty").is_empty() && list.list("C").expect("missing").is_empty());
        for name in ["A", "A.1", "A.member", "A.member.x", "A.member.-1.Key"] {
            assert!(inputs(&[(name, "x")]).list("A").is_err(), "{name}");
        }
    }

    #[test]
    fn tags_are_checked() {
        let of = |pairs: &[(&str, &str)]| inputs(pairs).tags();
        let team = of(&[("Tags.member.1.Key", "team"), ("Tags.member.1.Value", "Größe 1")]);
        assert_eq!(team.expect("valid"), [("team".to_owned(), "Größe 1".to_owned())]);
        assert!(of(&[("Tags.member.1.Key", "a"), ("Tags.member.2.Key", "A")]).is_err());
        for key in ["", "aws:x", "a*", &"k".repeat(129)] {
            assert!(of(&[("Tags.member.1.Key", key)]).is_err(), "{key}");
        }
    }

    #[test]
    fn names_and_paths_are_checked() {
        let of = |value: &str| {
            let inputs = inputs(&[("X", value)]);
            (inputs.name("X", 8).is_ok(), inputs.path("X").is_ok())
        };
        assert_eq!(of("a+b=c@_-"), (true, false));
        assert_eq!(of("/a/b/"), (false, true));
        for value in ["", "a/b", "123456789", "ä", "a b", "/a", "//\n/", "/*/"] {
            assert_eq!(of(value), (false, false), "{value:?}");
        }
        assert!(inputs(&[]).path("X").expect("missing").is_none());
    }
}
