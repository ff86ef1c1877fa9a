//! Which codes fit a cluster, and which one it gets by default (erasure 1, 2).

use super::topology::{LIMITED_FROM, hosts};
use super::{Code, Shares, Topology};
use std::fmt;

/// The data and parity shards that `auto` chooses from, widest first. The last stands for three replicas.
const AUTO: [(usize, usize); 6] = [(9, 3), (6, 2), (4, 2), (3, 2), (2, 2), (1, 2)];

/// The refusal of a code whose stripes can't be placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Misfit {
    code: Code,
    nodes: usize,
    alternative: Option<Code>,
}

impl Misfit {
    /// The most similar code that fits. There is one unless the cluster has fewer than two active nodes.
    pub fn alternative(&self) -> Option<Code> {
        self.alternative
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Misfit { code, nodes, alternative } = *self;
        write!(f, "{code} needs {} active storage nodes", code.width())?;
        if nodes < code.width() {
            write!(f, ", but the cluster has {nodes}")?;
        } else {
            write!(f, " with at most {} of them in any one host or zone", code.parity())?;
        }
        match alternative {
            Some(alternative) if alternative.parity() == 1 => write!(
                f,
                "; add nodes, or use {alternative} with --accept-single-parity, which survives only one failure"
            ),
            Some(alternative) => write!(f, "; use {alternative}, or add nodes"),
            None => write!(f, "; add nodes or disks"),
        }
    }
}

impl Topology {
    /// The nodes' shares and the usable space under a code, or why the code does not fit.
    pub fn shares(&self, code: Code) -> Result<Shares, Misfit> {
        self.fit(code).ok_or_else(|| Misfit {
            code,
            nodes: self.active().len(),
            alternative: self.alternative(code),
        })
    }

    /// The code that `auto` stands for; `None` means replicas (erasure 2).
    pub fn auto_code(&self) -> Option<Code> {
        let widest = self.auto_width();
        let codes = AUTO.iter().filter_map(|(data, parity)| Code::new(*data, *parity).ok());
        let fitting =
            codes.filter(|code| code.width() <= widest).filter_map(|code| Some((code, self.fit(code)?)));
        let (best, _) = fitting.max_by_key(|(code, shares)| (shares.usable_scaled(), code.width()))?;
        (best.data() > 1).then_some(best)
    }

    /// The widest stripe that `auto` considers. Beyond 4+2, it leaves a machine over to rebuild on.
    fn auto_width(&self) -> usize {
        let active = self.active();
        if self.hosts < LIMITED_FROM {
            width_for(active.len())
        } else if hosts(&active).all(|host| host.len() > 1) {
            width_for(self.hosts.max(6))
        } else {
            width_for(self.hosts)
        }
    }

    pub(super) fn fit(&self, code: Code) -> Option<Shares> {
        Shares::new(code, self.limits(code), &self.active())
    }

    /// Gives up data shards before parity, and offers plain copies (k = 1) only as a last resort.
    fn alternative(&self, code: Code) -> Option<Code> {
        let parities = (1..=code.parity()).rev();
        let narrower =
            parities.flat_map(|parity| (1..=code.data()).rev().map(move |data| Code::new(data, parity)));
        narrower.flatten().filter(|code| self.fit(*code).is_some()).min_by_key(|code| code.data() == 1)
    }
}

fn width_for(machines: usize) -> usize {
    if machines <= 6 { machines } else { machines - 1 }
}
