use super::*;
use crate::base::testing::Random;
use crate::protocol::records::{BatchBuilder, BatchView};

/// A batch (epoch, sequence, records), and its expected offset or error code.
type Step = ((i16, i32, i32), Result<i64, ErrorCode>);

/// Appends the batches of one producer, and checks each result.
#[track_caller]
fn check(batches: &[Step]) {
    let mut log = log_with(LogConfig::default());
    for (i, &((epoch, sequence, records), expected)) in batches.iter().enumerate() {
        let before = log.log_end_offset();
        let appended = log.append(
            at(0),
            &produced(7, epoch, sequence, records),
            LeaderEpoch(0),
        );
        let offset = match appended {
            Ok(Append::Planned(plan)) => {
                assert_eq!(plan.base_offset, before, "batch {i}");
                Ok(plan.base_offset.0)
            }
            Ok(Append::Duplicate(duplicate)) => {
                assert_eq!(
                    duplicate.last_offset.0 - duplicate.base_offset.0 + 1,
                    i64::from(records)
                );
                assert_eq!(log.log_end_offset(), before, "batch {i}");
                Ok(duplicate.base_offset.0)
            }
            Err(error) => Err(error.code()),
        };
        assert_eq!(offset, expected, "batch {i}");
    }
    log.invariants();
}

const OUT_OF_ORDER: Result<i64, ErrorCode> = Err(ErrorCode::OutOfOrderSequenceNumber);
const FENCED: Result<i64, ErrorCode> = Err(ErrorCode::InvalidProducerEpoch);

#[test]
fn sequences_must_follow() {
    check(&[
        ((0, 0, 3), Ok(0)),
        ((0, 4, 1), OUT_OF_ORDER),
        ((0, 2, 1), OUT_OF_ORDER),
        ((0, 3, 2), Ok(3)),
        ((0, 5, 1), Ok(5)),
    ]);
}

#[test]
fn an_unknown_producer_begins_anywhere() {
    check(&[((4, 1234, 1), Ok(0)), ((4, 1235, 1), Ok(1))]);
}

#[test]
fn sequences_wrap_from_the_largest_to_zero() {
    check(&[
        ((0, i32::MAX - 1, 2), Ok(0)),
        ((0, 1, 1), OUT_OF_ORDER),
        ((0, 0, 1), Ok(2)),
        ((0, i32::MAX - 1, 2), Ok(0)),
    ]);
    check(&[
        ((0, i32::MAX, 3), Ok(0)),
        ((0, 2, 1), Ok(3)),
        ((0, i32::MAX, 3), Ok(0)),
    ]);
}

#[test]
fn any_of_the_last_five_batches_is_recognized() {
    check(&[
        ((0, 0, 1), Ok(0)),
        ((0, 1, 2), Ok(1)),
        ((0, 3, 1), Ok(3)),
        ((0, 4, 1), Ok(4)),
        ((0, 5, 1), Ok(5)),
        ((0, 0, 1), Ok(0)),
        ((0, 5, 1), Ok(5)),
        ((0, 6, 1), Ok(6)),
        ((0, 0, 1), OUT_OF_ORDER),
        ((0, 1, 2), Ok(1)),
        ((0, 1, 1), OUT_OF_ORDER),
        ((0, 2, 1), OUT_OF_ORDER),
    ]);
}

#[test]
fn a_new_epoch_begins_at_zero_and_fences_the_old() {
    check(&[
        ((1, 0, 1), Ok(0)),
        ((0, 1, 1), FENCED),
        ((2, 1, 1), OUT_OF_ORDER),
        ((2, 0, 1), Ok(1)),
        ((1, 0, 1), FENCED),
        ((1, 1, 1), FENCED),
        ((2, 0, 1), Ok(1)),
        ((2, 1, 1), Ok(2)),
    ]);
}

#[test]
fn a_duplicate_tells_the_stored_batchs_time() {
    let mut log = log_with(LogConfig::default());
    store(&mut log, at(0), &produced(1, 0, 0, 2));
    let again = BatchInfo {
        max_timestamp: TimestampMs(5555),
        ..produced(1, 0, 0, 2)
    };
    assert_eq!(
        log.append(at(0), &again, LeaderEpoch(0)),
        Ok(Append::Duplicate(Duplicate {
            base_offset: Offset(0),
            last_offset: Offset(1),
            timestamp: TimestampMs(1000),
            log_start_offset: Offset(0),
        }))
    );
}

#[test]
fn idle_producers_are_forgotten() {
    for (now, left) in [(1999, 1), (2000, 0)] {
        let mut log = log_with(LogConfig {
            producer_id_expiration_ms: 1000,
            ..LogConfig::default()
        });
        store(&mut log, at(0), &produced(1, 0, 0, 1));
        log.expire_producers(at(now), Offset(1));
        assert_eq!(log.producers().len(), left, "{now}");
    }
}

