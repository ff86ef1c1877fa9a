//! Finds the sizes of a multipart object's parts. Stores misreport them, so only sizes that add up count (import 23).

use super::store::header;
use super::{Parts, S3Bucket, SourceError, SourceVersion};
use crate::{Error, Fields as _, Method};
use esker_s3::xml::Element;
use esker_types::ETag;
use esker_types::limits::PART_NUMBER_MAX;
use futures::future::try_join_all;

/// The root of GetObjectAttributes' reply, as different stores spell it.
const ROOTS: [&str; 3] =
    ["GetObjectAttributesResponse", "getObjectAttributesResponse", "GetObjectAttributesOutput"];
/// Enough for 10,000 parts. A store that ignores `?attributes` sends the object instead.
const ATTRIBUTES_BYTES_MAX: usize = 4 << 20;
const CONCURRENT_HEADS: usize = 16;

/// MinIO encrypts a part in packages of up to 64 KiB, and adds this much to each.
const PACKAGE_OVERHEAD_BYTES: u64 = 32;
const PACKAGE_BYTES: u64 = (64 << 10) + PACKAGE_OVERHEAD_BYTES;

/// The number of parts that a multipart ETag names.
pub(super) fn part_count(version: &SourceVersion) -> Option<u16> {
    ETag::parse(&version.etag).ok()?.parts()
}

impl S3Bucket {
    pub(super) async fn parts(&self, key: &str, version: &SourceVersion) -> Result<Parts, SourceError> {
        let count = match part_count(version) {
            None => return Ok(Parts::Single),
            Some(1) => return Ok(Parts::Sizes(vec![version.size])),
            Some(count) if count > PART_NUMBER_MAX => return Ok(Parts::Unknown),
            Some(count) => usize::from(count),
        };
        let reported = self.sizes_by_attributes(key, version, count).await?;
        let decrypted: Vec<u64> = reported.iter().copied().map(without_encryption).collect();
        for sizes in [reported, decrypted] {
            if add_up(&sizes, count, version) {
                return Ok(Parts::Sizes(sizes));
            }
        }
        let sizes = self.sizes_by_head(key, version, count).await?;
        Ok(if add_up(&sizes, count, version) { Parts::Sizes(sizes) } else { Parts::Unknown })
    }

    /// Returns too few sizes if the store does not list the parts, as Amazon S3 does not without a checksum.
    async fn sizes_by_attributes(
        &self,
        key: &str,
        version: &SourceVersion,
        count: usize,
    ) -> Result<Vec<u64>, SourceError> {
        let (mut sizes, mut marker) = (Vec::new(), String::new());
        // `IsTruncated` is of no use: MinIO sets it whenever part numbers have gaps.
        while sizes.len() < count {
            let request = self.request(Method::GET, key, &version.id).flag("attributes");
            let request = request.header("x-amz-object-attributes", "ObjectParts");
            let request =
                request.header("x-amz-part-number-marker", &marker).reply_limit(ATTRIBUTES_BYTES_MAX);
            let body = match self.client.send(request).await {
                Ok(reply) => reply.into_body(),
                Err(error @ Error::Refused(_)) if error.is_transient() => return Err(error.into()),
                Err(_) => break,
            };
            let document = ROOTS.iter().find_map(|root| Element::parse_reply(&body, root).ok());
            let page = document.unwrap_or_default().into_child("ObjectParts");
            let known = sizes.len();
            sizes.extend(page.all("Part").filter_map(|part| part.field("Size").parse::<u64>().ok()));
            if sizes.len() == known || page.field("NextPartNumberMarker") == marker {
                break;
            }
            marker = page.field("NextPartNumberMarker").to_owned();
        }
        Ok(sizes)
    }

    /// Returns too few sizes if the store refuses a part number.
    async fn sizes_by_head(
        &self,
        key: &str,
        version: &SourceVersion,
        count: usize,
    ) -> Result<Vec<u64>, SourceError> {
        let mut sizes: Vec<u64> = Vec::new();
        while sizes.len() < count {
            let last = count.min(sizes.len() + CONCURRENT_HEADS);
            let mut heads = Vec::new();
            for number in sizes.len() + 1..=last {
                heads.push(self.part_size(key, version, number));
            }
            let found = try_join_all(heads).await?;
            sizes.extend(found.into_iter().flatten());
            if sizes.len() < last {
                break;
            }
        }
        Ok(sizes)
    }

    async fn part_size(
        &self,
        key: &str,
        version: &SourceVersion,
        number: usize,
    ) -> Result<Option<u64>, SourceError> {
        match self.client.send(self.pinned(Method::HEAD, key, version).query("partNumber", number)).await {
            Ok(reply) => Ok(header(reply.headers(), "content-length").parse().ok()),
            Err(error) if error.is_transient() => Err(error.into()),
            Err(_) => Ok(None),
        }
    }
}

fn without_encryption(size: u64) -> u64 {
    size.saturating_sub(size.div_ceil(PACKAGE_BYTES) * PACKAGE_OVERHEAD_BYTES)
}

fn add_up(sizes: &[u64], count: usize, version: &SourceVersion) -> bool {
    sizes.len() == count
        && sizes.iter().try_fold(0_u64, |sum, size| sum.checked_add(*size)) == Some(version.size)
}
