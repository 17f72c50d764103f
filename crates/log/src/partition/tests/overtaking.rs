use super::rules::{Bench, batch, now};
use super::*;
use crate::base::ProducerId;
use crate::limits::{POSTPONED_BATCH_WAIT_MS, POSTPONED_PRODUCERS_MAX, RECONNECTED_RETRY_MS};
use crate::log::{BatchInfo, Writer};

const STORED: ErrorCode = ErrorCode::None;
const RETRY: ErrorCode = ErrorCode::NotEnoughReplicas;
const GAP: ErrorCode = ErrorCode::OutOfOrderSequenceNumber;

fn send(bench: &mut Bench, mono: i64, batch: &BatchInfo, sender: &Sender<'_>) -> ErrorCode {
    let now = Now {
        mono: now().mono.plus_ms(mono),
        ..now()
    };
    let appended = (bench.partition).append(now, batch, sender, Acks::None, 0, &mut bench.out);
    appended.map_or_else(|error| error.code(), |_| STORED)
}

/// Each step has a sequence number and its answer.
fn check(bench: &mut Bench, steps: &[(i32, ErrorCode)]) {
    for (at, (sequence, expected)) in steps.iter().enumerate() {
        let answer = send(bench, 0, &batch(*sequence), &Sender::BROKER);
        assert_eq!(answer, *expected, "step {at}");
    }
}

fn empty() -> Bench {
    Bench::new(LogConfig::default())
}

#[test]
fn an_unknown_producer_begins_with_its_oldest_batch() {
    let new = [(1, RETRY), (2, RETRY), (2, RETRY), (0, STORED), (1, STORED)];
    check(&mut empty(), &new);
    let expired = [(8, RETRY), (7, RETRY), (8, RETRY), (7, STORED), (8, STORED)];
    check(&mut empty(), &expired);
}

#[test]
fn a_gap_is_out_of_order_only_if_no_election_explains_it() {
    let mut bench = empty();
    check(&mut bench, &[(0, STORED), (2, GAP)]);
    bench.partition.lead(now(), LeaderEpoch(5), &mut bench.out);
    check(&mut bench, &[(2, RETRY), (3, RETRY)]);
    // The broker may have rejected the first retry while it did not lead.
    bench.partition.lead(now(), LeaderEpoch(7), &mut bench.out);
    check(&mut bench, &[(2, RETRY), (2, GAP), (1, STORED), (3, GAP)]);
}

#[test]
fn a_batch_that_its_client_gives_up_holds_later_ones_only_for_a_while() {
    let mut bench = empty();
    check(&mut bench, &[(0, STORED)]);
    (bench.partition).postpone(now().mono, &batch(1), &Sender::BROKER);
    check(&mut bench, &[(2, RETRY), (2, RETRY)]);
    let later = |_| {
        send(
            &mut bench,
            POSTPONED_BATCH_WAIT_MS,
            &batch(2),
            &Sender::BROKER,
        )
    };
    assert_eq!([(); 2].map(later), [RETRY, GAP]);
}

#[test]
fn the_same_batch_from_two_connections_at_once_is_no_retry() {
    let mut bench = empty();
    let answers = [(0, 1), (1, 2), (RECONNECTED_RETRY_MS, 3)].map(|(mono, port)| {
        let sender = Sender {
            port,
            ..Sender::BROKER
        };
        send(&mut bench, mono, &batch(1), &sender)
    });
    assert_eq!(answers, [RETRY, RETRY, STORED]);
}

#[test]
fn a_flood_of_gaps_does_not_stop_the_producer_of_another_principal() {
    let mut bench = empty();
    let flooder = Sender {
        writer: Writer::ANONYMOUS,
        ..Sender::BROKER
    };
    for id in (2..).take(2 * POSTPONED_PRODUCERS_MAX) {
        let batch = BatchInfo {
            producer_id: ProducerId(id),
            ..batch(1)
        };
        assert_eq!(send(&mut bench, 0, &batch, &flooder), RETRY);
    }
    check(&mut bench, &[(7, RETRY), (7, STORED)]);
}

#[test]
fn only_a_follower_evicts_active_producers_and_it_never_stores_their_retries() {
    let mut bench = empty();
    let of = |id| BatchInfo {
        producer_id: ProducerId(id),
        ..batch(0)
    };
    let send_all = |bench: &mut Bench| [1, 2].map(|id| send(bench, 0, &of(id), &Sender::BROKER));
    assert_eq!(send_all(&mut bench), [STORED; 2]);
    bench.partition.shed_producers(1);
    assert_eq!(bench.partition.log().producers().len(), 2);
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    bench.partition.shed_producers(1);
    bench.partition.lead(now(), LeaderEpoch(5), &mut bench.out);
    assert_eq!(send_all(&mut bench), [RETRY, STORED]);
    assert_eq!(bench.partition.log().log_end_offset(), Offset(2));
}
