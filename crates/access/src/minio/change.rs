//! How a translated policy differs from its original.

use std::fmt::{self, Write as _};

/// One difference. It prints as a sentence on one line, with control characters escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The original's statement, counted from 1; `None` for the whole document.
    pub statement: Option<usize>,
    /// What happened to it.
    pub kind: ChangeKind,
}

/// What happened to a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// Adaptation: it names these actions too, which MinIO decided by the ones that it had.
    AddedActions(Vec<String>),
    /// Adaptation: its `NotAction` exempts these actions too, for the same reason.
    ExemptedActions(Vec<String>),
    /// Adaptation: it allows these actions as part of an upload only.
    AllowedOnUpload(Vec<String>),
    /// Adaptation: it denies these actions, except as part of an upload.
    NotDeniedOnUpload(Vec<String>),
    /// Adaptation: these actions are left out, since they decide nothing.
    InertActions(Vec<String>),
    /// Adaptation: it names this bucket too, since MinIO's `BUCKET/*` includes the bucket.
    AddedBucket(String),
    /// Adaptation: it also names the folder object of this key, which MinIO matched without its last slash.
    AddedFolder(String),
    /// Adaptation: it applies to all resources, as MinIO's action `*` does.
    AllResources,
    /// Adaptation: `s3:*` is kept away from the actions on the whole account.
    BucketsOnly,
    /// Adaptation: a key, variable or operator is spelled differently.
    Rewritten {
        /// The original's spelling.
        from: String,
        /// The spelling that means the same here.
        to: String,
    },
    /// Adaptation: an `Allow` for `*` is limited to unsigned requests, as it was in MinIO.
    AnonymousOnly,
    /// Adaptation: these principals are left out, since MinIO never matched them.
    InertPrincipals(Vec<String>),
    /// Adaptation: it tests the client's address, which MinIO took from the headers of any proxy.
    NeedsProxies,
    /// Loss: this condition key also matches tags whose names differ in case, which no policy can prevent.
    IgnoresCase(String),
    /// Loss: these allowed actions have no counterpart.
    UnsupportedActions(Vec<String>),
    /// Loss: it denies more, or allows fewer, requests for these actions.
    StricterActions(Vec<String>),
    /// Loss: this resource pattern or condition key makes it deny more, or allow less.
    Stricter(String),
    /// Loss: a `Deny` of some of MinIO's administration denies all of Esker's.
    AdministrationDenied,
    /// Loss: a `Deny` for `*` bound only unsigned requests in MinIO, and binds users and root here (import 31).
    BindsUsers,
    /// Loss: these principals don't exist here, and are left out.
    MissingPrincipals(Vec<String>),
    /// Loss: a public `Allow` is left out on request (import 11).
    PublicAllowDropped,
    /// Loss: an `Allow` is left out for this reason.
    AllowDropped(String),
    /// Loss: a `Deny`, or a document that may have one, can't be kept for this reason.
    DenyLost(String),
}

impl Change {
    /// Whether requests may be decided differently than before. Other changes preserve the meaning.
    pub fn is_loss(&self) -> bool {
        !matches!(
            self.kind,
            ChangeKind::AddedActions(_)
                | ChangeKind::ExemptedActions(_)
                | ChangeKind::AllowedOnUpload(_)
                | ChangeKind::NotDeniedOnUpload(_)
                | ChangeKind::InertActions(_)
                | ChangeKind::AddedBucket(_)
                | ChangeKind::AddedFolder(_)
                | ChangeKind::AllResources
                | ChangeKind::BucketsOnly
                | ChangeKind::Rewritten { .. }
                | ChangeKind::AnonymousOnly
                | ChangeKind::InertPrincipals(_)
                | ChangeKind::NeedsProxies
        )
    }

    pub(super) fn is_lost_deny(&self) -> bool {
        matches!(self.kind, ChangeKind::DenyLost(_))
    }
}

