//! All data directories of the broker. The start creates them, locks them, and checks that they belong together.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::data_dir::{
    DataDir, DataDirError, create, has_metadata_log, owner, partition_in, take_lock,
    wait_for_metadata_log,
};
use super::fstab::unmounted_above;
use super::privacy::close_data_dir;
use super::recover::METADATA_DIRECTORY;
use crate::base::{NodeId, TopicId};
use crate::control::metadata_log::keep_private;
use crate::log::files::MetaProperties;
use crate::metadata::config::BrokerConfig;
use crate::node::log_dirs::{LogDir, LogDirs};

/// The paths of the data directories.
#[derive(Clone, Debug)]
pub struct DataPaths {
    /// Those of `log.dirs` first.
    all: Vec<PathBuf>,
    /// The number of directories that hold partitions.
    log_dirs: usize,
    /// The index of the directory with the metadata log.
    metadata: usize,
    /// True if other nodes keep the metadata log, too.
    is_member: bool,
    /// The id for a new cluster, unless it is random.
    cluster_id: Option<String>,
}

impl DataPaths {
    /// The paths that the settings name.
    pub fn of(config: &BrokerConfig) -> DataPaths {
        let mut all: Vec<PathBuf> = config.log_dirs.iter().map(PathBuf::from).collect();
        let log_dirs = all.len();
        let own = config.metadata_log_dir.as_ref().map(PathBuf::from);
        let metadata = own.map_or(0, |own| {
            let known = all.iter().position(|path| is_same(path, &own));
            known.unwrap_or_else(|| {
                all.push(own);
                log_dirs
            })
        });
        DataPaths {
            all,
            log_dirs,
            metadata,
            is_member: !config.is_alone(),
            cluster_id: config.new_cluster_id().map(str::to_owned),
        }
    }

    /// The directory with the metadata log.
    pub fn metadata(&self) -> &Path {
        &self.all[self.metadata]
    }

    /// The directories with partitions.
    pub fn log_dirs(&self) -> &[PathBuf] {
        &self.all[..self.log_dirs]
    }

    /// Checks all directories as [`DataDirs::open`] does, without creating any. For each one, returns true if its file
    /// system supports direct writes, or the reason why it cannot be used.
    pub fn probe(&self, node: NodeId) -> Vec<(&Path, Result<bool, DataDirError>)> {
        if let Err(why) = self.check_distinct() {
            return vec![(&*self.all[0], Err(why))];
        }
        let probe = |path: &PathBuf| DataDir::probe(path, node);
        let mut probed: Vec<_> = self.all.iter().map(|path| (&**path, probe(path))).collect();
        if probed.iter().all(|(_, probed)| probed.is_ok())
            && let Err(why) = self.owners(node)
        {
            probed.push((&*self.all[0], Err(why)));
        }
        probed
    }

    /// Checks that the contents of all directories can belong to this node, and belong together. Returns the owner of
    /// each one, unless it is new.
    fn owners(&self, node: NodeId) -> Result<Vec<Option<MetaProperties>>, DataDirError> {
        self.check_distinct()?;
        let owners = self.all.iter().map(|path| owner(path, node));
        let owners: Vec<_> = owners.collect::<Result<_, _>>()?;
        for (path, _) in self.all.iter().zip(&owners).filter(|it| it.1.is_none()) {
            if let Some(point) = unmounted_above(path) {
                let path = path.clone();
                return Err(DataDirError::Unmounted { path, point });
            }
        }
        if !self.is_member {
            self.check_metadata_log(&owners)?;
        }
        self.check_ids(&owners)?;
        Ok(owners)
    }

    fn check_distinct(&self) -> Result<(), DataDirError> {
        for (index, second) in self.all.iter().enumerate() {
            let mut before = self.all.iter().take(index);
            if let Some(first) = before.find(|first| is_same(first, second)) {
                let (first, second) = (first.clone(), second.clone());
                return Err(DataDirError::Same { first, second });
            }
        }
        Ok(())
    }

