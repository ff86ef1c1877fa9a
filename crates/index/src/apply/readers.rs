//! The named readers of change feeds (changes 2, 4).

use super::{Applied, Context, done, feed, kept, or_refuse, refuse};
use crate::command::{ChangeReader, ReaderChange};
use crate::feed::{Feed, readers};
use crate::keys;
use crate::outcome::Refusal;
use crate::records::{Attachments, BucketRecord, Position, ReaderRecord, ReaderState};
use crate::rows::RowsError;
use crate::store::load;
use esker_types::BucketId;

pub(crate) fn change(context: &mut Context<'_>, command: &ChangeReader) -> Applied {
    let ChangeReader { bucket: id, ref name, ref caller, may_change_others, change } = *command;
    let is_lag = |seconds: u32| (1..=ReaderRecord::LAG_SECONDS_MAX).contains(&seconds);
    if !ReaderRecord::is_name(name)
        || caller.len() > Attachments::AUTHOR_BYTES_MAX
        || matches!(change, ReaderChange::Add { lag_seconds_max: Some(seconds) } if !is_lag(seconds))
    {
        refuse!(Refusal::Malformed);
    }
    let bucket = or_refuse!(context.readable_bucket(id)?);
    let row = keys::reader(id, name);
    let reader = match (load::<ReaderRecord>(context.rows, &row)?, change) {
        (Some(reader), _) if reader.owner != *caller && !may_change_others => refuse!(Refusal::ForeignReader),
        (None, ReaderChange::Add { .. } | ReaderChange::AddMirror) => {
            let lag_seconds_max =
                if let ReaderChange::Add { lag_seconds_max } = change { lag_seconds_max } else { None };
            if readers(context.rows, id)?.len() >= ReaderRecord::PER_BUCKET_MAX {
                refuse!(Refusal::TooManyReaders);
            }
            ReaderRecord {
                owner: caller.clone(),
                position: open_at_end(context, id, bucket)?,
                lag_seconds_max: lag_seconds_max.unwrap_or(ReaderRecord::LAG_SECONDS_DEFAULT),
                state: ReaderState::Active,
                mirrored_at: (change == ReaderChange::AddMirror).then_some(context.time()),
            }
        }
        (Some(reader), ReaderChange::AddMirror) => reader,
        (None, _) => refuse!(Refusal::NoSuchReader),
        (Some(reader), ReaderChange::Add { lag_seconds_max }) => {
            ReaderRecord { lag_seconds_max: lag_seconds_max.unwrap_or(reader.lag_seconds_max), ..reader }
        }
        (Some(reader), ReaderChange::Advance(position)) => {
            let feed = Feed::load(context.rows, id, &bucket)?.filter(|_| reader.state == ReaderState::Active);
            let Some(feed) = feed else { refuse!(Refusal::ChangesExpired) };
            // A late or repeated request may name a position that is trimmed by now.
            if position.sequence < reader.position.sequence {
                return done();
            }
            or_refuse!(feed.check(context.rows, position)?.map_err(Refusal::from));
            if reader.mirrored_at.is_some() {
                // This mirror still follows, so it was a restored copy that reported its promotion.
                let mut record = crate::mirrors::record(context.rows, id)?;
                let promoted = &mut record.warnings.promoted_mirror;
                if promoted.take_if(|(reader, at)| reader == name && *at < position.sequence).is_some() {
                    context.save(keys::mirror(id), &record);
                }
            }
            ReaderRecord { position, mirrored_at: reader.mirrored_at.map(|_| context.time()), ..reader }
        }
        (Some(reader), ReaderChange::Skip) => {
            ReaderRecord { position: open_at_end(context, id, bucket)?, state: ReaderState::Active, ..reader }
        }
        (Some(reader), ReaderChange::Remove) => {
            context.rows.delete(row);
            return changed(context, id, &reader);
        }
    };
    context.save(row, &reader);
    changed(context, id, &reader)
}

fn changed(context: &mut Context<'_>, id: BucketId, reader: &ReaderRecord) -> Applied {
    if reader.mirrored_at.is_some() {
        let mut bucket = or_refuse!(context.readable_bucket(id)?);
        kept::review(context, id, &mut bucket)?;
    }
    done()
}

fn open_at_end(context: &mut Context<'_>, id: BucketId, bucket: BucketRecord) -> Result<Position, RowsError> {
    feed::open(context, id, bucket)?.end(context.rows)
}
