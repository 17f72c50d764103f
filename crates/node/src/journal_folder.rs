//! The folder with the journals of a data directory. While it exists, segments may lack acknowledged records, so no broker may open
//! the directory that cannot replay them. All functions here block.
//!
//! Kafka refuses the folder itself. Earlier releases of Ringlog ignore it, but refuse a `meta.properties` that repeats a line.
//! So that file has a mark meanwhile, which comes after the folder and goes before it.
//!
//! Comments after the mark name the files that may have entries. So a start notices if somebody has removed one.

#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Mutex, MutexGuard};

use crate::base::{PartitionIndex, TopicPartition, lock};
use crate::io::files::{create_directory, remove_directory, remove_file, replace, sync_directory};
use crate::io::fs::WriteFile;
use crate::io::spare_space::{SpareShare, with_spare};
use crate::log::files::{
    JOURNAL_FOLDER, JOURNAL_MARK_COMMENT, JOURNAL_SUFFIX, META_PROPERTIES, parse_uuid,
};

/// The start of the name of a file with the entries of one partition, which a replay could not write.
const LEFT_PREFIX: &str = "left.";

/// The beginnings of the lines with the names of files. One is written over the other.
const NEEDED: &str = "# Needed journal file ";
const RELEASED: &str = "# Former journal file ";
const _: () = assert!(NEEDED.len() == RELEASED.len());

fn mark() -> String {
    format!("\n{JOURNAL_MARK_COMMENT}\nversion=1\n")
}

/// The folder of one data directory, as its cores share it.
#[derive(Debug)]
pub struct JournalFolder {
    data_dir: PathBuf,
    /// Held during each change of `meta.properties`. True after a failed replacement, which a power cut may still undo.
    changing: Mutex<bool>,
    /// The names of the files that wait in [`add`](Self::add).
    queued: Mutex<BTreeSet<String>>,
    /// The size of the files that the running shards have created and not removed.
    #[doc(hidden)]
    pub bytes: AtomicU64,
    /// The size that they had when records needed their space. Otherwise 0.
    #[doc(hidden)]
    pub reclaimed_bytes: AtomicU64,
    /// The number of files that shards are creating.
    #[doc(hidden)]
    pub fills: AtomicUsize,
    /// The number of shards that are writing journaled records to segments.
    #[doc(hidden)]
    pub segment_writers: AtomicUsize,
}

impl JournalFolder {
    pub fn of(data_dir: &Path) -> JournalFolder {
        JournalFolder {
            data_dir: data_dir.to_owned(),
            changing: Mutex::default(),
            queued: Mutex::default(),
            bytes: AtomicU64::default(),
            reclaimed_bytes: AtomicU64::default(),
            fills: AtomicUsize::default(),
            segment_writers: AtomicUsize::default(),
        }
    }

    /// Creates the folder, unless another core has done so. Returns its path.
    pub fn create(&self) -> io::Result<PathBuf> {
        // An empty mount point must stay empty.
        self.data_dir.join(META_PROPERTIES).metadata()?;
        let folder = self.data_dir.join(JOURNAL_FOLDER);
        // This syncs, so the other cores must not wait for it.
        create_directory(&folder)?;
        let (_held, meta, text) = self.begin_change()?;
        if !text.contains(&mark()) {
            replace(&meta, (text + &mark()).as_bytes())?;
        }
        Ok(folder)
    }

    /// Notes a file of the folder as needed. Call this before its first entry. After an error, it may be noted anyway, so
    /// [remove](Self::remove) it.
    ///
    /// Concurrent calls share one replacement of `meta.properties`, because its two syncs are slow on a saturated disk.
    pub fn add(&self, file: &Path) -> io::Result<()> {
        let name = file.file_name().unwrap_or_default().display().to_string();
        self.queued().insert(name.clone());
        let change = self.begin_change();
        if !self.queued().remove(&name) {
            return Ok(()); // Another call has stored it.
        }
        let (mut is_unsynced, meta, mut text) = change?;
        // An editor may have dropped the end of the last line.
        if !text.ends_with('\n') {
            text.push('\n');
        }
        let others = self.queued().clone();
        for name in others.iter().chain([&name]) {
            text.extend([NEEDED, name, "\n"]);
        }
        let replaced = replace(&meta, text.as_bytes());
        *is_unsynced = replaced.is_err();
        // After a failure, the others make their own attempts.
        replaced.map(|()| self.queued().retain(|it| !others.contains(it)))
    }

