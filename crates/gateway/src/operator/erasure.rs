//! The parameters of `/_esker/Erasure`.

use super::{Parameters, invalid};
use esker_objects::observer::audited;
use esker_rpc::{ErasureChange, ErasureRequest};
use esker_s3::S3Error;
use esker_s3::request::refuse_others;
use std::time::Duration;

pub(super) const PARAMETERS: [&str; 7] =
    ["action", "mode", "accept_single_parity", "after_millis", "bytes_per_second", "replicas", "voters"];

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
        "set" => (ErasureRequest::Change(change(given)?), &PARAMETERS[..]),
        "run" => (ErasureRequest::Run, &["action"][..]),
        _ => return Err(invalid("action")),
    };
    refuse_others(&given.0, known)?;
    let values = known[1..].iter().filter_map(|name| Some(format!("{name}={}", given.0.get(name)?)));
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
