//! The file of a form, as a body to store.

use crate::request_body::RequestBody;
use bytes::Bytes;
use esker_objects::data::Source;
use esker_s3::form::{Delimiter, FileReader};
use esker_s3::{ErrorCode, S3Error};
use std::ops::RangeInclusive;

/// The bytes of the file, which end before the form does.
pub(super) struct FormFile {
    reader: FileReader,
    /// What came together with the fields.
    begun: Option<Bytes>,
    body: RequestBody,
    /// How many bytes the form's policy allows.
    size: RangeInclusive<u64>,
    received: u64,
}

impl FormFile {
    pub(super) fn new(
        delimiter: Delimiter,
        begun: Bytes,
        body: RequestBody,
        size: RangeInclusive<u64>,
    ) -> FormFile {
        FormFile { reader: FileReader::new(delimiter), begun: Some(begun), body, size, received: 0 }
    }
}

impl Source for FormFile {
    async fn next(&mut self) -> Result<Option<Bytes>, S3Error> {
        while !self.reader.has_ended() {
            let input = match self.begun.take() {
                Some(begun) => begun,
                None => match self.body.next().await? {
                    Some(input) => input,
                    None => break,
                },
            };
            let piece = self.reader.read(input);
            self.received += piece.len() as u64;
            // object-api 27
            if self.received > *self.size.end() {
                return Err(S3Error::new(ErrorCode::EntityTooLarge)
                    .with_extra("MaxSizeAllowed", self.size.end().to_string()));
            }
            if !piece.is_empty() {
                return Ok(Some(piece));
            }
        }
        self.reader.finish()?;
        if self.received < *self.size.start() {
            return Err(S3Error::new(ErrorCode::EntityTooSmall)
                .with_extra("ProposedSize", self.received.to_string())
                .with_extra("MinSizeAllowed", self.size.start().to_string()));
        }
        Ok(None)
    }
}
