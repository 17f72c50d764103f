//! Mounts special file systems for a test: small ones that fill up, some without direct writes, some that hang, and one
//! whose power can be cut. This needs root.

use std::ffi::OsStr;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::{Broker, Options, announce, deps, is_ringlog, wait_for};

/// Shuts down the file system of a path with `EXT4_IOC_SHUTDOWN`, which is the same as XFS's `XFS_IOC_GOINGDOWN`. The
/// flag drops all parts of the journal that are not written yet.
const SHUT_DOWN: &str = "\
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587d, struct.pack('I', 2))
";

/// The file system to mount.
#[derive(Clone, Copy, Debug)]
pub enum Kind {
    /// ext4 in a file, of this many MiB.
    Ext4(u32),
    /// XFS in a file, of this many MiB: at least 300.
    Xfs(u32),
    /// btrfs in a file, of this many MiB: at least 128, of which about 80 hold metadata.
    Btrfs(u32),
    /// tmpfs with this many MiB.
    Tmpfs(u32),
    /// ramfs: memory without a limit, direct writes or preallocation.
    Ramfs,
}

/// A mounted file system. It is unmounted when this is dropped.
pub struct Mount {
    at: PathBuf,
    image: Option<tempfile::NamedTempFile>,
}

impl Mount {
    /// Mounts a new file system. Without the permission for that, reports that `test` is skipped. As root in CI, it
    /// must succeed.
    pub fn new(test: &str, kind: Kind, at: &Path) -> Option<Mount> {
        if !deps::may_use_all() {
            return None;
        }
        Mount::attempt(kind, at)
            .inspect_err(|why| skip(test, why))
            .ok()
    }

    fn attempt(kind: Kind, at: &Path) -> Result<Mount, String> {
        if !is_root() {
            return Err("only root may mount file systems".to_owned());
        }
        let mut mount = Mount {
            at: at.to_owned(),
            image: None,
        };
        match kind {
            Kind::Ext4(mib) => mount.image("mkfs.ext4", mib)?,
            Kind::Xfs(mib) => mount.image("mkfs.xfs", mib)?,
            Kind::Btrfs(mib) => mount.image("mkfs.btrfs", mib)?,
            Kind::Tmpfs(mib) => {
                mount.memory("tmpfs", &format!("size={mib}m"))?;
            }
            Kind::Ramfs => mount.memory("ramfs", "mode=0755")?,
        }
        Ok(mount)
    }

    fn image(&mut self, make: &str, mib: u32) -> Result<(), String> {
        let image = tempfile::NamedTempFile::new().map_err(|error| error.to_string())?;
        let sized = image.as_file().set_len(u64::from(mib) << 20);
        sized.map_err(|error| error.to_string())?;
        run(make, [OsStr::new("-q"), image.path().as_os_str()])?;
        self.image = Some(image);
        self.again_or_why()
    }

    fn memory(&self, kind: &str, options: &str) -> Result<(), String> {
        let at = self.at.as_os_str();
        let flags = ["-t", kind, "-o", options, "none"].map(OsStr::new);
        run("mount", flags.into_iter().chain([at]))
    }

    fn again_or_why(&self) -> Result<(), String> {
        let image = self.image.as_ref().expect("the file system is in a file");
        let loops = [OsStr::new("-o"), OsStr::new("loop")];
        let place = [image.path().as_os_str(), self.at.as_os_str()];
        run("mount", loops.into_iter().chain(place))
    }

    /// Zeros the first sector with these bytes and leaves the page cache as it is, like a write-back that has failed.
    pub fn lose_sector(&self, bytes: &[u8; 512]) {
        run("sync", [OsStr::new("-f"), self.at.as_os_str()]).unwrap();
        let image = self.image.as_ref().expect("the file system is in a file");
        let disk = std::fs::read(image.path()).unwrap();
        let sector = disk
            .chunks(512)
            .position(|it| it == bytes)
            .expect("the bytes on the disk");
        std::os::unix::fs::FileExt::write_all_at(image.as_file(), &[0; 512], 512 * sector as u64)
            .unwrap();
    }

    /// Cuts the power. Bytes that are not on the disk are lost, and all operations fail.
    pub fn cut_power(&self) {
        let program = ["-c", SHUT_DOWN].map(OsStr::new);
        let shut_down = run("python3", program.into_iter().chain([self.at.as_os_str()]));
        shut_down.expect("root may shut a file system down");
    }

