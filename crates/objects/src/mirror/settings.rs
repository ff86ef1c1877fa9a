//! The source's settings, which a mirror stores without effect until it is promoted (changes 24).

use crate::bucket_settings::{BUCKET_SETTINGS, BucketPolicy, BucketSetting, kind};
use crate::handle::Objects;
use crate::route::Route;
use bytes::Bytes;
use esker_index::records::{InitialSettings, SettingKind};
use esker_s3::bucket_encryption::BucketEncryption;
use esker_s3::cors::CorsConfiguration;
use esker_s3::lifecycle::LifecycleConfiguration;
use esker_s3::request::Encryption;
use esker_s3::tags::TagSet;
use esker_s3::website::WebsiteConfiguration;
use esker_s3::{ErrorCode, S3Error};
use esker_types::BucketName;

/// Those that travel. The others name targets or grants that mean nothing in another cluster. So does the policy, which is only
/// shown.
pub(super) const KINDS: [SettingKind; 6] =
    [kind::POLICY, kind::ENCRYPTION, kind::TAGGING, kind::CORS, kind::LIFECYCLE, kind::WEBSITE];

/// One setting as a document, with what operators call it. None if this release can't read it.
pub fn describe(
    source: &BucketName,
    (setting, value): &(SettingKind, Bytes),
) -> Option<(&'static str, String)> {
    let text = match *setting {
        // Not parsed: a promoted mirror no longer knows the bucket that its resources name.
        kind::POLICY => BucketPolicy::stored_text(value)?,
        kind::ENCRYPTION => BucketEncryption::decode(source, value)?.to_xml(),
        kind::TAGGING => TagSet::decode(source, value)?.to_string(),
        kind::CORS => CorsConfiguration::decode(source, value)?.to_xml(),
        kind::LIFECYCLE => LifecycleConfiguration::decode(source, value)?.to_xml(),
        kind::WEBSITE => WebsiteConfiguration::decode(source, value)?.to_xml(),
        _ => return None,
    };
    Some((BUCKET_SETTINGS.iter().find(|facts| facts.kind == *setting)?.name, text))
}

impl Objects {
    /// The source's settings that a promoted bucket can take.
    ///
    /// # Errors
    /// `InvalidRequest` if one can't be read; those of [`Objects::new_encryption`] if this cluster lacks the default key.
    pub async fn applicable_settings(
        &self,
        route: Route,
        source: &BucketName,
        mut settings: InitialSettings,
    ) -> Result<InitialSettings, S3Error> {
        settings.retain(|(setting, _)| *setting != kind::POLICY);
        for setting in &settings {
            let message =
                "A setting of the source can't be read. Promote the mirror without --with-settings.";
            describe(source, setting).ok_or(S3Error::message(ErrorCode::InvalidRequest, message))?;
            if let Some(default) =
                BucketEncryption::decode(source, &setting.1).filter(|_| setting.0 == kind::ENCRYPTION)
            {
                self.new_encryption(route, &Encryption::Unsaid, &default).await?;
            }
        }
        Ok(settings)
    }
}
