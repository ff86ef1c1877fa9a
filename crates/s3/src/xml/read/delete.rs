//! `Delete`, the body of DeleteObjects (s3-rules 19, 20).

use crate::error::{ErrorCode, S3Error};
use crate::request::conditions::parse_if_match;
use crate::request::target::parse_key;
use crate::request::version::parse_version_id;
use crate::xml::tree::Element;
use esker_types::limits::DELETE_OBJECTS_MAX;
use esker_types::{ETagCondition, ForeignId, ObjectKey, VersionId};

/// What DeleteObjects asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteRequest {
    /// Whether the reply lists successes.
    pub verbosity: Verbosity,
    /// 1 to 1000 entries.
    pub entries: Vec<DeleteEntry>,
}

/// Whether the reply of DeleteObjects lists successes; errors it always lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verbosity {
    /// It does.
    Full,
    /// It does not.
    Quiet,
}

/// One entry. A wrong one fails alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteEntry {
    /// The key as the client wrote it, for the reply.
    pub key: String,
    /// The version as the client wrote it, for the reply.
    pub version: Option<String>,
    /// What to delete, or why the entry fails.
    pub target: Result<DeleteTarget, S3Error>,
}

impl DeleteRequest {
    /// Fails the entries with foreign ids like those with malformed ones, for a bucket that was not imported.
    pub fn refuse_foreign_ids(&mut self) {
        for DeleteEntry { version, target, .. } in &mut self.entries {
            let is_foreign = version.as_deref().is_some_and(|id| ForeignId::parse(id).is_ok());
            if is_foreign && !target.as_ref().is_err_and(|error| error.code == ErrorCode::NotImplemented) {
                *target = Err(ErrorCode::NoSuchVersion.into());
            }
        }
    }
}

/// What one entry deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteTarget {
    /// The key.
    pub key: ObjectKey,
    /// The version to remove for good; `None`: a delete without version id.
    pub version: Option<VersionId>,
    /// The condition, from `<ETag>`.
    pub if_match: Option<ETagCondition>,
}

/// Reads the body.
///
/// # Errors
/// `MalformedXML`, also for no entries or more than 1000, and for elements that are not known: one might be a
/// condition, and a delete must not ignore conditions.
pub fn delete_objects(body: &[u8]) -> Result<DeleteRequest, S3Error> {
    let root = Element::parse(body, "Delete")?;
    root.only(&["Object", "Quiet"])?;
    let verbosity = |text: &str| match text.to_ascii_lowercase().as_str() {
        "true" => Some(Verbosity::Quiet),
        "" | "false" => Some(Verbosity::Full),
        _ => None,
    };
    let verbosity =
        root.child("Quiet")?.map_or(Ok(Verbosity::Full), |quiet| quiet.value("true or false", verbosity))?;
    let entries =
        root.list("Object", DELETE_OBJECTS_MAX)?.into_iter().map(entry).collect::<Result<_, _>>()?;
    Ok(DeleteRequest { verbosity, entries })
}

fn entry(object: &Element) -> Result<DeleteEntry, S3Error> {
    object.only(&["Key", "VersionId", "ETag", "LastModifiedTime", "Size"])?;
    let key = object.required_text("Key")?.to_owned();
    if key.is_empty() {
        return Err(object.invalid("has an empty <Key>"));
    }
    let version = object.child_text("VersionId")?.map(|id| id.trim().to_owned());
    let etag = object.child_text("ETag")?;
    // S3 has these two for directory buckets only.
    let unknown_condition = object.child("LastModifiedTime")?.or(object.child("Size")?);
    let target = if let Some(condition) = unknown_condition {
        Err(S3Error::not_implemented(&format!("The condition {}", condition.name)))
    } else {
        target(&key, version.as_deref(), etag)
    };
    Ok(DeleteEntry { key, version, target })
}

