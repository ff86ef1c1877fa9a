//! What an archive will hold. All of it is listed before the first byte is sent, so that a refusal can still be a page.

use super::names;
use crate::context::Context;
use crate::failure::{Failure, Result};
use crate::security::header_text;
use crate::store::{Entry, call, for_each};
use crate::transfer::dated;
use crate::url::{Url, split_key};
use crate::view::format::{count, parse_moment};
use esker_access::Action;
use esker_client::{ListKind, Listing, Request};
use esker_gateway::BucketRights;
use esker_s3::printable::printable;
use esker_s3::request::view::AT;
use esker_s3::times::parse_http_date;
use esker_types::Timestamp;
use hyper::StatusCode;
use std::collections::BTreeSet;

/// An archive ends with a directory of its entries, which must stay in memory until then. These two bound it.
const ITEMS_MAX: usize = 120_000;
const NAME_BYTES_MAX: usize = 12 << 20;
/// Most rows that one form may select.
const SELECTED_MAX: usize = 1000;
/// Most objects that are named as missing.
const MISSING_NAMED_MAX: usize = 1000;

/// One entry.
pub(super) struct Item {
    key: Box<str>,
    /// Only where several versions of the key are in the archive.
    version: Option<Box<str>>,
    pub(super) size: u64,
    pub(super) modified: Timestamp,
}

/// Where the entries come from.
pub(super) struct Source {
    bucket: String,
    /// Paths are relative to this folder.
    prefix: String,
    at: String,
    /// The archive's top folder.
    pub(super) top: String,
}

pub(super) struct Plan {
    pub(super) source: Source,
    pub(super) items: Vec<Item>,
    name_bytes: usize,
    /// A line for each of the first objects that can't be included.
    missing: Vec<String>,
    missing_count: u64,
}

impl Item {
    /// An empty object whose key ends with a slash only marks a folder.
    pub(super) fn is_folder(&self) -> bool {
        self.size == 0 && self.key.ends_with('/') && self.version.is_none()
    }

    pub(super) fn key(&self) -> &str {
        &self.key
    }
}

impl Source {
    pub(super) fn request(&self, item: &Item) -> Request {
        call::get(&Url::s3_object(&self.bucket, &item.key).with_some("versionId", item.version.as_ref()))
            .header(AT, &self.at)
    }

    pub(super) fn path(&self, item: &Item) -> String {
        let (top, relative) = (&self.top, item.key.strip_prefix(&self.prefix).unwrap_or(&item.key));
        match &item.version {
            Some(id) => format!(
                "{top}/{}",
                names::path(&dated(split_key(relative).1, item.modified, &format!(", {id}")))
            ),
            None if item.is_folder() => match relative.strip_suffix('/').filter(|name| !name.is_empty()) {
                Some(name) => format!("{top}/{}/", names::path(name)),
                None => format!("{top}/"),
            },
            // The folder's own key, with content.
            None if relative.is_empty() => format!("{top}/%2F%2E"),
            None => format!("{top}/{}", names::path(relative)),
        }
    }
}

impl Plan {
    /// The request's `versions` of its `key`; or else its `object`s and `folder`s; or else, for a link, all of its folder.
    pub(super) async fn read(cx: &Context<'_>) -> Result<Plan> {
        let (params, key) = (&cx.params, cx.params.get("key"));
        let (bucket, prefix) = (params.bucket()?, key.map_or(params.text("prefix"), |key| split_key(key).0));
        let at = params.get("at").filter(|_| key.is_none()).unwrap_or_default();
        let name = split_key(key.unwrap_or(prefix).trim_end_matches('/')).1;
        let name = if name.is_empty() { bucket } else { name };
        let top = names::top_folder(&match (key, parse_moment(at)) {
            (Some(_), _) => format!("{name} (versions)"),
            (None, Some(time)) => format!("{name}{}", dated("", time, "")),
            (None, None) if !at.is_empty() => format!("{name} ({at})"),
            (None, None) => name.to_owned(),
        });
        let source = Source { bucket: bucket.to_owned(), prefix: prefix.to_owned(), at: at.to_owned(), top };
        let mut plan =
            Plan { source, items: Vec::new(), name_bytes: 0, missing: Vec::new(), missing_count: 0 };
        let selected = |name| Ok::<_, Failure>(BTreeSet::from_iter(params.decoded(name)?));
        let (objects, mut folders, versions) =
            (selected("object")?, selected("folder")?, selected("versions")?);
        if params.has("all") {
            folders = BTreeSet::from([prefix.to_owned()]);
        }
        if objects.len() + folders.len() + versions.len() > SELECTED_MAX
            || objects.iter().chain(&folders).any(|it| !it.starts_with(prefix))
        {
            return Err(Failure::invalid("Select up to 1,000 entries of one folder."));
        }
        // A search of subfolders can list an object beside the folder that has it.
        let is_covered = |key: &String| folders.iter().any(|folder| folder != key && key.starts_with(folder));
        let item = |key: &str, version: Option<&String>| Item {
            key: key.into(),
            version: version.map(|id| id.as_str().into()),
            size: 0,
            modified: Timestamp(0),
        };
        let single: Vec<_> = match key {
            Some(key) => versions.iter().map(|id| item(key, Some(id))).collect(),
            None => objects
                .iter()
                .filter(|key| !is_covered(key) && !folders.contains(*key))
                .map(|key| item(key, None))
                .collect(),
        };
        plan.add_probed(cx, single).await?;
        let may = cx.rights.in_bucket(bucket).await;
        for folder in folders.iter().filter(|folder| key.is_none() && !is_covered(folder)) {
            plan.add_folder(cx, &may, folder).await?;
        }
        match (plan.items.is_empty(), plan.missing.first()) {
            (true, Some(why)) => {
                Err(Failure::invalid(format!("Nothing of the selection can be downloaded. {why}")))
            }
            (true, None) => Err(Failure::invalid("There is nothing to download. Select something first.")),
            (false, _) => Ok(plan),
        }
    }

