//! Stripes: a command names only shards that their nodes have stored, and no stripe in use names one that was deleted.

use super::Watch;
use super::known::Known;
use crate::oracle::Oracle;
use async_trait::async_trait;
use esker_index::command::{
    ClusterCommand, CommandBody, DataCommand, EncryptionCommand, ErasureCommand, ImportCommand, NewData,
    ObjectCommand, StoredData, StripeChange, ThinCommand, UploadCommand, VersionContent, WriteVersion,
};
use esker_index::outcome::{Done, Outcome};
use esker_index::query::{Answer, Query};
use esker_index::records::{ShardRef, StripeRecord};
use esker_rpc::testing::MetadataDelegate;
use esker_rpc::{Metadata, MetadataError, Proposal};
use esker_types::{BlobId, DataId, GroupId, NodeId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What has happened to shards and stripes so far. Shard ids are never reused, so nothing is forgotten.
#[derive(Debug, Default)]
pub(super) struct Stripes {
    /// The shards that nodes have acknowledged as durable.
    stored: BTreeSet<(NodeId, DataId)>,
    /// The shards that nodes were told to delete.
    deleted: BTreeSet<(NodeId, DataId)>,
    /// The blobs for which a stripe was committed.
    coded: BTreeSet<BlobId>,
    /// Data that was staged, and is not known to be discarded.
    staged: BTreeSet<DataId>,
    /// The shards in which a bit was flipped.
    rotten: BTreeSet<DataId>,
}

impl Stripes {
    pub(super) fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    pub(super) fn is_coded(&self, blob: BlobId) -> bool {
        self.coded.contains(&blob)
    }

    pub(super) fn has_stored(&self, node: NodeId) -> bool {
        self.stored.iter().any(|(holder, _)| *holder == node)
    }

    pub(super) fn note_stored(&mut self, node: NodeId, shard: DataId) {
        self.stored.insert((node, shard));
    }

    pub(super) fn note_deleted(&mut self, node: NodeId, shard: DataId) {
        self.deleted.insert((node, shard));
    }

    /// Checks the stripes of committed rows.
    pub(super) fn check(&mut self, known: &Known, oracle: &Oracle) -> Result<(), String> {
        for (blob, stripe) in &known.stripes {
            self.check_stored(*blob, stripe)?;
            self.coded.insert(*blob);
            if known.in_use.contains(&blob.data)
                && let Some(ShardRef { node, data }) =
                    stripe.shards.iter().find(|shard| self.deleted.contains(&(shard.node, shard.data)))
            {
                return Err(format!("{node} has deleted {data:?}, a shard of {blob:?}, which is in use"));
            }
        }
        for _ in self.staged.extract_if(.., |data| known.discarded.contains(data)) {
            oracle.saw("staged data discarded");
        }
        Ok(())
    }

    fn check_stored(&self, blob: BlobId, stripe: &StripeRecord) -> Result<(), String> {
        let stored = stripe.shards.iter().filter(|shard| self.stored.contains(&(shard.node, shard.data)));
        match stored.count() == stripe.code.width() {
            true => Ok(()),
            false => Err(format!("the stripe of {blob:?} names a shard that was never stored: {stripe:?}")),
        }
    }
}

/// The uploaded data that a command commits.
fn stored_data(body: &CommandBody) -> Option<&StoredData> {
    let data = match body {
        CommandBody::Object(ObjectCommand::PutObject(put)) => &put.object.data,
        CommandBody::Encryption(EncryptionCommand::EncryptVersion(encrypt)) => &encrypt.data,
        CommandBody::Import(ImportCommand::WriteVersion(WriteVersion {
            content: VersionContent::Object(object),
            ..
        })) => &object.data,
        CommandBody::Upload(UploadCommand::PutPart(part)) => return part.data.as_ref(),
        CommandBody::Thin(ThinCommand::RewriteVersions(rewrite)) => return Some(&rewrite.data),
        _ => return None,
    };
    if let NewData::Stored(stored) = data { Some(stored) } else { None }
}

/// The stripes that a command asks to commit.
fn new_stripes(body: &CommandBody) -> Vec<(BlobId, &StripeRecord)> {
    let (data, new) = match (body, stored_data(body)) {
        (CommandBody::Erasure(ErasureCommand::SetStripes(set)), _) => {
            return set.changes.iter().map(|change| (change.blob, &change.new)).collect();
        }
        (CommandBody::Erasure(ErasureCommand::StageStripes(stage)), _) => (stage.data, &stage.stripes),
        (_, Some(stored)) => (stored.data, &stored.stripes),
        (_, None) => return Vec::new(),
    };
    new.stripes.iter().map(|(chunk, stripe)| (BlobId { data, chunk: *chunk }, stripe)).collect()
}

impl Watch {
    /// The committed stripes of all data in use.
    pub fn stripes_in_use(&self) -> Vec<StripeRecord> {
        let state = &mut *self.lock();
        if let Err(wrong) = self.read_rows(state) {
            self.oracle.wrong(wrong);
        }
        let in_use = state.known.stripes().filter(|(blob, _)| state.known.is_in_use(**blob));
        in_use.map(|(_, stripe)| stripe.clone()).collect()
    }

    /// Takes the shards that a restore has named for stored, since it wrote them before any node ran.
    ///
    /// # Errors
    /// A row is corrupt.
    pub fn adopt_stripes(&self) -> Result<(), String> {
        let state = &mut *self.lock();
        state.known.update(&state.machines).map_err(|error| error.to_string())?;
        for shard in state.known.stripes().flat_map(|(_, stripe)| &stripe.shards) {
            state.stripes.note_stored(shard.node, shard.data);
        }
        Ok(())
    }

    /// A bit of a shard was flipped.
    pub fn note_rotten(&self, shard: DataId) {
        self.lock().stripes.rotten.insert(shard);
    }

    /// Whether a bit of a shard was flipped.
    pub fn is_rotten(&self, shard: DataId) -> bool {
        self.lock().stripes.rotten.contains(&shard)
    }

    /// A command is about to be proposed. From here on it may be committed.
    fn looks_at_proposal(&self, body: &CommandBody) {
        if let CommandBody::Cluster(ClusterCommand::SetNodeState(change)) = body {
            self.looks_at_node_state(change);
        }
        if let CommandBody::Thin(ThinCommand::RewriteVersions(rewrite)) = body {
            self.looks_at_rewrite(rewrite);
        }
        let state = &mut *self.lock();
        for (blob, stripe) in new_stripes(body) {
            self.looks_at_spread(state, blob, stripe);
            if let Err(wrong) = state.stripes.check_stored(blob, stripe) {
                self.oracle.wrong(wrong);
            }
        }
    }

    /// Counts what an applied command did, for the sweep's coverage.
    fn looks_at_outcome(&self, body: &CommandBody, done: &Done) {
        match (body, done) {
            (CommandBody::Erasure(ErasureCommand::SetStripes(set)), Done::StripesSet { refused }) => {
                for (position, change) in (0u32..).zip(&set.changes) {
                    if refused.iter().any(|(at, _)| *at == position) {
                        self.oracle.saw("stripe change refused");
                    } else {
                        self.lock().stripes.coded.insert(change.blob);
                        self.oracle.saw(self.kind_of(change));
                        if self.lock().rewrites.thin.contains(&change.blob.data) {
                            self.oracle.saw("thin data coded");
                        }
                    }
                }
            }
            (CommandBody::Erasure(ErasureCommand::StageStripes(stage)), _)
                if !stage.stripes.stripes.is_empty() =>
            {
                self.lock().stripes.staged.insert(stage.data);
                self.oracle.saw("stripes staged");
            }
            (CommandBody::Thin(ThinCommand::RewriteVersions(rewrite)), _) => self.count_rewrite(rewrite),
            (_, Done::StripesDropped { shards, .. }) if !shards.is_empty() => {
                self.oracle.saw("stripes dropped");
            }
            (CommandBody::Data(DataCommand::Discard(discard)), _)
                if discard.data.iter().any(|(data, _)| data.is_shard()) =>
            {
                self.oracle.saw("shards of an upload discarded");
            }
            _ => match stored_data(body).map(|stored| &stored.stripes) {
                Some(stripes) if stripes.staged_before > 0 => self.oracle.saw("staged data committed"),
                Some(stripes) if !stripes.is_empty() => self.oracle.saw("coded on arrival"),
                Some(_) | None => {}
            },
        }
    }

    fn kind_of(&self, change: &StripeChange) -> &'static str {
        let nodes: Vec<NodeId> = self.lock().machines.iter().map(|machine| machine.node()).collect();
        let is_wiped = |shard: &ShardRef| !nodes.contains(&shard.node);
        let is_mended = |shard: &ShardRef| self.is_rotten(shard.data) && !change.new.shards.contains(shard);
        match &change.seen {
            None => "coded in the background",
            Some(seen) if seen.code != change.new.code => "stripe recoded",
            Some(seen) if seen.shards.iter().any(is_mended) => "rotten shard replaced",
            Some(seen) if seen.shards.iter().any(is_wiped) => "shard repaired",
            Some(_) => "shard moved",
        }
    }
}

