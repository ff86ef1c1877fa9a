//! Creates a bucket: takes the name in the directory, opens the incarnation in the group that will order it, then shows it.

use crate::handle::Objects;
use crate::metadata::{ProposeError, unexpected};
use crate::refusal::s3_error;
use crate::route::Route;
use esker_index::command::{
    ActivateBucket, CreateBucket, InitialSettings, OpenBucket, Origin, PutVersioning, RemoveBucket,
};
use esker_index::outcome::{Done, Refusal};
use esker_index::query::GetBucket;
use esker_index::records::DirectoryState;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketLock, BucketName, FormatLevel, GroupId, VersioningState};
use futures::future::BoxFuture;

/// Tries to create a bucket whose name is being given back, or whose first creation was interrupted, before the
/// client is asked to try again.
const CREATE_TRIES: usize = 4;

/// What a bucket has from its first moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Beginnings {
    /// Its Object Lock.
    pub lock: Option<BucketLock>,
    /// Its configurations, but for those that every bucket has.
    pub settings: InitialSettings,
    /// What it is imported from. With one it is filling, and its import sets its versioning.
    pub origin: Option<Origin>,
}

/// A bucket to create.
#[derive(Clone, Copy, Debug)]
pub struct NewBucket<'a> {
    /// Its name.
    pub name: &'a BucketName,
    /// Its account, as rows name it.
    pub owner: &'a str,
    /// Its lock and configurations.
    pub beginnings: &'a Beginnings,
    /// Whether it keeps versions.
    pub versioning: VersioningState,
}

/// The result of [`Objects::create_bucket`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Creation {
    /// The bucket is new, and as requested.
    Created(Route),
    /// Its owner had it already.
    Existed,
}

impl Objects {
    /// Creates a bucket, or finishes a creation that stopped half-way.
    ///
    /// # Errors
    /// `BucketAlreadyExists` if another account has the name; `NotImplemented` until an upgrade is finished;
    /// `OperationAborted` if others keep creating and deleting it.
    pub fn create_bucket<'a>(&'a self, new: NewBucket<'a>) -> BoxFuture<'a, Result<Creation, S3Error>> {
        Box::pin(async move { self.create_bucket_in(new, self.metadata.group_for(new.name).await?).await })
    }

    /// The same in this group.
    pub fn create_bucket_in<'a>(
        &'a self,
        new: NewBucket<'a>,
        group: GroupId,
    ) -> BoxFuture<'a, Result<Creation, S3Error>> {
        Box::pin(async move {
            if *new.beginnings != Beginnings::default() {
                self.metadata.needs_level(GroupId::DIRECTORY, FormatLevel::Three)?;
            }
            for _ in 0..CREATE_TRIES {
                match take_name(self, new, group).await? {
                    Taken::Now(route, begun) => {
                        let is_as_asked = begun == *new.beginnings;
                        let shown = open_and_show(self, new, route, begun).await?;
                        if is_as_asked && shown == Shown::Yes {
                            return Ok(Creation::Created(route));
                        }
                        // Otherwise it was another's creation, which asked for something else. The next try finds what came of it.
                    }
                    Taken::Before(route) if is_open(self, route).await? => return Ok(Creation::Existed),
                    // Its deletion left the name taken.
                    Taken::Before(route) => self.free_bucket_name(new.name, route).await.map_err(s3_error)?,
                }
            }
            Err(ErrorCode::OperationAborted.into())
        })
    }

    /// Removes the name of a sealed incarnation from the directory.
    pub async fn free_bucket_name(&self, name: &BucketName, route: Route) -> Result<(), ProposeError> {
        self.routes.forget(name, route);
        let remove = RemoveBucket { name: name.clone(), bucket: route.bucket }.into();
        self.metadata.propose(GroupId::DIRECTORY, remove, None).await.map(|_| ())
    }
}

enum Taken {
    /// The name is this call's, to open with what the directory says.
    Now(Route, Beginnings),
    /// The account had it already, and it was shown.
    Before(Route),
}

async fn take_name(objects: &Objects, new: NewBucket<'_>, group: GroupId) -> Result<Taken, S3Error> {
    let NewBucket { name, owner, beginnings: asked, .. } = new;
    let Beginnings { lock, settings, origin } = asked.clone();
    let command =
        CreateBucket { name: name.clone(), owner: owner.to_owned(), group, lock, settings, origin }.into();
    match objects.metadata.propose(GroupId::DIRECTORY, command, None).await {
        Ok(Done::BucketCreating { bucket, group }) => Ok(Taken::Now(Route { bucket, group }, asked.clone())),
        Ok(other) => Err(unexpected(&other)),
        Err(ProposeError::Refused(Refusal::BucketAlreadyOwnedByYou { bucket, group })) => {
            let route = Route { bucket, group };
            match objects.directory_entry(name).await? {
                // Another's creation stopped half-way, or is under way. Finishing it twice is harmless, as long as both
                // give the bucket the same lock and settings: whoever asked for them is told that they are there.
                Some(entry) if entry.id == bucket && entry.state == DirectoryState::Creating => {
                    let begun =
                        Beginnings { lock: entry.lock, settings: entry.settings, origin: entry.origin };
                    Ok(Taken::Now(route, begun))
                }
                // It was shown, and may be deleted by now.
                _ => Ok(Taken::Before(route)),
            }
        }
        Err(error) => Err(s3_error(error)),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Yes,
    /// The name was given back meanwhile.
    No,
}

async fn open_and_show(
    objects: &Objects,
    NewBucket { name, owner, versioning: state, .. }: NewBucket<'_>,
    route: Route,
    Beginnings { lock, settings, origin }: Beginnings,
) -> Result<Shown, S3Error> {
    let Route { bucket, group } = route;
    let keeps_versions = state != VersioningState::Unversioned && origin.is_none();
    let open =
        OpenBucket { bucket, name: name.clone(), owner: owner.to_owned(), lock, settings, origin }.into();
    objects.metadata.propose(group, open, None).await.map_err(s3_error)?;
    // Before anybody sees the bucket, so that no write to it goes without a version.
    if keeps_versions {
        let keep = PutVersioning { bucket, state, mfa_delete: None }.into();
        match objects.metadata.propose(group, keep, None).await {
            Ok(_) => {}
            Err(ProposeError::Refused(Refusal::NoSuchBucket)) => return Ok(Shown::No),
            Err(error) => return Err(s3_error(error)),
        }
    }
    let show = ActivateBucket { name: name.clone(), bucket }.into();
    match objects.metadata.propose(GroupId::DIRECTORY, show, None).await {
        Ok(_) => Ok(Shown::Yes),
        Err(ProposeError::Refused(Refusal::NoSuchBucket)) => Ok(Shown::No),
        Err(error) => Err(s3_error(error)),
    }
}

/// Whether the incarnation is there, and not sealed by a deletion.
async fn is_open(objects: &Objects, route: Route) -> Result<bool, S3Error> {
    let query = GetBucket { bucket: route.bucket };
    Ok(objects.metadata.ask(route.group, query).await?.is_some())
}
