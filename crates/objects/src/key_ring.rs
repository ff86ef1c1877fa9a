//! Which key of the ring a node may seal with, and the envelopes that it makes and opens.

use crate::data::{DataKey, draw};
use crate::handle::Objects;
use crate::mutant::Mutant;
use esker_env::Random;
use esker_iam::{Directory, RingMark};
use esker_index::records::Encryption;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{
    CipherKey, DataIdentity, EncryptionMode, Envelope, Place, Salt, open_envelope, seal_envelope,
};
use esker_types::{FormatLevel, GroupId};

/// A key that seals data keys, and what its envelopes say besides.
#[derive(Clone)]
pub struct MasterKey {
    /// The key.
    pub key: CipherKey,
    /// SSE-S3, SSE-KMS or SSE-C.
    pub mode: EncryptionMode,
    /// Empty for a client's key.
    pub name: String,
    /// The encryption context of SSE-KMS; may be empty.
    pub context: String,
    /// Whether replies report an S3 bucket key.
    pub bucket_key: bool,
}

impl MasterKey {
    pub(crate) fn new(mode: EncryptionMode, name: &str, key: &CipherKey) -> MasterKey {
        MasterKey { key: key.clone(), mode, name: name.to_owned(), context: String::new(), bucket_key: false }
    }

    /// A new envelope, with a salt of its own.
    pub fn seal(&self, random: &dyn Random, data: &DataKey, place: Place<'_>) -> Envelope {
        let envelope = Envelope {
            mode: self.mode,
            key_name: self.name.clone(),
            context: self.context.clone(),
            bucket_key: self.bucket_key,
            identity: data.identity,
            salt: Salt(draw(random)),
            sealed_key: [0; Envelope::SEALED_KEY_BYTES],
        };
        seal_envelope(&data.key, &self.key, place, envelope)
    }

    /// What the index keeps of a body that was encrypted with this salt. An empty body has neither salt nor identity.
    pub(crate) fn seal_body(
        &self,
        random: &dyn Random,
        data: &DataKey,
        place: Place<'_>,
        salt: Option<Salt>,
    ) -> Box<Encryption> {
        let identity = salt.map_or(DataIdentity::default(), |_| data.identity);
        let data = DataKey { key: data.key.clone(), identity, mode: data.mode };
        Box::new(Encryption { envelope: self.seal(random, &data, place), salt })
    }
}

impl Objects {
    /// The key for new objects.
    ///
    /// # Errors
    /// As [`Objects::master_key`], and [`no_key_ring`] if there is none.
    pub async fn active_key(&self) -> Result<MasterKey, S3Error> {
        self.master_key(None).await?.ok_or_else(no_key_ring)
    }

    /// The ring's key of this name, or the active one, for SSE-S3. None as long as the cluster has no active key.
    ///
    /// # Errors
    /// `KMS.NotFoundException`; `KMS.DisabledException` if not every gateway has the named key; `ServiceUnavailable` if this one
    /// can't use it, or another has yet to register its ring.
    pub async fn master_key(&self, name: Option<&str>) -> Result<Option<MasterKey>, S3Error> {
        if self.metadata.level(GroupId::DIRECTORY) < FormatLevel::Four {
            return Ok(None);
        }
        let directory = self.identities.latest();
        let chosen = self.choose_key(&directory, name);
        if self.settings.key_ring.is_none() || matches!(chosen, Ok(Some(_))) {
            return chosen;
        }
        // The last gateway may have registered a moment ago, and from then on nothing may be stored in clear.
        self.choose_key(&Box::pin(self.identities.newest()).await?, name)
    }

    /// Whether the cluster has an active key, even if that is locked here.
    ///
    /// # Errors
    /// As [`Objects::master_key`].
    pub async fn has_active_key(&self) -> Result<bool, S3Error> {
        match self.master_key(None).await {
            Err(error) if is_locked_key(&error) => Ok(true),
            key => Ok(key?.is_some()),
        }
    }

