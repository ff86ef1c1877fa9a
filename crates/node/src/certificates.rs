//! Keeps the certificates of a running node current, and tells when they expire.

use esker_metric::Label;
use esker_tls::ServerTls;
use std::time::Duration;

/// The port of S3, whose certificate the console shares.
pub const S3_PORT: &str = "s3";
/// The port for other nodes.
pub(crate) const CLUSTER_PORT: &str = "cluster";

esker_metric::catalogue! {
    /// The metrics of certificates.
    pub const METRICS;

    EXPIRY = gauge("esker_tls_certificate_expiry_timestamp_seconds",
        "When the certificate in force expires, in seconds since 1970; 0 if there is none")
        .by(&[Label { name: "port", values: &[S3_PORT, CLUSTER_PORT] }]);
}

/// Lets the certificate of a port follow its files from now on.
pub fn follow(tls: ServerTls, port: &'static str) {
    let expiry = metrics::gauge!(EXPIRY, "port" => port);
    tokio::spawn(tls.follow(move |at| expiry.set(Duration::from_secs(at.seconds()))));
}
