//! Shards do not allocate in the steady state of produce and fetch. The broker runs in this process, to have a counting allocator.
#![cfg(all(feature = "broker", not(feature = "sim")))]

mod client;
mod counting;

use std::net::{SocketAddr, TcpListener};
use std::thread::JoinHandle;

use clap::Parser;
use ringlog::cli::{self, Cli};

use client::{Client, Consumer, Producer, Topic};

/// Enough for the shared wake-up of a wide request.
const SHARDS: usize = 4;
const ROUNDS: usize = 40;
const SERIES_MAX: usize = 50;

/// Lets any host run all shards. These two replace the functions of the C library.
// SAFETY: the signature is that of the C library.
#[unsafe(no_mangle)]
unsafe extern "C" fn sched_getaffinity(_: libc::pid_t, bytes: usize, set: *mut u8) -> libc::c_int {
    // SAFETY: the set has this size.
    unsafe {
        set.write_bytes(0, bytes);
        set.write((1 << SHARDS) - 1);
    }
    0
}

// SAFETY: the signature is that of the C library.
#[unsafe(no_mangle)]
extern "C" fn sched_setaffinity(_: libc::pid_t, _: usize, _: *const u8) -> libc::c_int {
    0
}

fn start_broker(directory: &std::path::Path) -> (SocketAddr, JoinHandle<()>) {
    // No other process uses this loopback address, so the port stays free.
    let [_, high, middle, low] = std::process::id().to_be_bytes();
    let probe = TcpListener::bind((std::net::Ipv4Addr::new(127, 128 | high, middle, low), 0));
    let address = probe.unwrap().local_addr().unwrap();
    let (config, data) = (directory.join("server.properties"), directory.join("data"));
    let settings = format!("log.dirs={}\nringlog.placement=even\n", data.display());
    std::fs::write(&config, settings).unwrap();
    let flags = format!(
        "ringlog --cores {SHARDS} --listen {address} --admin 127.0.0.1:0 --log-level error --config"
    );
    let cli = Cli::parse_from(flags.split(' ').chain(config.to_str()));
    let run = || assert!(cli::run(cli, ringlog::console::routes).is_ok());
    (address, std::thread::spawn(run))
}

/// True if most rounds of one series allocate nothing. Others do because indexes and tails grow, or because of periodic work. The first
/// series may also overlap with the creation of a journal.
fn is_steady(name: &str, mut round: impl FnMut()) -> bool {
    let mut series = || {
        let counts = (0..ROUNDS).map(|_| counting::count(&mut round));
        counts.filter(|count| *count == 0).count() > ROUNDS * 3 / 4
    };
    let is_steady = (0..SERIES_MAX).any(|_| series());
    if !is_steady {
        println!("{name} allocates in:");
        counting::print_backtraces(round);
    }
    is_steady
}

#[test]
fn produce_and_fetch_do_not_allocate() {
    let directory = tempfile::tempdir().unwrap();
    let (address, broker) = start_broker(directory.path());
    let mut admin = Client::connect(address);
    let mut loads = Vec::new();
    // A connection is on one shard. Of the first topics with one partition, some are on that shard and some on another.
    loads.extend((0..SHARDS).map(|_| (1, 100, -1, "fsync")));
    loads.extend([
        (8, 100, -1, "fsync"),
        (8, 100, 1, "fsync"),
        (8, 100, -1, "write"),
        (1, 20_000, -1, "fsync"),
    ]);
    let (mut producer, mut failed) = (Producer::connect(address), Vec::new());
    for (number, (partitions, value_bytes, acks, durability)) in loads.into_iter().enumerate() {
        for (version, has_session) in [(17, true), (11, true), (16, false)] {
            let name =
                format!("t{number}-{partitions}-{value_bytes}-acks{acks}-{durability}-v{version}");
            let create = || Topic::create(&mut admin, &name, partitions, durability);
            let (topic, allocations) = counting::count_with_result(create);
            assert!(allocations > 0, "the allocations of shards are not counted");
            let mut consumer = Consumer::connect(address, &topic, version, has_session);
            let round = || {
                consumer.request();
                producer.produce(&topic, acks, value_bytes);
                consumer.receive_one_record_of_each_partition();
            };
            if !is_steady(&name, round) {
                failed.push(name);
            }
        }
    }
    drop((admin, producer));
    // SAFETY: the broker has a handler for this signal.
    unsafe { libc::raise(libc::SIGTERM) };
    broker.join().unwrap();
    assert!(failed.is_empty(), "these loads allocate: {failed:?}");
}