#[test]
fn replay_gives_the_state_that_appends_gave() {
    let mut log = log_with(LogConfig::default());
    let mut replayed = Producers::default();
    for i in 0..9 {
        let next = produced(i64::from(i % 2), 0, i / 2 * 3, 3);
        let plan = store(&mut log, at(0), &next);
        replayed.replay(&next, plan.base_offset);
    }
    assert_eq!(&replayed, log.producers());
    let older = produced(0, -1, 0, 1);
    replayed.replay(&older, Offset(99));
    assert_eq!(
        &replayed,
        log.producers(),
        "an epoch long past changes nothing"
    );
}

#[test]
fn a_snapshot_is_kafkas_with_an_entry_for_each_remembered_batch() {
    let mut log = log_with(LogConfig::default());
    store(&mut log, at(0), &produced(1, 2, 0, 1));
    store(&mut log, at(0), &produced(1, 2, 1, 3));
    let bytes = log.producers().encode_snapshot();
    assert_eq!(bytes.len(), 2 + 4 + 4 + 2 * 46);
    assert_eq!(bytes[..2], [0, 1]);
    assert_eq!(bytes[2..6], crc32c::crc32c(&bytes[6..]).to_be_bytes());
    let expected = [
        &[0, 0, 0, 2][..],               // entries
        &[0, 0, 0, 0, 0, 0, 0, 1],       // producer id
        &[0, 2],                         // epoch
        &[0, 0, 0, 0],                   // last sequence
        &[0, 0, 0, 0, 0, 0, 0, 0],       // last offset
        &[0, 0, 0, 0],                   // offset delta
        &[0, 0, 0, 0, 0, 0, 0x03, 0xe8], // timestamp
        &[0xff; 4],                      // coordinator epoch
        &[0xff; 8],                      // transaction's first offset
        &[0, 0, 0, 0, 0, 0, 0, 1],       // producer id
        &[0, 2],                         // epoch
        &[0, 0, 0, 3],                   // last sequence
        &[0, 0, 0, 0, 0, 0, 0, 3],       // last offset
        &[0, 0, 0, 2],                   // offset delta
        &[0, 0, 0, 0, 0, 0, 0x03, 0xe8], // timestamp
        &[0xff; 4],                      // coordinator epoch
        &[0xff; 8],                      // transaction's first offset
    ]
    .concat();
    assert_eq!(bytes[6..], expected);
    let read = Producers::decode_snapshot(&bytes).expect("it was just written");
    assert_eq!(&read, log.producers());
    for (first, count, offset) in [(0, 1, 0), (1, 3, 1)] {
        let found = read.find_duplicate(&produced(1, 2, first, count));
        assert_eq!(found.map(|b| b.first_offset()), Some(Offset(offset)));
    }
}

#[test]
fn damaged_snapshots_are_refused() {
    let mut log = log_with(LogConfig::default());
    store(&mut log, at(0), &produced(1, 2, 0, 1));
    let good = log.producers().encode_snapshot();
    for at in 0..good.len() {
        let mut bad = good.clone();
        bad[at] ^= 0x40;
        assert!(Producers::decode_snapshot(&bad).is_err(), "byte {at}");
        assert!(
            Producers::decode_snapshot(&good[..at]).is_err(),
            "cut at {at}"
        );
    }
}

#[test]
fn no_snapshot_bytes_cause_harm() {
    let mut random = Random(0x1234_5678_9abc_def1);
    for _ in 0..3000 {
        // Mostly valid counts, so that the entries are read.
        let entries = random.next() % 4;
        let mut bytes = vec![0, 0, 0, entries as u8];
        let extra = if random.next().is_multiple_of(8) {
            random.next() % 46
        } else {
            0
        };
        bytes.extend((0..entries * 46 + extra).map(|_| {
            let byte = (random.next() >> 24) as u8;
            if byte.is_multiple_of(3) { byte } else { 0 }
        }));
        fuzz_producer_snapshot(&bytes);
    }
}

#[test]
fn producers_are_bounded() {
    let mut producers = Producers::default();
    let max = 70_000;
    for id in 0..=max {
        // The clocks of the earlier writers are ahead.
        let time = TimestampMs(max - id);
        let one = BatchInfo {
            max_timestamp: time,
            ..produced(id, 0, 0, 1)
        };
        producers.replay(&one, Offset(id));
    }
    assert_eq!(producers.len() as i64, max + 1);
    producers.keep_at_most(max as usize);
    assert_eq!(producers.len() as i64, max - max / 16);
    assert!(
        producers.get(ProducerId(0)).is_none(),
        "the longest idle is gone"
    );
    assert!(producers.get(ProducerId(max)).is_some());
    let may_repeat = |producers: &Producers, id, time| {
        producers.may_repeat_evicted(&BatchInfo {
            base_timestamp: TimestampMs(time),
            ..produced(id, 0, 0, 1)
        })
    };
    assert!(may_repeat(&producers, 0, max));
    let stored = Producers::decode_snapshot(&producers.encode_snapshot());
    assert_eq!(stored.as_ref(), Ok(&producers));
    assert!(!may_repeat(&producers, 0, max + 1), "a later batch");
    assert!(!may_repeat(&producers, max + 1, 0), "a later producer");
    for (idle_below, expected) in [(max / 16, true), (max / 16 + 1, false)] {
        producers.expire_evicted(Offset(idle_below));
        assert_eq!(may_repeat(&producers, 0, max), expected);
    }
}

