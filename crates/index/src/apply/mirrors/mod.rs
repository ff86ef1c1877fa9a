//! The life of a mirror: starting it, steering it, and exchanging roles with its source (changes 18, 22, 24, 25).

mod copy;
mod replay;
pub(crate) mod steps;
mod version;

use super::{Applied, Context, buckets, changes, done, forks, kept, locks, or_refuse, refuse, snapshots};
use crate::change::{Change, Configuration};
use crate::command::{AdvanceMirror, ChangeMirror, CommandBody, Handover, MirrorChange, StartMirror};
use crate::feed::Feed;
use crate::keys;
use crate::mirrors;
use crate::outcome::Refusal;
use crate::records::{
    BucketRecord, CopyCursor, FeedPhase, ForkRecord, FormerSource, HistoryRecord, InitialSettings, Keeping,
    MirrorLink, MirrorRecord, MirrorSource, MirrorStage, MirrorWarnings, Origin, OriginRecord, PastRecord,
    Position, ReaderRecord, ReaderState, Role, SettingKind, SourceCheck, SourceState,
};
use crate::rows::RowsError;
use crate::store::{history, load, rows_under};
use esker_types::version::SEQUENCE_MAX;
use esker_types::{BucketId, MfaDelete, Sequence, Timestamp, VersioningState};

type Checked<T> = Result<Result<T, Refusal>, RowsError>;

/// A bucket and its mirror row, to be changed and saved together.
struct Mirror {
    id: BucketId,
    bucket: BucketRecord,
    record: MirrorRecord,
}

impl Mirror {
    fn load(context: &Context<'_>, id: BucketId) -> Checked<Mirror> {
        let bucket = or_refuse!(context.bucket_in_phase(id)?);
        Ok(Ok(Mirror { id, bucket, record: mirrors::record(context.rows, id)? }))
    }

    fn link(&mut self) -> Result<&mut MirrorLink, Refusal> {
        self.record.link.as_mut().ok_or(Refusal::NotAMirror)
    }

    /// Sets the period. One that goes on keeps the states that it covers already.
    fn keep(&mut self, seconds: u32, promoted: Option<Timestamp>) {
        let from = self.record.keeping.map_or(self.bucket.sequence, |keeping| keeping.from);
        self.record.keeping = (seconds > 0).then_some(Keeping { seconds, from, promoted });
    }

    fn save(mut self, context: &mut Context<'_>) -> Applied {
        context.save(keys::mirror(self.id), &self.record);
        let role = self.record.link.as_ref().map_or(Role::Primary, MirrorLink::role);
        if role != self.bucket.mirror.role {
            // Gateways notice the new role by the count.
            (self.bucket.mirror.role, self.bucket.settings) = (role, self.bucket.settings + 1);
            context.save_bucket(self.id, &self.bucket);
        }
        kept::review(context, self.id, &mut self.bucket)?;
        done()
    }
}

/// Whether a source may have given this date by now (changes 18).
fn is_due(context: &Context<'_>, date: Timestamp) -> bool {
    date <= context.time().plus_millis(AdvanceMirror::AHEAD_MILLIS_MAX)
}

/// Whether a bucket may begin to follow a source.
fn check_new_link(
    context: &Context<'_>,
    mirror: &Mirror,
    source: &MirrorSource,
    ancestors: &[BucketId],
) -> Checked<()> {
    if mirror.bucket.mirror.role != Role::Primary {
        refuse!(Refusal::BucketIsMirror);
    }
    let is_bounded = ancestors.len() <= MirrorRecord::ANCESTORS_MAX
        && ReaderRecord::is_name(&source.reader)
        && source.target.len() <= ReaderRecord::NAME_BYTES_MAX;
    if !is_bounded {
        refuse!(Refusal::Malformed);
    }
    if mirrors::all(context.rows)?.iter().filter(|(_, it)| it.link.is_some()).count()
        >= MirrorRecord::PER_GROUP_MAX
    {
        refuse!(Refusal::TooManyMirrors);
    }
    forks::check_lasting(context, (mirror.id, &mirror.bucket))
}

