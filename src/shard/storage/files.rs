//! The files of a partition. All functions here block, so they run off the core.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Mutex, MutexGuard};

use crate::base::defects::{Defect, has};
use crate::base::{Offset, TopicId, lock};
use crate::io::files::{self, Draft};
use crate::io::fs;
use crate::io::segment_file::SegmentFile;
use crate::limits::{FILE_SYSTEM_SYNC_BYTES_MAX, PAGE_BYTES};
use crate::log::SealedSegment;
use crate::log::files::{self as names, FileKind, FileName};
use crate::log::index::index_files;
use crate::log::locate::ReadAt;
use crate::log::transactions::encode_aborted;
use crate::node::log_dirs::LogDir;
use crate::shard::storage::active_index;
use crate::shard::storage::open_files::segment_path;
use crate::shard::storage::txn_indexes::{has_checksums, store_checksum};

/// A new partition without files.
pub(crate) struct Site {
    /// The directory for its files.
    pub directory: PathBuf,
    /// The topic that it belongs to.
    pub topic: TopicId,
    /// The contents of its leader epoch file.
    pub epochs: String,
    /// Its first segment.
    pub segment: Offset,
}

/// The first segment of a new partition, or `None` while the directory belongs to another topic.
pub(crate) type Founded = Option<SegmentFile>;

/// Creates everything that partitions need before their first write: a directory, the files with the topic id and the
/// leader epochs, and an empty segment. All of it is then durable. Existing files stay. After an error, a site may be
/// tried again.
pub(crate) fn found(log_dir: &LogDir, sites: &[Site]) -> Vec<io::Result<Founded>> {
    let data_dir = &log_dir.path;
    let drafts: Vec<_> = sites.iter().map(|it| lay_out(log_dir, it)).collect();
    let all_synced = sync_many(log_dir, sites);
    if !all_synced {
        let all = drafts.iter().flatten().flatten().flat_map(Drafts::iter);
        all.for_each(Draft::begin_write_back);
    }
    let segments = go_on(sites, drafts, |site, drafts: Drafts| {
        if !all_synced {
            drafts.sync()?;
        }
        drafts.put_in_place(site)
    });
    let all_synced = sync_many(log_dir, sites);
    let names_synced = match all_synced {
        true => Ok(()),
        false => files::sync_directory(data_dir),
    };
    go_on(sites, segments, |site, segment| {
        names_synced.as_ref().map_err(copy)?;
        if !all_synced {
            files::sync_directory(&site.directory)?;
        }
        Ok(Some(segment))
    })
}

/// Takes the next step for each site without an error so far. An error affects only its own site, because the directory
/// of another topic may disappear at any time.
fn go_on<T, R>(
    sites: &[Site],
    so_far: Vec<io::Result<Option<T>>>,
    step: impl Fn(&Site, T) -> io::Result<Option<R>>,
) -> Vec<io::Result<Option<R>>> {
    let each = sites.iter().zip(so_far);
    each.map(|(site, result)| match result? {
        Some(done) => step(site, done),
        None => Ok(None),
    })
    .collect()
}

/// Syncs the whole file system if `sites` is long. Returns false if each site needs its own syncs.
fn sync_many(log_dir: &LogDir, sites: &[Site]) -> bool {
    // That sync would also wait for all records in the page cache, while their producers add more.
    let is_quick = log_dir.buffered_bytes.load(Relaxed) <= FILE_SYSTEM_SYNC_BYTES_MAX;
    is_quick
        && sites.len() * 2 > files::SINGLE_SYNCS_MAX
        && files::sync_file_system(&log_dir.path).is_ok()
}

/// The small files of a site, with temporary names, so that no incomplete file ever has its final name.
struct Drafts {
    /// `None` if the directory already has this file.
    metadata: Option<Draft>,
    epochs: Draft,
}

