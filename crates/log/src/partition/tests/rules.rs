use super::super::*;
use crate::base::{ProducerEpoch, ProducerId, TimestampMs};
use crate::log::write_plan::{IoFailed, ReserveError};
use crate::log::{BatchInfo, Durability, EpochEnd, ReadStep, ScanFrom};

pub(super) fn now() -> Now {
    Now {
        wall: TimestampMs(1000),
        mono: MonoMs(0),
    }
}

pub(super) fn batch(sequence: i32) -> BatchInfo {
    BatchInfo {
        size_bytes: 100,
        last_offset_delta: 0,
        record_count: 1,
        base_timestamp: TimestampMs(1000),
        max_timestamp: TimestampMs(1000),
        producer_id: ProducerId(1),
        producer_epoch: ProducerEpoch(0),
        base_sequence: sequence,
        transactional: false,
        control: false,
    }
}

/// A partition, and the effects that it still waits for.
pub(super) struct Bench {
    pub partition: Partition,
    pub out: Effects,
    sequence: i32,
}

impl Bench {
    pub(super) fn new(config: LogConfig) -> Bench {
        Bench {
            partition: Partition::new(now(), config, LeaderEpoch(3)),
            out: Effects::new(),
            sequence: 0,
        }
    }

    /// Appends a batch of one record; its token is its sequence number.
    pub(super) fn append(&mut self, acks: Acks) {
        let sequence = self.sequence;
        self.sequence += 1;
        let appended = self.append_again(sequence, acks, sequence as u64);
        assert!(matches!(appended, Ok(Appended::Stored { .. })));
    }

    pub(super) fn append_again(
        &mut self,
        sequence: i32,
        acks: Acks,
        token: u64,
    ) -> Result<Appended, AppendError> {
        let (batch, out) = (batch(sequence), &mut self.out);
        let appended = self
            .partition
            .append(now(), &batch, &Sender::BROKER, acks, token, out);
        self.partition.pump(out);
        self.partition.invariants();
        appended
    }

    pub(super) fn reserved(&mut self) {
        self.partition.on_reserved(Ok(()), &mut self.out);
        self.partition.invariants();
    }

    pub(super) fn written(&mut self) {
        self.partition.on_written(Ok(()), &mut self.out);
        self.partition.invariants();
    }

    pub(super) fn synced(&mut self) {
        self.partition.on_synced(Ok(()), &mut self.out);
        self.partition.invariants();
    }

    /// The answers and wake-ups since the last call, as text. Other effects are dropped.
    pub(super) fn answers(&mut self) -> Vec<String> {
        let told = |effect| match effect {
            Effect::Ack { token, result } => Some(match result {
                Ok(()) => format!("ack {token}"),
                Err(code) => format!("{code:?} {token}"),
            }),
            Effect::Wake { token } => Some(format!("wake {token}")),
            _ => None,
        };
        self.out.drain().filter_map(told).collect()
    }
}

#[test]
fn a_write_is_durable_only_if_all_its_producers_need_a_sync() {
    for (durability, acks, expected) in [
        (Durability::Fsync, Acks::All, true),
        (Durability::Fsync, Acks::Leader, false),
        (Durability::Write, Acks::All, false),
    ] {
        let mut bench = Bench::new(LogConfig {
            durability,
            flush_messages: 1,
            ..LogConfig::default()
        });
        bench.partition.use_durable_writes();
        bench.append(acks);
        bench.reserved();
        assert_eq!(bench.partition.writes().is_write_durable(), expected);
        bench.written();
        assert_eq!(bench.answers(), ["ack 0"]);
    }
}

#[test]
fn acks_are_answered_when_they_are_earned() {
    let mut bench = Bench::new(LogConfig::default());
    bench.reserved();
    bench.append(Acks::None);
    bench.reserved();
    bench.append(Acks::Leader);
    bench.append(Acks::All);
    bench.written();
    assert_eq!(
        bench.answers(),
        [""; 0],
        "the first write had the first batch only"
    );
    bench.written();
    assert_eq!(bench.answers(), ["ack 1"]);
    assert_eq!(bench.partition.high_watermark(), Offset(0));
    bench.synced();
    assert_eq!(bench.answers(), ["ack 2"]);
    assert_eq!(bench.partition.high_watermark(), Offset(3));
}