pub(crate) fn start(context: &mut Context<'_>, command: &StartMirror) -> Applied {
    let StartMirror { bucket: id, ref source, ref state, keep_seconds, rate } = *command;
    let SourceState { position: Position { sequence, mark }, date, versioning, boundary, .. } = *state;
    let mut mirror = or_refuse!(Mirror::load(context, id)?);
    or_refuse!(check_new_link(context, &mirror, source, &state.ancestors)?);
    let is_new = mirror.bucket.sequence == Sequence(0)
        && (mirror.bucket.feed, mirror.bucket.lock, mirror.bucket.snapshots.pins)
            == (FeedPhase::Never, None, 0)
        && rows_under(context.rows, &keys::bucket_uploads(id), 1)?.is_empty();
    if !is_new {
        refuse!(Refusal::BucketNotEmpty);
    }
    or_refuse!(locks::check(state.lock));
    let is_valid = sequence.0 <= SEQUENCE_MAX / 2
        && boundary.is_none_or(|boundary| boundary <= sequence && boundary.0 <= date.0)
        && (state.lock.is_none() || versioning == VersioningState::Enabled);
    if !is_valid {
        refuse!(Refusal::Malformed);
    }
    if !is_due(context, date) {
        refuse!(Refusal::DateOutOfRange);
    }

    let bucket = &mut mirror.bucket;
    let days = HistoryRecord { days: state.history_days, ..HistoryRecord::default() };
    let given = [Configuration::Versioning(versioning, state.mfa_delete), Configuration::History(&days)];
    for configuration in given.into_iter().chain(state.lock.map(Configuration::Lock)) {
        changes::commit(context, id, bucket, Change::Configured(configuration));
    }
    if let Some(boundary) = boundary {
        changes::commit(context, id, bucket, Change::Filled(boundary));
        let origin = Origin {
            source: format!("the source of the mirror, {}", source.bucket),
            created: context.time(),
        };
        context.save(keys::origin(id), &OriginRecord { origin, boundary: Some(boundary) });
    }
    (bucket.sequence, bucket.last_modified) = (sequence, date);
    context.save_bucket(id, bucket);
    if versioning != VersioningState::Unversioned {
        // The end of the copy sets where it is exact.
        let (exact_from, exact_since, first_removal) = (Sequence(0), Timestamp(0), Sequence(sequence.0 + 1));
        context.save(keys::past(id), &PastRecord { exact_from, exact_since, removals: 0, first_removal });
    }
    let stage = MirrorStage::Copying(CopyCursor::Versions(None));
    let link = MirrorLink { rate, ..MirrorLink::new(source.clone(), stage, sequence, mark) };
    mirror.record =
        MirrorRecord { link: Some(link), ancestors: state.ancestors.clone(), ..MirrorRecord::default() };
    mirror.keep(keep_seconds, None);
    mirror.save(context)
}

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeMirror) -> Applied {
    let mut mirror = or_refuse!(Mirror::load(context, command.bucket)?);
    match &command.change {
        MirrorChange::Demote { source, successor, ancestors, keep_seconds } => {
            or_refuse!(demote(context, &mut mirror, source, successor, ancestors)?);
            mirror.keep(*keep_seconds, None);
        }
        MirrorChange::Promote { handover, settings } => {
            or_refuse!(promote(context, &mut mirror, *handover, settings)?);
        }
        MirrorChange::Discard => return discard(context, mirror),
        MirrorChange::Set { keep_seconds, rate } => {
            let keeping = mirror.record.keeping;
            if mirror.record.link.is_none() && (keeping.is_none() || rate.is_some()) {
                refuse!(Refusal::NotAMirror);
            }
            if let Some((link, rate)) = mirror.record.link.as_mut().zip(*rate) {
                (link.rate, link.claim) = (Some(rate).filter(|rate| *rate > 0), 0);
            }
            if let Some(seconds) = *keep_seconds {
                mirror.keep(seconds, keeping.and_then(|keeping| keeping.promoted));
            }
        }
        MirrorChange::Pause(is_paused) => {
            let link = or_refuse!(mirror.link());
            (link.is_paused, link.claim) = (*is_paused, 0);
        }
        MirrorChange::Claim { heartbeat, claim } => {
            let link = mirror.link().ok().filter(|link| link.heartbeat == *heartbeat && !link.is_paused);
            let link = or_refuse!(link.ok_or(Refusal::JobChanged));
            (link.claim, link.heartbeat) = (*claim, heartbeat.wrapping_add(1));
        }
        MirrorChange::Force { settings, must_notify } => {
            let (source, sequence) = (or_refuse!(mirror.link()).source.clone(), mirror.bucket.sequence);
            or_refuse!(promote(context, &mut mirror, None, settings)?);
            let check = SourceCheck { must_notify: *must_notify, ..SourceCheck::default() };
            mirror.record.warnings.former_source =
                Some(FormerSource { source, sequence, heartbeat: 0, check });
        }
        MirrorChange::Checked { heartbeat, check } => {
            let former = mirror.record.warnings.former_source.take_if(|it| it.heartbeat == *heartbeat);
            let (former, heartbeat) =
                (or_refuse!(former.ok_or(Refusal::JobChanged)), heartbeat.wrapping_add(1));
            mirror.record.warnings.former_source =
                check.clone().map(|check| FormerSource { heartbeat, check, ..former });
        }
        MirrorChange::MirrorPromoted { reader, sequence } => {
            // A reader that has moved on belongs to a mirror that still follows. A restored copy of that one was promoted.
            let row: Option<ReaderRecord> = load(context.rows, &keys::reader(mirror.id, reader))?;
            if mirror.record.link.is_some() || row.is_some_and(|it| it.position.sequence > *sequence) {
                return done();
            }
            mirror.record.warnings.promoted_mirror = Some((reader.clone(), *sequence));
        }
        MirrorChange::NewDenies => mirror.record.warnings.has_new_denies = true,
        MirrorChange::Dismiss => mirror.record.warnings = MirrorWarnings::default(),
    }
    mirror.save(context)
}

