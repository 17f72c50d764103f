//! The host's tuning: what `ringlog check` reports, and `ringlog tune` changes.
//!
//! | to see | look at |
//! | --- | --- |
//! | the recommended values, with gain and risk | [`steps`] |
//! | how a setting is read and written | [`setting`] |
//! | how changes are undone | [`journal`] |

pub mod journal;
pub mod setting;
pub mod steps;

use std::fs;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::base::mounts::Mount;
use setting::{Setting, chosen};
use steps::{Kind, STEPS, Step};

/// The cost of a setting that differs from the recommendation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Cost {
    /// The broker needs several times the CPU time, or all clients see stalls.
    High,
    /// Much of the throughput, or the highest latencies.
    Medium,
    /// A little, under some loads.
    Low,
}

impl Cost {
    pub fn name(self) -> &'static str {
        match self {
            Cost::High => "high",
            Cost::Medium => "medium",
            Cost::Low => "low",
        }
    }
}

/// A setting of the host that differs from the recommendation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Finding {
    pub cost: Cost,
    /// The current state.
    pub is: String,
    /// The recommended state.
    pub should_be: String,
    /// The consequence of the current state.
    pub costs: &'static str,
    /// The step of `ringlog tune` that fixes it, if one can.
    pub fixed_by: Option<&'static str>,
}

/// The directory that facts are read from.
#[derive(Clone, Debug)]
pub struct Host {
    /// The directory that is used as `/`.
    pub root: PathBuf,
}

impl Host {
    /// True if the kernel can encrypt connections, at once or after it has loaded its module.
    pub fn has_kernel_tls(&self) -> bool {
        let read = |path: &str| self.read(path).unwrap_or_default();
        let release = read("/proc/sys/kernel/osrelease");
        let loaded = read("/proc/sys/net/ipv4/tcp_available_ulp");
        loaded.split_whitespace().any(|name| name == "tls")
            || read(&format!("/lib/modules/{release}/modules.dep")).contains("/net/tls/tls.ko")
    }

    /// The cores that are online.
    pub fn cores(&self) -> Vec<usize> {
        let list = self.read("/sys/devices/system/cpu/online");
        let range = |part: &str| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            Some(first.parse::<usize>().ok()?..=last.parse().ok()?)
        };
        let list = list.unwrap_or_default();
        list.split(',').filter_map(range).flatten().collect()
    }

    pub fn has_interface(&self, name: &str) -> bool {
        self.names("/sys/class/net").iter().any(|it| it == name)
    }

    /// The network interface of the default route.
    fn default_interface(&self) -> Option<String> {
        self.read("/proc/net/route")?.lines().find_map(|line| {
            let mut fields = line.split_whitespace();
            let name = fields.next()?;
            (fields.next()? == "00000000").then(|| name.to_owned())
        })
    }

    /// The numbers in the names of a folder that begin with `prefix`, such as `node1`.
    fn numbers(&self, folder: &str, prefix: &str) -> Vec<usize> {
        let number = |name: &String| name.strip_prefix(prefix)?.parse().ok();
        let mut numbers: Vec<usize> = self.names(folder).iter().filter_map(number).collect();
        numbers.sort_unstable();
        numbers
    }

    fn mount_of(&self, path: &Path) -> Option<Mount> {
        Mount::of(&self.read("/proc/self/mountinfo")?, path)
    }

    /// A file's text without its final line feed. `None` if it cannot be read.
    fn read(&self, path: &str) -> Option<String> {
        let text = fs::read_to_string(self.path(path)).ok()?;
        Some(text.trim_end().to_owned())
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }

    fn names(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).into_iter().flatten();
        let names = entries.flatten().map(|entry| entry.file_name());
        let mut names: Vec<String> = names.filter_map(|name| name.into_string().ok()).collect();
        names.sort();
        names
    }

    /// The disk of a file system, by its name in `/sys/block`.
    fn disk(&self, mount: &Mount) -> Option<String> {
        let device = self.path(&format!("/sys/dev/block/{}", mount.device));
        let mut device = fs::canonicalize(device).ok()?;
        if device.join("partition").exists() {
            device.pop();
        }
        let name = device.file_name()?.to_str()?.to_owned();
        self.path(&format!("/sys/block/{name}/queue"))
            .exists()
            .then_some(name)
    }
}

/// The parts of a host that a broker uses.
#[derive(Debug)]
pub struct Site<'a> {
    host: &'a Host,
    /// The cores of the shards.
    cores: &'a [usize],
    mounts: Vec<Mount>,
    disks: Vec<String>,
    /// The network interface of the clients.
    interface: Option<String>,
}

/// A setting that a step would change.
#[derive(Clone, Debug)]
pub struct Change {
    pub step: &'static Step,
    pub setting: Setting,
    pub before: String,
    pub after: String,
}

/// The settings of the host that are not as recommended, for shards on these cores and data in these directories. The
/// most important ones come first.
pub fn advise(host: &Host, cores: &[usize], data_dirs: &[PathBuf]) -> Vec<Finding> {
    let site = Site::new(host, cores, data_dirs, None);
    let steps = STEPS.iter().filter(|step| step.kind != Kind::Special);
    let changes = steps.flat_map(|step| site.changes(step));
    let mut findings = site.unfixable();
    findings.extend(changes.map(|change| Finding {
        cost: change.step.cost,
        is: format!("{} is {}", change.setting, change.before),
        should_be: change.after,
        costs: change.step.fixes,
        fixed_by: Some(change.step.name),
    }));
    findings.sort_by_key(|finding| finding.cost);
    findings
}

