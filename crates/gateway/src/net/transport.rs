//! The bytes of a client, in clear or decrypted.

use super::stall::StallGuard;
use esker_objects::authorize::TlsVersion;
use esker_tls::ServerStream;
use tokio_util::either::Either;

/// What HTTP is spoken over: plain TCP on the left, TLS on the right. One type, so that HTTP is compiled once.
pub(crate) type Transport = Either<StallGuard, Box<ServerStream<StallGuard>>>;

pub(super) fn tls_version(transport: &Transport) -> Option<TlsVersion> {
    match transport {
        Either::Left(_) => None,
        Either::Right(stream) => Some(TlsVersion(esker_tls::protocol_version(stream))),
    }
}
