//! Gets the bytes of new shards: from the same shards, from k others, or from a replica (erasure 10, 11).

use super::{Change, Failure};
use crate::background::task_context::TaskContext;
use crate::stripe::{coder_of, read_shard, shard_digest, stripe_of};
use crate::view::ClusterView;
use bytes::Bytes;
use esker_erasure::{Digest, Encoded, JoinError, Layout, Stripe, encode, join};
use esker_index::records::StripeRecord;
use esker_rpc::{BlobDigest, StorageError, StripePurpose};
use esker_types::{BlobId, ByteRange, Code, NodeId, majority};
use futures::TryStreamExt as _;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// The bytes of one shard.
pub(super) struct Shard {
    pub(super) payload: Bytes,
    pub(super) trailer: Bytes,
    /// What its node must report after storing it.
    pub(super) digest: BlobDigest,
}

/// Verified shards of the stripe after the change.
pub(super) struct Shards {
    pub(super) stripe: Stripe,
    /// By number. It has at least those that are to be replaced, and the wrong ones.
    pub(super) bytes: BTreeMap<usize, Shard>,
    /// Stored shards of this stripe that turned out to be missing or damaged.
    pub(super) wrong: BTreeSet<usize>,
}

/// What the nodes of a stripe have answered so far.
#[derive(Default)]
struct Readings {
    intact: BTreeMap<usize, Bytes>,
    /// Missing or damaged, as their nodes have confirmed.
    wrong: BTreeSet<usize>,
    /// Why a node that may have its shard did not deliver it.
    unanswered: Option<Failure>,
}

/// A node's answer about its replica.
type Vote = (NodeId, Result<BlobDigest, StorageError>);

impl TaskContext {
    pub(super) async fn shards_for(&self, view: &ClusterView, change: &Change) -> Result<Shards, Failure> {
        let blob = change.info.blob;
        let Some(row) = &change.seen else {
            let voters = view.placement_of(blob).map(|state| state.replicas.clone()).unwrap_or_default();
            let votes = self.votes(view, blob, &voters).await;
            let digest = elect(&votes)?;
            return self.code_replica(view, change, &votes, digest).await;
        };
        let stripe = stripe_of(blob, row).map_err(source)?;
        let (mut readings, mut unread) =
            (Readings::default(), (0..row.shards.len()).collect::<BTreeSet<_>>());
        if change.purpose == Some(StripePurpose::Move) && change.code == row.code {
            unread.retain(|number| !change.replace.contains(number));
            self.read_shards(view, row, &stripe, change.replace.clone(), &mut readings).await;
            if readings.intact.len() == change.replace.len() {
                return off_thread(move || Ok(copies(stripe, readings.intact))).await;
            }
        }
        // All that stay are read, not only k, to find the wrong ones. Silent nodes are waited for only if they are needed.
        let is_doubtful = |number: &usize| {
            (change.code == row.code && change.replace.contains(number))
                || self.is_silent(row.shards[*number].node)
        };
        let (doubtful, likely): (BTreeSet<usize>, BTreeSet<usize>) =
            unread.into_iter().partition(is_doubtful);
        self.read_shards(view, row, &stripe, likely, &mut readings).await;
        if readings.intact.len() < row.code.data() {
            self.read_shards(view, row, &stripe, doubtful, &mut readings).await;
        }
        let Readings { intact, mut wrong, unanswered } = readings;
        let (code, numbers) = (change.code, intact.keys().copied().collect::<Vec<_>>());
        let mut shards = match off_thread(move || decode(&stripe, &intact, code)).await? {
            Some(shards) => shards,
            None => {
                if numbers.len() >= row.code.data() {
                    // They match their own trailers but not the blob, so none can be trusted.
                    wrong.extend(numbers);
                }
                match self.code_surviving_replica(view, change, row).await {
                    Err(Failure::Unreadable) => return Err(unanswered.unwrap_or(Failure::Unreadable)),
                    shards => shards?,
                }
            }
        };
        if change.code == row.code {
            shards.wrong.extend(wrong);
        }
        Ok(shards)
    }

    async fn read_shards(
        &self,
        view: &ClusterView,
        row: &StripeRecord,
        stripe: &Stripe,
        numbers: BTreeSet<usize>,
        readings: &mut Readings,
    ) {
        let read = |number: usize| async move {
            (number, read_shard(&self.nodes, view, row.shards[number], stripe, number).await)
        };
        for (number, result) in join_all(numbers.into_iter().map(read)).await {
            let node = row.shards[number].node;
            match result {
                Ok(bytes) => _ = readings.intact.insert(number, bytes),
                Err(StorageError::NotFound | StorageError::Corrupt(_)) => _ = readings.wrong.insert(number),
                Err(_) if view.present(node).is_none() => {}
                Err(error) => readings.unanswered = Some(read_failure(node, &error)),
            }
        }
    }