/// The changes of one statement.
#[derive(Default)]
pub(super) struct Notes(pub(super) Vec<ChangeKind>);

impl Notes {
    pub(super) fn add(&mut self, kind: ChangeKind) {
        if !self.0.contains(&kind) {
            self.0.push(kind);
        }
    }

    /// Adds a change about some names, unless there are none.
    pub(super) fn about(&mut self, names: Vec<String>, kind: fn(Vec<String>) -> ChangeKind) {
        if !names.is_empty() {
            self.add(kind(names));
        }
    }
}

impl ChangeKind {
    /// The sentence without its subject.
    fn predicate(&self) -> String {
        match self {
            ChangeKind::AddedActions(names) => {
                format!("also names {}, to cover the same requests as in MinIO", names.join(", "))
            }
            ChangeKind::ExemptedActions(names) => {
                format!("also exempts {}, to cover the same requests as in MinIO", names.join(", "))
            }
            ChangeKind::AllowedOnUpload(names) => {
                format!("allows {} as part of an upload or copy only, as in MinIO", names.join(", "))
            }
            ChangeKind::NotDeniedOnUpload(names) => {
                format!("does not deny {} as part of an upload or copy, as in MinIO", names.join(", "))
            }
            ChangeKind::InertActions(names) => {
                format!("omits {}, which would have no effect", names.join(", "))
            }
            ChangeKind::AddedBucket(arn) => format!("also names {arn}, which MinIO matched by {arn}/*"),
            ChangeKind::AddedFolder(arn) => format!("also names {arn}/, which MinIO matched by {arn}"),
            ChangeKind::AllResources => "applies to all resources, as the action * did in MinIO".into(),
            ChangeKind::BucketsOnly => {
                "excludes batch jobs and the account's public access block, which s3:* did not cover in MinIO"
                    .into()
            }
            ChangeKind::Rewritten { from, to } => format!("has {to} for MinIO's {from}"),
            ChangeKind::AnonymousOnly => "allows only unsigned requests, as in MinIO".into(),
            ChangeKind::InertPrincipals(names) => {
                format!("no longer applies to {}: MinIO ignored named principals", names.join(", "))
            }
            ChangeKind::NeedsProxies => {
                "tests aws:SourceIp; list any proxy in --trusted-proxies, or its address counts for all its clients".into()
            }
            ChangeKind::IgnoresCase(key) => {
                format!("may allow more than in MinIO, since {key} also matches that tag name in upper or lower case")
            }
            ChangeKind::UnsupportedActions(names) => {
                format!("no longer allows {}, for lack of an equivalent", names.join(", "))
            }
            ChangeKind::StricterActions(names) => {
                format!("is stricter than in MinIO for {}", names.join(", "))
            }
            ChangeKind::Stricter(name) => {
                format!("is stricter than in MinIO, since {name} has no exact equivalent")
            }
            ChangeKind::AdministrationDenied => {
                "denied some of MinIO's administration, and now denies all iam:, sts: and esker: actions"
                    .into()
            }
            ChangeKind::BindsUsers => {
                "denied only unsigned requests in MinIO, but here it also binds users and root; to spare them, have root add \
                 the condition StringEquals aws:PrincipalType Anonymous to it after `finish --accept-losses`"
                    .into()
            }
            ChangeKind::MissingPrincipals(names) => {
                format!("omits principals that don't exist here: {}", names.join(", "))
            }
            ChangeKind::PublicAllowDropped => "allows public access, and is left out".into(),
            ChangeKind::AllowDropped(why) => format!("is left out: {why}"),
            ChangeKind::DenyLost(why) => format!("restricts access, but can't be kept: {why}"),
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.statement {
            Some(number) => write!(f, "statement {number} ")?,
            None => f.write_str("the policy ")?,
        }
        self.kind.predicate().chars().try_for_each(|c| match c {
            ' '..='~' => f.write_char(c),
            _ => write!(f, "{}", c.escape_debug()),
        })
    }
}
