//! Adapts the bucket settings of another store to ours, and names what is left out (import 11, 26).
//!
//! Each function takes the body of a successful GET, removes what has no equivalent, and hands the rest to the reader of the
//! matching PUT. It fails only if the reply is unreadable as a whole.

mod loss;
#[cfg(test)]
mod tests;

pub use loss::Loss;

use crate::bucket_encryption::{BucketEncryption, DefaultEncryption};
use crate::cors::CorsConfiguration;
use crate::error::S3Error;
use crate::lifecycle::{LifecycleConfiguration, TransitionMinimum};
use crate::tags::{TagSet, Tagged};
use crate::website::WebsiteConfiguration;
use crate::xml::{Element, Writer, read};
use esker_types::{BucketLock, VersioningState};

/// A setting, and what the source's had besides.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapted<T> {
    /// What can be stored here.
    pub value: T,
    /// Empty if the setting means the same as at the source.
    pub losses: Vec<Loss>,
}

/// Adapts the reply to GetBucketVersioning. MFA delete is not kept, since the source's devices aren't.
///
/// # Errors
/// `MalformedXML`
pub fn versioning(reply: &[u8]) -> Result<Adapted<VersioningState>, S3Error> {
    let mut root = Element::parse(reply, "VersioningConfiguration")?;
    let mut losses = Vec::new();
    remove_if(&mut root, "ExcludeFolders", "false");
    remove_if(&mut root, "MfaDelete", "Disabled");
    keep_only(&mut root, &["Status"], &mut losses)?;
    let value = if root.children.is_empty() {
        VersioningState::Unversioned
    } else {
        read::versioning_configuration(&document(&root))?.0
    };
    Ok(Adapted { value, losses })
}

/// Adapts the reply to GetObjectLockConfiguration; `None` if Object Lock is off. An unusable default retention leaves it on.
///
/// # Errors
/// `MalformedXML`
pub fn object_lock(reply: &[u8]) -> Result<Adapted<Option<BucketLock>>, S3Error> {
    let mut root = Element::parse(reply, "ObjectLockConfiguration")?;
    let mut losses = Vec::new();
    keep_only(&mut root, &["ObjectLockEnabled", "Rule"], &mut losses)?;
    if root.children.is_empty() {
        return Ok(Adapted { value: None, losses });
    }
    let lock = read::object_lock_configuration(&document(&root)).or_else(|error| {
        losses.push(Loss::DefaultRetention(reason(&error)));
        root.children.retain(|child| child.name != "Rule");
        read::object_lock_configuration(&document(&root))
    })?;
    Ok(Adapted { value: Some(lock), losses })
}

/// Adapts the reply to GetBucketLifecycleConfiguration; `None` if no rule is left. Transitions are removed. A rule with any
/// other element that is not understood is left out whole, since the rest of it might remove more than it did.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` if two rules have the same ID.
pub fn lifecycle(reply: &[u8]) -> Result<Adapted<Option<LifecycleConfiguration>>, S3Error> {
    let mut root = Element::parse(reply, "LifecycleConfiguration")?;
    let mut losses = Vec::new();
    // MinIO's note of when the rules last changed.
    root.children.retain(|child| child.name != "ExpiryUpdatedAt");
    keep_only(&mut root, &["Rule"], &mut losses)?;
    for (number, mut rule) in (1..).zip(std::mem::take(&mut root.children)) {
        let (name, count) = (rule_name(&rule, number), rule.children.len());
        rule.children
            .retain(|child| !matches!(child.name.as_str(), "Transition" | "NoncurrentVersionTransition"));
        if rule.children.len() < count {
            losses.push(Loss::Transitions { rule: name.clone() });
            if rule
                .children
                .iter()
                .all(|child| matches!(child.name.as_str(), "ID" | "Status" | "Filter" | "Prefix"))
            {
                continue;
            }
        }
        normalize(&mut rule);
        match read::lifecycle_rules(&document_of(&root.name, &rule)) {
            Ok(_) => root.children.push(rule),
            Err(error) => losses.push(Loss::LifecycleRule { rule: name, why: reason(&error) }),
        }
    }
    let rules = (!root.children.is_empty()).then(|| read::lifecycle_rules_in(&root)).transpose()?;
    let value =
        rules.map(|rules| LifecycleConfiguration { rules, transition_minimum: TransitionMinimum::default() });
    Ok(Adapted { value, losses })
}

/// Gives a rule a `Filter`. MinIO also has rules with a bare `Prefix`, with neither and with both, and mixes these forms.
fn normalize(rule: &mut Element) {
    for action in rule.children.iter_mut().filter(|child| child.name == "Expiration") {
        remove_if(action, "ExpiredObjectAllVersions", "false");
    }
    let is_blank = |child: &Element| child.children.is_empty() && child.text.is_empty();
    rule.children.retain(|child| child.name != "Filter" || !is_blank(child));
    if rule.children.iter().any(|child| child.name == "Filter") {
        rule.children.retain(|child| child.name != "Prefix" || !is_blank(child));
    } else {
        let children = rule.children.extract_if(.., |child| child.name == "Prefix").collect();
        rule.children.push(Element { name: "Filter".to_owned(), text: String::new(), children });
    }
}