fn demote(
    context: &Context<'_>,
    mirror: &mut Mirror,
    source: &MirrorSource,
    successor: &str,
    ancestors: &[BucketId],
) -> Checked<()> {
    let mut ancestors = [&mirror.record.ancestors, ancestors].concat();
    ancestors.sort();
    ancestors.dedup();
    or_refuse!(check_new_link(context, mirror, source, &ancestors)?);
    or_refuse!(snapshots::check_mfa(context, &mirror.bucket));
    let reader: Option<ReaderRecord> = load(context.rows, &keys::reader(mirror.id, successor))?;
    let is_mirrored = reader.is_some_and(|it| it.mirrored_at.is_some() && it.state == ReaderState::Active);
    let Some(feed) = Feed::load(context.rows, mirror.id, &mirror.bucket)?.filter(|_| is_mirrored) else {
        refuse!(Refusal::NoSuchReader)
    };
    let Position { sequence, mark } = feed.end(context.rows)?;
    let link = MirrorLink::new(source.clone(), MirrorStage::Open, sequence, mark);
    mirror.record.link =
        Some(MirrorLink { horizon: context.time(), successor: Some(successor.to_owned()), ..link });
    mirror.record.ancestors = ancestors;
    Ok(Ok(()))
}

fn promote(
    context: &mut Context<'_>,
    mirror: &mut Mirror,
    handover: Option<Handover>,
    settings: &InitialSettings,
) -> Checked<()> {
    let (id, sequence) = (mirror.id, mirror.bucket.sequence);
    let link = or_refuse!(mirror.link());
    if link.stage != MirrorStage::Open {
        refuse!(Refusal::MirrorFilling);
    }
    if handover.is_some_and(|handover| handover.position != Position { sequence, mark: link.mark }) {
        refuse!(Refusal::PreconditionFailed);
    }
    if handover.is_some_and(|handover| context.time() < handover.horizon) {
        refuse!(Refusal::TooEarly);
    }
    if settings.iter().any(|(_, value)| value.len() > CommandBody::SETTING_BYTES_MAX) {
        refuse!(Refusal::Malformed);
    }
    let has_rules = settings.iter().any(|(kind, _)| *kind == SettingKind::LIFECYCLE);
    if has_rules && mirror.bucket.mfa_delete == Some(MfaDelete::Enabled) {
        refuse!(Refusal::MfaDeleteOrLifecycle);
    }

    let paused = HistoryRecord { is_lifecycle_paused: true, ..history(context.rows, id)? };
    let given = settings.iter().map(|(kind, value)| Configuration::Setting(*kind, Some(value)));
    for configuration in given.chain(has_rules.then_some(Configuration::History(&paused))) {
        changes::commit(context, id, &mut mirror.bucket, Change::Configured(configuration));
    }
    mirror.record.link = None;
    mirror.keep(mirror.record.keeping.map_or(0, |keeping| keeping.seconds), Some(context.time()));
    Ok(Ok(()))
}

/// Locks bind only once a mirror is open, as after an import.
fn discard(context: &mut Context<'_>, mut mirror: Mirror) -> Applied {
    if or_refuse!(mirror.link()).stage == MirrorStage::Open {
        refuse!(Refusal::PreconditionFailed);
    }
    let Mirror { id, bucket, .. } = mirror;
    context.rows.delete(keys::mirror(id));
    buckets::seal_unchecked(context, id, bucket)?;
    // It is purged like a discarded fork, whose row has the position.
    let purged_to = bytes::Bytes::new();
    context.save(
        keys::fork(id),
        &ForkRecord { source: id, at: Sequence(0), has_pin: false, expires: None, purged_to },
    );
    done()
}
