//! What nodes of a cluster send one another about the index: the bytes of queries and answers, of the cluster's
//! commands and of its rows. They are never changed, only added to.

use crate::support::golden::{answer_at, command, pinned, query, record};
use bytes::Bytes;
use esker_index::command::{
    Command, CreatePlacement, ForgetRepairs, MovePlacement, NewData, NewObject, PlacementProgress,
    PlannedMove, PutObject, PutPart, RegisterNode, Repaired, SetClusterSettings, SetNodeState, StoredData,
    Target,
};
use esker_index::outcome::{OutcomeRecord, Refusal};
use esker_index::query::{
    Answer, BucketSummary, CurrentPage, Detail, DirectoryPage, FindUnheld, GarbageWork, GetBucket,
    GetDirectoryEntry, GetGroupSummary, GetTopology, GetVersion, GroupSummary, KeyFilter, ListCurrent,
    ListDirectory, ListGarbage, ListGarbageAfter, ListRepairs, ListUnfinished, ListUploadParts, ListUploads,
    ListVersions, NodeRecord, PartsPage, PlacementState, Query, QueryKind, Topology, Unfinished, UploadEntry,
    UploadsPage, VersionAnswer, VersionEntry, VersionMarker, VersionsPage,
};
use esker_index::records::{
    DirectoryEntry, DirectoryState, GroupRecord, ManifestBody, ManifestRecord, ObjectRecord, PartRecord,
    Record, RepairRecord, TopologyRecord, UploadRecord, VersionBody, VersionRecord,
};
use esker_types::{
    BucketId, BucketName, ClusterSettings, DataId, ETag, Extent, Fence, FormatLevel, GroupId, ManifestId,
    NodeId, NodeInfo, NodeRole, NodeRoles, NodeState, ObjectKey, PlacementEpoch, PlacementGroup, Sequence,
    Timestamp, UploadId, VersionId, VersionUuid, VersioningState, WriteCondition,
};
use expect_test::expect_file;
use std::num::NonZeroU8;
use uuid::Uuid;

fn name() -> BucketName {
    BucketName::parse("photos").expect("a name")
}

fn key() -> ObjectKey {
    ObjectKey::parse("a/ü").expect("a key")
}

fn data(n: u64) -> DataId {
    DataId::new(1_700_000_000_000 + n, GroupId(3), n)
}

fn upload() -> UploadId {
    UploadId(Uuid::from_u128(0x0123_4567_89ab_cdef_0123_4567_89ab_cdef))
}

fn version_id() -> VersionId {
    VersionId::Id(VersionUuid::new(Sequence(77), 99))
}

fn filter() -> KeyFilter {
    KeyFilter { prefix: "a".into(), delimiter: Some("/".into()) }
}

