//! Following the removal of deleted values from an engine's files.

use std::sync::{Arc, Mutex, PoisonError, Weak};

/// How far a [`Shredding`] has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShredState {
    /// The engine works on it.
    Running,
    /// The engine has given up, for this reason. A later attempt may succeed.
    Blocked(String),
    /// No file has the values any more.
    Done,
}

/// The result of [`Engine::shred`](crate::Engine::shred). Dropping it cancels the work.
#[derive(Debug)]
pub struct Shredding(Arc<Mutex<ShredState>>);

impl Shredding {
    pub(crate) fn new(state: ShredState) -> Shredding {
        Shredding(Arc::new(Mutex::new(state)))
    }

    /// The engine's end.
    pub(crate) fn reporter(&self) -> Weak<Mutex<ShredState>> {
        Arc::downgrade(&self.0)
    }

    /// Its state now.
    pub fn state(&self) -> ShredState {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
