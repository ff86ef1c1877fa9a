//! Objects: PutObject, CopyObject and DeleteObject.

use super::family::{Payload, family};
use super::stripes::{STRIPES, read_stripes_field, with_stripes};
use super::values::{
    attachment_fields, read_attachment_field, read_condition, read_etags, write_condition, write_etags,
};
use super::{
    Attachments, CommandBody, CopyCondition, Fields, Governance, NewData, NewObject, TaggingDirective,
    Target, UndoKeys,
};
use crate::apply::{Applied, Context, objects};
use crate::codec::{Malformed, Reader, Writer};
use crate::records::{PartSummary, read_version_id, write_version_id};
use crate::rows::Rows;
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

    fn write(&self, w: &mut Writer) {
        self.target.write(w);
        self.object.write(w);
        write_condition(w, &self.condition);
        w.u64(self.entropy);
        if self.is_extended() {
            self.attachments.write(w);
            self.attachments.write_encryption(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(PutObject {
            target: Target::read(r)?,
            object: NewObject::read(r)?,
            condition: read_condition(r)?,
            entropy: r.u64()?,
            attachments: Attachments::default(),
            parts: Vec::new(),
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let put = Self::read(r)?;
        Ok(PutObject { attachments: Attachments::read(r)?, ..put })
    }

    fn is_extended(&self) -> bool {
        self.attachments.are_extended()
    }

    fn read_encrypted(r: &mut Reader) -> Result<Self, Malformed> {
        let mut put = Self::read_extended(r)?;
        put.attachments.read_encryption(r)?;
        Ok(put)
    }

    fn is_encrypted(&self) -> bool {
        self.attachments.encryption.is_some()
    }

    fn fields(&self) -> Fields {
        let parts = Some(&self.parts).filter(|parts| !parts.is_empty());
        with_stripes(attachment_fields(&self.attachments), self.object.data.stored()).with(
            PARTS,
            parts,
            |w, parts| {
                w.list(parts, |w, part| part.write(w));
            },
        )
    }

    fn read_field(&mut self, tag: u8, r: &mut Reader) -> Result<(), Malformed> {
        match tag {
            PARTS => r.list(PartSummary::read).map(|parts| self.parts = parts),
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

/// The tag of an optional field of [`CopyObject`].
const SOURCE_SEQUENCE: u8 = 4;

impl Payload for CopyObject {
    const NUMBER: u8 = 21;
    const EXTENDED_NUMBER: u8 = 24;
    const ENCRYPTED_NUMBER: u8 = 101;
    const ADDS_DATA: bool = true;

    fn write(&self, w: &mut Writer) {
        self.target.write(w);
        self.source.write(w);
        w.option(self.version.as_ref(), write_version_id);
        self.source_condition.write(w);
        w.option(self.headers.as_ref(), |w, headers| {
            w.pairs(headers);
        });
        write_condition(w, &self.condition);
        w.u64(self.entropy);
        if self.is_extended() {
            self.attachments.write(w);
            w.u8(match self.tagging {
                TaggingDirective::Copy => 0,
                TaggingDirective::Replace => 1,
            });
            self.attachments.write_encryption(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(CopyObject {
            target: Target::read(r)?,
            source: Target::read(r)?,
            version: r.option(read_version_id)?,
            source_condition: CopyCondition::read(r)?,
            headers: r.option(Reader::pairs)?,
            condition: read_condition(r)?,
            entropy: r.u64()?,
            attachments: Attachments::default(),
            tagging: TaggingDirective::Copy,
            source_sequence: None,
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let copy = Self::read(r)?;
        let attachments = Attachments::read(r)?;
        let tagging = match r.u8()? {
            0 => TaggingDirective::Copy,
            1 => TaggingDirective::Replace,
            _ => return Err(r.malformed()),
        };
        Ok(CopyObject { attachments, tagging, ..copy })
    }

    fn is_extended(&self) -> bool {
        self.attachments.are_extended() || self.tagging != TaggingDirective::Copy
    }

    fn read_encrypted(r: &mut Reader) -> Result<Self, Malformed> {
        let mut copy = Self::read_extended(r)?;
        copy.attachments.read_encryption(r)?;
        Ok(copy)
    }

    fn is_encrypted(&self) -> bool {
        self.attachments.encryption.is_some()
    }

    fn fields(&self) -> Fields {
        attachment_fields(&self.attachments)
            .with(SOURCE_SEQUENCE, self.source_sequence, |w, made| _ = w.u64(made.0))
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

impl Payload for DeleteObject {
    const NUMBER: u8 = 22;
    const EXTENDED_NUMBER: u8 = 25;
    const ADDS_DATA: bool = false;

    fn write(&self, w: &mut Writer) {
        self.target.write(w);
        w.option(self.version.as_ref(), write_version_id);
        write_etags(w, self.condition.as_ref());
        w.u64(self.entropy);
        if self.is_extended() {
            w.option(self.author.as_ref(), |w, author| {
                w.text(author);
            });
            self.governance.write(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        Ok(DeleteObject {
            target: Target::read(r)?,
            version: r.option(read_version_id)?,
            condition: read_etags(r)?,
            entropy: r.u64()?,
            author: None,
            governance: Governance::Respected,
        })
    }

    fn read_extended(r: &mut Reader) -> Result<Self, Malformed> {
        let delete = Self::read(r)?;
        let author = r.option(Reader::text)?;
        Ok(DeleteObject { author, governance: Governance::read(r)?, ..delete })
    }

    fn is_extended(&self) -> bool {
        self.author.is_some() || self.governance != Governance::Respected
    }

    fn apply(&self, context: &mut Context<'_>) -> Applied {
        objects::delete(context, self)
    }
}
