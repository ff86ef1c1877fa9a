//! `/_esker/Mirrors`: operators list, add, change, promote and discard mirrors (changes 34).

use super::show::describe;
use super::{Mirrors, dated_ahead, link_of, remote};
use crate::request::{bucket_name, flag, may_create, required};
use esker_access::Action;
use esker_client::api::Call;
use esker_client::api::mirrors::{KEEP_DEFAULT, Keep, Mirror, READER_PREFIX, SourceBuckets};
use esker_index::command::{MirrorChange, SealBucket, StartMirror};
use esker_index::outcome::Refusal;
use esker_index::query::GetMirror;
use esker_index::records::{Keeping, MirrorLink, MirrorSource, MirrorStage};
use esker_objects::authorize::Sender;
use esker_objects::metadata::ProposeError;
use esker_objects::new_bucket::{Beginnings, Creation, NewBucket};
use esker_objects::refusal::{refused, s3_error};
use esker_objects::route::BucketRef;
use esker_objects::targets::target_id;
use esker_s3::notification::is_target_name;
use esker_s3::request::query::Query;
use esker_s3::request::view::SEPARATOR;
use esker_s3::{ErrorCode, S3Error};
use esker_types::{BucketName, Timestamp, VersioningState};
use tracing::Instrument as _;

/// The least limit of a rate, in bytes a second. Below it a source would take its mirror for stalled.
const RATE_MIN: u64 = 64 << 10;

/// Returns the JSON reply: a list, or the mirror as it is after the action.
pub(crate) async fn answer(
    all: &Mirrors,
    sender: &Sender<'_>,
    call: Call,
    given: &Query,
) -> Result<String, S3Error> {
    let bucket = match call {
        Call::ListMirrors => return call.reply(&all.overview().await?),
        Call::ListSources => {
            let name = required(given, "target")?;
            let found = remote::buckets(all.deliveries.store_client(&all.target(name)?).await?, name).await?;
            return call.reply(&SourceBuckets { buckets: found.iter().map(ToString::to_string).collect() });
        }
        _ => bucket_name(required(given, "bucket")?)?,
    };
    call.reply(&match call {
        Call::AddMirror => all.add(sender, &bucket, given).await?,
        Call::SetMirror => {
            let change = MirrorChange::Set { keep_seconds: keep(given)?, rate: rate(given)? };
            all.change(all.objects.fresh_route(&bucket).await?, change).await?;
            all.show(&bucket, false).await?
        }
        Call::Demote => {
            let of = bucket_name(required(given, "of")?)?;
            all.demote(sender, &bucket, given.get("target"), (of, given.get("reader"))).await?
        }
        Call::Promote => all.promote(&bucket, flag(given, "force")?, flag(given, "with-settings")?).await?,
        Call::DismissWarnings => {
            return call.reply(&all.dismiss(all.objects.fresh_route(&bucket).await?).await?);
        }
        Call::DiscardMirror => all.discard(&bucket).await?,
        Call::ShowMirror => all.show(&bucket, sender.may_operate(Action::ManageMirrors).is_ok()).await?,
        _ => return Err(ErrorCode::InternalError.into()),
    })
}

pub(super) fn seconds(keep: Keep) -> u32 {
    match keep {
        Keep::Nothing => 0,
        Keep::Seconds(seconds) => seconds,
        Keep::Forever => Keeping::FOREVER,
    }
}

fn keep(given: &Query) -> Result<Option<u32>, S3Error> {
    let invalid =
        |text| S3Error::invalid_argument("keep", text, "It must be a number of seconds, or forever");
    given.get("keep").map(|text| Keep::parse(text).map(seconds).ok_or_else(|| invalid(text))).transpose()
}

fn rate(given: &Query) -> Result<Option<u64>, S3Error> {
    let invalid = |text| {
        S3Error::invalid_argument(
            "rate",
            text,
            "The rate must be at least 64 KiB a second, or 0 for no limit",
        )
    };
    let parse = |text: &str| text.parse().ok().filter(|rate| *rate == 0 || *rate >= RATE_MIN);
    given.get("rate").map(|text| parse(text).ok_or_else(|| invalid(text))).transpose()
}

impl Mirrors {
    /// The id of the first account's target with this name.
    pub(super) fn target(&self, name: &str) -> Result<String, S3Error> {
        match is_target_name(name) {
            true => Ok(target_id(self.objects.first_account().id, name)),
            false => Err(S3Error::invalid_argument(
                "target",
                name,
                "It must be the name of a target; see `esker target list`",
            )),
        }
    }

    /// A source with a reader of its own, which no earlier or later mirror shares.
    pub(super) fn new_source(&self, name: &BucketName, target: String, bucket: BucketName) -> MirrorSource {
        let reader = format!("{READER_PREFIX}{name}.{:016x}", self.objects.random.u64());
        MirrorSource { target, bucket, reader }
    }

