//! Whether the index answers what the model says.

use super::attachments::{attachments_agree, shows_attachments};
use super::cluster_commands::NODES;
use super::commands::{KEYS, SETTINGS};
use super::engines::Host;
use super::identities::identities_agree;
use super::lists::{self, Line};
use super::losses::losses_agree;
use super::model::{Bucket, Model};
use super::usage::usage_agrees;
use esker_index::command::Target;
use esker_index::query::{
    BucketSetting, Detail, GetBucket, GetBucketSetting, GetGroupSummary, GetTopology, GetVersion, KeyFilter,
    ListCurrent, ListRepairs, ListVersions, VersionEntry,
};
use esker_types::{BucketId, DataId, NodeId, ObjectKey};

fn shows(entry: &VersionEntry, line: &Line) {
    let Line::Version { key, version, latest } = line else { panic!("{line:?} is not a version") };
    assert_eq!(entry.key.as_str(), key);
    assert_eq!((entry.sequence, &entry.record.id), (version.sequence, &version.id));
    assert_eq!((entry.record.last_modified, entry.latest), (version.date, *latest));
    shows_attachments(entry, version);
    match (entry.record.object(), &version.object) {
        (None, None) => {}
        (Some(stored), Some(object)) => {
            assert_eq!((stored.size, &stored.etag), (object.size, &object.etag));
            assert_eq!((stored.parts, &stored.headers), (object.parts, &object.headers));
        }
        (stored, object) => panic!("{stored:?} differs from {object:?}"),
    }
}

/// Every version by id and the current one of every key.
fn versions_agree(host: &Host, id: BucketId, bucket: &Bucket) {
    for key in KEYS {
        let ask = |version| {
            let key = ObjectKey::parse(key).expect("a key");
            host.answer(&GetVersion { bucket: id, key, version, detail: Detail::Manifest })
                .expect("it exists")
        };
        let versions = bucket.keys.get(key).cloned().unwrap_or_default();
        let current = ask(None);
        assert_eq!(current.versioning, bucket.state);
        assert_eq!(current.key_exists, !versions.is_empty());
        assert_eq!(
            current.found.map(|found| found.sequence),
            versions.last().map(|version| version.sequence)
        );
        for (i, version) in versions.iter().enumerate() {
            let found = ask(Some(version.id.clone())).found.expect("the version is found");
            let line =
                Line::Version { key: key.into(), version: version.clone(), latest: i + 1 == versions.len() };
            shows(&found, &line);
            attachments_agree(
                host,
                &Target { bucket: id, key: ObjectKey::parse(key).expect("a key") },
                version,
            );
        }
    }
}

fn settings_agree(host: &Host, id: BucketId, bucket: &Bucket) {
    for kind in SETTINGS {
        let setting = BucketSetting { settings: bucket.changes, value: bucket.settings.get(&kind).cloned() };
        let answer = host.answer(&GetBucketSetting { bucket: id, kind });
        assert_eq!(answer, Some(setting));
    }
}

fn filters() -> Vec<KeyFilter> {
    let filter = |prefix: &str, delimiter: Option<&str>| KeyFilter {
        prefix: prefix.into(),
        delimiter: delimiter.map(Into::into),
    };
    vec![
        filter("", None),
        filter("", Some("/")),
        filter("a/", Some("/")),
        filter("a", Some("\0")),
        filter("x", None),
    ]
}

/// A page of either list, and where the next one resumes.
type Page<M> = (Vec<VersionEntry>, Vec<String>, Option<M>);

/// Pages of `limit`, put together, are the whole list; and only the last page says that it is the last.
fn pages_agree<M>(expected: &[Line], limit: usize, mut page: impl FnMut(Option<M>) -> Page<M>) {
    let (mut entries, mut prefixes, mut after) = (Vec::new(), Vec::new(), None);
    loop {
        let (shown, groups, next) = page(after);
        let lines = shown.len() + groups.len();
        assert!(lines == limit || (lines < limit && next.is_none()), "a page of {lines} lines");
        entries.extend(shown);
        prefixes.extend(groups);
        match next {
            Some(next) => after = Some(next),
            None => break,
        }
    }
    agree(expected, &entries, &prefixes);
}

