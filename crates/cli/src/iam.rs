//! Calls of the IAM API, over HTTP.

use crate::profile::{Found, Reach};
use crate::s3_client::{Keys, S3Client};
use esker_s3::encoding::encode;
use esker_s3::printable::printable;
use esker_s3::xml::Element;
use hyper::{Method, StatusCode};
use std::process::ExitCode;

/// The store, as a client of IAM sees it.
pub(crate) struct Iam {
    client: S3Client,
    region: String,
}

/// What is known of a bucket's own policy.
pub(crate) enum BucketPolicy {
    None,
    Text(String),
    /// The store does not tell it.
    Hidden,
}

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IamError {
    #[error("{0}")]
    Usage(String),
    #[error("{endpoint} does not answer: {why}")]
    Unreachable { endpoint: String, why: String },
    #[error("{message} ({code})")]
    Refused { code: String, message: String },
    #[error("the answer can't be read, so this is probably no Esker, or an earlier release: {}", printable(.0))]
    Unreadable(String),
}

impl IamError {
    /// The store's `Error` element, whose message may quote a key.
    pub(crate) fn refused(error: &Element) -> IamError {
        let [code, message] = ["Code", "Message"].map(|name| printable(&text_of(error, name)).into_owned());
        IamError::Refused { code, message }
    }

    /// Whether the store refused with this code.
    pub(crate) fn is(&self, wanted: &str) -> bool {
        matches!(self, IamError::Refused { code, .. } if code == wanted)
    }
}

impl IamError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            IamError::Refused { .. } | IamError::Unreadable(_) => 1,
            IamError::Usage(_) => 2,
            IamError::Unreachable { .. } => 3,
        })
    }
}

/// A client of the store that is meant, with the keys that are found.
pub(crate) fn client(reach: Reach) -> Result<S3Client, IamError> {
    connect(reach).map(|iam| iam.client)
}

fn connect(reach: Reach) -> Result<Iam, IamError> {
    let Found { endpoint, region, ca_file, access_key, secret_key, session_token } =
        reach.find().map_err(IamError::Usage)?;
    let keys = Keys { access_key, secret_key, session_token, region: region.clone() };
    let client = S3Client::new(&endpoint, ca_file.as_deref(), keys).map_err(IamError::Usage)?;
    Ok(Iam { client, region })
}

impl Iam {
    pub(crate) fn new(reach: Reach) -> Result<Iam, IamError> {
        connect(reach)
    }

    /// Makes a call, and returns its result; one without output has an empty one.
    pub(crate) async fn call(&self, action: &str, parameters: &[(&str, &str)]) -> Result<Element, IamError> {
        let mut form = format!("Action={action}&Version=2010-05-08");
        for (name, value) in parameters {
            form += &format!("&{name}={}", encode(value));
        }
        let unreachable = |why: String| IamError::Unreachable { endpoint: self.client.endpoint(), why };
        let (status, text) = self.client.post_form(form).await.map_err(unreachable)?;
        let unreadable = || IamError::Unreadable(text.chars().take(200).collect());
        if status != StatusCode::OK {
            let document =
                Element::parse_reply(text.as_bytes(), "ErrorResponse").map_err(|_| unreadable())?;
            let error = child(&document, "Error").ok_or_else(unreadable)?;
            return Err(IamError::refused(error));
        }
        let reply =
            Element::parse_reply(text.as_bytes(), &format!("{action}Response")).map_err(|_| unreadable())?;
        let result = format!("{action}Result");
        Ok(reply.children.into_iter().find(|child| child.name == result).unwrap_or_default())
    }

    /// All members of a list, page by page.
    pub(crate) async fn list(
        &self,
        action: &str,
        parameters: &[(&str, &str)],
        list: &str,
    ) -> Result<Vec<Element>, IamError> {
        let (mut members, mut marker) = (Vec::new(), String::new());
        loop {
            let mut page = parameters.to_vec();
            page.push(("MaxItems", "1000"));
            if !marker.is_empty() {
                page.push(("Marker", &marker));
            }
            let result = self.call(action, &page).await?;
            marker = text_of(&result, "Marker");
            let found = result.children.into_iter().filter(|child| child.name == list);
            members.extend(found.flat_map(|list| list.children));
            if marker.is_empty() {
                return Ok(members);
            }
        }
    }

    /// A bucket's own policy.
    pub(crate) async fn bucket_policy(&self, bucket: &str) -> Result<BucketPolicy, IamError> {
        let unreachable = |why: String| IamError::Unreachable { endpoint: self.client.endpoint(), why };
        let (status, text) =
            self.client.get(&format!("/{}?policy", encode(bucket))).await.map_err(unreachable)?;
        Ok(match status {
            StatusCode::OK => BucketPolicy::Text(text),
            StatusCode::NOT_FOUND => BucketPolicy::None,
            _ => BucketPolicy::Hidden,
        })
    }

    /// Sets a bucket's configuration, or deletes it.
    pub(crate) async fn configure(
        &self,
        bucket: &str,
        subresource: &str,
        document: Option<String>,
    ) -> Result<(), IamError> {
        let method = if document.is_some() { Method::PUT } else { Method::DELETE };
        let path = format!("/{}?{subresource}", encode(bucket));
        self.request(method, &path, document).await.map(drop)
    }

    /// Makes a request of S3, and returns the document that it is answered with.
    pub(crate) async fn request(
        &self,
        method: Method,
        path: &str,
        document: Option<String>,
    ) -> Result<String, IamError> {
        let unreachable = |why: String| IamError::Unreachable { endpoint: self.client.endpoint(), why };
        let (status, text) = self.client.request(method, path, document).await.map_err(unreachable)?;
        if status.is_success() {
            return Ok(text);
        }
        let error = Element::parse_reply(text.as_bytes(), "Error");
        let error = error.map_err(|_| IamError::Unreadable(text.chars().take(200).collect()))?;
        Err(IamError::refused(&error))
    }

    /// The store's URL.
    pub(crate) fn endpoint(&self) -> String {
        self.client.endpoint()
    }

    /// What somebody pastes into a shell to use a new key.
    pub(crate) fn usage(&self, key: &Element) -> String {
        let (id, secret) = (text_of(key, "AccessKeyId"), text_of(key, "SecretAccessKey"));
        format!(
            "The secret key is shown only now:\n\n  export AWS_ACCESS_KEY_ID={id}\n  export AWS_SECRET_ACCESS_KEY={secret}\n  \
             export AWS_DEFAULT_REGION={}\n  export AWS_ENDPOINT_URL={}\n",
            self.region,
            self.client.endpoint()
        )
    }
}

/// The first child with this name.
pub(crate) fn child<'a>(element: &'a Element, name: &str) -> Option<&'a Element> {
    element.children.iter().find(|child| child.name == name)
}

/// The text of the first child with this name, or none.
pub(crate) fn text_of(element: &Element, name: &str) -> String {
    child(element, name).map(|child| child.text.clone()).unwrap_or_default()
}
