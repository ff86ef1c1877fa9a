//! Lists of objects, versions and unfinished uploads: one parser, which keeps the order of the document.

use crate::{Client, Error, Fields as _, Method, Request};
use esker_s3::encoding::{Plus, decode};
use esker_s3::request::view::AT;
use esker_s3::times::parse_iso8601;
use esker_s3::xml::Element;
use esker_types::Timestamp;

/// What is listed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ListKind {
    /// Current objects: ListObjectsV2.
    #[default]
    Objects,
    /// Versions and delete markers, each key's newest first: ListObjectVersions.
    Versions,
    /// Unfinished uploads: ListMultipartUploads.
    Uploads,
}

/// A request for a list.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    /// What is listed.
    pub kind: ListKind,
    /// The bucket.
    pub bucket: String,
    /// Only keys that begin with this.
    pub prefix: String,
    /// Groups keys into folders.
    pub delimiter: Option<char>,
    /// The most entries on a page. The server's default is 1,000.
    pub page_entries: Option<usize>,
    /// Only keys after this one. For [`ListKind::Objects`]; the cursor of the other kinds is a key already.
    pub start_after: Option<String>,
    /// Continues after an earlier page.
    pub cursor: Option<Cursor>,
    /// Lists the bucket as it was at this moment. Only Esker knows this.
    pub at: Option<String>,
    /// Whether versions name who wrote them. Only Esker knows this.
    pub with_authors: bool,
}

/// Where a list continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The continuation token of a list of objects, or else the last key.
    pub marker: String,
    /// The last version or upload of that key.
    pub id: Option<String>,
}

/// A page of a list.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// In the order of the reply. Only that order says whether a delete marker is above or below a version of the same time.
    pub entries: Vec<Entry>,
    /// `None` on the last page. An earlier page may be empty.
    pub next: Option<Cursor>,
}

/// What a list shows under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A common prefix.
    Folder,
    /// An object, or a version of one.
    Object,
    /// A delete marker.
    DeleteMarker,
    /// An unfinished upload.
    Upload,
}

/// An entry of a list. What its kind does not have is empty or zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// What it is.
    pub kind: EntryKind,
    /// The key, or the folder's prefix.
    pub key: String,
    /// The id of the version or upload.
    pub id: String,
    /// False for a version or delete marker that a newer one follows.
    pub is_current: bool,
    /// In bytes.
    pub size: u64,
    /// When it was written, or the upload began.
    pub modified: Timestamp,
    /// With its quotation marks.
    pub etag: String,
    /// Such as `STANDARD` or `GLACIER`.
    pub storage_class: String,
    /// Who wrote the version, if that was asked for and is known.
    pub author: String,
}

/// Reads a list page by page.
#[derive(Debug)]
pub struct Pages {
    client: Client,
    /// `None` after the last page.
    listing: Option<Listing>,
}

impl Listing {
    /// All entries under a prefix.
    pub fn new(kind: ListKind, bucket: &str, prefix: &str) -> Listing {
        Listing { kind, bucket: bucket.to_owned(), prefix: prefix.to_owned(), ..Listing::default() }
    }

    pub(crate) fn request(&self) -> Request {
        let (list, limit, marker, id) = match self.kind {
            ListKind::Objects => ("list-type=2", "max-keys", "continuation-token", ""),
            ListKind::Versions => ("versions", "max-keys", "key-marker", "version-id-marker"),
            ListKind::Uploads => ("uploads", "max-uploads", "key-marker", "upload-id-marker"),
        };
        let cursor = self.cursor.as_ref();
        Request::bucket(Method::GET, &self.bucket)
            .flag(list)
            // XML can't carry every character of a key.
            .query("encoding-type", "url")
            .query("prefix", &self.prefix)
            .query_some("delimiter", self.delimiter)
            .query_some(limit, self.page_entries)
            .query_some("start-after", self.start_after.as_ref().filter(|_| cursor.is_none()))
            .query_some(marker, cursor.map(|cursor| &cursor.marker))
            .query_some(id, cursor.and_then(|cursor| cursor.id.as_ref()).filter(|_| !id.is_empty()))
            .query_some("metadata", self.with_authors.then_some("authors"))
            .header(AT, self.at.as_deref().unwrap_or_default())
    }
}

impl Client {
    /// Reads one page of a list.
    pub async fn list_page(&self, listing: &Listing) -> Result<Page, Error> {
        let root = match listing.kind {
            ListKind::Objects => "ListBucketResult",
            ListKind::Versions => "ListVersionsResult",
            ListKind::Uploads => "ListMultipartUploadsResult",
        };
        let page = Page::parse(listing.kind, &self.xml(listing.request(), root).await?)?;
        if page.next.is_some() && page.next == listing.cursor {
            return Err(Error::unreadable("a list that continues where it began"));
        }
        Ok(page)
    }

    /// Reads a list from its cursor to its end.
    pub fn list(&self, listing: Listing) -> Pages {
        Pages { client: self.clone(), listing: Some(listing) }
    }
}

