//! Rows of multipart uploads, their parts, and uploads that were completed.

use super::encryption::format_level;
use super::{Attachments, Bare, Record};
use crate::codec::{Checksums, Fingerprint, Malformed, Reader, Writer, wire};
use crate::outcome::OutcomeRecord;
use esker_seal::{Salt, sealed_length};
use esker_types::{
    Checksum, ChecksumAlgorithm, ChecksumType, DataId, ETag, FormatLevel, ObjectKey, StorageClass, Timestamp,
};

/// The checksum that the parts of an upload carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UploadChecksum {
    /// The algorithm.
    pub algorithm: ChecksumAlgorithm,
    /// What the object's value is computed over.
    pub kind: ChecksumType,
}
wire! { UploadChecksum { algorithm, kind } }

/// A multipart upload in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadRecord {
    /// When it was initiated.
    pub initiated: Timestamp,
    /// The headers that the object will have.
    pub headers: Vec<(String, String)>,
    /// The checksum that the client chose.
    pub checksum: Option<UploadChecksum>,
    /// What the object's version will keep beside. Groups below level 3 have none of it.
    pub attachments: Attachments,
    /// The headers of its first request that policies can test, and that `attachments` do not give back as they were sent.
    /// None: it began below level 5, so they are unknown.
    pub condition_headers: Option<Vec<(String, String)>>,
}
wire! { base UploadRecord { initiated, headers, checksum } without { attachments, condition_headers } }

impl UploadRecord {
    /// The part of it that access decisions use, and so no encryption key. None if its values are unknown.
    pub(crate) fn for_decisions(&self) -> Option<UploadRecord> {
        let Attachments { ref tags, lock, storage_class, .. } = self.attachments;
        let attachments = Attachments { tags: tags.clone(), lock, storage_class, ..Attachments::default() };
        self.condition_headers.is_some().then(|| UploadRecord {
            initiated: self.initiated,
            headers: Vec::new(),
            checksum: None,
            attachments,
            condition_headers: self.condition_headers.clone(),
        })
    }

    fn needs_level_five(&self) -> bool {
        self.condition_headers.is_some() || self.attachments.storage_class != StorageClass::Standard
    }
}

impl Record for UploadRecord {
    const NAME: &'static str = "upload record";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 2, 3, 4, 4];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        if self.needs_level_five() {
            FormatLevel::Five
        } else {
            format_level(self.attachments.envelope(), group)
        }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if w.level() > FormatLevel::Two {
            w.put(&self.attachments);
        }
        if w.level() >= FormatLevel::Five {
            w.put(&self.attachments.encryption)
                .put(&self.attachments.storage_class)
                .put(&self.condition_headers);
        } else {
            self.attachments.write_encryption(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let mut upload = Self::read_old(r, 2)?;
        upload.attachments.encryption = r.get()?;
        upload.attachments.storage_class = r.get()?;
        upload.condition_headers = r.get()?;
        // Otherwise it would have two encodings.
        if upload.needs_level_five() { Ok(upload) } else { Err(r.malformed()) }
    }

    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        let mut upload = Self::read_base(r)?;
        if version > 1 {
            upload.attachments = r.get()?;
        }
        if version == 3 {
            upload.attachments.read_encryption(r)?;
        }
        Ok(upload)
    }
}

/// One uploaded part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartRecord {
    /// Its number, 1 to 10,000.
    pub number: u16,
    /// Its length in bytes.
    pub size: u64,
    /// The MD5 of its bytes, or random if the client brings their key.
    pub etag: ETag,
    /// Its checksums, each of another algorithm. In groups of level 1 there is at most one.
    pub checksums: Vec<Checksum>,
    /// Its data; none if it is empty.
    pub data: Option<DataId>,
    /// When it was uploaded.
    pub last_modified: Timestamp,
    /// What its data is encrypted with, if it is.
    pub salt: Option<Salt>,
}
wire! { base PartRecord {
    number, size, etag as Fingerprint, checksums as Checksums, data, last_modified
} without { salt } }

impl PartRecord {
    /// Its data, if it has any, and the length of what is stored of it.
    pub fn stored(&self) -> Option<(DataId, u64)> {
        let length = if self.salt.is_some() { sealed_length(self.size) } else { self.size };
        Some((self.data?, length))
    }

    /// Its checksum of this algorithm, if it has one.
    pub fn checksum(&self, algorithm: ChecksumAlgorithm) -> Option<&Checksum> {
        self.checksums.iter().find(|checksum| checksum.algorithm() == algorithm)
    }
}

/// Neighbouring parts of an upload, in order of their numbers. Parts share rows so that completing or
/// aborting an upload of 10,000 parts stays within the bound on rows that one command touches.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct PartPage {
    /// The parts whose number divided by [`PartPage::SPAN`] is the page's number.
    pub parts: Vec<PartRecord>,
}

impl PartPage {
    /// How many part numbers share a row.
    pub const SPAN: u16 = 64;

    /// The page that holds a part number.
    pub fn of(number: u16) -> u16 {
        number / PartPage::SPAN
    }
}

impl Record for PartPage {
    const NAME: &'static str = "page of parts";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 2, 2, 2];

    fn format_level(&self, group: FormatLevel) -> FormatLevel {
        format_level(self.parts.iter().find_map(|part| part.salt), group)
    }

    fn write(&self, w: &mut Writer) {
        w.list(&self.parts, |w, part| {
            part.write_base(w);
            if w.level() >= FormatLevel::Four {
                w.put(&part.salt);
            }
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let parts = r.list(|r| {
            let part = PartRecord::read_base(r)?;
            Ok(PartRecord { salt: r.get()?, ..part })
        })?;
        // A page without a salt would have two encodings.
        if parts.iter().all(|part| part.salt.is_none()) {
            return Err(r.malformed());
        }
        Ok(PartPage { parts })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(PartPage { parts: r.list(PartRecord::read_base)? })
    }
}

/// A completed upload, kept for replays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedRecord {
    /// Of the key and the parts that were named.
    pub fingerprint: u64,
    /// What completing gave.
    pub outcome: OutcomeRecord,
    /// The upload's key, and the values that it began with, by which a replay is authorized. None if it began below level 5.
    pub upload: Option<(ObjectKey, UploadRecord)>,
}
wire! { base CompletedRecord { fingerprint, outcome as Bare } without { upload } }

impl Record for CompletedRecord {
    const NAME: &'static str = "completed upload";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.upload.is_some() { FormatLevel::Five } else { FormatLevel::One }
    }

    fn write(&self, w: &mut Writer) {
        self.write_base(w);
        if let Some((key, upload)) = &self.upload {
            w.text(key.as_str());
            w.bytes(&upload.encode(w.level()));
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let old = Self::read_base(r)?;
        let key = ObjectKey::parse(r.text()?).map_err(|_| r.malformed())?;
        Ok(CompletedRecord { upload: Some((key, UploadRecord::decode(r.bytes()?)?)), ..old })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Self::read_base(r)
    }
}
