//! The simulated disks, one for each host. Their files live in a directory in memory, where `std::fs` reads them. This
//! module sees every change, and knows which of them were synced. At a power cut, it decides which changes survive. All
//! functions use the disk of the current process's host.
//!
//! - Synced bytes and names stay.
//! - Of the bytes that were not synced, any sectors may survive, even from different writes, and one may hold
//!   garbage.
//! - Of the names that were not synced, the changes of each directory survive up to a random one.
//! - After a failed sync, the kernel treats the bytes as written. A power cut removes them.

mod space;
mod write_file;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

pub use self::space::{has_capacity, limit_space, volume};
pub use self::write_file::WriteFile;
use super::medium::{Change, Contents, Directory, Entry};
use super::{clock, executor, random};

/// The number of the directory in which the simulated files live.
const ROOT: u64 = 0;

thread_local! {
    static DISKS: RefCell<BTreeMap<u32, Disk>> = RefCell::default();
}

#[derive(Default)]
struct Disk {
    root: PathBuf,
    nodes: BTreeMap<u64, Node>,
    /// The number of changes so far. It also numbers the files and directories.
    changes: u64,
    /// The process ends after this number of changes.
    ends_after: Option<u64>,
    /// The process ends before it renames a file with this extension.
    ends_at_rename: Option<&'static str>,
    /// True once the process has ended. It then changes nothing.
    has_ended: bool,
    trouble: Trouble,
    /// `None` for a disk that files cannot fill.
    capacity_bytes: Option<u64>,
    /// The additional duration of each sync, and the number of syncs so far.
    sync_us: u64,
    syncs: u64,
    /// All writes and syncs within this directory fail, until the next process starts.
    failed: Option<PathBuf>,
}

/// The problems of a disk, each with its end time.
#[derive(Clone, Copy, Default, Debug)]
pub struct Trouble {
    pub full_until_us: u64,
    /// All operations are slow.
    pub slow_until_us: u64,
    /// Some writes and syncs fail.
    pub broken_until_us: u64,
}

enum Node {
    Directory(Directory),
    File(Contents),
}

/// Starts with an empty disk. Its files are in this directory.
pub fn mount(root: &Path) {
    let nodes = BTreeMap::from([(ROOT, Node::Directory(Directory::default()))]);
    with(|disk| {
        *disk = Disk {
            root: root.to_owned(),
            nodes,
            ..Disk::default()
        }
    });
}

/// Starts with a disk that has the files in this directory, all of them synced.
#[doc(hidden)]
pub fn mount_with_contents(root: &Path) -> io::Result<()> {
    mount(root);
    with(|disk| disk.adopt(root))?;
    sync_file_system(root)?;
    restart()
}

/// Makes each sync take this much longer.
#[doc(hidden)]
pub fn slow_syncs(sync_us: u64) {
    with(|disk| disk.sync_us = sync_us);
}

/// The additional duration of each sync.
pub(super) fn sync_us() -> u64 {
    with(|disk| disk.sync_us)
}

/// The number of all syncs so far.
pub(super) fn syncs() -> u64 {
    with(|disk| disk.syncs)
}

/// Sets the number of changes after which the process ends, as by `kill -9` or a power cut.
pub fn end_after(changes: Option<u64>) {
    with(|disk| disk.ends_after = changes);
}

/// Lets the process end just before it next renames a file with this extension.
pub fn end_at_rename(extension: &'static str) {
    with(|disk| disk.ends_at_rename = Some(extension));
}

/// Ends the process: it changes nothing any more, not even while its tasks are dropped.
pub fn end() {
    with(|disk| disk.has_ended = true);
}

/// True if the process has ended at a change.
pub fn has_ended() -> bool {
    with(|disk| disk.has_ended)
}

pub fn trouble(trouble: Trouble) {
    with(|disk| disk.trouble = trouble);
}

/// Lets all writes and syncs within a directory fail.
pub fn fail_directory(path: PathBuf) {
    with(|disk| disk.failed = Some(path));
}