fn version_lists_agree(host: &Host, bucket: BucketId, model: &Bucket, filter: &KeyFilter, limit: usize) {
    pages_agree(&lists::versions(model, filter), limit, |after| {
        let page =
            host.answer(&ListVersions { bucket, filter: filter.clone(), after, limit }).expect("it exists");
        (page.entries, page.common_prefixes, page.next)
    });
}

fn current_lists_agree(host: &Host, bucket: BucketId, model: &Bucket, filter: &KeyFilter, limit: usize) {
    pages_agree(&lists::current(model, filter), limit, |after| {
        let page =
            host.answer(&ListCurrent { bucket, filter: filter.clone(), after, limit }).expect("it exists");
        (page.entries, page.common_prefixes, page.next)
    });
}

fn agree(expected: &[Line], entries: &[VersionEntry], prefixes: &[String]) {
    let is_prefix = |line: &&Line| matches!(line, Line::Prefix(_));
    let lines: Vec<&Line> = expected.iter().filter(|line| !is_prefix(line)).collect();
    assert_eq!(lines.len(), entries.len());
    entries.iter().zip(lines).for_each(|(entry, line)| shows(entry, line));
    let groups: Vec<Line> = prefixes.iter().cloned().map(Line::Prefix).collect();
    assert!(expected.iter().filter(is_prefix).eq(groups.iter()), "{expected:?} groups as {groups:?}");
}

/// The topology, in both ways to ask for it, and what each node has to repair, in pages.
fn cluster_agrees(host: &Host, model: &Model) {
    let version = model.cluster.version;
    let topology = Some(model.cluster.topology()).filter(|topology| topology.version > 0);
    assert_eq!(host.answer(&GetTopology { newer_than: 0 }), topology);
    assert_eq!(host.answer(&GetTopology { newer_than: version }), None);
    let summary = host.answer(&GetGroupSummary);
    assert_eq!((summary.time, summary.repairs), (model.time, model.repairs.len() as u64));
    for node in (0..NODES).map(NodeId) {
        let expected = model.repairs.iter().filter(|((of, _), _)| *of == node);
        let expected: Vec<(DataId, u64)> = expected.map(|((_, data), length)| (*data, *length)).collect();
        let mut found = Vec::new();
        loop {
            let after = found.last().map(|(data, _)| *data);
            let page = host.answer(&ListRepairs { node, after, limit: 2 });
            if page.is_empty() {
                break;
            }
            found.extend(page);
        }
        assert_eq!(found, expected);
    }
}

/// All invariants hold, and every answer is what the model says.
pub(crate) fn everything_agrees(host: &Host, model: &Model) {
    host.check().expect("all invariants hold");
    assert_eq!(host.level(), model.cluster.level);
    cluster_agrees(host, model);
    losses_agree(host, model);
    identities_agree(host, &model.identities);
    for (id, bucket) in &model.buckets {
        if bucket.sealed {
            assert_eq!(host.answer(&GetBucket { bucket: *id }), None);
            continue;
        }
        versions_agree(host, *id, bucket);
        settings_agree(host, *id, bucket);
        usage_agrees(host, *id, bucket);
        let summary = host.answer(&GetBucket { bucket: *id }).expect("it exists");
        assert_eq!((summary.versioning, summary.lock), (bucket.state, bucket.lock));
        let limit = usize::try_from(model.steps % 3).expect("below 3") + 1;
        for filter in filters() {
            version_lists_agree(host, *id, bucket, &filter, limit);
            current_lists_agree(host, *id, bucket, &filter, limit);
        }
    }
}
