//! The copy of a partition's files in another data directory. It is made in steps, off the core.

use std::collections::{BTreeMap, HashSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use crate::base::{Offset, TimestampMs};
use crate::io::files::{
    copy_part, create_directory, is_full, remove_directory, remove_file, rename, replace,
    sync_file_system, sync_parent,
};
use crate::io::fs::{self, WriteFile};
use crate::io::spare_space::{SpareShare, with_spare};
use crate::limits::MOVE_STEP_BYTES;
use crate::log::files::{FileKind, FileName, MOVED, is_passing_file};

const INDEXES: [FileKind; 3] = [FileKind::Index, FileKind::TimeIndex, FileKind::TxnIndex];

/// The written part of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    pub base: Offset,
    pub bytes: u64,
    /// Its files do not change any more.
    pub is_sealed: bool,
    pub last_modified: TimestampMs,
}

/// A copy that is being made.
pub(crate) struct Copy {
    from: PathBuf,
    to: PathBuf,
    /// The number of copied bytes of each segment, and if it was sealed then.
    segments: BTreeMap<Offset, (u64, bool)>,
}

impl Copy {
    /// Begins an empty copy.
    pub(crate) fn begin(from: &Path, to: &Path) -> io::Result<Copy> {
        create_empty(to)?;
        Ok(Copy {
            from: from.to_owned(),
            to: to.to_owned(),
            segments: BTreeMap::new(),
        })
    }

