//! Reads do not copy records, which the counters at /metrics prove. The kernel sends old records directly from files.
//! New records are sent from the buffers from which they were written. Neither are copied between cores.

use std::ffi::OsString;
use std::io::Read;
use std::ops::{Add, Sub};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::ProduceRequest;
use ringlog::base::TimestampMs;
use ringlog::protocol::records::{BatchBuilder, BatchView};
use ringlog_base::testing::Random;

use crate::common::history::now_ms;
use crate::common::wire::{Connection, fetch_request, produce_request};
use crate::common::{Broker, Options, announce, is_ringlog, uninterrupted, wait_for};

const MIB: usize = 1 << 20;
/// The maximum number of bytes of one fetch.
const FETCH_BYTES: i32 = 8 << 20;
/// The number of produce requests in flight.
const WINDOW: usize = 32;
const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn a_cold_fetch_goes_from_file_to_socket_in_the_kernel() {
    if !is_ringlog() {
        return;
    }
    for (batch_bytes, total_bytes) in [(64 << 10, 100 * MIB), (1 << 10, 100 * MIB)] {
        let broker = cold_broker(batch_bytes, total_bytes);
        let before = Moved::total(&broker);
        let bytes = read_through(&mut broker.connect(), 0);
        assert!(bytes.whole >= total_bytes as u64, "{bytes:?}");
        let moved = Moved::settled(&broker, before, bytes.all);
        announce(&format!(
            "cold, batches of {batch_bytes} bytes: {moved:?} of {bytes:?}"
        ));
        moved.assert_little_in_user_space();
        moved.assert_cold(bytes.all);
    }
}

#[test]
fn a_slow_reader_of_cold_records_is_waited_for_without_a_copy() {
    if !is_ringlog() {
        return;
    }
    let broker = cold_broker(64 << 10, 32 * MIB);
    let before = Moved::total(&broker);
    let mut connection = broker.connect();
    let request = fetch_request("records", 0, 0, 32 << 20);
    connection.send(11, &request);
    let mut stream = connection.stream();
    let mut length = [0; 4];
    stream.read_exact(&mut length).expect("an answer");
    let mut left = u32::from_be_bytes(length) as usize;
    let mut part = vec![0; 64 << 10];
    while left > 0 {
        std::thread::sleep(Duration::from_millis(1));
        let read = uninterrupted(|| stream.read(&mut part)).expect("more of the answer");
        assert!(read > 0, "{left} bytes are missing");
        left -= read;
    }
    let moved = Moved::settled(&broker, before, 31 << 20);
    announce(&format!("cold, to a slow reader: {moved:?}"));
    moved.assert_little_in_user_space();
}

#[test]
fn the_hot_tail_is_sent_from_memory() {
    if !is_ringlog() {
        return;
    }
    let many_shards = Options {
        shards: 8,
        ..Options::default()
    };
    for (options, batch_bytes, total_bytes) in [
        (Options::default(), 64 << 10, 8 * MIB),
        (Options::default(), 1 << 10, MIB),
        (many_shards, 64 << 10, 6 * MIB),
    ] {
        let broker = Broker::start(options);
        let mut connection = broker.connect();
        connection.create_topic("records", 1, &[]);
        fill(&mut connection, 0, batch_bytes, total_bytes);
        let before = Moved::at_rest(&broker, connection.heard_bytes());
        let bytes = read_through(&mut connection, 0);
        assert!(bytes.whole >= total_bytes as u64, "{bytes:?}");
        let moved = Moved::settled(&broker, before, bytes.all);
        announce(&format!(
            "hot, batches of {batch_bytes} bytes: {moved:?} of {bytes:?}"
        ));
        moved.assert_little_in_user_space();
        let from_disk = (moved.sendfile, moved.cold_reads, moved.disk_read);
        assert_eq!((moved.tail, from_disk), (bytes.all, (0, 0, 0)), "{moved:?}");
    }
}

#[test]
fn only_a_partition_with_readers_fills_the_memory_for_tails() {
    if !is_ringlog() {
        return;
    }
    for has_reader in [false, true] {
        let broker = Broker::start(Options::default().one_shard());
        let mut connection = broker.connect();
        connection.create_topic("records", 1, &[]);
        if has_reader {
            assert_eq!(connection.fetch("records", 0, 0).0, 0);
        }
        fill(&mut connection, 0, 64 << 10, 24 * MIB);
        let before = Moved::at_rest(&broker, connection.heard_bytes());
        let bytes = read_through(&mut connection, 0);
        let moved = Moved::settled(&broker, before, bytes.all);
        match has_reader {
            true => assert_eq!(moved.tail, bytes.all, "{moved:?}"),
            false => assert!(moved.tail <= 16 * MIB as u64, "{moved:?}"),
        }
    }
}

