//! From the fields of an HTML form to what a PUT would say.

use crate::error::S3Error;
use crate::form::Form;
use crate::request::operation::{Operation, PutObject};
use crate::request::parse::{Caller, HeadParts};
use crate::request::query::Query;
use crate::request::target::parse_key;
use crate::request::{object, unsupported};
use esker_types::BucketName;

impl PutObject {
    /// The upload that a form asks for (object-api 25).
    ///
    /// # Errors
    /// `InvalidArgument` without a key; `NotImplemented` for fields that ask for what is not there, as for headers.
    pub fn of_form(bucket: BucketName, form: &Form) -> Result<PutObject, S3Error> {
        let key = parse_key(form.needed("key")?)?;
        let (headers, query) = (form.headers()?, Query::default());
        let parts = HeadParts { query: &query, headers: &headers, caller: Caller::Signed };
        let operation = Operation::PutObject(object::put(bucket, key, parts)?);
        unsupported::refuse(&operation, &headers)?;
        match operation {
            Operation::PutObject(put) => Ok(put),
            _ => Err(crate::error::ErrorCode::InternalError.into()),
        }
    }
}
