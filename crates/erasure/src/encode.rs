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
/// The stripe's digest is that of the bytes that were coded. A caller that already knows the blob's digest must compare
/// the two (erasure 10): nothing else exposes a blob that was damaged before its parity was computed.
///
/// # Panics
/// If the buffer is shorter than that.
pub fn encode(blob: BlobId, layout: Layout, buffer: &mut [u8]) -> Result<Encoded, CheckFailed> {
    encode_with(compute_parity, blob, layout, buffer)
}

/// [`compute_parity`], which tests wrap to simulate faulty memory.
pub(crate) type ParityStep = fn(Layout, &mut [u8]);

pub(crate) fn encode_with(
    parity_step: ParityStep,
    blob: BlobId,
    layout: Layout,
    buffer: &mut [u8],
) -> Result<Encoded, CheckFailed> {
    let buffer = &mut buffer[..layout.buffer_length()];
    parity_step(layout, buffer);

    // All digests are taken between parity and check. A byte that changes before them then fails the check, and one that
    // changes after them fails its digest. An earlier digest could describe a blob that the shards don't decode to.
    let stripe = Stripe { blob, layout, digest: Digest::of(&buffer[..layout.length()]) };
    let payloads: Vec<_> = buffer.chunks(layout.payload_length()).map(Digest::of).collect();
    check(layout, buffer)?;
    let trailer = |number| Trailer { stripe, number, payloads: payloads.clone() }.encode();
    Ok(Encoded { stripe, trailers: (0..layout.coder().width()).map(trailer).collect() })
}

/// Pads the blob and appends its parity.
pub(crate) fn compute_parity(layout: Layout, buffer: &mut [u8]) {
    let (coder, payload_length) = (layout.coder(), layout.payload_length());
    let (data, parity) = buffer.split_at_mut(coder.data() * payload_length);
    data[layout.length()..].fill(0);
    let sources: Vec<_> = data.chunks(payload_length).enumerate().collect();
    let mut wanted: Vec<_> = (coder.data()..).zip(parity.chunks_mut(payload_length)).collect();
    coder.reconstruct(&sources, &mut wanted).expect("all data shards are there");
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
pub(crate) mod tests {
    use super::*;
    use crate::Coder;
    use esker_types::DataId;

    pub(crate) fn flip_before_parity(layout: Layout, buffer: &mut [u8]) {
        buffer[0] ^= 1;
        compute_parity(layout, buffer);
    }

    pub(crate) fn flip_in_parity(layout: Layout, buffer: &mut [u8]) {
        compute_parity(layout, buffer);
        buffer[layout.buffer_length() - 1] ^= 1;
    }

    fn flip_in_data_after_parity(layout: Layout, buffer: &mut [u8]) {
        compute_parity(layout, buffer);
        buffer[0] ^= 1;
    }

    /// Codes `hello` at 2+1, and returns the buffer as well.
    pub(crate) fn encode_hello(parity_step: ParityStep) -> Result<(Encoded, Vec<u8>), CheckFailed> {
        let blob = BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 };
        let layout = Layout::new(Coder::new(2, 1).unwrap(), 5).unwrap();
        let mut buffer = b"hello".to_vec();
        buffer.resize(layout.buffer_length(), 0);
        Ok((encode_with(parity_step, blob, layout, &mut buffer)?, buffer))
    }

    #[test]
    fn a_bit_flip_after_parity_fails_the_encoding() {
        assert_eq!(encode_hello(flip_in_parity), Err(CheckFailed));
        assert_eq!(encode_hello(flip_in_data_after_parity), Err(CheckFailed));
    }

    #[test]
    fn a_bit_flip_before_parity_shows_in_the_digest() {
        let (encoded, _) = encode_hello(flip_before_parity).unwrap();
        assert_eq!(encoded.stripe.digest, Digest::of(b"iello"));
    }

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