/// Flips a bit of a file, in the page cache and on the disk.
pub fn flip_bit(path: &Path, position: u64) -> io::Result<()> {
    let (mask, mut byte) = (1 << random::below(8), [0]);
    let file = OpenOptions::new().read(true).write(true).open(path)?;
    file.read_exact_at(&mut byte, position)?;
    file.write_all_at(&[byte[0] ^ mask], position)?;
    with(|disk| {
        let id = disk.find(path).ok_or(io::ErrorKind::NotFound)?;
        let synced = disk.file(id).map(|it| &mut it.synced);
        if let Some(byte) = synced.and_then(|it| it.get_mut(position as usize)) {
            *byte ^= mask;
        }
        disk.date(id, path)
    })
}

/// True if the disk is full, or has failed since the process has started.
pub fn is_failing() -> bool {
    let now = clock::mono_us();
    let has_failed = |disk: &Disk| disk.trouble.broken_until_us > 0 || disk.failed.is_some();
    with(|disk| disk.trouble.full_until_us > now || has_failed(disk))
}

/// Makes the disk ready for the next process.
pub fn restart() -> io::Result<()> {
    with(|disk| {
        disk.has_ended = false;
        disk.ends_after = None;
        disk.ends_at_rename = None;
        disk.failed = None;
        disk.date(ROOT, &disk.root.clone())
    })
}

/// Cuts the power. The seed decides which changes survive without a sync.
pub fn cut_power() -> io::Result<()> {
    with(|disk| {
        for node in disk.nodes.values_mut() {
            match node {
                Node::Directory(directory) => directory.lose(),
                Node::File(contents) => contents.lose(),
            }
        }
        let root = disk.root.clone();
        fs::remove_dir_all(&root)?;
        fs::create_dir(&root)?;
        let mut reached = BTreeMap::new();
        disk.lay_out(ROOT, &root, &mut reached)?;
        disk.nodes.retain(|id, _| reached.contains_key(id));
        Ok(())
    })
}

/// Shows the names and the contents of the files in a directory, as far as every power cut would leave them.
pub fn with_synced<T>(path: &Path, look: impl FnOnce(&[(&str, &[u8])]) -> T) -> T {
    with(|disk| {
        let names = |id: &u64| match disk.nodes.get(id)? {
            Node::Directory(directory) => Some(&directory.synced),
            Node::File(_) => None,
        };
        let inside = path.strip_prefix(&disk.root).expect("it is on this disk");
        let id = inside
            .iter()
            .try_fold(&ROOT, |id, name| names(id)?.get(name.to_str()?));
        let entries = id.and_then(names).into_iter().flatten();
        let files = entries.filter_map(|(name, id)| match disk.nodes.get(id)? {
            Node::File(contents) => Some((&**name, &*contents.synced)),
            Node::Directory(_) => None,
        });
        look(&files.collect::<Vec<_>>())
    })
}

/// The duration of a disk operation.
pub fn delay_us() -> u64 {
    let is_slow = with(|disk| disk.trouble.slow_until_us > clock::mono_us());
    match random::below(100) {
        _ if is_slow => random::between(10_000, 3_000_000),
        0 => random::between(20_000, 300_000),
        1..10 => random::between(1_000, 20_000),
        _ => random::between(30, 1_000),
    }
}

/// The number of all changes so far.
pub fn changes() -> u64 {
    with(|disk| disk.changes)
}

fn with<T>(work: impl FnOnce(&mut Disk) -> T) -> T {
    let host = executor::host();
    DISKS.with_borrow_mut(|disks| work(disks.entry(host).or_default()))
}

fn failure(code: i32) -> io::Error {
    io::Error::from_raw_os_error(code)
}

impl Disk {
    /// Every change calls this first. The process may end here.
    fn step(&mut self) -> io::Result<()> {
        self.changes += 1;
        match &mut self.ends_after {
            Some(0) => {
                self.has_ended = true;
                executor::freeze();
            }
            Some(left) => *left -= 1,
            None => {}
        }
        match self.has_ended {
            true => Err(failure(libc::EIO)),
            false => Ok(()),
        }
    }

