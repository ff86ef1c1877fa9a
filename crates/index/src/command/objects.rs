//! Objects: PutObject, CopyObject and DeleteObject.

use super::family::{Payload, extended_fields, family};
use super::stripes::{STRIPES, read_stripes_field, with_stripes};
use super::values::{attachment_fields, read_attachment_field};
use super::{
    Attachments, CommandBody, CopyCondition, Fields, Governance, NewData, NewObject, TaggingDirective,
    Target, UndoKeys,
};
use crate::apply::{Applied, Context, objects};
use crate::codec::{Malformed, OrZero, Reader, wire};
use crate::records::PartSummary;
use esker_seal::{Salt, sealed_length};
use esker_types::{DataId, ETagCondition, FormatLevel, Sequence, VersionId, WriteCondition};

family! {
    /// Commands about objects.
    Object(ObjectCommand): PutObject, CopyObject, DeleteObject, UndoKeys,
}

/// PutObject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutObject {
    /// Where.
    pub target: Target,
    /// What.
    pub object: NewObject,
    /// On which condition.
    pub condition: WriteCondition,
    /// For the version id.
    pub entropy: u64,
    /// What the version keeps beside.
    pub attachments: Attachments,
    /// For a copy from another group, the parts of its source (scale 24).
    pub parts: Vec<PartSummary>,
}
wire! { PutObject { target, object, condition, entropy } without { attachments, parts } }

/// The tag of [`PutObject::parts`].
const PARTS: u8 = 4;

impl PutObject {
    /// What its body is encrypted with, if it is.
    pub(crate) fn salt(&self) -> Option<Salt> {
        self.attachments.encryption.as_ref()?.salt
    }

    /// The length of what is stored of its body.
    pub(crate) fn stored_length(&self) -> u64 {
        if self.salt().is_some() { sealed_length(self.object.size) } else { self.object.size }
    }
}

impl Payload for PutObject {
    const NUMBER: u8 = 20;
    const EXTENDED_NUMBER: u8 = 23;
    const ENCRYPTED_NUMBER: u8 = 100;
    const ADDS_DATA: bool = true;

    extended_fields!(attachments; then attachments.encryption);

    fn is_extended(&self) -> bool {
        self.attachments.are_extended()
    }

    fn fields(&self) -> Fields {
        let parts = Some(&self.parts).filter(|parts| !parts.is_empty());
        with_stripes(attachment_fields(&self.attachments), self.object.data.stored()).with(PARTS, parts)
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            PARTS => r.get().map(|parts| self.parts = parts),
            STRIPES => read_stripes_field(self.object.data.stored_mut(), tag, r),
            _ => read_attachment_field(&mut self.attachments, tag, r),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        objects::put(context, self)
    }

    fn checksum_level(&self) -> Option<FormatLevel> {
        self.object.checksum.as_ref().map(|checksum| checksum.value.algorithm().level())
    }

    fn new_data(&self) -> Vec<(DataId, u64)> {
        match &self.object.data {
            NewData::Stored(stored) => stored.new_data(self.stored_length()),
            NewData::Empty | NewData::Inline(_) => Vec::new(),
        }
    }
}

/// CopyObject that shares the source's data. The source is resolved when the command applies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyObject {
    /// Where to.
    pub target: Target,
    /// Where from; the bucket must be of the same group.
    pub source: Target,
    /// Which version; none for the current one.
    pub version: Option<VersionId>,
    /// On which condition of the source.
    pub source_condition: CopyCondition,
    /// Headers that replace the source's.
    pub headers: Option<Vec<(String, String)>>,
    /// On which condition of the target.
    pub condition: WriteCondition,
    /// For the version id.
    pub entropy: u64,
    /// What the new version keeps beside.
    pub attachments: Attachments,
    /// Whether that includes the source's tags, and none of those attached.
    pub tagging: TaggingDirective,
    /// The sequence that made the source, if a view has named it. Then it may be a kept version (snapshots 10). Needs level 5.
    pub source_sequence: Option<Sequence>,
}
wire! { CopyObject {
    target, source, version, source_condition, headers, condition, entropy
} without { attachments, tagging, source_sequence } }

/// The tag of an optional field of [`CopyObject`].
const SOURCE_SEQUENCE: u8 = 4;

impl Payload for CopyObject {
    const NUMBER: u8 = 21;
    const EXTENDED_NUMBER: u8 = 24;
    const ENCRYPTED_NUMBER: u8 = 101;
    const ADDS_DATA: bool = true;

    extended_fields!(attachments, tagging; then attachments.encryption);

    fn is_extended(&self) -> bool {
        self.attachments.are_extended() || self.tagging != TaggingDirective::Copy
    }

    fn fields(&self) -> Fields {
        attachment_fields(&self.attachments).with(SOURCE_SEQUENCE, self.source_sequence.as_ref())
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            SOURCE_SEQUENCE => r.u64().map(|made| self.source_sequence = Some(Sequence(made))),
            _ => read_attachment_field(&mut self.attachments, tag, r),
        }
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        objects::copy(context, self)
    }
}

/// DeleteObject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteObject {
    /// Where.
    pub target: Target,
    /// Which version; none to delete as the bucket's state says.
    pub version: Option<VersionId>,
    /// On which condition.
    pub condition: Option<ETagCondition>,
    /// For the delete marker's version id.
    pub entropy: u64,
    /// The unique id of the principal that makes the marker, if there will be one. As in [`Attachments::author`].
    pub author: Option<String>,
    /// Whether retention in mode GOVERNANCE keeps the named version.
    pub governance: Governance,
}
wire! { DeleteObject { target, version, condition as OrZero, entropy } without { author, governance } }

impl Payload for DeleteObject {
    const NUMBER: u8 = 22;
    const EXTENDED_NUMBER: u8 = 25;
    const ADDS_DATA: bool = false;

    extended_fields!(author, governance);

    fn is_extended(&self) -> bool {
        self.author.is_some() || self.governance != Governance::Respected
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        objects::delete(context, self)
    }
}
