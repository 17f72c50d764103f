//! Reads and writes one setting of the host. A reboot resets all of them.

use std::fmt;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::process::Command;

use serde::{Deserialize, Serialize};

use super::Host;

/// The folders of programs. They are below the host's root, so a test cannot reach the real ones.
const PROGRAMS: [&str; 5] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin", "/usr/local/sbin"];

/// The options for the times of access. A mount without any of them has the last one.
pub const ATIME: [&str; 3] = ["noatime", "relatime", "strictatime"];
pub const DISCARD: [&str; 2] = ["discard", "nodiscard"];

/// A setting of the host.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Setting {
    /// A file in /proc or /sys.
    File(String),
    /// One of [`ATIME`], at a mount point.
    Atime(String),
    /// One of [`DISCARD`], at a mount point.
    Discard(String),
    /// The size of the ring `RX` or `TX` of an interface.
    Ring { interface: String, ring: String },
    /// The adaptive coalescing of an interface's interrupts: `on` or `off`.
    Coalescing(String),
}

impl Setting {
    /// The text of the setting. Fails with `NotFound` if the host does not have it.
    pub fn read(&self, host: &Host) -> io::Result<String> {
        let option = |point: &str, options: &[&str]| {
            let mount = host
                .mount_of(Path::new(point))
                .filter(|it| it.point == point)?;
            let found = options.iter().find(|it| mount.has(it)).or(options.last());
            found.map(|it| (*it).to_owned())
        };
        let found = match self {
            Setting::File(path) => {
                let text = fs::read_to_string(host.path(path))?
                    .trim()
                    .replace('\t', " ");
                // The kernel pads masks of cores with zeros.
                Some(if path.ends_with("_cpus") {
                    unpadded(&text)
                } else {
                    text
                })
            }
            Setting::Atime(point) => option(point, &ATIME),
            Setting::Discard(point) => option(point, &DISCARD),
            Setting::Ring { interface, ring } => {
                ring_size(host, interface, "Current", ring)?.map(|size| size.to_string())
            }
            Setting::Coalescing(interface) => {
                let said = ethtool(host, "-c", interface, &[])?;
                let value = word_after(&said, "Adaptive RX:");
                value
                    .filter(|it| ["on", "off"].contains(it))
                    .map(str::to_owned)
            }
        };
        found.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    /// Gives the setting a value, unless it has it. Reads it again, because a driver may ignore a value without an error.
    pub fn set(&self, host: &Host, value: &str) -> io::Result<()> {
        if chosen(&self.read(host)?) == value {
            return Ok(());
        }
        self.write(host, value)?;
        match chosen(&self.read(host)?) {
            now if now == value => Ok(()),
            now => Err(io::Error::other(format!("the value is {now} afterwards"))),
        }
    }

    fn write(&self, host: &Host, value: &str) -> io::Result<()> {
        match self {
            Setting::File(path) => {
                let mut file = OpenOptions::new()
                    .write(true)
                    .truncate(true)
                    .open(host.path(path))?;
                // The kernel takes each write as a whole value.
                file.write_all(format!("{value}\n").as_bytes())
            }
            // mount keeps a `noatime` beside the other two options, unless `atime` clears it.
            Setting::Atime(point) => remount(host, point, &format!("atime,{value}")),
            Setting::Discard(point) => remount(host, point, value),
            Setting::Ring { interface, ring } => {
                ethtool(host, "-G", interface, &[&ring.to_lowercase(), value]).map(drop)
            }
            Setting::Coalescing(interface) => {
                ethtool(host, "-C", interface, &["adaptive-rx", value]).map(drop)
            }
        }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Setting::File(path) => f.write_str(path),
            Setting::Atime(point) | Setting::Discard(point) => {
                write!(f, "an option of the mount {point}")
            }
            Setting::Ring { interface, ring } => write!(f, "the {ring} ring of {interface}"),
            Setting::Coalescing(interface) => write!(f, "adaptive-rx of {interface}"),
        }
    }
}

/// The selected value of a choice such as `none [kyber]`. Other texts stay as they are.
pub fn chosen(text: &str) -> &str {
    let inside = text
        .split_once('[')
        .and_then(|(_, rest)| rest.split_once(']'));
    inside.map_or(text, |(chosen, _)| chosen)
}

/// Cores as a mask in the kernel's format, in groups of 32 bits.
pub fn mask(cores: &[usize]) -> String {
    let mut groups = vec![0_u32; cores.iter().max().map_or(0, |last| last / 32 + 1)];
    for core in cores {
        groups[core / 32] |= 1 << (core % 32);
    }
    let groups: Vec<_> = groups.iter().rev().map(|it| format!("{it:08x}")).collect();
    unpadded(&groups.join(","))
}

fn unpadded(mask: &str) -> String {
    match mask.trim_start_matches(['0', ',']) {
        "" => "0".to_owned(),
        rest => rest.to_owned(),
    }
}

/// The size of a ring in the section `Pre-set` or `Current` of ethtool's output.
pub fn ring_size(
    host: &Host,
    interface: &str,
    section: &str,
    ring: &str,
) -> io::Result<Option<u64>> {
    let said = ethtool(host, "-g", interface, &[])?;
    let size = said
        .split_once(section)
        .and_then(|(_, rest)| word_after(rest, &format!("\n{ring}:")));
    Ok(size.and_then(|size| size.parse().ok()))
}

fn word_after<'t>(text: &'t str, label: &str) -> Option<&'t str> {
    text.split_once(label)?.1.split_whitespace().next()
}

/// Keeps all other options. By default, mount would replace them with those of /etc/fstab.
fn remount(host: &Host, point: &str, options: &str) -> io::Result<()> {
    let options = format!("remount,{options}");
    run(
        host,
        "mount",
        &["--options-source=mtab", "-o", &options, point],
    )
    .map(drop)
}

fn ethtool(host: &Host, action: &str, interface: &str, rest: &[&str]) -> io::Result<String> {
    match host.has_interface(interface) {
        true => run(host, "ethtool", &[&[action, interface][..], rest].concat()),
        false => Err(io::ErrorKind::NotFound.into()),
    }
}

/// Runs a program, and returns its output.
fn run(host: &Host, name: &str, arguments: &[&str]) -> io::Result<String> {
    let failed = |why: &str| io::Error::other(format!("{name}: {}", why.trim()));
    let program = PROGRAMS
        .iter()
        .map(|it| host.path(it).join(name))
        .find(|it| it.exists());
    let mut command = Command::new(program.ok_or_else(|| failed("not installed"))?);
    let done = command
        .args(arguments)
        .output()
        .map_err(|why| failed(&why.to_string()))?;
    match done.status.success() {
        true => Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
        false => Err(failed(&String::from_utf8_lossy(&done.stderr))),
    }
}

#[test]
fn masks_have_groups_of_32_cores() {
    assert_eq!(mask(&[]), "0");
    assert_eq!(mask(&[1, 3]), "a");
    assert_eq!(mask(&[0, 68]), "10,00000000,00000001");
}
