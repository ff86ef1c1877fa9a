//! What all stores of a comparison have in common: nodes, disks, code and scheme.

use super::isolation::HOST;
use crate::runs::context::{Context, RunError, output};
use esker_env::OsDisk;
use esker_tls::ClientTls;
use std::fmt;
use std::path::PathBuf;
use std::process::Command;

/// The nodes and disks of each store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    OneNode,
    /// One node with six directories on the same disk.
    SixDisks,
    ThreeNodes,
    /// One node on emulated spinning disks.
    Spinning,
}

impl Layout {
    /// The data and parity shards of a large object. Each has its own disk.
    pub(super) fn shards(self) -> (u32, u32) {
        match self {
            Layout::OneNode => (1, 0),
            Layout::SixDisks | Layout::Spinning => (4, 2),
            Layout::ThreeNodes => (2, 1),
        }
    }
}

/// What clients speak, and MinIO's nodes with one another. Esker's nodes always use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scheme {
    Http,
    Https,
}

/// One table of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setup {
    pub(super) layout: Layout,
    pub(super) scheme: Scheme,
}

impl Setup {
    pub(super) const ALL: [Setup; 7] = [
        Setup::http(Layout::OneNode),
        Setup::http(Layout::SixDisks),
        Setup::http(Layout::ThreeNodes),
        Setup { layout: Layout::OneNode, scheme: Scheme::Https },
        Setup { layout: Layout::SixDisks, scheme: Scheme::Https },
        Setup { layout: Layout::ThreeNodes, scheme: Scheme::Https },
        Setup::http(Layout::Spinning),
    ];

    pub(super) const fn http(layout: Layout) -> Setup {
        Setup { layout, scheme: Scheme::Http }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let layout = match self.layout {
            Layout::OneNode => "one node",
            Layout::SixDisks => "six disks",
            Layout::ThreeNodes => "three nodes",
            Layout::Spinning => "spinning disks",
        };
        write!(f, "{layout}{}", if self.scheme == Scheme::Https { ", HTTPS" } else { "" })
    }
}

/// A self-signed certificate for all servers.
pub(super) struct Certificate {
    /// Holds its files, under the names that MinIO expects.
    pub(super) dir: PathBuf,
    pub(super) chain: String,
    pub(super) key: String,
    pub(super) trust: ClientTls,
}

impl Certificate {
    pub(super) fn create(cx: &Context) -> Result<Certificate, RunError> {
        let dir = std::path::absolute(cx.directory()?)?;
        let [chain, key] = ["public.crt", "private.key"].map(|name| dir.join(name).display().to_string());
        let mut openssl = Command::new("openssl");
        openssl
            .args("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench".split(' '));
        openssl.args(["-addext", &format!("subjectAltName=DNS:localhost,IP:{HOST}")]);
        output(openssl.args(["-out", &chain, "-keyout", &key]))
            .map_err(|error| RunError::Wrong(format!("can't create a certificate with openssl: {error}")))?;
        let trust = ClientTls::trusting(Some(chain.as_ref()), &OsDisk);
        Ok(Certificate { dir, chain, key, trust: trust.map_err(|error| RunError::Wrong(error.to_string()))? })
    }
}
