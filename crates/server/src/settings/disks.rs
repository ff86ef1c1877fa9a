//! `--disk`: the disks of a process that has a node for each.

use super::{SettingsError, SettingsSource, invalid};
use esker_env::OsDisk;
use esker_index::command::CommandBody;
use esker_node::settings::{Beginning, ClusterSettings, Disks, IdleDisks, SharedDevice};
use esker_storage::DataDir;
use esker_types::NodeRole;
use std::path::{Path, PathBuf};

const DISKS_MAX: usize = 64;
const INDEX_DISKS_MAX: usize = 3;
/// What the container image sets `ESKER_DATA_DIR` to.
const IMAGE_DATA_DIR: &str = "/data";

/// None without `--disk`.
pub(super) fn complete(
    given: &SettingsSource,
    cluster: &ClusterSettings,
) -> Result<Option<Disks>, SettingsError> {
    if given.disk.is_empty() {
        if !given.index_disk.is_empty() {
            return Err(invalid(
                "index_disk",
                "needs disks for the data: name them with disk, instead of data_dir",
            ));
        }
        if given.spin_down == Some(true) {
            return Err(invalid(
                "spin_down",
                "applies only to disk: remove it, or give disk instead of data_dir",
            ));
        }
        return Ok(None);
    }
    check_others(cluster)?;
    // Several data directories are one node, which has yet to be split.
    let unsplit = if given.data_dir.len() > 1 { given.data_dir.as_slice() } else { &[] };
    let mut paths: Vec<PathBuf> = Vec::new();
    for dir in unsplit {
        paths.push(checked(dir, &paths, cluster).map_err(|why| invalid("data_dir", why))?);
    }
    for pattern in &given.disk {
        for path in expand(pattern).map_err(|why| invalid("disk", why))? {
            paths.push(checked(&path, &paths, cluster).map_err(|why| invalid("disk", why))?);
        }
    }
    let index_disks =
        add_index_disks(given, cluster, &mut paths).map_err(|why| invalid("index_disk", why))?;
    if unsplit.is_empty() {
        let is_unused = |dir: &Path| matches!(DataDir::has_data(&OsDisk, dir), Ok(false));
        check_data_dirs(&given.data_dir, &paths, is_unused)?;
    } else {
        paths.drain(1..unsplit.len());
    }
    let shared_device = match given.allow_shared_device {
        Some(true) => SharedDevice::Allowed,
        _ => SharedDevice::Refused,
    };
    let idle = if given.spin_down == Some(true) { IdleDisks::MaySpinDown } else { IdleDisks::Probed };
    Ok(Some(Disks { paths, shared_device, index_disks, idle }))
}

/// Appends the index disks, and returns how many there are.
fn add_index_disks(
    given: &SettingsSource,
    cluster: &ClusterSettings,
    paths: &mut Vec<PathBuf>,
) -> Result<usize, String> {
    let data_disks = paths.len();
    for pattern in &given.index_disk {
        for path in expand(pattern)? {
            paths.push(checked(&path, paths, cluster)?);
        }
    }
    match paths.len() - data_disks {
        0 => Ok(0),
        count if count > INDEX_DISKS_MAX => Err(format!("at most {INDEX_DISKS_MAX}, but {count} are given")),
        _ if given.data_dir.len() > 1 => {
            Err("can't be combined with data_dir: finish `esker split-disks` first".to_owned())
        }
        _ if !cluster.roles.has(NodeRole::Metadata) => {
            Err("needs the metadata role: add it to roles".to_owned())
        }
        _ if given.hold_upgrade == Some(true) => {
            Err("can't be combined with hold_upgrade: no earlier release can use index disks".to_owned())
        }
        count => Ok(count),
    }
}

/// Refuses the settings that don't go with `--disk`.
fn check_others(cluster: &ClusterSettings) -> Result<(), SettingsError> {
    let why = if cluster.beginning == Beginning::AwaitJoin {
        "can't be combined with await_join: name a member of the cluster with join"
    } else if !cluster.roles.has(NodeRole::Storage) {
        "needs the storage role: give data_dir to a node without it"
    } else {
        return Ok(());
    };
    Err(invalid("disk", why))
}

/// Refuses a data directory beside disks, except for the image's default, unless a store in it would be left behind.
fn check_data_dirs(
    dirs: &[PathBuf],
    disks: &[PathBuf],
    is_unused: impl Fn(&Path) -> bool,
) -> Result<(), SettingsError> {
    match dirs {
        [] => Ok(()),
        [dir] if dir == Path::new(IMAGE_DATA_DIR) && (disks.contains(dir) || is_unused(dir)) => Ok(()),
        _ => Err(invalid(
            "disk",
            "can't be combined with a single data_dir: give only one of them (see also ESKER_DATA_DIR and the configuration \
             file). To keep a store, name its directory as one of the disks",
        )),
    }
}

/// The absolute form of one more path. Links stay as they are, since the path is part of the node's address.
fn checked(path: &Path, earlier: &[PathBuf], cluster: &ClusterSettings) -> Result<PathBuf, String> {
    if earlier.len() == DISKS_MAX {
        return Err(format!("at most {DISKS_MAX}"));
    }
    let absolute = std::path::absolute(path).map_err(|error| format!("{path:?}: {error}"))?;
    let path: PathBuf = absolute.components().collect();
    let text = path.to_str().filter(|text| !text.contains(char::is_control));
    let text = text.ok_or_else(|| format!("{path:?} must be UTF-8 without control characters"))?;
    let bytes_max = CommandBody::NODE_TEXT_BYTES_MAX.saturating_sub(cluster.address().len());
    if text.len() > bytes_max {
        return Err(format!("{text} is longer than {bytes_max} bytes: use a shorter path, or a link"));
    }
    match earlier.iter().find(|other| other.starts_with(&path) || path.starts_with(other)) {
        Some(other) if *other == path => Err(format!("{text} is given twice")),
        Some(other) => Err(format!("{text} and {} lie in one another", other.display())),
        None => Ok(path),
    }
}