fn nodes(ids: &[u64]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn info() -> NodeInfo {
    NodeInfo {
        address: "a.example:9100".into(),
        roles: NodeRoles::new([NodeRole::Metadata, NodeRole::Storage]).expect("roles"),
        zone: "z1".into(),
        host: "h1".into(),
        weight: 500,
    }
}

fn node() -> NodeRecord {
    NodeRecord { info: info(), state: NodeState::Draining }
}

fn settings() -> ClusterSettings {
    let count = |n| NonZeroU8::new(n).expect("not zero");
    ClusterSettings { replicas: count(2), voters: count(5) }
}

fn placement() -> PlacementState {
    PlacementState {
        group: PlacementGroup(1),
        epoch: PlacementEpoch(2),
        replicas: nodes(&[1, 2, 3]),
        target: nodes(&[4, 2, 3]),
        fenced: nodes(&[1]),
        copied: nodes(&[4]),
    }
}

fn directory_entry() -> DirectoryEntry {
    DirectoryEntry {
        id: BucketId(5),
        group: GroupId(3),
        owner: "root".into(),
        created: Timestamp(6),
        state: DirectoryState::Creating,
        lock: None,
        settings: vec![],
        origin: None,
    }
}

fn version_entry() -> VersionEntry {
    let object = ObjectRecord {
        size: 10,
        etag: ETag::of_body([1; 16]),
        checksum: None,
        parts: None,
        manifest: Some(ManifestId(Uuid::from_u128(9))),
        headers: vec![("content-type".into(), "text/plain".into())],
        tags: 0,
        lock: Default::default(),
        envelope: None,
        storage_class: Default::default(),
    };
    let record = VersionRecord {
        id: version_id(),
        last_modified: Timestamp(8),
        body: VersionBody::Object(object),
        author: None,
        access: Default::default(),
    };
    VersionEntry { key: key(), sequence: Sequence(77), record, latest: true }
}

fn upload_record() -> UploadRecord {
    UploadRecord {
        initiated: Timestamp(4),
        headers: vec![],
        checksum: None,
        attachments: Default::default(),
        condition_headers: None,
    }
}

/// Version 2 of the group record, which ended before the time of the newest inline manifest.
fn old_group_record(group: GroupRecord) -> Vec<u8> {
    let mut bytes = group.encode(FormatLevel::One);
    bytes.truncate(bytes.len() - 8);
    bytes[0] = 2;
    bytes
}

#[test]
fn the_clusters_rows_are_golden() {
    let group = GroupRecord {
        time: Timestamp(1),
        last_bucket: 2,
        next_garbage: 3,
        first_garbage: 4,
        outcomes_from: Timestamp(5),
        completed_from: Timestamp(6),
        repairs: 7,
        garbage_entries: 8,
        garbage_bytes: 9,
        counted_from: 10,
        last_inline: Timestamp(11),
        level: FormatLevel::One,
        clock_history: None,
    };
    let (before, without) = (old_group_record(group), GroupRecord { last_inline: Timestamp(0), ..group });
    assert_eq!(GroupRecord::decode(before.clone().into()), Ok(without));
    let topology = TopologyRecord { version: 1, settings: settings(), placements: 256 };
    let all = [
        ("group record, version 2", before),
        ("group record, version 3", record(group)),
        ("node", record(node())),
        ("lost node", record(NodeRecord { state: NodeState::Lost, ..node() })),
        ("removed node", record(NodeRecord { state: NodeState::Removed, ..node() })),
        ("topology record", record(topology)),
        ("placement", record(placement())),
        ("repair", record(RepairRecord { length: 5 })),
    ];
    pinned(&all, &expect_file!["../golden/cluster-records-v1.txt"]);
}

#[test]
fn the_clusters_refusals_are_golden() {
    let refusals = [
        Refusal::NodeGone,
        Refusal::NoSuchNode,
        Refusal::NodeInUse,
        Refusal::UnfitNode { node: NodeId(5) },
        Refusal::TooManyNodes,
    ];
    let all = refusals.map(|refusal| ("refusal", record(OutcomeRecord(Err(refusal)))));
    pinned(&all, &expect_file!["../golden/cluster-outcomes-v1.txt"]);
}

#[test]
fn the_clusters_commands_are_golden() {
    let target = || Target { bucket: BucketId(5), key: key() };
    let late = || StoredData { late: nodes(&[7, 8]), ..StoredData::complete(data(1)) };
    let object = NewObject {
        size: 5,
        etag: ETag::of_body([1; 16]),
        checksum: None,
        headers: vec![],
        data: NewData::Stored(late()),
    };
    let put = PutObject {
        target: target(),
        object,
        condition: WriteCondition::NONE,
        entropy: 6,
        attachments: Default::default(),
        parts: Vec::new(),
    }
    .into();
    let part = PutPart {
        target: target(),
        upload: upload(),
        number: 1,
        size: 5,
        etag: ETag::of_body([3; 16]),
        checksums: vec![],
        data: Some(late()),
        salt: None,
    }
    .into();
    let fence = |group, epoch| Fence { group: PlacementGroup(group), epoch: PlacementEpoch(epoch) };
    let planned =
        PlannedMove { group: PlacementGroup(1), epoch: PlacementEpoch(2), target: nodes(&[4, 2, 3]) };
    let progress = PlacementProgress {
        node: NodeId(7),
        fenced: vec![fence(1, 2), fence(3, 4)],
        copied: vec![fence(5, 6)],
    }
    .into();
    let state = NodeState::Removed;
    let all = [
        ("put with late nodes", command(put)),
        ("part with late nodes", command(part)),
        ("repaired", command(Repaired { node: NodeId(7), data: vec![data(1)] }.into())),
        ("forget repairs", command(ForgetRepairs { node: NodeId(7) }.into())),
        ("register node", command(RegisterNode { node: NodeId(7), info: info() }.into())),
        ("set node state", command(SetNodeState { node: NodeId(7), state }.into())),
        ("set cluster settings", command(SetClusterSettings { settings: settings() }.into())),
        ("create placement", command(CreatePlacement { sets: vec![nodes(&[1, 2]), nodes(&[3])] }.into())),
        ("move placement", command(MovePlacement { moves: vec![planned] }.into())),
        ("placement progress", command(progress)),
    ];
    pinned(&all, &expect_file!["../golden/cluster-commands-v1.txt"]);
}

#[test]
fn queries_are_golden() {
    let (bucket, limit) = (BucketId(5), 1000);
    let after = || Some(VersionMarker { key: "a".into(), version: Some(version_id()) });
    let version = |version, detail| GetVersion { bucket, key: key(), version, detail };
    let all = [
        ("directory", query(GetDirectoryEntry { name: name() })),
        ("directories", query(ListDirectory { prefix: "p".into(), after: Some("q".into()), limit })),
        ("bucket", query(GetBucket { bucket })),
        ("current version", query(version(None, Detail::Record))),
        ("null version", query(version(Some(VersionId::Null), Detail::Manifest))),
        ("versions", query(ListVersions { bucket, filter: filter(), after: after(), limit })),
        (
            "current",
            query(ListCurrent { bucket, filter: KeyFilter::default(), after: Some("b".into()), limit }),
        ),
        (
            "uploads",
            query(ListUploads { bucket, filter: filter(), after: Some(("a".into(), Some(upload()))), limit }),
        ),
        ("parts", query(ListUploadParts { bucket, key: key(), upload: upload(), after: 7, limit })),
        ("garbage", query(ListGarbage { before: Timestamp(9), limit })),
        ("more garbage", query(ListGarbageAfter { before: Timestamp(9), after: 8, limit })),
        ("unheld", query(FindUnheld { data: vec![data(1), data(2)] })),
        ("unfinished", query(ListUnfinished { limit })),
        ("topology", query(GetTopology { newer_than: 3 })),
        ("repairs", query(ListRepairs { node: NodeId(7), after: Some(data(1)), limit })),
        ("group summary", query(GetGroupSummary)),
    ];

    pinned(&all, &expect_file!["../golden/queries-v1.txt"]);
}

fn answers() -> Vec<(&'static str, Answer)> {
    let bucket = BucketSummary {
        name: name(),
        owner: "root".into(),
        versioning: VersioningState::Enabled,
        sequence: Sequence(7),
        versions: 8,
        objects: 9,
        lock: None,
        mfa_delete: None,
    };
    let extent = Extent { data: data(1), offset: 0, length: 10 };
    let version = VersionAnswer {
        versioning: VersioningState::Suspended,
        found: Some(version_entry()),
        manifest: Some(ManifestRecord {
            body: ManifestBody::Extents(vec![extent]),
            parts: vec![],
            encryption: None,
            rewritten: None,
        }),
        key_exists: true,
        tags: vec![],
        acl: None,
        settings: 0,
    };
    let prefixes = || vec!["a/".to_owned()];
    let versions = VersionsPage {
        entries: vec![version_entry()],
        common_prefixes: prefixes(),
        next: Some(VersionMarker { key: "a".into(), version: None }),
    };
    let current =
        CurrentPage { entries: vec![version_entry()], common_prefixes: prefixes(), next: Some("a".into()) };
    let uploads = UploadsPage {
        entries: vec![UploadEntry { key: key(), upload: upload(), record: upload_record() }],
        common_prefixes: prefixes(),
        next: Some(("a".into(), None)),
    };
    let part = PartRecord {
        number: 1,
        size: 10,
        etag: ETag::of_body([2; 16]),
        checksums: vec![],
        data: Some(data(2)),
        last_modified: Timestamp(3),
        salt: None,
    };
    let parts = PartsPage { upload: upload_record(), parts: vec![part], next: Some(1) };
    let creating = Unfinished::Creating { name: name(), entry: directory_entry() };
    let sealed = Unfinished::Sealed { name: name(), bucket: BucketId(5) };
    let topology = Topology {
        version: 9,
        settings: settings(),
        nodes: vec![(NodeId(7), node())],
        placements: vec![placement()],
    };
    let summary = GroupSummary { time: Timestamp(1), repairs: 2, garbage_entries: 3, garbage_bytes: 4 };
    let garbage = GarbageWork { entry: 1, reclaimed: 2, data: vec![(data(1), 5)] };
    vec![
        ("directory", Answer::GetDirectoryEntry(Some(directory_entry()))),
        ("no directory", Answer::GetDirectoryEntry(None)),
        (
            "directories",
            Answer::ListDirectory(DirectoryPage { entries: vec![(name(), directory_entry())], more: true }),
        ),
        ("bucket", Answer::GetBucket(Some(bucket))),
        ("version", Answer::GetVersion(Some(version))),
        ("versions", Answer::ListVersions(Some(versions))),
        ("current", Answer::ListCurrent(Some(current))),
        ("uploads", Answer::ListUploads(Some(uploads))),
        ("parts", Answer::ListUploadParts(Some(parts))),
        ("garbage", Answer::ListGarbage(vec![garbage])),
        ("unheld", Answer::FindUnheld(vec![data(1)])),
        ("unfinished", Answer::ListUnfinished(vec![creating, sealed])),
        ("topology", Answer::GetTopology(Some(topology))),
        ("repairs", Answer::ListRepairs(vec![(data(1), 5)])),
        ("group summary", Answer::GetGroupSummary(summary)),
    ]
}

#[test]
fn answers_are_golden() {
    let all: Vec<(&str, Vec<u8>)> =
        answers().into_iter().map(|(name, answer)| (name, answer_at(FormatLevel::One, answer))).collect();
    pinned(&all, &expect_file!["../golden/answers-v1.txt"]);
}

/// There is one encoding of each value, since replicas compare hashes of what they store.
#[test]
fn data_with_an_empty_list_of_late_nodes_is_malformed() {
    let target = Target { bucket: BucketId(5), key: key() };
    let object = NewObject {
        size: 5,
        etag: ETag::of_body([1; 16]),
        checksum: None,
        headers: vec![],
        data: NewData::Stored(StoredData { late: nodes(&[7]), ..StoredData::complete(data(1)) }),
    };
    let mut bytes = command(
        PutObject {
            target,
            object,
            condition: WriteCondition::NONE,
            entropy: 6,
            attachments: Default::default(),
            parts: Vec::new(),
        }
        .into(),
    );
    let at = bytes.windows(12).position(|window| window == [0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 7]);
    let at = at.expect("the list of late nodes");
    bytes.splice(at..at + 12, [0, 0, 0, 0]);
    assert!(Command::decode(Bytes::from(bytes)).is_err());
}

#[test]
fn a_list_that_claims_more_than_there_is_is_malformed() {
    for kind in [7, 8, 9, 10, 11, 13] {
        let bytes = [&[1, kind][..], &[0xff; 40]].concat();
        assert!(QueryKind::ALL.iter().all(|kind| Answer::decode(*kind, bytes.clone().into()).is_err()));
    }
}

mod random {
    use super::*;
    use proptest::prelude::*;

    fn ids() -> impl Strategy<Value = Vec<NodeId>> {
        prop::collection::vec(any::<u64>().prop_map(NodeId), 0..4)
    }

    fn text_option() -> impl Strategy<Value = Option<String>> {
        prop::option::of(any::<String>())
    }

    fn query() -> impl Strategy<Value = Query> {
        let filter = (any::<String>(), prop::option::of("[a-z/\0]{1,3}"))
            .prop_map(|(prefix, delimiter)| KeyFilter { prefix, delimiter });
        let data = any::<[u8; 16]>().prop_map(DataId::from_bytes);
        let bucket = any::<u64>().prop_map(BucketId);
        prop_oneof![
            (any::<String>(), text_option(), any::<usize>())
                .prop_map(|(prefix, after, limit)| ListDirectory { prefix, after, limit }.into()),
            (bucket, filter, text_option(), any::<usize>()).prop_map(|(bucket, filter, after, limit)| {
                ListCurrent { bucket, filter, after, limit }.into()
            }),
            (any::<u64>(), prop::option::of(data.clone()), any::<usize>())
                .prop_map(|(node, after, limit)| ListRepairs { node: NodeId(node), after, limit }.into()),
            prop::collection::vec(data, 0..5).prop_map(|data| FindUnheld { data }.into()),
            any::<u64>().prop_map(|newer_than| GetTopology { newer_than }.into()),
        ]
    }

    fn topology() -> impl Strategy<Value = Topology> {
        let text = any::<String>;
        let info = (text(), 1u8..8, text(), text(), any::<u32>()).prop_map(
            |(address, roles, zone, host, weight)| {
                let roles = NodeRoles::from_bits(roles).expect("roles");
                NodeInfo { address, roles, zone, host, weight }
            },
        );
        let states = [NodeState::Active, NodeState::Draining, NodeState::Lost, NodeState::Removed];
        let node = (any::<u64>(), info, prop::sample::select(states.to_vec()))
            .prop_map(|(node, info, state)| (NodeId(node), NodeRecord { info, state }));
        let placement = (any::<u16>(), any::<u64>(), ids(), ids(), ids(), ids()).prop_map(
            |(group, epoch, replicas, target, fenced, copied)| PlacementState {
                group: PlacementGroup(group),
                epoch: PlacementEpoch(epoch),
                replicas,
                target,
                fenced,
                copied,
            },
        );
        (any::<u64>(), prop::collection::vec(node, 0..4), prop::collection::vec(placement, 0..4)).prop_map(
            |(version, nodes, placements)| Topology { version, settings: settings(), nodes, placements },
        )
    }

    proptest! {
        #[test]
        fn queries_arrive_as_they_were_sent(query in query()) {
            prop_assert_eq!(Query::decode(query.encode()), Ok(query));
        }

        #[test]
        fn topologies_arrive_as_they_were_sent(topology in topology()) {
            let answer = Answer::GetTopology(Some(topology));
            prop_assert_eq!(Answer::decode(answer.kind(), answer.encode(FormatLevel::One)), Ok(answer));
        }

        #[test]
        fn no_bytes_make_the_decoders_panic(kind in 0u8..128, bytes: Vec<u8>) {
            let bytes = Bytes::from([&[1, kind][..], &bytes].concat());
            let _ = Query::decode(bytes.clone());
            for kind in QueryKind::ALL {
                let _ = Answer::decode(*kind, bytes.clone());
            }
        }

        /// What decodes is what its bytes say, and nothing else.
        #[test]
        fn a_changed_answer_is_malformed_or_encodes_as_it_came(
            which in 0..answers().len(), at: prop::sample::Index, byte: u8,
        ) {
            let (_, sent) = answers().swap_remove(which);
            let mut bytes = sent.encode(FormatLevel::One).to_vec();
            let at = at.index(bytes.len());
            bytes[at] = byte;
            if let Ok(answer) = Answer::decode(sent.kind(), Bytes::from(bytes.clone())) {
                prop_assert_eq!(answer.encode(FormatLevel::One), Bytes::from(bytes));
            }
        }
    }
}
