//! The operators' calls about limits (enterprise 20).

use super::operate::Admit;
use crate::core::Core;
use esker_client::api::Call;
use esker_client::api::limits::{BANDWIDTHS, COUNTS, Limit as ShownLimit, LimitList};
use esker_iam::{Directory, HeldLimit, HolderName, Limit};
use esker_s3::request::query::Query;
use esker_s3::{ErrorCode, S3Error};
use std::num::NonZeroU64;
use std::ops::RangeInclusive;
use std::sync::Arc;

pub(super) async fn answer(
    core: &Core,
    admit: Admit<'_>,
    call: Call,
    query: &Query,
) -> Result<String, S3Error> {
    if call == Call::SetLimit {
        let updated =
            core.identities.update(|directory| match admit().and_then(|_| changed(directory, query)) {
                Ok(held) => (Ok(()), vec![held.row()]),
                Err(error) => (Err(error), Vec::new()),
            });
        updated.await??;
    } else {
        core.identities.newest().await?;
    }
    let directory = core.identities.current()?;
    let show = |held: &Arc<HeldLimit>| {
        let (HolderName { name, account }, limit) = (directory.holder_name(&held.holder)?, held.limit);
        let (running, refused) = core.tenants.usage(&held.holder);
        let [requests, concurrent] =
            [limit.requests, limit.concurrent].map(|it| it.map(|it| it.get().into()));
        let bandwidth = limit.bandwidth.map(NonZeroU64::get);
        Some(ShownLimit { holder: name, account, requests, concurrent, bandwidth, running, refused })
    };
    let limits = if query.has("holder") || query.has("account") {
        directory.limits_over(&holder(&directory, query)?).into_iter().flatten().filter_map(show).collect()
    } else {
        let mut all: Vec<_> = directory.limits().filter_map(show).collect();
        all.sort_by(|a, b| (&a.account, &a.holder).cmp(&(&b.account, &b.holder)));
        all
    };
    call.reply(&LimitList { limits })
}

fn holder(directory: &Directory, query: &Query) -> Result<String, S3Error> {
    let named = directory.holder_named(query.get("holder").unwrap_or_default(), query.get("account"));
    named.map_err(|why| S3Error::message(ErrorCode::InvalidArgument, why))
}

fn changed(directory: &Directory, query: &Query) -> Result<HeldLimit, S3Error> {
    let holder = holder(directory, query)?;
    let old = directory.limit(&holder).map(|held| held.limit).unwrap_or_default();
    let limit = Limit {
        requests: amount(query, "requests", &COUNTS, old.requests)?,
        concurrent: amount(query, "concurrent", &COUNTS, old.concurrent)?,
        bandwidth: amount(query, "bandwidth", &BANDWIDTHS, old.bandwidth)?,
    };
    Ok(HeldLimit { holder, limit })
}

fn amount<T: TryFrom<NonZeroU64>>(
    query: &Query,
    name: &'static str,
    range: &RangeInclusive<u64>,
    old: Option<T>,
) -> Result<Option<T>, S3Error> {
    let text = match query.get(name) {
        None => return Ok(old),
        Some("none") => return Ok(None),
        Some(text) => text,
    };
    let number = text.parse::<NonZeroU64>().ok().filter(|number| range.contains(&number.get()));
    number.and_then(|number| T::try_from(number).ok()).map(Some).ok_or_else(|| {
        let message = format!("{name} must be none, or a number from {} to {}.", range.start(), range.end());
        S3Error::invalid_argument(name, text, message)
    })
}
