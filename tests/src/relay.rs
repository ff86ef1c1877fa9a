//! A TCP relay that makes a server vanish at a chosen byte. It keeps its port, so no other test can take the address.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

/// Listens on loopback until the process ends.
pub struct Relay {
    address: SocketAddr,
    counts: Arc<Counts>,
}

struct Counts {
    connections: AtomicUsize,
    /// How many of the server's bytes still pass.
    bytes_left: Mutex<usize>,
}

impl Counts {
    fn passes(&self, length: usize) -> bool {
        let mut left = self.bytes_left.lock().expect("no thread has panicked");
        let passes = length <= *left;
        *left = left.saturating_sub(length);
        passes
    }
}

impl Relay {
    /// Passes every connection on to `server`.
    pub fn to(server: SocketAddr) -> Relay {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("it listens");
        let counts =
            Arc::new(Counts { connections: AtomicUsize::new(0), bytes_left: Mutex::new(usize::MAX) });
        let shared = counts.clone();
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                shared.connections.fetch_add(1, SeqCst);
                let counts = shared.clone();
                std::thread::spawn(move || {
                    // Either side may end a connection at any time.
                    let _ = serve(&client, server, &counts);
                    let _ = client.shutdown(Shutdown::Both);
                });
            }
        });
        Relay { address, counts }
    }

    /// Its URL.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.address)
    }

    /// How many connections it has accepted.
    pub fn connections(&self) -> usize {
        self.counts.connections.load(SeqCst)
    }

    /// After so many more bytes from the server, every connection ends in place of its reply.
    pub fn vanish_after(&self, bytes: usize) {
        *self.counts.bytes_left.lock().expect("no thread has panicked") = bytes;
    }

    /// Passes everything on again.
    pub fn reappear(&self) {
        self.vanish_after(usize::MAX);
    }
}

fn serve(mut client: &TcpStream, server: SocketAddr, counts: &Counts) -> io::Result<()> {
    let mut server = TcpStream::connect(server)?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut requests, mut upstream) = (client.try_clone()?, server.try_clone()?);
    std::thread::spawn(move || {
        let _ = io::copy(&mut requests, &mut upstream);
        let _ = upstream.shutdown(Shutdown::Both);
    });
    let mut buffer = vec![0; 1 << 16];
    loop {
        let length = server.read(&mut buffer)?;
        if length == 0 || !counts.passes(length) {
            return Ok(());
        }
        client.write_all(&buffer[..length])?;
    }
}
