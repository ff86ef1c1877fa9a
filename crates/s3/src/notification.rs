//! A bucket's notification rules: which events go to which target (changes 7, 11).

use crate::error::S3Error;
use crate::events::{EventFilter, is_minio_name};

const NAME_BYTES_MAX: usize = 80;
const ACCOUNT_DIGITS: usize = 12;

/// The rules of a bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NotificationConfiguration {
    /// The rules, in the order in which they were given. Their filters may overlap.
    pub rules: Vec<NotificationRule>,
}

impl NotificationConfiguration {
    /// Spells the names of filter rules as MinIO does. Its clients don't recognize S3's `Prefix` and `Suffix`.
    pub fn spell_as_minio(&mut self) {
        for (name, _) in self.rules.iter_mut().flat_map(|rule| &mut rule.filter_rules) {
            name.make_ascii_lowercase();
        }
    }

    /// Whether it calls an event by a name that only MinIO has, which releases before format level 6 can't read.
    pub fn has_minio_names(&self) -> bool {
        self.rules.iter().flat_map(|rule| &rule.events).any(|name| is_minio_name(name))
    }
}

/// One rule. It keeps its client's values, since clients compare what they read with what they wrote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NotificationRule {
    /// Its id, which is unique in its bucket.
    pub id: String,
    /// The events that it selects.
    pub filter: EventFilter,
    /// Where they go.
    pub target: TargetArn,
    pub(crate) form: RuleForm,
    pub(crate) events: Vec<String>,
    /// The names and values of its `FilterRule` elements.
    pub(crate) filter_rules: Vec<(String, String)>,
}

/// The elements in which a rule is written. All forms mean the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RuleForm {
    pub(crate) rule: &'static str,
    pub(crate) arn: &'static str,
}

impl RuleForm {
    pub(crate) const ALL: [RuleForm; 3] = [
        RuleForm { rule: "QueueConfiguration", arn: "Queue" },
        RuleForm { rule: "TopicConfiguration", arn: "Topic" },
        RuleForm { rule: "CloudFunctionConfiguration", arn: "CloudFunction" },
    ];
}

/// `arn:aws:sqs:REGION:ACCOUNT:NAME`, or MinIO's `arn:minio:sqs::NAME:KIND`, whose kind has no meaning here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetArn {
    /// The ARN as it was given.
    pub text: String,
    /// Its region, which only MinIO's form may leave out.
    pub region: Option<String>,
    /// The id of the target's account; none for the bucket's account.
    pub account: Option<String>,
    /// The target's name.
    pub name: String,
}

impl TargetArn {
    /// Parses either form.
    ///
    /// # Errors
    /// `InvalidArgument`.
    pub fn parse(text: &str) -> Result<TargetArn, S3Error> {
        let is_account =
            |id: &str| id.len() == ACCOUNT_DIGITS && id.bytes().all(|byte| byte.is_ascii_digit());
        let malformed = || {
            let message = "The ARN is not well formed. A target's ARN is arn:aws:sqs:REGION:ACCOUNT:NAME or \
                           arn:minio:sqs::NAME:KIND; Esker has no SNS or Lambda.";
            S3Error::invalid_argument("ARN", text, message)
        };
        let (region, account, name) = match *text.splitn(6, ':').collect::<Vec<_>>() {
            ["arn", "aws", "sqs", region, account, name] if !region.is_empty() && is_account(account) => {
                (region, Some(account), name)
            }
            ["arn", "minio", "sqs", region, name, kind] if is_target_name(kind) => (region, None, name),
            _ => return Err(malformed()),
        };
        if !is_target_name(name) {
            return Err(malformed());
        }
        Ok(TargetArn {
            text: text.to_owned(),
            region: (!region.is_empty()).then(|| region.to_owned()),
            account: account.map(str::to_owned),
            name: name.to_owned(),
        })
    }
}

/// Whether a queue or another target can have this name: 1 to 80 letters, digits, `_` and `-`.
pub fn is_target_name(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'))
}