    pub(super) async fn show(&self, name: &BucketName, with_settings: bool) -> Result<Mirror, S3Error> {
        let (_, (status, settings)) =
            self.objects.ask(&BucketRef::by_name(name), |bucket| GetMirror { bucket, with_settings }).await?;
        if !status.record.has_mirrored() {
            return Err(refused(Refusal::NotAMirror));
        }
        Ok(describe(&status, &settings, self.objects.now()))
    }

    async fn add(&self, sender: &Sender<'_>, name: &BucketName, given: &Query) -> Result<Mirror, S3Error> {
        let objects = &*self.objects;
        let (keep_seconds, rate) =
            (keep(given)?.unwrap_or(seconds(KEEP_DEFAULT)), rate(given)?.filter(|rate| *rate > 0));
        let source = self.new_source(
            name,
            self.target(required(given, "target")?)?,
            bucket_name(required(given, "of")?)?,
        );
        if name.as_str().contains(SEPARATOR) {
            let message = format!("A bucket's name must not contain {SEPARATOR}, which names views");
            return Err(S3Error::invalid_argument("bucket", name.as_str(), message));
        }
        let creator = may_create(sender, name).await?;
        let owner = objects.identities.latest().owner_name(creator.account().ok_or(ErrorCode::AccessDenied)?);
        // A client that goes away drops its request, which must not leave a reader or a bucket without their mirror.
        let (all, name) = (self.clone(), name.clone());
        let create = async move { all.create(&name, &owner, source, keep_seconds, rate).await };
        objects.tasks.spawn(create.in_current_span()).await.map_err(|_| ErrorCode::InternalError)?
    }

    /// Adds the reader at the source, creates the bucket, and makes it a mirror.
    async fn create(
        &self,
        name: &BucketName,
        owner: &str,
        source: MirrorSource,
        keep_seconds: u32,
        rate: Option<u64>,
    ) -> Result<Mirror, S3Error> {
        let objects = &*self.objects;
        let exists = || {
            let message = format!(
                "The bucket {name} already exists. It may be this mirror, since even an interrupted command adds it; see \
                 `esker mirror status`. Otherwise choose another name: a mirror creates its own bucket."
            );
            S3Error::message(ErrorCode::BucketAlreadyOwnedByYou, message)
        };
        if objects.bucket(&BucketRef::by_name(name)).await.is_ok() {
            return Err(exists());
        }
        let remote = self.remote(&source).await?;
        let head = remote.attach().await?;
        let new = NewBucket {
            name,
            owner,
            beginnings: &Beginnings::default(),
            versioning: VersioningState::Unversioned,
        };
        let created = match objects.create_bucket(new).await {
            Ok(Creation::Created(route)) => Ok(route),
            created => created.and_then(|_| Err(exists())),
        };
        let started = match created {
            Ok(route) => {
                let date = head.state.date;
                let start =
                    StartMirror { bucket: route.bucket, source, state: head.state, keep_seconds, rate };
                match self.propose(route, start).await {
                    Ok(_) => Ok(route),
                    // The mirror may need its reader.
                    Err(ProposeError::Unknown) => {
                        return Err(remote.name_reader(s3_error(ProposeError::Unknown)));
                    }
                    Err(error) => {
                        if self.propose(route, SealBucket { bucket: route.bucket }).await.is_ok() {
                            let _ = objects.free_bucket_name(name, route).await;
                        }
                        Err(not_started(error, date))
                    }
                }
            }
            Err(error) => Err(error),
        };
        let route = match started {
            Ok(route) => route,
            Err(error) => return Err(remote.abandon(error).await),
        };
        self.hurry(route);
        Ok(describe(&self.status(route).await?, &head.settings, objects.now()))
    }

    async fn discard(&self, name: &BucketName) -> Result<Mirror, S3Error> {
        let route = self.objects.fresh_route(name).await?;
        let status = self.status(route).await?;
        let link = link_of(&status)?;
        if link.stage == MirrorStage::Open {
            let message = format!(
                "The mirror is complete, so its locks bind. Promote it with --force, give up any removed versions that it keeps \
                 with `esker mirror set {name} --keep-removed 0`, and then delete it like any bucket."
            );
            return Err(S3Error::message(ErrorCode::InvalidBucketState, message));
        }
        self.change(route, MirrorChange::Discard).await?;
        // The job for unfinished buckets frees the name after a crash.
        let _ = self.objects.free_bucket_name(name, route).await;
        // A paused mirror may be a restored copy, whose original still needs the reader.
        if !link.is_paused {
            self.detach(link).await;
        }
        Ok(describe(&status, &Vec::new(), self.objects.now()))
    }

    /// Removes the reader of a mirror that has ended.
    pub(super) async fn detach(&self, link: &MirrorLink) {
        if let Ok(remote) = self.remote(&link.source).await {
            remote.detach().await;
        }
    }
}

fn not_started(error: ProposeError, date: Timestamp) -> S3Error {
    let message = match error {
        ProposeError::Refused(Refusal::DateOutOfRange) => dated_ahead("last", Some(date)),
        ProposeError::Refused(Refusal::Malformed) => {
            "The source has described its bucket in a way that no bucket can be.".to_owned()
        }
        error => return s3_error(error),
    };
    S3Error::message(ErrorCode::InvalidRequest, message)
}
