//! A call of IAM or STS, as a form brings it.

use crate::directory::Directory;
use crate::error::{ApiError, ErrorCode, refuse};
use crate::inputs::Inputs;
use crate::oidc::{ProviderKeys, UserInfo};
use crate::operation::{Operation, UNSUPPORTED};
use crate::rows::EntityId;
use esker_access::{AccountId, Action};
use esker_s3::encoding::{Plus, decode};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One of the two services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Service {
    /// Identities and what they may do.
    Iam,
    /// Temporary keys.
    Sts,
}

impl Service {
    /// Its name in signatures.
    pub const fn name(self) -> &'static str {
        match self {
            Service::Iam => "iam",
            Service::Sts => "sts",
        }
    }

    /// The version of its API, which every call names.
    pub(crate) const fn version(self) -> &'static str {
        match self {
            Service::Iam => "2010-05-08",
            Service::Sts => "2011-06-15",
        }
    }

    /// The namespace of its replies.
    pub(crate) const fn namespace(self) -> &'static str {
        match self {
            Service::Iam => "https://iam.amazonaws.com/doc/2010-05-08/",
            Service::Sts => "https://sts.amazonaws.com/doc/2011-06-15/",
        }
    }
}

/// A call whose parameters are all known. Their values are checked when it is answered.
#[derive(Clone, Debug)]
pub struct Call {
    pub(crate) operation: &'static Operation,
    pub(crate) inputs: Inputs,
    pub(crate) provider_keys: Arc<ProviderKeys>,
    pub(crate) user_info: Option<UserInfo>,
    pub(crate) ldap_user: Option<EntityId>,
}

/// Most parameters of a call. A simulation has the most.
const PARAMETERS_MAX: usize = 10_000;

impl Call {
    /// Whether it brings a code of an MFA device, which somebody may have guessed.
    pub fn has_mfa_code(&self) -> bool {
        self.inputs.get("TokenCode").is_some()
    }

    /// The same call with the keys of the issuer that [`Call::wanted_key`] names. Without them no token is valid.
    #[must_use]
    pub fn with_keys(self, provider_keys: Arc<ProviderKeys>) -> Call {
        Call { provider_keys, ..self }
    }

    /// The same call with further claims about its token's bearer.
    #[must_use]
    pub fn with_user_info(self, user_info: Option<UserInfo>) -> Call {
        Call { user_info, ..self }
    }

    /// The name and the password of an AssumeRoleWithLDAPIdentity.
    pub fn ldap_credentials(&self) -> (&str, &str) {
        let given = |parameter| self.inputs.get(parameter).unwrap_or_default();
        (given("LDAPUsername"), given("LDAPPassword"))
    }

    /// The same call, once the LDAP server has accepted its password as this user's. Without that it is refused.
    #[must_use]
    pub fn with_ldap_user(self, user: EntityId) -> Call {
        Call { ldap_user: Some(user), ..self }
    }

    /// The parameters that name what it is about and how far it reaches, for the audit log. An `AccessKeyId` is left out
    /// unless `is_key` knows it, since it may be a secret given by mistake.
    pub fn subjects(&self, is_key: impl Fn(&str) -> bool) -> Option<String> {
        const NAMES: &str = "AccountName Name UserName GroupName RoleName RoleArn RoleSessionName PolicyName PolicyArn \
                             AccessKeyId Url OpenIDConnectProviderArn VirtualMFADeviceName SerialNumber Cascade";
        let named = |name| {
            let value = self.inputs.get(name).filter(|value| name != "AccessKeyId" || is_key(value))?;
            Some(format!("{name}={value:.256}"))
        };
        NAMES.split(' ').filter_map(named).reduce(|all, next| format!("{all} {next}"))
    }

    /// The account that it names, if it is DeleteAccount.
    pub fn account_to_remove(&self, directory: &Directory) -> Option<AccountId> {
        let name = self.inputs.get("AccountName").filter(|_| self.action() == Action::DeleteAccount)?;
        directory.account_by_name(name).map(|account| account.id)
    }

    /// The known action that a form names, however wrong the rest of it is. Only for logs and metrics.
    pub fn intended(form: &[u8]) -> Option<Action> {
        let name = form.split(|byte| *byte == b'&').find_map(|pair| pair.strip_prefix(b"Action="))?;
        Operation::named(std::str::from_utf8(name).ok()?.trim_end()).map(|operation| operation.action)
    }

