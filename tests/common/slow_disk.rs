//! A file system on a disk that holds back one write while all other I/O continues, as a cloud volume may. This needs root.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use tempfile::NamedTempFile;

use super::mount::{is_root, run, skip};
use super::wait_until;

const SERVER: &str = include_str!("slow_disk.py");

/// XFS needs at least 300 MiB, and Ringlog creates no journal on a nearly full disk. The image is sparse.
const IMAGE_BYTES: u64 = 1 << 30;

const LIMIT: Duration = Duration::from_secs(60);

/// A mounted file system on a loop device, whose file is served with FUSE. It is unmounted when this is dropped.
pub struct SlowDisk {
    at: PathBuf,
    /// The mount point of the FUSE file.
    file: NamedTempFile,
    device: Option<String>,
    commands: ChildStdin,
    lines: Receiver<String>,
    _image: NamedTempFile,
}

impl SlowDisk {
    /// Mounts a new file system, such as `ext4`. Without the permission for that, reports that `test` is skipped.
    pub fn mount(test: &str, file_system: &str, at: &Path) -> Option<SlowDisk> {
        if !super::deps::may_use_all() {
            return None;
        }
        let mounted = SlowDisk::attempt(file_system, at);
        mounted.inspect_err(|why| skip(test, why)).ok()
    }

    fn attempt(file_system: &str, at: &Path) -> Result<SlowDisk, String> {
        if !is_root() {
            return Err("only root may mount file systems".to_owned());
        }
        let [image, file] = [(); 2].map(|()| NamedTempFile::new().expect("a temporary file"));
        image.as_file().set_len(IMAGE_BYTES).expect("a sparse file");
        let format = [OsStr::new("-q"), image.path().as_os_str()];
        run(&format!("mkfs.{file_system}"), format)?;
        let mut server = Command::new("python3")
            .args(["-c", SERVER])
            .args([image.path(), file.path()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("python3: {error}"))?;
        let commands = server.stdin.take().expect("a pipe");
        let output = BufReader::new(server.stdout.take().expect("a pipe"));
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
            server.wait()
        });
        let mut disk = SlowDisk {
            at: at.to_owned(),
            file,
            device: None,
            commands,
            lines,
            _image: image,
        };
        let started = disk.lines.recv_timeout(LIMIT);
        started.map_err(|_| "FUSE is not available")?;
        disk.attach()?;
        disk.mount_device()?;
        Ok(disk)
    }

    /// Only with direct I/O does a loop device have several requests in flight.
    fn attach(&mut self) -> Result<(), String> {
        let output = Command::new("losetup")
            .args(["--find", "--show", "--direct-io=on"])
            .arg(self.file.path())
            .output()
            .map_err(|error| format!("losetup: {error}"))?;
        if !output.status.success() {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
        self.device = Some(String::from_utf8_lossy(&output.stdout).trim().to_owned());
        Ok(())
    }

    fn mount_device(&self) -> Result<(), String> {
        let device = self.device.as_ref().expect("it is attached");
        run("mount", [OsStr::new(device), self.at.as_os_str()])
    }

    /// Holds the `nth` write from now on that contains this word, counted from 1.
    pub fn hold(&mut self, nth: usize, word: &str) {
        writeln!(self.commands, "hold {nth} {word}").expect("the server runs");
        self.await_line("armed");
    }

    /// Waits until that write has arrived.
    pub fn await_held(&self) {
        self.await_line("held");
    }

    /// Completes the held write, if there is one.
    pub fn release(&mut self) {
        writeln!(self.commands, "release").expect("the server runs");
        self.await_line("released");
    }

    /// Mounts the file system again, so that reads come from the disk. No process may use it.
    pub fn remount(&self) {
        wait_until("a free file system", LIMIT, || {
            run("umount", [self.at.as_os_str()]).is_ok()
        });
        self.mount_device().expect("it was mounted before");
    }

    fn await_line(&self, expected: &str) {
        assert_eq!(self.lines.recv_timeout(LIMIT).as_deref(), Ok(expected));
    }
}

impl Drop for SlowDisk {
    /// All steps are lazy, because a broker may still run if a test fails.
    fn drop(&mut self) {
        let _ = writeln!(self.commands, "release");
        let _ = run("umount", [OsStr::new("-l"), self.at.as_os_str()]);
        if let Some(device) = &self.device {
            let _ = run("losetup", ["-d", device].map(OsStr::new));
        }
        let _ = run("umount", [OsStr::new("-l"), self.file.path().as_os_str()]);
    }
}
