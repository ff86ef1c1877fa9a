//! Finds a bucket's route, and queries or commands its group along it. A stale route is looked up again, unless the reference is
//! bound to it.

use crate::handle::Objects;
use crate::metadata::ProposeError;
use crate::mutant::Mutant;
use crate::route::{BucketRef, Freshness, Route, no_such_bucket};
use esker_index::command::CommandBody;
use esker_index::outcome::{Done, Refusal};
use esker_index::query::{BucketSummary, GetBucket, GetDirectoryEntry, GetOrigin, TypedQuery};
use esker_index::records::{DirectoryEntry, DirectoryState, OriginRecord};
use esker_s3::S3Error;
use esker_types::{BucketId, BucketName, FormatLevel, GroupId};

impl Objects {
    /// The directory's entry of a name, visible to clients or not.
    pub async fn directory_entry(&self, name: &BucketName) -> Result<Option<DirectoryEntry>, S3Error> {
        let query = GetDirectoryEntry { name: name.clone() };
        // In a box of its own, since what finds its route in the cache would otherwise be larger for it.
        Box::pin(self.metadata.ask(GroupId::DIRECTORY, query)).await
    }

    /// The account whose bucket has a name, as rows call it; none if there is no such bucket. It gives no access to the bucket.
    pub async fn owner_of_name(&self, name: &BucketName) -> Result<Option<String>, S3Error> {
        let entry = self.directory_entry(name).await?;
        Ok(entry.filter(|entry| entry.state == DirectoryState::Active).map(|entry| entry.owner))
    }

    /// A bucket's route.
    pub async fn route(&self, bucket: &BucketRef) -> Result<(Route, Freshness), S3Error> {
        match bucket.bound.filter(|_| !Mutant::FollowName.is_planted()) {
            Some(route) => Ok((route, Freshness::Fresh)),
            None => self.route_of_name(bucket).await,
        }
    }

    /// The route of the bucket that has a name, from the cache or the directory.
    pub async fn route_of_name(&self, name: &BucketName) -> Result<(Route, Freshness), S3Error> {
        match self.routes.with(|routes| routes.get(name)) {
            Some(route) => Ok((route, Freshness::Cached)),
            None => Ok((self.fresh_route(name).await?, Freshness::Fresh)),
        }
    }

    /// A bucket's route, from the directory.
    pub async fn fresh_route(&self, name: &BucketName) -> Result<Route, S3Error> {
        match self.directory_entry(name).await? {
            Some(entry) if entry.state == DirectoryState::Active => {
                let route = Route { bucket: entry.id, group: entry.group };
                self.routes.with(|routes| routes.insert(name.clone(), route));
                Ok(route)
            }
            _ => Err(no_such_bucket(name)),
        }
    }

    /// The route to use after `route` led nowhere.
    ///
    /// # Errors
    /// `NoSuchBucket` if there is no other.
    async fn next_route(
        &self,
        name: &BucketName,
        route: Route,
        freshness: Freshness,
    ) -> Result<Route, S3Error> {
        self.routes.forget(name, route);
        if freshness == Freshness::Fresh {
            return Err(no_such_bucket(name));
        }
        let next = self.fresh_route(name).await?;
        if next == route {
            // The directory still has the name, but the incarnation is sealed: the bucket is being deleted.
            self.routes.forget(name, route);
            return Err(no_such_bucket(name));
        }
        Ok(next)
    }

    /// A bucket's state.
    pub async fn bucket(&self, name: &BucketRef) -> Result<(Route, BucketSummary), S3Error> {
        self.ask(name, |bucket| GetBucket { bucket }).await
    }

    /// A bucket's import; none if it was never imported.
    pub(crate) async fn origin(&self, name: &BucketRef) -> Result<Option<OriginRecord>, S3Error> {
        let (Route { group, .. }, _) = self.route(name).await?;
        if self.metadata.level(group) < FormatLevel::Five {
            return Ok(None);
        }
        Ok(self.ask(name, |bucket| GetOrigin { bucket }).await?.1)
    }

    /// Asks a bucket's group a query whose answer is none if the incarnation is gone.
    ///
    /// # Errors
    /// `NoSuchBucket`, and `NotImplemented` if the group's format level is too low for the query.
    pub async fn ask<T, Q: TypedQuery<Answer = Option<T>>>(
        &self,
        name: &BucketRef,
        query: impl Fn(BucketId) -> Q,
    ) -> Result<(Route, T), S3Error> {
        let (mut route, mut freshness) = self.route(name).await?;
        loop {
            if Q::LEVEL > FormatLevel::One {
                self.metadata.needs_level(route.group, Q::LEVEL)?;
            }
            if let Some(answer) = self.metadata.ask(route.group, query(route.bucket)).await? {
                return Ok((route, answer));
            }
            route = self.next_route(name, route, freshness).await?;
            freshness = Freshness::Fresh;
        }
    }

    /// Commits a command of a bucket; `command` must name no stored data, since a refusal settles that.
    pub async fn command(
        &self,
        name: &BucketRef,
        command: impl Fn(BucketId) -> CommandBody,
    ) -> Result<Done, S3Error> {
        let (mut route, mut freshness) = self.route(name).await?;
        loop {
            match self.metadata.propose(route.group, command(route.bucket), None).await {
                Err(ProposeError::Refused(Refusal::NoSuchBucket)) => {
                    route = self.next_route(name, route, freshness).await?;
                    freshness = Freshness::Fresh;
                }
                other => return other.map_err(crate::refusal::s3_error),
            }
        }
    }
}