/// Adapts the reply to GetBucketTagging. Amazon's own `aws:` tags are among those that are left out.
///
/// # Errors
/// `MalformedXML`; `BadRequest` for more than 50 tags.
pub fn tags(reply: &[u8]) -> Result<Adapted<TagSet>, S3Error> {
    let mut root = Element::parse(reply, "Tagging")?;
    let mut losses = Vec::new();
    keep_only(&mut root, &["TagSet"], &mut losses)?;
    for set in &mut root.children {
        set.children.retain(|tag| {
            let alone = Writer::document("Tagging", None, |w| w.element("TagSet", |w| w.tree(tag)));
            let Err(error) = read::tagging(alone.as_bytes(), Tagged::Bucket) else { return true };
            let key = tag.child_text("Key").ok().flatten().unwrap_or_default().to_owned();
            losses.push(Loss::Tag { key, why: reason(&error) });
            false
        });
    }
    Ok(Adapted { value: read::tagging(&document(&root), Tagged::Bucket)?, losses })
}

/// Adapts the reply to GetBucketCors; `None` if no rule is left.
///
/// # Errors
/// `MalformedXML`; `InvalidRequest` for more than 100 rules.
pub fn cors(reply: &[u8]) -> Result<Adapted<Option<CorsConfiguration>>, S3Error> {
    let mut root = Element::parse(reply, "CORSConfiguration")?;
    let mut losses = Vec::new();
    keep_only(&mut root, &["CORSRule"], &mut losses)?;
    for (number, rule) in (1..).zip(std::mem::take(&mut root.children)) {
        match read::cors_configuration(&document_of(&root.name, &rule)) {
            Ok(_) => root.children.push(rule),
            Err(error) => losses.push(Loss::CorsRule { rule: rule_name(&rule, number), why: reason(&error) }),
        }
    }
    let value =
        (!root.children.is_empty()).then(|| read::cors_configuration(&document(&root))).transpose()?;
    Ok(Adapted { value, losses })
}

/// Reads the reply to GetBucketWebsite, which is kept whole or not at all.
///
/// # Errors
/// Those of PutBucketWebsite.
pub fn website(reply: &[u8]) -> Result<Adapted<WebsiteConfiguration>, S3Error> {
    Ok(Adapted { value: read::website_configuration(reply)?, losses: Vec::new() })
}

/// Adapts the reply to GetBucketEncryption. `ring` has the names of the key ring's keys, and is empty if there is no ring. An
/// SSE-KMS default keeps its key if the ring has one of that name, and otherwise gets the active key.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for a key without SSE-KMS.
pub fn encryption(reply: &[u8], ring: &[&str]) -> Result<Adapted<BucketEncryption>, S3Error> {
    let mut root = Element::parse(reply, "ServerSideEncryptionConfiguration")?;
    let mut losses = Vec::new();
    keep_only(&mut root, &["Rule"], &mut losses)?;
    for rule in &mut root.children {
        let known = ["ApplyServerSideEncryptionByDefault", "BucketKeyEnabled", "BlockedEncryptionTypes"];
        keep_only(rule, &known, &mut losses)?;
        for field in rule.children.iter_mut().flat_map(|child| &mut child.children) {
            if field.name == "SSEAlgorithm" && field.text.trim() == "aws:kms:dsse" {
                "aws:kms".clone_into(&mut field.text);
                losses.push(Loss::DualLayer);
            }
        }
    }
    let mut value = read::bucket_encryption(&document(&root))?;
    value.default = match value.default.take() {
        Some(_) if ring.is_empty() => {
            losses.push(Loss::DefaultEncryption);
            None
        }
        Some(DefaultEncryption::Named(Some(id))) => {
            // An ARN or alias ends with the name.
            let name = id.rsplit([':', '/']).next().filter(|name| ring.contains(name)).map(str::to_owned);
            if name.is_none() {
                losses.push(Loss::KmsKey(id));
            }
            Some(DefaultEncryption::Named(name))
        }
        other => other,
    };
    Ok(Adapted { value, losses })
}

/// Removes the children that only spell out a default.
fn remove_if(parent: &mut Element, name: &str, text: &str) {
    parent.children.retain(|child| child.name != name || child.text.trim() != text);
}

/// Removes all other children, and reports each of their names once.
fn keep_only(parent: &mut Element, names: &[&str], losses: &mut Vec<Loss>) -> Result<(), S3Error> {
    for child in parent.children.extract_if(.., |child| !names.contains(&child.name.as_str())) {
        let loss = Loss::Element { parent: parent.name.clone(), name: child.name };
        if !losses.contains(&loss) {
            losses.push(loss);
        }
    }
    parent.only(names)
}

fn rule_name(rule: &Element, number: usize) -> String {
    let id = rule.child_text("ID").ok().flatten().filter(|id| !id.is_empty());
    id.map_or_else(|| format!("number {number}"), str::to_owned)
}

/// A reader's message, without the position of a rule that was read alone.
fn reason(error: &S3Error) -> String {
    error.message.split(" (rule 1").next().unwrap_or_default().trim_end_matches('.').to_owned()
}

fn document(root: &Element) -> Vec<u8> {
    root.to_xml().into_bytes()
}

fn document_of(root: &str, only_child: &Element) -> Vec<u8> {
    Writer::document(root, None, |w| w.tree(only_child)).into_bytes()
}
