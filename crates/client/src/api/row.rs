//! What a row of the API's table declares, and how requests are matched with rows.

use super::table::{Call, ROWS};
use crate::{Method, Request};
use esker_access::Action;
use esker_s3::request::query::Query;
use esker_s3::request::refuse_others;
use esker_s3::{ErrorCode, S3Error};
use esker_types::FormatLevel;
use std::any::TypeId;

/// No name of a bucket begins with an underscore, so these paths hide no object.
const PREFIX: &str = "/_esker/";

/// The declaration of a call.
#[derive(Debug)]
pub struct Row {
    /// Its name in the code.
    pub call: Call,
    /// Who answers it.
    pub area: Area,
    /// What it does, for the reference.
    pub summary: &'static str,
    /// `POST` if it changes something, otherwise `GET`.
    pub method: &'static str,
    /// The path below `/_esker/`, with the `action` and `kind` that select the call there.
    pub target: &'static str,
    /// The other parameters, separated by spaces. Optional ones are in brackets.
    pub parameters: &'static str,
    /// What else a request may have.
    pub input: Input,
    /// Who may call.
    pub permission: Permission,
    /// Below this level, the dispatcher refuses it.
    pub level: FormatLevel,
    /// The name of the reply's type.
    pub reply: &'static str,
    pub(super) reply_type: fn() -> TypeId,
}

/// A part of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Area {
    /// The gateway or its node answers, even without a quorum.
    Cluster,
    /// Jobs of every kind. The job runner answers this and the next three.
    Jobs,
    /// Destinations of events and replication.
    Targets,
    /// This cluster's mirrors.
    Mirrors,
    /// Compression and deltas.
    Thin,
    /// Buckets' access logs, which the gateway delivers.
    Logging,
    /// The directory that people sign in with.
    Ldap,
    /// Limits of users, roles and accounts.
    Limits,
    /// What other clusters' mirrors ask.
    MirrorSource,
}

/// What a request may have beside its parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// Nothing: a misspelt `prefix` would mean the whole bucket.
    Strict,
    /// A signed body.
    Body,
    /// Unknown parameters. Only for reads that were released so.
    Lenient,
}

/// Who may make a call. Nobody may be anonymous.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Whoever is allowed one of these.
    Any(&'static [Action]),
    /// Only root: the call would let anybody else get around all policies.
    Root(Action),
    /// It depends on the bucket or the job, so the handler decides.
    ByResource,
}

impl Call {
    /// Its declaration.
    pub fn row(self) -> &'static Row {
        &ROWS[self as usize]
    }

    /// A request for it, to which the caller adds the parameters.
    pub fn request(self) -> Request {
        let Row { method, target, .. } = self.row();
        Request::new(if *method == "GET" { Method::GET } else { Method::POST }, format!("{PREFIX}{target}"))
    }

    /// Whether it is a call about the cluster that names a key. A refused name may be the secret itself, and must not be logged.
    pub fn names_key(self) -> bool {
        matches!(self, Call::RetireRootKey | Call::ActivateEncryptionKey | Call::RewrapEnvelopes)
    }

    /// Serializes its reply.
    pub fn reply<T: serde::Serialize + 'static>(self, reply: &T) -> Result<String, S3Error> {
        debug_assert_eq!((self.row().reply_type)(), TypeId::of::<T>(), "{self:?} declares another reply");
        serde_json::to_string(reply).map_err(|_| ErrorCode::InternalError.into())
    }
}

impl Row {
    /// The first row at a request's path, if the request is for this API. In [`Area::Cluster`] the method must fit, too.
    pub fn route(method: &str, path: &str) -> Option<&'static Row> {
        let path = path.strip_prefix(PREFIX)?;
        ROWS.iter().find(|row| row.path() == path && (row.method == method || row.area != Area::Cluster))
    }

    /// The row that a request to this one's path means. Each path has the error that it was released with.
    pub fn select(&self, method: &str, query: &Query) -> Result<&'static Row, S3Error> {
        let rows_for = |method: &str| -> Vec<&'static Row> {
            let fits = |row: &Row| row.method == method || row.area == Area::MirrorSource;
            ROWS.iter().filter(|row| row.path() == self.path() && fits(row)).collect()
        };
        let has = |row: &Row, name| row.selector(name).is_none_or(|value| query.get(name) == Some(value));
        let mut rows = rows_for(method);
        rows.retain(|row| has(row, "action"));
        if let Some(row) = rows.iter().copied().find(|row| has(row, "kind")) {
            return Ok(row);
        }
        let kinds: Vec<_> = rows.iter().filter_map(|row| row.selector("kind")).collect();
        let actions = ["GET", "POST"].into_iter().filter_map(|method| {
            let mut actions: Vec<_> =
                rows_for(method).iter().filter_map(|row| row.selector("action")).collect();
            actions.dedup();
            let (last, or) = (actions.pop()?, if actions.is_empty() { "" } else { " or " });
            Some(format!("{}{or}{last} with {method}", actions.join(", ")))
        });
        let name = if kinds.is_empty() { "action" } else { "kind" };
        let invalid = |message: String| S3Error::message(ErrorCode::InvalidArgument, message);
        Err(match (self.path(), query.get(name)) {
            ("Disks" | "Erasure", _) => {
                S3Error::new(ErrorCode::InvalidArgument).with_extra("ArgumentName", name)
            }
            ("Groups", value) => {
                S3Error::invalid_argument(name, value.unwrap_or_default(), "It must be set or assign.")
            }
            (_, None) => invalid(format!("The parameter {name} is missing.")),
            (_, Some(value)) if kinds.is_empty() => {
                let choices = actions.collect::<Vec<_>>().join(", or ");
                S3Error::invalid_argument(name, value, format!("The action must be {choices}."))
            }
            (_, Some(_)) => invalid(format!("The kind must be one of {}.", kinds.join(", "))),
        })
    }

    /// The path below `/_esker/`.
    pub fn path(&self) -> &'static str {
        self.target.split('?').next().unwrap_or_default()
    }

    /// Its `action` or its `kind`.
    pub fn selector(&self, name: &str) -> Option<&'static str> {
        self.target.split(['?', '&']).find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))
    }

    fn parameter_names(&self) -> impl Iterator<Item = &'static str> {
        self.parameters.split_whitespace().map(|name| name.trim_matches(['[', ']']))
    }

    /// Refuses unknown and repeated parameters.
    pub fn check_parameters(&self, query: &Query) -> Result<(), S3Error> {
        let selectors = ["action", "kind"].into_iter().filter(|name| self.selector(name).is_some());
        let known: Vec<_> = selectors.chain(self.parameter_names()).collect();
        if self.input == Input::Lenient { Ok(()) } else { refuse_others(query, &known) }
    }

    /// The action and the given parameters, for the audit log.
    pub fn describe(&self, query: &Query) -> String {
        let given =
            self.parameter_names().filter_map(|name| Some(format!(" {name}={:.80}", query.get(name)?)));
        let text = format!("{}{}", self.selector("action").unwrap_or_default(), given.collect::<String>());
        text.trim_start().to_owned()
    }
}
