mod aborts;
mod deletions;
mod page_cache;

use std::path::PathBuf;
use std::sync::Arc;

use super::*;
use crate::base::testing::Random;
use crate::base::{
    LeaderEpoch, NodeId, PartitionIndex, ProducerEpoch, ProducerId, TopicId, TopicPartition,
};
use crate::boot::recover::Recovery;
use crate::boot::recover::nameless::name_all;
use crate::io::clock;
use crate::io::executor;
use crate::io::executor::testing::run_on_shard;
use crate::io::send_queue::Piece;
use crate::io::timer;
use crate::log::files::{LEADER_EPOCHS, META_PROPERTIES, REMOVED_SUFFIX, parse_leader_epochs};
use crate::log::locate::ReadAt;
use crate::log::{ActiveSegment, LogConfig};
use crate::metadata::config::BrokerConfig;
use crate::metadata::{ClusterImage, testing};
use crate::node::calls::shard::{FetchItem, FetchJob, Follower, ProduceItem, ProduceJob, Reply};
use crate::node::log_dirs::LogDirs;
use crate::partition::Partition;
use crate::protocol::ErrorCode;
use crate::protocol::records::{BatchBuilder, BatchView, EndTxnMarker, HEADER_BYTES};
use crate::replication::{FollowerFetch, Replica, Replicas};
use crate::shard::hosted::EpochFile;
use crate::shard::metrics::Metrics;
use crate::shard::partitions::Partitions;
use crate::shard::partitions::append::produce;
use crate::shard::partitions::read::fetch;
use crate::shard::start::ShardStart;
use std::time::Duration;

const ID: TopicPartition = TopicPartition {
    topic: TopicId([1; 16]),
    partition: PartitionIndex(0),
};

fn image() -> ClusterImage {
    with_topic(&testing::empty_image(1))
}

fn with_topic(empty: &ClusterImage) -> ClusterImage {
    let records = [
        testing::topic(ID.topic, "t"),
        testing::partition(ID.topic, 0, 0),
    ];
    empty.apply(&records).unwrap()
}

/// An expected batch: its offsets, and its bytes after the header.
type Stored = (i64, i64, Vec<u8>);

/// A partition on real files.
struct Bench {
    partitions: Rc<Partitions>,
    hosted: Rc<Hosted>,
    data_dir: PathBuf,
    batches: Vec<Stored>,
    random: Random,
}

impl Bench {
    fn new(data_dir: &Path, seed: u64) -> Bench {
        let start = ShardStart::alone(data_dir, image());
        let metrics = Metrics::new(start.metrics.clone(), start.id);
        let partitions = Partitions::new(&start, metrics);
        partitions.storage.start();
        let topic = start.image.topic("t").unwrap();
        let hosted = partitions.create(ID, topic, topic.partitions[0].leader_epoch);
        let bench = Bench {
            partitions,
            hosted,
            data_dir: data_dir.to_owned(),
            batches: Vec::new(),
            random: Random(seed),
        };
        let config = LogConfig {
            segment_bytes: 30_000,
            index_interval_bytes: 4_000,
            ..LogConfig::default()
        };
        bench.change(|state, out| state.set_config(config, out));
        bench
    }

    fn change<T>(&self, event: impl FnOnce(&mut Partition, &mut Effects) -> T) -> T {
        let mut effects = Effects::new();
        let result = event(&mut self.hosted.state.borrow_mut(), &mut effects);
        self.partitions.storage.apply(&self.hosted, &mut effects);
        result
    }

    fn end(&self) -> i64 {
        self.hosted.state.borrow().log().log_end_offset().get()
    }

    /// Appends batches. The last ones are not written yet.
    async fn append(&mut self) {
        let (count, left) = (1 + self.random.below(8), self.random.below(3));
        let mut acks = Vec::new();
        for _ in 0..count {
            let value = vec![self.random.below(256) as u8; 1 + self.random.below(6_000)];
            let records = 1 + self.random.below(3) as i32;
            let mut builder = BatchBuilder::new();
            for delta in 0..records {
                builder.push_at(delta, clock::now().wall, None, Some(&value), &[]);
            }
            let bytes = builder.build().unwrap();
            let base = self.end();
            let ack = self.hosted.append_own(&self.partitions, &bytes);
            acks.push(ack.unwrap());
            let payload = bytes[HEADER_BYTES..].to_vec();
            self.batches
                .push((base, base + i64::from(records), payload));
        }
        let waited = acks.len().saturating_sub(left);
        for ack in acks.drain(..waited) {
            assert_eq!(ack.await, Some(Ok(())));
        }
        self.follow();
        for ack in acks {
            let answer = ack.await.unwrap();
            assert!(matches!(
                answer,
                Ok(()) | Err(ErrorCode::NotLeaderOrFollower)
            ));
        }
    }

