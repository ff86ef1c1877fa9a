//! Whether some state of a request's time explains its reply.

use super::State;
use super::model::{Bucket, Caller, Need, Right, Route};
use crate::clients::s3::{BodyTimes, Failure};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

/// A decision stands for so long without being repeated (access 6).
const FRESH_FOR: Duration = Duration::from_millis(100);

/// A visitor's request.
#[derive(Debug)]
pub(super) struct Visit {
    /// None for a stranger.
    pub(super) user: Option<usize>,
    /// The number of the bucket's name.
    pub(super) name: usize,
    pub(super) needs: Vec<Need>,
    /// A small PUT is decided anew, for whichever bucket has the name after its body.
    pub(super) is_bound_late: bool,
    pub(super) sent: Duration,
    pub(super) body: Arc<BodyTimes>,
}

/// The states that a request may have met.
#[derive(Debug)]
struct States {
    callers: Vec<Option<Caller>>,
    buckets: Vec<Option<Bucket>>,
}

impl States {
    /// The model's decision in each state that has both the caller and a bucket.
    fn decisions(&self, needs: &[Need]) -> Vec<bool> {
        let decide = |caller: Caller| {
            self.buckets
                .iter()
                .flatten()
                .map(move |bucket| needs.iter().all(|need| caller.may(*bucket, *need)))
        };
        self.callers.iter().flatten().copied().flat_map(decide).collect()
    }

    fn can_allow(&self, needs: &[Need]) -> bool {
        self.decisions(needs).contains(&true)
    }
}

impl Visit {
    fn states(&self, state: &State, time: &RangeInclusive<Duration>) -> States {
        let callers = self.user.map_or(vec![Some(Caller::STRANGER)], |user| state.users[user].1.during(time));
        States { callers, buckets: state.names[self.name].during(time) }
    }

    /// Returns what the reply shows, as an event.
    pub(super) fn judge(
        &self,
        state: &State,
        failure: Option<&Failure>,
        now: Duration,
    ) -> Result<&'static str, String> {
        let (needs, ever) = (&self.needs[..], self.states(state, &(self.sent..=now)));
        let at_head = self.states(state, &(self.sent..=self.body.first_read.get().copied().unwrap_or(now)));
        let fresh =
            self.body.last_byte.get().map_or(self.sent, |at| at.saturating_sub(FRESH_FOR).max(self.sent));
        let mut at_end = self.states(state, &(fresh..=now));
        let is_bound =
            |bucket: Bucket| at_head.buckets.iter().flatten().any(|it| it.incarnation == bucket.incarnation);
        at_end.buckets.retain(|bucket| self.is_bound_late || bucket.is_some_and(is_bound));
        let is_overtaken = at_head.can_allow(needs) && !at_end.can_allow(needs);
        // access 16: only those who may list learn that something is missing.
        let Need { right, route, key } = needs[0];
        let list = (right == Right::Read).then_some(Need { right: Right::List, route: Route::Plain, key });
        let with_list: Vec<Need> = needs.iter().copied().chain(list).collect();
        // A copy's target and its source are decided one after the other, so they may meet different states.
        let of_source: Vec<Need> = [needs[0]].into_iter().chain(list).collect();
        let may_begin = needs.iter().all(|need| ever.can_allow(&[*need]));
        let wrong = |what: &str| Err(format!("a request {what}: {self:?} at {now:?}, in {ever:?}"));
        let Some(failure) = failure else {
            return match at_end.can_allow(needs) {
                true if self.user.is_none() => Ok("stranger admitted"),
                true => Ok("user admitted"),
                false if at_end.buckets.is_empty() => wrong("reached a later bucket of the same name"),
                false if is_overtaken => wrong("outlived its permission"),
                false => wrong("was admitted without permission"),
            };
        };
        let is_blocked = needs.iter().any(|need| need.right == Right::Write && need.key.ends_with("sse-c"))
            && ever.buckets.iter().flatten().any(|bucket| bucket.blocks_sse_c);
        let (is_explained, event) = match (failure.code.as_str(), route) {
            _ if failure.is_transient() => (true, "visit failed"),
            // The moment or the version may not be there.
            ("NoSuchBucket", Route::Snapshot) | ("InvalidArgument" | "InvalidRequest", Route::View) => {
                (true, "view missing")
            }
            ("InvalidObjectState", Route::View) => (may_begin, "view missing"),
            ("NoSuchKey" | "NoSuchVersion", _) => (may_begin && ever.can_allow(&of_source), "absence told"),
            ("NoSuchBucket", _) => (ever.buckets.iter().any(Option::is_none), "bucket missing"),
            ("InvalidAccessKeyId", _) => (ever.callers.iter().any(Option::is_none), "removed user refused"),
            ("AccessDenied", _) => {
                (is_blocked || ever.decisions(&with_list).contains(&false), "visitor denied")
            }
            _ => (false, ""),
        };
        match is_explained {
            false => wrong(&format!("got {failure:?}, which no state explains")),
            true if !is_overtaken || failure.is_transient() => Ok(event),
            true if at_end.buckets.is_empty() => Ok("body outlasted its bucket"),
            true => Ok("body outlasted its permission"),
        }
    }
}