/// Expands every `{FIRST...LAST}`; the last range varies fastest.
fn expand(pattern: &Path) -> Result<Vec<PathBuf>, String> {
    let pattern = pattern.to_str().ok_or_else(|| format!("{pattern:?} must be UTF-8"))?;
    let malformed = || {
        format!(
            "{pattern:?} has braces that are not a range: write it with three dots, as in '/mnt/d{{1...4}}'"
        )
    };
    let (mut paths, mut rest) = (vec![String::new()], pattern);
    while let Some((before, after)) = rest.split_once(['{', '}']) {
        let is_opening = rest[before.len()..].starts_with('{');
        let (range, after) = after.split_once('}').filter(|_| is_opening).ok_or_else(malformed)?;
        let (first, last) = range.split_once("...").ok_or_else(malformed)?;
        let number = |text: &str| text.parse::<usize>().ok().filter(|_| !text.starts_with('+'));
        let (from, to) = number(first).zip(number(last)).ok_or_else(malformed)?;
        if from > to {
            return Err(format!("{{{range}}} counts backwards: write {{{last}...{first}}}"));
        }
        if to - from >= DISKS_MAX / paths.len() {
            return Err(format!("at most {DISKS_MAX}, and {pattern:?} names more"));
        }
        let width = if first.starts_with('0') { first.len() } else { 0 };
        let numbered =
            |path: String| (from..=to).map(move |number| format!("{path}{before}{number:0width$}"));
        (paths, rest) = (paths.into_iter().flat_map(numbered).collect(), after);
    }
    Ok(paths.into_iter().map(|path| PathBuf::from(path + rest)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn paths(text: &str) -> Result<Vec<String>, String> {
        let given: SettingsSource = toml::from_str(text).expect(text);
        let disks = given.complete().map_err(|error| error.to_string())?.node.disks.expect("there are disks");
        Ok(disks.paths.iter().map(|path| path.display().to_string()).collect())
    }

    #[test]
    fn ranges_are_expanded_in_order_with_their_padding() {
        assert_eq!(paths("disk = '/d{08...10}/'").unwrap(), ["/d08", "/d09", "/d10"]);
        assert_eq!(paths("disk = ['/d{9...10}', '//e/./f']").unwrap(), ["/d9", "/d10", "/e/f"]);
        assert_eq!(paths("disk = '/{0...1}/{1...2}x'").unwrap(), ["/0/1x", "/0/2x", "/1/1x", "/1/2x"]);
        assert_eq!(paths("disk = '/{1...8}/{1...8}'").unwrap().len(), DISKS_MAX);
        assert!(paths("disk = 'relative'").unwrap()[0].starts_with('/'));
    }

    #[test]
    fn several_data_directories_are_the_first_disk() {
        assert_eq!(paths("disk = '/d{3...4}'\ndata_dir = ['/d1', '/d2']").unwrap(), ["/d1", "/d3", "/d4"]);
    }

    #[test]
    fn mistakes_are_refused_with_the_remedy() {
        for (text, because) in [
            ("disk = '/d{1..4}'", "three dots"),
            ("disk = '/d{1...4'", "three dots"),
            ("disk = '/d}1...4}'", "three dots"),
            ("disk = '/d{a...d}'", "three dots"),
            ("disk = '/d{4...1}'", "write {1...4}"),
            ("disk = '/d{0...18446744073709551615}'", "at most 64"),
            ("disk = ['/d{1...64}', '/e']", "at most 64"),
            ("disk = ['/d{1...2}', '/d2/']", "/d2 is given twice"),
            ("disk = ['/d', '/d/e']", "lie in one another"),
            ("disk = \"/d\\n\"", "control characters"),
            ("disk = ''", "empty"),
            ("index_disk = '/s'", "needs disks for the data"),
            ("spin_down = true", "applies only to disk"),
            ("disk = '/d'\nindex_disk = '/s{1...4}'", "at most 3"),
            ("disk = '/d'\nindex_disk = '/d'", "index_disk: /d is given twice"),
            ("disk = '/d'\nindex_disk = '/s'\ndata_dir = ['/e', '/f']", "split-disks"),
            ("disk = '/d'\ndata_dir = '/e'", "combined with a single data_dir"),
            ("disk = '/f'\ndata_dir = ['/e', '/f']", "/f is given twice"),
            ("disk = '/d'\nindex_disk = '/s'\nhold_upgrade = true", "combined with hold_upgrade"),
        ] {
            let error = paths(text).expect_err(text);
            assert!(error.contains(because), "{text}: {error}");
        }
    }

    #[test]
    fn the_data_directory_of_the_image_gives_way_unless_its_store_would_be_left_behind() {
        let is_accepted =
            |disk: &str, is_unused| check_data_dirs(&["/data".into()], &[disk.into()], |_| is_unused).is_ok();
        assert!(is_accepted("/mnt/d1", true) && is_accepted("/data", false));
        assert!(!is_accepted("/mnt/d1", false));
    }

    proptest! {
        #[test]
        fn an_expansion_is_bounded_and_leaves_no_brace(pattern in r"(/d|\{|\}|\.\.\.|[0-9]|\{0?[0-4]\.\.\.1?[4-9]\}){0,6}") {
            if let Ok(paths) = expand(Path::new(&pattern)) {
                prop_assert!((1..=DISKS_MAX).contains(&paths.len()));
                let has_brace = paths.iter().any(|path| path.to_string_lossy().contains(['{', '}']));
                prop_assert!(!has_brace);
            }
        }
    }
}
