//! Signatures of HTML forms: of the policy that says what may be uploaded.
//!
//! Source: S3 API reference, "Authenticating Requests in Browser-Based Uploads Using POST"; object-api 25.

use super::credential::{Place, Service};
use super::{CredentialScope, Regions, SigningKey, several_mechanisms, unsupported_mechanism, version_2};
use crate::error::{ErrorCode, S3Error};
use crate::form::Form;
use crate::times::parse_amz_date;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

/// A form that claims to be signed.
#[derive(Clone, Debug)]
pub struct SignedForm {
    access_key: String,
    session_token: Option<String>,
    /// The scope and the time of a signature of version 4; version 2 has neither.
    version_4: Option<(CredentialScope, u64)>,
    /// As it was sent, in Base64.
    policy: String,
    signature: String,
}

/// The fields that tell the versions apart. Both have `policy`.
const OF_VERSION_2: [&str; 2] = ["awsaccesskeyid", "signature"];
const OF_VERSION_4: [&str; 4] = ["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature"];

impl SignedForm {
    /// Reads the fields of a signature. `None`: the form is anonymous.
    ///
    /// # Errors
    /// `InvalidArgument` that names a missing field, or for fields of both versions; `InvalidRequest` for other algorithms;
    /// `AuthorizationQueryParametersError` for another region or day.
    pub fn parse<'r>(form: &Form, regions: impl Into<Regions<'r>>) -> Result<Option<SignedForm>, S3Error> {
        let has_any = |names: &[&str]| names.iter().any(|name| form.get(name).is_some());
        let (access_key, version_4, signature) = match (has_any(&OF_VERSION_2), has_any(&OF_VERSION_4)) {
            (true, true) => return Err(several_mechanisms()),
            (true, false) => (form.needed("awsaccesskeyid")?.to_owned(), None, "signature"),
            (false, false) if form.get("policy").is_none() => return Ok(None),
            (false, _) => {
                let (access_key, scope, time) = SignedForm::credential(form, regions.into())?;
                (access_key, Some((scope, time)), "x-amz-signature")
            }
        };
        let session_token = form.get("x-amz-security-token").filter(|token| !token.is_empty());
        Ok(Some(SignedForm {
            access_key,
            session_token: session_token.map(str::to_owned),
            version_4,
            policy: form.needed("policy")?.to_owned(),
            signature: form.needed(signature)?.to_owned(),
        }))
    }

    /// The access key, scope and time of a signature of version 4.
    fn credential(form: &Form, regions: Regions<'_>) -> Result<(String, CredentialScope, u64), S3Error> {
        if form.needed("x-amz-algorithm")? != "AWS4-HMAC-SHA256" {
            return Err(unsupported_mechanism());
        }
        let credential = form.needed("x-amz-credential")?;
        let (access_key, scope) = Place::Query.parse_credential(credential, &[Service::S3])?;
        let date = form.needed("x-amz-date")?;
        let time = parse_amz_date(date).ok_or_else(|| {
            S3Error::invalid_argument(
                "x-amz-date",
                date,
                "X-Amz-Date must be formatted as in 20260102T030405Z",
            )
        })?;
        Place::Query.check_scope(&scope, time, regions)?;
        Ok((access_key, scope, time))
    }

    /// The access key that the form names.
    pub fn access_key(&self) -> &str {
        &self.access_key
    }

    /// The session token of a temporary access key.
    pub fn session_token(&self) -> Option<&str> {
        self.session_token.as_deref()
    }

    /// Whether it is signed with Signature Version 2.
    pub fn is_version_2(&self) -> bool {
        self.version_4.is_none()
    }

    /// When it was signed, in seconds since 1970. Version 2 does not say.
    pub fn time(&self) -> Option<u64> {
        self.version_4.as_ref().map(|(_, time)| *time)
    }

    /// Verifies the signature. What comes out is the policy, a JSON document.
    ///
    /// # Errors
    /// `SignatureDoesNotMatch`; `InvalidPolicyDocument` if it is not Base64.
    pub fn verify(self, secret_key: &str) -> Result<Vec<u8>, S3Error> {
        let is_right = match &self.version_4 {
            Some((scope, _)) => {
                SigningKey::derive(secret_key, scope).verifies(self.policy.as_bytes(), &self.signature)
            }
            None => version_2::verifies(secret_key, &self.policy, &self.signature),
        };
        if is_right {
            let not_base64 =
                |_| S3Error::message(ErrorCode::InvalidPolicyDocument, "The policy is not Base64");
            return BASE64_STANDARD.decode(&self.policy).map_err(not_base64);
        }
        Err(S3Error::new(ErrorCode::SignatureDoesNotMatch)
            .with_extra("AWSAccessKeyId", self.access_key)
            .with_extra("StringToSign", self.policy)
            .with_extra("SignatureProvided", self.signature))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::form::Delimiter;

    fn form(fields: &[(&str, &str)]) -> Form {
        let field = |(name, value): &(&str, &str)| {
            format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
        };
        let fields: String = fields.iter().map(field).collect();
        let body = format!("{fields}--b\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n");
        let headers =
            [(http::header::CONTENT_TYPE, "multipart/form-data; boundary=b".parse().expect("a value"))];
        let delimiter = Delimiter::parse(&headers.into_iter().collect()).expect("a form");
        Form::parse(body.as_bytes(), &delimiter).expect("valid").expect("complete").0
    }

    const FIELDS: [(&str, &str); 5] = [
        ("Policy", "eyJ9"),
        ("X-Amz-Algorithm", "AWS4-HMAC-SHA256"),
        ("X-Amz-Credential", "AKIDEXAMPLE/20151229/us-east-1/s3/aws4_request"),
        ("X-Amz-Date", "20151229T000000Z"),
        ("X-Amz-Signature", "0"),
    ];

    fn code(fields: &[(&str, &str)], region: &str) -> Result<bool, ErrorCode> {
        SignedForm::parse(&form(fields), region).map(|form| form.is_some()).map_err(|error| error.code)
    }

    // object-api 25
    #[test]
    fn a_form_is_signed_completely_or_not_at_all() {
        assert_eq!(code(&[("key", "k")], "us-east-1"), Ok(false));
        assert_eq!(code(&FIELDS, "us-east-1"), Ok(true));
        assert_eq!(code(&FIELDS, "eu-west-1"), Err(ErrorCode::AuthorizationQueryParametersError));
        assert!(SignedForm::parse(&form(&FIELDS), Regions::Any("eu-west-1")).is_ok());
        for missing in 0..FIELDS.len() {
            let mut fields = FIELDS.to_vec();
            fields.remove(missing);
            assert_eq!(code(&fields, "us-east-1"), Err(ErrorCode::InvalidArgument), "{missing}");
        }
        let (key, signature) = (("AWSAccessKeyId", "a"), ("Signature", "s"));
        assert_eq!(code(&[key, signature, FIELDS[0]], "eu-west-1"), Ok(true));
        for fields in [
            &[key, signature][..],
            &[key, FIELDS[0]],
            &[signature, FIELDS[0]],
            &[key, signature, FIELDS[0], FIELDS[4]],
        ] {
            assert_eq!(code(fields, "us-east-1"), Err(ErrorCode::InvalidArgument), "{fields:?}");
        }
    }

    #[test]
    fn the_signature_is_that_of_the_encoded_policy() {
        let signed = SignedForm::parse(&form(&FIELDS), "us-east-1").expect("valid").expect("signed");
        let key = SigningKey::derive("secret", &CredentialScope::new("20151229", "us-east-1"));
        let signature = key.sign(b"eyJ9");
        let wrong = signed.clone().verify("secret").expect_err("signature 0");
        assert_eq!(wrong.code, ErrorCode::SignatureDoesNotMatch);
        assert_eq!(SignedForm { signature, ..signed }.verify("secret").as_deref(), Ok(&b"{\"}"[..]));
    }
}
