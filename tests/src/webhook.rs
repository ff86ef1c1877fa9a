//! A webhook on loopback that records what it is sent, and misbehaves on cue.

use crate::wait::eventually;
use serde_json::Value;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::net::TcpSocket;

/// Longer than a delivery's deadline and its longest pause together.
const PATIENCE: Duration = Duration::from_secs(90);

/// How requests are answered.
#[derive(Clone, Debug, Default)]
pub enum Answer {
    /// 200.
    #[default]
    Accept,
    /// 500.
    Fail,
    /// 422 if the body contains this text, otherwise 200.
    Reject(String),
    /// Not at all, until the client hangs up.
    Hang,
    /// With this status and a body that never ends.
    Endless(u16),
}

/// A request that has arrived.
#[derive(Clone, Debug)]
pub struct Call {
    /// Its body; null if that is not JSON.
    pub message: Value,
    /// Its `Authorization` header.
    pub authorization: Option<String>,
    /// Whether it was answered with 200.
    pub is_accepted: bool,
}

#[derive(Default)]
struct State {
    answer: Answer,
    calls: Vec<Call>,
    /// Holds the port while connections are refused.
    unopened: Option<TcpSocket>,
}

/// The webhook. Once it is up, it listens until the process ends.
#[derive(Clone)]
pub struct Webhook {
    url: String,
    state: Arc<Mutex<State>>,
}

impl Webhook {
    /// One that refuses connections until it is told how to [answer](Webhook::answer).
    pub fn down() -> Webhook {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a free port");
        let url = format!("http://{}/events", socket.local_addr().expect("it is bound"));
        Webhook { url, state: Arc::new(Mutex::new(State { unopened: Some(socket), ..State::default() })) }
    }

    /// One that is up.
    pub fn start(answer: Answer) -> Webhook {
        let webhook = Webhook::down();
        webhook.answer(answer);
        webhook
    }

    /// Its URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Answers new requests like this, and comes up if it was down.
    pub fn answer(&self, answer: Answer) {
        let mut state = self.state();
        state.answer = answer;
        let Some(socket) = state.unopened.take() else { return };
        // On a thread of its own, since the caller may be inside a runtime.
        let listener = std::thread::spawn(|| listen(socket)).join().expect("it does not panic");
        let (listener, webhook) = (listener.expect("the port is ours"), self.clone());
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let webhook = webhook.clone();
                std::thread::spawn(move || webhook.serve(&stream));
            }
        });
    }

    /// Looks at all requests so far, in the order of their arrival.
    pub fn look<T>(&self, at: impl FnOnce(&[Call]) -> T) -> T {
        at(&self.state().calls)
    }

    /// The messages that it has accepted.
    pub fn accepted(&self) -> Vec<Value> {
        self.look(|calls| calls.iter().filter(|it| it.is_accepted).map(|it| it.message.clone()).collect())
    }

    /// Awaits such a request, and returns the first.
    #[track_caller]
    pub fn await_call(&self, what: &str, is_it: impl Fn(&Call) -> bool) -> Call {
        let found = eventually(what, PATIENCE, || {
            self.look(|calls| {
                calls.iter().find(|call| is_it(call)).cloned().ok_or_else(|| format!("{calls:?}"))
            })
        });
        found.unwrap_or_else(|why| panic!("{why}"))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Serves a connection until it breaks.
    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        loop {
            let (authorization, body) = read_request(&mut reader)?;
            let mut state = self.state();
            let answer = state.answer.clone();
            let status = match &answer {
                Answer::Reject(text) if body.contains(text) => 422,
                Answer::Accept | Answer::Reject(_) => 200,
                Answer::Fail | Answer::Hang => 500,
                Answer::Endless(status) => *status,
            };
            let message = serde_json::from_str(&body).unwrap_or_default();
            state.calls.push(Call { message, authorization, is_accepted: status == 200 });
            drop(state);
            let head = |framing: &str| format!("HTTP/1.1 {status} Answer\r\n{framing}\r\n\r\n");
            match answer {
                Answer::Hang => return io::copy(&mut reader, &mut io::sink()).map(drop),
                Answer::Endless(_) => {
                    stream.write_all(head("transfer-encoding: chunked").as_bytes())?;
                    let chunk = format!("4000\r\n{}\r\n", "x".repeat(0x4000));
                    loop {
                        stream.write_all(chunk.as_bytes())?;
                    }
                }
                _ => stream.write_all(head("content-length: 0").as_bytes())?,
            }
        }
    }
}

/// The standard library can't bind a port without listening on it, and Tokio listens only inside a runtime.
fn listen(socket: TcpSocket) -> io::Result<TcpListener> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let _inside = runtime.enter();
    let listener = socket.listen(1024)?.into_std()?;
    listener.set_nonblocking(false)?;
    Ok(listener)
}

/// The `Authorization` header and the body.
fn read_request(reader: &mut BufReader<&TcpStream>) -> io::Result<(Option<String>, String)> {
    let (mut authorization, mut length) = (None, 0);
    loop {
        let mut line = String::new();
        if reader.read_line(&mut line)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match line.trim_end().split_once(": ") {
            Some((name, value)) if name.eq_ignore_ascii_case("authorization") => {
                authorization = Some(value.to_owned());
            }
            Some((name, value)) if name.eq_ignore_ascii_case("content-length") => {
                length = value.parse().map_err(io::Error::other)?;
            }
            None if line == "\r\n" => break,
            _ => {}
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((authorization, String::from_utf8_lossy(&body).into_owned()))
}
