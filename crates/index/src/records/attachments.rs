//! What versions keep beside their bytes and headers.

use super::{Encryption, record};
use crate::codec::{Malformed, Reader, Writer, encoding, wire};
use bytes::Bytes;
use esker_seal::Envelope;
use esker_types::{StorageClass, VersionLock};
use std::collections::BTreeSet;

/// What is attached to a new version, by its client or for it. Groups below level 3 take only the default.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Attachments {
    /// The unique id of the principal that makes the version, at most [`Attachments::AUTHOR_BYTES_MAX`].
    pub author: Option<String>,
    /// The canonical id of the account that the version belongs to, at most [`Attachments::OWNER_BYTES_MAX`]. None: the
    /// bucket's.
    pub owner: Option<String>,
    /// Its access control list, at most [`Attachments::ACL_BYTES_MAX`]. The index knows nothing of it.
    pub acl: Option<Bytes>,
    /// Keys and values, at most [`Attachments::TAGS_MAX`], each with another key.
    pub tags: Vec<(String, String)>,
    /// Retention and legal hold; only where the bucket has Object Lock. Without a retention the version gets the bucket's
    /// default.
    pub lock: VersionLock,
    /// How its data is encrypted, if it is. A copy without this keeps its source's envelope.
    pub encryption: Option<Box<Encryption>>,
    /// Its storage class. A copy does not inherit its source's.
    pub storage_class: StorageClass,
}
// The places of the encryption and the storage class depend on what holds them.
wire! { Attachments { author, tags, lock, owner, acl } without { encryption, storage_class } }

impl Attachments {
    /// Longest id of an author, in bytes.
    pub const AUTHOR_BYTES_MAX: usize = 160;
    /// Longest id of an owner, in bytes.
    pub const OWNER_BYTES_MAX: usize = 64;
    /// Longest access control list, in bytes.
    pub const ACL_BYTES_MAX: usize = 16 << 10;
    /// Most tags of a version.
    pub const TAGS_MAX: usize = 10;
    /// Longest key of a tag, in bytes: 128 characters.
    pub const TAG_KEY_BYTES_MAX: usize = 4 * 128;
    /// Longest value of a tag, in bytes: 256 characters.
    pub const TAG_VALUE_BYTES_MAX: usize = 4 * 256;

    /// An author and nothing else.
    pub fn by(author: Option<String>) -> Attachments {
        Attachments { author, ..Attachments::default() }
    }

    /// The sealed key of the version's data, if it brings one.
    pub fn envelope(&self) -> Option<&Envelope> {
        self.encryption.as_ref().map(|encryption| &encryption.envelope)
    }

    /// Whether a command needs its number of level 3 or 4 for them. The storage class is an optional field instead.
    pub(crate) fn are_extended(&self) -> bool {
        *self != Attachments { storage_class: self.storage_class, ..Attachments::default() }
    }

    /// Whether they are within their bounds.
    pub(crate) fn are_bounded(&self) -> bool {
        self.author.as_ref().is_none_or(|author| author.len() <= Attachments::AUTHOR_BYTES_MAX)
            && self.owner.as_ref().is_none_or(|owner| owner.len() <= Attachments::OWNER_BYTES_MAX)
            && is_acl(self.acl.as_ref())
            && are_tags(&self.tags)
            && self.encryption.as_ref().is_none_or(|encryption| encryption.is_bounded())
    }

    /// Writes nothing if there is no encryption: the number of the command or record says whether there is.
    pub(crate) fn write_encryption(&self, w: &mut Writer) {
        if let Some(encryption) = &self.encryption {
            w.put(encryption);
        }
    }

    pub(crate) fn read_encryption(&mut self, r: &mut Reader) -> Result<(), Malformed> {
        self.encryption = Some(r.get()?);
        Ok(())
    }
}

/// Whether a version can have this access control list.
pub(crate) fn is_acl(acl: Option<&Bytes>) -> bool {
    acl.is_none_or(|acl| acl.len() <= Attachments::ACL_BYTES_MAX)
}

/// Whether a version can have these tags.
pub(crate) fn are_tags(tags: &[(String, String)]) -> bool {
    let keys: BTreeSet<&str> = tags.iter().map(|(key, _)| key.as_str()).collect();
    tags.len() <= Attachments::TAGS_MAX
        && keys.len() == tags.len()
        && tags.iter().all(|(key, value)| {
            (1..=Attachments::TAG_KEY_BYTES_MAX).contains(&key.len())
                && value.len() <= Attachments::TAG_VALUE_BYTES_MAX
        })
}

/// The tags of one version. Versions without any have no such row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TagsRecord {
    /// Keys and values, as they were given.
    pub tags: Vec<(String, String)>,
}
record! { "tags", TagsRecord { tags } }

encoding! {
    /// Attachments, followed by their optional encryption.
    WithEncryption for Attachments:
        |attachments, w| w.put(attachments).put(&attachments.encryption),
        |r| r.get().map(|(first, encryption)| Attachments { encryption, ..first })
}