    fn queued(&self) -> MutexGuard<'_, BTreeSet<String>> {
        lock(&self.queued)
    }

    /// Notes that a start may do without these files. This works on a full disk.
    pub fn release(&self, files: &[PathBuf]) -> io::Result<()> {
        let (mut is_unsynced, meta, text) = self.begin_change()?;
        if *is_unsynced {
            sync_directory(&self.data_dir)?;
            *is_unsynced = false;
        }
        let is_released = |name: &str| files.iter().any(|file| file.ends_with(name));
        let lines = needed_in(&text).filter(|(_, name)| is_released(name));
        let mut positions: Vec<usize> = lines.map(|(at, _)| at).collect();
        // A failed sync, also one of an earlier process, leaves the pages clean. Reads then show released lines that the disk lacks,
        // and that the next sync would not write.
        let released = text.match_indices(RELEASED).map(|(at, _)| at);
        positions.extend(released);
        if positions.is_empty() {
            return Ok(());
        }
        // A torn write leaves a comment, too.
        let file = WriteFile::open(&meta)?;
        for at in positions {
            let write = || file.write_all_at(RELEASED.as_bytes(), at as u64);
            with_spare(&meta, SpareShare::All, write)?;
        }
        file.sync_data()
    }

    /// Removes a file of the folder, durably.
    pub fn remove(&self, file: &Path) -> io::Result<()> {
        self.release(&[file.to_owned()])?;
        remove_file(file)
    }

    fn begin_change(&self) -> io::Result<(MutexGuard<'_, bool>, PathBuf, String)> {
        let held = lock(&self.changing);
        let meta = self.data_dir.join(META_PROPERTIES);
        let text = std::fs::read_to_string(&meta)?;
        Ok((held, meta, text))
    }
}

