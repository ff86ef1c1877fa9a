//! Removes all versions of a bucket, by ListObjectVersions and DeleteObjects: gateways remove a hundred versions with one
//! command, so a request of our own would be no faster, and every policy and lock counts as it does for other clients.

use crate::format::counted;
use crate::iam::{Iam, IamError, child, text_of};
use crate::prefix_matches::PrefixMatches;
use esker_s3::encoding::{Plus, decode, encode, encode_path};
use esker_s3::printable::printable;
use esker_s3::xml::{Element, Writer, is_xml};
use hyper::Method;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::IsTerminal as _;
use std::time::Duration;

/// Most versions that DeleteObjects takes.
const VERSIONS_PER_REQUEST: usize = 1_000;
/// How often a request is repeated that a restarting node, or an election, left without an answer.
const TRIES: u32 = 8;
/// How many of the keys are named whose versions are left.
const KEYS_SHOWN: usize = 5;

/// A version or a delete marker.
struct Version {
    key: String,
    id: String,
}

/// What could not be removed for the same reason.
#[derive(Default)]
struct Left {
    count: u64,
    keys: Vec<String>,
}

/// What became of a bucket's versions.
#[derive(Default)]
pub(super) struct Emptied {
    removed: u64,
    /// By the reason.
    left: BTreeMap<String, Left>,
}

impl Emptied {
    /// How much was removed, if that was all.
    ///
    /// # Errors
    /// What is left, and why.
    pub(super) fn whole(self) -> Result<String, IamError> {
        let removed = counted(self.removed, "version", "versions");
        if self.left.is_empty() {
            return Ok(removed);
        }
        let mut message = format!("{removed} removed, but not all:");
        for (why, Left { count, keys }) in self.left {
            let more = if count > keys.len() as u64 { ", …" } else { "" };
            let of = format!("{} of {}{more}", counted(count, "version", "versions"), keys.join(", "));
            let _ = write!(message, "\n  {of}: {why}");
        }
        Err(IamError::Refused { code: "BucketNotEmpty".to_owned(), message })
    }
}

/// One line that tells how far it is, if somebody sees it.
struct Progress(Option<ProgressBar>);

impl Progress {
    fn new() -> Progress {
        Progress(std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            bar.set_style(ProgressStyle::with_template("{msg}").unwrap_or(ProgressStyle::default_spinner()));
            bar
        }))
    }

    fn tell(&self, versions: u64, done: &str) {
        if let Some(bar) = &self.0 {
            bar.set_message(format!("{} {done}", counted(versions, "version", "versions")));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = &self.0 {
            bar.finish_and_clear();
        }
    }
}

/// The pages of a list of versions or of unfinished uploads.
struct Listing {
    path: String,
    root: &'static str,
    /// The parameter and the element that resume the list within a key.
    id_marker: (&'static str, &'static str),
    /// The parameters of the next page; none after the last.
    after: Option<String>,
}

impl Listing {
    fn versions(bucket: &str, prefix: &str) -> Listing {
        Listing {
            path: format!(
                "/{}?versions&encoding-type=url&max-keys=1000&prefix={}",
                encode(bucket),
                encode(prefix)
            ),
            root: "ListVersionsResult",
            id_marker: ("version-id-marker", "NextVersionIdMarker"),
            after: Some(String::new()),
        }
    }

    fn uploads(bucket: &str, prefix: &str) -> Listing {
        Listing {
            path: format!("/{}?uploads&encoding-type=url&prefix={}", encode(bucket), encode(prefix)),
            root: "ListMultipartUploadsResult",
            id_marker: ("upload-id-marker", "NextUploadIdMarker"),
            after: Some(String::new()),
        }
    }

    /// The entries of the next page.
    async fn next(&mut self, iam: &Iam) -> Result<Option<Vec<Element>>, IamError> {
        let Some(after) = self.after.take() else { return Ok(None) };
        let page = request(iam, Method::GET, &format!("{}{after}", self.path), None).await?;
        let mut page = document(&page, self.root)?;
        if text_of(&page, "IsTruncated") == "true" {
            let (parameter, element) = self.id_marker;
            self.after =
                Some(marker(&page, "key-marker", "NextKeyMarker")? + &marker(&page, parameter, element)?);
        }
        page.children.retain(|entry| matches!(entry.name.as_str(), "Version" | "DeleteMarker" | "Upload"));
        Ok(Some(page.children))
    }
}

/// Names the folders that [`empty`] would touch, unless the prefix leaves no doubt. An unfinished upload counts as a version.
pub(super) async fn survey(iam: &Iam, bucket: &str, prefix: &str) -> Result<String, IamError> {
    let Some(mut matches) = PrefixMatches::new(prefix) else { return Ok(String::new()) };
    let (progress, mut count) = (Progress::new(), 0);
    for mut listing in [Listing::versions(bucket, prefix), Listing::uploads(bucket, prefix)] {
        while let Some(entries) = listing.next(iam).await? {
            for entry in &entries {
                matches.add(&key_of(entry)?, text_of(entry, "Size").parse().unwrap_or(0));
            }
            count += entries.len() as u64;
            progress.tell(count, "counted");
        }
    }
    Ok(matches.describe("VERSIONS"))
}

