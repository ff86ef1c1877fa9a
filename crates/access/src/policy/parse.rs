//! Reads policy documents. What it does not know it refuses, and never skips: a condition that is skipped turns an `Allow` for
//! some into one for all.

use super::error::{MalformedPolicy, Problem};
use super::json::Json;
use super::principals::Principals;
use super::{Actions, Effect, Listing, Policy, PolicyKind, Resources, Statement, Version};
use crate::action::ActionSet;
use crate::arn_pattern::ResourcePattern;
use crate::condition::{Condition, Key, Operator};

type Result<T> = std::result::Result<T, MalformedPolicy>;

impl Policy {
    /// Reads a document.
    ///
    /// # Errors
    /// The first element that is wrong, and why.
    pub fn parse(text: &str, kind: PolicyKind<'_>) -> Result<Policy> {
        kind.check_length(text)?;
        if text.starts_with('\u{feff}') {
            let why = "it begins with a byte order mark; save it as UTF-8 without one";
            return Err(Problem::Syntax(why.to_owned()).into());
        }
        let json = Json::parse(text).map_err(|error| Problem::Syntax(error.to_string()))?;
        let mut members = Members::of(json)?;
        let version = members.read("Version", version)?.unwrap_or_default();
        let id = members.read("Id", string)?;
        let statements = members.read("Statement", |json| statements(json, version, kind))?;
        members.finish()?;
        let statements =
            statements.ok_or_else(|| MalformedPolicy::from(Problem::Missing).within("Statement"))?;
        Ok(Policy { version, id, statements })
    }
}

/// The members of an object that were not read yet.
struct Members(Vec<(String, Json)>);

impl Members {
    fn of(json: Json) -> Result<Members> {
        match json {
            Json::Object(members) => Ok(Members(members)),
            _ => Err(Problem::Type("an object").into()),
        }
    }

    /// Reads a member if it is there. Its name is part of any error.
    fn read<T>(&mut self, name: &str, read: impl FnOnce(Json) -> Result<T>) -> Result<Option<T>> {
        let Some(at) = self.0.iter().position(|(known, _)| known == name) else { return Ok(None) };
        let (_, json) = self.0.swap_remove(at);
        read(json).map(Some).map_err(|error| error.within(name))
    }

    /// Reads the one of two members that is there.
    fn read_either<T>(
        &mut self,
        listed: &'static str,
        others: &'static str,
        read: impl Fn(Json, Listing) -> Result<T>,
    ) -> Result<Option<T>> {
        let first = self.read(listed, |json| read(json, Listing::Listed))?;
        let second = self.read(others, |json| read(json, Listing::Others))?;
        if first.is_some() && second.is_some() {
            return Err(MalformedPolicy::from(Problem::Together(listed)).within(others));
        }
        Ok(first.or(second))
    }

    fn finish(self) -> Result<()> {
        match self.0.into_iter().next() {
            Some((name, _)) => Err(MalformedPolicy::from(Problem::Unknown).within(name)),
            None => Ok(()),
        }
    }
}

fn statements(json: Json, version: Version, kind: PolicyKind<'_>) -> Result<Vec<Statement>> {
    let list = match json {
        Json::List(list) if list.is_empty() => return Err(Problem::Empty.into()),
        Json::List(list) => list,
        one => vec![one],
    };
    let mut statements: Vec<Statement> = Vec::new();
    for (number, json) in list.into_iter().enumerate() {
        let at = |error: MalformedPolicy| error.within(format_args!("[{number}]"));
        let statement = statement(json, version, kind).map_err(at)?;
        if statement.sid().is_some() && statements.iter().any(|other| other.sid() == statement.sid()) {
            return Err(at(MalformedPolicy::from(Problem::Repeated).within("Sid")));
        }
        statements.push(statement);
    }
    Ok(statements)
}

fn statement(json: Json, version: Version, kind: PolicyKind<'_>) -> Result<Statement> {
    let mut members = Members::of(json)?;
    let missing = |name: &str| MalformedPolicy::from(Problem::Missing).within(name);
    let sid = members.read("Sid", string)?;
    let effect = members.read("Effect", effect)?.ok_or_else(|| missing("Effect"))?;
    let principals = members.read_either("Principal", "NotPrincipal", |json, listing| match listing {
        _ if !kind.has_principals() => Err(Problem::WrongKind.into()),
        Listing::Others if effect == Effect::Allow => Err(Problem::AllowNotPrincipal.into()),
        _ => Principals::parse(&json, listing),
    })?;
    if kind.has_principals() && principals.is_none() {
        return Err(missing("Principal"));
    }
    let actions = members.read_either("Action", "NotAction", |json, listing| actions(json, listing, kind))?;
    let resources = members.read_either("Resource", "NotResource", |json, listing| match kind {
        PolicyKind::Trust => Err(Problem::WrongKind.into()),
        _ => resources(json, listing, version, kind),
    })?;
    if !matches!(kind, PolicyKind::Trust | PolicyKind::Queue) && resources.is_none() {
        return Err(missing("Resource"));
    }
    let conditions = members.read("Condition", |json| conditions(json, version))?.unwrap_or_default();
    members.finish()?;
    let actions = actions.ok_or_else(|| missing("Action"))?;
    let patterns = resources.iter().flat_map(|resources| &resources.patterns);
    let variables = patterns.flat_map(|(_, pattern)| pattern.keys());
    let keys = conditions.iter().flat_map(Condition::keys).chain(variables).map(Key::name).collect();
    Ok(Statement { sid, effect, principals, actions, resources, conditions, keys })
}

