//! What becomes of a version's properties here, and when two of them count as equal (import 8, 9, 23).

use super::report::Finding;
use esker_client::api::import::INCOMPLETE;
use esker_client::source::{Description, Parts, SourceEncryption, SourceVersion};
use esker_s3::md5::Md5;
use esker_s3::tags::{TagSet, Tagged};
use esker_types::limits::{PART_NUMBER_MAX, PUT_BYTES_MAX};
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
            false => Content::Object { size: version.size, etag: etag(version) },
        }
    }

    pub(super) fn size(&self) -> u64 {
        if let Content::Object { size, .. } = self { *size } else { 0 }
    }
}

/// An object's ETag. Some stores list none for folders.
pub(super) fn etag(version: &SourceVersion) -> Option<ETag> {
    if version.etag.is_empty() && version.size == 0 {
        return Some(ETag::of_body(Md5::of(&[])));
    }
    ETag::parse_any(&version.etag).ok()
}

/// The sizes of the parts in which an object is stored; none for one body.
pub(super) fn part_sizes(description: &Description) -> Option<&[u64]> {
    let Parts::Sizes(sizes) = &description.parts else { return None };
    let is_valid = (1..=usize::from(PART_NUMBER_MAX)).contains(&sizes.len())
        && sizes.iter().all(|size| *size <= PUT_BYTES_MAX);
    is_valid.then_some(sizes.as_slice())
}

/// Whether the ETag can be recomputed from the bytes as they are stored here.
pub(super) fn is_etag_md5(etag: &ETag, description: &Description) -> bool {
    let has_known_parts = etag.parts().map(usize::from) == part_sizes(description).map(<[u64]>::len);
    has_known_parts && !etag.is_opaque() && description.encryption != SourceEncryption::Kms
}

/// The tags that S3 allows, and a finding if there are others.
pub(super) fn valid_tags(tags: &[(String, String)]) -> (Vec<(String, String)>, Option<Finding>) {
    let (mut kept, mut refused) = (Vec::new(), Vec::new());
    for tag in tags {
        kept.push(tag.clone());
        if TagSet::new(kept.clone(), Tagged::Object).is_err() {
            kept.pop();
            refused.push(tag.0.as_str());
        }
    }
    let finding = (!refused.is_empty())
        .then(|| (INCOMPLETE, format!("S3 does not allow its tags {}", refused.join(", "))));
    (kept, finding)
}

/// The properties of an object that are not kept, besides tags and grants.
pub(super) fn lost_properties(description: &Description) -> Vec<Finding> {
    let mut lost: Vec<Finding> =
        description.unsupported.iter().map(|header| (INCOMPLETE, format!("{header} is not kept"))).collect();
    if description.parts != Parts::Single && part_sizes(description).is_none() {
        lost.push((
            INCOMPLETE,
            "its part sizes are unknown or too large, so it is stored as one part".to_owned(),
        ));
    }
    lost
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

    // import 8
    #[test]
    fn an_invalid_tag_costs_only_itself() {
        let tag = |key: &str| (key.to_owned(), "1".to_owned());
        let (kept, finding) = valid_tags(&[tag("a"), tag("b\u{1}"), tag("c")]);
        assert_eq!(kept, [tag("a"), tag("c")]);
        assert!(finding.is_some_and(|(_, detail)| detail.ends_with("b\u{1}")));
        assert_eq!(valid_tags(&kept), (kept.clone(), None));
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
