//! From whole shards, some of which may be wrong, back to the blob and all of its shards.

use crate::{CheckFailed, Digest, Encoded, Layout, Stripe, TooFewShards, Trailer, encode};
use esker_types::BlobId;

/// Why shards did not give their blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// Fewer than k shards are usable. More shards may help.
    #[error(transparent)]
    TooFewShards(#[from] TooFewShards),
    /// The shards don't decode to the blob, and no trailer shows which one is wrong. More shards may help.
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
/// trailer are enough, whatever the other shards contain. Without any intact trailer, only the first k payloads are
/// tried. After an error, the buffer's contents are unspecified.
///
/// # Panics
/// If the buffer is shorter than [`Layout::buffer_length`].
pub fn join(stripe: &Stripe, shards: &[(usize, &[u8])], buffer: &mut [u8]) -> Result<Joined, JoinError> {
    join_with(encode, stripe, shards, buffer)
}

/// [`encode()`], which tests wrap to simulate faulty memory.
type Encode = fn(BlobId, Layout, &mut [u8]) -> Result<Encoded, CheckFailed>;

fn join_with(
    encode: Encode,
    stripe: &Stripe,
    shards: &[(usize, &[u8])],
    buffer: &mut [u8],
) -> Result<Joined, JoinError> {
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
    let mut most_found = 0;
    for sources in candidates(stripe, shards) {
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

/// The sets of payloads that may decode to the blob.
fn candidates<'a>(stripe: &Stripe, shards: &[(usize, &'a [u8])]) -> Vec<Vec<(usize, &'a [u8])>> {
    let layout = stripe.layout;
    let payload_of = |&(number, shard): &(usize, &'a [u8])| {
        let payload = shard.get(..layout.payload_length())?;
        (number < layout.coder().width()).then_some((number, payload))
    };

    // All trailers list the same digests, unless a shard was written wrongly. Then each list gets its turn.
    let trailers = shards.iter().filter_map(|(_, shard)| Trailer::decode(shard).ok());
    let mut lists: Vec<_> =
        trailers.filter(|trailer| trailer.stripe == *stripe).map(|trailer| trailer.payloads).collect();
    lists.sort_unstable();
    lists.dedup();

    if lists.is_empty() {
        // The blob's digest can still verify one attempt. A shard with a readable trailer is of another stripe here.
        let unidentified = shards.iter().filter(|(_, shard)| Trailer::decode(shard).is_err());
        return vec![unidentified.filter_map(payload_of).collect()];
    }
    let payloads = shards.iter().filter_map(payload_of);
    let payloads: Vec<_> = payloads.map(|(number, payload)| (number, payload, Digest::of(payload))).collect();
    let matching = |digests: &Vec<Digest>| {
        let intact = payloads.iter().filter(|(number, _, digest)| digests[*number] == *digest);
        intact.map(|&(number, payload, _)| (number, payload)).collect()
    };
    lists.iter().map(matching).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::encode::tests::sample;

    #[test]
    fn a_bit_flip_after_decoding_fails_the_join_and_blames_no_shard() {
        let (Encoded { stripe, trailers }, mut buffer) = sample(2, 1, 5);
        let [first, second] =
            [1, 2].map(|number| [&buffer[stripe.layout.payload(number)], &trailers[number][..]].concat());
        let shards = [(1, &first[..]), (2, &second[..])];
        let mut wrong =
            |step: Encode| join_with(step, &stripe, &shards, &mut buffer).map(|joined| joined.wrong);
        let flip_before_parity: Encode = |blob, layout, buffer| {
            buffer[0] ^= 1;
            encode(blob, layout, buffer)
        };
        assert_eq!(wrong(encode), Ok(vec![]));
        assert_eq!(wrong(flip_before_parity), Err(CheckFailed.into()));
        assert_eq!(wrong(|_, _, _| Err(CheckFailed)), Err(CheckFailed.into()));
    }
}