fn version(json: Json) -> Result<Version> {
    let text = string(json)?;
    let known = [Version::V2008, Version::V2012].into_iter().find(|version| version.text() == text);
    known.ok_or_else(|| Problem::Version.into())
}

fn effect(json: Json) -> Result<Effect> {
    match &*string(json)? {
        "Allow" => Ok(Effect::Allow),
        "Deny" => Ok(Effect::Deny),
        _ => Err(Problem::Effect.into()),
    }
}

fn actions(json: Json, listing: Listing, kind: PolicyKind<'_>) -> Result<Actions> {
    let names = strings(json)?;
    let mut listed = ActionSet::default();
    for name in &names {
        let service = match name.split_once(':') {
            _ if name == "*" => "*",
            Some((service, action)) if !service.is_empty() && !action.is_empty() => service,
            _ => return Err(Problem::Action(name.clone()).into()),
        };
        if !service.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') && service != "*" {
            return Err(Problem::Action(name.clone()).into());
        }
        // `*` means all that can be done to a bucket.
        if matches!(kind, PolicyKind::Bucket(_)) && !service.eq_ignore_ascii_case("s3") && service != "*" {
            return Err(Problem::ForeignAction(name.clone()).into());
        }
        listed = listed.union(ActionSet::named(name));
    }
    Ok(Actions { listing, names, listed })
}

fn resources(json: Json, listing: Listing, version: Version, kind: PolicyKind<'_>) -> Result<Resources> {
    let mut patterns = Vec::new();
    for text in strings(json)? {
        let pattern = ResourcePattern::parse(&text, version.variables())?;
        if matches!(kind, PolicyKind::Bucket(bucket) if !pattern.can_match_in(bucket)) {
            return Err(Problem::ForeignResource(text).into());
        }
        patterns.push((text, pattern));
    }
    Ok(Resources { listing, patterns })
}

fn conditions(json: Json, version: Version) -> Result<Vec<Condition>> {
    let mut conditions: Vec<Condition> = Vec::new();
    for (name, json) in Members::of(json)?.0 {
        let with_operator = |error: MalformedPolicy| error.within(&name);
        let operator =
            Operator::parse(&name).ok_or(Problem::Operator).map_err(|e| with_operator(e.into()))?;
        // The same name in other letters.
        if conditions.iter().any(|other| other.operator == operator) {
            return Err(with_operator(Problem::Repeated.into()));
        }
        let members = Members::of(json).map_err(with_operator)?.0;
        if members.is_empty() {
            return Err(with_operator(Problem::Empty.into()));
        }
        let before = conditions.len();
        for (name, json) in members {
            let condition = condition(operator, &name, json, version, &conditions[before..]);
            conditions.push(condition.map_err(|error| with_operator(error.within(&name)))?);
        }
    }
    Ok(conditions)
}

fn condition(
    operator: Operator,
    name: &str,
    json: Json,
    version: Version,
    others: &[Condition],
) -> Result<Condition> {
    let key = Key::parse(name)?;
    if others.iter().any(|other| other.key.is(&key)) {
        return Err(Problem::Repeated.into());
    }
    let list = match json {
        Json::List(list) if list.is_empty() => return Err(Problem::Empty.into()),
        Json::List(list) => list,
        one => vec![one],
    };
    let text = |json| match json {
        Json::Text(text) | Json::Number(text) => Ok(text),
        Json::Bool(value) => Ok(value.to_string()),
        _ => Err(MalformedPolicy::from(Problem::Type(
            "a text, a number, `true` or `false`, or a list of them",
        ))),
    };
    let texts = list.into_iter().map(text).collect::<Result<_>>()?;
    Ok(Condition::new(operator, key, texts, version.variables())?)
}

fn string(json: Json) -> Result<String> {
    match json {
        Json::Text(text) => Ok(text),
        _ => Err(Problem::Type("a text").into()),
    }
}

/// A list of texts, or a single one.
fn strings(json: Json) -> Result<Vec<String>> {
    match json {
        Json::List(list) if list.is_empty() => Err(Problem::Empty.into()),
        Json::List(list) => list.into_iter().map(string).collect(),
        Json::Text(text) => Ok(vec![text]),
        _ => Err(Problem::Type("a text or a list of texts").into()),
    }
}