impl Pages {
    /// The entries of the next page; `None` after the last. After an error, the next call asks for the same page.
    pub async fn next(&mut self) -> Result<Option<Vec<Entry>>, Error> {
        let Some(listing) = &self.listing else { return Ok(None) };
        let Page { entries, next } = self.client.list_page(listing).await?;
        self.listing =
            self.listing.take().zip(next).map(|(rest, next)| Listing { cursor: Some(next), ..rest });
        Ok(Some(entries))
    }

    /// Whether the last page has been read.
    pub fn is_done(&self) -> bool {
        self.listing.is_none()
    }
}

impl Page {
    pub(crate) fn parse(kind: ListKind, page: &Element) -> Result<Page, Error> {
        // Some servers ignore the request to encode. Amazon S3 encodes a space as `+`.
        let is_encoded = page.field("EncodingType") == "url";
        let key = |text: &str| match is_encoded {
            true => decode(text, Plus::Space).map_err(|_| Error::unreadable(text)),
            false => Ok(text.to_owned()),
        };
        let mut entries = Vec::new();
        for element in &page.children {
            let (kind, name, id, time) = match element.name.as_str() {
                "CommonPrefixes" => (EntryKind::Folder, "Prefix", "", ""),
                "Contents" | "Version" => (EntryKind::Object, "Key", "VersionId", "LastModified"),
                "DeleteMarker" => (EntryKind::DeleteMarker, "Key", "VersionId", "LastModified"),
                "Upload" => (EntryKind::Upload, "Key", "UploadId", "Initiated"),
                _ => continue,
            };
            let key = key(element.field(name))?;
            let size = if kind == EntryKind::Object { element.field("Size").parse().ok() } else { Some(0) };
            // SeaweedFS does not say when an upload began.
            let is_undated = time.is_empty() || (kind == EntryKind::Upload && element.find(time).is_none());
            let modified = if is_undated { Some(Timestamp(0)) } else { parse_iso8601(element.field(time)) };
            let (Some(size), Some(modified)) = (size, modified) else {
                return Err(Error::unreadable(format!("the entry {key} has no valid size or time")));
            };
            let [id, etag, storage_class, author] =
                [id, "ETag", "StorageClass", "EskerWrittenBy"].map(|name| element.field(name).to_owned());
            let is_current = element.field("IsLatest") != "false";
            entries.push(Entry { kind, key, id, is_current, size, modified, etag, storage_class, author });
        }
        let marker = match kind {
            ListKind::Objects => page.field("NextContinuationToken").to_owned(),
            ListKind::Versions | ListKind::Uploads => key(page.field("NextKeyMarker"))?,
        };
        let id = page.optional("NextVersionIdMarker").or_else(|| page.optional("NextUploadIdMarker"));
        match page.field("IsTruncated") {
            "false" => Ok(Page { entries, next: None }),
            _ if marker.is_empty() => {
                Err(Error::unreadable("a list that neither ends nor says where it continues"))
            }
            _ => Ok(Page { entries, next: Some(Cursor { marker, id }) }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME: &str = "<LastModified>2026-01-02T03:04:05.000Z</LastModified>";

    fn parse(content: &str) -> Result<Page, Error> {
        let document = format!("<R>{}</R>", content.replace("TIME", TIME));
        Page::parse(ListKind::Versions, &Element::parse_reply(document.as_bytes(), "R").unwrap())
    }

    #[test]
    fn versions_and_markers_of_the_same_time_keep_their_order() {
        let page = parse(
            "<IsTruncated>true</IsTruncated><EncodingType>url</EncodingType>\
             <NextKeyMarker>a+b%2B</NextKeyMarker><NextVersionIdMarker>1+</NextVersionIdMarker>\
             <Version><Key>a+b%2B</Key><VersionId>3</VersionId><IsLatest>true</IsLatest><Size>7</Size>TIME</Version>\
             <DeleteMarker><Key>a+b%2B</Key><VersionId>2</VersionId><IsLatest>false</IsLatest>TIME</DeleteMarker>\
             <Version><Key>a+b%2B</Key><VersionId>1+</VersionId><IsLatest>false</IsLatest><Size>0</Size>TIME</Version>",
        )
        .unwrap();
        let seen: Vec<_> =
            page.entries.iter().map(|it| (it.kind, &*it.key, &*it.id, it.is_current)).collect();
        let (object, marker) = (EntryKind::Object, EntryKind::DeleteMarker);
        assert_eq!(
            seen,
            [(object, "a b+", "3", true), (marker, "a b+", "2", false), (object, "a b+", "1+", false)]
        );
        assert_eq!(page.next, Some(Cursor { marker: "a b+".into(), id: Some("1+".into()) }));
    }

    #[test]
    fn keys_are_decoded_only_if_the_server_encoded_them() {
        let page =
            parse("<IsTruncated>false</IsTruncated><DeleteMarker><Key>a+%&amp;</Key>TIME</DeleteMarker>");
        assert_eq!(page.unwrap().entries[0].key, "a+%&");
    }

    #[test]
    fn an_incomplete_list_is_not_taken_for_a_whole_one() {
        assert!(parse("<IsTruncated>true</IsTruncated>").is_err());
        assert!(parse("").is_err());
        assert!(parse("<IsTruncated>false</IsTruncated><Version><Key>a</Key>TIME</Version>").is_err());
    }
}