/// The first batch of a transaction is only accepted after the coordinator was asked, and before the next marker. With an
/// epoch for each transaction, the marker of the transaction before may come in between.
#[test]
fn transactions_begin_only_where_they_are_expected() {
    for (is_only_epoch, marker_epoch, is_accepted) in [
        (true, None, true),
        (true, Some(1), true),
        (true, Some(2), false),
        (false, None, true),
        (false, Some(1), false),
    ] {
        let mut log = log_with(LogConfig::default());
        let batch = BatchInfo {
            transactional: true,
            ..produced(7, 1, 0, 1)
        };
        let refused = log.append(at(0), &batch, LeaderEpoch(0));
        assert_eq!(refused, Err(AppendError::NoTransaction));
        let producer = joining(1, 0, is_only_epoch);
        let ticket = log.join_transaction(producer).unwrap();
        log.confirm_transaction(producer, ticket);
        if let Some(epoch) = marker_epoch {
            assert!(commit(&mut log, epoch, false));
        }
        // Neither another attempt nor a late confirmation brings the ticket back.
        log.join_transaction(producer);
        log.confirm_transaction(producer, ticket);
        let appended = log.append(at(0), &batch, LeaderEpoch(0));
        assert_eq!(
            appended.is_ok(),
            is_accepted,
            "{is_only_epoch} {marker_epoch:?}"
        );
        assert_eq!(log.join_transaction(producer).is_none(), is_accepted);
    }
}

fn joining(epoch: i16, sequence: i32, is_only_epoch: bool) -> JoiningProducer {
    JoiningProducer {
        id: ProducerId(7),
        epoch: ProducerEpoch(epoch),
        sequence,
        is_only_epoch,
    }
}

fn commit(log: &mut Log, epoch: i16, needs_new_epoch: bool) -> bool {
    let marker = BatchInfo {
        transactional: true,
        control: true,
        ..produced(7, epoch, NO_SEQUENCE, 1)
    };
    let end = EndTxnMarker {
        committed: true,
        coordinator_epoch: 0,
    };
    let written = log.append_marker(at(0), &marker, end, needs_new_epoch, LeaderEpoch(0));
    written.is_ok()
}

/// Appends the first batch of a transaction, while a fenced producer tries the same.
fn begin(log: &mut Log, producer: JoiningProducer) -> bool {
    let ticket = log.join_transaction(producer).unwrap();
    log.join_transaction(joining(0, 0, true));
    log.confirm_transaction(producer, ticket);
    let batch = BatchInfo {
        transactional: true,
        ..produced(7, producer.epoch.get(), producer.sequence, 1)
    };
    log.append(at(0), &batch, LeaderEpoch(0)).is_ok()
}

#[test]
fn no_batch_overtakes_a_first_one_that_the_coordinator_has_delayed() {
    for is_only_epoch in [false, true] {
        let mut log = log_with(LogConfig::default());
        log.join_transaction(joining(1, 0, is_only_epoch));
        assert!(!begin(&mut log, joining(1, 1, is_only_epoch)));
        assert!(begin(&mut log, joining(1, 0, is_only_epoch)));
    }
}

#[test]
fn no_plain_batch_takes_the_epoch_of_a_marker() {
    let mut log = log_with(LogConfig::default());
    assert!(begin(&mut log, joining(1, 0, true)));
    let plain = log.append(at(0), &produced(7, 2, 0, 1), LeaderEpoch(0));
    assert_eq!(plain, Err(AppendError::NoTransaction));
    assert!(commit(&mut log, 2, true));
}

fn of_leader(offset: i64) -> Vec<u8> {
    let batch = BatchBuilder::new().base_offset(Offset(offset));
    let mut batch = batch
        .leader_epoch(LeaderEpoch(0))
        .producer(ProducerId(7), ProducerEpoch(0), 0);
    batch.push(at(0).wall, None, None, &[]);
    batch.build().unwrap()
}

#[test]
fn a_former_follower_recognizes_a_retry() {
    let (mut log, bytes) = (log_with(LogConfig::default()), of_leader(0));
    log.replicate(at(0), &BatchView::first(&bytes).unwrap());
    assert!(log.has_stored(&produced(7, 0, 0, 1)));
}

#[test]
fn a_follower_bridges_a_gap_that_no_segment_spans() {
    let (mut log, bytes) = (log_with(LogConfig::default()), of_leader(5_000_000_000));
    let batch = BatchView::first(&bytes).unwrap();
    assert!(log.replicate(at(0), &batch).is_none());
    while let Some(bridge) = log.bridge_to(batch.header()) {
        log.replicate(at(0), &BatchView::first(&bridge).unwrap())
            .unwrap();
    }
    assert!(log.replicate(at(0), &batch).is_some());
    assert_eq!(log.segments().count(), 3);
}