    /// Codes a replica that has not been deleted yet. The row's digest identifies it, so it needs no majority, and may be on
    /// a node that has left the blob's placement group.
    async fn code_surviving_replica(
        &self,
        view: &ClusterView,
        change: &Change,
        row: &StripeRecord,
    ) -> Result<Shards, Failure> {
        let digest = BlobDigest { length: row.length, digest: row.digest };
        let votes = self.votes(view, change.info.blob, &view.storage_nodes()).await;
        if votes.iter().any(|(_, vote)| *vote == Ok(digest)) {
            return self.code_replica(view, change, &votes, digest).await;
        }
        Err(first_unanswered(&votes).unwrap_or(Failure::Unreadable))
    }

    async fn votes(&self, view: &ClusterView, blob: BlobId, nodes: &[NodeId]) -> Vec<Vote> {
        let vote = |node: NodeId| async move {
            let digest = match self.nodes.get(view, node) {
                _ if view.present(node).is_none() => Err(StorageError::NotFound),
                _ if self.is_silent(node) => Err(StorageError::Unavailable("it is silent".to_owned())),
                Ok(storage) => self.ask(node, storage.digest(blob)).await,
                Err(error) => Err(error),
            };
            (node, digest)
        };
        join_all(nodes.iter().copied().map(vote)).await
    }

    /// Reads a replica that was reported to have this digest, the local one if possible, and codes it.
    async fn code_replica(
        &self,
        view: &ClusterView,
        change: &Change,
        votes: &[Vote],
        digest: BlobDigest,
    ) -> Result<Shards, Failure> {
        let blob = change.info.blob;
        let layout = Layout::new(coder_of(change.code), digest.length).map_err(source)?;
        let stripe = Stripe { blob, layout, digest: Digest(digest.digest) };
        let mut holders: Vec<NodeId> =
            votes.iter().filter(|(_, vote)| *vote == Ok(digest)).map(|(node, _)| *node).collect();
        holders.sort_by_key(|node| *node != self.node);
        let mut failure = source("no node has it");
        for node in holders {
            match self.ask(node, self.read_replica(view, node, &stripe)).await {
                Ok(buffer) => return off_thread(move || encode_checked(&stripe, buffer)).await,
                Err(error) => failure = read_failure(node, &error),
            }
        }
        Err(failure)
    }

    /// The blob's bytes, in a buffer that has room for its parity.
    async fn read_replica(
        &self,
        view: &ClusterView,
        node: NodeId,
        stripe: &Stripe,
    ) -> Result<Vec<u8>, StorageError> {
        let length = stripe.layout.length();
        let range = ByteRange { first: 0, last: length as u64 - 1 };
        let mut reader = self.nodes.get(view, node)?.get(stripe.blob, range).await?;
        let mut buffer = Vec::with_capacity(stripe.layout.buffer_length());
        while let Some(piece) = reader.try_next().await? {
            if piece.len() > length - buffer.len() {
                return Err(StorageError::Unavailable("it sent more bytes than requested".to_owned()));
            }
            buffer.extend_from_slice(&piece);
        }
        Ok(buffer)
    }
}

/// The digest on which a majority of a blob's replicas agree. There is a vote for each replica, even for a lost one.
fn elect(votes: &[Vote]) -> Result<BlobDigest, Failure> {
    let digests: Vec<BlobDigest> = votes.iter().filter_map(|(_, vote)| vote.clone().ok()).collect();
    let count = |digest: &BlobDigest| digests.iter().filter(|other| *other == digest).count();
    match digests.iter().find(|digest| count(digest) >= majority(votes.len())) {
        // The index does not know the length of a part, so it can't notice that a majority was cut short.
        Some(agreed) if digests.iter().any(|other| other.length > agreed.length) => {
            Err(Failure::Disputed("a replica is longer than those of the majority"))
        }
        Some(agreed) => Ok(*agreed),
        None => Err(first_unanswered(votes).unwrap_or_else(|| match digests.first() {
            Some(first) if count(first) < digests.len() => Failure::Disputed("its replicas differ"),
            None if votes.iter().all(|(_, vote)| *vote == Err(StorageError::NotFound)) => Failure::Superseded,
            None => Failure::Disputed("none of its replicas is intact"),
            // The others are restored from the intact ones.
            Some(_) => source("too few of its replicas are intact"),
        })),
    }
}

