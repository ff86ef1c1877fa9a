//! Parts, copies and undo keep coded data readable, also after a lifecycle rule has removed the version that first had it.
//!
//! Every object has a key of its own. After a request without an answer, nothing is claimed about that key.

use super::session::{Session, ok, put};
use super::{Exercised, Feature};
use crate::cluster::Node;
use crate::http::{Response, send};
use crate::load::body;
use crate::load::body::coded_value;
use crate::request::Request;
use crate::trial::make_bucket;
use esker_checker::Value;

const COPY_SOURCE: &str = "x-amz-copy-source";
const RULES: &str = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>sources/</Prefix></Filter>\
    <Expiration><Days>2</Days></Expiration>\
    <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>\
    </LifecycleConfiguration>";

/// How an object gets its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Case {
    Copy,
    CopiedPart,
    Part,
    /// It is overwritten, and that is undone.
    Undone,
}

const CASES: [Case; 4] = [Case::Copy, Case::CopiedPart, Case::Part, Case::Undone];

struct Object {
    case: Case,
    path: String,
    value: Value,
    /// Reads the version that it was copied from, until that is gone.
    source: Option<Request>,
}

/// Why a case ended without an object.
enum Stop {
    Excused,
    Wrong(String),
}

pub(super) struct Sharing {
    /// Has the lifecycle rule.
    bucket: String,
    /// Has none, so that its history stays complete.
    undone: String,
    attempts: usize,
    objects: Vec<Object>,
}

impl Sharing {
    #[track_caller]
    pub(super) fn prepare(node: &Node, bucket: String) -> Sharing {
        let undone = format!("{bucket}-undone");
        make_bucket(node.s3(), &bucket);
        make_bucket(node.s3(), &undone);
        send(node, put(&format!("/{bucket}?lifecycle"), RULES)).expect_status(200);
        Sharing { bucket, undone, attempts: 0, objects: Vec::new() }
    }

    fn play(&self, session: &mut Session, case: Case) -> Result<Object, Stop> {
        let (number, value) = (self.attempts, coded_value(self.attempts as u64));
        let bucket = if case == Case::Undone { &self.undone } else { &self.bucket };
        let (path, from) = (format!("/{bucket}/{number}/object"), format!("/{bucket}/sources/{number}"));
        let mut source = None;
        if matches!(case, Case::Copy | Case::CopiedPart) {
            let written = once(session, put(&from, body(value)))?;
            let id = written.header("x-amz-version-id").ok_or_else(|| lacks("a version", &written))?;
            source = Some(Request::new("GET", &from).query("versionId", id));
        }
        let copy = Request::new("PUT", &path).header(COPY_SOURCE, &from);
        match case {
            Case::Copy => drop(once(session, copy)?),
            Case::CopiedPart => upload_in_parts(session, &path, copy)?,
            Case::Part => upload_in_parts(session, &path, put(&path, body(value)))?,
            Case::Undone => {
                once(session, put(&path, body(value)))?;
                let history = once(session, Request::new("GET", &format!("/{bucket}?esker-history")))?;
                let told = serde_json::from_slice::<serde_json::Value>(&history.body).unwrap_or_default();
                let moment = told["sequence"].as_u64().ok_or_else(|| lacks("a sequence", &history))?;
                once(session, put(&path, "a mistake"))?;
                let undo = Request::new("POST", &format!("/{bucket}?esker-undo&to={moment}"));
                once(session, undo.query("prefix", &format!("{number}/")))?;
            }
        }
        Ok(Object { case, path, value, source })
    }
}

impl Feature for Sharing {
    fn step(&mut self, session: &mut Session) -> Result<(), String> {
        match self.play(session, CASES[self.attempts % CASES.len()]) {
            Ok(object) => self.objects.push(object),
            Err(Stop::Excused) => {}
            Err(Stop::Wrong(why)) => return Err(why),
        }
        self.attempts += 1;
        session.think();
        let count = self.objects.len();
        if count > 0 {
            self.objects[session.below(count)].check(session)?;
        }
        let oldest_with_source = self.objects.iter_mut().find(|object| object.source.is_some());
        oldest_with_source.map_or(Ok(()), |object| object.check(session))
    }

    fn unexercised(&self) -> Option<String> {
        let has = |case| self.objects.iter().any(|object| object.case == case && object.source.is_none());
        CASES.into_iter().find(|case| !has(*case)).map(|case| format!("{case:?}, with any source expired"))
    }

    fn conclude(&mut self, session: &mut Session) -> Result<Exercised, String> {
        self.objects.iter_mut().try_for_each(|object| object.check(session))?;
        let summary =
            format!("{} large copies, multipart and restored objects read back", self.objects.len());
        Ok(Exercised { summary, blobs: self.objects.len() as u64 })
    }
}

impl Object {
    fn check(&mut self, session: &mut Session) -> Result<(), String> {
        if let Some(source) = &self.source
            && session.retry(source)?.status == 404
        {
            self.source = None;
        }
        let what = format!("a read of {} ({:?})", self.path, self.case);
        let read = ok(&what, session.retry(&Request::new("GET", &self.path))?)?;
        if read.body == body(self.value) { Ok(()) } else { Err(format!("{what} gives wrong bytes")) }
    }
}

/// Makes an object of the one part that `part` writes; any but the last would need 5 MiB.
fn upload_in_parts(session: &mut Session, path: &str, part: Request) -> Result<(), Stop> {
    let created = once(session, Request::new("POST", &format!("{path}?uploads")))?;
    let id = created.element("UploadId").ok_or_else(|| lacks("an upload id", &created))?;
    let stored = once(session, part.query("uploadId", &id).query("partNumber", "1"))?;
    let etag = stored.element("ETag").or_else(|| stored.header("etag").map(str::to_owned));
    let etag = etag.ok_or_else(|| lacks("an ETag", &stored))?;
    let parts = format!(
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    );
    once(session, Request::new("POST", path).query("uploadId", &id).body(parts)).map(drop)
}

/// Sends a request once.
fn once(session: &mut Session, request: Request) -> Result<Response, Stop> {
    let what = format!("{} {}", request.method, request.target());
    let is_copy = request.header_value(COPY_SOURCE).is_some();
    let response = session.attempt(request).map_err(|_| Stop::Excused)?;
    match (response.status, response.element("Code").as_deref()) {
        (200, None) => Ok(response),
        // A slow copy or completion has sent its status before it fails.
        (200, Some("ServiceUnavailable" | "SlowDown")) => Err(Stop::Excused),
        // The source expired during a fault.
        (_, Some("NoSuchKey")) if is_copy => Err(Stop::Excused),
        (status, _) => Err(Stop::Wrong(format!("{what} is answered {status} {}", response.text()))),
    }
}

fn lacks(what: &str, response: &Response) -> Stop {
    Stop::Wrong(format!("a reply without {what}: {:?} {}", response.headers, response.text()))
}
