//! Patterns of ARNs: each of the six parts is compared alone, so that no wildcard crosses a colon before the last part.

use crate::action::Scope;
use crate::arn::ArnParts;
use crate::condition::Key;
use crate::context::Keys;
use crate::pattern::{InvalidVariable, Pattern, Variables, Wildcards};

/// A pattern of six parts.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ArnPattern([Pattern; 6]);

/// Why a text is no pattern of ARNs.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidArn {
    /// It has fewer than six parts, or another beginning than `arn:`.
    #[error("`{0}` is not an ARN: those have six parts, as in `arn:aws:s3:::BUCKET/KEY`")]
    Parts(String),
    /// A resource's first five parts are fixed.
    #[error("in `{0}` a variable stands before the name")]
    VariableBeforeName(String),
    /// A variable can't be read.
    #[error(transparent)]
    Variable(#[from] InvalidVariable),
}

impl ArnPattern {
    /// Reads a pattern, whose variables may stand in any part.
    pub(crate) fn parse(text: &str, variables: Variables) -> Result<ArnPattern, InvalidArn> {
        let parts = split(text, variables).ok_or_else(|| InvalidArn::Parts(text.to_owned()))?;
        let mut patterns: [Pattern; 6] = Default::default();
        for (pattern, part) in patterns.iter_mut().zip(parts) {
            *pattern = Pattern::parse(part, Wildcards::Count, variables)?;
        }
        if !patterns[0].matches_plain("arn") {
            return Err(InvalidArn::Parts(text.to_owned()));
        }
        Ok(ArnPattern(patterns))
    }

    /// Whether an ARN is like this.
    pub(crate) fn matches(&self, parts: &ArnParts<'_>, keys: &Keys<'_>) -> bool {
        // The last part differs most often.
        self.0.iter().zip(parts).rev().all(|(own, part)| own.matches(part, keys))
    }

    pub(crate) fn is_fixed(&self) -> bool {
        self.0.iter().all(Pattern::is_fixed)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.0.iter().flat_map(Pattern::keys)
    }
}

/// The parts of a pattern. A colon inside of a variable divides nothing.
fn split(text: &str, variables: Variables) -> Option<[&str; 6]> {
    let mut parts = [""; 6];
    let (last, first) = parts.split_last_mut()?;
    let mut rest = text;
    for part in first {
        let mut colon = rest.find(':')?;
        if variables == Variables::Count {
            while rest[..colon].rfind("${").is_some_and(|open| !rest[open..colon].contains('}')) {
                colon += 1 + rest[colon + 1..].find(':')?;
            }
        }
        (*part, rest) = (&rest[..colon], &rest[colon + 1..]);
    }
    *last = rest;
    Some(parts)
}

/// How many of the objects under a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Share {
    Some,
    All,
}

/// What a statement's `Resource` or `NotResource` lists.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ResourcePattern {
    /// `*`
    Everything,
    Arn(Box<ArnPattern>),
}

impl ResourcePattern {
    /// Reads a pattern, whose variables may stand in the last part only.
    pub(crate) fn parse(text: &str, variables: Variables) -> Result<ResourcePattern, InvalidArn> {
        if text == "*" {
            return Ok(ResourcePattern::Everything);
        }
        let before_name = text.splitn(6, ':').take(5).any(|part| part.contains("${"));
        if before_name {
            return Err(InvalidArn::VariableBeforeName(text.to_owned()));
        }
        Ok(ResourcePattern::Arn(Box::new(ArnPattern::parse(text, variables)?)))
    }

    pub(crate) fn matches(&self, arn: &ArnParts<'_>, keys: &Keys<'_>) -> bool {
        match self {
            ResourcePattern::Everything => true,
            ResourcePattern::Arn(pattern) => pattern.matches(arn, keys),
        }
    }

    /// The fixed beginning of the buckets or objects that it matches, such as `home/anna/`.
    pub(crate) fn s3_beginning(&self, keys: &Keys<'_>) -> Option<String> {
        let ResourcePattern::Arn(pattern) = self else { return None };
        let ArnPattern([_, _, service, _, _, name]) = &**pattern;
        service.matches_plain("s3").then(|| name.beginning(keys))
    }