    /// Lets every write to the file system hang until the returned value is dropped.
    pub fn freeze(&self) -> Frozen<'_> {
        run("fsfreeze", [OsStr::new("-f"), self.at.as_os_str()]).expect("root may freeze it");
        Frozen(self)
    }

    /// Mounts the same file system again, as after a reboot. No process may use it.
    pub fn remount(&self) {
        self.while_unmounted(|| {});
    }

    /// Leaves only the empty mount point while `action` runs.
    pub fn while_unmounted(&self, action: impl FnOnce()) {
        // The kernel closes the files of a ring some time after its process has ended.
        wait_for("a free file system", Duration::from_secs(60), || {
            run("umount", [self.at.as_os_str()]).ok()
        });
        // A mount namespace of another test may still hold a copy of the mount. `mount` would then reuse the loop device,
        // and with it the old state of the file system.
        let image = self.image.as_ref().expect("the file system is in a file");
        wait_for("a free loop device", Duration::from_secs(60), || {
            let mut losetup = Command::new("losetup");
            let devices = losetup.arg("--associated").arg(image.path()).output();
            devices.expect("losetup").stdout.is_empty().then_some(())
        });
        action();
        self.again_or_why().expect("what could be mounted once");
    }
}

/// A file system that hangs.
pub struct Frozen<'a>(&'a Mount);

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        let thawed = run("fsfreeze", [OsStr::new("-u"), self.0.at.as_os_str()]);
        thawed.expect("what was frozen can be thawed");
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        // Unmount lazily, because the broker may still run if a test fails.
        let _ = run("umount", [OsStr::new("-l"), self.at.as_os_str()]);
    }
}

/// Starts Ringlog with its data on its own file system. `None` if `test` must be skipped, or Kafka is under test.
pub fn broker_on(test: &str, kind: Kind, options: Options) -> Option<(Broker, Mount)> {
    if !is_ringlog() {
        return None;
    }
    let mut broker = Broker::start(options);
    broker.terminate("TERM");
    let mount = Mount::new(test, kind, &broker.data_dir())?;
    broker.restart();
    Some((broker, mount))
}

/// Fills the file system with a file beside the partitions. Another call takes the space that was freed since.
pub fn fill(data_dir: &Path) -> PathBuf {
    let path = data_dir.join("ballast");
    let mut file = File::options()
        .create(true)
        .append(true)
        .open(&path)
        .expect("a file");
    for step in [1 << 20, 4096, 1024] {
        while file.write_all(&vec![1; step]).is_ok() && file.sync_data().is_ok() {}
    }
    path
}

/// The same, as if the broker had already used up its spare space.
pub fn fill_without_spare(data_dir: &Path) -> PathBuf {
    let path = data_dir.join(".ringlog-spare-space");
    let spare = File::create(path).expect("a file of ours");
    // Freed blocks become available with a commit.
    spare.sync_all().expect("a working disk");
    fill(data_dir)
}

/// Extends the file of [`fill`] until at most `bytes` are free. This is quick, because it writes no data.
pub fn leave_free(data_dir: &Path, bytes: u64) {
    let volume = ringlog::io::volume::volume_of(data_dir).expect("a file system");
    let file = ringlog::io::fs::WriteFile::open(&data_dir.join("ballast")).expect("a file");
    let end = file.len_bytes().expect("a file");
    // This fails if less space is free already.
    let _ = file.allocate(end, volume.usable_bytes.saturating_sub(bytes));
}

/// Takes the last inodes of a full file system. XFS then creates no file.
pub fn fill_inodes(data_dir: &Path) {
    let create = |n: u32| File::create(data_dir.join(format!("ballast.{n}")));
    assert!((0..100_000).any(|n| create(n).is_err()), "it is not full");
}

/// A starter that stands in for control groups of both versions, in a mount namespace of its own. It detaches its copies of the
/// mounts of other tests, which could otherwise not mount their file systems anew. The mount point in `OWN_MOUNT` stays.
pub fn in_control_group(quota: &str, memory: &str) -> Vec<String> {
    let script = format!(
        r#"grep "^/dev/loop.*/[.]tmp" /proc/self/mounts | cut -d " " -f 2 | grep -vxF "$OWN_MOUNT" |
        xargs -r umount --lazy --no-canonicalize 2> /dev/null
        mount -t tmpfs none /sys/fs/cgroup && (cd /sys/fs/cgroup && mkdir cpu memory &&
        echo {quota} 100000 | tee cpu.max > cpu/cpu.max && echo {memory} | tee memory.max > memory/memory.max) && exec "$@""#
    );
    ["unshare", "--mount", "sh", "-c", &script, "sh"]
        .map(str::to_owned)
        .into()
}

/// True if the test may have a mount namespace of its own. Otherwise it is reported as skipped.
pub fn may_mount(test: &str) -> bool {
    if !deps::may_use_all() {
        return false;
    }
    let tried = run("unshare", ["--mount", "--uts", "true"].map(OsStr::new));
    tried.inspect_err(|why| skip(test, why)).is_ok()
}

/// As root in CI, nothing is skipped.
pub(super) fn skip(test: &str, why: &str) {
    let ci = std::env::var("CI").is_ok_and(|ci| ci == "true");
    assert!(!(ci && is_root()), "{test}: {why}");
    announce(&format!("SKIPPED {test}: {why}"));
}

pub(super) fn is_root() -> bool {
    std::fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0)
}

pub(super) fn run<'a>(
    program: &str,
    arguments: impl IntoIterator<Item = &'a OsStr>,
) -> Result<(), String> {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .map_err(|error| format!("{program}: {error}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}
