//! From whole shards, some of which may be wrong, back to the blob and all of its shards.

use crate::{CheckFailed, Digest, Encoded, Stripe, TooFewShards, Trailer, encode};

/// Why shards did not give their blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// Fewer than k shards match their digests. More shards may help.
    #[error(transparent)]
    TooFewShards(#[from] TooFewShards),
    /// The shards match their trailers, but don't decode to the blob: one was wrong when written. More shards may help.
    #[error("the decoded blob does not match its digest")]
    WrongDigest,
    /// This machine computes wrongly, so nothing is known about the shards.
    #[error(transparent)]
    CheckFailed(#[from] CheckFailed),
}

/// A recovered blob.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    /// Its shards as they should be, to replace missing and wrong ones.
    pub encoded: Encoded,
    /// The positions, among the shards that were passed in, of those that differ from them in any byte.
    pub wrong: Vec<usize>,
}

/// Recovers the blob of `stripe`, verifies its digest, and leaves `buffer` as [`encode()`] does.
///
/// `shards` pairs whole shards with the numbers that they are supposed to have, in any order; a number may repeat. Stripe
/// and numbers come from the blob's row or, without one, from [`Trailer::decode`]. Any k intact payloads and one intact
/// trailer are enough, whatever the other shards contain. After an error, the buffer's contents are unspecified.
///
/// # Panics
/// If the buffer is shorter than [`Layout::buffer_length`](crate::Layout::buffer_length).
pub fn join(stripe: &Stripe, shards: &[(usize, &[u8])], buffer: &mut [u8]) -> Result<Joined, JoinError> {
    let layout = stripe.layout;
    let buffer = &mut buffer[..layout.buffer_length()];
    decode(stripe, shards, buffer)?;
    // Only the blob's digest is beyond doubt, so the shards are judged by coding the blob again, not by their trailers.
    let encoded = encode(stripe.blob, layout, buffer)?;
    if encoded.stripe != *stripe {
        return Err(CheckFailed.into());
    }
    let is_right = |(number, shard): (usize, &[u8])| {
        let trailer = encoded.trailers.get(number);
        trailer
            .is_some_and(|trailer| shard.strip_suffix(&trailer[..]) == Some(&buffer[layout.payload(number)]))
    };
    let wrong = (0..shards.len()).filter(|position| !is_right(shards[*position])).collect();
    Ok(Joined { encoded, wrong })
}

/// Puts the blob at the start of the buffer.
fn decode(stripe: &Stripe, shards: &[(usize, &[u8])], buffer: &mut [u8]) -> Result<(), JoinError> {
    let layout = stripe.layout;
    let (coder, payload_length) = (layout.coder(), layout.payload_length());
    let payloads = shards.iter().filter_map(|&(number, shard)| Some((number, shard.get(..payload_length)?)));
    let payloads: Vec<_> = payloads.map(|(number, payload)| (number, payload, Digest::of(payload))).collect();

    // All trailers list the same digests, unless a shard was written wrongly. Then each list gets its turn.
    let trailers = shards.iter().filter_map(|(_, shard)| Trailer::decode(shard).ok());
    let mut lists: Vec<_> =
        trailers.filter(|trailer| trailer.stripe == *stripe).map(|trailer| trailer.payloads).collect();
    lists.sort_unstable();
    lists.dedup();

    let mut most_found = 0;
    for digests in lists {
        let matching = payloads.iter().filter(|(number, _, digest)| digests.get(*number) == Some(digest));
        let sources: Vec<_> = matching.map(|&(number, payload, _)| (number, payload)).collect();
        let mut data: Vec<_> = buffer.chunks_mut(payload_length).take(coder.data()).enumerate().collect();
        let found = match coder.reconstruct(&sources, &mut data) {
            Ok(()) if Digest::of(&buffer[..layout.length()]) == stripe.digest => return Ok(()),
            Ok(()) => coder.data(),
            Err(too_few) => too_few.found,
        };
        most_found = most_found.max(found);
    }
    if most_found < coder.data() {
        return Err(TooFewShards { found: most_found, needed: coder.data() }.into());
    }
    Err(JoinError::WrongDigest)
}
