//! Deadlines for calls to storage nodes.

use esker_rpc::StorageError;
use std::time::Duration;
use tokio::time::timeout;

/// Waits for an answer for a bounded time. A node that does not answer by then is unavailable.
pub(crate) async fn within<T>(
    limit: Duration,
    question: impl Future<Output = Result<T, StorageError>>,
) -> Result<T, StorageError> {
    let answer = timeout(limit, question).await;
    answer.unwrap_or_else(|_| Err(StorageError::Unavailable(format!("no answer within {limit:?}"))))
}
