//! The table of operations: which actions each of them needs, and on what.
//!
//! Source: "Required permissions for Amazon S3 API operations" in the S3 user guide.

use crate::action::Action;
use crate::needs::{Asked, Needs, On};

fn object(action: Action) -> Needs {
    Needs::on(On::Object, action)
}

fn bucket(action: Action) -> Needs {
    Needs::on(On::Bucket, action)
}

/// One action for the current version, and another for one that is named.
fn either(asked: &Asked, current: Action, named: Action) -> Action {
    if asked.version { named } else { current }
}

macro_rules! operations {
    (|$asked:ident| $($($name:ident)|+ => $needs:expr;)*) => {
        /// The operations of the S3 API, and ours beside them. Those that list settings by id are named for one of them.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Operation { $($(#[doc = concat!("`", stringify!($name), "`")] $name,)+)* }

        impl Operation {
            /// All of them.
            pub const ALL: &[Operation] = &[$($(Operation::$name,)+)*];

            /// What a request needs. A new operation needs a row to compile.
            pub fn needs(self, $asked: &Asked) -> Needs {
                match self { $($(Operation::$name)|+ => $needs,)* }
            }
        }
    };
}

use Action::*;

operations! { |asked|
    GetObject | HeadObject | SelectObjectContent => object(either(asked, GetObject, GetObjectVersion));
    GetObjectAttributes => object(either(asked, GetObject, GetObjectVersion))
        .and(On::Object, either(asked, GetObjectAttributes, GetObjectVersionAttributes));
    GetPart => object(either(asked, GetObject, GetObjectVersion))
        .and_if(asked.open_upload, On::Object, GetIncompleteUpload);
    GetObjectAcl => object(either(asked, GetObjectAcl, GetObjectVersionAcl));
    PutObjectAcl => object(either(asked, PutObjectAcl, PutObjectVersionAcl));
    GetObjectTagging => object(either(asked, GetObjectTagging, GetObjectVersionTagging));
    PutObjectTagging => object(either(asked, PutObjectTagging, PutObjectVersionTagging));
    DeleteObjectTagging => object(either(asked, DeleteObjectTagging, DeleteObjectVersionTagging));
    GetObjectRetention => object(GetObjectRetention);
    // To go past a lock in GOVERNANCE mode is a decision of its own, here and for DeleteObject: without
    // BypassGovernanceRetention the header that asks for it means nothing.
    PutObjectRetention => object(PutObjectRetention);
    GetObjectLegalHold => object(GetObjectLegalHold);
    PutObjectLegalHold => object(PutObjectLegalHold);
    PutObject | PostObject | CreateMultipartUpload => object(PutObject).with_extras(asked);
    UploadPart | CompleteMultipartUpload => object(PutObject);
    UploadPartCopy => object(PutObject).with_source(asked);
    CopyObject => object(PutObject).with_source(asked).with_extras(asked)
        .and_if(asked.copied_tags, On::Source, if asked.source_version { GetObjectVersionTagging } else { GetObjectTagging });
    // Whoever began the upload needs neither, but a Deny counts.
    AbortMultipartUpload => object(AbortMultipartUpload);
    ListParts => object(ListMultipartUploadParts);
    // Each entry of DeleteObjects is a DeleteObject of its own, and may be refused alone.
    DeleteObjects => Needs::NONE;
    DeleteObject => object(either(asked, DeleteObject, DeleteObjectVersion));
    RestoreObject => object(RestoreObject);
    GetObjectTorrent => object(either(asked, GetObjectTorrent, GetObjectVersionTorrent));
    UpdateObjectEncryption => object(UpdateObjectEncryption);
    GetObjectAnnotation => object(GetObjectAnnotation);
    PutObjectAnnotation => object(PutObjectAnnotation);
    DeleteObjectAnnotation => object(DeleteObjectAnnotation);
    ListObjectAnnotations => object(ListObjectAnnotations);

    ListBuckets => Needs::on(On::Whole, ListAllMyBuckets);
    CreateBucket => bucket(CreateBucket)
        .and_if(asked.acl, On::Bucket, PutBucketAcl)
        .and_if(asked.ownership, On::Bucket, PutBucketOwnershipControls)
        .and_if(asked.tags, On::Bucket, TagResource)
        .and_if(asked.object_lock, On::Bucket, PutBucketObjectLockConfiguration)
        .and_if(asked.object_lock, On::Bucket, PutBucketVersioning);
    DeleteBucket => bucket(DeleteBucket);
    HeadBucket | ListObjects | ListObjectsV2 => bucket(either(asked, ListBucket, ListBucketVersions));
    ListObjectVersions => bucket(ListBucketVersions);
    ListMultipartUploads => bucket(ListBucketMultipartUploads);

    GetBucketAbac => bucket(GetBucketAbac);
    PutBucketAbac => bucket(PutBucketAbac);
    GetBucketAccelerateConfiguration => bucket(GetAccelerateConfiguration);
    PutBucketAccelerateConfiguration => bucket(PutAccelerateConfiguration);
    GetBucketAcl => bucket(GetBucketAcl);
    PutBucketAcl => bucket(PutBucketAcl);
    GetBucketAnalyticsConfiguration | ListBucketAnalyticsConfigurations => bucket(GetAnalyticsConfiguration);
    PutBucketAnalyticsConfiguration | DeleteBucketAnalyticsConfiguration => bucket(PutAnalyticsConfiguration);
    GetBucketCors => bucket(GetBucketCORS);
    PutBucketCors | DeleteBucketCors => bucket(PutBucketCORS);
    GetBucketDefaultStorageClass => bucket(GetBucketDefaultStorageClass);
    PutBucketDefaultStorageClass | DeleteBucketDefaultStorageClass => bucket(PutBucketDefaultStorageClass);
    GetBucketEncryption => bucket(GetEncryptionConfiguration);
    PutBucketEncryption | DeleteBucketEncryption => bucket(PutEncryptionConfiguration);
    GetBucketIntelligentTieringConfiguration | ListBucketIntelligentTieringConfigurations
        => bucket(GetIntelligentTieringConfiguration);
    PutBucketIntelligentTieringConfiguration | DeleteBucketIntelligentTieringConfiguration
        => bucket(PutIntelligentTieringConfiguration);
    GetBucketInventoryConfiguration | ListBucketInventoryConfigurations => bucket(GetInventoryConfiguration);
    PutBucketInventoryConfiguration | DeleteBucketInventoryConfiguration => bucket(PutInventoryConfiguration);
    GetBucketLifecycleConfiguration => bucket(GetLifecycleConfiguration);
    PutBucketLifecycleConfiguration | DeleteBucketLifecycle => bucket(PutLifecycleConfiguration);
    GetBucketLocation => bucket(GetBucketLocation);
    GetBucketLogging => bucket(GetBucketLogging);
    PutBucketLogging => bucket(PutBucketLogging);
    GetBucketMetadataConfiguration | GetBucketMetadataTableConfiguration => bucket(GetBucketMetadataTableConfiguration);
    CreateBucketMetadataConfiguration | CreateBucketMetadataTableConfiguration
        => bucket(CreateBucketMetadataTableConfiguration);
    DeleteBucketMetadataConfiguration | DeleteBucketMetadataTableConfiguration
        => bucket(DeleteBucketMetadataTableConfiguration);
    UpdateBucketMetadataInventoryTableConfiguration => bucket(UpdateBucketMetadataInventoryTableConfiguration);
    UpdateBucketMetadataJournalTableConfiguration => bucket(UpdateBucketMetadataJournalTableConfiguration);
    GetBucketMetricsConfiguration | ListBucketMetricsConfigurations => bucket(GetMetricsConfiguration);
    PutBucketMetricsConfiguration | DeleteBucketMetricsConfiguration => bucket(PutMetricsConfiguration);
    GetBucketNotificationConfiguration => bucket(GetBucketNotification);
    PutBucketNotificationConfiguration => bucket(PutBucketNotification);
    GetBucketOwnershipControls => bucket(GetBucketOwnershipControls);
    PutBucketOwnershipControls | DeleteBucketOwnershipControls => bucket(PutBucketOwnershipControls);
    GetBucketPolicy => bucket(GetBucketPolicy);
    PutBucketPolicy => bucket(PutBucketPolicy);
    DeleteBucketPolicy => bucket(DeleteBucketPolicy);
    GetBucketPolicyStatus => bucket(GetBucketPolicyStatus);
    GetBucketReplication => bucket(GetReplicationConfiguration);
    PutBucketReplication => bucket(PutReplicationConfiguration).and(On::Role, PassRole);
    DeleteBucketReplication => bucket(PutReplicationConfiguration);
    GetBucketRequestPayment => bucket(GetBucketRequestPayment);
    PutBucketRequestPayment => bucket(PutBucketRequestPayment);
    GetBucketTagging => bucket(GetBucketTagging);
    PutBucketTagging | DeleteBucketTagging => bucket(PutBucketTagging);
    GetBucketVersioning => bucket(GetBucketVersioning);
    PutBucketVersioning => bucket(PutBucketVersioning);
    GetBucketWebsite => bucket(GetBucketWebsite);
    PutBucketWebsite => bucket(PutBucketWebsite);
    DeleteBucketWebsite => bucket(DeleteBucketWebsite);
    GetObjectLockConfiguration => bucket(GetBucketObjectLockConfiguration);
    PutObjectLockConfiguration => bucket(PutBucketObjectLockConfiguration);
    GetPublicAccessBlock => bucket(GetBucketPublicAccessBlock);
    PutPublicAccessBlock | DeletePublicAccessBlock => bucket(PutBucketPublicAccessBlock);
    GetAccountPublicAccessBlock => Needs::on(On::Whole, GetAccountPublicAccessBlock);
    PutAccountPublicAccessBlock | DeleteAccountPublicAccessBlock => Needs::on(On::Whole, PutAccountPublicAccessBlock);
    CreateJob => Needs::on(On::Whole, CreateJob);
    DeleteJobTagging => Needs::on(On::Whole, DeleteJobTagging);
    DescribeJob => Needs::on(On::Whole, DescribeJob);
    GetJobTagging => Needs::on(On::Whole, GetJobTagging);
    ListJobs => Needs::on(On::Whole, ListJobs);
    PutJobTagging => Needs::on(On::Whole, PutJobTagging);
    UpdateJobPriority => Needs::on(On::Whole, UpdateJobPriority);
    UpdateJobStatus => Needs::on(On::Whole, UpdateJobStatus);
    ListTagsForResource => bucket(ListTagsForResource);
    TagResource => bucket(TagResource);
    UntagResource => bucket(UntagResource);

    // Whoever may list a bucket could count it.
    GetBucketUsage => bucket(ListBucket);
    PutBucketQuota | DeleteBucketQuota => bucket(PutBucketQuota);
    DiffBucket | GetBucketTimeline | ListBucketJobs => bucket(ListBucketVersions);
    // And for each key what the same change would need by S3.
    UndoBucket => bucket(ListBucketVersions);
    // Whoever created the job needs nothing.
    ControlBucketJob => bucket(PutLifecycleConfiguration);
    PutBucketHistory => bucket(PutLifecycleConfiguration);

    ListSnapshots => bucket(ListBucketVersions);
    // Also adding a schedule. With a lock, both need LockSnapshot too.
    TakeSnapshot => bucket(TakeSnapshot);
    LockSnapshot => bucket(LockSnapshot);
    // Also erasing, and changing or removing a schedule.
    DropSnapshot => bucket(DropSnapshot);

    ListChanges => bucket(ListBucketVersions);
    // ManageReaders does as well, and extends to the readers of others.
    ListReaders | ChangeReaders => bucket(FollowBucket);
    // Events name versions, also old and removed ones.
    ListenBucketNotification => bucket(ListenBucketNotification).and(On::Bucket, ListBucketVersions);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needs(operation: Operation, asked: &Asked) -> Vec<(&'static str, On)> {
        operation.needs(asked).iter().map(|need| (need.action.text(), need.on)).collect()
    }

    // access 19
    #[test]
    fn a_named_version_needs_another_action() {
        let named = Asked { version: true, ..Asked::default() };
        for (operation, current, version) in [
            (Operation::GetObject, "s3:GetObject", "s3:GetObjectVersion"),
            (Operation::DeleteObject, "s3:DeleteObject", "s3:DeleteObjectVersion"),
            (Operation::PutObjectTagging, "s3:PutObjectTagging", "s3:PutObjectVersionTagging"),
        ] {
            assert_eq!(needs(operation, &Asked::default()), [(current, On::Object)]);
            assert_eq!(needs(operation, &named), [(version, On::Object)]);
        }
    }

    // access 19, 20
    #[test]
    fn a_copy_needs_its_source_and_what_it_brings_along() {
        let plain = [("s3:PutObject", On::Object), ("s3:GetObject", On::Source)];
        assert_eq!(needs(Operation::CopyObject, &Asked::default()), plain);
        assert_eq!(needs(Operation::UploadPartCopy, &Asked::default()), plain);
        let everything = Asked {
            source_version: true,
            acl: true,
            copied_tags: true,
            retention: true,
            legal_hold: true,
            ..Asked::default()
        };
        assert_eq!(
            needs(Operation::CopyObject, &everything),
            [
                ("s3:PutObject", On::Object),
                ("s3:GetObjectVersion", On::Source),
                ("s3:PutObjectAcl", On::Object),
                ("s3:PutObjectTagging", On::Object),
                ("s3:PutObjectRetention", On::Object),
                ("s3:PutObjectLegalHold", On::Object),
                ("s3:GetObjectVersionTagging", On::Source),
            ]
        );
    }

    // access 19, 24
    #[test]
    fn every_operation_but_one_needs_something_whatever_is_asked() {
        let everything = Asked {
            version: true,
            source_version: true,
            acl: true,
            tags: true,
            copied_tags: true,
            retention: true,
            legal_hold: true,
            ownership: true,
            object_lock: true,
            open_upload: true,
        };
        for operation in Operation::ALL {
            let (least, most) = (operation.needs(&Asked::default()), operation.needs(&everything));
            assert_eq!(least.is_empty(), *operation == Operation::DeleteObjects, "{operation:?}");
            assert!(most.len() >= least.len(), "{operation:?}");
        }
    }
}