    /// The text of the entry that lists what the archive lacks; none if it is complete.
    pub(super) fn missing(&self) -> Option<String> {
        let rest = self.missing_count - self.missing.len() as u64;
        let more = if rest > 0 { format!("And {} more.\n", count(rest)) } else { String::new() };
        (self.missing_count > 0)
            .then(|| format!("These objects are not in this archive:\n\n{}\n{more}", self.missing.join("\n")))
    }

    async fn add_folder(&mut self, cx: &Context<'_>, may: &BucketRights<'_>, folder: &str) -> Result<()> {
        let at = Some(self.source.at.clone()).filter(|at| !at.is_empty());
        let read = if at.is_some() { Action::GetObjectVersion } else { Action::GetObject };
        let is_past = at.is_some();
        let mut pages = cx
            .store
            .client
            .list(Listing { at, ..Listing::new(ListKind::Objects, &self.source.bucket, folder) });
        while let Some(entries) = pages.next().await? {
            let mut doubtful = Vec::new();
            for Entry { key, size, modified, storage_class, .. } in entries {
                // The past lists a version that was removed for good as archived.
                let is_plain = may.surely_reads(read, &key) && !(is_past && storage_class == "GLACIER");
                let item = Item { key: key.into(), version: None, size, modified };
                if is_plain { self.add(item)? } else { doubtful.push(item) }
            }
            self.add_probed(cx, doubtful).await?;
        }
        Ok(())
    }

    /// Adds those that can be read, with their sizes and dates, and notes why the others can't.
    async fn add_probed(&mut self, cx: &Context<'_>, items: Vec<Item>) -> Result<()> {
        let source = &self.source;
        let probes = for_each(&items, |item| probe(cx, source.request(item))).await;
        for (item, probe) in items.into_iter().zip(probes) {
            match probe {
                Ok((size, modified)) => self.add(Item { size, modified, ..item })?,
                Err(failure) if failure.status.is_client_error() => {
                    self.missing_count += 1;
                    if self.missing.len() < MISSING_NAMED_MAX {
                        self.missing.push(format!(
                            "{}: {}",
                            printable(&item.key),
                            printable(&failure.message)
                        ));
                    }
                    self.check_room()?;
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    fn add(&mut self, item: Item) -> Result<()> {
        self.name_bytes += self.source.path(&item).len().max(item.key.len());
        self.items.push(item);
        self.check_room()
    }

    fn check_room(&self) -> Result<()> {
        if self.items.len() as u64 + self.missing_count <= ITEMS_MAX as u64
            && self.name_bytes <= NAME_BYTES_MAX
        {
            return Ok(());
        }
        let limits =
            format!("{} objects, with {} MiB of names", count(ITEMS_MAX as u64), NAME_BYTES_MAX >> 20);
        Err(Failure::invalid(format!(
            "An archive holds up to {limits}. Download smaller folders, or use an S3 client."
        )))
    }
}

/// An object's size and date. It asks for the last byte, because HEAD gives no reason for a refusal, and succeeds for lost data.
async fn probe(cx: &Context<'_>, request: Request) -> Result<(u64, Timestamp)> {
    let reply = cx.store.open(request.header("range", "bytes=-1")).await?;
    let size = match reply.status() {
        StatusCode::PARTIAL_CONTENT => header_text(reply.headers(), "content-range").rsplit('/').next(),
        _ => None,
    };
    let second = parse_http_date(header_text(reply.headers(), "last-modified")).unwrap_or(0);
    Ok((size.and_then(|size| size.parse().ok()).unwrap_or(0), Timestamp::from_millis(second * 1000)))
}