/// Every connection reads partitions of both cores, with new and old records. The connection's core sends records of
/// the partition's core without a copy.
#[test]
fn no_record_byte_is_copied_between_cores() {
    if !is_ringlog() {
        return;
    }
    let mut broker = Broker::start(Options::default().two_shards());
    let mut connection = broker.connect();
    connection.create_topic("records", 4, &[]);
    let mut owners = Vec::new();
    for partition in 0..4 {
        let counter = "ringlog_appended_bytes_total";
        let appended = |shard| broker.metrics().of_shard(shard, counter);
        let before = [appended(0), appended(1)];
        fill(&mut connection, partition, 16 << 10, MIB);
        owners.push(usize::from(appended(1) > before[1]));
    }
    assert!(owners.contains(&0) && owners.contains(&1), "{owners:?}");
    let heard_bytes = connection.heard_bytes();
    let crossed = read_from_both_cores(&broker, &owners, heard_bytes, Source::Memory);
    assert_eq!(crossed, 4, "hot reads through the other core");

    broker.stop_and_restart();
    let crossed = read_from_both_cores(&broker, &owners, 0, Source::Files);
    assert_eq!(crossed, 4, "cold reads through the other core");
}

/// The place from which records must be sent.
#[derive(Clone, Copy, PartialEq)]
enum Source {
    Memory,
    Files,
}

/// Reads every partition through a connection on each core. Returns the number of reads from the other core's
/// partitions.
fn read_from_both_cores(
    broker: &Broker,
    owners: &[usize],
    mut heard_bytes: u64,
    source: Source,
) -> usize {
    let mut connections = [(); 2].map(|()| broker.connect());
    let mut crossed = 0;
    for connection in &mut connections {
        for (partition, owner) in (0..).zip(owners) {
            if source == Source::Memory {
                keep_in_memory(connection, owners.len() as i32);
            }
            Moved::at_rest(broker, heard_bytes + connection.heard_bytes());
            let before = [0, 1].map(|shard| Moved::of_shard(broker, shard));
            let bytes = read_through(connection, partition);
            Moved::settled(broker, before[0] + before[1], bytes.all);
            let [first, second] =
                [0, 1].map(|shard| Moved::of_shard(broker, shard) - before[shard]);
            let sender = usize::from(second.records() > first.records());
            let (moved, other) = if sender == 0 {
                (first, second)
            } else {
                (second, first)
            };
            assert_eq!(other.sent, 0, "only one core sends: {other:?}");
            moved.assert_little_in_user_space();
            match source {
                Source::Memory => assert_eq!(moved.tail, bytes.all, "{moved:?}"),
                Source::Files => assert!(moved.sendfile >= bytes.all / 1000 * 999, "{moved:?}"),
            }
            crossed += usize::from(sender != *owner);
        }
        heard_bytes += connection.heard_bytes();
    }
    crossed
}

/// A partition frees the memory of its records if it gets no new one for some seconds.
fn keep_in_memory(connection: &mut Connection, partitions: i32) {
    for partition in 0..partitions {
        assert_eq!(connection.produce("records", partition, batch_of(1)).0, 0);
    }
}

/// The sent bytes by their source.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Moved {
    tail: u64,
    sendfile: u64,
    copied: u64,
    /// All bytes, with those that were created for a connection, such as headers.
    sent: u64,
    cold_reads: u64,
    disk_read: u64,
}

impl Moved {
    fn total(broker: &Broker) -> Moved {
        let page = broker.metrics();
        Moved::from(|name| page.total(name))
    }

    /// Waits until the counters include all received bytes, because a response may arrive before it is counted.
    fn at_rest(broker: &Broker, heard_bytes: u64) -> Moved {
        wait_for("the counters to rest", LIMIT, || {
            let now = Moved::total(broker);
            (now.sent >= heard_bytes).then_some(now)
        })
    }

    fn of_shard(broker: &Broker, shard: usize) -> Moved {
        let page = broker.metrics();
        Moved::from(|name| page.of_shard(shard, name))
    }

    fn from(counter: impl Fn(&str) -> u64) -> Moved {
        Moved {
            tail: counter("ringlog_fetch_memory_bytes_total"),
            sendfile: counter("ringlog_fetch_sendfile_bytes_total"),
            copied: counter("ringlog_fetch_copied_bytes_total"),
            sent: counter("ringlog_sent_bytes_total"),
            cold_reads: counter("ringlog_fetch_cold_reads_total"),
            disk_read: counter("ringlog_disk_read_bytes_total"),
        }
    }

    /// The bytes that were sent since `before`. Waits until all record bytes are counted. A scrape reads one counter after
    /// the other, so it may find a response in only some of them.
    fn settled(broker: &Broker, before: Moved, record_bytes: u64) -> Moved {
        wait_for("the counters", LIMIT, || {
            let moved = Moved::total(broker) - before;
            (record_bytes..=moved.sent)
                .contains(&moved.records())
                .then_some(moved)
        })
    }

    fn records(&self) -> u64 {
        self.tail + self.sendfile + self.copied
    }