    /// Reads a form.
    ///
    /// # Errors
    /// There is no such call, or it has no such parameter.
    pub fn parse(body: &[u8]) -> Result<Call, ApiError> {
        let malformed =
            || ApiError::new(ErrorCode::MalformedQueryString, "The parameters are not a form in UTF-8.");
        let text = std::str::from_utf8(body).map_err(|_| malformed())?;
        let mut values = BTreeMap::new();
        for pair in text.trim_end().split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let part = |text| decode(text, Plus::Space).map_err(|_| malformed());
            let (name, value) = (part(name)?, part(value)?);
            if values.len() >= PARAMETERS_MAX {
                return refuse(
                    ErrorCode::ValidationError,
                    format!("The call has more than {PARAMETERS_MAX} parameters."),
                );
            }
            // Query and body may repeat each other.
            if values.get(&name).is_some_and(|earlier| *earlier != value) {
                let message = format!("The parameter {name} is there twice, with different values.");
                return refuse(ErrorCode::MalformedQueryString, message);
            }
            values.insert(name, value);
        }
        let version = values.remove("Version");
        let Some(name) = values.remove("Action") else {
            return refuse(ErrorCode::InvalidAction, "The parameter Action is missing.");
        };
        let operation = Operation::named(&name)
            .filter(|known| version.as_deref().is_none_or(|version| version == known.service().version()));
        let Some(operation) = operation else {
            let version = version.unwrap_or_default();
            return refuse(
                ErrorCode::InvalidAction,
                format!("Could not find operation {name} for version {version}."),
            );
        };
        let top = |name: &String| name.split('.').next().unwrap_or_default().to_owned();
        if let Some(unknown) = values.keys().find(|name| !operation.takes(&top(name))) {
            return refuse(ErrorCode::InvalidInput, format!("{name} has no parameter {unknown} here."));
        }
        let is_given =
            |parameter: &str| values.iter().any(|(name, value)| !value.is_empty() && top(name) == parameter);
        if let Some((parameter, why)) = UNSUPPORTED.iter().find(|(it, _)| operation.takes(it) && is_given(it))
        {
            return refuse(ErrorCode::InvalidInput, format!("{parameter} is not supported: {why}."));
        }
        Ok(Call {
            operation,
            inputs: Inputs::new(values),
            provider_keys: Arc::default(),
            user_info: None,
            ldap_user: None,
        })
    }

    /// What the caller needs to be allowed.
    pub fn action(&self) -> Action {
        self.operation.action
    }

    /// Which of the services it is for, whose name stands in the signature.
    pub fn service(&self) -> Service {
        self.operation.service()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(body: &str) -> (ErrorCode, String) {
        let error = Call::parse(body.as_bytes()).expect_err(body);
        (error.code, error.message)
    }

    // access 49, 50
    #[test]
    fn a_form_is_a_call_or_says_why_not() {
        let call = Call::parse(b"Action=CreateUser&Version=2010-05-08&UserName=a%2Bb&Path=%2Fx+y%2F")
            .expect("a call");
        assert_eq!((call.action(), call.service()), (Action::CreateUser, Service::Iam));
        assert_eq!(call.inputs.get("UserName"), Some("a+b"));
        assert_eq!(call.inputs.get("Path"), Some("/x y/"));
        Call::parse(b"Action=AssumeRole&TransitiveTagKeys=").expect("an empty list asks for nothing");
        for (body, code, part) in [
            ("", ErrorCode::InvalidAction, "Action is missing"),
            ("Action=PassRole", ErrorCode::InvalidAction, "PassRole"),
            ("Action=AssumeRoleWithSAML&Version=2011-06-15", ErrorCode::InvalidAction, "AssumeRoleWithSAML"),
            ("Action=GetUser&Version=2011-06-15", ErrorCode::InvalidAction, "version 2011-06-15"),
            ("Action=GetUser&UserName=a&UserName=b", ErrorCode::MalformedQueryString, "twice"),
            ("Action=GetUser&UserNames.member.1=a", ErrorCode::InvalidInput, "UserNames.member.1"),
            ("Action=AssumeRole&TransitiveTagKeys.member.1=a", ErrorCode::InvalidInput, "pass the tags"),
            ("Action=GetUser&UserName=%zz", ErrorCode::MalformedQueryString, "form"),
        ] {
            let (found, message) = error(body);
            assert_eq!(found, code, "{body}");
            assert!(message.contains(part), "{message}");
        }
    }

    #[test]
    fn the_audit_log_shows_that_a_removal_cascades() {
        let call = Call::parse(b"Action=DeleteUser&UserName=anna&Cascade=true").expect("a call");
        assert_eq!(call.subjects(|_| true).as_deref(), Some("UserName=anna Cascade=true"));
    }

    #[test]
    fn a_call_has_a_limited_number_of_parameters() {
        let many: String = (0..=PARAMETERS_MAX).map(|number| format!("&P{number}=")).collect();
        assert_eq!(error(&format!("Action=GetUser{many}")).0, ErrorCode::ValidationError);
    }
}
