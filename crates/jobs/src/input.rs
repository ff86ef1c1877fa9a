//! The parsers of the API's JSON bodies, without a job runner around them, for the fuzzer.

use crate::import::{Goal, parse_request};
use crate::targets::parse_body;
use esker_client::api::Call;
use esker_client::api::import::ImportRequest;
use esker_client::api::targets::NewTarget;
use esker_s3::S3Error;

/// The body of a call. It has no `Debug`, because it holds secrets.
pub enum JobInput {
    /// Starts an import.
    Import(ImportRequest),
    /// Adds a target.
    Target(NewTarget),
}

impl JobInput {
    /// None if the call takes no JSON.
    pub fn parse(call: Call, body: &[u8]) -> Option<Result<JobInput, S3Error>> {
        let goal = match call {
            Call::AddTarget | Call::CheckTarget => return Some(parse_body(body).map(JobInput::Target)),
            Call::StartImportCopy => Goal::Copy,
            Call::StartImportVerify => Goal::Verify,
            Call::StartImportFinish => Goal::Finish,
            _ => return None,
        };
        Some(parse_request(body, goal).map(JobInput::Import))
    }
}
