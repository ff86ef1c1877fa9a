//! Encrypted objects read back right through any gateway, and are reported with the mode that they were written in.

use super::session::{Session, ok, put};
use super::{Exercised, Feature};
use crate::cluster::{Cluster, Options, PATIENCE};
use crate::digest::{base64, md5_base64};
use crate::http::{Response, send};
use crate::load::{Sizes, body, is_blob};
use crate::payload;
use crate::request::Request;
use crate::wait::eventually;
use esker_checker::Value;

const MODE: &str = "x-amz-server-side-encryption";
const KMS_KEY_ID: &str = "x-amz-server-side-encryption-aws-kms-key-id";
const CUSTOMER_KEY_MD5: &str = "x-amz-server-side-encryption-customer-key-md5";
const KMS_KEY: &str = "kms-key";
/// The first is active when a trial begins.
pub(super) const ROTATED_KEYS: [&str; 2] = ["first", "second"];
const ALLOW_SSE_C: &str = "<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes>\
    <EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>";

/// Whether the nodes have a key ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyRing {
    /// Every object is encrypted, including those of the plain load.
    Present,
    /// Only objects with a client's key are.
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    S3,
    Kms,
    Customer,
}

pub(super) fn configure(options: Options, ring: KeyRing) -> Options {
    // SSE-C needs HTTPS, so the client poses as a proxy on the loopback or the namespaces' network.
    let options = options.env("ESKER_TRUSTED_PROXIES", "127.0.0.0/8,10.77.0.0/16");
    let names = ROTATED_KEYS.into_iter().chain([KMS_KEY]);
    let lines =
        names.zip(1..).map(|(name, seed)| format!("{name} = {}\n", base64(&payload::bytes(seed, 32))));
    match ring {
        KeyRing::Present => options.env("ESKER_KEY_RING", &lines.collect::<String>()),
        KeyRing::Absent => options,
    }
}

pub(super) struct Encryption {
    bucket: String,
    modes: &'static [Mode],
    sizes: Sizes,
    attempts: usize,
    /// Each value has a key of its own, so a write without an answer disturbs nothing.
    acknowledged: Vec<(Value, Mode)>,
}

impl Encryption {
    #[track_caller]
    pub(super) fn prepare(cluster: &Cluster, bucket: String, ring: KeyRing, sizes: Sizes) -> Encryption {
        send(cluster.node(0), Request::new("PUT", &format!("/{bucket}"))).expect_status(200);
        send(cluster.node(0), put(&format!("/{bucket}?encryption"), ALLOW_SSE_C)).expect_status(200);
        if ring == KeyRing::Absent {
            return Encryption {
                bucket,
                modes: &[Mode::Customer],
                sizes,
                attempts: 0,
                acknowledged: Vec::new(),
            };
        }
        // Encryption begins once every gateway has announced its ring.
        let probe =
            put(&format!("/{bucket}/probe"), "probe").header(MODE, "aws:kms").header(KMS_KEY_ID, KMS_KEY);
        for node in cluster.nodes() {
            let begun = eventually("encryption begins", PATIENCE, || ok("a put", send(node, probe.clone())));
            begun.unwrap_or_else(|why| panic!("{why}"));
        }
        let modes = &[Mode::S3, Mode::Kms, Mode::Customer];
        Encryption { bucket, modes, sizes, attempts: 0, acknowledged: Vec::new() }
    }

    fn path(&self, value: Value) -> String {
        format!("/{}/{}", self.bucket, value.0)
    }

    fn read(&self, session: &mut Session, (value, mode): (Value, Mode)) -> Result<(), String> {
        let (what, mut get) =
            (format!("a read of {value} ({mode:?})"), Request::new("GET", &self.path(value)));
        if mode == Mode::Customer {
            let status = session.retry(&get)?.status;
            if status != 400 {
                return Err(format!("{what} without its key is answered {status}"));
            }
            get = with_customer_key(get, value);
        }
        let response = ok(&what, session.retry(&get)?)?;
        if response.body != body(value) {
            return Err(format!("{what} gives {} wrong bytes", response.body.len()));
        }
        is_reported(&what, &response, value, mode)
    }
}

impl Feature for Encryption {
    fn step(&mut self, session: &mut Session) -> Result<(), String> {
        self.attempts += 1;
        let (value, mode) =
            (self.sizes.value(self.attempts as u64), self.modes[session.below(self.modes.len())]);
        let request = put(&self.path(value), body(value));
        let request = match mode {
            Mode::S3 => request,
            Mode::Kms => request.header(MODE, "aws:kms").header(KMS_KEY_ID, KMS_KEY),
            Mode::Customer => with_customer_key(request, value),
        };
        if let Ok(response) = session.attempt(request) {
            let what = format!("the write of {value} ({mode:?})");
            is_reported(&what, &ok(&what, response)?, value, mode)?;
            self.acknowledged.push((value, mode));
        }
        session.think();
        match self.acknowledged.len() {
            0 => Ok(()),
            count => {
                let object = self.acknowledged[session.below(count)];
                self.read(session, object)
            }
        }
    }

    fn unexercised(&self) -> Option<String> {
        let has = |mode, large| self.acknowledged.iter().any(|it| it.1 == mode && is_blob(it.0) == large);
        let lacking = self.modes.iter().find(|mode| !has(**mode, true) || !has(**mode, false));
        lacking.map(|mode| format!("small and large objects in mode {mode:?}"))
    }

    fn conclude(&mut self, session: &mut Session) -> Result<Exercised, String> {
        self.acknowledged.iter().try_for_each(|object| self.read(session, *object))?;
        Ok(Exercised {
            summary: format!("{} objects encrypted as {:?} read back", self.acknowledged.len(), self.modes),
            blobs: self.acknowledged.iter().filter(|(value, _)| is_blob(*value)).count() as u64,
        })
    }
}

fn customer_key(value: Value) -> Vec<u8> {
    payload::bytes(!value.0, 32)
}

fn with_customer_key(request: Request, value: Value) -> Request {
    let key = customer_key(value);
    request
        .header("x-forwarded-proto", "https")
        .header(&format!("{MODE}-customer-algorithm"), "AES256")
        .header(&format!("{MODE}-customer-key"), &base64(&key))
        .header(CUSTOMER_KEY_MD5, &md5_base64(&key))
}

fn is_reported(what: &str, response: &Response, value: Value, mode: Mode) -> Result<(), String> {
    let is_right = match mode {
        Mode::S3 => response.header(MODE) == Some("AES256"),
        Mode::Kms => {
            response.header(MODE) == Some("aws:kms")
                && response.header(KMS_KEY_ID).is_some_and(|id| id.ends_with(KMS_KEY))
        }
        Mode::Customer => response.header(CUSTOMER_KEY_MD5) == Some(&md5_base64(&customer_key(value))),
    };
    if is_right { Ok(()) } else { Err(format!("{what} reports other encryption: {:?}", response.headers)) }
}
