//! Shards of erasure-coded blobs: a trailer has one encoding, and joining never returns bytes that fail their digest.

use esker_erasure::{Coder, Digest, Layout, Trailer, encode, join};
use esker_types::{BlobId, DataId};
use xxhash_rust::xxh3::xxh3_64;

/// Parity shards. That of 1+2 is enough for its blob.
pub fn seeds() -> Vec<Vec<u8>> {
    let seed = |(data, parity)| {
        let layout = Layout::new(Coder::new(data, parity).expect("a code"), 70).expect("a length");
        let mut buffer = vec![7; layout.buffer_length()];
        let blob = BlobId { data: DataId::from_bytes([1; 16]), chunk: 0 };
        let encoded = encode(blob, layout, &mut buffer).expect("it decodes");
        [&buffer[layout.payload(data)], &encoded.trailers[data]].concat()
    };
    [(1, 2), (4, 2), (12, 4)].map(seed).to_vec()
}

/// Reads `data` as a shard, as it is and with its trailer's checksum corrected.
pub fn run(data: &[u8]) {
    read(data);
    if let Some(shard) = with_correct_checksum(data) {
        read(&shard);
    }
}

fn read(shard: &[u8]) {
    let Ok(trailer) = Trailer::decode(shard) else { return };
    assert!(shard.ends_with(&trailer.encode()), "a trailer has one encoding");
    let Trailer { stripe, number, .. } = trailer;
    let verified = stripe.verify(number, shard);
    let mut buffer = vec![0; stripe.layout.buffer_length()];
    if let Ok(joined) = join(&stripe, &[(number, shard)], &mut buffer) {
        assert_eq!(Digest::of(&buffer[..stripe.layout.length()]), stripe.digest);
        assert!(verified.is_ok() || joined.wrong == [0], "a shard that fails to verify is wrong");
    }
}

fn with_correct_checksum(shard: &[u8]) -> Option<Vec<u8>> {
    let (rest, footer) = shard.split_last_chunk::<13>()?;
    let [data, parity, _] = rest.last_chunk()?.map(usize::from);
    let fields = &rest[rest.len().checked_sub(16 * (data + parity) + 43)?..];
    Some([rest, &xxh3_64(fields).to_be_bytes(), &footer[8..]].concat())
}
