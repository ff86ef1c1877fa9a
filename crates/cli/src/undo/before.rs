//! `before:` in an imported bucket, where an id does not tell its sequence and only the store can (import 15).

use super::requests::{ask, classify, get};
use crate::Error;
use crate::location::Location;
use esker_client::api::History;
use esker_client::{Client, ListKind, Listing};
use esker_s3::printable::printable;
use esker_s3::request::embedded_version;
use esker_types::{ObjectKey, VersionId};

/// The sequence of the version that `ID` or `KEY?versionId=ID` names. None if the id has to tell it, because the bucket was not
/// imported or the user may not ask.
pub(super) async fn imported_sequence(
    client: &Client,
    location: &Location,
    text: &str,
) -> Result<Option<u64>, Error> {
    let history = || get(location, "esker-history");
    let named = ObjectKey::parse(text).ok().as_ref().and_then(embedded_version);
    let (key, id) = match (named, VersionId::parse_any(text)) {
        (Some((key, id)), _) => (key.to_string(), id),
        (None, Ok(VersionId::Null) | Err(_)) => return Ok(None),
        (None, Ok(id)) => match ask(client, history()).await {
            Ok(History { boundary: Some(_), .. } | History { filling: true, .. }) => {
                (key_of(client, location, text).await?, id)
            }
            Ok(_) => return Ok(None),
            Err(Error::Refused(refusal)) if matches!(refusal.status.as_u16(), 403 | 501) => return Ok(None),
            Err(error) => return Err(error),
        },
    };
    let located: History = ask(client, history().query("key", &key).query("version", &id)).await?;
    let unknown = || Error::Failed(format!("{} has no version {id}", printable(&key)));
    located.version_sequence.map(Some).ok_or_else(unknown)
}

/// Searches the location for the one key that has a version with this id. A source may have given it to several (import 18).
async fn key_of(client: &Client, Location { bucket, prefix }: &Location, id: &str) -> Result<String, Error> {
    let refusal = |cause| {
        Error::Failed(format!("{cause} the version {id}; name its key with 'before:KEY?versionId={id}'"))
    };
    let (mut pages, mut found) = (client.list(Listing::new(ListKind::Versions, bucket, prefix)), None);
    while let Some(entries) = pages.next().await.map_err(|error| classify(client, error))? {
        for entry in entries.into_iter().filter(|entry| entry.id == id) {
            if found.replace(entry.key).is_some() {
                return Err(refusal("several keys have"));
            }
        }
    }
    found.ok_or_else(|| refusal("no key under this prefix has"))
}
