//! The memory that all documents together may take: bodies that are read whole before they are parsed.

use esker_s3::{ErrorCode, S3Error};
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bytes of documents that a gateway holds at a time: five of the largest, or thousands of ordinary ones.
const BYTES_MAX: usize = 64 << 20;

/// Room for documents. Bytes take it as they arrive, so that a client which announces many and sends none keeps nobody
/// out.
pub(crate) struct DocumentRoom(Arc<Semaphore>);

impl Default for DocumentRoom {
    fn default() -> DocumentRoom {
        DocumentRoom::of(BYTES_MAX)
    }
}

impl DocumentRoom {
    fn of(bytes: usize) -> DocumentRoom {
        DocumentRoom(Arc::new(Semaphore::new(bytes)))
    }

    /// Takes room until the permit is dropped.
    ///
    /// # Errors
    /// `SlowDown`, which clients repeat.
    pub(crate) fn take(&self, bytes: usize) -> Result<OwnedSemaphorePermit, S3Error> {
        let bytes = u32::try_from(bytes).map_err(|_| ErrorCode::SlowDown)?;
        Arc::clone(&self.0).try_acquire_many_owned(bytes).map_err(|_| ErrorCode::SlowDown.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_share_their_room_and_give_it_back() {
        let room = DocumentRoom::of(10);
        let mut first = room.take(6).expect("there is room");
        assert_eq!(room.take(5).expect_err("there is none").code, ErrorCode::SlowDown);
        first.merge(room.take(4).expect("the rest"));
        assert!(room.take(1).is_err());
        drop(first);
        assert!(room.take(10).is_ok());
    }
}
