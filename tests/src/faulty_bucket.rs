//! A bucket in memory that misbehaves on cue, as a cloud's can, and counts its requests. It checks no signatures.

use percent_encoding::percent_decode_str;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

/// What happens to a request in place of its reply.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Nothing, until the client hangs up.
    Stall,
    /// The connection is reset.
    Reset,
    /// 400 `RequestTimeout`.
    RequestTimeout,
    /// 503 `SlowDown`, with a `Retry-After` of so many seconds.
    SlowDown(u64),
    /// 307 to another port.
    Redirect,
    /// The usual reply, but only once the [gate](Gate) is opened.
    Pause,
}

/// Stops a client at a chosen point.
pub struct Gate {
    /// How the requests begin that it applies to, such as `DELETE folder/`.
    pub prefix: String,
    /// How many of them still pass.
    pub passes: u64,
    /// What happens to the others.
    pub fault: Fault,
}

/// What the bucket holds, and what it will do.
#[derive(Default)]
pub struct Contents {
    /// By key.
    pub objects: BTreeMap<String, Vec<u8>>,
    /// The keys that are in Glacier.
    pub archived: BTreeSet<String>,
    /// For the next requests of any kind.
    pub faults: VecDeque<Fault>,
    /// For the next PUT and its retries.
    pub put_faults: VecDeque<Fault>,
    /// Each request, as `METHOD KEY` or `LIST PREFIX`.
    pub requests: Vec<String>,
    /// It stays until [`FaultyBucket::open_gate`].
    pub gate: Option<Gate>,
    /// The keys of the requests that the gate has stopped.
    pub stopped: Vec<String>,
    faulty_key: Option<String>,
}

/// The bucket, whatever name a request gives it.
#[derive(Clone)]
pub struct FaultyBucket {
    /// Its own, and the one that it redirects to.
    endpoints: [String; 2],
    contents: Arc<Mutex<Contents>>,
    gate_opened: Arc<Condvar>,
}

/// A status, header lines and a body.
type Reply = (u16, String, Vec<u8>);

impl FaultyBucket {
    /// Listens on loopback until the process ends.
    pub fn start() -> FaultyBucket {
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
        let endpoints =
            listeners.each_ref().map(|it| format!("http://{}", it.local_addr().expect("it listens")));
        let bucket = FaultyBucket { endpoints, contents: Arc::default(), gate_opened: Arc::default() };
        for listener in listeners {
            let bucket = bucket.clone();
            std::thread::spawn(move || {
                for stream in listener.incoming().flatten() {
                    let bucket = bucket.clone();
                    std::thread::spawn(move || bucket.serve(&stream));
                }
            });
        }
        bucket
    }

    /// Its URL.
    pub fn endpoint(&self) -> &str {
        &self.endpoints[0]
    }

    /// Its state, to read or change.
    pub fn contents(&self) -> MutexGuard<'_, Contents> {
        self.contents.lock().expect("no thread has panicked")
    }

    /// Removes the gate. Returns the keys of the requests that it has stopped.
    pub fn open_gate(&self) -> Vec<String> {
        let mut contents = self.contents();
        contents.gate = None;
        self.gate_opened.notify_all();
        std::mem::take(&mut contents.stopped)
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let head: Vec<String> =
                reader.by_ref().lines().map_while(|line| line.ok().filter(|it| !it.is_empty())).collect();
            let mut words = head.first().into_iter().flat_map(|line| line.split(' '));
            let (Some(method), Some(target)) = (words.next(), words.next()) else { return Ok(()) };
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let mut body = vec![0; length.unwrap_or(0)];
            reader.read_exact(&mut body)?;
            let fault = self.contents().next_fault(method, target);
            let (status, headers, body) = match fault {
                None => self.contents().answer(method, target, body),
                Some(Fault::Pause) => {
                    let contents = self.gate_opened.wait_while(self.contents(), |it| it.gate.is_some());
                    contents.expect("no thread has panicked").answer(method, target, body)
                }
                Some(Fault::Stall) => return reader.fill_buf().map(drop),
                Some(Fault::Reset) => {
                    return tokio::net::TcpSocket::from_std_stream(stream.try_clone()?).set_zero_linger();
                }
                Some(Fault::RequestTimeout) => error(400, "RequestTimeout", String::new()),
                Some(Fault::SlowDown(seconds)) => {
                    error(503, "SlowDown", format!("retry-after: {seconds}\r\n"))
                }
                Some(Fault::Redirect) => {
                    error(307, "TemporaryRedirect", format!("location: {}{target}\r\n", self.endpoints[1]))
                }
            };
            let head = format!("HTTP/1.1 {status} \r\n{headers}content-length: {}\r\n\r\n", body.len());
            stream.write_all(&[head.as_bytes(), if method == "HEAD" { &[] } else { &body }].concat())?;
        }
    }
}