    /// The number of bytes so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.segments.values().map(|(bytes, _)| bytes).sum()
    }

    /// Copies the next bytes, and makes them durable. Returns their number, which is smaller than [`MOVE_STEP_BYTES`] if
    /// they were the last ones.
    pub(crate) fn step(&mut self, written: &[Written]) -> io::Result<u64> {
        if let Some(first) = written.first() {
            self.remove_below(first.base)?;
        }
        let mut left = MOVE_STEP_BYTES;
        for part in written {
            let known = self.segments.get(&part.base).copied();
            if left == 0 || known == Some((part.bytes, part.is_sealed)) {
                continue;
            }
            let from = known.map_or(0, |(bytes, _)| bytes);
            let until = part.bytes.min(from + left);
            match self.copy_part(part, from..until) {
                // Retention has deleted it, or nothing is written yet.
                Err(_) if !self.file(&self.from, part.base, FileKind::Log).exists() => continue,
                copied => copied?,
            }
            let is_sealed = part.is_sealed && until == part.bytes;
            self.segments.insert(part.base, (until, is_sealed));
            left -= until - from;
        }
        Ok(MOVE_STEP_BYTES - left)
    }

    /// Removes the copies of segments that retention has deleted. A slow move would otherwise fill the new disk.
    fn remove_below(&mut self, first: Offset) -> io::Result<()> {
        let kept = self.segments.split_off(&first);
        for base in std::mem::replace(&mut self.segments, kept).into_keys() {
            for kind in INDEXES.into_iter().chain([FileKind::Log]) {
                match fs::remove_file(self.file(&self.to, base, kind)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => removed?,
                }
            }
        }
        Ok(())
    }

    fn copy_part(&self, part: &Written, range: Range<u64>) -> io::Result<()> {
        let [from, to] = [&self.from, &self.to].map(|it| self.file(it, part.base, FileKind::Log));
        let copy = copy_part(&from, range.clone(), &to, range.start)?;
        if copy.len_bytes()? < range.end {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if part.is_sealed && range.end == part.bytes {
            copy.set_modified(part.last_modified)?;
            for kind in INDEXES {
                let name = FileName::new(part.base, kind).to_string();
                if self.from.join(&name).exists() {
                    self.copy_whole(&name)?;
                    fs::sync(&self.to.join(&name))?;
                }
            }
        }
        copy.sync_data()
    }

    /// Copies the small files that do not change, and makes the copy durable. [`finish`](Self::finish) then has little to do.
    pub(crate) fn prepare(&mut self) -> io::Result<()> {
        for name in names(&self.from)? {
            if FileName::parse(&name).is_some_and(|it| it.kind == FileKind::Snapshot) {
                match self.copy_whole(&name) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {} // Retention has deleted it.
                    copied => copied?,
                }
            }
        }
        sync_file_system(&self.to)
    }

    /// Completes the copy, durably. Nothing else may change the files meanwhile.
    pub(crate) fn finish(&mut self, written: &[Written]) -> io::Result<()> {
        while self.step(written)? > 0 {}
        let copied = |part: &Written| self.segments.get(&part.base).map_or(0, |it| it.0);
        if let Some(part) = written.iter().find(|part| copied(part) < part.bytes) {
            let path = self.file(&self.from, part.base, FileKind::Log);
            let what = format!("{} is missing", path.display());
            return Err(io::Error::new(io::ErrorKind::NotFound, what));
        }
        for part in written.iter().filter(|part| !part.is_sealed) {
            self.reserve_like(part.base)?;
        }
        let mut names = names(&self.from)?;
        // Retention may wait to rename the files of a deleted segment. After a crash, its indexes would be those of a lost one.
        let first = written.first().map(|part| part.base);
        names.retain(|name| FileName::parse(name).is_none_or(|it| Some(it.offset) >= first));
        for name in names.iter().filter(|name| !is_log(name)) {
            // Of the files that are named after an offset, only the indexes of an unsealed segment change.
            let is_unsealed = |base| self.segments.get(&base).is_some_and(|it| !it.1);
            if FileName::parse(name).is_none_or(|it| is_unsealed(it.offset))
                || !self.to.join(name).exists()
            {
                self.copy_whole(name)?;
                fs::sync(&self.to.join(name))?;
            }
        }
        for old in self::names(&self.to)?.difference(&names) {
            fs::remove_file(self.to.join(old))?;
        }
        fs::sync(&self.to)
    }

    /// Reserves the same space for a segment as in the old directory, because the next writes use it.
    fn reserve_like(&self, base: Offset) -> io::Result<()> {
        let [from, to] = [&self.from, &self.to].map(|it| self.file(it, base, FileKind::Log));
        let reserved = match std::fs::metadata(from) {
            Ok(file) => file.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        if reserved == 0 {
            return Ok(());
        }
        let copy = WriteFile::open(&to)?;
        copy.allocate(0, reserved)?;
        copy.sync_all()
    }

    /// Gives the copy the name of a partition's directory. The old directory gets a mark before that, so that recovery
    /// ignores it if the process ends now.
    pub(crate) fn put_in_place(&self, directory: &Path) -> io::Result<()> {
        let mark = self.from.join(MOVED);
        create_mark(&mark)?;
        let renamed = rename(&self.to, directory);
        if renamed.is_err() {
            // The partition stays. The name may have changed although its sync has failed.
            let _ = fs::rename(directory, &self.to);
            remove_file(&mark)?;
        }
        renamed
    }

    fn copy_whole(&self, name: &str) -> io::Result<()> {
        fs::write(self.to.join(name), std::fs::read(self.from.join(name))?)
    }

    fn file(&self, directory: &Path, base: Offset, kind: FileKind) -> PathBuf {
        directory.join(FileName::new(base, kind).to_string())
    }
}

/// Creates an empty file, durably. XFS needs free blocks even for that, and a move may be the way to free a full disk.
fn create_mark(mark: &Path) -> io::Result<()> {
    match replace(mark, b"") {
        // If the file exists, the error comes from a sync, which must not be repeated.
        Err(error) if is_full(&error) && !mark.exists() => {
            with_spare(mark, SpareShare::All, || WriteFile::open(mark))?.sync_all()?;
            sync_parent(mark)
        }
        result => result,
    }
}

/// Creates the directory of a copy, unless it exists. Anything else with that name is a leftover, and is removed.
pub(super) fn create(directory: &Path) -> io::Result<()> {
    if directory.symlink_metadata().is_ok() && !directory.is_dir() {
        remove_file(directory)?;
    }
    create_directory(directory)
}

