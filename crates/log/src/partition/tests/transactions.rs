use super::rules::{Bench, now};
use super::*;
use crate::base::{ProducerEpoch, ProducerId, TimestampMs};
use crate::log::write_plan::IoFailed;
use crate::log::{BatchInfo, JoiningProducer};
use crate::protocol::records::{EndTxnMarker, NO_SEQUENCE};

const PRODUCER: ProducerId = ProducerId(7);

fn batch(epoch: i16, control: bool) -> BatchInfo {
    BatchInfo {
        size_bytes: 100,
        last_offset_delta: 0,
        record_count: 1,
        base_timestamp: TimestampMs(1000),
        max_timestamp: TimestampMs(1000),
        producer_id: PRODUCER,
        producer_epoch: ProducerEpoch(epoch),
        base_sequence: if control { NO_SEQUENCE } else { 0 },
        transactional: true,
        control,
    }
}

impl Bench {
    /// Writes a marker with a new epoch. Returns true if it was appended.
    fn mark(&mut self, token: u64) -> Result<bool, AppendError> {
        let (marker, out) = (batch(1, true), &mut self.out);
        let end = EndTxnMarker {
            committed: true,
            coordinator_epoch: 0,
        };
        let partition = &mut self.partition;
        let ended = partition.end_transaction(now(), &marker, end, true, token, out);
        self.partition.pump(out);
        self.partition.invariants();
        ended.map(|appended| appended.is_some())
    }

    fn with_transaction() -> Bench {
        let mut bench = Bench::new(LogConfig::default());
        bench.reserved();
        let joining = JoiningProducer {
            id: PRODUCER,
            sequence: 0,
            epoch: ProducerEpoch(0),
            is_only_epoch: true,
        };
        let ticket = bench.partition.join_transaction(joining).unwrap();
        bench.partition.confirm_transaction(joining, ticket);
        let (first, out) = (batch(0, false), &mut bench.out);
        let appended = bench
            .partition
            .append(now(), &first, &Sender::BROKER, Acks::None, 0, out);
        assert!(appended.is_ok());
        bench.partition.pump(&mut bench.out);
        bench.reserved();
        bench
    }
}

#[test]
fn a_repeated_marker_waits_for_the_first_one() {
    let mut bench = Bench::with_transaction();
    assert_eq!(bench.mark(1), Ok(true));
    assert_eq!(bench.mark(2), Ok(false));
    bench.written();
    bench.written();
    assert_eq!(bench.answers(), [""; 0], "a power cut can still remove it");
    bench.synced();
    assert_eq!(bench.answers(), ["ack 1", "ack 2"]);
    assert_eq!(bench.mark(3), Ok(false));
    assert_eq!(bench.answers(), ["ack 3"]);
}

#[test]
fn a_marker_that_was_not_written_is_not_confirmed_later() {
    let mut bench = Bench::with_transaction();
    assert_eq!(bench.mark(1), Ok(true));
    let failed = Err(IoFailed);
    bench.partition.on_written(failed, &mut bench.out);
    assert_eq!(bench.answers(), ["KafkaStorageError 1"]);
    let refused = AppendError::Unavailable(ErrorCode::KafkaStorageError);
    assert_eq!(bench.mark(2), Err(refused));
}

#[test]
fn readers_of_committed_records_can_begin_within_an_open_transaction() {
    let mut bench = Bench::with_transaction();
    bench.partition.flush(&mut bench.out);
    bench.written();
    bench.synced();
    assert_eq!(bench.partition.last_stable_offset(), Offset(0));
    let deleted = bench.partition.advance_start(Offset(1), &mut bench.out);
    assert_eq!(deleted, Ok(Offset(1)));
    assert_eq!(bench.partition.last_stable_offset(), Offset(1));
}

/// Retention may run while a read waits for the disk.
#[test]
fn deleted_records_do_not_pass_for_committed_ones() {
    let mut bench = Bench::with_transaction();
    let abort = EndTxnMarker {
        committed: false,
        coordinator_epoch: 0,
    };
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    let ended = partition.end_transaction(now(), &batch(1, true), abort, true, 1, out);
    assert!(ended.is_ok());
    partition.pump(out);
    bench.written();
    bench.written();
    bench.synced();
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    let aborted = |partition: &Partition| partition.aborted_between(Offset(0), Offset(2));
    assert_eq!(aborted(partition), Ok(vec![(PRODUCER, Offset(0))]));
    let mut later = now();
    later.wall.0 += 30 * 24 * 60 * 60 * 1_000;
    partition.retention(later, out);
    assert_eq!(partition.transactions().aborted, []);
    assert_eq!(aborted(partition), Err(ErrorCode::OffsetOutOfRange));
}

#[test]
fn only_idle_producers_without_a_transaction_expire_early() {
    let mut bench = Bench::with_transaction();
    for (minutes, appends, known) in [
        (0, true, 2),
        (9, true, 2),
        (10, false, 2),
        (19, false, 2),
        (20, false, 1),
    ] {
        if appends {
            bench.append(Acks::None);
        }
        bench.partition.age_producers(MonoMs(minutes * 60_000));
        bench.partition.forget_idle_producers();
        let producers = bench.partition.log().producers();
        assert_eq!(producers.len(), known, "after {minutes} minutes");
        assert!(producers.get(PRODUCER).is_some());
    }
}

#[test]
fn a_truncation_finds_the_marker_although_producers_were_forgotten() {
    let mut bench = Bench::with_transaction();
    bench.append(Acks::None);
    assert_eq!(bench.mark(1), Ok(true));
    bench.partition.log.limit_producers(1);
    for minutes in [0, 10] {
        bench.partition.age_producers(MonoMs(minutes * 60_000));
    }
    bench.partition.forget_idle_producers();
    assert!(
        bench
            .partition
            .log()
            .plan_truncation(Offset(2))
            .loses_producers
    );
}

#[test]
fn inherited_batches_are_forgotten_with_their_producer() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::None);
    bench.partition.log.inherit_producers();
    bench.append(Acks::None);
    assert_eq!(bench.partition.log().producer_entries(), 2);
    bench.partition.age_producers(MonoMs(0));
    bench.partition.expire_producers(Now {
        wall: TimestampMs(1 << 40),
        mono: MonoMs(1 << 40),
    });
    assert_eq!(bench.partition.log().producer_entries(), 0);
}