    /// Checks that neither the owner nor the metadata log is missing. Directories get their owner before the metadata
    /// log exists, the directory of the log first. They get partitions only after these are in the log.
    fn check_metadata_log(&self, owners: &[Option<MetaProperties>]) -> Result<(), DataDirError> {
        let expected = &self.all[self.metadata];
        // The log is closed to other users, to whom it must not look lost.
        if let Err(why) = expected.join(METADATA_DIRECTORY).read_dir()
            && why.kind() == std::io::ErrorKind::PermissionDenied
        {
            let path = expected.clone();
            return Err(DataDirError::Unusable { path, why });
        }
        let mut others = self.all.iter().filter(|path| *path != expected);
        if let Some(path) = others.find(|path| has_metadata_log(path)) {
            let (path, expected) = (path.clone(), expected.clone());
            return Err(DataDirError::Misplaced { path, expected });
        }
        let exists = has_metadata_log(expected);
        let owned = self.all.iter().zip(owners).find(|(_, it)| it.is_some());
        if let Some((other, _)) = owned
            && owners[self.metadata].is_none()
        {
            let (path, other) = (expected.clone(), other.clone());
            return Err(DataDirError::Missing { path, other });
        }
        for (path, owner) in self.all.iter().zip(owners) {
            let path = path.clone();
            if owner.is_none() && exists {
                let other = expected.clone();
                return Err(DataDirError::Missing { path, other });
            }
            if owner.is_some()
                && !exists
                && let Some(found) = partition_in(&path, |name| name != METADATA_DIRECTORY)?
            {
                return Err(DataDirError::Stateless { path, found });
            }
        }
        Ok(())
    }

    /// Checks that all directories belong to the same cluster, and that each has its own id.
    fn check_ids(&self, owners: &[Option<MetaProperties>]) -> Result<(), DataDirError> {
        let known = self.all.iter().zip(owners);
        let known: Vec<_> = known
            .filter_map(|(path, owner)| Some((path, owner.as_ref()?)))
            .collect();
        for (index, (path, owner)) in known.iter().enumerate() {
            for (other, before) in known.iter().take(index) {
                if before.cluster_id != owner.cluster_id {
                    return Err(DataDirError::Foreign {
                        path: path.to_path_buf(),
                        theirs: format!("cluster {}", owner.cluster_id),
                        ours: format!(
                            "in cluster {}, as {} says",
                            before.cluster_id,
                            other.display()
                        ),
                    });
                }
                if before.directory_id.is_some() && before.directory_id == owner.directory_id {
                    return Err(DataDirError::Copied {
                        first: other.to_path_buf(),
                        second: path.to_path_buf(),
                    });
                }
            }
        }
        Ok(())
    }
}

/// True if both paths lead to the same directory.
fn is_same(left: &Path, right: &Path) -> bool {
    let resolved = |path: &Path| path.canonicalize().ok();
    left == right || resolved(left).is_some_and(|left| Some(left) == resolved(right))
}

/// The data directories. They are locked until this is dropped.
#[derive(Debug)]
pub struct DataDirs {
    /// Those of `log.dirs` first.
    all: Vec<DataDir>,
    log_dirs: usize,
    metadata: usize,
    pub cluster_id: String,
    /// True if all directories were empty. The start then creates a new cluster.
    pub is_new: bool,
}

impl DataDirs {
    /// Creates missing directories, and locks all of them. `fresh` returns random ids.
    ///
    /// No file that was there changes before [`DataDirs::begin`].
    pub fn open(
        paths: &DataPaths,
        node: NodeId,
        mut fresh: impl FnMut() -> TopicId,
    ) -> Result<DataDirs, DataDirError> {
        let random = fresh().to_string();
        let new_cluster = || paths.cluster_id.clone().unwrap_or(random);
        let opened = DataDirs::open_in(paths, node, new_cluster, fresh)?;
        if let Some(given) = paths
            .cluster_id
            .as_ref()
            .filter(|it| **it != opened.cluster_id)
        {
            tracing::warn!(
                given,
                kept = opened.cluster_id,
                "the data directory keeps its stored cluster id, which differs from the configured id: correct CLUSTER_ID or \
                 ringlog.cluster.id, or check the directory"
            );
        }
        Ok(opened)
    }

