//! Whether a client waits for a call. Like its trace, that belongs to the calling task and travels with the call, so that the
//! disk at the other end can make repairs, moves and coding yield.

use http::{HeaderMap, HeaderValue};

/// Earlier releases ignore it.
const BACKGROUND: &str = "esker-background";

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
        if self == Priority::Background {
            headers.insert(BACKGROUND, HeaderValue::from_static("1"));
        }
    }

    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Priority {
        if request.metadata().contains_key(BACKGROUND) { Priority::Background } else { Priority::Client }
    }
}
