//! Erasure-coded blobs: the parts that reads, uploads and workers share.

mod cache;
mod census;
mod dependents;
mod loss;
mod recover;
mod reports;
mod rows;
mod shards;
mod totals;
mod verify;

pub(crate) use cache::{Row, RowCache, may_be_coded};
pub use census::{Census, CensusPage, CheckedStripe, Presence};
pub use dependents::{Dependents, current_report, estimate_dependents, health_digest};
pub(crate) use loss::{
    ROW_CHANGES_MAX, claimed_stripes, has_enough_shards, is_gone, is_miss, row_keeps_changing,
    too_few_shards, verdict, view_for,
};
pub(crate) use recover::StripeRecoverer;
pub use reports::{NodeReport, WalkReport};
pub use rows::StripeRows;
pub(crate) use shards::{PIECE_BYTES, write_pieces};
pub use shards::{confirm_shard, read_shard, shard_digest, write_shard};
pub use totals::erasure_status;
pub(crate) use verify::Verifier;

use esker_erasure::{Coder, Digest, Layout, Stripe};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::StorageError;
use esker_types::{BlobId, Code};

/// The coder of a code.
pub fn coder_of(code: Code) -> Coder {
    Coder::new(code.data(), code.parity()).expect("every valid code has a coder")
}

/// How a stripe row's blob is cut into shards. A row with an impossible length is [`StorageError::Failed`]: it does not
/// show that the data is lost.
pub fn layout_of(record: &StripeRecord) -> Result<Layout, StorageError> {
    Layout::new(coder_of(record.code), record.length)
        .map_err(|error| StorageError::Failed(format!("invalid stripe row: {error}")))
}

/// The stripe that the shards of this row must belong to.
pub fn stripe_of(blob: BlobId, record: &StripeRecord) -> Result<Stripe, StorageError> {
    Ok(Stripe { blob, layout: layout_of(record)?, digest: Digest(record.digest) })
}

/// The row of a stripe that was encoded with `code` and stored as these shards, by number.
pub fn record_of(stripe: &Stripe, code: Code, shards: Vec<ShardRef>) -> StripeRecord {
    assert!(
        coder_of(code) == stripe.layout.coder() && shards.len() == code.width(),
        "the row does not match its stripe"
    );
    StripeRecord { length: stripe.layout.length() as u64, code, digest: stripe.digest.0, shards }
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_rpc::{BlobDigest, SHARD_BYTES_MAX};
    use esker_types::CHUNK_BYTES;

    #[test]
    fn storage_accepts_the_shards_of_every_code() {
        let counts =
            (0..=Code::WIDTH_MAX).flat_map(|data| (0..=Code::WIDTH_MAX).map(move |parity| (data, parity)));
        for code in counts.filter_map(|(data, parity)| Code::new(data, parity).ok()) {
            let layout = Layout::new(coder_of(code), CHUNK_BYTES).unwrap();
            assert!(layout.shard_length() as u64 <= SHARD_BYTES_MAX, "{code}");
        }
    }

    #[test]
    fn storage_and_the_coder_agree_on_digests() {
        let bytes: Vec<u8> = (0..=u8::MAX).cycle().take(5000).collect();
        let (first, second) = bytes.split_at(333);
        assert_eq!(
            BlobDigest::of(&[first, second]),
            BlobDigest { length: 5000, digest: Digest::of(&bytes).0 }
        );
    }
}
