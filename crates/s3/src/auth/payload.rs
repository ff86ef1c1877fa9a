//! What a signature says about the request's body (`x-amz-content-sha256`).

use super::signing::ChunkSigner;
use crate::error::{ErrorCode, S3Error};
use crate::request::headers::header_single;
use http::HeaderMap;

/// What the verified signature says about the body.
#[derive(Clone, Debug)]
pub enum Payload {
    /// Nothing: the body is not signed.
    Unsigned,
    /// The body's SHA-256.
    Sha256([u8; 32]),
    /// `aws-chunked`, every chunk signed.
    StreamingSigned {
        /// Verifies the chunks; seeded with the request's signature.
        signer: ChunkSigner,
        /// Whether signed trailers follow.
        trailer: TrailerMode,
    },
    /// `aws-chunked`, not signed, with trailers.
    StreamingUnsignedTrailer,
}

impl Payload {
    /// What `x-amz-content-sha256` says in a request without a signature of version 4, which may leave the header out.
    ///
    /// # Errors
    /// `InvalidArgument` for an unknown value; `InvalidRequest` for signed chunks, whose signatures continue one of version 4.
    pub fn of_headers(headers: &HeaderMap) -> Result<Payload, S3Error> {
        let Some(value) = header_single(headers, "x-amz-content-sha256") else {
            return Ok(Payload::Unsigned);
        };
        match ClaimedPayload::parse(&value)? {
            ClaimedPayload::Unsigned => Ok(Payload::Unsigned),
            ClaimedPayload::Sha256(digest) => Ok(Payload::Sha256(digest)),
            ClaimedPayload::UnsignedTrailer => Ok(Payload::StreamingUnsignedTrailer),
            ClaimedPayload::Signed(_) => {
                let message = "Signed chunks need a request that is signed with Signature Version 4.";
                Err(S3Error::message(ErrorCode::InvalidRequest, message))
            }
        }
    }
}

/// Whether trailers follow a chunked body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrailerMode {
    /// The body ends with its last chunk.
    Absent,
    /// Trailers follow the last chunk.
    Present,
}

/// What the header means, before the signature is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClaimedPayload {
    Unsigned,
    Sha256([u8; 32]),
    Signed(TrailerMode),
    UnsignedTrailer,
}

impl ClaimedPayload {
    /// Parses `x-amz-content-sha256`.
    pub(super) fn parse(text: &str) -> Result<ClaimedPayload, S3Error> {
        Ok(match text {
            "UNSIGNED-PAYLOAD" => ClaimedPayload::Unsigned,
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => ClaimedPayload::Signed(TrailerMode::Absent),
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => ClaimedPayload::Signed(TrailerMode::Present),
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => ClaimedPayload::UnsignedTrailer,
            _ if text.starts_with("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD") => {
                return Err(S3Error::not_implemented("Signature version 4a"));
            }
            hash => {
                let mut digest = [0; 32];
                hex::decode_to_slice(hash, &mut digest).map_err(|_| {
                    S3Error::invalid_argument(
                        "x-amz-content-sha256",
                        text,
                        "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, \
                         STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a \
                         valid sha256 value.",
                    )
                })?;
                ClaimedPayload::Sha256(digest)
            }
        })
    }

    /// What it means once the request's signature is known to be right.
    pub(super) fn with_signer(self, signer: impl FnOnce() -> ChunkSigner) -> Payload {
        match self {
            ClaimedPayload::Unsigned => Payload::Unsigned,
            ClaimedPayload::Sha256(digest) => Payload::Sha256(digest),
            ClaimedPayload::Signed(trailer) => Payload::StreamingSigned { signer: signer(), trailer },
            ClaimedPayload::UnsignedTrailer => Payload::StreamingUnsignedTrailer,
        }
    }
}
