//! From a blob to its shards, which are decoded once before anything relies on them.

use crate::stripe::Digester;
use crate::{Coder, Digest, Layout, MAX_SHARDS, Stripe, Trailer};
use esker_types::BlobId;

/// So much of each shard is worked on at a time, so that only the first pass reads it from memory.
const BLOCK_BYTES: usize = 16 << 10;

/// Memory or processor are faulty, or the coder is. Store none of the shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("newly computed parity does not decode to its data; check this machine's memory")]
pub struct CheckFailed;

/// A blob that was coded. Shard n is its payload, followed by `trailers[n]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    /// What to record about it.
    pub stripe: Stripe,
    /// The stored form of each shard's trailer, by number.
    pub trailers: Vec<Vec<u8>>,
}

/// Codes a blob that arrives in pieces, wherever the caller keeps them.
///
/// Each data shard is digested twice: before anything else reads it, and after everything has. If the two agree, the blob's digest,
/// the parity and its check all saw the same bytes. Parity is digested before its check, so a byte of it that changes fails one or
/// the other.
pub struct Encoder {
    layout: Layout,
    /// Bytes of the blob that were absorbed.
    absorbed: usize,
    /// Bytes of each payload that were coded.
    coded: usize,
    blob: Digester,
    /// Of the data shards, as they were absorbed.
    arrived: Vec<Digester>,
    /// Of all shards, as they were coded.
    payloads: Vec<Digester>,
    scratch: Vec<u8>,
    parity_decodes: bool,
}

impl Encoder {
    /// An encoder that has seen nothing yet.
    pub fn new(layout: Layout) -> Encoder {
        let coder = layout.coder();
        let digesters = |count| (0..count).map(|_| Digester::default()).collect();
        Encoder {
            layout,
            absorbed: 0,
            coded: 0,
            blob: Digester::default(),
            arrived: digesters(coder.data()),
            payloads: digesters(coder.width()),
            scratch: vec![0; coder.data().min(coder.parity()) * BLOCK_BYTES.min(layout.payload_length())],
            parity_decodes: true,
        }
    }

    /// Digests the blob's next bytes.
    ///
    /// # Panics
    /// If they exceed its length.
    pub fn absorb(&mut self, mut bytes: &[u8]) {
        assert!(bytes.len() <= self.layout.length() - self.absorbed, "the blob exceeds its layout");
        while !bytes.is_empty() {
            let shard = self.absorbed / self.layout.payload_length();
            let room = self.layout.payload(shard).end - self.absorbed;
            let (block, rest) = bytes.split_at(bytes.len().min(room).min(BLOCK_BYTES));
            self.arrived[shard].update(block);
            self.blob.update(block);
            self.absorbed += block.len();
            bytes = rest;
        }
    }

    /// The digest of the bytes that were absorbed so far.
    pub fn digest(&self) -> Digest {
        self.blob.digest()
    }

    /// Fills `parity` with the next bytes of all parity shards, from the same range of all data shards. The blob's bytes in that
    /// range must be [absorbed](Self::absorb) already, and those beyond its end must be zeros.
    ///
    /// # Panics
    /// Unless there are k and m slices of one length.
    pub fn code(&mut self, data: &[&[u8]], parity: &mut [&mut [u8]]) {
        let (coder, length) = (self.layout.coder(), data[0].len());
        assert_eq!((data.len(), parity.len()), (coder.data(), coder.parity()), "the slices of another code");
        for start in (0..length).step_by(BLOCK_BYTES) {
            let range = start..length.min(start + BLOCK_BYTES);
            let mut shards = Vec::with_capacity(coder.width());
            shards.extend(data.iter().map(|bytes| &bytes[range.clone()]).enumerate());
            let blocks = parity.iter_mut().map(|bytes| &mut bytes[range.clone()]);
            let mut wanted: Vec<_> = (coder.data()..).zip(blocks).collect();
            coder.reconstruct(&shards, &mut wanted).expect("all data shards are there");
            shards.extend(wanted.iter().map(|(number, bytes)| (*number, &**bytes)));
            self.check(&shards);
        }
    }

    /// Digests and checks one block of all shards.
    fn check(&mut self, shards: &[(usize, &[u8])]) {
        let coder = self.layout.coder();
        let (data, parity) = shards.split_at(coder.data());
        parity.iter().for_each(|(number, bytes)| self.payloads[*number].update(bytes));
        self.parity_decodes &= decodes(coder, shards, &mut self.scratch);
        data.iter().for_each(|(number, bytes)| self.payloads[*number].update(bytes));
        self.coded += data[0].1.len();
    }

