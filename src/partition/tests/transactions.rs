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
        let appended = bench.partition.append(now(), &first, Acks::None, 0, out);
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