    /// The same for a broker whose cluster exists. `cluster` returns its id, if the directories are new.
    pub fn open_in(
        paths: &DataPaths,
        node: NodeId,
        cluster: impl FnOnce() -> String,
        mut fresh: impl FnMut() -> TopicId,
    ) -> Result<DataDirs, DataDirError> {
        // Do not even create a lock file in a directory that belongs to someone else.
        paths.owners(node)?;
        paths.all.iter().try_for_each(|path| create(path))?;
        paths.check_distinct()?;
        let locks = paths.all.iter().map(|path| take_lock(path));
        let locks: Vec<_> = locks.collect::<Result<_, _>>()?;
        wait_for_metadata_log(paths.metadata())?;
        let owners = paths.owners(node)?;
        paths.all.iter().for_each(|path| close_data_dir(path));
        // A member of a cluster leads no log, but Kafka may have left its copy here.
        if paths.is_member {
            keep_private(&paths.metadata().join(METADATA_DIRECTORY));
        }
        let known = owners.iter().flatten().next();
        let cluster_id = known.map_or_else(cluster, |it| it.cluster_id.clone());
        let is_new = known.is_none();
        let mut all = Vec::new();
        for ((path, lock), owner) in paths.all.iter().zip(locks).zip(owners) {
            let owner = owner.unwrap_or_else(|| MetaProperties {
                node_id: node,
                cluster_id: cluster_id.clone(),
                directory_id: None,
            });
            all.push(DataDir::take(path, lock, owner, &mut fresh)?);
        }
        Ok(DataDirs {
            all,
            log_dirs: paths.log_dirs,
            metadata: paths.metadata,
            cluster_id,
            is_new,
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = &DataDir> {
        self.all.iter()
    }

    /// The directory with the metadata log.
    pub fn metadata(&self) -> &DataDir {
        &self.all[self.metadata]
    }

    fn with_partitions(&self) -> &[DataDir] {
        &self.all[..self.log_dirs]
    }

    /// The directories that hold partitions, with their checkpoint files.
    pub fn log_dirs(&self) -> LogDirs {
        let read = |it: &DataDir| LogDir::read(it.id, &it.path, it.mark.is_some());
        LogDirs::new(self.with_partitions().iter().map(read).collect())
    }

    /// True after a clean shutdown of the whole broker. Each directory then has the same mark, with the broker's epoch.
    pub fn was_clean(&self) -> bool {
        let mark = &self.all[0].mark;
        mark.is_some() && self.with_partitions().iter().all(|it| it.mark == *mark)
    }

    /// The broker's epoch before the last shutdown, if that was clean.
    pub fn broker_epoch(&self) -> Option<i64> {
        let mark: Value = serde_json::from_str(self.all[0].mark.as_ref()?).ok()?;
        mark.get("brokerEpoch")?.as_i64()
    }

    /// Writes the owner into new directories, and removes the marks of the last clean shutdown. Both are durable before
    /// any log changes. If a crash interrupts the first start, the next one finds the owner next to the metadata log,
    /// and continues.
    pub fn begin(&self) -> Result<(), DataDirError> {
        self.in_order().try_for_each(DataDir::begin)
    }

    /// Only writes the owner.
    pub(super) fn own(&self) -> Result<(), DataDirError> {
        self.in_order().try_for_each(DataDir::own)
    }

    fn in_order(&self) -> impl Iterator<Item = &DataDir> {
        let first = self.metadata();
        [first]
            .into_iter()
            .chain(self.all.iter().filter(|it| it.path != first.path))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::thread;
    use std::time::Duration;

    use super::*;
    use crate::log::files::{CLEAN_SHUTDOWN, META_PROPERTIES};

    fn settings(log_dirs: &[&Path], others: &[(&str, &str)]) -> DataPaths {
        let log_dirs = log_dirs.iter().map(|path| path.display().to_string());
        let log_dirs = log_dirs.collect::<Vec<_>>().join(",");
        let mut all = vec![("log.dirs", &*log_dirs)];
        all.extend(others);
        DataPaths::of(&BrokerConfig::parse(&all).unwrap().0)
    }

    fn paths(log_dirs: &[&Path]) -> DataPaths {
        settings(log_dirs, &[])
    }

    fn open_all(paths: &DataPaths, node: i32) -> Result<DataDirs, DataDirError> {
        let mut next = 0;
        let opened = DataDirs::open(paths, NodeId(node), || {
            next += 1;
            TopicId([next; 16])
        })?;
        opened.begin()?;
        Ok(opened)
    }

    fn open(path: &Path, node: i32) -> Result<DataDirs, DataDirError> {
        open_all(&paths(&[path]), node)
    }

    fn probe(path: &Path, node: i32) -> Result<bool, DataDirError> {
        paths(&[path]).probe(NodeId(node)).pop().unwrap().1
    }

    fn names(path: &Path) -> Vec<std::ffi::OsString> {
        let entries = fs::read_dir(path).unwrap();
        entries.map(|entry| entry.unwrap().file_name()).collect()
    }

    fn check_refused(path: &Path, node: i32, part: &str) {
        let error = open(path, node).unwrap_err().to_string();
        assert!(error.contains(part) && !error.contains('\n'), "{error}");
    }

    #[test]
    fn a_new_directory_gets_an_owner_and_keeps_it() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("a/b");
        let first = open(&path, 1).unwrap();
        assert!(first.is_new && !first.was_clean());
        let meta = fs::read_to_string(path.join(META_PROPERTIES)).unwrap();
        assert!(
            meta.contains("node.id=1\n") && meta.contains("version=1\n"),
            "{meta}"
        );
        check_refused(&path, 1, "in use by another broker");
        let cluster_id = first.cluster_id.clone();
        drop(first);
        assert_eq!(open(&path, 1).unwrap().cluster_id, cluster_id);
        check_refused(&path, 2, "belongs to node 1");
        assert_eq!(names(&path).len(), 2);
    }

    #[test]
    fn a_probe_agrees_with_the_start_and_makes_nothing() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("a/b");
        let probed = probe(&path, 1).unwrap();
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
        let opened = open(&path, 1).unwrap();
        assert_eq!(opened.metadata().direct, probed);
        for (held, node) in [(Some(opened), 1), (None, 2)] {
            let refused = probe(&path, node).unwrap_err();
            assert_eq!(
                refused.to_string(),
                open(&path, node).unwrap_err().to_string()
            );
            drop(held);
        }
        fs::write(parent.path().join("file"), "").unwrap();
        for below in ["file", "file/below"] {
            let below = parent.path().join(below);
            assert!(probe(&below, 1).is_err());
        }
    }

    #[test]
    fn the_mark_of_a_clean_stop_is_taken_away_by_the_start() {
        let parent = tempfile::tempdir().unwrap();
        drop(open(parent.path(), 1).unwrap());
        fs::write(parent.path().join(CLEAN_SHUTDOWN), "").unwrap();
        let opened = open(parent.path(), 1).unwrap();
        assert!(opened.was_clean());
        opened.begin().unwrap();
        drop(opened);
        assert!(!open(parent.path(), 1).unwrap().was_clean());
    }

    /// Checks that the start and the probe refuse a directory, and do not change it.
    fn check_untouched(path: &Path, part: &str) {
        let before = names(path);
        check_refused(path, 1, part);
        let probed = probe(path, 1).unwrap_err().to_string();
        assert!(probed.contains(part), "{probed}");
        assert_eq!(names(path), before);
    }

    #[test]
    fn a_folder_of_other_things_is_left_alone() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path();
        fs::create_dir(path.join("lost+found")).unwrap();
        fs::write(path.join(".gitkeep"), "").unwrap();
        fs::write(path.join("letter.txt"), "").unwrap();
        check_untouched(path, "holds letter.txt, which does not belong");
        fs::remove_file(path.join("letter.txt")).unwrap();
        open(path, 1).unwrap();
    }

    #[test]
    fn partitions_without_the_metadata_log_are_left_alone() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path();
        drop(open(path, 1).unwrap());
        fs::create_dir(path.join("topic-0")).unwrap();
        let names = |directory| fs::read_dir(directory).unwrap().count();
        let before = names(path);
        check_refused(path, 1, "holds topic-0, but no metadata log");
        let metadata = path.join(METADATA_DIRECTORY);
        fs::create_dir(&metadata).unwrap();
        fs::write(metadata.join("00000000000000000000.log"), "").unwrap();
        check_refused(path, 1, METADATA_DIRECTORY);
        assert_eq!((names(path), names(&metadata)), (before + 1, 1));
        fs::write(metadata.join("00000000000000000000.log"), "records").unwrap();
        open(path, 1).unwrap();
    }

