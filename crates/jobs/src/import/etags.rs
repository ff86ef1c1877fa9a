//! ETags that look like MD5s, and are none (import 9).
//!
//! Such an object can't be told from one that is damaged at the source. So it is copied only if the source evidently draws its ETags at
//! random, or the operator accepts them. Two reads must then agree, and the job names it.

use super::fault::Fault;
use super::pass::Pass;
use esker_client::source::{Product, SourceEncryption, SourceVersion};
use esker_s3::checksum::multipart::multipart_etag;
use esker_s3::md5::Md5;
use esker_types::{ByteRange, ETag};
use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

/// One MD5 in 64 has the form of a UUID. If one ETag in so many has, that is worth a look.
const UUID_SHARE: usize = 4;

/// Whether it is a random UUID without hyphens, as `minio --no-compat` gives to an upload without a Content-MD5.
fn is_uuid(etag: &ETag) -> bool {
    let bytes = etag.md5();
    bytes[6] >> 4 == 4 && bytes[8] >> 6 == 2
}

fn are_random<'a>(etags: impl Iterator<Item = &'a str>) -> bool {
    let distinct = BTreeSet::from_iter(etags).into_iter().filter_map(|etag| ETag::parse(etag).ok());
    let of_bodies: Vec<ETag> = distinct.filter(|etag| etag.parts().is_none()).collect();
    of_bodies.iter().filter(|etag| is_uuid(etag)).count() * UUID_SHARE >= of_bodies.len().max(1)
}

impl Pass<'_> {
    /// Judges the source by the versions of a step. A few ETags can look random by chance, so the smallest object must prove it.
    pub(super) async fn survey_etags(&self, versions: Vec<(&str, &SourceVersion)>) -> Result<(), Fault> {
        if self.cx.source.product != Product::Minio
            || self.has_random_etags.load(Ordering::Relaxed)
            || !are_random(versions.iter().map(|(_, it)| it.etag.as_str()))
        {
            return Ok(());
        }
        let samples = versions.into_iter().filter_map(|(key, version)| {
            let etag = ETag::parse(&version.etag).ok().filter(|it| it.parts().is_none() && is_uuid(it))?;
            let is_usable =
                !matches!(version.encryption, Some(SourceEncryption::Kms | SourceEncryption::CustomerKey));
            is_usable.then_some((key, version, etag))
        });
        let Some((key, version, etag)) = samples.min_by_key(|(_, version, _)| version.size) else {
            return Ok(());
        };
        match self.read_etag(key, version, &etag, &[version.size]).await {
            Ok(read) => self.has_random_etags.store(read != Some(etag), Ordering::Relaxed),
            // Its own task reports what is wrong with it.
            Err(Fault::Source(error)) if !error.is_transient() => {}
            Err(fault) => return Err(fault),
        }
        Ok(())
    }

    /// If an ETag is in doubt, reads the object in parts of these sizes, and returns the ETag that its bytes yield.
    pub(super) async fn first_read(
        &self,
        key: &str,
        version: &SourceVersion,
        etag: &ETag,
        sizes: &[u64],
    ) -> Result<Option<ETag>, Fault> {
        // The ETag of random parts is an MD5 like any other.
        let may_be_random =
            self.has_random_etags.load(Ordering::Relaxed) && (etag.parts().is_some() || is_uuid(etag));
        if !(may_be_random || self.cx.request.accept_etags) {
            return Ok(None);
        }
        self.read_etag(key, version, etag, sizes).await
    }

    async fn read_etag(
        &self,
        key: &str,
        version: &SourceVersion,
        etag: &ETag,
        sizes: &[u64],
    ) -> Result<Option<ETag>, Fault> {
        let (mut parts, mut first) = (Vec::new(), 0);
        for size in sizes {
            let mut md5 = Md5::of(&[]);
            if *size > 0 {
                let _room = self.transfers.room(*size).await;
                let data =
                    self.source().read(key, version, ByteRange { first, last: first + size - 1 }).await?;
                md5 = self.digests(data).await?.md5;
            }
            parts.push(ETag::of_body(md5));
            first += size;
        }
        Ok(if etag.parts().is_some() { multipart_etag(parts) } else { parts.pop() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_md5_that_happens_to_look_random_proves_nothing() {
        let md5s: Vec<ETag> = (0..=255).map(|byte| ETag::of_body(Md5::of(&[byte]))).collect();
        let uuid = md5s.iter().find(|etag| is_uuid(etag)).unwrap().to_string();
        let md5s: Vec<String> = md5s.iter().map(ETag::to_string).collect();
        assert!(!are_random(md5s.iter().chain([&uuid; 500]).map(String::as_str)));
        assert!(!are_random(["", &format!("{uuid}-2")].into_iter()));
        assert!(are_random(["", &uuid, &md5s[0]].into_iter()));
    }
}
