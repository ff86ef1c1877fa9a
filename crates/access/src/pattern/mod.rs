//! Texts with wildcards and variables, as policies have them for names and values.

mod one_pass;

use crate::condition::{Key, UnknownKey};
use crate::context::Keys;
use one_pass::Sequence;

/// Whether `*` and `?` stand for other characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wildcards {
    Count,
    AreText,
}

/// Whether `${…}` stands for something that the request knows. It does in policies of 2012-10-17.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Variables {
    Count,
    AreText,
}

/// Why a text with variables can't be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidVariable {
    /// `${` without `}`.
    #[error("a variable that begins with `${{` must end with `}}`")]
    Unclosed,
    /// What follows the comma is not `'TEXT'`.
    #[error("the default of a variable must stand in single quotes")]
    Default,
    /// The request never knows this.
    #[error(transparent)]
    Key(#[from] UnknownKey),
}

/// A text that others are compared with.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Pattern(Vec<Piece>);

#[derive(Clone, Debug, PartialEq)]
enum Piece {
    Text(String),
    /// `*`: any characters, or none.
    Many,
    /// `?`: one character.
    One,
    Variable(Variable),
}

#[derive(Clone, Debug, PartialEq)]
struct Variable {
    key: Key,
    default: Option<String>,
}

impl Pattern {
    /// A pattern without variables.
    pub(crate) fn plain(text: &str, wildcards: Wildcards) -> Pattern {
        let mut pattern = Pattern::default();
        text.chars().for_each(|c| pattern.push(c, wildcards));
        pattern
    }

    /// Reads a pattern.
    pub(crate) fn parse(
        text: &str,
        wildcards: Wildcards,
        variables: Variables,
    ) -> Result<Pattern, InvalidVariable> {
        if variables == Variables::AreText {
            return Ok(Pattern::plain(text, wildcards));
        }
        let mut pieces = text.split("${");
        let mut pattern = Pattern::plain(pieces.next().unwrap_or_default(), wildcards);
        for piece in pieces {
            let (variable, text) = piece.split_once('}').ok_or(InvalidVariable::Unclosed)?;
            match variable {
                // How to write these characters themselves.
                "*" | "?" | "$" => variable.chars().for_each(|c| pattern.push(c, Wildcards::AreText)),
                _ => pattern.0.push(Piece::Variable(Variable::parse(variable)?)),
            }
            text.chars().for_each(|c| pattern.push(c, wildcards));
        }
        Ok(pattern)
    }

    fn push(&mut self, c: char, wildcards: Wildcards) {
        match (c, wildcards, self.0.last_mut()) {
            // Two of them mean no more than one.
            ('*', Wildcards::Count, Some(Piece::Many)) => {}
            ('*', Wildcards::Count, _) => self.0.push(Piece::Many),
            ('?', Wildcards::Count, _) => self.0.push(Piece::One),
            (_, _, Some(Piece::Text(text))) => text.push(c),
            _ => self.0.push(Piece::Text(c.to_string())),
        }
    }

    /// Whether a whole text is like this. A variable without a value is like nothing.
    pub(crate) fn matches(&self, text: &str, keys: &Keys<'_>) -> bool {
        match &self.0[..] {
            // Nearly all parts of ARNs are one of these three.
            [] => text.is_empty(),
            [Piece::Text(own)] => text == own,
            [Piece::Text(start), Piece::Many] => text.starts_with(start),
            _ if self.can_be_slow() => {
                self.sequence(text.len(), keys).is_some_and(|sequence| sequence.matches(text))
            }
            _ => self.matches_simply(text, keys),
        }
    }

    /// Whether there is more than a single text between two `*`, or after the last one.
    fn can_be_slow(&self) -> bool {
        let first = self.0.iter().position(|piece| *piece == Piece::Many);
        let from_first = first.map_or(&[][..], |at| &self.0[at..]);
        from_first.windows(2).any(|pair| !pair.contains(&Piece::Many))
    }

    /// The characters that a text must have; `None` if a variable has no value, or if they are more than this.
    fn sequence(&self, length_max: usize, keys: &Keys<'_>) -> Option<Sequence> {
        let mut sequence = Sequence::default();
        for piece in &self.0 {
            match piece {
                Piece::Many => sequence.push_gap(),
                Piece::One => sequence.push(None),
                Piece::Text(text) => text.chars().for_each(|c| sequence.push(Some(c))),
                Piece::Variable(variable) => {
                    variable.value(keys)?.chars().for_each(|c| sequence.push(Some(c)));
                }
            }
            if sequence.len() > length_max {
                return None;
            }
        }
        Some(sequence)
    }

