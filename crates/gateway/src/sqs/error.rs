//! Errors as SQS sends them. SDKs choose the exception by `__type`, and take its code from `x-amzn-query-error`.

use crate::calls::refusal;
use crate::reply::{Reply, ReplyExt as _, amz_json, xml};
use crate::request_trace;
use crate::telemetry::count_error;
use esker_iam::{ApiError, ErrorCode as ApiErrorCode};
use esker_s3::{ErrorCode, S3Error};
use hyper::http::{HeaderName, StatusCode};
use serde_json::{Value, json};

/// The errors that SQS has beyond those of IAM and STS. All have the status 400.
#[derive(Clone, Copy, Debug)]
pub(super) enum Code {
    BatchEntryIdsNotDistinct,
    EmptyBatchRequest,
    InvalidAction,
    InvalidAddress,
    InvalidAttributeName,
    InvalidAttributeValue,
    InvalidBatchEntryId,
    InvalidParameterValue,
    OverLimit,
    QueueDoesNotExist,
    QueueNameExists,
    ReceiptHandleIsInvalid,
    TooManyEntriesInBatchRequest,
}

impl Code {
    pub(super) fn with(self, message: impl Into<String>) -> SqsError {
        let same = |name| (name, name);
        macro_rules! prefixed {
            ($name:literal) => {
                ($name, concat!("AWS.SimpleQueueService.", $name))
            };
        }
        let (kind, code) = match self {
            Code::BatchEntryIdsNotDistinct => prefixed!("BatchEntryIdsNotDistinct"),
            Code::EmptyBatchRequest => prefixed!("EmptyBatchRequest"),
            Code::InvalidAction => same("InvalidAction"),
            Code::InvalidAddress => same("InvalidAddress"),
            Code::InvalidAttributeName => same("InvalidAttributeName"),
            Code::InvalidAttributeValue => same("InvalidAttributeValue"),
            Code::InvalidBatchEntryId => prefixed!("InvalidBatchEntryId"),
            Code::InvalidParameterValue => same("InvalidParameterValue"),
            Code::OverLimit => same("OverLimit"),
            Code::QueueDoesNotExist => ("QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue"),
            Code::QueueNameExists => ("QueueNameExists", "QueueAlreadyExists"),
            Code::ReceiptHandleIsInvalid => same("ReceiptHandleIsInvalid"),
            Code::TooManyEntriesInBatchRequest => prefixed!("TooManyEntriesInBatchRequest"),
        };
        SqsError { kind, code, status: StatusCode::BAD_REQUEST, message: message.into() }
    }
}

/// Why a call, or an entry of a batch, failed.
#[derive(Debug)]
pub(super) struct SqsError {
    /// Its name in the JSON protocol.
    kind: &'static str,
    /// Its name in the query protocol, which programs still compare.
    code: &'static str,
    status: StatusCode,
    message: String,
}

impl SqsError {
    /// For what SQS has and Esker has not.
    pub(super) fn unsupported(what: &str, remedy: &str) -> SqsError {
        SqsError {
            kind: "UnsupportedOperation",
            code: "AWS.SimpleQueueService.UnsupportedOperation",
            status: StatusCode::NOT_IMPLEMENTED,
            message: format!("Esker does not support {what}. {remedy}"),
        }
    }

    pub(super) fn no_queue() -> SqsError {
        Code::QueueDoesNotExist.with("The specified queue does not exist.")
    }

    pub(super) fn reply(&self) -> Reply {
        let SqsError { kind, code, status, message } = self;
        self.note();
        let is_ours = status.is_server_error() && *status != StatusCode::NOT_IMPLEMENTED;
        let fault = if is_ours { "Receiver" } else { "Sender" };
        let document = json!({"__type": format!("com.amazonaws.sqs#{kind}"), "message": message});
        amz_json(*status, document.to_string())
            .with(HeaderName::from_static("x-amzn-query-error"), format!("{code};{fault}"))
    }

    /// As an entry of a batch's `Failed`.
    pub(super) fn entry(&self, id: &str) -> Value {
        json!({"Id": id, "SenderFault": true, "Code": self.code, "Message": self.message})
    }

    fn note(&self) {
        count_error(self.kind);
        request_trace::refused(self.kind);
        request_trace::explained(&self.message);
        tracing::debug!(code = self.kind, message = %self.message, "a call was refused");
    }
}

impl From<ApiError> for SqsError {
    fn from(error: ApiError) -> SqsError {
        let status = StatusCode::from_u16(error.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        SqsError {
            kind: error.code.text(),
            code: error.code.text(),
            status,
            message: error.message.to_string(),
        }
    }
}

impl From<S3Error> for SqsError {
    fn from(error: S3Error) -> SqsError {
        match error.code {
            ErrorCode::NoSuchResource => SqsError::no_queue(),
            _ => refusal(&error).into(),
        }
    }
}

/// The reply to a client of the older protocol, which reads only XML.
pub(super) fn query_protocol_refused(id: &str) -> Reply {
    let message = "Esker supports only the JSON protocol of SQS. Use an AWS SDK or CLI from 2024 or later.";
    let error = ApiError::new(ApiErrorCode::NotImplemented, message);
    let mut reply = xml(error.document(id));
    *reply.status_mut() = StatusCode::NOT_IMPLEMENTED;
    SqsError::from(error).note();
    reply
}