    /// The trailers, if all checks have passed.
    ///
    /// # Panics
    /// Unless the whole blob was absorbed and coded.
    pub fn finish(&self, blob: BlobId) -> Result<Encoded, CheckFailed> {
        let layout = self.layout;
        assert_eq!(
            (self.absorbed, self.coded),
            (layout.length(), layout.payload_length()),
            "bytes are missing"
        );
        let payloads: Vec<_> = self.payloads.iter().map(Digester::digest).collect();
        let is_unchanged = self.arrived.iter().cloned().enumerate().all(|(number, mut arrived)| {
            let padding = layout.payload(number).end.saturating_sub(layout.length());
            arrived.update(&[0; MAX_SHARDS][..padding.min(layout.payload_length())]);
            arrived.digest() == payloads[number]
        });
        if !(self.parity_decodes && is_unchanged) {
            return Err(CheckFailed);
        }
        let stripe = Stripe { blob, layout, digest: self.digest() };
        let trailer = |number| Trailer { stripe, number, payloads: payloads.clone() }.encode();
        Ok(Encoded { stripe, trailers: (0..layout.coder().width()).map(trailer).collect() })
    }
}

/// Decodes data shards from parity in their place. Every parity shard takes part, which needs several rounds if m > k.
fn decodes(coder: Coder, shards: &[(usize, &[u8])], scratch: &mut [u8]) -> bool {
    let (data, parity) = shards.split_at(coder.data());
    parity.chunks(coder.data()).all(|parity| {
        let (dropped, kept) = data.split_at(parity.len());
        let mut decoded: Vec<_> =
            scratch.chunks_mut(data[0].1.len()).take(dropped.len()).enumerate().collect();
        coder.reconstruct(&[kept, parity].concat(), &mut decoded).expect("k shards are left");
        decoded.iter().zip(dropped).all(|((_, decoded), (_, original))| decoded == original)
    })
}

/// Codes the blob at the start of `buffer`, and leaves the [payloads](Layout::payload) of all shards there. The bytes after the blob
/// are overwritten up to [`Layout::buffer_length`], so a buffer can be reused without clearing it.
///
/// The stripe's digest is that of the bytes that were coded. A caller that already knows the blob's digest must compare
/// the two (erasure 10): nothing else exposes a blob that was damaged before this call.
///
/// # Panics
/// If the buffer is shorter than that.
pub fn encode(blob: BlobId, layout: Layout, buffer: &mut [u8]) -> Result<Encoded, CheckFailed> {
    let (mut encoder, length) = (Encoder::new(layout), layout.payload_length());
    let (data, parity) = buffer[..layout.buffer_length()].split_at_mut(layout.coder().data() * length);
    encoder.absorb(&data[..layout.length()]);
    data[layout.length()..].fill(0);
    encoder
        .code(&data.chunks(length).collect::<Vec<_>>(), &mut parity.chunks_mut(length).collect::<Vec<_>>());
    encoder.finish(blob)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use esker_types::DataId;

    /// A coded blob, and its buffer.
    pub(crate) fn sample(data: usize, parity: usize, length: usize) -> (Encoded, Vec<u8>) {
        let blob = BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 };
        let layout = Layout::new(Coder::new(data, parity).unwrap(), length as u64).unwrap();
        let mut buffer: Vec<u8> = (0..251).cycle().take(layout.buffer_length()).collect();
        (encode(blob, layout, &mut buffer).unwrap(), buffer)
    }

    #[test]
    fn a_bit_that_flips_between_arrival_and_parity_fails_the_encoding() {
        let (Encoded { stripe, .. }, _) = sample(2, 1, 5);
        // The last byte is padding.
        for (coded, passes) in
            [(b"hello\0", true), (b"iello\0", false), (b"helln\0", false), (b"hello\x01", false)]
        {
            let mut encoder = Encoder::new(stripe.layout);
            encoder.absorb(b"hello");
            encoder.code(&[&coded[..3], &coded[3..]], &mut [&mut [0; 3]]);
            assert_eq!(encoder.finish(stripe.blob).is_ok(), passes);
        }
    }

    #[test]
    fn the_check_notices_one_wrong_bit_in_any_shard() {
        for (data, parity) in [(1, 2), (2, 1), (2, 5), (4, 2), (9, 3)] {
            let (encoded, mut buffer) = sample(data, parity, data * (BLOCK_BYTES + 70));
            let Stripe { blob, layout, .. } = encoded.stripe;
            let check = |buffer: &[u8]| {
                let mut encoder = Encoder::new(layout);
                encoder.absorb(&buffer[..layout.length()]);
                for block in [0..BLOCK_BYTES, BLOCK_BYTES..layout.payload_length()] {
                    let shards = buffer.chunks(layout.payload_length()).map(|shard| &shard[block.clone()]);
                    encoder.check(&shards.enumerate().collect::<Vec<_>>());
                }
                encoder.finish(blob)
            };
            assert_eq!(check(&buffer), Ok(encoded));
            for payload in (0..data + parity).map(|number| layout.payload(number)) {
                for at in [payload.start, payload.start + BLOCK_BYTES, payload.end - 1] {
                    buffer[at] ^= 1;
                    assert_eq!(check(&buffer), Err(CheckFailed), "{data}+{parity} at {at}");
                    buffer[at] ^= 1;
                }
            }
        }
    }
}