    #[test]
    fn what_cannot_be_used_is_left_as_it_is() {
        let parent = tempfile::tempdir().unwrap();
        fs::write(parent.path().join("file"), "").unwrap();
        check_refused(
            &parent.path().join("file"),
            1,
            "cannot use the data directory",
        );
        check_refused(
            &parent.path().join("file/below"),
            1,
            "cannot use the data directory",
        );
        let ownerless = parent.path().join("ownerless");
        fs::create_dir_all(ownerless.join("topic-0")).unwrap();
        check_untouched(&ownerless, "holds topic-0");
        let garbled = parent.path().join("garbled");
        fs::create_dir(&garbled).unwrap();
        fs::write(garbled.join(META_PROPERTIES), "version=9\n").unwrap();
        check_refused(&garbled, 1, "version 9");
    }

    #[test]
    fn several_directories_belong_together() {
        let parent = tempfile::tempdir().unwrap();
        let [a, b, c] = ["a", "b", "c"].map(|name| parent.path().join(name));
        let two = paths(&[&a, &b]);
        let first = open_all(&two, 1).unwrap();
        assert!(first.is_new && first.metadata().path == a);
        assert_ne!(first.all[0].id, first.all[1].id);
        drop(first);
        let refused = |paths: &DataPaths, part: &str| {
            let error = open_all(paths, 1).unwrap_err().to_string();
            assert!(error.contains(part) && !error.contains('\n'), "{error}");
            let probed = paths.probe(NodeId(1)).pop().unwrap().1;
            assert_eq!(probed.unwrap_err().to_string(), error);
        };

        // Each shutdown writes the same mark to all directories.
        for (marks, is_clean) in [(["5", "5"], true), (["5", "6"], false)] {
            fs::write(a.join(CLEAN_SHUTDOWN), marks[0]).unwrap();
            fs::write(b.join(CLEAN_SHUTDOWN), marks[1]).unwrap();
            assert_eq!(open_all(&two, 1).unwrap().was_clean(), is_clean);
        }
        let opened = open_all(&two, 1).unwrap();
        opened.begin().unwrap();
        assert!(!a.join(CLEAN_SHUTDOWN).exists() && !b.join(CLEAN_SHUTDOWN).exists());
        drop(opened);

        // A new directory may be added until the cluster has its first records.
        let log = a.join(METADATA_DIRECTORY);
        fs::create_dir(&log).unwrap();
        fs::write(log.join("00000000000000000000.log"), "records").unwrap();
        let three = paths(&[&a, &b, &c]);
        refused(&three, "c has no meta.properties, but");
        assert!(!c.exists());
        refused(&paths(&[&b, &a]), "a holds the metadata log, but");
        refused(
            &paths(&[&a, &b, &parent.path().join("a/../b")]),
            "are the same data directory",
        );

        let meta = fs::read_to_string(a.join(META_PROPERTIES)).unwrap();
        fs::create_dir(&c).unwrap();
        fs::write(c.join(META_PROPERTIES), &meta).unwrap();
        refused(&three, "have the same directory.id");
        let lines = meta
            .lines()
            .filter(|line| !line.starts_with("directory.id"));
        let meta = lines.collect::<Vec<_>>().join("\n");
        fs::write(
            c.join(META_PROPERTIES),
            meta.replace("cluster.id=", "cluster.id=x"),
        )
        .unwrap();
        refused(&three, "c belongs to cluster x");
        fs::write(c.join(META_PROPERTIES), meta).unwrap();
        assert_eq!(open_all(&three, 1).unwrap().all.len(), 3);
    }