    /// Whether it can match a bucket or one of its objects.
    pub(crate) fn can_match_in(&self, bucket: &str) -> bool {
        let ResourcePattern::Arn(pattern) = self else { return true };
        let ArnPattern([first @ .., name]) = &**pattern;
        let is_s3 = first.iter().zip(["arn", "aws", "s3", "", ""]).all(|(own, part)| own.matches_plain(part));
        is_s3 && (name.matches_plain(bucket) || name.can_begin_with(&format!("{bucket}/")))
    }

    /// Whether it can match what the actions of a scope are decided on, given that it [can match in](Self::can_match_in) the
    /// bucket.
    pub(crate) fn can_match_scope(&self, bucket: &str, scope: Scope) -> bool {
        let ResourcePattern::Arn(pattern) = self else { return scope != Scope::Account };
        let (ArnPattern([.., name]), folder) = (&**pattern, format!("{bucket}/"));
        match scope {
            Scope::Account => false,
            Scope::Bucket => name.can_match(bucket),
            // No key is empty.
            Scope::Object => {
                name.can_begin_with(&folder) && !(name.is_fixed() && name.matches_plain(&folder))
            }
        }
    }

    /// Whether it matches some or all of the ARNs that begin with `start`.
    pub(crate) fn matches_from(&self, start: &ArnParts<'_>, share: Share, keys: &Keys<'_>) -> bool {
        let ResourcePattern::Arn(pattern) = self else { return true };
        let (ArnPattern([first @ .., name]), [.., prefix]) = (&**pattern, start);
        first.iter().zip(start).all(|(own, part)| own.matches(part, keys))
            && match share {
                Share::Some => name.matches_some_from(prefix, keys),
                Share::All => name.matches_all_from(prefix, keys),
            }
    }

    /// What its variables ask for.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        let pattern = match self {
            ResourcePattern::Everything => None,
            ResourcePattern::Arn(pattern) => Some(pattern),
        };
        pattern.into_iter().flat_map(|pattern| pattern.keys())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arn;

    fn like(pattern: &str, arn: &str) -> bool {
        let pattern = ResourcePattern::parse(pattern, Variables::Count).expect(pattern);
        pattern.matches(&arn::parts(arn).expect("six parts"), &Keys::NONE)
    }

    // access 30
    #[test]
    fn wildcards_stay_in_their_part() {
        assert!(like("arn:aws:s3:::b*", "arn:aws:s3:::b2/k"));
        assert!(like("arn:aws:s3:::b/*", "arn:aws:s3:::b/a/c:d"));
        assert!(!like("arn:aws:s3:::b/*", "arn:aws:s3:::b"));
        assert!(like("arn:*:s3:*:*:b", "arn:aws:s3:::b"));
        assert!(!like("arn:a*:x:::b", "arn:aws:s3:x:::b"));
    }

    // access 31
    #[test]
    fn a_colon_in_a_variable_divides_nothing() {
        let pattern =
            ArnPattern::parse("arn:aws:iam::${aws:PrincipalAccount}:role/${aws:username}", Variables::Count);
        assert_eq!(pattern.expect("six parts").keys().count(), 2);
        let resource =
            ResourcePattern::parse("arn:aws:iam::${aws:PrincipalAccount}:role/r", Variables::Count);
        assert!(matches!(resource, Err(InvalidArn::VariableBeforeName(_))));
    }

    #[test]
    fn what_is_no_arn_is_refused() {
        for text in ["", "b/*", "arn:aws:s3::b", "arn:aws:*", "urn:aws:s3:::b", "**"] {
            assert!(ResourcePattern::parse(text, Variables::Count).is_err(), "{text}");
        }
    }

    // access 34
    #[test]
    fn a_resource_is_in_a_bucket_or_not() {
        for (text, is_in) in [
            ("*", true),
            ("arn:aws:s3:::b", true),
            ("arn:aws:s3:::b/*", true),
            ("arn:aws:s3:::*", true),
            ("arn:aws:s3:::b/${aws:username}/*", true),
            ("arn:aws:s3:::c/*", false),
            ("arn:aws:s3:::bc", false),
            ("arn:aws:sqs:::b", false),
        ] {
            let pattern = ResourcePattern::parse(text, Variables::Count).expect(text);
            assert_eq!(pattern.can_match_in("b"), is_in, "{text}");
        }
    }
}