    fn next_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.hosted.state.borrow().leader_epoch().get() + 1)
    }

    fn follow(&self) {
        let epoch = self.next_epoch();
        self.change(|state, out| state.follow(epoch, out));
    }

    async fn truncate(&mut self) {
        let end = self.end();
        let target = match self.random.below(12) {
            0 => 0,
            1 => end + 7,
            _ => (end - self.random.below(12) as i64).max(0),
        };
        self.change(|state, out| state.truncate(Offset(target), out));
        while self.hosted.state.borrow().is_truncating() {
            sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(self.hosted.state.borrow().unavailable(), None);
        self.batches
            .retain(|(_, next, _)| *next <= target && target <= end);
        let kept = self.batches.last().map(|(_, next, _)| *next);
        let is_anew = target > end || kept.is_none();
        assert!(
            is_anew || kept == Some(self.end()),
            "{target}: {}",
            self.end()
        );
    }

    fn lead(&self) {
        let (epoch, now) = (self.next_epoch(), clock::now());
        self.change(|state, out| state.lead(now, epoch, out));
    }

    /// Waits until everything is synced.
    async fn settle(&self) {
        self.change(|state, out| state.flush(out));
        while !self.hosted.state.borrow().is_settled() {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Everything that consumers can read.
    async fn read(&self) -> Vec<Stored> {
        self.settle().await;
        let mut found = Vec::new();
        let mut at = self.hosted.state.borrow().log().log_start_offset();
        loop {
            let bytes = self.hosted.read_bytes(&self.partitions, at, 50_000).await;
            let bytes = bytes.unwrap();
            let mut rest = &bytes[..];
            while let Ok(batch) = BatchView::first(rest) {
                batch.verify_checksum().unwrap();
                let (header, all) = (batch.header(), batch.bytes());
                at = header.next_offset();
                found.push((
                    header.base_offset.get(),
                    at.get(),
                    all[HEADER_BYTES..].to_vec(),
                ));
                rest = &rest[all.len()..];
            }
            if bytes.is_empty() {
                return found;
            }
        }
    }

    /// The end of the log that a start after a crash would find.
    async fn recovered_end(&self) -> i64 {
        self.settle().await;
        let data_dir = self.data_dir.clone();
        let recover = move || {
            let copy = tempfile::tempdir()?;
            fs::create_dir(copy.path().join("t-0"))?;
            for entry in fs::read_dir(data_dir.join("t-0"))? {
                let from = entry?.path();
                if from.extension().is_some_and(|end| end == "tmp") {
                    continue; // The file may disappear at any time.
                }
                let name = from.file_name().unwrap_or_default();
                fs::copy(&from, copy.path().join("t-0").join(name))?;
            }
            let recovery = Recovery {
                log_dirs: &LogDirs::one(copy.path(), false),
                image: &image(),
                shards: 1,
                now: crate::io::clock::now(),
            };
            let found = recovery.run(&[])?.remove(0).remove(0).state;
            assert_eq!(found.unavailable(), None);
            Ok(found.log().log_end_offset().get())
        };
        blocking::run(recover).await.unwrap()
    }
}

/// Runs a test on a shard, in a new data directory.
fn on_bench<F: Future<Output = ()> + 'static>(seed: u64, test: fn(Bench) -> F) {
    let data = tempfile::tempdir().unwrap();
    let data_dir = data.path().to_owned();
    run_on_shard(move || async move {
        executor::spawn(timer::start()).detach();
        test(Bench::new(&data_dir, seed)).await;
    });
}

#[test]
fn a_truncated_partition_goes_on() {
    on_bench(0x9e37_79b9_7f4a_7c15, |mut bench| async move {
        for round in 0..60 {
            bench.append().await;
            bench.truncate().await;
            assert_eq!(bench.recovered_end().await, bench.end(), "round {round}");
            bench.lead();
            let found = bench.read().await;
            assert!(found == bench.batches, "round {round}");
        }
    });
}

/// All records of the leader have expired, so the new replica has nothing to write.
#[test]
fn a_new_replica_without_records_keeps_its_offset() {
    on_bench(1, |mut bench| async move {
        bench.follow();
        bench.hosted.continue_at(&bench.partitions, Offset(1000));
        assert_eq!(bench.recovered_end().await, 1000);
        bench.lead();
        bench.append().await;
        assert_eq!(bench.recovered_end().await, bench.end());
    });
}

/// A reassignment is cancelled and begins again, while the disk is slow.
#[test]
fn a_replica_that_returns_waits_until_the_old_one_has_left() {
    on_bench(1, |mut bench| async move {
        bench.append().await;
        bench.settle().await;
        let (partitions, old) = (bench.partitions.clone(), bench.hosted.clone());
        partitions.remove(&old);
        let topic = old.topic.borrow().clone();
        bench.hosted = partitions.create(ID, &topic, LeaderEpoch(5));
        let ack = bench.hosted.append_own(&partitions, &bench.batch());
        sleep(Duration::from_millis(100)).await;
        partitions.storage.remove_all_files(vec![old]).await;
        assert_eq!(ack.unwrap().await, Some(Ok(())));
        assert_eq!(bench.recovered_end().await, 1);
    });
}

/// A snapshot of other metadata lacks the topic, and a later one has it again.
#[test]
fn a_partition_that_the_metadata_only_lacks_keeps_its_records() {
    on_bench(1, |mut bench| async move {
        let (partitions, old) = (bench.partitions.clone(), bench.hosted.clone());
        // After some appends, they go to the journal, which marks this file.
        fs::write(bench.data_dir.join(META_PROPERTIES), "version=1\n").unwrap();
        while !partitions.storage.has_entries(&old) {
            assert!(bench.end() < 20_000, "the journal takes no entries");
            let ack = old.append_own(&partitions, &bench.batch());
            assert_eq!(ack.unwrap().await, Some(Ok(())));
        }
        let end = bench.end();
        let right = partitions.replace_image(Arc::new(testing::empty_image(1)));
        partitions.remove_as_stray(&old);
        partitions.storage.remove_all_files(vec![old]).await;
        assert!(!bench.data_dir.join("t-0").exists());
        partitions.replace_image(right.clone());
        bench.hosted = partitions.create(ID, right.topic("t").unwrap(), LeaderEpoch(0));
        assert!(bench.hosted.is_closed(), "it would begin empty");
        name_all(&LogDirs::one(&bench.data_dir, false), &right).unwrap();
        assert_eq!(bench.recovered_end().await, end);
    });
}

#[test]
fn a_replica_that_returns_leaves_the_directory_of_a_stray_one_alone() {
    on_bench(1, |bench| async move {
        let (partitions, old) = (bench.partitions.clone(), bench.hosted.clone());
        let ack = old.append_own(&partitions, &bench.batch());
        assert_eq!(ack.unwrap().await, Some(Ok(())));
        partitions.remove_as_stray(&old);
        for remove in [Partitions::remove_as_stray, Partitions::remove] {
            let returned = partitions.create(ID, image().topic("t").unwrap(), LeaderEpoch(0));
            assert!(returned.is_closed(), "it would overwrite the segment");
            remove(&partitions, &returned);
            partitions.storage.remove_all_files(vec![returned]).await;
            assert!(bench.data_dir.join("t-0").exists());
        }
        partitions.storage.remove_all_files(vec![old]).await;
        while partitions.storage.leaving.contains(ID) {
            sleep(Duration::from_millis(10)).await;
        }
        assert!(!bench.data_dir.join("t-0").exists());
        assert!(partitions.log_dirs.incomplete_strays().is_empty());
    });
}

#[test]
fn a_stray_partition_that_cannot_be_renamed_keeps_its_high_watermark() {
    on_bench(1, |bench| async move {
        let (partitions, old) = (bench.partitions.clone(), bench.hosted.clone());
        let ack = old.append_own(&partitions, &bench.batch());
        assert_eq!(ack.unwrap().await, Some(Ok(())));
        let unreadable = bench.data_dir.join("t-0/partition.metadata");
        fs::remove_file(&unreadable).unwrap();
        fs::create_dir(&unreadable).unwrap();
        partitions.remove_as_stray(&old);
        partitions.storage.remove_all_files(vec![old.clone()]).await;
        while partitions.storage.leaving.contains(ID) {
            sleep(Duration::from_millis(10)).await;
        }
        assert!(unreadable.exists());
        old.log_dir().checkpoints.write_reported().unwrap();
        let checkpoint = fs::read_to_string(bench.data_dir.join("replication-offset-checkpoint"));
        assert_eq!(checkpoint.unwrap(), "0\n1\nt 0 1\n");
        // The failure may also have come after the rename.
        fs::remove_dir_all(bench.data_dir.join("t-0")).unwrap();
        partitions.log_dirs.close(&image()).unwrap();
        assert!(!bench.data_dir.join(".kafka_cleanshutdown").exists());
    });
}

#[test]
fn markers_count_when_producers_are_loaded_again() {
    let data = tempfile::tempdir().unwrap();
    let (id, epoch) = (ProducerId(9), ProducerEpoch(0));
    let mut batch = BatchBuilder::new().producer(id, epoch, 0).transactional();
    batch.push(TimestampMs(0), None, Some(b"value"), &[]);
    let open = batch.build().unwrap();
    let aborted = EndTxnMarker {
        committed: false,
        coordinator_epoch: 3,
    };
    let mut marker = aborted.batch(TimestampMs(0), id, epoch).unwrap();
    marker[..8].copy_from_slice(&1i64.to_be_bytes());
    let log = [&open[..], &marker].concat();
    fs::write(data.path().join("00000000000000000000.log"), &log).unwrap();
    let names = names(data.path()).unwrap();
    for (size, expected) in [(open.len(), Some(Offset(0))), (log.len(), None)] {
        let mut newest = ActiveSegment::empty(Offset(0), TimestampMs(0)).segment;
        newest.size_bytes = size as u32;
        let producers = producers_at(data.path(), &names, &newest, Offset(2), 0).unwrap();
        assert_eq!(producers.first_open_transaction(), expected);
    }
}

/// The leader epochs of many partitions may be queued for writing, while one of them fills its segment.
#[test]
fn a_sealed_segment_leaves_its_leader_epochs() {
    on_bench(5, |mut bench| async move {
        bench.append().await;
        bench.hosted.epoch_file.set(EpochFile::Queued);
        for _ in 0..20 {
            bench.lead();
            bench.append().await;
            let state = bench.hosted.state.borrow();
            let (open, _) = state.writes().position();
            let sealed = state.log().epochs().entries().iter();
            let sealed = sealed.filter(|entry| entry.start_offset < open);
            let text = fs::read_to_string(bench.data_dir.join("t-0").join(LEADER_EPOCHS)).unwrap();
            let written = parse_leader_epochs(&text).unwrap();
            for entry in sealed {
                assert!(written.contains(entry), "{entry:?} is not in {written:?}");
            }
        }
        assert!(bench.hosted.state.borrow().log().segments().count() > 3);
    });
}

/// After an unclean election, committed records are removed while consumers still read them.
#[test]
fn readers_keep_what_a_truncation_removes() {
    on_bench(1, |mut bench| async move {
        bench.append().await;
        bench.lead();
        let before = bench.read().await;
        let hosted = bench.hosted.clone();
        let active = hosted.state.borrow().log().active().segment;
        let (segment, size) = (active.base_offset, active.size_bytes as usize);
        let slices = hosted.slices(segment, 0, size as u64).unwrap();
        let slices = || {
            slices
                .iter()
                .flat_map(|slice| slice.to_vec())
                .collect::<Vec<u8>>()
        };
        let file = bench
            .partitions
            .storage
            .file(&hosted, segment)
            .await
            .unwrap();
        let in_file = || {
            let mut bytes = vec![0; size];
            assert_eq!(file.read_at(&mut bytes, 0).unwrap(), size);
            bytes
        };
        let bytes = in_file();
        assert!(slices() == bytes && !before.is_empty());
        bench.follow();
        bench.change(|state, out| state.truncate(segment.next(), out));
        while hosted.state.borrow().is_truncating() {
            sleep(Duration::from_millis(1)).await;
        }
        bench.lead();
        bench.append().await;
        bench.lead();
        bench.read().await;
        assert!(slices() == bytes && in_file() == bytes);
    });
}

#[test]
fn removed_segments_stay_for_the_retention_time() {
    on_bench(1, |mut bench| async move {
        bench.append().await;
        bench.settle().await;
        bench.hosted.continue_at(&bench.partitions, Offset(0));
        bench.settle().await;
        let directory = bench.data_dir.join("t-0");
        let old = directory.join(format!("{:020}-1000{REMOVED_SUFFIX}", 0));
        fs::write(&old, "records").unwrap();
        bench.hosted.expire_removed(clock::now().wall).await;
        assert!(!kept::kept(&directory).unwrap().is_empty() && !old.exists());
        assert!(bench.hosted.may_have_removed.get());
    });
}

/// The settings of a broker in a cluster.
const MEMBER: [(&str, &str); 4] = [
    ("process.roles", "broker"),
    ("node.id", "1"),
    ("controller.quorum.bootstrap.servers", "localhost:1"),
    ("controller.listener.names", "CONTROLLER"),
];

impl Bench {
    /// Gives the partition a follower in sync.
    fn with_follower(&self, settings: &[(&str, &str)]) {
        let config = BrokerConfig::parse(settings).unwrap().0;
        let empty = ClusterImage::empty(Arc::new(config));
        let empty = empty.on_node("cluster", testing::broker("localhost"), TopicId::ZERO, 1);
        let image = Arc::new(with_topic(&empty));
        self.partitions.replace_image(image);
        let follower = Replica {
            node: NodeId(2),
            broker_epoch: Some(5),
            in_sync: true,
        };
        let replicas = Replicas {
            partition_epoch: 1,
            is_in_sync: true,
            others: vec![follower],
        };
        let now = clock::now();
        self.change(|state, out| state.set_replicas(now, replicas, out));
    }

    fn batch(&self) -> Vec<u8> {
        let mut batch = BatchBuilder::new();
        batch.push(clock::now().wall, None, Some(b"value"), &[]);
        batch.build().unwrap().to_vec()
    }
}

/// A follower reads records that are not in the file yet. `fetch.zero.copy`, or a lack of memory, must not change that.
#[test]
fn followers_get_what_is_not_written_from_memory() {
    on_bench(1, |bench| async move {
        bench.with_follower(&[("fetch.zero.copy", "always")]);
        let batch = bench.batch();
        bench.hosted.append_own(&bench.partitions, &batch).unwrap();
        let item = FetchItem {
            partition: ID,
            offset: Offset(0),
            max_bytes: 1_000,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start: Offset(0),
        };
        let job = FetchJob {
            items: vec![item],
            max_bytes: 1_000,
            min_bytes: 1,
            deadline: None,
            read_committed: false,
            is_impatient: false,
            rack: None,
            follower: Some(Follower {
                node: NodeId(2),
                broker_epoch: 5,
            }),
        };
        let Reply::Fetch(result) = fetch(&bench.partitions, job).await else {
            panic!("another reply")
        };
        assert_eq!(result.parts[0].error, ErrorCode::None);
        assert!(matches!(result.parts[0].pieces[..], [Piece::Chunk(_)]));
    });
}

#[test]
fn a_producer_waits_for_followers_as_long_as_it_says() {
    on_bench(1, |bench| async move {
        bench.with_follower(&MEMBER);
        let item = ProduceItem {
            partition: ID,
            records: bench.batch().into(),
            checked: None,
        };
        let job = ProduceJob {
            version: 9,
            acks: -1,
            timeout_ms: 20,
            internal_allowed: false,
            items: vec![item],
        };
        let Reply::Produce(results) = produce(&bench.partitions, job).await else {
            panic!("another reply")
        };
        assert_eq!(results[0].error, ErrorCode::RequestTimedOut);
        assert_eq!(bench.end(), 1, "the record stays");
    });
}

/// One image brings two elections. Broker 3 has led meanwhile, so broker 2 has truncated the record that it had fetched.
#[test]
fn a_former_leader_commits_nothing_with_the_isr_of_a_later_epoch() {
    on_bench(1, |bench| async move {
        let (partitions, hosted) = (&bench.partitions, &bench.hosted);
        let topic = hosted.topic.borrow().clone();
        let mut info = topic.partitions[0].clone();
        info.replicas = [1, 2, 3].map(NodeId).into();
        info.isr = info.replicas.clone();
        partitions.configure(hosted, &topic, &info);
        let ack = hosted.append_own(partitions, &bench.batch()).unwrap();
        bench.settle().await;
        let fetch = FollowerFetch {
            node: NodeId(2),
            broker_epoch: -1,
            log_end: Offset(1),
            synced_end: None,
            log_start: Offset(0),
        };
        let fetched = bench.change(|state, out| state.fetched(clock::now(), &fetch, None, out));
        assert!(fetched.is_ok());
        (info.leader, info.leader_epoch) = (NodeId(2), LeaderEpoch(2));
        (info.isr, info.partition_epoch) = ([1, 2].map(NodeId).into(), 2);
        partitions.configure(hosted, &topic, &info);
        partitions.follow(hosted, info.leader_epoch);
        assert_eq!(ack.await, Some(Err(ErrorCode::NotLeaderOrFollower)));
    });
}
