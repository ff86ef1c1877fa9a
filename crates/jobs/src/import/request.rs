//! Checks the request that starts an import, and seals the source's keys for the job's row (import 1).

use super::Goal;
use bytes::Bytes;
use esker_client::Endpoint;
use esker_client::api::import::ImportRequest;
use esker_index::records::{JobRecord, Origin};
use esker_objects::Objects;
use esker_s3::{ErrorCode, S3Error};
use esker_types::ObjectKey;
use std::mem::take;

/// Reads a request's body, and normalizes its source.
pub(crate) fn parse_request(body: &[u8], goal: Goal) -> Result<ImportRequest, S3Error> {
    let invalid = |message: String| S3Error::message(ErrorCode::InvalidArgument, message);
    // The parser's own message may quote a secret.
    let mut request: ImportRequest = serde_json::from_slice(body).map_err(|error| {
        let (line, column) = (error.line(), error.column());
        invalid(format!(
            "The body is not the JSON of an import, or has an unknown field: line {line}, column {column}."
        ))
    })?;
    let endpoint = Endpoint::parse(&request.source)
        .map_err(|error| invalid(format!("The source is invalid: {error}.")))?;
    request.source = endpoint.to_string();
    request.ca = request.ca.filter(|_| endpoint.is_https());
    if request.region.is_empty() {
        "us-east-1".clone_into(&mut request.region);
    }
    let problem = if request.source.len() > Origin::SOURCE_BYTES_MAX {
        "The source's URL is too long."
    } else if request.access_key.is_empty() || request.secret_key.is_empty() {
        "The source's access key and secret key are required."
    } else if request.rate == Some(0) {
        "The rate must be at least 1 byte per second."
    } else if goal != Goal::Copy && !request.keys.is_empty() {
        "Only import-copy takes a list of keys."
    } else if serde_json::json!(request.keys).to_string().len() > ImportRequest::KEYS_BYTES_MAX {
        "The list of keys is longer than 6 KiB; split it over several jobs."
    } else if request.keys.iter().any(|key| ObjectKey::parse(key.as_str()).is_err()) {
        "Each key in the list must have 1 to 1,024 bytes."
    } else {
        // Two tasks for one key would get in each other's way.
        request.keys.sort();
        request.keys.dedup();
        return Ok(request);
    };
    Err(S3Error::message(ErrorCode::InvalidArgument, problem))
}

/// Takes the source's keys out of a request, and seals them.
pub(crate) fn seal_keys(objects: &Objects, request: &mut ImportRequest) -> Result<Bytes, S3Error> {
    let keys =
        (take(&mut request.access_key), take(&mut request.secret_key), take(&mut request.session_token));
    let mut salt = [0; 16];
    objects.random.fill(&mut salt);
    let text = serde_json::json!(keys).to_string();
    let sealed = objects.identities.key()?.seal_source_keys(&request.source, salt, text.as_bytes());
    let message = "The source's keys and session token are longer than 4 KiB; use keys without a session.";
    let sealed = sealed.filter(|sealed| sealed.len() <= JobRecord::SECRET_BYTES_MAX);
    sealed.map(Bytes::from).ok_or_else(|| S3Error::message(ErrorCode::InvalidArgument, message))
}

/// Puts the keys that [`seal_keys`] took back into a copy of the request.
pub(crate) fn open_keys(
    objects: &Objects,
    request: &ImportRequest,
    sealed: &[u8],
) -> Result<ImportRequest, S3Error> {
    let text = objects.identities.key()?.open_source_keys(&request.source, sealed).unwrap_or_default();
    let message = "The source's keys can't be unsealed. Repeat the command.";
    let (access_key, secret_key, session_token): (String, String, Option<String>) =
        serde_json::from_slice(&text).map_err(|_| S3Error::message(ErrorCode::InternalError, message))?;
    Ok(ImportRequest { access_key, secret_key, session_token, ..request.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(fields: &str, goal: Goal) -> Result<ImportRequest, S3Error> {
        parse_request(format!(r#"{{"accessKey":"id","secretKey":"SECRET",{fields}}}"#).as_bytes(), goal)
    }

    // import 2
    #[test]
    fn spellings_of_one_source_are_the_same_source() {
        for source in ["https://Old.Example", "https://old.example:443/"] {
            let request = parse(&format!(r#""source":"{source}","keys":["b","a","b"]"#), Goal::Copy).unwrap();
            assert_eq!(request.source, "https://old.example");
            assert_eq!(request.keys, ["a", "b"]);
        }
    }

    // import 1
    #[test]
    fn a_refusal_gives_its_cause_and_quotes_no_secret() {
        let cases = [
            (r#""source":"http://old","rate":"SECRET""#, "not the JSON"),
            (r#""source":"http://old","SECRET":1"#, "unknown field"),
            (r#""source":"http://id:SECRET@old""#, "not a URL"),
            (r#""source":"http://old/bucket""#, "path"),
            (r#""source":"http://old","rate":0"#, "rate"),
            (r#""source":"http://old","keys":["a"]"#, "Only import-copy"),
        ];
        for (fields, cause) in cases {
            let message = parse(fields, Goal::Finish).map(drop).unwrap_err().message;
            assert!(message.contains(cause) && !message.contains("SECRET"), "{fields}: {message}");
        }
    }
}
