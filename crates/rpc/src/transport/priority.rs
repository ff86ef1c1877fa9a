//! Whether a client waits for a call. Like its trace, that belongs to the calling task and travels with the call, so that the
//! disk at the other end can make repairs, moves and coding yield.

use http::{HeaderMap, HeaderValue};

/// Earlier releases ignore it.
const HEADER: &str = "esker-priority";

tokio::task_local! {
    static CURRENT: Priority;
}

/// For whom a task reads and stores blobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// The default, which is never delayed.
    Client,
    /// A node's upkeep of its data. A busy disk may delay each answer by up to 2 seconds.
    Background,
    /// Upkeep that is urgent, or rests by itself. It is not delayed, and other upkeep does not yield to it.
    Exempt,
}

impl Priority {
    /// That of the running task.
    pub fn current() -> Priority {
        CURRENT.try_with(|priority| *priority).unwrap_or(Priority::Client)
    }

    /// Runs `work` with this priority. Tasks that it spawns don't inherit it.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, work)
    }

    pub(super) fn write(self, headers: &mut HeaderMap) {
        let name = match self {
            Priority::Client => return,
            Priority::Background => "background",
            Priority::Exempt => "exempt",
        };
        headers.insert(HEADER, HeaderValue::from_static(name));
    }

    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Priority {
        match request.metadata().get(HEADER).and_then(|name| name.to_str().ok()) {
            Some("background") => Priority::Background,
            Some("exempt") => Priority::Exempt,
            _ => Priority::Client,
        }
    }
}