/// The metadata layer of a process whose stripes are watched.
pub struct Witness {
    /// The real one.
    pub metadata: Arc<dyn Metadata>,
    /// Who looks.
    pub watch: Arc<Watch>,
}

#[async_trait]
impl MetadataDelegate for Witness {
    fn inner(&self) -> &dyn Metadata {
        &*self.metadata
    }

    async fn propose(&self, group: GroupId, proposal: Proposal) -> Result<Outcome, MetadataError> {
        let body = proposal.body.unguarded().clone();
        self.watch.looks_at_proposal(&body);
        let outcome = self.metadata.propose(group, proposal).await?;
        if let Ok(done) = &outcome {
            self.watch.looks_at_outcome(&body, done);
            if matches!(body, CommandBody::Data(DataCommand::ForgetDeletions(_))) {
                self.watch.oracle.saw("deletion left to a node");
            }
        }
        Ok(outcome)
    }

    /// A row that a process has seen is committed, even if a power cut then takes it from the only machine that had applied it.
    async fn query(&self, group: GroupId, query: Query) -> Result<Answer, MetadataError> {
        let blobs = if let Query::GetStripes(get) = &query { get.blobs.clone() } else { Vec::new() };
        let answer = self.metadata.query(group, query).await?;
        if let Answer::GetStripes(rows) = &answer {
            let coded = blobs.into_iter().zip(rows).filter(|(_, row)| row.is_some());
            self.watch.lock().stripes.coded.extend(coded.map(|(blob, _)| blob));
        }
        if let Answer::ListForms(Some(page)) = &answer {
            self.watch.lock().rewrites.note_forms(&page.forms);
        }
        Ok(answer)
    }
}
