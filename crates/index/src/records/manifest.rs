//! Rows of manifests: where the bytes of an upload are.

use super::encryption::format_level;
use super::{DataEncryption, Record};
use crate::codec::{Malformed, Reader, Writer, wire};
use bytes::Bytes;
use esker_types::{Checksum, Extent, FormatLevel};

/// Where a manifest's bytes are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ManifestBody {
    /// In the index itself.
    Inline(Bytes),
    /// On storage nodes, in order.
    Extents(Vec<Extent>),
}
wire! { enum ManifestBody { 0 => Inline(bytes), 1 => Extents(extents) } }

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
wire! { PartSummary { number, size, checksum } }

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
wire! { base ManifestRecord { body, parts } without { encryption } }

impl Record for ManifestRecord {
    const NAME: &'static str = "manifest";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 2, 2, 2];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        format_level(self.encryption.as_ref(), group)
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if let Some(encryption) = &self.encryption {
            w.put(encryption);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let manifest = Self::read_base(r)?;
        Ok(ManifestRecord { encryption: Some(r.get()?), ..manifest })
    }

    /// The fields of version 1, with which version 2 begins.
    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Self::read_base(r)
    }
}