    /// Only the last `*` that was met ever takes more than it did at first: what follows an earlier one was found as early as
    /// possible, and finding it later would leave less for the rest.
    fn matches_simply(&self, text: &str, keys: &Keys<'_>) -> bool {
        let (mut piece, mut at) = (0, 0);
        // The piece after the last `*`, and where the text begins that this `*` has not taken.
        let mut star = None;
        loop {
            let rest = &text[at..];
            let taken = match self.0.get(piece) {
                None if rest.is_empty() => return true,
                None => None,
                Some(Piece::Many) if piece + 1 == self.0.len() => return true,
                Some(Piece::Many) => {
                    star = Some((piece + 1, at));
                    Some(0)
                }
                Some(Piece::One) => rest.chars().next().map(char::len_utf8),
                Some(Piece::Text(text)) => rest.starts_with(text).then_some(text.len()),
                Some(Piece::Variable(variable)) => {
                    variable.value(keys).filter(|value| rest.starts_with(value)).map(str::len)
                }
            };
            if let Some(length) = taken {
                (piece, at) = (piece + 1, at + length);
                continue;
            }
            let Some((next, from)) = star else { return false };
            let Some(c) = text[from..].chars().next() else { return false };
            (piece, at) = (next, from + c.len_utf8());
            star = Some((next, at));
        }
    }

    /// Whether a text is like this pattern without variables.
    pub(crate) fn matches_plain(&self, text: &str) -> bool {
        self.matches(text, &Keys::NONE)
    }

    /// The text itself, if it has no wildcards, and values for its variables.
    pub(crate) fn text(&self, keys: &Keys<'_>) -> Option<String> {
        self.texts(keys).collect()
    }

    /// What every text that matches begins with.
    pub(crate) fn beginning(&self, keys: &Keys<'_>) -> String {
        self.texts(keys).map_while(|text| text).collect()
    }

    fn texts<'a>(&'a self, keys: &'a Keys<'_>) -> impl Iterator<Item = Option<&'a str>> {
        self.0.iter().map(|piece| match piece {
            Piece::Text(text) => Some(text.as_str()),
            Piece::Variable(variable) => variable.value(keys),
            Piece::Many | Piece::One => None,
        })
    }

    /// Whether it is like one text only, whatever the request.
    pub(crate) fn is_fixed(&self) -> bool {
        self.0.iter().all(|piece| matches!(piece, Piece::Text(_)))
    }

    /// What its variables ask for.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.0.iter().filter_map(|piece| match piece {
            Piece::Variable(variable) => Some(&variable.key),
            _ => None,
        })
    }

    /// The same with its variables replaced; `None` if one has no replacement.
    fn replacing_variables(&self, replace: impl Fn(&Variable) -> Option<Piece>) -> Option<Pattern> {
        let piece = |piece: &Piece| match piece {
            Piece::Variable(variable) => replace(variable),
            other => Some(other.clone()),
        };
        self.0.iter().map(piece).collect::<Option<_>>().map(Pattern)
    }

    /// Whether a text is like this for some values of the variables.
    pub(crate) fn can_match(&self, text: &str) -> bool {
        self.replacing_variables(|_| Some(Piece::Many)).is_some_and(|pattern| pattern.matches_plain(text))
    }

    /// Whether some text that begins with `start` is like this, with the variables of a request.
    pub(crate) fn matches_some_from(&self, start: &str, keys: &Keys<'_>) -> bool {
        let resolved =
            self.replacing_variables(|variable| Some(Piece::Text(variable.value(keys)?.to_owned())));
        resolved.is_some_and(|pattern| pattern.can_begin_with(start))
    }

    /// Whether all texts that begin with `start` are like this. It errs towards `false`.
    pub(crate) fn matches_all_from(&self, start: &str, keys: &Keys<'_>) -> bool {
        self.0.last() == Some(&Piece::Many) && self.matches(start, keys)
    }

    /// Whether some text that begins with `start` is like this.
    pub(crate) fn can_begin_with(&self, mut start: &str) -> bool {
        for piece in &self.0 {
            match piece {
                _ if start.is_empty() => return true,
                Piece::Many | Piece::Variable(_) => return true,
                Piece::One => start = start.chars().next().map_or("", |c| &start[c.len_utf8()..]),
                Piece::Text(text) => match start.strip_prefix(text.as_str()) {
                    Some(rest) => start = rest,
                    None => return text.starts_with(start),
                },
            }
        }
        start.is_empty()
    }
}