/// Removes all versions and delete markers of the keys that begin with a prefix, and ends their unfinished uploads.
pub(super) async fn empty(iam: &Iam, bucket: &str, prefix: &str) -> Result<Emptied, IamError> {
    let (mut emptied, progress) = (Emptied::default(), Progress::new());
    let (mut listing, mut due, mut newest) = (Listing::versions(bucket, prefix), Vec::new(), None);
    while let Some(entries) = listing.next(iam).await? {
        for entry in &entries {
            let version = Version { key: key_of(entry)?, id: text_of(entry, "VersionId") };
            // A key's newest version goes last: to find what is newest then, the index steps over the traces of all versions
            // that were removed above it.
            match text_of(entry, "IsLatest") == "true" {
                true => due.extend(newest.replace(version)),
                false => due.push(version),
            }
        }
        let is_last = listing.after.is_none();
        if is_last {
            due.extend(newest.take());
        }
        while due.len() >= VERSIONS_PER_REQUEST || (is_last && !due.is_empty()) {
            let rest = due.split_off(due.len().min(VERSIONS_PER_REQUEST));
            remove(iam, bucket, std::mem::replace(&mut due, rest), &mut emptied).await?;
            progress.tell(emptied.removed, "removed");
        }
    }
    end_uploads(iam, bucket, prefix).await?;
    Ok(emptied)
}

/// Removes these versions.
async fn remove(
    iam: &Iam,
    bucket: &str,
    versions: Vec<Version>,
    emptied: &mut Emptied,
) -> Result<(), IamError> {
    let (named, unnameable): (Vec<Version>, Vec<Version>) =
        versions.into_iter().partition(|version| is_xml(&version.key));
    if !named.is_empty() {
        let body = Writer::document("Delete", None, |w| {
            w.plain("Quiet", true);
            for Version { key, id } in &named {
                w.element("Object", |w| {
                    w.text("Key", key);
                    w.text("VersionId", id);
                });
            }
        });
        let path = format!("/{}?delete", encode(bucket));
        let result = document(&request(iam, Method::POST, &path, Some(body)).await?, "DeleteResult")?;
        let errors: Vec<&Element> = result.children.iter().filter(|child| child.name == "Error").collect();
        emptied.removed += named.len().saturating_sub(errors.len()) as u64;
        for error in errors {
            emptied.leave(&printable(&text_of(error, "Message")), &text_of(error, "Key"));
        }
    }
    // No XML document can name these keys.
    for Version { key, id } in unnameable {
        let path = format!("/{}/{}?versionId={}", encode(bucket), encode_path(&key), encode(&id));
        match request(iam, Method::DELETE, &path, None).await {
            Ok(_) => emptied.removed += 1,
            Err(IamError::Refused { message, .. }) => emptied.leave(&message, &key),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl Emptied {
    fn leave(&mut self, why: &str, key: &str) {
        let key = printable(key).into_owned();
        let left = self.left.entry(why.to_owned()).or_default();
        left.count += 1;
        if left.keys.len() < KEYS_SHOWN && !left.keys.contains(&key) {
            left.keys.push(key);
        }
    }
}

/// Ends the uploads that were never completed, whose parts take space, too.
async fn end_uploads(iam: &Iam, bucket: &str, prefix: &str) -> Result<(), IamError> {
    let mut listing = Listing::uploads(bucket, prefix);
    while let Some(uploads) = listing.next(iam).await? {
        for upload in &uploads {
            let (key, id) = (encode_path(&key_of(upload)?), encode(&text_of(upload, "UploadId")));
            let path = format!("/{}/{key}?uploadId={id}", encode(bucket));
            match request(iam, Method::DELETE, &path, None).await {
                Err(error) if !error.is("NoSuchUpload") => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}

/// All that is asked here may be repeated.
async fn request(
    iam: &Iam,
    method: Method,
    path: &str,
    document: Option<String>,
) -> Result<String, IamError> {
    let mut pause = Duration::from_millis(100);
    for _ in 1..TRIES {
        match iam.request(method.clone(), path, document.clone()).await {
            Err(error) if matches!(error, IamError::Unreachable { .. }) || error.is("ServiceUnavailable") => {
                tokio::time::sleep(pause).await;
                pause *= 2;
            }
            other => return other,
        }
    }
    iam.request(method, path, document).await
}

fn document(text: &str, root: &str) -> Result<Element, IamError> {
    Element::parse_reply(text.as_bytes(), root)
        .map_err(|_| IamError::Unreadable(text.chars().take(200).collect()))
}

fn decoded(text: &str) -> Result<String, IamError> {
    decode(text, Plus::Literal).map_err(|_| IamError::Unreadable(text.to_owned()))
}

fn key_of(entry: &Element) -> Result<String, IamError> {
    decoded(&text_of(entry, "Key"))
}

/// A parameter that resumes a list where a page ended.
fn marker(page: &Element, parameter: &str, element: &str) -> Result<String, IamError> {
    let Some(marker) = child(page, element) else { return Ok(String::new()) };
    Ok(format!("&{parameter}={}", encode(&decoded(&marker.text)?)))
}