/// The same, and removes the contents of an earlier copy. The directory itself stays, because after a crash it makes the next
/// start continue the move.
pub(super) fn create_empty(directory: &Path) -> io::Result<()> {
    create(directory)?;
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_directory(&entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    fs::sync(directory)
}

fn is_log(name: &str) -> bool {
    FileName::parse(name).is_some_and(|it| it.kind == FileKind::Log)
}

/// The names of all files that belong to the partition.
fn names(directory: &Path) -> io::Result<HashSet<String>> {
    let mut names = HashSet::new();
    for entry in std::fs::read_dir(directory)? {
        let name = entry?.file_name().into_string();
        names.extend(name.ok().filter(|name| !is_passing_file(name)));
    }
    Ok(names)
}

#[cfg(all(test, not(feature = "sim")))]
mod tests {
    use std::os::unix::fs::MetadataExt;
    use std::time::UNIX_EPOCH;

    use super::*;

    fn segment(base: i64, bytes: u64, is_sealed: bool) -> Written {
        Written {
            base: Offset(base),
            bytes,
            is_sealed,
            last_modified: TimestampMs(5000),
        }
    }

    #[test]
    fn a_copy_follows_a_log_that_changes() {
        let root = tempfile::tempdir().unwrap();
        let [from, to, new] = ["from", "to", "new"].map(|name| root.path().join(name));
        std::fs::create_dir(&from).unwrap();
        let put = |name: &str, text: &str| std::fs::write(from.join(name), text).unwrap();
        let log = |base| format!("{base:020}.log");
        put(&log(0), "first");
        put(&format!("{:020}.index", 0), "index of the first");
        put(&log(5), "second and padding");
        let mut copy = Copy::begin(&from, &to).unwrap();
        assert_eq!(
            copy.step(&[segment(0, 5, true), segment(5, 6, false)])
                .unwrap(),
            11
        );

        // The second segment grows, the first one is deleted, and a third one is not on the disk yet.
        std::fs::remove_file(from.join(log(0))).unwrap();
        std::fs::remove_file(from.join(format!("{:020}.index", 0))).unwrap();
        put("leader-epoch-checkpoint", "epochs");
        put("a.tmp", "passing");
        let now = [segment(5, 10, true), segment(9, 0, false)];
        copy.step(&[segment(5, 10, false)]).unwrap();
        assert_eq!(names(&to).unwrap(), [log(5)].into());
        copy.prepare().unwrap();
        copy.finish(&now).unwrap();
        assert_eq!(copy.bytes(), 10);
        copy.put_in_place(&new).unwrap();
        let mut found: Vec<_> = names(&new).unwrap().into_iter().collect();
        found.sort();
        assert_eq!(found, [log(5), "leader-epoch-checkpoint".to_owned()]);
        let copied = std::fs::read(new.join(log(5))).unwrap();
        assert_eq!(copied, b"second and");
        // It was sealed after its last bytes had been copied.
        let modified = std::fs::metadata(new.join(log(5))).unwrap().modified();
        let age = modified.unwrap().duration_since(UNIX_EPOCH).unwrap();
        assert_eq!(age.as_millis(), 5000);
        assert!(from.join(MOVED).exists() && !new.join(MOVED).exists());
    }

    #[test]
    fn a_deleted_segment_that_still_has_its_names_is_left_behind() {
        let root = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| root.path().join(name));
        std::fs::create_dir(&from).unwrap();
        let files = |base: i64| ["log", "index"].map(|kind| format!("{base:020}.{kind}"));
        for name in [0, 5].into_iter().flat_map(files) {
            std::fs::write(from.join(name), "bytes").unwrap();
        }
        let mut copy = Copy::begin(&from, &to).unwrap();
        copy.finish(&[segment(5, 5, true)]).unwrap();
        assert_eq!(names(&to).unwrap(), files(5).into());
    }

    #[test]
    fn a_new_copy_empties_the_directory_of_an_earlier_one() {
        let to = tempfile::tempdir().unwrap();
        std::fs::write(to.path().join("old"), "bytes").unwrap();
        let directory = std::fs::File::open(&to).unwrap();
        Copy::begin(Path::new("from"), to.path()).unwrap();
        assert!(names(to.path()).unwrap().is_empty());
        assert_ne!(directory.metadata().unwrap().nlink(), 0, "it was removed");
    }

    #[test]
    fn a_missing_segment_ends_the_copy() {
        let root = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| root.path().join(name));
        std::fs::create_dir(&from).unwrap();
        let mut copy = Copy::begin(&from, &to).unwrap();
        let error = copy.finish(&[segment(0, 5, true)]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }
}