#[test]
fn a_topic_may_have_all_answered_at_the_write() {
    let mut bench = Bench::new(LogConfig {
        durability: Durability::Write,
        ..LogConfig::default()
    });
    bench.append(Acks::All);
    bench.reserved();
    bench.written();
    assert_eq!(bench.answers(), ["ack 0"]);
    assert!(bench.partition.writes().is_idle(), "no sync is asked for");
}

#[test]
fn a_duplicate_waits_for_its_original() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    bench.reserved();
    let again = bench.append_again(0, Acks::All, 77);
    assert!(matches!(again, Ok(Appended::Duplicate(d)) if d.base_offset == Offset(0)));
    bench.written();
    assert_eq!(bench.answers(), ["ack 0"]);
    bench.synced();
    assert_eq!(bench.answers(), ["ack 77"]);
    assert!(bench.append_again(0, Acks::All, 78).is_ok());
    assert_eq!(bench.answers(), ["ack 78"], "it is durable already");
}

#[test]
fn watchers_wake_once_when_the_high_watermark_has_passed() {
    let mut bench = Bench::new(LogConfig::default());
    assert!(bench.partition.watch(10, Offset(0)));
    assert!(bench.partition.watch(11, Offset(1)));
    assert!(bench.partition.watch(12, Offset(0)));
    assert!(bench.partition.unwatch(12));
    bench.append(Acks::None);
    bench.reserved();
    bench.written();
    assert_eq!(bench.answers(), [""; 0], "a power cut could take it back");
    bench.synced();
    assert_eq!(bench.answers(), ["wake 10"]);
    assert!(
        !bench.partition.watch(13, Offset(0)),
        "there is data already"
    );
    bench.append(Acks::None);
    bench.written();
    bench.synced();
    assert_eq!(bench.answers(), ["wake 11"]);
}

#[test]
fn who_waits_for_what_is_appended_has_it_synced() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    bench.reserved();
    bench.written();
    assert_eq!(bench.answers(), ["ack 0"]);
    assert!(bench.partition.has_unreadable() && bench.partition.writes().is_idle());
    assert!(bench.partition.watch(10, Offset(0)));
    bench.partition.pump(&mut bench.out);
    bench.synced();
    assert_eq!(bench.answers(), ["wake 10"]);
}

#[test]
fn a_read_from_disk_ends_at_the_high_watermark() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::All);
    bench.reserved();
    bench.written();
    bench.synced();
    bench.append(Acks::Leader);
    bench.written();
    bench.partition.evict_recent(Offset(0), 200);
    let isolation = Isolation::ReadUncommitted;
    let read = bench.partition.read(Offset(0), 1000, isolation, true);
    let Ok(ReadStep::Cold(cold)) = read else {
        panic!("{read:?}");
    };
    assert_eq!((cold.end_offset, cold.end_position), (Offset(1), 100));
}

#[test]
fn with_durability_write_records_are_read_once_written() {
    let mut bench = Bench::new(LogConfig {
        durability: Durability::Write,
        ..LogConfig::default()
    });
    assert!(bench.partition.watch(10, Offset(0)));
    bench.append(Acks::Leader);
    bench.reserved();
    bench.written();
    assert_eq!(bench.answers(), ["ack 0", "wake 10"]);
    assert!(bench.partition.writes().is_idle());
}

#[test]
fn another_durability_makes_readable_what_it_finds() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    bench.reserved();
    bench.written();
    assert_eq!(bench.partition.high_watermark(), Offset(0));
    let config = LogConfig {
        durability: Durability::Write,
        ..LogConfig::default()
    };
    bench.partition.set_config(config, &mut bench.out);
    bench.partition.invariants();
    assert_eq!(bench.partition.high_watermark(), Offset(1));
}

