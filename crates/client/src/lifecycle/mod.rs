//! What lifecycle rules do to a bucket's versions. It is decided by the same code as in the server.

mod simulation;
mod versions;

pub use simulation::{Effect, Simulation, Total};
pub use versions::{BucketState, Versions, object_size};

use crate::{Client, Error, Method, Request};
use esker_s3::lifecycle::{LifecycleConfiguration, TRANSITION_MINIMUM, TransitionMinimum};
use esker_s3::xml::read::lifecycle_rules;

impl Client {
    /// A bucket's own rules, if it has any.
    pub async fn lifecycle_rules(&self, bucket: &str) -> Result<Option<LifecycleConfiguration>, Error> {
        let Some(reply) = self.find(Request::bucket(Method::GET, bucket).flag("lifecycle")).await? else {
            return Ok(None);
        };
        let rules = lifecycle_rules(reply.body()).map_err(|_| Error::unreadable(reply.body()))?;
        let minimum = reply.headers().get(TRANSITION_MINIMUM).and_then(|value| value.to_str().ok());
        let transition_minimum = TransitionMinimum::parse(minimum).unwrap_or_default();
        Ok(Some(LifecycleConfiguration { rules, transition_minimum }))
    }
}
