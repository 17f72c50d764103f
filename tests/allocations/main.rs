//! Shards do not allocate in the steady state of produce and fetch. One broker runs in this process, to have a counting allocator.
#![cfg(all(feature = "broker", not(feature = "sim")))]

mod client;
mod counting;

use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};
use std::sync::LazyLock;

use clap::Parser;
use ringlog::cli::{self, Cli};
use ringlog::io::backend::{self, Backend};

use client::{Client, Consumer, Load, Producer, Topic};

/// The node in this process, and one in another.
const COUNTED: i32 = 1;
const OTHER: i32 = 2;
/// Enough for the shared wake-up of a wide request.
const SHARDS: usize = 4;
const ROUNDS: usize = 40;
const SERIES_MAX: usize = 50;

/// Lets any host run all shards. These two replace the functions of the C library.
// SAFETY: the signature matches the C library's function.
#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(_: libc::pid_t, bytes: usize, set: *mut u8) -> libc::c_int {
    // SAFETY: the set has this size.
    unsafe {
        set.write_bytes(0, bytes);
        set.write((1 << SHARDS) - 1);
    }
    0
}

// SAFETY: the signature matches the C library's function.
#[unsafe(no_mangle)]
extern "C" fn sched_setaffinity(_: libc::pid_t, _: usize, _: *const u8) -> libc::c_int {
    0
}

/// For each node, the address of its broker and of its controller. No other process uses this loopback address, so the ports stay free.
static ADDRESSES: LazyLock<[[SocketAddr; 2]; 2]> = LazyLock::new(|| {
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let probe = |()| TcpListener::bind((Ipv4Addr::new(127, 128 | high, middle, low), 0)).unwrap();
    let probes = [[(); 2]; 2].map(|node| node.map(probe));
    probes.map(|node| node.map(|it| it.local_addr().unwrap()))
});

fn broker_address(node: i32) -> SocketAddr {
    ADDRESSES[node as usize - 1][0]
}

/// The test harness hides the output of `eprintln` if a test passes, and loses it if the broker's panic hook aborts.
fn announce(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}

/// The command line of a node. Both are controllers, because a single one would restart its process when the other node joins.
fn arguments(directory: &Path, node: i32) -> Vec<String> {
    let controller = |node: i32| ADDRESSES[node as usize - 1][1];
    let listeners = format!(
        "PLAINTEXT://{},CONTROLLER://{}",
        broker_address(node),
        controller(node)
    );
    let voters = [COUNTED, OTHER]
        .map(|it| format!("{it}@{}", controller(it)))
        .join(",");
    let (config, data) = (
        directory.join(format!("{node}.properties")),
        directory.join(node.to_string()),
    );
    let settings = [
        format!("node.id={node}\nprocess.roles=broker,controller\nlisteners={listeners}"),
        format!("controller.listener.names=CONTROLLER\ncontroller.quorum.voters={voters}"),
        format!("log.dirs={}\nringlog.placement=even", data.display()),
    ];
    std::fs::write(&config, settings.join("\n")).unwrap();
    let cores = if node == COUNTED { SHARDS } else { 1 };
    let flags = format!("ringlog --cores {cores} --admin 127.0.0.1:0 --log-level error --config");
    flags
        .split(' ')
        .chain(config.to_str())
        .map(str::to_owned)
        .collect()
}

fn start_other_node(directory: &Path) -> Child {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ringlog"));
    command.args(&arguments(directory, OTHER)[1..]);
    // A failed test aborts, and the node must end with it.
    // SAFETY: prctl may be called after a fork.
    unsafe {
        command.pre_exec(|| {
            libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
            Ok(())
        })
    };
    command.spawn().unwrap()
}

/// True if a quarter of the rounds in one series allocate nothing. An allocation for each request would leave no such round. Growing
/// indexes and periodic work do allocate, and the first series may overlap with the creation of a journal.
fn is_steady(name: &str, mut round: impl FnMut()) -> bool {
    let mut series = || {
        let counts = (0..ROUNDS).map(|_| counting::count(&mut round));
        counts.filter(|count| *count == 0).count() >= ROUNDS / 4
    };
    let is_steady = (0..SERIES_MAX).any(|_| series());
    if !is_steady {
        announce(&format!(
            "{name} allocates in:\n{}",
            counting::backtraces(round)
        ));
    }
    is_steady
}

#[test]
fn produce_and_fetch_do_not_allocate() {
    let wanted = Backend::named(&std::env::var("RINGLOG_IO").unwrap_or_default());
    if backend::choose(wanted).unwrap().backend != Backend::IoUring {
        return announce("SKIPPED produce_and_fetch_do_not_allocate: needs io_uring");
    }
    let directory = tempfile::tempdir().unwrap();
    let cli = Cli::parse_from(arguments(directory.path(), COUNTED));
    let broker = std::thread::spawn(|| assert!(cli::run(cli, ringlog::console::routes).is_ok()));
    let mut other = start_other_node(directory.path());
    let mut admin = Client::connect(broker_address(COUNTED));
    let usual = Load {
        replicas: &[COUNTED],
        partitions: 8,
        durability: "fsync",
        acks: -1,
        value_bytes: 100,
    };
    // Of the topics with one partition, some are on the shard of a connection and some on another.
    let mut loads = vec![
        Load {
            partitions: 1,
            ..usual
        };
        SHARDS
    ];
    loads.extend([
        usual,
        Load { acks: 1, ..usual },
        Load {
            durability: "write",
            ..usual
        },
        Load {
            partitions: 1,
            value_bytes: 20_000,
            ..usual
        },
        Load {
            replicas: &[COUNTED, OTHER],
            ..usual
        },
        Load {
            replicas: &[OTHER, COUNTED],
            ..usual
        },
    ]);
    let mut allocating = Vec::new();
    for (number, load) in loads.into_iter().enumerate() {
        for (version, has_session) in [(17, true), (11, true), (16, false)] {
            let create = || Topic::create(&mut admin, &format!("t{number}-{version}"), load);
            let (topic, allocations) = counting::count_with_result(create);
            assert!(allocations > 0, "the allocations of shards are not counted");
            let leader = broker_address(load.replicas[0]);
            let mut producer = Producer::connect(leader, &topic);
            let mut consumer = Consumer::connect(leader, &topic, version, has_session);
            let round = || {
                consumer.request();
                producer.produce();
                consumer.receive_one_record_of_each_partition();
            };
            let name = format!("{load:?} with version {version} of Fetch");
            if !is_steady(&name, round) {
                allocating.push(name);
            }
        }
    }
    drop(admin);
    other.kill().unwrap();
    other.wait().unwrap();
    // SAFETY: the broker has a handler for this signal.
    unsafe { libc::raise(libc::SIGTERM) };
    broker.join().unwrap();
    assert!(
        allocating.is_empty(),
        "these loads allocate: {allocating:#?}"
    );
}
