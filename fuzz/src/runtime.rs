//! Runs parsers that are reached only through async code.

/// Runs a future on this thread. The runtime has no IO driver, so no target can open a connection.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime").block_on(future)
}
