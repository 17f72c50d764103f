//! File operations that survive a power cut: an fsync of the directory follows every change in it.
//!
//! All functions here block. Call them from [`blocking::run`](super::blocking::run) or from a thread that may block.

use std::fs::{File, Permissions, TryLockError};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

pub use super::fs::sync_file_system;
use super::fs::{self, WriteFile};

/// The number of bytes that are copied at a time.
const COPY_BYTES: usize = 1 << 20;

/// The command of fcntl(2) that chooses a signal. The libc crate lacks it.
const F_SETSIG: libc::c_int = 10;

/// Up to this number, syncs of single files cost less than a sync of the whole file system, on which other processes
/// may be writing.
pub const SINGLE_SYNCS_MAX: usize = 8;

/// Makes the entries of a directory durable.
pub fn sync_directory(directory: &Path) -> io::Result<()> {
    fs::sync(directory)
}

/// Makes the entry of `path` in its directory durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => sync_directory(parent),
        _ => sync_directory(Path::new(".")),
    }
}

/// Creates a directory, if it is missing, and makes its entry durable.
pub fn create_directory(path: &Path) -> io::Result<()> {
    match fs::create_dir(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {
            // Its creator may have been killed before the sync. The parent of a mount point may allow no sync.
            let _ = sync_parent(path);
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// The rights of users other than the owner and the group.
const OTHERS: u32 = 0o007;

/// Adds all rights of users other than the owner and the group to the umask of the process.
pub fn close_new_files_to_others() {
    // SAFETY: umask(2) takes no pointers, and cannot fail.
    unsafe { libc::umask(libc::umask(OTHERS) | OTHERS) };
}

/// Takes all rights to a file or directory from users other than its owner and its group. A missing file is not an error.
#[doc(hidden)]
pub fn close_to_others(path: &Path) -> io::Result<()> {
    match path.metadata().map(|it| it.permissions().mode()) {
        Ok(mode) if mode & OTHERS != 0 => {
            std::fs::set_permissions(path, Permissions::from_mode(mode & !OTHERS))
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// The user who owns the files that this process creates.
pub fn effective_user() -> u32 {
    // SAFETY: the call has no arguments, and cannot fail.
    unsafe { libc::geteuid() }
}

/// Renames within one file system, durably.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)?;
    if from.parent() != to.parent() {
        sync_parent(from)?;
    }
    Ok(())
}

/// Removes a file, durably. A missing file is not an error. Open descriptors can still read the file.
pub fn remove_file(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Removes a directory with all its contents, durably. A missing directory is not an error.
pub fn remove_directory(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Replaces the contents of a small file. After a power cut, it has either the old or the new contents.
pub fn replace(path: &Path, contents: &[u8]) -> io::Result<()> {
    let draft = Draft::write(path, contents)?;
    draft.sync()?;
    draft.put_in_place()?;
    sync_parent(path)
}

/// Overwrites a file of a few bytes in place, not durably. The contents must always have the same length. They are in
/// one sector, which a disk writes completely or not at all.
pub fn overwrite(path: &Path, contents: &[u8]) -> io::Result<()> {
    WriteFile::open(path)?.write_all_at(contents, 0)
}

/// Copies a part of a file to position `at` of another one, which is created if it is missing.
pub fn copy_part(from: &Path, part: Range<u64>, to: &Path, at: u64) -> io::Result<WriteFile> {
    let (from, to) = (File::open(from)?, WriteFile::open(to)?);
    let (mut copied, len) = (0, part.end - part.start);
    let mut bytes = vec![0; len.min(COPY_BYTES as u64) as usize];
    while copied < len {
        let wanted = usize::try_from(len - copied).map_or(COPY_BYTES, |left| left.min(COPY_BYTES));
        let read = from.read_at(&mut bytes[..wanted], part.start + copied)?;
        if read == 0 {
            break;
        }
        to.write_all_at(&bytes[..read], at + copied)?;
        copied += read as u64;
    }
    Ok(to)
}

/// The new contents of a small file, under a temporary name. Dropping this removes the temporary file, so failed
/// attempts do not fill the disk.
#[derive(Debug)]
pub struct Draft {
    fresh: PathBuf,
    path: PathBuf,
}

impl Draft {
    /// Writes the new contents. Call [`sync`](Self::sync) before they replace the file.
    pub fn write(path: &Path, contents: &[u8]) -> io::Result<Draft> {
        let draft = Draft {
            fresh: fresh_name(path),
            path: path.to_owned(),
        };
        fs::write(&draft.fresh, contents)?;
        Ok(draft)
    }

    /// Copies the beginning of the file that will be replaced. Open descriptors of the old file can still read it.
    pub fn copy(path: &Path, len: u64) -> io::Result<Draft> {
        let draft = Draft {
            fresh: fresh_name(path),
            path: path.to_owned(),
        };
        copy_part(path, 0..len, &draft.fresh, 0)?;
        Ok(draft)
    }

    /// Starts to write the contents, so that the syncs of many drafts share one commit of the file system.
    #[doc(hidden)]
    pub fn begin_write_back(&self) {
        // The sync does the same work, and reports any error.
        let _ = fs::begin_write_back(&self.fresh);
    }

    /// Makes the contents durable.
    pub fn sync(&self) -> io::Result<()> {
        fs::sync(&self.fresh)
    }

    /// Replaces the file. This is durable after a sync of the directory.
    pub fn put_in_place(self) -> io::Result<()> {
        fs::rename(&self.fresh, &self.path)
    }

    /// Creates the file, unless it exists; then it returns false. If several threads try at the same time, only one
    /// succeeds.
    pub fn put_if_absent(self) -> io::Result<bool> {
        match fs::hard_link(&self.fresh, &self.path) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
            Err(error) if lacks_hard_links(&error) => self.rename_if_absent(),
            Err(error) => Err(error),
        }
    }

    /// Such file systems mostly lack RENAME_NOREPLACE, too. A lock is enough, because no other process uses the directory.
    fn rename_if_absent(self) -> io::Result<bool> {
        static ALONE: Mutex<()> = Mutex::new(());
        let _alone = crate::base::lock(&ALONE);
        if self.path.try_exists()? {
            return Ok(false);
        }
        self.put_in_place().map(|()| true)
    }
}

/// True for the answers of file systems without hard links, such as exFAT, SMB shares and the shared folders of virtual machines.
fn lacks_hard_links(error: &io::Error) -> bool {
    let codes = [
        libc::EPERM,
        libc::EACCES,
        libc::EOPNOTSUPP,
        libc::ENOSYS,
        libc::EMLINK,
        libc::EXDEV,
        libc::EINVAL,
    ];
    error
        .raw_os_error()
        .is_some_and(|code| codes.contains(&code))
}

/// Gives a file a second name. Without hard links, that is a synced copy.
#[doc(hidden)]
pub fn link_or_copy(from: &Path, to: &Path) -> io::Result<()> {
    match fs::hard_link(from, to) {
        Err(error) if lacks_hard_links(&error) => {
            let draft = Draft {
                fresh: fresh_name(to),
                path: to.to_owned(),
            };
            copy_part(from, 0..u64::MAX, &draft.fresh, 0)?.sync_data()?;
            draft.put_in_place()
        }
        linked => linked,
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.fresh); // It no longer exists if it has replaced the file.
    }
}

/// Locks a file until it is closed. Returns false if another process has locked it. Two kinds of locks are necessary,
/// because they do not see each other: Java uses fcntl(2), and earlier releases of Ringlog use flock(2).
pub fn lock(file: &File) -> io::Result<bool> {
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => return Ok(false),
        Err(TryLockError::Error(error)) => return Err(error),
    }
    lock_description(file)
}

/// Takes only the lock of fcntl(2), as an OFD lock. It lasts until the last reference to the open file description is gone, which
/// may be one in the kernel.
#[doc(hidden)]
pub fn lock_description(file: &File) -> io::Result<bool> {
    match set_lock(file, libc::F_OFD_SETLK) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
        Err(error) if error.raw_os_error() == Some(libc::EACCES) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Releases that lock, whoever else refers to the description.
#[doc(hidden)]
pub fn unlock_description(file: &File) -> io::Result<()> {
    lock_command(file, libc::F_OFD_SETLK, libc::F_UNLCK).map(drop)
}

/// The owner of a lock of fcntl(2).
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LockHolder {
    /// A running process, such as a JVM.
    Process,
    /// An open file description, which may have outlived its process.
    Description,
}

/// The owner of a lock that would make [`lock_description`] fail.
#[doc(hidden)]
pub fn lock_holder(file: &File) -> io::Result<Option<LockHolder>> {
    let found = lock_command(file, libc::F_OFD_GETLK, libc::F_WRLCK)?;
    Ok(match (libc::c_int::from(found.l_type), found.l_pid) {
        (libc::F_UNLCK, _) => None,
        (_, -1) => Some(LockHolder::Description),
        _ => Some(LockHolder::Process),
    })
}

/// True if a process has the file open for writing. False if the file system cannot tell.
pub fn has_writer(path: &Path) -> io::Result<bool> {
    let file = File::open(path)?;
    Ok(has_writer_on(file_system_type(&file)?, &file))
}

/// `file_system` is the magic number of the file's file system in statfs(2).
fn has_writer_on(file_system: u32, file: &File) -> bool {
    /// NFS, CIFS and SMB2 also refuse a lease if the server has not delegated the file to this host.
    const NETWORK_FILE_SYSTEMS: [u32; 3] = [0x6969, 0xff53_4d42, 0xfe53_4d42];
    if NETWORK_FILE_SYSTEMS.contains(&file_system) {
        return false;
    }
    let fd = file.as_raw_fd();
    // The kernel grants this lease only if the file has no writer. If one opens it before the lease ends, the process
    // gets a signal, so choose one that does nothing. SAFETY: these calls take no pointers, and the descriptor is open.
    let granted = unsafe {
        libc::fcntl(fd, F_SETSIG, libc::SIGURG);
        libc::fcntl(fd, libc::F_SETLEASE, libc::F_RDLCK)
    };
    let refusal = io::Error::last_os_error();
    // SAFETY: as above.
    unsafe { libc::fcntl(fd, libc::F_SETLEASE, libc::F_UNLCK) };
    granted != 0 && refusal.kind() == io::ErrorKind::WouldBlock
}

pub(super) fn file_system_type(file: &File) -> io::Result<u32> {
    // SAFETY: a statfs consists of integers, for which zero is valid.
    let mut stats: libc::statfs = unsafe { std::mem::zeroed() };
    // SAFETY: the descriptor is open, and `stats` may be written.
    if unsafe { libc::fstatfs(file.as_raw_fd(), &raw mut stats) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(stats.f_type as u32)
}

/// Locks the whole file for writing.
fn set_lock(file: &File, command: libc::c_int) -> io::Result<()> {
    lock_command(file, command, libc::F_WRLCK).map(drop)
}

/// Runs a lock command of fcntl(2) for the whole file.
fn lock_command(file: &File, command: libc::c_int, kind: libc::c_int) -> io::Result<libc::flock> {
    let mut whole = libc::flock {
        l_type: kind as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    // SAFETY: the descriptor is open, and the kernel uses the structure only during the call.
    match unsafe { libc::fcntl(file.as_raw_fd(), command, &raw mut whole) } {
        0 => Ok(whole),
        _ => Err(io::Error::last_os_error()),
    }
}

/// True if the error means that the disk is full. Space may become free again.
pub fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

/// The same for the error of a write, which may also stop making progress without an error code.
#[doc(hidden)]
pub fn is_write_without_space(error: &io::Error) -> bool {
    is_full(error) || error.kind() == io::ErrorKind::WriteZero
}

/// True if the error means a lack of disk space or descriptors. Both may become free again.
pub fn is_shortage(error: &io::Error) -> bool {
    let descriptors = [Some(libc::EMFILE), Some(libc::ENFILE)];
    is_full(error) || descriptors.contains(&error.raw_os_error())
}

/// A unique name in the same directory, so that two calls may replace one file at the same time.
fn fresh_name(path: &Path) -> PathBuf {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    let mut name = path.as_os_str().to_owned();
    name.push(format!(".{}.tmp", CALLS.fetch_add(1, Ordering::Relaxed)));
    PathBuf::from(name)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_replaced_file_holds_the_new_contents_and_leaves_nothing_behind() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("checkpoint");
        replace(&path, b"one").unwrap();
        replace(&path, b"second").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"second");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_refused_lease_shows_a_writer_only_on_a_local_file_system() {
        let writer = tempfile::NamedTempFile::new().unwrap();
        let file = File::open(writer.path()).unwrap();
        for (name, file_system, expected) in [
            ("ext4", 0xef53, true),
            ("XFS", 0x5846_5342, true),
            ("NFS", 0x6969, false),
            ("CIFS", 0xff53_4d42, false),
            ("SMB2", 0xfe53_4d42, false),
        ] {
            assert_eq!(has_writer_on(file_system, &file), expected, "{name}");
        }
    }

    #[test]
    fn a_locked_file_is_locked_for_java_and_earlier_releases_too() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let again = || File::options().write(true).open(file.path()).unwrap();
        let (first, second) = (again(), again());
        assert!(lock(&first).unwrap());
        assert!(!lock(&second).unwrap());
        let of_java = set_lock(&second, libc::F_SETLK).unwrap_err();
        assert_eq!(of_java.kind(), io::ErrorKind::WouldBlock);
        assert!(matches!(second.try_lock(), Err(TryLockError::WouldBlock)));
        drop(first);
        second.try_lock().unwrap();
        assert!(!lock(&again()).unwrap());
    }

    #[test]
    fn a_writer_is_noticed_until_it_closes_the_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert!(has_writer(file.path()).unwrap());
        let path = file.into_temp_path();
        let _reader = File::open(&path).unwrap();
        assert!(!has_writer(&path).unwrap());
        let writer = File::options().append(true).open(&path).unwrap();
        assert!(has_writer(&path).unwrap());
        drop(writer);
        assert!(!has_writer(&path).unwrap());
    }

    #[test]
    fn the_first_draft_becomes_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("name");
        for (contents, expected) in [("one", true), ("two", false)] {
            let draft = Draft::write(&path, contents.as_bytes()).unwrap();
            assert_eq!(draft.put_if_absent().unwrap(), expected);
        }
        assert_eq!(fs::read(&path).unwrap(), b"one");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn removing_what_is_not_there_is_fine() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("absent");
        remove_file(&path).unwrap();
        remove_directory(&path).unwrap();
        create_directory(&path).unwrap();
        create_directory(&path).unwrap();
        remove_directory(&path).unwrap();
        assert!(!path.exists());
    }
}