    /// Checks that no record byte was copied through user space. Other bytes, such as headers, must be less than 0.1%
    /// of all.
    fn assert_little_in_user_space(&self) {
        assert_eq!(self.copied, 0, "{self:?}");
        let own = self.sent - self.records();
        assert!(own * 1000 < self.records(), "{self:?}");
    }

    /// Checks that all bytes came from the disk, except for the last page, which recovery loads into memory.
    fn assert_cold(&self, record_bytes: u64) {
        assert!(self.sendfile >= record_bytes / 1000 * 999, "{self:?}");
        assert!(self.disk_read >= record_bytes / 2, "{self:?}");
    }

    fn with(self, other: Moved, of: impl Fn(u64, u64) -> u64) -> Moved {
        Moved {
            tail: of(self.tail, other.tail),
            sendfile: of(self.sendfile, other.sendfile),
            copied: of(self.copied, other.copied),
            sent: of(self.sent, other.sent),
            cold_reads: of(self.cold_reads, other.cold_reads),
            disk_read: of(self.disk_read, other.disk_read),
        }
    }
}

impl Sub for Moved {
    type Output = Moved;

    fn sub(self, before: Moved) -> Moved {
        self.with(before, |now, before| now - before)
    }
}

impl Add for Moved {
    type Output = Moved;

    fn add(self, other: Moved) -> Moved {
        self.with(other, |one, other| one + other)
    }
}

/// The record bytes of several fetches.
#[derive(Clone, Copy, Debug, Default)]
struct ReadBytes {
    all: u64,
    /// Without incomplete batches at the ends of responses.
    whole: u64,
}

/// Reads a whole partition. Checks that every batch is intact and follows the previous one.
fn read_through(connection: &mut Connection, partition: i32) -> ReadBytes {
    let mut read = ReadBytes::default();
    let mut offset = 0;
    loop {
        let request = fetch_request("records", partition, offset, FETCH_BYTES);
        let response = connection.call(11, &request);
        let answer = &response.responses[0].partitions[0];
        assert_eq!(answer.error_code, 0);
        let records = answer.records.clone().unwrap_or_default();
        read.all += records.len() as u64;
        let mut rest = &records[..];
        while let Ok(batch) = BatchView::first(rest) {
            batch.verify_checksum().expect("a sound batch");
            assert_eq!(batch.header().base_offset.get(), offset);
            offset = batch.header().next_offset().get();
            rest = &rest[batch.bytes().len()..];
        }
        read.whole += (records.len() - rest.len()) as u64;
        if offset == answer.high_watermark {
            return read;
        }
    }
}

/// A broker with records in partition 0 of `records`. None of them is in memory or in the page cache.
fn cold_broker(batch_bytes: usize, total_bytes: usize) -> Broker {
    let mut broker = Broker::start(Options::default());
    let mut connection = broker.connect();
    connection.create_topic("records", 1, &[]);
    fill(&mut connection, 0, batch_bytes, total_bytes);
    broker.stop_and_restart();
    for entry in std::fs::read_dir(broker.data_dir().join("records-0")).expect("a directory") {
        drop_from_page_cache(&entry.expect("an entry").path());
    }
    broker
}

/// Removes a file from the page cache, without changing it.
fn drop_from_page_cache(path: &Path) {
    let mut of = OsString::from("of=");
    of.push(path);
    let done = Command::new("dd")
        .arg(of)
        .args(["oflag=nocache", "conv=notrunc,fdatasync", "count=0"])
        .output();
    assert!(done.is_ok_and(|done| done.status.success()), "{path:?}");
}

/// Appends batches of one size, with many requests in flight. Only the last one waits for the sync that makes all readable.
fn fill(connection: &mut Connection, partition: i32, batch_bytes: usize, total_bytes: usize) {
    let batch = batch_of(batch_bytes);
    let count = total_bytes.div_ceil(batch.len());
    let request = |acks| produce_request("records", partition, acks, batch.clone());
    let [frame, last] = [1, -1].map(|acks| connection.frame(7, &request(acks)));
    for sent in 0..count + WINDOW {
        if sent < count {
            connection.send_raw(if sent + 1 < count { &frame } else { &last });
        }
        if sent >= WINDOW.min(count) {
            hear_success(connection);
        }
    }
}

fn hear_success(connection: &mut Connection) {
    let answer = connection.answer::<ProduceRequest>(7, LIMIT);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
}

/// A batch of about this size, of records below 1 KiB that no compression would shrink.
fn batch_of(bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new();
    let mut noise = Random(0x9e37_79b9_7f4a_7c15);
    while builder.is_empty() || builder.len_bytes() + 900 <= bytes {
        let mut value = Vec::with_capacity(880);
        while value.len() < 880 {
            value.extend(noise.next().to_le_bytes());
        }
        builder.push(TimestampMs(now_ms()), None, Some(&value), &[]);
    }
    builder.build().expect("a batch").into()
}
