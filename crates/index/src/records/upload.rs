//! Rows of multipart uploads, their parts, and uploads that were completed.

use super::encryption::{format_level, read_salt, write_salt};
use super::{Attachments, Encryption, Record};
use crate::codec::{Malformed, Reader, Writer};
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
        w.time(self.initiated).pairs(&self.headers);
        write_upload_checksum(w, self.checksum);
        if w.level() > FormatLevel::Two {
            self.attachments.write(w);
        }
        if w.level() >= FormatLevel::Five {
            w.option(self.attachments.encryption.as_deref(), |w, encryption| encryption.write(w));
            w.storage_class(self.attachments.storage_class).option(
                self.condition_headers.as_ref(),
                |w, headers| {
                    w.pairs(headers);
                },
            );
        } else {
            self.attachments.write_encryption(w);
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let mut upload = Self::read_old(r, 2)?;
        upload.attachments.encryption = r.option(Encryption::read)?.map(Box::new);
        upload.attachments.storage_class = r.storage_class()?;
        upload.condition_headers = r.option(Reader::pairs)?;
        // Otherwise it would have two encodings.
        if upload.needs_level_five() { Ok(upload) } else { Err(r.malformed()) }
    }

    fn read_old(r: &mut Reader, version: u8) -> Result<Self, Malformed> {
        let mut upload = UploadRecord {
            initiated: r.time()?,
            headers: r.pairs()?,
            checksum: read_upload_checksum(r)?,
            attachments: if version == 1 { Attachments::default() } else { Attachments::read(r)? },
            condition_headers: None,
        };
        if version == 3 {
            upload.attachments.read_encryption(r)?;
        }
        Ok(upload)
    }
}

pub(crate) fn write_upload_checksum(w: &mut Writer, checksum: Option<UploadChecksum>) {
    w.option(checksum, |w, c| {
        w.u8(crate::codec::algorithm_number(c.algorithm)).u8(match c.kind {
            ChecksumType::FullObject => 0,
            ChecksumType::Composite => 1,
        });
    });
}

pub(crate) fn read_upload_checksum(r: &mut Reader) -> Result<Option<UploadChecksum>, Malformed> {
    r.option(|r| {
        let algorithm = r.algorithm()?;
        let kind = match r.u8()? {
            0 => ChecksumType::FullObject,
            1 => ChecksumType::Composite,
            _ => return Err(r.malformed()),
        };
        Ok(UploadChecksum { algorithm, kind })
    })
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
            w.u16(part.number).u64(part.size).etag(&part.etag);
            w.checksums(&part.checksums).option(part.data, |w, d| {
                w.raw(d.as_bytes());
            });
            w.time(part.last_modified);
            if w.level() >= FormatLevel::Four {
                write_salt(w, part.salt);
            }
        });
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let parts = r.list(|r| {
            let part = read_old_part(r)?;
            Ok(PartRecord { salt: read_salt(r)?, ..part })
        })?;
        // A page without a salt would have two encodings.
        if parts.iter().all(|part| part.salt.is_none()) {
            return Err(r.malformed());
        }
        Ok(PartPage { parts })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(PartPage { parts: r.list(read_old_part)? })
    }
}

fn read_old_part(r: &mut Reader) -> Result<PartRecord, Malformed> {
    Ok(PartRecord {
        number: r.u16()?,
        size: r.u64()?,
        etag: r.etag()?,
        checksums: r.checksums()?,
        data: r.option(|r| Ok(DataId::from_bytes(r.array()?)))?,
        last_modified: r.time()?,
        salt: None,
    })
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

impl Record for CompletedRecord {
    const NAME: &'static str = "completed upload";
    const VERSIONS: [u8; FormatLevel::ALL.len()] = [1, 1, 1, 1, 2, 2];

    fn format_level(&self, _group: FormatLevel) -> FormatLevel {
        if self.upload.is_some() { FormatLevel::Five } else { FormatLevel::One }
    }

    fn write(&self, w: &mut Writer) {
        w.u64(self.fingerprint);
        self.outcome.write(w);
        if let Some((key, upload)) = &self.upload {
            w.text(key.as_str());
            w.bytes(&upload.encode(w.level()));
        }
    }

    fn read(r: &mut Reader) -> Result<Self, Malformed> {
        let old = Self::read_old(r, 1)?;
        let key = ObjectKey::parse(r.text()?).map_err(|_| r.malformed())?;
        Ok(CompletedRecord { upload: Some((key, UploadRecord::decode(r.bytes()?)?)), ..old })
    }

    fn read_old(r: &mut Reader, _version: u8) -> Result<Self, Malformed> {
        Ok(CompletedRecord { fingerprint: r.u64()?, outcome: OutcomeRecord::read(r)?, upload: None })
    }
}
