//! Tells each group the quotas of accounts, and what those hold in the other groups (scale 7).

use crate::job::{LeaderJob, Pause};
use esker_cluster::{ClusterView, Interrupted};
use esker_index::command::{QuotaShare, ShareQuotas};
use esker_index::query::ListAccountQuotas;
use esker_index::records::AccountUsage;
use esker_rpc::Proposer;
use esker_types::GroupId;
use futures::future::BoxFuture;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

const INTERVAL: Duration = Duration::from_secs(1);
/// How long a group may take to answer or to commit. One without a majority delays each round by as much.
const DEADLINE: Duration = Duration::from_secs(2);

/// A group's accounts with quotas: their usage there, and the bytes that it was told of.
type Accounts = BTreeMap<String, (AccountUsage, u64)>;

/// Keeps the groups' shares of accounts in step.
pub(crate) struct AccountQuotas {
    proposer: Proposer,
    /// What each group said last.
    known: BTreeMap<GroupId, Accounts>,
}

impl AccountQuotas {
    pub(crate) fn new(proposer: Proposer) -> AccountQuotas {
        AccountQuotas { proposer, known: BTreeMap::new() }
    }

    async fn read(&self, group: GroupId) -> Result<Accounts, Interrupted> {
        let accounts = self.proposer.ask(group, ListAccountQuotas).await?;
        Ok(accounts.into_iter().map(|(owner, usage, elsewhere)| (owner, (usage, elsewhere))).collect())
    }

    async fn tell(&self, group: GroupId, shares: Vec<QuotaShare>) -> Result<(), Interrupted> {
        for some in shares.chunks(ShareQuotas::ACCOUNTS_MAX) {
            self.proposer
                .propose_within(DEADLINE, group, ShareQuotas { accounts: some.to_vec() }.into())
                .await??;
        }
        Ok(())
    }
}

impl LeaderJob for AccountQuotas {
    fn pause(&self, _view: &ClusterView) -> Pause {
        Pause::Interval(INTERVAL)
    }

    fn round<'a>(&'a mut self, view: &'a ClusterView) -> BoxFuture<'a, Result<(), Interrupted>> {
        Box::pin(async move {
            let groups = view.raft_groups().open();
            if groups.len() == 1 {
                return Ok(());
            }
            let directory = self.read(GroupId::DIRECTORY).await?;
            let has_quotas = !directory.is_empty();
            self.known.insert(GroupId::DIRECTORY, directory);
            // Without any quota, a group is asked only until it is known to have none either.
            let asked = groups[1..]
                .iter()
                .filter(|group| has_quotas || self.known.get(group).is_none_or(|it| !it.is_empty()));
            let (this, mut answered) = (&*self, vec![GroupId::DIRECTORY]);
            let reads: Vec<_> = asked
                .map(|&group| async move { (group, timeout(DEADLINE, this.read(group)).await) })
                .collect();
            for (group, answer) in join_all(reads).await {
                if let Ok(Ok(accounts)) = answer {
                    self.known.insert(group, accounts);
                    answered.push(group);
                }
            }
            let is_complete = groups.iter().all(|group| self.known.contains_key(group));
            let told: Vec<_> = answered
                .into_iter()
                .map(|group| self.tell(group, news(&self.known, group, is_complete)))
                .collect();
            join_all(told).await.into_iter().collect()
        })
    }

    fn stand_by(&mut self) {
        self.known.clear();
    }
}

/// What a group has yet to be told. While another group's share is unknown, the bytes elsewhere only rise.
fn news(known: &BTreeMap<GroupId, Accounts>, group: GroupId, is_complete: bool) -> Vec<QuotaShare> {
    let (directory, own) = (&known[&GroupId::DIRECTORY], &known[&group]);
    let owners: BTreeSet<&String> = directory.keys().chain(own.keys()).collect();
    let share = |owner: &String| {
        let quota = directory.get(owner).and_then(|(usage, _)| usage.quota);
        let (had, told) = own.get(owner).map_or((None, 0), |(usage, told)| (usage.quota, *told));
        let others = known
            .iter()
            .filter(|(other, _)| **other != group)
            .filter_map(|(_, accounts)| accounts.get(owner));
        let sum = others.fold(0u64, |sum, (usage, _)| sum.saturating_add(usage.bytes));
        let elsewhere = if is_complete { sum } else { sum.max(told) };
        ((quota, elsewhere) != (had, told)).then(|| QuotaShare { owner: owner.clone(), quota, elsewhere })
    };
    owners.into_iter().filter_map(share).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // scale 7
    #[test]
    fn a_group_is_told_the_quota_and_the_other_groups_bytes() {
        let row = |bytes, quota, told| {
            Accounts::from([("a".to_owned(), (AccountUsage { bytes, quota: Some(quota) }, told))])
        };
        let told = |known: [Accounts; 3], is_complete| {
            let known = (0..).map(GroupId).zip(known).collect();
            news(&known, GroupId(1), is_complete)
                .into_iter()
                .map(|it| (it.quota, it.elsewhere))
                .collect::<Vec<_>>()
        };
        assert_eq!(told([row(1, 100, 0), Accounts::new(), row(20, 100, 0)], true), [(Some(100), 21)]);
        assert_eq!(told([row(1, 100, 0), row(5, 100, 21), row(20, 100, 0)], true), []);
        assert_eq!(told([row(1, 50, 0), row(5, 100, 21), row(20, 100, 0)], true), [(Some(50), 21)]);
        assert_eq!(told([row(1, 100, 0), row(5, 100, 90), row(20, 100, 0)], true), [(Some(100), 21)]);
        assert_eq!(told([row(1, 100, 0), row(5, 100, 90), row(20, 100, 0)], false), []);
        assert_eq!(told([Accounts::new(), row(5, 100, 21), Accounts::new()], true), [(None, 0)]);
    }
}
