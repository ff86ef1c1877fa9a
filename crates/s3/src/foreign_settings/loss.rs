//! The parts of another store's bucket settings that are not kept.

use crate::printable::printable;
use std::fmt;

/// One part that is not kept. It prints as a sentence on one line, with control characters escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Loss {
    /// An element without an equivalent, such as MinIO's `ExcludedPrefixes`.
    Element {
        /// The element around it.
        parent: String,
        /// Its name.
        name: String,
    },
    /// A whole lifecycle rule.
    LifecycleRule {
        /// Its ID, or `number N`.
        rule: String,
        /// Why it is refused, which names the element.
        why: String,
    },
    /// The transitions of a lifecycle rule. A rule without other actions goes with them.
    Transitions {
        /// Its ID, or `number N`.
        rule: String,
    },
    /// A whole CORS rule.
    CorsRule {
        /// Its ID, or `number N`.
        rule: String,
        /// Why it is refused.
        why: String,
    },
    /// A tag of the bucket.
    Tag {
        /// Its key.
        key: String,
        /// Why it is refused.
        why: String,
    },
    /// The default retention, for this reason.
    DefaultRetention(String),
    /// The default encryption, since there is no key ring.
    DefaultEncryption,
    /// The KMS key with this id.
    KmsKey(String),
    /// The second layer of DSSE-KMS.
    DualLayer,
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Element { parent, name } => write!(f, "<{}> of <{parent}> is not kept", printable(name)),
            Loss::LifecycleRule { rule, why } => {
                write!(f, "lifecycle rule {} is left out: {}", printable(rule), printable(why))
            }
            Loss::Transitions { rule } => write!(
                f,
                "the transitions of lifecycle rule {} are left out: storage classes never change here",
                printable(rule)
            ),
            Loss::CorsRule { rule, why } => {
                write!(f, "CORS rule {} is left out: {}", printable(rule), printable(why))
            }
            Loss::Tag { key, why } => write!(f, "the tag {} is left out: {}", printable(key), printable(why)),
            Loss::DefaultRetention(why) => write!(f, "the default retention is left out: {}", printable(why)),
            Loss::DefaultEncryption => {
                f.write_str("the default encryption is left out: there is no key ring")
            }
            Loss::KmsKey(id) => {
                write!(
                    f,
                    "the KMS key {} is not in the key ring; SSE-KMS uses the active key",
                    printable(id)
                )?;
                // The command gets pasted into a shell, and a ring takes no other names anyway.
                let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
                match id.rsplit([':', '/']).next().filter(|name| name.chars().all(is_plain)) {
                    Some(name) => write!(
                        f,
                        ". To keep the name, run `esker admin key new {name} >> RING_FILE` and restart each gateway with that ring"
                    ),
                    None => Ok(()),
                }
            }
            Loss::DualLayer => f.write_str("the default encryption DSSE-KMS becomes SSE-KMS"),
        }
    }
}