#[test]
fn a_change_to_fsync_syncs_the_records_that_are_already_readable() {
    let mut bench = Bench::new(LogConfig {
        durability: Durability::Write,
        ..LogConfig::default()
    });
    bench.append(Acks::All);
    bench.reserved();
    bench.written();
    assert_eq!(bench.partition.writes().sync_target(), Offset(0));
    (bench.partition).set_config(LogConfig::default(), &mut bench.out);
    bench.synced();
    assert_eq!(bench.partition.writes().synced_offset(), Offset(1));
}

#[test]
fn a_handover_moves_the_producers_without_a_copy() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    bench.reserved();
    bench.written();
    bench.partition.hold();
    let producers = bench.partition.log().producers().clone();
    assert_eq!(producers.len(), 1);
    let successor = bench.partition.hand_over(&mut bench.out);
    assert_eq!(successor.log().producers(), &producers);
    assert!(bench.partition.log().producers().is_empty());
    bench.partition.invariants();
}

#[test]
fn without_space_to_seal_a_segment_appends_are_refused() {
    let mut bench = Bench::new(LogConfig {
        segment_bytes: 250,
        ..LogConfig::default()
    });
    (0..3).for_each(|_| bench.append(Acks::All));
    bench.reserved();
    bench.written();
    assert_eq!(bench.answers(), [""; 0], "the seal syncs the segment");
    bench.partition.on_seal_without_space(&mut bench.out);
    bench.partition.invariants();
    assert_eq!(
        bench.answers(),
        ["ack 0", "ack 1", "KafkaStorageError 2"],
        "the log itself is synced; the next segment has no place"
    );
    let refused = bench.append_again(3, Acks::All, 3);
    assert_eq!(refused, Err(AppendError::NoSpace));
    assert!(bench.partition.writes().is_idle());

    bench.partition.retry_reserve(&mut bench.out);
    let refused = bench.append_again(3, Acks::All, 3);
    assert_eq!(refused, Err(AppendError::NoSpace), "nobody knows yet");
    bench.partition.on_sealed(Ok(()), &mut bench.out);
    bench.reserved();
    bench.written();
    assert!(!bench.partition.writes().is_out_of_space());
    assert!(bench.append_again(3, Acks::Leader, 3).is_ok());
}

#[test]
fn a_failed_write_or_sync_poisons_the_partition() {
    for sync_fails in [false, true] {
        let mut bench = Bench::new(LogConfig::default());
        bench.append(Acks::All);
        bench.reserved();
        assert!(bench.partition.watch(10, Offset(5)));
        if sync_fails {
            bench.written();
            bench.partition.on_synced(Err(IoFailed), &mut bench.out);
        } else {
            bench.partition.on_written(Err(IoFailed), &mut bench.out);
        }
        bench.partition.invariants();
        assert_eq!(bench.answers(), ["KafkaStorageError 0", "wake 10"]);
        let refused = bench.append_again(1, Acks::All, 9).map_err(|e| e.code());
        assert_eq!(refused, Err(ErrorCode::KafkaStorageError));
        let read = bench
            .partition
            .read(Offset(0), 100, Isolation::ReadUncommitted, true);
        assert_eq!(read, Err(ErrorCode::KafkaStorageError));
        assert!(bench.out.is_empty() && bench.partition.is_settled());
    }
}

#[test]
fn a_full_disk_refuses_produce_until_space_returns() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    // The second attempt, with the smallest step, shows that the disk is full.
    for _ in 0..2 {
        bench
            .partition
            .on_reserved(Err(ReserveError::NoSpace), &mut bench.out);
    }
    assert_eq!(
        bench.append_again(1, Acks::Leader, 9),
        Err(AppendError::NoSpace)
    );
    assert_eq!(bench.answers(), ["KafkaStorageError 0"]);
    assert!(
        matches!(
            bench.append_again(0, Acks::Leader, 8),
            Ok(Appended::Duplicate(_))
        ),
        "a retry waits for space"
    );
    assert_eq!(
        bench.partition.unavailable(),
        None,
        "reads and retention go on"
    );
    bench.partition.retry_reserve(&mut bench.out);
    assert_eq!(
        bench.append_again(1, Acks::Leader, 9),
        Err(AppendError::NoSpace),
        "nothing is taken before space is back"
    );
    bench.reserved();
    assert!(matches!(
        bench.append_again(0, Acks::Leader, 9),
        Ok(Appended::Duplicate(_))
    ));
    bench.written();
    assert_eq!(bench.answers(), ["ack 8", "ack 9"]);
    bench.append(Acks::Leader);
}