    /// Every change that needs space calls this first.
    fn step_with_space(&mut self) -> io::Result<()> {
        self.step()?;
        match self.trouble.full_until_us > clock::mono_us() {
            true => Err(failure(libc::ENOSPC)),
            false => Ok(()),
        }
    }

    fn is_failing(&self, path: &Path) -> bool {
        self.failed.as_ref().is_some_and(|it| path.starts_with(it))
            || self.trouble.broken_until_us > clock::mono_us() && random::one_in(20)
    }

    fn directory(&mut self, id: u64) -> Option<&mut Directory> {
        match self.nodes.get_mut(&id)? {
            Node::Directory(directory) => Some(directory),
            Node::File(_) => None,
        }
    }

    fn file(&mut self, id: u64) -> Option<&mut Contents> {
        match self.nodes.get_mut(&id)? {
            Node::File(contents) => Some(contents),
            Node::Directory(_) => None,
        }
    }

    /// The number of the file or directory at a path.
    fn find(&mut self, path: &Path) -> Option<u64> {
        let inside = path.strip_prefix(&self.root).ok()?.to_owned();
        inside.iter().try_fold(ROOT, |id, name| {
            let names = &self.directory(id)?.names;
            names.get(name.to_str()?).copied()
        })
    }

    /// The directory of a path, and its name there.
    fn entry(&mut self, path: &Path) -> Option<(&mut Directory, String)> {
        let name = path.file_name()?.to_str()?.to_owned();
        let id = self.find(path.parent()?)?;
        Some((self.directory(id)?, name))
    }

    fn link(&mut self, path: &Path, node: Node) -> u64 {
        let id = self.changes;
        self.nodes.insert(id, node);
        if let Some((directory, name)) = self.entry(path) {
            directory.change(Entry::Link(name, id));
        }
        id
    }

    fn unlink(&mut self, path: &Path) {
        if let Some((directory, name)) = self.entry(path) {
            directory.change(Entry::Unlink(name));
        }
    }

    /// The number of a file that is opened for writing. A file that was created without this module is added with its
    /// contents.
    fn open(&mut self, path: &Path) -> io::Result<u64> {
        if let Some(id) = self.find(path) {
            return Ok(id);
        }
        self.changes += 1;
        let synced = fs::read(path)?;
        let contents = Contents {
            allocated_bytes: synced.len() as u64,
            synced,
            ..Contents::default()
        };
        Ok(self.link(path, Node::File(contents)))
    }

    /// Adds everything below a directory that was filled without this module.
    fn adopt(&mut self, directory: &Path) -> io::Result<()> {
        let entries = fs::read_dir(directory)?.map(|it| Ok(it?.path()));
        let mut paths: Vec<_> = entries.collect::<io::Result<_>>()?;
        paths.sort();
        for path in paths {
            if path.is_dir() {
                self.changes += 1;
                self.link(&path, Node::Directory(Directory::default()));
                self.adopt(&path)?;
            } else {
                let id = self.open(&path)?;
                self.file(id).expect("it is a file").modified_ms = clock::now().wall.0 as u64;
            }
        }
        Ok(())
    }

    fn note(&mut self, id: u64, change: Change) {
        let number = self.changes;
        if let Some(contents) = self.file(id) {
            contents.modified_ms = clock::now().wall.0 as u64;
            contents.unsynced.push((number, change));
        }
    }

    fn sync(&mut self, id: u64, path: &Path, until: u64) -> io::Result<()> {
        self.step()?;
        self.syncs += 1;
        let is_failing = self.is_failing(path);
        match self.nodes.get_mut(&id) {
            Some(Node::File(contents)) if is_failing => {
                contents.unsynced.retain(|(number, _)| *number > until);
                return Err(failure(libc::EIO));
            }
            Some(Node::File(contents)) => contents.sync(until),
            Some(Node::Directory(directory)) => directory.sync(),
            None => {}
        }
        Ok(())
    }

    /// Sets a file's modification time to the simulated time of its last write.
    fn date(&mut self, id: u64, path: &Path) -> io::Result<()> {
        let names = match &self.nodes[&id] {
            Node::Directory(directory) => directory.names.clone(),
            Node::File(contents) => {
                let time = UNIX_EPOCH + Duration::from_millis(contents.modified_ms);
                return File::open(path)?.set_modified(time);
            }
        };
        let mut each = names.iter();
        each.try_for_each(|(name, id)| self.date(*id, &path.join(name)))
    }