    fn choose_key(&self, directory: &Directory, named: Option<&str>) -> Result<Option<MasterKey>, S3Error> {
        let (mark, ring) = (directory.key_ring(), self.settings.key_ring.as_deref());
        if mark.is_none() && ring.is_some() {
            return Err(S3Error::message(
                ErrorCode::ServiceUnavailable,
                "This node has not registered its key ring yet.",
            ));
        }
        let Some((mark, active)) = mark.zip(mark.and_then(RingMark::active)) else { return Ok(None) };
        let name = named.unwrap_or(active);
        let Some(fingerprint) = mark.fingerprint(name) else {
            return Err(S3Error::message(ErrorCode::KmsNotFound, format!("The key ring has no key {name}.")));
        };
        let lacking = if name == active { Vec::new() } else { mark.lacking(name) };
        if lacking.iter().any(|gateway| mark.has_registered(gateway)) {
            let message = format!("The key {name} is not in the key ring of every gateway.");
            return Err(S3Error::message(ErrorCode::KmsDisabled, message));
        }
        if !lacking.is_empty() {
            let message =
                format!("The key {name} can't be used until every gateway has registered its key ring.");
            return Err(S3Error::message(ErrorCode::ServiceUnavailable, message));
        }
        if ring.and_then(|ring| ring.fingerprint(name)) != Some(fingerprint) {
            return Err(lacks_key(name));
        }
        if Mutant::LockedIsAbsent.is_planted() && self.own_key(name).is_err() {
            return Ok(None);
        }
        Ok(Some(MasterKey::new(EncryptionMode::Managed, name, &self.own_key(name)?)))
    }

    /// Opens an envelope that a key of the ring sealed.
    ///
    /// # Errors
    /// `ServiceUnavailable` if this gateway lacks the key or has it locked; `InternalError` if the key does not open it.
    pub fn data_key(&self, envelope: &Envelope, place: Place<'_>) -> Result<DataKey, S3Error> {
        let name = &envelope.key_name;
        let key = open_envelope(envelope, &self.own_key(name)?, place).map_err(|error| {
            tracing::error!(%error, key_name = name, object = %place.key, "an object's data key can't be opened");
            S3Error::message(ErrorCode::InternalError, format!("The key {name} does not open the object."))
        })?;
        Ok(DataKey { key, identity: envelope.identity, mode: envelope.mode })
    }

    /// The key of this name in this node's ring, whether or not new objects may use it.
    pub(crate) fn own_key(&self, name: &str) -> Result<CipherKey, S3Error> {
        let ring = self.settings.key_ring.as_ref().filter(|ring| ring.has(name));
        ring.ok_or_else(|| lacks_key(name))?.get(name).ok_or_else(|| locked_key(name))
    }
}

/// The element of an error document that names a locked key.
const LOCKED_KEY: &str = "LockedKey";

fn locked_key(name: &str) -> S3Error {
    let message = format!("The key {name} is locked: the key service does not unwrap it for this node.");
    S3Error::message(ErrorCode::ServiceUnavailable, message).with_extra(LOCKED_KEY, name)
}

/// Whether an error is that of a locked key. Unlike a missing one, it is expected back (enterprise 4).
pub fn is_locked_key(error: &S3Error) -> bool {
    error.extras.iter().any(|(element, _)| *element == LOCKED_KEY) && !Mutant::FailLockedItems.is_planted()
}

fn lacks_key(name: &str) -> S3Error {
    S3Error::message(
        ErrorCode::ServiceUnavailable,
        format!("The key ring of this node lacks the key {name}."),
    )
}

/// For whoever asks for encryption with a key of the ring before there is an active one.
pub fn no_key_ring() -> S3Error {
    let message = "SSE-S3 and SSE-KMS need a key ring (--key-ring) on every gateway. Without one, leave out \
                   x-amz-server-side-encryption and SSEAlgorithm.";
    S3Error::message(ErrorCode::NotImplemented, message).with_extra("Header", "x-amz-server-side-encryption")
}