/// Creates a site's directory and drafts, without a sync. `None` if the directory belongs to another topic.
fn lay_out(log_dir: &LogDir, site: &Site) -> io::Result<Option<Drafts>> {
    match fs::create_dir(&site.directory) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        made => made?,
    }
    let metadata = match owner(&site.directory)? {
        Some(owner) if owner != site.topic => return Ok(None),
        Some(_) => None,
        // They are a deleted topic's, which the new one would continue.
        None if has_records(&site.directory) => return Ok(None),
        None => {
            // The failed move of an earlier topic may have left offsets under this name.
            let name = site.directory.file_name().and_then(|it| it.to_str());
            if let Some((topic, index)) = name.and_then(names::parse_partition_directory) {
                log_dir.checkpoints.forget(topic, index)?;
            }
            let path = site.directory.join(names::PARTITION_METADATA);
            let text = names::format_partition_metadata(site.topic);
            Some(Draft::write(&path, text.as_bytes())?)
        }
    };
    let epochs = site.directory.join(names::LEADER_EPOCHS);
    let epochs = Draft::write(&epochs, site.epochs.as_bytes())?;
    Ok(Some(Drafts { metadata, epochs }))
}

impl Drafts {
    fn iter(&self) -> impl Iterator<Item = &Draft> {
        self.metadata.iter().chain([&self.epochs])
    }

    fn sync(&self) -> io::Result<()> {
        self.iter().try_for_each(Draft::sync)
    }

    /// Assigns the directory to the site's topic, and then creates the other files. `None` if another topic was faster.
    fn put_in_place(self, site: &Site) -> io::Result<Founded> {
        if let Some(metadata) = self.metadata
            && !metadata.put_if_absent()?
        {
            return Ok(None);
        }
        self.epochs.put_in_place()?;
        create_segment(&site.directory, site.segment).map(Some)
    }
}