fn first_unanswered(votes: &[Vote]) -> Option<Failure> {
    votes.iter().find_map(|(node, vote)| match vote {
        Ok(_) | Err(StorageError::NotFound | StorageError::Corrupt(_)) => None,
        Err(error) => Some(read_failure(*node, error)),
    })
}

fn read_failure(node: NodeId, error: &StorageError) -> Failure {
    Failure::Source(format!("node {node}: {error}"))
}

fn source(error: impl Display) -> Failure {
    Failure::Source(error.to_string())
}

async fn off_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    esker_env::spawn_blocking(work).await.map_err(source)?
}

/// Verified shards as they are, for other nodes.
fn copies(stripe: Stripe, intact: BTreeMap<usize, Bytes>) -> Shards {
    let split = |(number, mut payload): (usize, Bytes)| {
        let trailer = payload.split_off(stripe.layout.payload_length());
        (number, Shard { digest: shard_digest(&payload, &trailer), payload, trailer })
    };
    Shards { stripe, bytes: intact.into_iter().map(split).collect(), wrong: BTreeSet::new() }
}

/// All shards of the blob under `code`; none if these shards don't give the blob.
fn decode(old: &Stripe, intact: &BTreeMap<usize, Bytes>, code: Code) -> Result<Option<Shards>, Failure> {
    let new =
        Stripe { layout: Layout::new(coder_of(code), old.layout.length() as u64).map_err(source)?, ..*old };
    let sources: Vec<(usize, &[u8])> = intact.iter().map(|(number, shard)| (*number, &shard[..])).collect();
    let mut buffer = vec![0; old.layout.buffer_length().max(new.layout.buffer_length())];
    match join(old, &sources, &mut buffer) {
        Ok(joined) if new == *old => {
            let wrong = joined.wrong.iter().map(|position| sources[*position].0).collect();
            Ok(Some(Shards { wrong, ..cut(joined.encoded, buffer) }))
        }
        Ok(_) => encode_checked(&new, buffer).map(Some),
        Err(JoinError::TooFewShards(_) | JoinError::WrongDigest) => Ok(None),
        Err(JoinError::CheckFailed(error)) => Err(source(error)),
    }
}

/// Codes the blob at the start of the buffer, which must give exactly this stripe.
fn encode_checked(stripe: &Stripe, mut buffer: Vec<u8>) -> Result<Shards, Failure> {
    buffer.resize(stripe.layout.buffer_length(), 0);
    let encoded = encode(stripe.blob, stripe.layout, &mut buffer).map_err(source)?;
    if encoded.stripe != *stripe {
        return Err(source("its bytes do not match their digest"));
    }
    Ok(cut(encoded, buffer))
}

fn cut(Encoded { stripe, trailers }: Encoded, buffer: Vec<u8>) -> Shards {
    let buffer = Bytes::from(buffer);
    let shard = |(number, trailer): (usize, Vec<u8>)| {
        let payload = buffer.slice(stripe.layout.payload(number));
        (number, Shard { digest: shard_digest(&payload, &trailer), payload, trailer: trailer.into() })
    };
    Shards { stripe, bytes: trailers.into_iter().enumerate().map(shard).collect(), wrong: BTreeSet::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A small letter is a digest of 10 bytes and a capital one of 20. `-` is missing, `!` corrupt and `?` unreachable.
    fn outcome(votes: &str) -> String {
        let vote = |letter: u8| match letter {
            b'-' => Err(StorageError::NotFound),
            b'!' => Err(StorageError::Corrupt(String::new())),
            b'?' => Err(StorageError::Unavailable(String::new())),
            _ => Ok(BlobDigest {
                length: if letter.is_ascii_lowercase() { 10 } else { 20 },
                digest: [letter; 16],
            }),
        };
        match elect(&votes.bytes().map(|letter| (NodeId(1), vote(letter))).collect::<Vec<_>>()) {
            Ok(agreed) => char::from(agreed.digest[0]).to_string(),
            Err(Failure::Disputed(_)) => "disputed".to_owned(),
            Err(Failure::Superseded) => "gone".to_owned(),
            Err(_) => "later".to_owned(),
        }
    }

    #[test]
    fn only_a_majority_of_all_replicas_decides() {
        for (expected, cases) in [
            ("a", &["a", "aa", "aaa", "baa", "a-a", "?aa", "aa!", "ababa"][..]),
            ("A", &["aAA"]),
            ("disputed", &["ab", "abc", "ab-", "a!b", "aabb", "aaA", "!!!", "!--"]),
            ("later", &["a-", "a--", "a!!", "ab?", "a??", "!!?", "?--"]),
            ("gone", &["---"]),
        ] {
            for votes in cases {
                assert_eq!(outcome(votes), expected, "{votes}");
            }
        }
    }
}