    /// Writes a directory and its entries to the directory in memory, with their contents after the power cut.
    fn lay_out(
        &self,
        id: u64,
        path: &Path,
        reached: &mut BTreeMap<u64, PathBuf>,
    ) -> io::Result<()> {
        reached.insert(id, path.to_owned());
        let Node::Directory(directory) = &self.nodes[&id] else {
            return Ok(());
        };
        for (name, id) in &directory.names {
            let path = path.join(name);
            match &self.nodes[id] {
                Node::Directory(_) => fs::create_dir(&path)?,
                Node::File(contents) => fs::write(&path, &contents.synced)?,
            }
            self.lay_out(*id, &path, reached)?;
        }
        Ok(())
    }
}

/// Creates a directory.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    with(|disk| {
        disk.step_with_space()?;
        fs::create_dir(&path)?;
        disk.link(path.as_ref(), Node::Directory(Directory::default()));
        Ok(())
    })
}

/// Creates an empty file. Fails if it exists.
pub fn create_new(path: &Path) -> io::Result<()> {
    with(|disk| {
        disk.step_with_space()?;
        File::create_new(path)?;
        disk.link(path, Node::File(Contents::default()));
        Ok(())
    })
}

/// Gives a file another name.
pub fn hard_link(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    with(|disk| {
        disk.step_with_space()?;
        fs::hard_link(&from, &to)?;
        let id = disk.find(from.as_ref());
        if let (Some(id), Some((directory, name))) = (id, disk.entry(to.as_ref())) {
            directory.change(Entry::Link(name, id));
        }
        Ok(())
    })
}

/// Removes an empty directory.
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    with(|disk| {
        disk.step()?;
        fs::remove_dir(&path)?;
        disk.unlink(path.as_ref());
        Ok(())
    })
}

/// Removes a directory with all its contents, one entry after the other.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(&path)? {
        entries.push(entry?.path());
    }
    entries.sort();
    for entry in entries {
        match entry.is_dir() {
            true => remove_dir_all(&entry)?,
            false => remove_file(&entry)?,
        }
    }
    remove_dir(path)
}

/// Removes a file.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    with(|disk| {
        disk.step()?;
        fs::remove_file(&path)?;
        disk.unlink(path.as_ref());
        Ok(())
    })
}

/// Renames within a directory.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (from.as_ref(), to.as_ref());
    assert_eq!(from.parent(), to.parent(), "renames stay in a directory");
    with(|disk| {
        let is_kind = |it: &str| from.extension().is_some_and(|own| own == it);
        if disk.ends_at_rename.is_some_and(is_kind) && from.exists() {
            disk.ends_after = Some(0);
        }
        disk.step()?;
        fs::rename(from, to)?;
        let new = to.file_name().and_then(|name| name.to_str());
        if let (Some((directory, old)), Some(new)) = (disk.entry(from), new) {
            directory.change(Entry::Rename(old, new.to_owned()));
        }
        Ok(())
    })
}

/// Replaces the contents of a file in place, and creates it if it is missing.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let file = WriteFile::open(path.as_ref())?;
    file.set_len(0)?;
    file.write_all_at(contents.as_ref(), 0)
}

/// Makes a file, or the entries of a directory, durable.
pub fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?;
    with(|disk| {
        let all = disk.changes;
        match disk.find(path) {
            Some(id) => disk.sync(id, path, all),
            None => disk.step(),
        }
    })
}

/// Makes nothing durable.
pub(crate) fn begin_write_back(_path: &Path) -> io::Result<()> {
    Ok(())
}

/// Makes everything durable.
pub fn sync_file_system(_path: &Path) -> io::Result<()> {
    with(|disk| {
        disk.step()?;
        for node in disk.nodes.values_mut() {
            match node {
                Node::Directory(directory) => directory.sync(),
                Node::File(contents) => contents.sync(u64::MAX),
            }
        }
        Ok(())
    })
}
