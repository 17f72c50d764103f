//! The steps of tuning. Each has one gain and one risk. tuning/README.md gives the reasons.

use super::Cost::{self, High, Low, Medium};
use super::Site;
use super::Value::{self, AtLeast, Replace};
use super::setting::{Setting, mask, ring_size};
use Kind::{Risky, Safe, Special};

/// The longest allowed time to leave an idle state, in microseconds.
const IDLE_LATENCY_US_MAX: u64 = 20;

/// Larger rings only add delay.
const RING_ENTRIES_MAX: u64 = 4096;

const CPU: &str = "/sys/devices/system/cpu";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Safe,
    /// It is applied only if it is named.
    Risky,
    /// It is risky, and right only for some hosts. So `ringlog check` does not report it.
    Special,
}

#[derive(Debug)]
pub struct Step {
    pub name: &'static str,
    pub kind: Kind,
    /// The cost of leaving the step out.
    pub cost: Cost,
    /// The problem that the step removes.
    pub fixes: &'static str,
    pub risk: &'static str,
    pub(super) wants: fn(&Site<'_>) -> Wishes,
}

type Wishes = Vec<(Setting, Value)>;

/// All steps: the safe ones first, and then by their gain.
#[rustfmt::skip]
pub static STEPS: &[Step] = &[
    Step { name: "halt-poll", kind: Safe, cost: High, wants: halt_poll,
        fixes: "the host takes idle cores away, and each acknowledgement has to wait for them several times",
        risk: "the host sees a busy core for up to 2 ms after each piece of work" },
    Step { name: "frequency", kind: Safe, cost: Medium, wants: frequency,
        fixes: "the core runs at a low frequency at first",
        risk: "the cores need more energy" },
    Step { name: "idle-states", kind: Safe, cost: Medium, wants: idle_states,
        fixes: "the core needs a long time to leave this idle state",
        risk: "the cores need more energy, and others may reach lower turbo frequencies" },
    Step { name: "scheduler", kind: Safe, cost: Medium, wants: scheduler,
        fixes: "the scheduler does not suit the disk, and delays writes and flushes",
        risk: "I/O priorities of other programs on this disk may lose their effect" },
    Step { name: "backlog", kind: Safe, cost: Medium,
        fixes: "the broker rejects clients when many connect at the same time",
        risk: "waiting connections need a little memory",
        wants: |_| vec![at_least("net/core/somaxconn", &[4096]), at_least("net/ipv4/tcp_max_syn_backlog", &[4096])] },
    Step { name: "transparent-huge-pages", kind: Safe, cost: Medium,
        fixes: "page faults wait until the kernel has compacted memory",
        risk: "other programs get huge pages only if they ask for them",
        wants: |_| ["enabled", "defrag"].map(|name| {
            (Setting::File(format!("/sys/kernel/mm/transparent_hugepage/{name}")), Replace("always", "madvise"))
        }).into() },
    Step { name: "numa", kind: Safe, cost: Medium, wants: numa,
        fixes: "the kernel moves pages or drops the page cache, without any benefit for pinned threads",
        risk: "programs that are not pinned may keep their memory on a distant node" },
    Step { name: "buffers", kind: Safe, cost: Low,
        fixes: "a single connection cannot use the whole bandwidth of a long link",
        risk: "a busy connection may need up to 16 MiB in each direction",
        wants: |_| vec![
            at_least("net/core/rmem_max", &[16 << 20]), at_least("net/ipv4/tcp_rmem", &[4096, 87_380, 16 << 20]),
            at_least("net/core/wmem_max", &[16 << 20]), at_least("net/ipv4/tcp_wmem", &[4096, 16_384, 16 << 20]),
        ] },
    Step { name: "slow-start", kind: Safe, cost: Low,
        fixes: "TCP sends slowly after each pause",
        risk: "a burst after a pause may overload a slow link",
        wants: |_| vec![is("/proc/sys/net/ipv4/tcp_slow_start_after_idle", "0")] },
    Step { name: "completions", kind: Safe, cost: Low,
        fixes: "completed disk requests are handled on a different core than the shard's",
        risk: "the cores interrupt each other more often",
        wants: |site| site.disks.iter().map(|disk| is(format!("/sys/block/{disk}/queue/rq_affinity"), "2")).collect() },
    Step { name: "open-files", kind: Safe, cost: Low,
        fixes: "the system runs out of open files",
        risk: "a program that leaks files can use more memory",
        wants: |_| vec![at_least("fs/nr_open", &[1 << 20]), at_least("fs/file-max", &[1 << 20])] },
    Step { name: "noatime", kind: Safe, cost: Low,
        fixes: "each read also writes to the disk",
        risk: "programs on this file system cannot see when a file was last read",
        wants: |site| site.mounts.iter().map(|it| (Setting::Atime(it.point.clone()), exactly("noatime"))).collect() },
    Step { name: "discard", kind: Risky, cost: Medium,
        fixes: "each deletion of a segment delays other disk requests",
        risk: "without fstrim.timer, an SSD gets slower and a thin volume fills up",
        wants: |site| site.mounts.iter().map(|it| (Setting::Discard(it.point.clone()), exactly("nodiscard"))).collect() },
    Step { name: "io-uring", kind: Special, cost: High,
        fixes: "the broker may not use io_uring",
        risk: "every user may use io_uring, which exposes more of the kernel to attacks",
        wants: |_| vec![is("/proc/sys/kernel/io_uring_disabled", "0")] },
    Step { name: "write-cache", kind: Special, cost: High,
        fixes: "each fdatasync waits until the drive has flushed its cache",
        risk: "A POWER CUT LOSES ACKNOWLEDGED RECORDS and damages file systems, unless the drive keeps its cache without power",
        wants: |site| site.disks.iter().map(|disk| is(format!("/sys/block/{disk}/queue/write_cache"), "write through")).collect() },
    Step { name: "interrupts", kind: Special, cost: Medium, wants: interrupts,
        fixes: "network interrupts stop the shards",
        risk: "too few other cores limit all traffic of the interface, and irqbalance reverts the change" },
    Step { name: "steering", kind: Special, cost: Low, wants: steering,
        fixes: "few cores handle all packets, or cores share a send queue",
        risk: "it replaces the driver's choice for all traffic of the interface" },
    Step { name: "rings", kind: Special, cost: Low, wants: rings,
        fixes: "a full ring drops packets",
        risk: "many drivers take the link down for some seconds" },
    Step { name: "coalescing", kind: Special, cost: Low,
        fixes: "each packet causes an interrupt",
        risk: "packets wait longer under load, and some drivers reset the link",
        wants: |site| site.interface.iter().map(|it| (Setting::Coalescing(it.clone()), exactly("on"))).collect() },
    Step { name: "huge-pages", kind: Special, cost: Low, wants: |site| huge_pages(site).into_iter().collect(),
        fixes: "unused huge pages take memory away from the page cache",
        risk: "a program that is not running now, such as a database, may need them to start" },
];

fn exactly(value: impl ToString) -> Value {
    Value::Is(value.to_string())
}

fn is(path: impl Into<String>, value: impl ToString) -> (Setting, Value) {
    (Setting::File(path.into()), exactly(value))
}

fn at_least(sysctl: &str, least: &[u64]) -> (Setting, Value) {
    let path = format!("/proc/sys/{sysctl}");
    (Setting::File(path), AtLeast(least.to_vec()))
}

fn halt_poll(site: &Site<'_>) -> Wishes {
    let path = "/sys/module/haltpoll/parameters/guest_halt_poll_ns".to_owned();
    match site
        .host
        .read(&format!("{CPU}/cpuidle/current_governor"))
        .as_deref()
    {
        Some("haltpoll") => vec![(Setting::File(path), AtLeast(vec![2_000_000]))],
        _ => Vec::new(),
    }
}

/// The governor comes last, so it is restored first: with `performance`, the kernel refuses every other preference.
fn frequency(site: &Site<'_>) -> Wishes {
    let of_core = |core| {
        let wish = |name| is(format!("{CPU}/cpu{core}/cpufreq/{name}"), "performance");
        ["energy_performance_preference", "scaling_governor"].map(wish)
    };
    site.cores.iter().flat_map(of_core).collect()
}

fn idle_states(site: &Site<'_>) -> Wishes {
    let mut wishes = Vec::new();
    for folder in site.cores.iter().map(|it| format!("{CPU}/cpu{it}/cpuidle")) {
        for state in site.host.names(&folder) {
            let latency = site.host.read(&format!("{folder}/{state}/latency"));
            if latency.and_then(|us| us.parse().ok()) > Some(IDLE_LATENCY_US_MAX) {
                wishes.push(is(format!("{folder}/{state}/disable"), "1"));
            }
        }
    }
    wishes
}

fn scheduler(site: &Site<'_>) -> Wishes {
    let wish = |disk: &String| {
        // Virtual disks always report that they rotate. Their host sorts the requests again.
        let is_virtual = disk.starts_with("vd") || disk.starts_with("xvd");
        let best = match site
            .host
            .read(&format!("/sys/block/{disk}/queue/rotational"))
            .as_deref()
        {
            Some("1") if !is_virtual => "mq-deadline",
            _ => "none",
        };
        is(format!("/sys/block/{disk}/queue/scheduler"), best)
    };
    site.disks.iter().map(wish).collect()
}

fn numa(site: &Site<'_>) -> Wishes {
    let paths = [
        "/proc/sys/kernel/numa_balancing",
        "/proc/sys/vm/zone_reclaim_mode",
    ];
    match site.host.numbers("/sys/devices/system/node", "node").len() {
        0 | 1 => Vec::new(),
        _ => paths.map(|path| is(path, "0")).into(),
    }
}

/// The cores without a shard, or all cores if each has one.
fn other_cores(site: &Site<'_>) -> Vec<usize> {
    let mut others = site.host.cores();
    others.retain(|core| !site.cores.contains(core));
    if others.is_empty() {
        site.cores.to_vec()
    } else {
        others
    }
}

fn interrupts(site: &Site<'_>) -> Wishes {
    // The interrupts of a virtio interface belong to the PCI device above it.
    let numbers = site.interface.iter().flat_map(|name| {
        ["msi_irqs", "../msi_irqs"].map(|it| {
            site.host
                .numbers(&format!("/sys/class/net/{name}/device/{it}"), "")
        })
    });
    let pairs = numbers.flatten().zip(other_cores(site).into_iter().cycle());
    pairs
        .map(|(number, core)| is(format!("/proc/irq/{number}/smp_affinity_list"), core))
        .collect()
}

fn steering(site: &Site<'_>) -> Wishes {
    let Some(name) = &site.interface else {
        return Vec::new();
    };
    let (folder, others) = (format!("/sys/class/net/{name}/queues"), other_cores(site));
    let [receive, send] = ["rx-", "tx-"].map(|it| site.host.numbers(&folder, it));
    // An interface with enough queues distributes the connections by itself.
    let receivers = mask(if receive.len() < others.len() {
        &others
    } else {
        &[]
    });
    let wish = |queue| is(format!("{folder}/rx-{queue}/rps_cpus"), &receivers);
    let mut wishes: Wishes = receive.iter().map(wish).collect();
    for queue in send.iter().filter(|_| send.len() > 1) {
        let own: Vec<_> = site
            .host
            .cores()
            .into_iter()
            .skip(*queue)
            .step_by(send.len())
            .collect();
        wishes.push(is(format!("{folder}/tx-{queue}/xps_cpus"), mask(&own)));
    }
    wishes
}

fn rings(site: &Site<'_>) -> Wishes {
    let wish = |ring: &str| {
        let (interface, ring) = (site.interface.clone()?, ring.to_owned());
        let most = ring_size(site.host, &interface, "Pre-set", &ring).ok()??;
        Some((
            Setting::Ring { interface, ring },
            AtLeast(vec![most.min(RING_ENTRIES_MAX)]),
        ))
    };
    ["RX", "TX"].into_iter().filter_map(wish).collect()
}

/// Keeps the pages that a program uses or has reserved.
fn huge_pages(site: &Site<'_>) -> Option<(Setting, Value)> {
    let memory = site.host.read("/proc/meminfo")?;
    let pages = |name: &str| {
        let (_, rest) = memory.split_once(&format!("HugePages_{name}:"))?;
        rest.split_whitespace().next()?.parse::<u64>().ok()
    };
    let unused = pages("Free")?
        .checked_sub(pages("Rsvd")?)
        .filter(|it| *it > 0)?;
    Some(is(
        "/proc/sys/vm/nr_hugepages",
        pages("Total")?.checked_sub(unused)?,
    ))
}

#[test]
fn each_step_is_documented() {
    let page = include_str!("../../../../tuning/README.md");
    let (safe, risky) = page.split_once("## Risky steps").unwrap();
    for step in STEPS {
        let part = if step.kind == Safe { safe } else { risky };
        assert!(part.contains(&format!("| `{}` |", step.name)), "{step:?}");
    }
}