fn error(status: u16, code: &str, headers: String) -> Reply {
    (status, headers, format!("<Error><Code>{code}</Code><Message>On cue</Message></Error>").into())
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

fn key_of(target: &str) -> String {
    decoded(target.splitn(3, '/').last().unwrap_or_default())
}

impl Contents {
    fn next_fault(&mut self, method: &str, target: &str) -> Option<Fault> {
        let key = key_of(target);
        if let Some(gate) =
            self.gate.as_mut().filter(|gate| format!("{method} {key}").starts_with(&gate.prefix))
        {
            if gate.passes == 0 {
                self.stopped.push(key);
                return Some(gate.fault);
            }
            gate.passes -= 1;
        }
        if method == "PUT" && self.faulty_key.get_or_insert_with(|| target.to_owned()) == target {
            return self.put_faults.pop_front();
        }
        self.faults.pop_front()
    }

    fn answer(&mut self, method: &str, target: &str, body: Vec<u8>) -> Reply {
        if let Some((_, query)) = target.split_once('?') {
            return self.list(query);
        }
        let key = key_of(target);
        self.requests.push(format!("{method} {key}"));
        match (method, self.objects.get(&key), self.archived.contains(&key)) {
            ("PUT", ..) => {
                self.archived.remove(&key);
                self.objects.insert(key, body);
                (200, "etag: \"stored\"\r\n".to_owned(), Vec::new())
            }
            ("DELETE", ..) => {
                self.objects.remove(&key);
                (204, String::new(), Vec::new())
            }
            (_, None, _) => error(404, "NoSuchKey", String::new()),
            (_, Some(object), false) => (200, String::new(), object.clone()),
            ("HEAD", Some(object), true) => {
                (200, "x-amz-storage-class: GLACIER\r\n".to_owned(), object.clone())
            }
            (_, Some(_), true) => error(403, "InvalidObjectState", String::new()),
        }
    }

    /// ListObjectsV2, without a delimiter. The token is the last key.
    fn list(&mut self, query: &str) -> Reply {
        let parameter = |name| query.split('&').find_map(|pair| pair.strip_prefix(name)).map(decoded);
        let prefix = parameter("prefix=").unwrap_or_default();
        let after =
            parameter("continuation-token=").or_else(|| parameter("start-after=")).unwrap_or_default();
        self.requests.push(format!("LIST {prefix}"));
        let mut matching = self.objects.iter().filter(|(key, _)| key.starts_with(&prefix) && **key > after);
        let (mut page, mut last) = (String::new(), "");
        for (key, object) in matching.by_ref().take(1000) {
            let class = if self.archived.contains(key) { "GLACIER" } else { "STANDARD" };
            page += &format!(
                "<Contents><Key>{key}</Key><Size>{}</Size><StorageClass>{class}</StorageClass>\
                 <LastModified>2026-01-01T00:00:00.000Z</LastModified></Contents>",
                object.len()
            );
            last = key;
        }
        page += &match matching.next() {
            Some(_) => format!(
                "<IsTruncated>true</IsTruncated><NextContinuationToken>{last}</NextContinuationToken>"
            ),
            None => "<IsTruncated>false</IsTruncated>".to_owned(),
        };
        (200, String::new(), format!("<ListBucketResult>{page}</ListBucketResult>").into())
    }
}
