//! What an import can't keep of a key or a version. The job and `esker import check` both decide it here (import 8–10, 25).

use super::{
    Description, KEY_VERSIONS_MAX, KeyVersions, OpenUploads, Parts, SourceBucket, SourceError, SourceVersion,
};
use crate::api::import::{INCOMPLETE, NOT_COPIED, STORAGE_CLASS};
use esker_s3::md5::Md5;
use esker_s3::tags::{TagSet, Tagged};
use esker_types::limits::{PART_NUMBER_MAX, PUT_BYTES_MAX};
use esker_types::{ETag, StorageClass, VersionId};

/// A fixed reason from [`crate::api::import`], and what applies to this item in particular.
pub type Finding = (&'static str, String);

/// A date that is no further ahead is awaited instead of shifted, since the source's clock may be a little fast.
pub const SKEW_MILLIS_MAX: u64 = 5_000;
/// Why an encrypted version is not copied.
pub const NEEDS_KEY_RING: &str = "it is encrypted; give this cluster a key ring, or pass --unencrypted";

/// A finding if not all versions of a key are known.
pub fn lost_history(versions: &KeyVersions, is_versioned: bool) -> Option<Finding> {
    match versions {
        KeyVersions::Listed(_) => None,
        KeyVersions::TooLarge => Some((
            NOT_COPIED,
            format!("it has more than {KEY_VERSIONS_MAX} versions, or 64 MiB of their IDs and tags"),
        )),
        // Nothing of it is stored, so only the job that was given its name can report it.
        KeyVersions::Hidden(None) => {
            let detail =
                "the source's lists hide it, and it is deleted, so none of its versions can be found";
            Some((NOT_COPIED, detail.to_owned()))
        }
        KeyVersions::Hidden(Some(_)) => {
            let detail =
                "the source's lists hide it, so its older versions and delete markers can't be found";
            is_versioned.then(|| (INCOMPLETE, detail.to_owned()))
        }
    }
}

/// A version's id, if it can be stored unchanged.
pub fn version_id(version: &SourceVersion) -> Result<VersionId, SourceError> {
    let id = VersionId::parse_any(&version.id).ok().filter(|id| id.to_string() == version.id);
    id.ok_or_else(|| SourceError::invalid("its version ID is too long or has invalid characters"))
}

/// An object's ETag, if it can be stored. Some stores list none for folders.
pub fn etag(version: &SourceVersion) -> Result<ETag, SourceError> {
    if version.etag.is_empty() && version.size == 0 {
        return Ok(ETag::of_body(Md5::of(&[])));
    }
    ETag::parse_any(&version.etag).map_err(|_| SourceError::invalid("its ETag is missing or invalid"))
}

/// A version's storage class, if Esker has it.
pub fn storage_class(version: &SourceVersion) -> Option<StorageClass> {
    StorageClass::ALL.into_iter().find(|class| class.name() == version.storage_class)
}

/// A note if the version's storage class changes.
pub fn changed_class(version: &SourceVersion) -> Option<Finding> {
    let class = &version.storage_class;
    (!class.is_empty() && storage_class(version).is_none()).then(|| (STORAGE_CLASS, class.clone()))
}

/// The item and the finding for a line of `--keys` that names nothing. Quoting shows what the eye would miss.
pub fn missing_key(key: &str) -> (String, Finding) {
    let hint = if key.trim() == key { "" } else { "; the white space around it is part of the key" };
    (format!("'{}'", key.escape_debug()), (NOT_COPIED, format!("the source has no such key{hint}")))
}

/// The sizes of the parts in which an object is stored; none for one body.
pub fn part_sizes(description: &Description) -> Option<&[u64]> {
    let Parts::Sizes(sizes) = &description.parts else { return None };
    let is_valid = (1..=usize::from(PART_NUMBER_MAX)).contains(&sizes.len())
        && sizes.iter().all(|size| *size <= PUT_BYTES_MAX);
    is_valid.then_some(sizes.as_slice())
}

/// The tags that S3 allows, and a finding if there are others.
pub fn valid_tags(tags: &[(String, String)]) -> (Vec<(String, String)>, Option<Finding>) {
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
pub fn lost_properties(description: &Description) -> Vec<Finding> {
    let mut lost: Vec<Finding> =
        description.unsupported.iter().map(|header| (INCOMPLETE, format!("{header} is not kept"))).collect();
    lost.extend(description.annotations.clone().map(|loss| (INCOMPLETE, loss)));
    if description.parts != Parts::Single && part_sizes(description).is_none() {
        lost.push((
            INCOMPLETE,
            "its part sizes are unknown or too large, so it is stored as one part".to_owned(),
        ));
    }
    lost
}

/// A finding if the version's ACL has grants, or may have.
pub async fn lost_grants(
    source: &dyn SourceBucket,
    key: &str,
    version: &SourceVersion,
) -> Result<Option<Finding>, SourceError> {
    match source.has_grants(key, version).await {
        Ok(has_grants) => Ok(has_grants.then(|| (INCOMPLETE, "its ACL's grants are not kept".to_owned()))),
        Err(error @ SourceError::Denied { .. }) => Ok(Some((INCOMPLETE, error.to_string()))),
        Err(error) => Err(error),
    }
}

/// The source's unfinished uploads, each as an item with its finding.
pub async fn lost_uploads(source: &dyn SourceBucket) -> Result<Vec<(String, Finding)>, SourceError> {
    let OpenUploads { uploads, has_more } = match source.open_uploads().await {
        Ok(open) => open,
        Err(error @ SourceError::Denied { .. }) => {
            return Ok(vec![("unfinished uploads".to_owned(), (NOT_COPIED, error.to_string()))]);
        }
        Err(error) => return Err(error),
    };
    let finding = |may_be_elsewhere: bool| {
        let place = if may_be_elsewhere { ", perhaps of another bucket" } else { "" };
        (NOT_COPIED, format!("an unfinished upload{place}; complete or abort it at the source"))
    };
    let named =
        uploads.iter().map(|it| (format!("{} (upload {})", it.key, it.id), finding(it.may_be_elsewhere)));
    Ok(named.chain(has_more.then(|| ("further keys".to_owned(), finding(false)))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    // import 25
    #[test]
    fn a_hidden_key_that_is_deleted_counts_as_not_copied() {
        let reason = |current, is_versioned| {
            lost_history(&KeyVersions::Hidden(current), is_versioned).map(|(reason, _)| reason)
        };
        assert_eq!(reason(None, true), Some(NOT_COPIED));
        assert_eq!(reason(Some(SourceVersion::default()), true), Some(INCOMPLETE));
        assert_eq!(reason(Some(SourceVersion::default()), false), None);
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
}