impl Variable {
    /// Reads `KEY` or `KEY, 'DEFAULT'`.
    fn parse(text: &str) -> Result<Variable, InvalidVariable> {
        let Some((key, default)) = text.split_once(',') else {
            return Ok(Variable { key: Key::parse(text.trim())?, default: None });
        };
        let default = default.trim().strip_prefix('\'').and_then(|text| text.strip_suffix('\''));
        let default = default.ok_or(InvalidVariable::Default)?.to_owned();
        Ok(Variable { key: Key::parse(key.trim())?, default: Some(default) })
    }

    fn value<'a>(&'a self, keys: &'a Keys<'_>) -> Option<&'a str> {
        keys.value(&self.key).or(self.default.as_deref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn like(pattern: &str, text: &str) -> bool {
        Pattern::plain(pattern, Wildcards::Count).matches_plain(text)
    }

    /// What wildcards mean, without any thought of time.
    fn naive(pattern: &[char], text: &[char]) -> bool {
        match (pattern, text) {
            ([], _) => text.is_empty(),
            (['*', rest @ ..], _) => naive(rest, text) || !text.is_empty() && naive(pattern, &text[1..]),
            (['?', rest @ ..], [_, after @ ..]) => naive(rest, after),
            ([c, rest @ ..], [first, after @ ..]) => c == first && naive(rest, after),
            (_, []) => false,
        }
    }

    #[test]
    fn a_question_mark_is_one_character_and_not_one_byte() {
        assert!(like("?", "ü"));
        assert!(!like("??", "ü"));
        assert!(like("a*ü?", "aüüx"));
    }

    // access 34
    #[test]
    fn a_pattern_made_to_be_slow_is_quick() {
        let text = "a".repeat(1024);
        for pattern in ["*a?".repeat(300) + "b", "*".to_owned() + &"a?".repeat(300) + "b"] {
            // Trying everything would take longer than anybody waits, and trying all places a second.
            (0..100).for_each(|_| assert!(!like(&pattern, &text)));
            assert!(like(&pattern, &(text.clone() + "b")));
        }
    }

    // access 31
    #[test]
    fn a_variable_must_be_whole() {
        let read = |text| Pattern::parse(text, Wildcards::Count, Variables::Count);
        assert_eq!(read("a${aws:username"), Err(InvalidVariable::Unclosed));
        assert_eq!(read("${aws:username, all}"), Err(InvalidVariable::Default));
        assert!(matches!(read("${aws:usrname}"), Err(InvalidVariable::Key(_))));
        assert!(read("a$b{c}").expect("no variable").matches_plain("a$b{c}"));
        let escaped = read("${*}${?}${$}{x}").expect("three characters");
        assert!(escaped.is_fixed() && escaped.matches_plain("*?${x}"));
    }

    #[test]
    fn a_pattern_can_begin_with_what_it_can_match() {
        for (pattern, can) in [
            ("b/*", true),
            ("*", true),
            ("b*", true),
            ("?/k", true),
            ("b/k", true),
            ("b", false),
            ("c/*", false),
        ] {
            assert_eq!(Pattern::plain(pattern, Wildcards::Count).can_begin_with("b/"), can, "{pattern}");
        }
    }

    proptest! {
        #[test]
        fn wildcards_match_as_the_naive_way_does(pattern in "[ab*?ü]{0,10}", text in "[abü]{0,10}") {
            let chars = |text: &str| text.chars().collect::<Vec<_>>();
            let expected = naive(&chars(&pattern), &chars(&text));
            prop_assert_eq!(like(&pattern, &text), expected);
            let pattern = Pattern::plain(&pattern, Wildcards::Count);
            prop_assert_eq!(pattern.matches_simply(&text, &Keys::NONE), expected);
            let sequence = pattern.sequence(usize::MAX, &Keys::NONE);
            prop_assert_eq!(sequence.map(|sequence| sequence.matches(&text)), Some(expected));
        }
    }
}
