//! What the store knows of its own backups.

use crate::Objects;
use esker_iam::LineageMark;
use esker_index::query::ListIdentities;
use esker_s3::S3Error;
use esker_types::GroupId;

impl Objects {
    /// How many backups of the store have begun.
    ///
    /// # Errors
    /// Group 0 did not answer.
    pub async fn count_backups(&self) -> Result<u64, S3Error> {
        let query = ListIdentities { after: Some(LineageMark::BEFORE.to_owned()) };
        let rows = self.metadata.ask(GroupId::DIRECTORY, query).await?.entries;
        let row = rows.iter().find(|(name, _)| name == LineageMark::ROW);
        let mark = row.and_then(|(_, value)| LineageMark::read(value, self.settings.cluster));
        Ok(mark.map_or(0, |mark| mark.count()))
    }
}