/// The topic of a partition's directory. `None` if the directory does not exist, or does not name a topic.
pub(crate) fn owner(directory: &Path) -> io::Result<Option<TopicId>> {
    match std::fs::read_to_string(directory.join(names::PARTITION_METADATA)) {
        Ok(text) => names::parse_partition_metadata(&text)
            .map(Some)
            .map_err(|why| {
                let why = format!("{}: {why}", names::PARTITION_METADATA);
                io::Error::new(io::ErrorKind::InvalidData, why)
            }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// True if a segment has bytes, or if the files cannot be read.
pub(crate) fn has_records(directory: &Path) -> bool {
    let is_filled = |entry: io::Result<std::fs::DirEntry>| {
        entry.is_ok_and(|entry| {
            let is_log = entry.path().extension().is_some_and(|it| it == "log");
            is_log && entry.metadata().is_ok_and(|file| file.len() > 0)
        })
    };
    std::fs::read_dir(directory).map_or(true, |mut entries| entries.any(is_filled))
}

/// Renames the directory of a deleted topic's partition. Returns false if it no longer exists, or belongs to a newer
/// topic with the same name.
pub(crate) fn move_aside(directory: &Path, deleted: TopicId, aside: &Path) -> io::Result<bool> {
    if let Some(_held) = hold_ruin(directory) {
        return files::rename(directory, aside).map(|()| true);
    }
    match owner(directory)? {
        Some(owner) if owner == deleted || has(Defect::DeletionByName) => {
            files::rename(directory, aside).map(|()| true)
        }
        Some(_) => Ok(false),
        None => {
            // Remove an empty directory. A later partition that needs it creates it again.
            let _ = fs::remove_dir(directory);
            Ok(false)
        }
    }
}

/// `Some` if the directory is a ruin, which then stays until the guard is dropped. Several deleted topics may have had its name, and only
/// the first one may take it: a living topic may have the name by the turn of the second.
pub(super) fn hold_ruin(directory: &Path) -> Option<MutexGuard<'static, ()>> {
    static RUINS: Mutex<()> = Mutex::new(());
    let hold = || lock(&RUINS);
    is_ruin(directory).then(hold).filter(|_| is_ruin(directory))
}

/// True if a directory, or a link, names no topic, and is not about to. Its partition was offline.
fn is_ruin(directory: &Path) -> bool {
    // A new partition gets its records after its topic's id, so look for them first.
    let is_filled = directory.symlink_metadata().is_ok() && has_records(directory);
    match owner(directory) {
        Ok(owner) => is_filled && owner.is_none(),
        Err(error) => error.kind() == io::ErrorKind::InvalidData,
    }
}

/// Opens a segment's file, and creates it if it is missing. A sync of the directory makes its name durable.
pub(crate) fn create_segment(directory: &Path, segment: Offset) -> io::Result<SegmentFile> {
    let path = segment_path(directory, segment, FileKind::Log);
    match SegmentFile::create(&path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            SegmentFile::open_for_append(&path)
        }
        created => created,
    }
}

/// Copies an error for other sites, because all share the data directory.
fn copy(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(code) => io::Error::from_raw_os_error(code),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

/// Completes a partition's newest segment at a shutdown, and writes `epochs` if their file is outdated. This is durable
/// only after [`sync_file_system`](files::sync_file_system), which the caller calls once for all partitions. Syncs of
/// each file would take minutes.
pub(crate) fn leave_segment(
    file: &SegmentFile,
    directory: &Path,
    sealed: &SealedSegment,
    epochs: Option<String>,
) -> io::Result<()> {
    shorten(file, u64::from(sealed.segment.size_bytes))?;
    if let Some(epochs) = epochs {
        fs::write(directory.join(names::LEADER_EPOCHS), epochs)?;
    }
    let write = |path: &Path, bytes: &[u8]| fs::write(path, bytes);
    if active_index::append(directory, sealed.segment.base_offset, &sealed.index).is_err() {
        write_whole_indexes(directory, sealed, write)?;
    }
    write_producers(directory, sealed, write)?;
    match directory.is_symlink() {
        // The directory may be on another file system.
        true => files::sync_file_system(directory),
        false => Ok(()),
    }
}

/// Cuts a segment's file to its size, durably. If the error is a full disk, the file is synced but still too long, and the call may be
/// repeated. A failed sync is never reported as a full disk, because the contents of the disk are then unknown.
pub(crate) fn cut(file: &SegmentFile, size_bytes: u64) -> io::Result<()> {
    let shortened = shorten(file, size_bytes);
    if shortened.as_ref().err().is_none_or(files::is_full) {
        file.sync().map_err(io::Error::other)?;
    }
    shortened
}

/// Truncation zeroes the rest of the last page, which needs a new block if that page is shared with a copy of the file. The pages after
/// it can be freed without that.
pub(crate) fn shorten(file: &SegmentFile, size_bytes: u64) -> io::Result<()> {
    let page_end = size_bytes.next_multiple_of(PAGE_BYTES);
    match file.set_len(size_bytes) {
        Err(error) if files::is_full(&error) => match file.len_bytes()? {
            len if len == size_bytes => Ok(()),
            len if len > page_end => file
                .set_len(page_end)
                .and_then(|()| file.set_len(size_bytes)),
            _ => Err(error),
        },
        result => result,
    }
}

/// The bytes of a segment's last page, if it is only partly in use.
pub(crate) fn tail_page(file: &SegmentFile, size: u64) -> io::Result<Vec<u8>> {
    let used = size % PAGE_BYTES;
    let mut page = vec![0; used as usize];
    if file.read_at(&mut page, size - used)? < page.len() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(page)
}

/// Writes the other files of a complete segment: its indexes, a producer snapshot, and `epochs` if their file is
/// outdated. Recovery does not look for leader epochs in such a segment. May be retried.
pub(crate) fn write_indexes(
    directory: &Path,
    sealed: &SealedSegment,
    epochs: Option<String>,
) -> io::Result<()> {
    if let Some(epochs) = epochs {
        files::replace(&directory.join(names::LEADER_EPOCHS), epochs.as_bytes())?;
    }
    write_whole_indexes(directory, sealed, files::replace)?;
    write_producers(directory, sealed, files::replace)?;
    files::sync_directory(directory)
}

/// Writes the producer snapshot of a segment that will be deleted. If the disk is full, the snapshot is skipped. It is
/// only needed to detect duplicates after a restart.
pub(crate) fn write_snapshot(directory: &Path, sealed: &SealedSegment) -> io::Result<()> {
    // The indexes may cover only its first part. After a crash, recovery would trust them, and miss later aborts.
    for kind in [FileKind::Index, FileKind::TimeIndex] {
        files::remove_file(&segment_path(directory, sealed.segment.base_offset, kind))?;
    }
    let snapshot = segment_path(directory, sealed.snapshot_offset, FileKind::Snapshot);
    match files::replace(&snapshot, &sealed.producer_snapshot) {
        Err(error) if files::is_full(&error) => Ok(()),
        written => written,
    }
}

fn write_whole_indexes(
    directory: &Path,
    sealed: &SealedSegment,
    write: impl Fn(&Path, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let base = sealed.segment.base_offset;
    let index = active_index::reload_or_rebuild(directory, &sealed.segment, &sealed.index);
    for (kind, bytes) in index_files(&index, &[]) {
        write(&segment_path(directory, base, kind), &bytes)?;
    }
    Ok(())
}

/// Writes the aborted transactions, if there are any, the producer snapshot, and the checksum of the former.
fn write_producers(
    directory: &Path,
    sealed: &SealedSegment,
    write: impl Fn(&Path, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    if !sealed.aborted.is_empty() {
        let path = segment_path(directory, sealed.segment.base_offset, FileKind::TxnIndex);
        write(&path, &encode_aborted(&sealed.aborted))?;
    }
    let snapshot = segment_path(directory, sealed.snapshot_offset, FileKind::Snapshot);
    write(&snapshot, &sealed.producer_snapshot)?;
    if sealed.has_markers || !sealed.aborted.is_empty() || has_checksums(directory) {
        let log = segment_path(directory, sealed.segment.base_offset, FileKind::Log);
        store_checksum(&log, &sealed.segment, &sealed.aborted);
    }
    Ok(())
}

/// Renames a segment's files, so that they are not part of the log after a restart. Returns the new names.
pub(crate) fn rename_deleted(directory: &Path, base: Offset) -> io::Result<Vec<PathBuf>> {
    let mut renamed = Vec::new();
    // After a crash, recovery can build the first two again. Without their `.log`, they would be those of a lost segment.
    for kind in [
        FileKind::Index,
        FileKind::TimeIndex,
        FileKind::Log,
        FileKind::TxnIndex,
        FileKind::Snapshot,
    ] {
        let name = FileName::new(base, kind);
        let (from, to) = (
            directory.join(name.to_string()),
            directory.join(name.deleted().to_string()),
        );
        match files::rename(&from, &to) {
            Ok(()) => renamed.push(to),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                // An earlier attempt may have failed after this rename, or in its sync.
                if to.exists() {
                    files::sync_parent(&to)?;
                    renamed.push(to);
                }
            }
            // The longer name may need another block. If the disk is full, the file is removed at once.
            Err(error) if files::is_full(&error) => files::remove_file(&from)?,
            Err(error) => return Err(error),
        }
    }
    Ok(renamed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::files::{PARTITION_METADATA, format_partition_metadata};

    #[test]
    fn a_second_deletion_leaves_the_successor_of_a_ruin_alone() {
        let data = tempfile::tempdir().unwrap();
        let [directory, first, second] = ["t-0", "a", "b"].map(|it| data.path().join(it));
        let fill = |metadata: &str| {
            std::fs::create_dir(&directory).unwrap();
            std::fs::write(directory.join(PARTITION_METADATA), metadata).unwrap();
        };
        fill("damaged");
        std::thread::scope(|scope| {
            let held = hold_ruin(&directory).unwrap();
            let late = scope.spawn(|| move_aside(&directory, TopicId([1; 16]), &second));
            // It has most likely seen the ruin by then.
            std::thread::sleep(std::time::Duration::from_millis(50));
            std::fs::rename(&directory, &first).unwrap();
            fill(&format_partition_metadata(TopicId([2; 16])));
            drop(held);
            assert!(!late.join().unwrap().unwrap());
        });
        assert!(directory.exists() && !second.exists());
    }

    #[test]
    fn a_deleted_segment_leaves_nothing_behind() {
        let directory = tempfile::tempdir().unwrap();
        let file = |offset, kind| FileName::new(Offset(offset), kind);
        for kind in [
            FileKind::Log,
            FileKind::Index,
            FileKind::TimeIndex,
            FileKind::Snapshot,
        ] {
            for offset in [5, 9] {
                let path = directory.path().join(file(offset, kind).to_string());
                std::fs::write(path, "").unwrap();
            }
        }
        let renamed = rename_deleted(directory.path(), Offset(5)).unwrap();
        assert_eq!(renamed.len(), 4);
        renamed
            .iter()
            .for_each(|path| files::remove_file(path).unwrap());
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 4);
    }

    fn log_dir(data: &tempfile::TempDir) -> LogDir {
        LogDir::read(TopicId::ZERO, data.path(), false)
    }

    #[test]
    fn a_new_partition_inherits_no_offsets() {
        let data = tempfile::tempdir().unwrap();
        let files = [names::LOG_START_OFFSETS, names::CLEANER_OFFSETS];
        let files = files.map(|name| data.path().join(name));
        for file in &files {
            std::fs::write(file, "0\n2\nt 0 15\nt 1 15\n").unwrap();
        }
        let site = Site {
            directory: data.path().join("t-0"),
            topic: TopicId([1; 16]),
            epochs: "0\n0\n".to_owned(),
            segment: Offset::ZERO,
        };
        assert!(found(&log_dir(&data), &[site]).remove(0).is_ok());
        for file in &files {
            assert_eq!(std::fs::read_to_string(file).unwrap(), "0\n1\nt 1 15\n");
        }
    }

    #[test]
    fn a_directory_has_one_topic_until_it_is_moved_away() {
        let data = tempfile::tempdir().unwrap();
        let directory = data.path().join("t-0");
        let site = |topic| Site {
            directory: directory.clone(),
            topic: TopicId([topic; 16]),
            epochs: "0\n0\n".to_owned(),
            segment: Offset(7),
        };
        let found_one = |topic| found(&log_dir(&data), &[site(topic)]).remove(0);
        assert!(found_one(1).unwrap().is_some());
        assert!(found_one(1).unwrap().is_some());
        assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 3);
        assert!(found_one(2).unwrap().is_none());
        let aside = data.path().join("t-0.deleted");
        assert!(!move_aside(&directory, TopicId([2; 16]), &aside).unwrap());
        assert!(move_aside(&directory, TopicId([1; 16]), &aside).unwrap());
        assert!(found_one(2).unwrap().is_some());
        assert!(!move_aside(&directory, TopicId([1; 16]), &aside).unwrap());
        std::fs::write(directory.join(names::PARTITION_METADATA), "version: 7").unwrap();
        assert!(found_one(2).is_err());
    }

    #[test]
    fn a_directory_that_may_be_a_successors_goes_only_if_it_is_empty() {
        let data = tempfile::tempdir().unwrap();
        let (directory, aside) = (data.path().join("t-0"), data.path().join("aside"));
        let deleted = TopicId([1; 16]);
        assert!(!move_aside(&directory, deleted, &aside).unwrap());
        std::fs::create_dir(&directory).unwrap();
        assert!(!move_aside(&directory, deleted, &aside).unwrap());
        assert!(!directory.exists());
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(directory.join("records"), "of a successor").unwrap();
        assert!(!move_aside(&directory, deleted, &aside).unwrap());
        assert!(directory.join("records").exists() && !aside.exists());
    }

    #[test]
    fn the_ruin_of_a_deleted_partition_makes_way_for_the_next_one() {
        let ruins: [fn(&Path) -> io::Result<()>; 3] = [
            |it| std::fs::write(segment_path(it, Offset::ZERO, FileKind::Log), "records"),
            |it| std::fs::write(it.join(names::PARTITION_METADATA), "version: 7"),
            |it| std::fs::remove_dir(it).and_then(|()| std::os::unix::fs::symlink("gone", it)),
        ];
        for ruin in ruins {
            let data = tempfile::tempdir().unwrap();
            let (directory, aside) = (data.path().join("t-0"), data.path().join("aside"));
            std::fs::create_dir(&directory).unwrap();
            ruin(&directory).unwrap();
            let is_founded = || {
                let site = Site {
                    directory: directory.clone(),
                    topic: TopicId([2; 16]),
                    epochs: String::new(),
                    segment: Offset::ZERO,
                };
                matches!(found(&log_dir(&data), &[site]).remove(0), Ok(Some(_)))
            };
            assert!(!is_founded());
            assert!(move_aside(&directory, TopicId([1; 16]), &aside).unwrap());
            assert!(is_founded() && !has_records(&directory));
        }
    }

    /// Directories of deleted topics disappear while new partitions are created.
    #[test]
    fn a_directory_that_is_moved_away_disturbs_nobody_else() {
        const ROUNDS: u32 = 60;
        let data = tempfile::tempdir().unwrap();
        let site = |name: String, topic| Site {
            directory: data.path().join(name),
            topic: TopicId([topic; 16]),
            epochs: String::new(),
            segment: Offset(0),
        };
        let done = std::sync::atomic::AtomicBool::new(false);
        let is_done = || done.load(std::sync::atomic::Ordering::Relaxed);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let old = [site("again-0".to_owned(), 9)];
                for n in 0.. {
                    let _ = found(&log_dir(&data), &old);
                    let aside = data.path().join(format!("aside-{n}"));
                    let _ = move_aside(&old[0].directory, old[0].topic, &aside);
                    let _ = files::remove_directory(&aside);
                    if is_done() {
                        break;
                    }
                }
            });
            for round in 0..ROUNDS {
                let other = format!("other-{round}");
                let sites = [site("again-0".to_owned(), 1), site(other, 2)];
                let mut founded = found(&log_dir(&data), &sites);
                let other = founded.pop().unwrap();
                assert!(matches!(other, Ok(Some(_))), "round {round}: {other:?}");
                if let Ok(Some(_)) = founded.pop().unwrap() {
                    let owner = owner(&sites[0].directory).unwrap();
                    assert_eq!(owner, Some(sites[0].topic), "round {round}");
                    let aside = data.path().join(format!("left-{round}"));
                    assert!(move_aside(&sites[0].directory, sites[0].topic, &aside).unwrap());
                }
            }
            done.store(true, std::sync::atomic::Ordering::Relaxed);
        });
    }

    #[test]
    fn a_site_that_fails_leaves_the_others_alone_with_either_kind_of_sync() {
        for (buffered_bytes, syncs_all) in [(0, true), (512 << 20, false)] {
            let data = tempfile::tempdir().unwrap();
            let site = |name: String| Site {
                directory: data.path().join(name),
                topic: TopicId([1; 16]),
                epochs: String::new(),
                segment: Offset(0),
            };
            let mut sites: Vec<_> = (0..20).map(|n| site(format!("t-{n}"))).collect();
            sites[3] = site("missing/t-3".to_owned());
            let log_dir = log_dir(&data);
            log_dir.buffered_bytes.store(buffered_bytes, Relaxed);
            assert_eq!(sync_many(&log_dir, &sites), syncs_all);
            for (n, result) in found(&log_dir, &sites).into_iter().enumerate() {
                assert_eq!(result.is_err(), n == 3, "{n}");
            }
            let segment = data.path().join("t-19/00000000000000000000.log");
            assert!(segment.exists());
        }
    }
}