fn target(key: &str, version: Option<&str>, etag: Option<&str>) -> Result<DeleteTarget, S3Error> {
    // An entry with an empty VersionId must not become a delete without one, nor the other way round. A malformed id
    // names no version.
    let version = version.map(parse_version_id).transpose().map_err(|_| ErrorCode::NoSuchVersion)?;
    Ok(DeleteTarget { key: parse_key(key)?, version, if_match: etag.map(parse_if_match) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::body::BodyKind;

    fn read(content: &str) -> Result<DeleteRequest, ErrorCode> {
        delete_objects(format!("<Delete>{content}</Delete>").as_bytes()).map_err(|error| error.code)
    }

    fn only(content: &str) -> Result<DeleteTarget, ErrorCode> {
        let request = read(&format!("<Object>{content}</Object>")).expect("parsed");
        request.entries.into_iter().next().expect("one").target.map_err(|error| error.code)
    }

    // s3-rules 20, 21
    #[test]
    fn entries_have_keys_versions_and_conditions() {
        let target = only("<Key> a&#13;b\t</Key>").expect("valid");
        assert_eq!((target.key.as_str(), target.version, target.if_match), (" a\rb\t", None, None));
        let target = only("<Key>k</Key><VersionId>null</VersionId>").expect("valid");
        assert_eq!(target.version, Some(VersionId::Null));
        let target = only("<Key>k</Key><ETag>*</ETag>").expect("valid");
        assert_eq!(target.if_match, Some(ETagCondition::Any));
        let target = only("<Key>k</Key><ETag>&quot;x y&quot;</ETag>").expect("valid");
        assert_eq!(target.if_match, Some(ETagCondition::Tags(vec![])), "no object has it");
    }

    // s3-rules 20
    #[test]
    fn a_wrong_entry_fails_alone() {
        let long = "k".repeat(1025);
        let content = format!(
            "<Object><Key>a</Key><VersionId>x y</VersionId></Object><Object><Key>b</Key></Object>\
             <Object><Key>{long}</Key></Object><Object><Key>c</Key><VersionId></VersionId></Object>\
             <Object><Key>d</Key><Size>1</Size></Object>"
        );
        let entries = read(&content).expect("parsed").entries;
        let codes: Vec<_> =
            entries.iter().map(|entry| entry.target.as_ref().err().map(|error| error.code)).collect();
        use ErrorCode::{KeyTooLong, NoSuchVersion, NotImplemented};
        assert_eq!(
            codes,
            [Some(NoSuchVersion), None, Some(KeyTooLong), Some(NoSuchVersion), Some(NotImplemented)]
        );
        assert_eq!((entries[0].key.as_str(), entries[0].version.as_deref()), ("a", Some("x y")));
    }

    // s3-rules 19
    #[test]
    fn one_to_a_thousand_entries() {
        let many = |n: usize| read(&"<Object><Key>k</Key></Object>".repeat(n));
        assert_eq!(many(1000).map(|request| request.entries.len()), Ok(1000));
        assert_eq!(many(1001), Err(ErrorCode::MalformedXml));
        assert_eq!(many(0), Err(ErrorCode::MalformedXml));
    }

    // s3-rules 19: every character of keys, ids and tags as a reference, and each element on a line of its own.
    #[test]
    fn the_largest_document_fits_the_limit() {
        let references =
            |text: &str| -> String { text.bytes().map(|byte| format!("&#{byte:03};")).collect() };
        let id = references("ffffffff-ffff-8ffe-8123-456789abcdef");
        let tag = references("\"d41d8cd98f00b204e9800998ecf8427e-10000\"");
        let entry = |n: usize| {
            let key = references(&format!("{n:\u{7f}>1024}"));
            format!(
                "    <Object>\n        <Key>{key}</Key>\n        <VersionId>{id}</VersionId>\n        \
                 <ETag>{tag}</ETag>\n    </Object>\n"
            )
        };
        let content: String = (0..1000).map(entry).collect();
        assert!((content.len() as u64) < BodyKind::DeleteObjects.bytes_max(), "{} bytes", content.len());
        let entries = read(&content).expect("parsed").entries;
        assert_eq!(entries.len(), 1000);
        assert!(entries.iter().all(|entry| entry.target.is_ok() && entry.key.len() == 1024));
    }

    #[test]
    fn unknown_elements_are_refused() {
        for content in [
            "<Object><Key>k</Key><IfOlderThan/></Object>",
            "<Object/>",
            "<Object><Key/></Object>",
            "<Object><Key>k</Key><Key>l</Key></Object>",
            "<Object><Key>k</Key></Object><Quiet>maybe</Quiet>",
            "<Object><Key>k</Key></Object><Other/>",
        ] {
            assert_eq!(read(content), Err(ErrorCode::MalformedXml), "{content}");
        }
    }

    #[test]
    fn quiet_is_read() {
        let verbosity =
            |quiet: &str| read(&format!("{quiet}<Object><Key>k</Key></Object>")).map(|r| r.verbosity);
        assert_eq!(verbosity("<Quiet>true</Quiet>"), Ok(Verbosity::Quiet));
        assert_eq!(verbosity("<Quiet>false</Quiet>"), Ok(Verbosity::Full));
        assert_eq!(verbosity(""), Ok(Verbosity::Full));
    }
}
