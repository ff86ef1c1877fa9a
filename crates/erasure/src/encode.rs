//! From a blob to its shards, which are decoded once before anything relies on them.

use crate::{Digest, Layout, Stripe, Trailer};
use esker_types::BlobId;

/// The check decodes this much of each shard at a time, so that it needs no second buffer for the blob.
const CHECK_BYTES: usize = 32 << 10;

/// Fresh parity did not decode to the data: memory or processor are faulty, or the coder is. Store none of the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("newly computed parity does not decode to its data; check this machine's memory")]
pub struct CheckFailed;

/// A blob that was coded. Shard n is [`Layout::payload`]`(n)` of the buffer, followed by `trailers[n]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    /// What to record about it.
    pub stripe: Stripe,
    /// The stored form of each shard's trailer, by number.
    pub trailers: Vec<Vec<u8>>,
}

/// Codes the blob at the start of `buffer`, and leaves the payloads of all shards there. The bytes after the blob are
/// overwritten up to [`Layout::buffer_length`], so a buffer can be reused without clearing it.
///
/// # Panics
/// If the buffer is shorter than that.
pub fn encode(blob: BlobId, layout: Layout, buffer: &mut [u8]) -> Result<Encoded, CheckFailed> {
    let (coder, payload_length) = (layout.coder(), layout.payload_length());
    let buffer = &mut buffer[..layout.buffer_length()];
    let stripe = Stripe { blob, layout, digest: Digest::of(&buffer[..layout.length()]) };

    let (data, parity) = buffer.split_at_mut(coder.data() * payload_length);
    data[layout.length()..].fill(0);
    let sources: Vec<_> = data.chunks(payload_length).enumerate().collect();
    let mut wanted: Vec<_> = (coder.data()..).zip(parity.chunks_mut(payload_length)).collect();
    coder.reconstruct(&sources, &mut wanted).expect("all data shards are there");

    // Digests first: parity that is damaged before them fails the check, and afterwards fails its digest.
    let payloads: Vec<_> = buffer.chunks(payload_length).map(Digest::of).collect();
    check(layout, buffer)?;
    let trailer = |number| Trailer { stripe, number, payloads: payloads.clone() }.encode();
    Ok(Encoded { stripe, trailers: (0..coder.width()).map(trailer).collect() })
}

/// Decodes data shards from parity in their place. Every parity shard takes part, which needs several rounds if m > k.
fn check(layout: Layout, buffer: &[u8]) -> Result<(), CheckFailed> {
    let (coder, payload_length) = (layout.coder(), layout.payload_length());
    let mut scratch = vec![0; coder.data().min(coder.parity()) * CHECK_BYTES.min(payload_length)];
    for start in (0..payload_length).step_by(CHECK_BYTES) {
        let length = CHECK_BYTES.min(payload_length - start);
        let shards: Vec<_> =
            buffer.chunks(payload_length).map(|payload| &payload[start..][..length]).enumerate().collect();
        let (data, parity) = shards.split_at(coder.data());
        for parity in parity.chunks(coder.data()) {
            let (dropped, kept) = data.split_at(parity.len());
            let mut decoded: Vec<_> = scratch.chunks_mut(length).take(dropped.len()).enumerate().collect();
            coder.reconstruct(&[kept, parity].concat(), &mut decoded).expect("k shards are left");
            if decoded.iter().zip(dropped).any(|((_, decoded), (_, original))| decoded != original) {
                return Err(CheckFailed);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Coder;
    use esker_types::DataId;

    #[test]
    fn the_check_notices_one_wrong_bit_in_any_shard() {
        let blob = BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 };
        for (data, parity) in [(1, 2), (2, 1), (2, 5), (4, 2), (9, 3)] {
            let length = data * (CHECK_BYTES + 70);
            let layout = Layout::new(Coder::new(data, parity).unwrap(), length as u64).unwrap();
            let mut buffer: Vec<u8> = (0..251).cycle().take(layout.buffer_length()).collect();
            encode(blob, layout, &mut buffer).unwrap();
            for payload in (0..data + parity).map(|number| layout.payload(number)) {
                for at in [payload.start, payload.start + CHECK_BYTES, payload.end - 1] {
                    buffer[at] ^= 1;
                    assert_eq!(check(layout, &buffer), Err(CheckFailed), "{data}+{parity} at {at}");
                    buffer[at] ^= 1;
                }
            }
        }
    }
}