/// The files that have to be in the folder.
pub fn needed(data_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let text = match std::fs::read(data_dir.join(META_PROPERTIES)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    let text = String::from_utf8_lossy(&text);
    let folder = data_dir.join(JOURNAL_FOLDER);
    let names = needed_in(&text).filter(|_| has_mark(&text));
    Ok(names.map(|(_, name)| folder.join(name)).collect())
}

/// Their names, with the positions of their lines. Lines before the mark are left from an earlier one, which a release without such
/// lines has removed.
fn needed_in(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mark = text.find(JOURNAL_MARK_COMMENT).unwrap_or(text.len());
    let found = text.match_indices(NEEDED).filter(move |(at, _)| *at > mark);
    found.filter_map(|(at, _)| Some((at, text[at + NEEDED.len()..].lines().next()?.trim())))
}

fn names_file(line: &str) -> bool {
    let is_comment = line.starts_with('#');
    is_comment && line.contains(" journal file ") && line.trim_end().ends_with(JOURNAL_SUFFIX)
}

/// True if the data directory has the mark. A new one does not: its file is a copy of another one's, without the id.
pub fn is_marked(data_dir: &Path) -> bool {
    let text = std::fs::read_to_string(data_dir.join(META_PROPERTIES));
    text.is_ok_and(|text| has_mark(&text))
}

fn has_mark(text: &str) -> bool {
    text.contains(JOURNAL_MARK_COMMENT) && text.contains("directory.id")
}

/// Removes the folder and the mark, if no file is there or needed. Returns false otherwise. Files that were removed from it stay away.
pub fn remove_if_empty(data_dir: &Path) -> io::Result<bool> {
    let folder = data_dir.join(JOURNAL_FOLDER);
    match std::fs::read_dir(&folder).map(|mut entries| entries.next()) {
        Ok(Some(_)) => return sync_directory(&folder).map(|()| false),
        Ok(None) => sync_directory(&folder)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    if !needed(data_dir)?.is_empty() {
        return Ok(false);
    }
    let meta = data_dir.join(META_PROPERTIES);
    if is_marked(data_dir) {
        unmark(&meta)?;
    } else if folder.exists() && meta.exists() {
        // A process may have ended before it synced the removal of the mark, which must not outlive the folder.
        WriteFile::open(&meta)?.sync_all()?;
        sync_directory(data_dir)?;
    }
    remove_directory(&folder).map(|()| true)
}

/// This works on a full disk, unless somebody has edited the file.
fn unmark(meta: &Path) -> io::Result<()> {
    let text = std::fs::read_to_string(meta)?;
    if let Some((before, after)) = text.split_once(&mark())
        && !before.contains(JOURNAL_MARK_COMMENT)
        && after.lines().all(names_file)
    {
        let file = WriteFile::open(meta)?;
        with_spare(meta, SpareShare::All, || file.set_len(before.len() as u64))?;
        return file.sync_all();
    }
    let mut has_version = false;
    let lines = text.split_inclusive('\n').filter(|line| {
        let is_version = line.split('=').next().map(str::trim) == Some("version");
        let is_repeated = is_version && std::mem::replace(&mut has_version, true);
        !is_repeated && !line.contains(JOURNAL_MARK_COMMENT) && !names_file(line)
    });
    replace(meta, lines.collect::<String>().as_bytes())
}

/// The file for the entries of a partition that a replay could not write. The partition is offline until a later one can.
pub fn left_file(data_dir: &Path, id: TopicPartition) -> PathBuf {
    let name = format!("{LEFT_PREFIX}{}.{}{JOURNAL_SUFFIX}", id.topic, id.partition);
    data_dir.join(JOURNAL_FOLDER).join(name)
}

/// The partitions with such a file.
pub fn left(data_dir: &Path) -> BTreeSet<TopicPartition> {
    let parse = |entry: std::fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let name = name
            .strip_prefix(LEFT_PREFIX)?
            .strip_suffix(JOURNAL_SUFFIX)?;
        let (topic, partition) = name.split_once('.')?;
        Some(TopicPartition {
            topic: parse_uuid(topic)?,
            partition: PartitionIndex(partition.parse().ok()?),
        })
    };
    let entries = std::fs::read_dir(data_dir.join(JOURNAL_FOLDER));
    entries
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(parse)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::log::files::MetaProperties;

    /// Adds files that all wait for the lock. Returns `meta.properties` as each call has left it.
    fn add_together(folder: &JournalFolder, files: &[PathBuf; 4]) -> [io::Result<fs::File>; 4] {
        let add = |file: &Path| {
            folder.add(file)?;
            fs::File::open(folder.data_dir.join(META_PROPERTIES))
        };
        std::thread::scope(|scope| {
            let held = folder.changing.lock().unwrap();
            let threads = files.each_ref().map(|file| scope.spawn(|| add(file)));
            while folder.queued().len() < files.len() {
                std::thread::yield_now();
            }
            drop(held);
            threads.map(|it| it.join().unwrap())
        })
    }

    #[test]
    fn files_that_wait_together_share_one_replacement_unless_it_fails() {
        let data = tempfile::tempdir().unwrap();
        let meta = data.path().join(META_PROPERTIES);
        fs::write(&meta, "directory.id=AAAAAAAAAAAAAAAAAAAAAQ\n").unwrap();
        let folder = JournalFolder::of(data.path());
        let files = [0, 1, 2, 3].map(|it| folder.create().unwrap().join(format!("{it}-0.journal")));

        // With this padding, `meta.properties` is readable, but the path of its temporary file exceeds PATH_MAX.
        let padding = "/".repeat(4096 - meta.as_os_str().len());
        let long_path = format!("{}{padding}", data.path().display());
        let failing = JournalFolder::of(Path::new(&long_path));
        assert!(failing.begin_change().is_ok());
        assert!(add_together(&failing, &files).iter().all(Result::is_err));

        // An open file keeps its inode number from being used again.
        let versions = add_together(&folder, &files).map(Result::unwrap);
        let inodes = versions.each_ref().map(|it| it.metadata().unwrap().ino());
        assert_eq!(inodes, [inodes[0]; 4]);
        let mut listed = needed(data.path()).unwrap();
        listed.sort();
        assert_eq!(listed, files);
    }

    #[test]
    fn a_directory_without_its_identity_gets_no_folder() {
        let data = tempfile::tempdir().unwrap();
        assert!(JournalFolder::of(data.path()).create().is_err());
        assert_eq!(fs::read_dir(data.path()).unwrap().count(), 0);
    }

    #[test]
    fn the_directory_is_as_before_once_the_journals_are_gone() {
        let data = tempfile::tempdir().unwrap();
        let meta = data.path().join(META_PROPERTIES);
        let before =
            "cluster.id=c\r\nversion = 1\r\nnode.id=1\r\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ";
        fs::write(&meta, before).unwrap();
        let folder = JournalFolder::of(data.path());
        folder.create().unwrap();
        let files = ["0-0.journal", "10-0.journal"].map(|it| folder.create().unwrap().join(it));
        for file in &files {
            fs::write(file, "").unwrap();
            folder.add(file).unwrap();
        }
        assert_eq!(needed(data.path()).unwrap(), files);
        folder.remove(&files[0]).unwrap();
        assert_eq!(needed(data.path()).unwrap(), files[1..]);
        assert!(!remove_if_empty(data.path()).unwrap());
        let marked = fs::read_to_string(&meta).unwrap();
        assert_eq!(marked.matches("\nversion").count(), 2);
        assert_eq!(
            MetaProperties::parse(&marked),
            MetaProperties::parse(before)
        );
        fs::remove_file(&files[1]).unwrap();
        assert!(!remove_if_empty(data.path()).unwrap());
        folder.release(&files).unwrap();
        assert!(remove_if_empty(data.path()).unwrap());
        assert_eq!(fs::read_to_string(&meta).unwrap(), before);
        assert_eq!(fs::read_dir(data.path()).unwrap().count(), 1);

        folder.create().unwrap();
        let edited = fs::read_to_string(&meta).unwrap() + "# A note.";
        fs::write(&meta, edited).unwrap();
        folder.add(&files[0]).unwrap();
        folder.remove(&files[0]).unwrap();
        assert!(remove_if_empty(data.path()).unwrap());
        assert_eq!(
            fs::read_to_string(&meta).unwrap(),
            format!("{before}\n# A note.\n")
        );
    }
}
