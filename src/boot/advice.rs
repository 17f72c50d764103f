//! Checks of the host's tuning, for `ringlog check`. The facts, targets and reasons are those of the scripts in
//! `tuning/`. [`Host`] reads the files, and all other functions only evaluate their text.

use std::fs;
use std::path::{Path, PathBuf};

/// The cost of a setting that differs from the recommendation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Cost {
    /// The broker needs several times the CPU time, or all clients see stalls.
    High,
    /// Much of the throughput, or the highest latencies.
    Medium,
    /// A little, under some loads.
    Low,
}

/// A setting of the host that differs from the recommendation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    pub cost: Cost,
    /// The current state.
    pub is: String,
    /// The recommended state.
    pub should_be: String,
    /// The consequence of the current state.
    pub costs: &'static str,
    /// The script that fixes it, if one can.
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

/// A recommended value for a kernel setting.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Wish {
    path: String,
    value: Value,
    cost: Cost,
    costs: &'static str,
    script: &'static str,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Value {
    /// Exactly this value, if the kernel offers it.
    Is(&'static str),
    /// Each number must be at least the one at its position.
    AtLeast(&'static [u64]),
}

fn is(value: &'static str) -> Value {
    Value::Is(value)
}

impl Wish {
    /// Compares the value with the current text of the file.
    fn judge(&self, text: &str) -> Option<Finding> {
        let text = text.replace('\t', " ");
        let now = chosen(&text);
        let should_be = match self.value {
            Value::Is(value) if now == value || !offers(&text, value) => return None,
            Value::Is(value) => value.to_owned(),
            Value::AtLeast(least) => raised(now, least)?,
        };
        Some(Finding {
            cost: self.cost,
            is: format!("{} is {now}", self.path),
            should_be,
            costs: self.costs,
            fixed_by: Some(self.script),
        })
    }
}

/// The selected value of a choice such as `none [kyber]`. Other texts stay as they are.
fn chosen(text: &str) -> &str {
    let inside = text
        .split_once('[')
        .and_then(|(_, rest)| rest.split_once(']'));
    inside.map_or(text, |(chosen, _)| chosen)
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

/// All settings of the host that are not as recommended, for shards on these cores and data in these directories. The
/// most important ones come first.
pub fn advise(host: &Host, cores: &[usize], data_dirs: &[PathBuf]) -> Vec<Finding> {
    let mut wishes = system_wishes();
    wishes.extend(cores.iter().flat_map(|core| core_wishes(host, *core)));
    wishes.extend(halt_wish(host));
    if host
        .names("/sys/devices/system/node")
        .iter()
        .filter(|name| is_node(name))
        .count()
        > 1
    {
        wishes.extend(numa_wishes());
    }
    let mut findings = Vec::new();
    let mounts = host.read("/proc/self/mountinfo").unwrap_or_default();
    let mut seen = Vec::new();
    for mount in data_dirs.iter().filter_map(|path| Mount::of(&mounts, path)) {
        if !seen.contains(&mount) {
            let disk = host.disk(&mount);
            wishes.extend(disk.iter().flat_map(|disk| disk_wishes(host, disk)));
            findings.extend(mount.judge());
            seen.push(mount);
        }
    }
    let judged = wishes
        .iter()
        .filter_map(|wish| wish.judge(&host.read(&wish.path)?));
    findings.extend(judged);
    if is_running(host, "irqbalance") {
        findings.push(Finding {
            cost: Cost::Low,
            is: "irqbalance runs".to_owned(),
            should_be: "stopped after interrupts were assigned to cores".to_owned(),
            costs: "it moves interrupts back to the cores of shards",
            fixed_by: None,
        });
    }
    findings.sort_by_key(|finding| finding.cost);
    findings
}

fn is_node(name: &str) -> bool {
    let number = name.strip_prefix("node").unwrap_or("");
    !number.is_empty() && number.chars().all(|c| c.is_ascii_digit())
}

fn is_running(host: &Host, name: &str) -> bool {
    let processes = host.names("/proc").into_iter();
    let mut processes = processes.filter(|pid| pid.starts_with(|c: char| c.is_ascii_digit()));
    processes.any(|pid| host.read(&format!("/proc/{pid}/comm")).as_deref() == Some(name))
}

fn wish(
    path: impl Into<String>,
    value: Value,
    cost: Cost,
    costs: &'static str,
    script: &'static str,
) -> Wish {
    Wish {
        path: path.into(),
        value,
        cost,
        costs,
        script,
    }
}

fn system_wishes() -> Vec<Wish> {
    use Cost::{Low, Medium};
    let refused = "the broker refuses clients when many connect at the same time";
    let narrow = "a single connection cannot use the whole bandwidth of a long link";
    let slow = "TCP sends slowly after each pause";
    let compacted = "page faults wait until the kernel has compacted memory";
    let at_least = Value::AtLeast;
    let sockets = [
        ("core/somaxconn", at_least(&[4096]), Medium, refused),
        ("ipv4/tcp_max_syn_backlog", at_least(&[4096]), Low, refused),
        ("core/rmem_max", at_least(&[16 << 20]), Low, narrow),
        ("core/wmem_max", at_least(&[16 << 20]), Low, narrow),
        (
            "ipv4/tcp_rmem",
            at_least(&[4096, 87_380, 16 << 20]),
            Low,
            narrow,
        ),
        (
            "ipv4/tcp_wmem",
            at_least(&[4096, 16_384, 16 << 20]),
            Low,
            narrow,
        ),
        ("ipv4/tcp_slow_start_after_idle", is("0"), Low, slow),
    ];
    let sockets = sockets.map(|(name, value, cost, costs)| {
        let path = format!("/proc/sys/net/{name}");
        wish(path, value, cost, costs, "sockets.sh")
    });
    let huge_pages = ["enabled", "defrag"].map(|name| {
        let path = format!("/sys/kernel/mm/transparent_hugepage/{name}");
        wish(path, is("madvise"), Medium, compacted, "thp.sh")
    });
    sockets.into_iter().chain(huge_pages).collect()
}

/// The longest allowed time to leave an idle state, in microseconds.
const IDLE_LATENCY_US_MAX: u64 = 20;

fn core_wishes(host: &Host, core: usize) -> Vec<Wish> {
    let base = format!("/sys/devices/system/cpu/cpu{core}");
    let slow = "the core runs at a low frequency at first";
    let mut wishes = vec![
        wish(
            format!("{base}/cpufreq/scaling_governor"),
            is("performance"),
            Cost::Medium,
            slow,
            "cpu.sh",
        ),
        wish(
            format!("{base}/cpufreq/energy_performance_preference"),
            is("performance"),
            Cost::Medium,
            slow,
            "cpu.sh",
        ),
    ];
    for state in host.names(&format!("{base}/cpuidle")) {
        let latency = host.read(&format!("{base}/cpuidle/{state}/latency"));
        let latency_us: u64 = latency.and_then(|us| us.parse().ok()).unwrap_or(0);
        if latency_us > IDLE_LATENCY_US_MAX {
            let path = format!("{base}/cpuidle/{state}/disable");
            let costs = "the core needs a long time to leave this idle state";
            wishes.push(wish(path, is("1"), Cost::Medium, costs, "cpu.sh"));
        }
    }
    wishes
}

/// The recommended time that a virtual machine waits before it returns an idle core to its host.
fn halt_wish(host: &Host) -> Option<Wish> {
    let governor = host.read("/sys/devices/system/cpu/cpuidle/current_governor")?;
    let waits = wish(
        "/sys/module/haltpoll/parameters/guest_halt_poll_ns",
        Value::AtLeast(&[2_000_000]),
        Cost::High,
        "the host takes idle cores away, and each acknowledgement has to wait for them several times",
        "cpu.sh",
    );
    (governor == "haltpoll").then_some(waits)
}

fn disk_wishes(host: &Host, disk: &str) -> Vec<Wish> {
    let queue = format!("/sys/block/{disk}/queue");
    // Virtual disks always report that they rotate. Their host sorts the requests again.
    let is_virtual = disk.starts_with("vd") || disk.starts_with("xvd");
    let scheduler = match host.read(&format!("{queue}/rotational")).as_deref() {
        Some("1") if !is_virtual => (
            is("mq-deadline"),
            "a rotating disk is slow if its requests are not sorted",
        ),
        _ => (
            is("none"),
            "the scheduler delays each write and flush without any benefit",
        ),
    };
    vec![
        wish(
            format!("{queue}/scheduler"),
            scheduler.0,
            Cost::Medium,
            scheduler.1,
            "io-scheduler.sh",
        ),
        wish(
            format!("{queue}/rq_affinity"),
            is("2"),
            Cost::Low,
            "another core than the shard's handles completed requests",
            "io-scheduler.sh",
        ),
    ]
}

fn numa_wishes() -> Vec<Wish> {
    vec![
        wish(
            "/proc/sys/kernel/numa_balancing",
            is("0"),
            Cost::Medium,
            "pinned threads get page faults without any benefit",
            "numa.sh",
        ),
        wish(
            "/proc/sys/vm/zone_reclaim_mode",
            is("0"),
            Cost::Low,
            "the kernel drops the page cache although other nodes have free memory",
            "numa.sh",
        ),
    ]
}

/// A mounted file system, from a line of mountinfo.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Mount {
    device: String,
    point: String,
    kind: String,
    options: Vec<String>,
}

impl Mount {
    /// The file system of an absolute path.
    fn of(mountinfo: &str, path: &Path) -> Option<Mount> {
        let mounts = mountinfo.lines().filter_map(Mount::parse);
        let above = mounts.filter(|mount| path.starts_with(&mount.point));
        // If two are mounted at the same place, the later one hides the earlier.
        above.max_by_key(|mount| mount.point.len())
    }

    fn parse(line: &str) -> Option<Mount> {
        let (left, right) = line.split_once(" - ")?;
        let left: Vec<&str> = left.split(' ').collect();
        let right: Vec<&str> = right.split(' ').collect();
        let options = left.get(5)?.split(',').chain(right.get(2)?.split(','));
        Some(Mount {
            device: (*left.get(2)?).to_owned(),
            point: left.get(4)?.replace("\\040", " "),
            kind: (*right.first()?).to_owned(),
            options: options.map(str::to_owned).collect(),
        })
    }

    fn has(&self, option: &str) -> bool {
        self.options.iter().any(|had| had == option)
    }

    fn judge(&self) -> Vec<Finding> {
        let finding = |cost, is: &str, should_be: &str, costs, script| Finding {
            cost,
            is: format!("{} {is}", self.point),
            should_be: should_be.to_owned(),
            costs,
            fixed_by: script,
        };
        let mut findings = Vec::new();
        if !matches!(self.kind.as_str(), "ext4" | "xfs") {
            let costs = "direct writes are impossible or slow";
            let is = format!("is {}", self.kind);
            findings.push(finding(Cost::High, &is, "ext4 or xfs", costs, None));
        }
        if self.has("nobarrier") {
            let costs = "a power cut loses acknowledged records";
            findings.push(finding(
                Cost::High,
                "is mounted with nobarrier",
                "mounted without it",
                costs,
                None,
            ));
        }
        if self.has("data=journal") {
            let costs = "all data is written twice";
            findings.push(finding(
                Cost::High,
                "is mounted with data=journal",
                "data=ordered",
                costs,
                None,
            ));
        }
        let script = Some("filesystem.sh");
        if self.has("discard") {
            let costs = "each deletion of a segment delays other disk requests";
            findings.push(finding(
                Cost::Medium,
                "is mounted with discard",
                "nodiscard",
                costs,
                script,
            ));
        }
        if !self.has("noatime") {
            let costs = "each read also writes to the disk";
            findings.push(finding(
                Cost::Low,
                "is mounted without noatime",
                "noatime",
                costs,
                script,
            ));
        }
        findings
    }
}

#[cfg(test)]
mod tests;
