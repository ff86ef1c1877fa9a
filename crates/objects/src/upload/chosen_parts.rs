//! The parts that a Complete names, and what their checksums say of the whole object.
//!
//! Whatever the client states is held against what the parts were stored with. A checksum that can't be told right from
//! wrong is refused: to accept it would confirm something that nobody looked at.

use crate::write::DEFAULT_CHECKSUM;
use esker_index::outcome::Written;
use esker_index::query::PartsPage;
use esker_index::records::{PartRecord, PartSummary, UploadChecksum};
use esker_s3::checksum::multipart::multipart_checksum;
use esker_s3::request::operation::CompleteMultipartUpload;
use esker_s3::xml::read::CompletedPart;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{ChecksumAlgorithm, ChecksumType, ObjectChecksum};

/// The parts that the client named, as they were uploaded. One may be replaced before the command applies; then its tag
/// differs, and apply refuses.
pub(super) struct ChosenParts<'a> {
    parts: Vec<&'a PartRecord>,
    /// What the client chose when it created the upload.
    upload: Option<UploadChecksum>,
}

impl<'a> ChosenParts<'a> {
    /// Finds the parts and checks what the client states of each.
    ///
    /// # Errors
    /// `InvalidPart` if one is missing or differs, `InvalidRequest` if that can't be told.
    pub(super) fn find(named: &[CompletedPart], page: &'a PartsPage) -> Result<ChosenParts<'a>, S3Error> {
        let find = |named: &CompletedPart| {
            let at = page.parts.binary_search_by_key(&named.number, |part| part.number).ok();
            let part = at.and_then(|at| page.parts.get(at));
            let part = part.filter(|part| named.etag.as_ref() == Some(&part.etag));
            let part = part.ok_or_else(|| invalid_part(named.number))?;
            check_part(named, part)?;
            Ok(part)
        };
        let parts = named.iter().map(find).collect::<Result<_, S3Error>>()?;
        Ok(ChosenParts { parts, upload: page.upload.checksum })
    }

    /// The checksum that the object gets: the one that its upload was created for, and by default a CRC-64/NVME of the
    /// whole, as in S3. If not every part was stored with that, it is of the algorithm that they share.
    pub(super) fn object_checksum(&self) -> Option<ObjectChecksum> {
        if let Some(UploadChecksum { algorithm, kind }) = self.upload {
            return self.compute(algorithm, kind);
        }
        self.compute(DEFAULT_CHECKSUM, ChecksumType::FullObject).or_else(|| {
            let first = self.parts.first()?.checksums.first()?.algorithm();
            self.compute(first, natural_type(first))
        })
    }

    /// Checks what the client states of the whole object; `stored` is the checksum that the object gets.
    ///
    /// # Errors
    /// `BadDigest` if it is wrong, `InvalidRequest` if that can't be told.
    pub(super) fn check_object(
        &self,
        input: &CompleteMultipartUpload,
        stored: Option<&ObjectChecksum>,
    ) -> Result<(), S3Error> {
        let chosen_type = match &input.checksum {
            Some(_) => self.upload.map(|chosen| chosen.kind),
            None => stored.map(ObjectChecksum::checksum_type),
        };
        if let (Some(stated), Some(chosen)) = (input.checksum_type, chosen_type)
            && stated != chosen
        {
            return Err(other_type(chosen));
        }
        let Some(stated) = &input.checksum else { return Ok(()) };
        let algorithm = stated.value.algorithm();
        let kind = match (input.checksum_type, stated.composite_of, stored) {
            (Some(kind), _, _) => kind,
            (None, Some(_), _) => ChecksumType::Composite,
            (None, None, Some(stored)) if stored.value.algorithm() == algorithm => stored.checksum_type(),
            (None, None, _) => natural_type(algorithm),
        };
        match self.compute(algorithm, kind) {
            Some(computed) if same_value(stated, &computed) => Ok(()),
            Some(_) => Err(bad_digest(algorithm)),
            None => Err(unverifiable(algorithm)),
        }
    }

    /// The object's checksum of this kind; `None` if it does not follow from what its parts were stored with.
    fn compute(&self, algorithm: ChecksumAlgorithm, kind: ChecksumType) -> Option<ObjectChecksum> {
        let parts = self.parts.iter().map(|part| Some((part.checksum(algorithm)?.clone(), part.size)));
        multipart_checksum(algorithm, kind, &parts.collect::<Option<Vec<_>>>()?).ok()
    }
}

/// Holds a repeated Complete to what the first one stored; `parts` is empty if the version is gone.
///
/// Only one checksum of the object and of each part outlives the upload. Others pass: the first Complete may have stated them
/// too, and its retry must succeed.
///
/// # Errors
/// `InvalidPart`, `BadDigest` and `InvalidRequest`, as for the first one.
pub(super) fn check_replay(
    input: &CompleteMultipartUpload,
    named: &[CompletedPart],
    written: &Written,
    parts: &[PartSummary],
) -> Result<(), S3Error> {
    for (named, part) in named.iter().zip(parts) {
        let Some(stored) = &part.checksum else { continue };
        if named.checksums.iter().any(|stated| stated.algorithm() == stored.algorithm() && stated != stored) {
            return Err(invalid_part(named.number));
        }
    }
    if let (Some(stated), Some(stored)) = (&input.checksum, &written.checksum) {
        let algorithm = stored.value.algorithm();
        let kind = input.checksum_type.or(stated.composite_of.map(|_| ChecksumType::Composite));
        let is_comparable =
            stated.value.algorithm() == algorithm && kind.is_none_or(|kind| kind == stored.checksum_type());
        if is_comparable && !same_value(stated, stored) {
            return Err(bad_digest(algorithm));
        }
    }
    if input.object_size.is_some_and(|size| size != written.size) {
        let message =
            "The provided 'x-amz-mp-object-size' header value does not match the size of the object.";
        return Err(S3Error::message(ErrorCode::InvalidRequest, message));
    }
    Ok(())
}

/// The type that the checksum of an object in parts has unless the client chose the other.
fn natural_type(algorithm: ChecksumAlgorithm) -> ChecksumType {
    if algorithm.combines() { ChecksumType::FullObject } else { ChecksumType::Composite }
}

fn check_part(named: &CompletedPart, part: &PartRecord) -> Result<(), S3Error> {
    for stated in &named.checksums {
        match part.checksum(stated.algorithm()) {
            Some(stored) if stored == stated => {}
            Some(_) => return Err(invalid_part(named.number)),
            None => {
                let error = unverifiable(stated.algorithm());
                return Err(error.with_extra("PartNumber", named.number.to_string()));
            }
        }
    }
    Ok(())
}

/// Whether the stated checksum is the computed one. Clients may leave the `-N` of a composite one out.
fn same_value(stated: &ObjectChecksum, computed: &ObjectChecksum) -> bool {
    stated.value == computed.value
        && (stated.composite_of.is_none() || stated.composite_of == computed.composite_of)
}

pub(super) fn invalid_part(number: u16) -> S3Error {
    S3Error::new(ErrorCode::InvalidPart).with_extra("PartNumber", number.to_string())
}

fn bad_digest(algorithm: ChecksumAlgorithm) -> S3Error {
    let message = format!("The {} you specified did not match the calculated checksum.", algorithm.name());
    S3Error::message(ErrorCode::BadDigest, message)
}

fn unverifiable(algorithm: ChecksumAlgorithm) -> S3Error {
    let name = algorithm.name();
    let message =
        format!("The {name} you specified can't be checked: the parts were stored without a {name}.");
    S3Error::message(ErrorCode::InvalidRequest, message)
}

fn other_type(chosen: ChecksumType) -> S3Error {
    S3Error::message(
        ErrorCode::InvalidRequest,
        format!(
            "The upload was created using the {} checksum mode. The complete request must use the same checksum mode.",
            chosen.name()
        ),
    )
}
