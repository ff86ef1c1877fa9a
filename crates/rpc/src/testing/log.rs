//! Captures what a test logs.

use std::io;
use std::sync::{Arc, Mutex};
use tracing::Dispatch;
use tracing::subscriber::{DefaultGuard, NoSubscriber};

/// What this thread logs at `INFO` and above, until it is dropped. That covers all tasks of a single-threaded runtime.
pub struct Log {
    buffer: Buffer,
    _guard: DefaultGuard,
    /// With a single dispatcher, tracing disables an event for good if another test's thread is the first to reach it.
    _second: Dispatch,
}

impl Log {
    /// Becomes this thread's subscriber.
    pub fn start() -> Log {
        let buffer = Buffer::default();
        let writer = buffer.clone();
        let subscriber = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone());
        let second = Dispatch::new(NoSubscriber::default());
        Log { buffer, _guard: tracing::subscriber::set_default(subscriber.finish()), _second: second }
    }

    /// All lines so far.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.buffer.0.lock().expect("no writer has panicked")).into_owned()
    }

    /// The lines that contain `part`.
    pub fn lines_with(&self, part: &str) -> Vec<String> {
        self.text().lines().filter(|line| line.contains(part)).map(str::to_owned).collect()
    }
}

#[derive(Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl io::Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("no writer has panicked").extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Log;

    fn emit() {
        tracing::info!("an event");
    }

    #[test]
    fn an_event_is_captured_although_another_thread_has_reached_it_first() {
        let log = Log::start();
        std::thread::spawn(emit).join().unwrap();
        emit();
        assert_eq!(log.lines_with("an event").len(), 1);
    }
}
