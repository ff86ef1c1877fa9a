//! Counts what a machine sends, by the frames of HTTP/2.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use turmoil::net::TcpStream;

/// A client's frames begin after this.
const PREFACE_END: &[u8] = b"SM\r\n\r\n";
const HEADER_BYTES: usize = 9;
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const PING: u8 = 6;

/// What a machine has sent. Frames that only open a connection or steer its flow are left out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sent {
    /// Frames with data: requests, replies and pieces of streams.
    pub messages: u64,
    /// Their bytes, and those of their headers.
    pub bytes: u64,
    /// Keep-alive probes, and answers to them.
    pub probes: u64,
}

/// The traffic of one machine. Clones share their counts.
#[derive(Clone, Debug, Default)]
pub struct Traffic(Arc<Mutex<Sent>>);

impl Traffic {
    /// The counts so far.
    pub fn sent(&self) -> Sent {
        *self.lock()
    }

    pub(super) fn of_client(&self, stream: TcpStream) -> CountedStream {
        CountedStream { stream, traffic: self.clone(), frames: None }
    }

    pub(super) fn of_server(&self, stream: TcpStream) -> CountedStream {
        CountedStream { stream, traffic: self.clone(), frames: Some(Frames::default()) }
    }

    fn lock(&self) -> MutexGuard<'_, Sent> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Finds the frames in bytes that are written in any pieces.
#[derive(Debug, Default)]
struct Frames {
    header: Vec<u8>,
    payload_left: usize,
}

impl Frames {
    fn count(&mut self, mut bytes: &[u8], sent: &mut Sent) {
        while !bytes.is_empty() {
            let skipped = self.payload_left.min(bytes.len());
            let (header, rest) =
                bytes[skipped..].split_at((HEADER_BYTES - self.header.len()).min(bytes.len() - skipped));
            (self.payload_left, bytes) = (self.payload_left - skipped, rest);
            self.header.extend_from_slice(header);
            let [a, b, c, kind, _, _, _, _, _] = self.header[..] else { continue };
            self.header.clear();
            self.payload_left = usize::from(a) << 16 | usize::from(b) << 8 | usize::from(c);
            sent.messages += u64::from(kind == DATA && self.payload_left > 0);
            sent.probes += u64::from(kind == PING);
            if matches!(kind, DATA | HEADERS) {
                sent.bytes += (HEADER_BYTES + self.payload_left) as u64;
            }
        }
    }
}

#[derive(Debug)]
pub(super) struct CountedStream {
    stream: TcpStream,
    traffic: Traffic,
    /// None until the preface is written.
    frames: Option<Frames>,
}

impl AsyncRead for CountedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for CountedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write(cx, buf))?;
        let CountedStream { traffic, frames, .. } = &mut *self;
        match frames {
            Some(frames) => frames.count(&buf[..written], &mut traffic.lock()),
            None => *frames = buf[..written].ends_with(PREFACE_END).then(Frames::default),
        }
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_counted_however_they_are_cut() {
        let frame = |kind: u8, length: u8| {
            [vec![0, 0, length, kind, 0, 0, 0, 0, 1], vec![PING; length.into()]].concat()
        };
        let bytes =
            [frame(4, 6), frame(HEADERS, 20), frame(DATA, 30), frame(DATA, 0), frame(PING, 8)].concat();
        for size in 1..=bytes.len() {
            let (mut frames, mut sent) = (Frames::default(), Sent::default());
            bytes.chunks(size).for_each(|piece| frames.count(piece, &mut sent));
            assert_eq!(sent, Sent { messages: 1, bytes: 77, probes: 1 }, "in pieces of {size}");
        }
    }
}
