//! What versions keep beside their bytes, changed later. It makes no version, and leaves dates and entity tags alone.
//!
//! To the same family belong the commands that remove many versions.

use super::family::{Payload, command, family};
use super::{CommandBody, ExpireObjects, Governance, RemoveVersions, Target};
use crate::apply::{Applied, Context, attachments, locks};
use crate::codec::wire;
use bytes::Bytes;
use esker_types::{FormatLevel, LegalHold, Retention, VersionId};

family! {
    /// Commands about versions that are there.
    Version(VersionCommand): PutTags, PutRetention, PutLegalHold, PutAcl, RemoveVersions, ExpireObjects,
}

/// PutObjectTagging and DeleteObjectTagging.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutTags {
    /// Where.
    pub target: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// All of its tags from now on, in the bounds of [`Attachments`](crate::records::Attachments).
    pub tags: Vec<(String, String)>,
}
wire! { PutTags { target, version, tags } }

impl Payload for PutTags {
    const NUMBER: u8 = 70;
    const LEVEL: FormatLevel = FormatLevel::Three;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        attachments::put_tags(context, self)
    }

    fn adds_data(&self) -> bool {
        !self.tags.is_empty()
    }
}

/// PutObjectRetention.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutRetention {
    /// Where.
    pub target: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// Its retention from now on.
    pub retention: Option<Retention>,
    /// Whether one in mode GOVERNANCE can only be prolonged.
    pub governance: Governance,
}
command! {
    PutRetention { target, version, retention, governance } = 71, level: Three, adds_data: false
        => locks::put_retention
}

/// PutObjectLegalHold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutLegalHold {
    /// Where.
    pub target: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// Whether it is held.
    pub hold: LegalHold,
}
command! {
    PutLegalHold { target, version, hold } = 72, level: Three, adds_data: false => locks::put_legal_hold
}

/// PutObjectAcl.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutAcl {
    /// Where.
    pub target: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// Its access control list from now on, in the bounds of [`Attachments`](crate::records::Attachments).
    pub acl: Option<Bytes>,
}
wire! { PutAcl { target, version, acl } }

impl Payload for PutAcl {
    const NUMBER: u8 = 75;
    const LEVEL: FormatLevel = FormatLevel::Three;
    const ADDS_DATA: bool = true;

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        attachments::put_acl(context, self)
    }

    fn adds_data(&self) -> bool {
        self.acl.is_some()
    }
}