#[test]
fn what_was_written_before_the_disk_was_full_can_be_read() {
    for reader_is_first in [false, true] {
        let mut bench = Bench::new(LogConfig::default());
        bench.append(Acks::Leader);
        bench.reserved();
        bench.written();
        let large = BatchInfo {
            size_bytes: 1 << 20,
            ..batch(1)
        };
        let (partition, out) = (&mut bench.partition, &mut bench.out);
        let appended = partition.append(now(), &large, &Sender::BROKER, Acks::Leader, 1, out);
        assert!(matches!(appended, Ok(Appended::Stored { .. })));
        partition.pump(out);
        if reader_is_first {
            assert!(partition.watch(10, Offset(0)));
        }
        while !partition.writes().is_out_of_space() {
            partition.on_reserved(Err(ReserveError::NoSpace), out);
        }
        if !reader_is_first {
            assert_eq!(partition.readable_soon(), Some(Offset(1)));
            assert!(partition.watch(10, Offset(0)));
        }
        // The large batch is written as far as space allows. Readers see nothing of it.
        while partition.writes().position().1 < 65536 {
            partition.pump(out);
            partition.on_written(Ok(()), out);
        }
        partition.on_synced(Ok(()), out);
        partition.invariants();
        assert!(partition.writes().waits_for_space());
        assert_eq!(partition.readable_soon(), None);
        assert_eq!(bench.answers(), ["ack 0", "KafkaStorageError 1", "wake 10"]);
    }
}

#[test]
fn a_closed_partition_tells_everyone_why() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    assert!(bench.partition.watch(10, Offset(5)));
    bench
        .partition
        .close(ErrorCode::UnknownTopicOrPartition, &mut bench.out);
    assert_eq!(bench.answers(), ["UnknownTopicOrPartition 0", "wake 10"]);
    let refused = bench.append_again(1, Acks::All, 9).map_err(|e| e.code());
    assert_eq!(refused, Err(ErrorCode::UnknownTopicOrPartition));
}

#[test]
fn a_segment_is_deleted_only_once_it_is_sealed() {
    let mut bench = Bench::new(LogConfig {
        segment_bytes: 100,
        retention_bytes: Some(0),
        ..LogConfig::default()
    });
    bench.append(Acks::None);
    bench.reserved();
    bench.written();
    bench.answers();
    bench.partition.retention(now(), &mut bench.out);
    bench.partition.invariants();
    let effects: Vec<Effect> = bench.out.drain().collect();
    assert!(
        matches!(&effects[..], [Effect::WriteEpochs, Effect::Seal(seal)] if seal.op.size_bytes == 100)
    );
    bench.partition.on_sealed(Ok(()), &mut bench.out);
    let effects: Vec<Effect> = bench.out.drain().collect();
    assert!(matches!(&effects[..], [Effect::Delete(d)] if d.segment == Offset(0)));
    assert_eq!(bench.partition.offsets().log_start, Offset(1));
}

#[test]
fn a_rolled_segment_is_searched_by_its_index_whether_it_is_sealed_or_not() {
    let mut bench = Bench::new(LogConfig {
        segment_bytes: 500,
        index_interval_bytes: 0,
        durability: Durability::Write,
        ..LogConfig::default()
    });
    (0..6).for_each(|_| bench.append(Acks::None));
    bench.reserved();
    bench.written();
    bench.partition.evict_recent(Offset(5), 0);
    let scan_from = |bench: &Bench| {
        let isolation = Isolation::ReadUncommitted;
        let read = bench.partition.read(Offset(3), 100, isolation, true);
        let Ok(ReadStep::Cold(cold)) = read else {
            panic!("{read:?}");
        };
        let search = bench.partition.lookup_timestamp(TimestampMs(1000));
        (cold.scan_from, search.expect("it is there").scan_from)
    };
    // A read begins at the batch before its offset.
    let in_memory = (ScanFrom::Position(200), ScanFrom::Position(0));
    assert_eq!(scan_from(&bench), in_memory);
    assert!(
        bench
            .out
            .drain()
            .any(|effect| matches!(effect, Effect::Seal(_)))
    );
    bench.partition.on_sealed(Ok(()), &mut bench.out);
    assert_eq!(
        scan_from(&bench),
        (ScanFrom::IndexFile, ScanFrom::IndexFile)
    );
}