impl<'a> Site<'a> {
    /// Without an interface, that of the default route counts.
    pub fn new(
        host: &'a Host,
        cores: &'a [usize],
        data_dirs: &[PathBuf],
        interface: Option<String>,
    ) -> Site<'a> {
        let mut mounts: Vec<_> = data_dirs
            .iter()
            .filter_map(|it| host.mount_of(it))
            .collect();
        mounts.sort();
        mounts.dedup();
        let mut disks: Vec<_> = mounts.iter().filter_map(|it| host.disk(it)).collect();
        disks.sort();
        disks.dedup();
        Site {
            host,
            cores,
            mounts,
            disks,
            interface: interface.or_else(|| host.default_interface()),
        }
    }

    /// The changes that a step needs. Settings that the host lacks need none.
    pub fn changes(&self, step: &'static Step) -> Vec<Change> {
        let change = |(setting, value): (Setting, Value)| {
            let text = setting.read(self.host).ok()?;
            Some(Change {
                step,
                setting,
                before: chosen(&text).to_owned(),
                after: value.instead_of(&text)?,
            })
        };
        (step.wants)(self).into_iter().filter_map(change).collect()
    }

    /// The findings that no step can fix.
    pub fn unfixable(&self) -> Vec<Finding> {
        let host = self.host;
        let mut findings: Vec<_> = self.mounts.iter().flat_map(judge_mount).collect();
        let interface = self.interface.iter().map(|name| ("class/net", name));
        let devices = interface.chain(self.disks.iter().map(|name| ("block", name)));
        findings.extend(devices.filter_map(|(folder, name)| self.distance(folder, name)));
        let name = |pid: &usize| host.read(&format!("/proc/{pid}/comm"));
        if host
            .numbers("/proc", "")
            .iter()
            .filter_map(name)
            .any(|it| it == "irqbalance")
        {
            findings.push(Finding {
                cost: Cost::Low,
                is: "irqbalance runs".to_owned(),
                should_be: "stopped after interrupts were assigned to cores".to_owned(),
                costs: "it moves interrupts back to the cores of shards",
                fixed_by: None,
            });
        }
        findings
    }

    /// The finding for a device that is on another NUMA node than a shard.
    fn distance(&self, folder: &str, name: &str) -> Option<Finding> {
        let node = self
            .host
            .read(&format!("/sys/{folder}/{name}/device/numa_node"))?;
        let near = self
            .host
            .numbers(&format!("/sys/devices/system/node/node{node}"), "cpu");
        let far = self.cores.iter().find(|core| !near.contains(core))?;
        (!near.is_empty()).then(|| Finding {
            cost: Cost::Low,
            is: format!("the shard on core {far} is not on NUMA node {node} with {name}"),
            should_be: "there (--cores)".to_owned(),
            costs: "access to a device on another node is slower",
            fixed_by: None,
        })
    }
}

/// A recommended value.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Value {
    /// Exactly this value, if the kernel offers it.
    Is(String),
    /// The second value, but only instead of the first.
    Replace(&'static str, &'static str),
    /// Each number must be at least the one at its position.
    AtLeast(Vec<u64>),
}

impl Value {
    /// The value to write into a setting that has this text. `None` if it is as recommended.
    fn instead_of(&self, text: &str) -> Option<String> {
        let now = chosen(text);
        match self {
            Value::Is(value) => (now != value && offers(text, value)).then(|| value.clone()),
            Value::Replace(bad, good) => (now == *bad).then(|| (*good).to_owned()),
            Value::AtLeast(least) => raised(now, least),
        }
    }
}

/// True if the kernel offers this value. Files without a list of choices accept all values.
fn offers(text: &str, value: &str) -> bool {
    let names = |word: &str| word.trim_matches(['[', ']']) == value;
    !text.contains('[') || text.split_whitespace().any(names)
}

/// The numbers, with too small ones raised to the minimum. `None` if all are large enough.
fn raised(now: &str, least: &[u64]) -> Option<String> {
    let have: Vec<u64> = now
        .split_whitespace()
        .map(|number| number.parse().unwrap_or(0))
        .collect();
    let at = |index: usize| have.get(index).copied().unwrap_or(0);
    let low = least.iter().enumerate().any(|(i, least)| at(i) < *least);
    let raised = least.iter().enumerate().map(|(i, least)| at(i).max(*least));
    let raised: Vec<String> = raised.map(|number| number.to_string()).collect();
    low.then(|| raised.join(" "))
}

/// The findings that need another file system, or a new mount.
fn judge_mount(mount: &Mount) -> Vec<Finding> {
    let finding = |is: String, should_be: &str, costs| Finding {
        cost: Cost::High,
        is: format!("{} is {is}", mount.point),
        should_be: should_be.to_owned(),
        costs,
        fixed_by: None,
    };
    let mut findings = Vec::new();
    if !matches!(mount.kind.as_str(), "ext4" | "xfs") {
        let costs = "direct writes are impossible or slow";
        findings.push(finding(mount.kind.clone(), "ext4 or xfs", costs));
    }
    for (option, better, costs) in [
        (
            "nobarrier",
            "barrier",
            "a power cut loses acknowledged records",
        ),
        ("data=journal", "data=ordered", "all data is written twice"),
    ] {
        if mount.has(option) {
            findings.push(finding(format!("mounted with {option}"), better, costs));
        }
    }
    findings
}

#[cfg(test)]
mod tests;
