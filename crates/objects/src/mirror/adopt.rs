//! Puts a source's version under the mirror's key ring (changes 21).

use crate::data::DataKey;
use crate::encryption::NewEncryption;
use crate::handle::Objects;
use crate::key_ring::MasterKey;
use crate::route::Route;
use esker_index::records::{DataEncryption, ManifestBody, ManifestRecord, MirroredVersion, VersionBody};
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::request::Encryption;
use esker_s3::{ErrorCode, S3Error};
use esker_seal::{CipherKey, EncryptionMode, Envelope, Place};
use esker_types::ObjectKey;

impl Objects {
    /// Reseals a version's data key. Plaintext is encrypted if this cluster has a key ring, as every new object is: at once if
    /// it is inline, else by the returned encryption while its extents are stored.
    ///
    /// # Errors
    /// `InvalidRequest` if the ring lacks a key that it needs.
    pub async fn adopt(
        &self,
        route: Route,
        key: &ObjectKey,
        version: &mut MirroredVersion,
        data_key: Option<&CipherKey>,
    ) -> Result<Option<NewEncryption>, S3Error> {
        let VersionBody::Object(object) = &mut version.record.body else { return Ok(None) };
        let place = Place { bucket: route.bucket, key };
        if let Some(envelope) = &mut object.envelope {
            // Only its client can open any other.
            if envelope.ring_key().is_some() {
                let data_key = data_key.ok_or(ErrorCode::InternalError)?.clone();
                let data = DataKey { key: data_key, identity: envelope.identity, mode: envelope.mode };
                **envelope = self.counterpart(envelope).await?.seal(&*self.random, &data, place);
            }
            return Ok(None);
        }
        let Some(new) = self.new_encryption(route, &Encryption::Unsaid, &BucketEncryption::default()).await?
        else {
            return Ok(None);
        };
        let salt = match &mut version.manifest {
            _ if object.size == 0 => None,
            None => return Ok(None),
            Some(ManifestRecord { body: ManifestBody::Extents(_), .. }) => return Ok(Some(new)),
            Some(ManifestRecord { body: ManifestBody::Inline(bytes), encryption, .. }) => {
                let ((mut sealer, salt), mut sealed) = (new.data.stream(&*self.random), Vec::new());
                sealer.seal(bytes, |block| sealed.extend_from_slice(&block));
                sealed.extend_from_slice(&sealer.finish().unwrap_or_default());
                *bytes = sealed.into();
                *encryption =
                    Some(Box::new(DataEncryption { identity: new.data.identity, salts: vec![salt] }));
                Some(salt)
            }
        };
        object.envelope = Some(Box::new(new.of_body(route.bucket, key, salt).envelope));
        Ok(None)
    }

    /// The key that takes the place of the source's: the active one, or for SSE-KMS the one with the same name.
    async fn counterpart(&self, envelope: &Envelope) -> Result<MasterKey, S3Error> {
        let name = (envelope.mode == EncryptionMode::Named).then_some(envelope.key_name.as_str());
        let message = match self.master_key(name).await {
            Ok(Some(master)) => {
                let (mode, context, bucket_key) =
                    (envelope.mode, envelope.context.clone(), envelope.bucket_key);
                return Ok(MasterKey { mode, context, bucket_key, ..master });
            }
            Ok(None) => {
                "It is encrypted, so every gateway of this cluster needs a key ring (--key-ring).".to_owned()
            }
            Err(error) if error.code == ErrorCode::KmsNotFound => {
                format!(
                    "It is encrypted with the key {}. Add a key of that name to this cluster's ring.",
                    envelope.key_name
                )
            }
            Err(error) => return Err(error),
        };
        Err(S3Error::message(ErrorCode::InvalidRequest, message))
    }
}
