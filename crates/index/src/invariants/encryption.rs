//! What must hold of envelopes.

use super::{State, ensure};
use crate::keys::RowKind;
use crate::records::{UploadRecord, VersionRecord};
use crate::rows::ReadRows;
use crate::store::{envelope_counts, records_under};
use esker_seal::Envelope;
use std::collections::BTreeMap;

/// Each version's envelope is that of its data, and each key's count is the number of envelopes that need it.
pub(super) fn check(state: &State, rows: &dyn ReadRows) -> Result<(), String> {
    let versions = || state.stored_versions();
    for object in versions().filter_map(VersionRecord::object).filter(|object| object.size > 0) {
        let Some(manifest) = object.manifest.and_then(|id| state.manifests.get(&id)) else { continue };
        let of_data = manifest.encryption.as_ref().map(|data| data.identity);
        let of_envelope = object.envelope.as_ref().map(|envelope| envelope.identity);
        ensure(of_data == of_envelope, || format!("data {of_data:?} has the envelope of {of_envelope:?}"))?;
    }
    let uploads: Vec<((), UploadRecord)> =
        records_under(rows, RowKind::Upload.tag(), |_| Some(())).map_err(|e| e.to_string())?;
    let of_uploads = uploads.iter().filter_map(|((), upload)| upload.attachments.envelope());
    let mut found: BTreeMap<String, u64> = BTreeMap::new();
    for name in
        versions().filter_map(VersionRecord::envelope).chain(of_uploads).filter_map(Envelope::ring_key)
    {
        *found.entry(name.to_owned()).or_default() += 1;
    }
    let counted = BTreeMap::from_iter(envelope_counts(rows).map_err(|e| e.to_string())?);
    ensure(found == counted, || format!("envelopes are {found:?}, but {counted:?} are counted"))
}