#[test]
fn flushes_come_by_count_and_by_time() {
    let mut bench = Bench::new(LogConfig {
        flush_messages: 2,
        flush_ms: 500,
        ..LogConfig::default()
    });
    bench.append(Acks::None);
    bench.reserved();
    bench.written();
    assert!(bench.partition.writes().is_idle());
    bench.append(Acks::None);
    bench.written();
    assert!(!bench.partition.writes().is_idle(), "two records");
    bench.synced();
    bench.append(Acks::None);
    bench.written();
    for (mono, flushes) in [(499, false), (500, true)] {
        let later = Now {
            mono: MonoMs(mono),
            ..now()
        };
        bench.partition.tick(later, &mut bench.out);
        assert_eq!(!bench.partition.writes().is_idle(), flushes, "{mono}");
    }
}

#[test]
fn producers_of_old_records_are_remembered_until_they_are_idle() {
    let mut bench = Bench::new(LogConfig {
        producer_id_expiration_ms: 1000,
        ..LogConfig::default()
    });
    bench.append(Acks::None);
    for (mono, known) in [(0, 1), (999, 1), (1000, 0)] {
        bench.partition.expire_producers(Now {
            wall: TimestampMs(5000),
            mono: MonoMs(mono),
        });
        assert_eq!(bench.partition.log().producers().len(), known, "{mono}");
    }
}

#[test]
pub(super) fn leader_epochs_are_checked() {
    let partition = Bench::new(LogConfig::default()).partition;
    for (current, expected) in [
        (None, Ok(())),
        (Some(3), Ok(())),
        (Some(2), Err(ErrorCode::FencedLeaderEpoch)),
        (Some(4), Err(ErrorCode::UnknownLeaderEpoch)),
    ] {
        assert_eq!(
            partition.check_leader_epoch(current.map(LeaderEpoch)),
            expected
        );
    }
}

#[test]
fn a_reader_that_went_another_way_is_told_where() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::None);
    bench.append(Acks::None);
    bench.partition.lead(now(), LeaderEpoch(6), &mut bench.out);
    bench.append(Acks::None);
    let diverges = |epoch, end| {
        Ok(EpochCheck::Diverges(EpochEnd {
            epoch: LeaderEpoch(epoch),
            end_offset: Offset(end),
        }))
    };
    for (last_fetched, offset, expected) in [
        (3, 2, Ok(EpochCheck::Agrees)),
        (6, 3, Ok(EpochCheck::Agrees)),
        (3, 3, diverges(3, 2)),
        (5, 2, diverges(3, 2)),
        (6, 4, diverges(6, 3)),
        (7, 3, Err(ErrorCode::OffsetOutOfRange)),
        (3, -1, Err(ErrorCode::OffsetOutOfRange)),
    ] {
        let answer = bench
            .partition
            .check_last_fetched_epoch(LeaderEpoch(last_fetched), Offset(offset));
        assert_eq!(answer, expected, "{last_fetched} {offset}");
    }
}

#[test]
fn a_new_leaders_offsets_are_not_known_before_its_high_watermark() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::None);
    bench.partition.lead(now(), LeaderEpoch(4), &mut bench.out);
    assert_eq!(
        bench.partition.check_offsets_available(),
        Err(ErrorCode::OffsetNotAvailable)
    );
    bench.reserved();
    assert!(bench.partition.watch(10, Offset(0)));
    bench.partition.pump(&mut bench.out);
    bench.written();
    bench.synced();
    assert_eq!(bench.partition.check_offsets_available(), Ok(()));
}
