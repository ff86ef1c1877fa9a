//! The parameters of `/_esker/Erasure`.

use super::{Parameters, invalid};
use esker_objects::observer::audited;
use esker_rpc::{ErasureChange, ErasureRequest};
use esker_s3::S3Error;
use std::time::Duration;

const SETTINGS: [&str; 6] =
    ["mode", "accept_single_parity", "after_millis", "bytes_per_second", "replicas", "voters"];

pub(super) fn question(given: &Parameters) -> Result<ErasureRequest, S3Error> {
    match given.required("action")? {
        "status" => Ok(ErasureRequest::Status),
        "plan" => Ok(ErasureRequest::Plan(given.parsed("mode")?)),
        _ => Err(invalid("action")),
    }
}

pub(super) fn command(given: &Parameters) -> Result<ErasureRequest, S3Error> {
    let action = given.required("action")?;
    let (request, known) = match action {
        "set" => (ErasureRequest::Change(change(given)?), &SETTINGS[..]),
        "run" => (ErasureRequest::Run, &[][..]),
        _ => return Err(invalid("action")),
    };
    // A setting of a later release must not be dropped. Presigned requests have their signature here.
    let is_known = |name: &&str| *name == "action" || name.starts_with("X-Amz-") || known.contains(name);
    if let Some(name) = given.0.names().find(|name| !is_known(name)) {
        let message = format!("This release does not know the parameter {name}.");
        return Err(S3Error::message(esker_s3::ErrorCode::InvalidArgument, message));
    }
    let values = known.iter().filter_map(|name| Some(format!("{name}={}", given.0.get(name)?)));
    let words: Vec<String> = [action.to_owned()].into_iter().chain(values).collect();
    audited(|notes| notes.resource = Some(words.join(" ")));
    Ok(request)
}

fn change(given: &Parameters) -> Result<ErasureChange, S3Error> {
    Ok(ErasureChange {
        mode: given.parsed("mode")?,
        accepts_single_parity: given.parsed("accept_single_parity")?.unwrap_or(false),
        after: given.parsed("after_millis")?.map(Duration::from_millis),
        bytes_per_second: given.parsed("bytes_per_second")?,
        others: given.settings()?,
    })
}
