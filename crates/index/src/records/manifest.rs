//! Rows of manifests: where the bytes of an upload are.

use super::encryption::format_level;
use super::{DataEncryption, Record};
use crate::codec::{Malformed, Reader, Writer};
use bytes::Bytes;
use esker_types::{Checksum, DataId, Extent, FormatLevel};

/// Where a manifest's bytes are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ManifestBody {
    /// In the index itself.
    Inline(Bytes),
    /// On storage nodes, in order.
    Extents(Vec<Extent>),
}

/// One part of a multipart object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartSummary {
    /// Its number, 1 to 10,000.
    pub number: u16,
    /// Its length in bytes.
    pub size: u64,
    /// Its checksum, if the upload has an algorithm.
    pub checksum: Option<Checksum>,
}

impl PartSummary {
    pub(crate) fn write(&self, w: &mut Writer) {
        w.u16(self.number).u64(self.size).option(self.checksum.as_ref(), |w, checksum| {
            w.checksum(checksum);
        });
    }

    pub(crate) fn read(r: &mut Reader) -> Result<PartSummary, Malformed> {
        Ok(PartSummary { number: r.u16()?, size: r.u64()?, checksum: r.option(Reader::checksum)? })
    }
}

/// The data of one upload: what versions share and what is reference-counted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestRecord {
    /// Where the bytes are.
    pub body: ManifestBody,
    /// The parts in order; empty unless it is a multipart object.
    pub parts: Vec<PartSummary>,
    /// How its bytes are encrypted, if they are. Then lengths of extents are those of what is stored.
    pub encryption: Option<Box<DataEncryption>>,
}

impl Record for ManifestRecord {
    const NAME: &'static str = "manifest";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 2, 2, 2];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        format_level(self.encryption.as_ref(), group)
    }

    fn write(&self, w: &mut Writer) {
        match &self.body {
            ManifestBody::Inline(bytes) => w.u8(0).bytes(bytes),
            ManifestBody::Extents(extents) => w.u8(1).list(extents, |w, extent| {
                w.raw(extent.data.as_bytes()).u64(extent.offset).u64(extent.length);
            }),
        };
        w.list(&self.parts, |w, part| part.write(w));
        if let Some(encryption) = &self.encryption {
            encryption.write(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let manifest = Self::read_old(r, 1)?;
        Ok(ManifestRecord { encryption: Some(Box::new(DataEncryption::read(r)?)), ..manifest })
    }

    /// The fields of version 1, with which version 2 begins.
    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(ManifestRecord {
            body: match r.u8()? {
                0 => ManifestBody::Inline(r.bytes()?),
                1 => ManifestBody::Extents(r.list(|r| {
                    Ok(Extent { data: DataId::from_bytes(r.array()?), offset: r.u64()?, length: r.u64()? })
                })?),
                _ => return Err(r.malformed()),
            },
            parts: r.list(PartSummary::read)?,
            encryption: None,
        })
    }
}
