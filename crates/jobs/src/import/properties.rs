//! When a version's properties count as equal to the source's (import 8, 9, 23).

use esker_client::source::losses::{etag, part_sizes};
use esker_client::source::{Description, SourceEncryption, SourceVersion};
use esker_types::{ETag, LegalHold, Retention, Timestamp, VersionLock};

/// What a list says about a version's bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Content {
    DeleteMarker,
    /// The ETag is none if it can't be stored.
    Object {
        size: u64,
        etag: Option<ETag>,
    },
}

impl Content {
    pub(super) fn of(version: &SourceVersion) -> Content {
        match version.is_delete_marker {
            true => Content::DeleteMarker,
            false => Content::Object { size: version.size, etag: etag(version).ok() },
        }
    }

    pub(super) fn size(&self) -> u64 {
        if let Content::Object { size, .. } = self { *size } else { 0 }
    }
}

/// Whether the ETag can be recomputed from the bytes as they are stored here.
pub(super) fn is_etag_md5(etag: &ETag, description: &Description) -> bool {
    let has_known_parts = etag.parts().map(usize::from) == part_sizes(description).map(<[u64]>::len);
    has_known_parts && !etag.is_opaque() && description.encryption != SourceEncryption::Kms
}

/// Whether a retention needs a change. Lists, headers and documents give its date with different precision.
pub(super) fn retention_differs(source: VersionLock, local: VersionLock) -> bool {
    let rounded = |retention: Retention| (retention.mode, retention.until.seconds());
    source.retention.map(rounded) != local.retention.map(rounded)
}

/// The legal hold to set, if any. One that was set can only be turned off.
pub(super) fn hold_to_set(source: VersionLock, local: VersionLock) -> Option<LegalHold> {
    source
        .legal_hold
        .or(local.legal_hold.map(|_| LegalHold::Off))
        .filter(|hold| Some(*hold) != local.legal_hold)
}

/// Whether a lock would protect its version in an open bucket.
pub(super) fn is_locked(lock: VersionLock, now: Timestamp) -> bool {
    lock.legal_hold == Some(LegalHold::On) || lock.retention.is_some_and(|retention| retention.until > now)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_client::source::Parts;
    use esker_types::limits::PUT_BYTES_MAX;

    // import 9, 23, 24
    #[test]
    fn an_etag_is_checked_only_if_it_can_be_recomputed() {
        let md5 = "ab".repeat(16);
        let cases = [
            (md5.clone(), Parts::Single, SourceEncryption::S3, true),
            (md5.clone(), Parts::Single, SourceEncryption::Kms, false),
            (format!("{md5}-2"), Parts::Sizes(vec![5, 1]), SourceEncryption::None, true),
            (format!("{md5}-2"), Parts::Sizes(vec![PUT_BYTES_MAX + 1, 1]), SourceEncryption::None, false),
            (format!("{md5}-2"), Parts::Unknown, SourceEncryption::None, false),
            ("0x8DC".to_owned(), Parts::Single, SourceEncryption::None, false),
        ];
        for (etag, parts, encryption, expected) in cases {
            let description = Description { parts, encryption, ..Description::default() };
            assert_eq!(
                is_etag_md5(&ETag::parse_any(&etag).unwrap(), &description),
                expected,
                "{etag} {description:?}"
            );
        }
    }

    // import 4
    #[test]
    fn legal_holds_follow_the_source_and_settle_after_one_change() {
        let lock = |legal_hold| VersionLock { retention: None, legal_hold };
        let holds = [None, Some(LegalHold::Off), Some(LegalHold::On)];
        for source in holds {
            for local in holds {
                let after = hold_to_set(lock(source), lock(local)).or(local);
                assert_eq!(after == Some(LegalHold::On), source == Some(LegalHold::On));
                assert_eq!(hold_to_set(lock(source), lock(after)), None);
            }
        }
    }
}
