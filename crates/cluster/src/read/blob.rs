//! Follows a blob that is coded, moved or recoded while it is read (erasure 18).
//!
//! A *round* tries the shards of the row, if there is one, and then the replicas. After either has failed, the row is read
//! again, and a changed row starts a new round at the same offset.

use super::ReadContext;
use super::attempt::ReadAttempt;
use super::stripe::StripeRead;
use crate::store::no_view;
use crate::stripe::{ROW_CHANGES_MAX, Row, is_miss, may_be_coded, row_keeps_changing, verdict, view_for};
use bytes::Bytes;
use esker_rpc::{BlobInfo, StorageError};
use esker_types::{BlobId, ByteRange};
use std::sync::Arc;
use tokio::time::sleep;

/// A read under way, of shards or of replicas.
pub(super) struct BlobRead {
    context: Arc<ReadContext>,
    blob: BlobId,
    length: u64,
    may_be_coded: bool,
    /// The bytes that are left to return.
    rest: ByteRange,
    round: Round,
    row_changes: usize,
}

struct Round {
    row: Row,
    /// The offset at which it began.
    first_byte: u64,
    source: Source,
    /// Why the shards did not serve the read.
    shards_error: Option<StorageError>,
}

enum Source {
    Shards(Box<StripeRead>),
    Replicas(ReadAttempt),
}

impl BlobRead {
    pub(super) async fn open(
        context: Arc<ReadContext>,
        info: BlobInfo,
        range: ByteRange,
    ) -> Result<BlobRead, StorageError> {
        let view = context.views.placed().await.map_err(no_view)?;
        let row = context.rows.hint(&view, info).await;
        let round = Round::begin(&context, info.blob, row, range).await?;
        Ok(BlobRead {
            context,
            blob: info.blob,
            length: info.length,
            may_be_coded: may_be_coded(&view, info),
            rest: range,
            round,
            row_changes: 0,
        })
    }

    /// An offset beyond the first piece at which the read is likely to fail.
    pub(super) fn doubtful_offset(&self) -> Option<u64> {
        match &self.round.source {
            Source::Shards(read) => read.doubtful_offset(),
            Source::Replicas(_) => None,
        }
    }

    /// The next piece; none after the last byte. An error ends the read.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, StorageError> {
        loop {
            let result = match &mut self.round.source {
                Source::Shards(read) => read.next().await,
                Source::Replicas(read) if self.may_be_coded && self.round.row.is_none() => tokio::select! {
                    biased;
                    result = read.next() => result,
                    row = late_row(&self.context, self.blob) => {
                        self.round = Round::begin(&self.context, self.blob, row, self.rest).await?;
                        continue;
                    }
                },
                Source::Replicas(read) => read.next().await,
            };
            match result {
                Ok(piece) => {
                    self.rest.first += piece.as_ref().map_or(0, |piece| piece.len() as u64);
                    return Ok(piece);
                }
                Err(error) => Box::pin(self.change_source(error)).await?,
            }
        }
    }

    /// Finds another source after the current one has failed, or else the read's error.
    async fn change_source(&mut self, error: StorageError) -> Result<(), StorageError> {
        // Only a miss needs the row for its verdict. The failed replicas have just had the view refreshed.
        let info = BlobInfo { blob: self.blob, length: self.length };
        if self.round.row.is_none()
            && !is_miss(&error)
            && self.context.views.latest().is_some_and(|view| !may_be_coded(&view, info))
        {
            return Err(error);
        }
        let row = match self.context.rows.refresh(self.blob).await {
            Ok(row) if row != self.round.row => {
                self.row_changes += 1;
                if self.row_changes > ROW_CHANGES_MAX {
                    return Err(row_keeps_changing());
                }
                row
            }
            _ if matches!(self.round.source, Source::Shards(_)) => {
                let view = self.context.views.placed().await.map_err(no_view)?;
                let replicas = ReadAttempt::new(Arc::clone(&self.context), view, self.blob, self.rest);
                self.round.source = Source::Replicas(replicas);
                self.round.shards_error = Some(error);
                return Ok(());
            }
            // Shards that failed at an earlier offset may have these bytes.
            _ if self.round.row.is_some() && self.rest.first > self.round.first_byte => {
                self.round.row.clone()
            }
            Ok(_) => return Err(verdict(self.round.shards_error.take(), error)),
            // The blob may be intact in shards that only the row names.
            Err(unknown) => return Err(unknown),
        };
        self.round = Round::begin(&self.context, self.blob, row, self.rest).await?;
        Ok(())
    }
}

/// Returns if a blob whose replicas keep a read waiting turns out to be coded. They may all be deleted, and a node that
/// hangs would delay that miss until it is given up.
async fn late_row(context: &ReadContext, blob: BlobId) -> Row {
    loop {
        sleep(context.options.hedge_max).await;
        if let Ok(row @ Some(_)) = Box::pin(context.rows.refresh(blob)).await {
            return row;
        }
    }
}

impl Round {
    async fn begin(
        context: &Arc<ReadContext>,
        blob: BlobId,
        row: Row,
        range: ByteRange,
    ) -> Result<Round, StorageError> {
        let view = view_for(&context.views, row.as_deref()).await?;
        let context = Arc::clone(context);
        let source = match row.clone() {
            Some(record) => Source::Shards(Box::new(StripeRead::new(context, view, blob, record, range)?)),
            None => Source::Replicas(ReadAttempt::new(context, view, blob, range)),
        };
        Ok(Round { row, first_byte: range.first, source, shards_error: None })
    }
}
