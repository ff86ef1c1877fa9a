//! Conditions: what must be true of a request for a statement to count.

mod key;
mod operand;
mod operator;

pub use key::{Key, KeyName, UnknownKey};
pub use operand::InvalidValue;
pub(crate) use operator::Operator;

use crate::context::Keys;
use crate::pattern::Variables;
use crate::policy::Effect;
use operand::Operand;
use operator::{Comparison, Missing, Quantifier, Sense};

/// One operator on one key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Condition {
    pub(crate) operator: Operator,
    pub(crate) key: Key,
    /// As they are written.
    pub(crate) texts: Vec<String>,
    operands: Vec<Operand>,
}

impl Condition {
    /// Reads the values of a condition.
    pub(crate) fn new(
        operator: Operator,
        key: Key,
        texts: Vec<String>,
        variables: Variables,
    ) -> Result<Condition, InvalidValue> {
        let operand = |text: &String| Operand::parse(operator.comparison, text, variables);
        let operands = texts.iter().map(operand).collect::<Result<_, _>>()?;
        Ok(Condition { operator, key, texts, operands })
    }

    /// Whether it holds for a request, in a statement with this effect.
    pub(crate) fn holds(&self, keys: &Keys<'_>, effect: Effect) -> bool {
        if keys.is_any_version && self.key.name() == KeyName::VersionId {
            return effect == Effect::Deny;
        }
        let mut values = keys.values(&self.key).peekable();
        let is_missing = values.peek().is_none();
        if self.operator.comparison == Comparison::Null {
            return self.operands.contains(&Operand::Bool(is_missing));
        }
        match self.operator.quantifier {
            // Nobody says which of the values is meant, so the safer answer counts.
            Quantifier::One if keys.is_list(&self.key) => effect == Effect::Deny,
            _ if is_missing && self.operator.missing == Missing::Accepted => true,
            Quantifier::One if is_missing => self.operator.sense == Sense::Negated,
            Quantifier::One | Quantifier::All => values.all(|value| self.accepts(value, keys)),
            Quantifier::Any => values.any(|value| self.accepts(value, keys)),
        }
    }

    fn accepts(&self, value: &str, keys: &Keys<'_>) -> bool {
        let comparison = self.operator.comparison;
        let is_like_one = self.operands.iter().any(|operand| operand.accepts(comparison, value, keys));
        is_like_one == (self.operator.sense == Sense::Positive)
    }

    /// The key that it names, and those of its variables.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.operands.iter().flat_map(Operand::keys).chain([&self.key])
    }

    /// Whether it sets a limit on transitive session tags. No request breaks that, since AssumeRole refuses them all.
    pub(crate) fn limits_transitive_tags(&self) -> bool {
        self.operator.quantifier == Quantifier::All
            && self.key.to_string().eq_ignore_ascii_case("sts:TransitiveTagKeys")
    }

    /// Whether a value must equal, or be like, one of its texts.
    pub(crate) fn demands_text(&self) -> bool {
        let Operator { comparison, sense, .. } = self.operator;
        sense == Sense::Positive
            && matches!(comparison, Comparison::Text | Comparison::TextIgnoringCase | Comparison::Like)
    }

    /// Whether a value must neither equal nor be like any of its texts.
    pub(crate) fn excludes_text(&self) -> bool {
        let Operator { comparison, sense, .. } = self.operator;
        sense == Sense::Negated
            && matches!(comparison, Comparison::Text | Comparison::TextIgnoringCase | Comparison::Like)
    }

    /// Whether it lets only known principals or sources in, so that a statement for everybody is not for the public.
    pub(crate) fn pins_requester(&self) -> bool {
        let names_requester = matches!(
            self.key.name(),
            KeyName::PrincipalArn
                | KeyName::UserId
                | KeyName::SourceArn
                | KeyName::SourceAccount
                | KeyName::SourceIp
                | KeyName::SourceVpc
                | KeyName::SourceVpce
                | KeyName::PrincipalOrgId
                | KeyName::DataAccessPointArn
                | KeyName::DataAccessPointAccount
        );
        let operator = &self.operator;
        names_requester
            && operator.sense == Sense::Positive
            && operator.missing == Missing::Compared
            && operator.quantifier != Quantifier::All
            && self.operands.iter().all(Operand::is_fixed)
    }
}