    #[test]
    fn the_metadata_log_may_have_a_directory_of_its_own() {
        for (metadata, count) in [("b", 2), ("c", 3)] {
            let parent = tempfile::tempdir().unwrap();
            let [a, b, own] = ["a", "b", metadata].map(|name| parent.path().join(name));
            let own = own.display().to_string();
            let paths = settings(&[&a, &b], &[("metadata.log.dir", &own)]);
            let opened = open_all(&paths, 1).unwrap();
            assert_eq!(opened.metadata().path, Path::new(&own));
            assert_eq!(opened.all.len(), count);
            assert_eq!(opened.log_dirs().iter().count(), 2);
        }
    }

    #[test]
    fn the_start_waits_until_kafka_has_closed_the_metadata_log() {
        let parent = tempfile::tempdir().unwrap();
        let log = parent.path().join(METADATA_DIRECTORY);
        drop(open(parent.path(), 1).unwrap());
        fs::create_dir(&log).unwrap();
        let writer = fs::File::create(log.join("00000000000000000000.log")).unwrap();
        let is_closed = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| {
                thread::sleep(Duration::from_millis(50));
                is_closed.store(true, Ordering::SeqCst);
                drop(writer);
            });
            open(parent.path(), 1).unwrap();
            assert!(is_closed.load(Ordering::SeqCst));
        });
    }

    /// Without its disk, the directory of the metadata log is an empty mount point.
    #[test]
    fn no_new_cluster_replaces_one_whose_disk_is_missing() {
        let parent = tempfile::tempdir().unwrap();
        let [a, b] = ["a", "b"].map(|name| parent.path().join(name));
        let two = paths(&[&a, &b]);
        drop(open_all(&two, 1).unwrap());
        fs::remove_file(b.join(META_PROPERTIES)).unwrap();
        // The first start may have ended between the two.
        drop(open_all(&two, 1).unwrap());
        fs::remove_file(a.join(META_PROPERTIES)).unwrap();
        let error = open_all(&two, 1).unwrap_err().to_string();
        assert!(error.contains("a has no meta.properties, but"), "{error}");
        assert!(!a.join(META_PROPERTIES).exists());
    }

    #[test]
    fn an_id_is_written_down_only_by_a_start_that_goes_on() {
        let parent = tempfile::tempdir().unwrap();
        let file = parent.path().join(META_PROPERTIES);
        let meta = "cluster.id=c\nnode.id=1\nversion=1\n";
        fs::write(&file, meta).unwrap();
        let opened = DataDirs::open(&paths(&[parent.path()]), NodeId(1), || TopicId([7; 16]));
        let opened = opened.unwrap();
        assert_eq!(fs::read_to_string(&file).unwrap(), meta);
        opened.begin().unwrap();
        let id = opened.metadata().id.to_string();
        assert!(fs::read_to_string(&file).unwrap().contains(&id));
    }
}
