//! The bytes of types that other crates define.

use super::{Fingerprint, OrZero, PartCount, algorithm_number, wire};
use bytes::Bytes;
use esker_types::{
    BlobId, BucketId, BucketLock, BucketName, Checksum, ChecksumAlgorithm, ChecksumType, ClusterSettings,
    DataId, DefaultRetention, ETag, ETagCondition, Extent, Fence, ForeignId, FormatLevel, GroupId, LegalHold,
    ManifestId, MfaDelete, Moment, NodeId, NodeInfo, NodeRoles, NodeState, ObjectChecksum, ObjectKey,
    PlacementEpoch, PlacementGroup, Retention, RetentionMode, RetentionPeriod, Sequence, SnapshotName,
    StorageClass, Timestamp, UploadId, VersionId, VersionLock, VersioningState, WriteCondition,
};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::num::NonZeroU8;
use std::time::Duration;

wire! {
    bool: |flag, w| w.flag(*flag), |r| r.flag();
    u8: |number, w| w.u8(*number), |r| r.u8();
    u16: |number, w| w.u16(*number), |r| r.u16();
    u32: |number, w| w.u32(*number), |r| r.u32();
    u64: |number, w| w.u64(*number), |r| r.u64();
    u128: |number, w| w.raw(&number.to_be_bytes()), |r| r.array().map(u128::from_be_bytes);
    usize: |count, w| w.count(*count), |r| r.count();
    NonZeroU8: |number, w| w.u8(number.get()), |r| NonZeroU8::new(r.u8()?).ok_or(r.malformed());
    String: |text, w| w.text(text), |r| r.text();
    Bytes: |bytes, w| w.bytes(bytes), |r| r.bytes();
    Duration: |duration, w| w.u64(duration.as_secs()).u32(duration.subsec_nanos()), |r| match (r.u64()?, r.u32()?) {
        (seconds, nanos @ ..1_000_000_000) => Ok(Duration::new(seconds, nanos)),
        _ => Err(r.malformed()),
    };
    Ipv4Addr: |address, w| w.raw(&address.octets()), |r| r.array::<4>().map(Ipv4Addr::from);
    Ipv6Addr: |address, w| w.raw(&address.octets()), |r| r.array::<16>().map(Ipv6Addr::from);
}
wire! { enum IpAddr { 4 => V4(address), 6 => V6(address) } }

// Buckets and versions.
wire! {
    BucketName: |name, w| w.text(name.as_str()), |r| r.parsed(|text| BucketName::parse(text).ok());
    SnapshotName: |name, w| w.text(name.as_str()), |r| SnapshotName::parse(&r.text()?).map_err(|_| r.malformed());
    ObjectKey: |key, w| w.text(key.as_str()), |r| r.parsed(|text| ObjectKey::parse(text).ok());
    VersionId: |id, w| match id {
        VersionId::Null => w.u8(0),
        VersionId::Id(id) => w.u8(1).raw(id.uuid().as_bytes()),
        VersionId::Foreign(id) => w.u8(2).text(id.as_str()),
    }, |r| match r.u8()? {
        0 => Ok(VersionId::Null),
        1 => Ok(VersionId::from_uuid(uuid::Uuid::from_bytes(r.array()?))),
        2 => ForeignId::parse(&r.text()?).map(VersionId::Foreign).map_err(|_| r.malformed()),
        _ => Err(r.malformed()),
    };
}
wire! { BucketId(number) }
wire! { Sequence(number) }
wire! { Timestamp(micros) }
// The other queries about the past have 2 to 6 in the place of this tag.
wire! { enum Moment { 0 => Second(second), 1 => Sequence(sequence), 7 => Snapshot(name) } }
wire! { enum VersioningState { 0 => Unversioned, 1 => Enabled, 2 => Suspended } }
wire! { enum MfaDelete { 0 => Disabled, 1 => Enabled } }
wire! { enum StorageClass {
    0 => Standard,
    1 => ReducedRedundancy,
    2 => StandardIa,
    3 => OnezoneIa,
    4 => IntelligentTiering,
    5 => GlacierIr,
} }

// Entity tags and checksums.
wire! {
    ETag: |etag, w| w.object_etag(etag), |r| r.object_etag();
    ChecksumAlgorithm: |algorithm, w| w.u8(algorithm_number(*algorithm)), |r| {
        let number = r.u8()?;
        ChecksumAlgorithm::ALL.into_iter().find(|it| algorithm_number(*it) == number).ok_or(r.malformed())
    };
    Checksum: |checksum, w| w.put(&checksum.algorithm()).raw(checksum.digest()), |r| {
        let algorithm: ChecksumAlgorithm = r.get()?;
        Checksum::new(algorithm, r.take(algorithm.digest_bytes())?).ok_or(r.malformed())
    };
}
wire! { ObjectChecksum { value, composite_of as PartCount } }
wire! { enum ChecksumType { 0 => FullObject, 1 => Composite } }
wire! { enum ETagCondition { 1 => Any, 2 => Tags(tags as Vec<Fingerprint>) } }
wire! { WriteCondition { if_match as OrZero, if_none_match as OrZero } }

// Object Lock.
wire! { BucketLock { default } }
wire! { DefaultRetention { mode, period } }
wire! { VersionLock { retention, legal_hold } }
wire! { Retention { mode, until } }
wire! { enum RetentionMode { 0 => Governance, 1 => Compliance } }
wire! { enum RetentionPeriod { 0 => Days(days), 1 => Years(years) } }
wire! { enum LegalHold { 0 => Off, 1 => On } }

// Stored data.
wire! {
    DataId: |id, w| w.raw(id.as_bytes()), |r| r.array().map(DataId::from_bytes);
    ManifestId: |id, w| w.raw(id.as_bytes()), |r| r.array().map(ManifestId::from_bytes);
    UploadId: |id, w| w.raw(id.as_bytes()), |r| r.array().map(UploadId::from_bytes);
}
wire! { BlobId { data, chunk } }
wire! { Extent { data, offset, length } }

// The cluster.
wire! {
    FormatLevel: |level, w| w.level_number(*level), |r| r.level_number();
    NodeRoles: |roles, w| w.u8(roles.bits()), |r| NodeRoles::from_bits(r.u8()?).ok_or(r.malformed());
}
wire! { GroupId(number) }
wire! { NodeId(number) }
wire! { NodeInfo { address, roles, zone, host, weight } }
wire! { enum NodeState { 0 => Active, 1 => Draining, 2 => Lost, 3 => Removed } }
wire! { ClusterSettings { replicas, voters } }
wire! { PlacementGroup(number) }
wire! { PlacementEpoch(number) }
wire! { Fence { group, epoch } }
