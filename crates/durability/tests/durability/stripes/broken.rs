//! The checks that a world can do without, one at a time.

/// One check taken away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Broken {
    /// New shards are not read back, however old they are.
    NoReadBack,
    /// They are read back first, and the deadline is fixed afterwards.
    ReadBackBeforeDeadline,
    /// The same shards are proposed under a new deadline, after another read.
    DeadlineRenewed,
    /// `SetStripes` does not compare the row with the one that its worker saw.
    RowUnchecked,
    /// `SetStripes` does not look at the data's row.
    DataUnchecked,
    /// New shard ids are accepted although they have rows.
    IdsUnchecked,
    /// Replaced shards are not listed as garbage.
    ReplacedNotListed,
    /// The walk deletes replaced shards without knowing that their change was applied.
    FreedUnconfirmed,
    /// It also deletes the shards that the change has kept.
    FreedWholeRow,
    /// A refusal lists all new shards, even those that have rows.
    RefusalListsAll,
    /// Replicas are deleted as soon as there is a stripe row.
    ShardsUnconfirmed,
    /// A coded blob may be written as replicas again, and its stripe dropped.
    ReturnToReplicas,
    /// Stripes are dropped as soon as their data is garbage.
    DropBeforeDue,
    /// The collector never drops stripes.
    StripesNotDropped,
    /// `Reclaim` trusts a collector that has seen the last stripe row go.
    ReclaimUnchecked,
    /// An upload commits a stripe that lacks a shard.
    PartialStripe,
    /// An upload's commands ignore how many stripes are staged.
    CountUnchecked,
    /// They only tell none from some.
    CountInexact,
    /// A refused `StageStripes` discards the data, as a refused version does.
    RefusedStageDiscardsData,
    /// The orphan sweep condemns staged data.
    StagedCondemned,
    /// The collector never discards staged data.
    StagedNotCollected,
    /// Walks and the counts of a node's shards leave out staged stripes.
    StagedSkipped,
    /// Groups accept shards on closed nodes.
    ClosingIgnored,
    /// Groups apply closings and reopenings in the order of arrival.
    ClosingsUnordered,
    /// A removal applies in a later drain than the one in which it was decided.
    RemovalOutlivesDrain,
    /// A walk right after the damage is the only one.
    WalkNotRepeated,
}
