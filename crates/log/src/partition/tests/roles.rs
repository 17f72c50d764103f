use super::rules::{Bench, leader_epochs_are_checked, now};
use super::*;
use crate::base::defects::is_found;
use crate::base::{NodeId, ProducerEpoch, ProducerId, TimestampMs};
use crate::log::{ActiveSegment, EpochEnd, ReadStep, Remains};
use crate::protocol::records::{BatchBuilder, BatchHeader, BatchView, emptied};
use crate::replication::{FollowerFetch, Replica};

/// The partition's replicas beside this one, on the nodes 1, 2 and so on.
fn others(partition_epoch: i32, in_sync: &[bool]) -> Replicas {
    let replica = |(at, in_sync): (usize, &bool)| Replica {
        node: NodeId(at as i32 + 1),
        broker_epoch: Some(0),
        in_sync: *in_sync,
    };
    Replicas {
        partition_epoch,
        is_in_sync: true,
        others: in_sync.iter().enumerate().map(replica).collect(),
    }
}

impl Bench {
    fn with_replicas(config: LogConfig, in_sync: &[bool]) -> Bench {
        let mut bench = Bench::new(config);
        let out = &mut bench.out;
        bench.partition.set_replicas(now(), others(0, in_sync), out);
        bench.partition.lead(now(), LeaderEpoch(4), out);
        bench.reserved();
        bench.answers();
        bench
    }

    fn store(&mut self, acks: Acks) {
        self.append(acks);
        self.reserved();
        self.written();
        self.synced();
    }

    fn fetch(&mut self, node: i32, log_end: i64, synced_end: i64) -> Result<EpochCheck, ErrorCode> {
        let fetch = FollowerFetch {
            node: NodeId(node),
            broker_epoch: 0,
            log_end: Offset(log_end),
            synced_end: Some(Offset(synced_end)),
            log_start: Offset(0),
        };
        let epoch = (log_end > 0).then_some(LeaderEpoch(4));
        let answer = self.partition.fetched(now(), &fetch, epoch, &mut self.out);
        self.partition.invariants();
        answer
    }
}

#[test]
fn records_are_committed_once_the_isr_has_them() {
    let mut bench = Bench::with_replicas(LogConfig::default(), &[true, false]);
    assert!(bench.partition.watch(10, Offset(0)));
    bench.store(Acks::All);
    assert_eq!(bench.answers(), [""; 0]);
    assert_eq!(bench.fetch(1, 1, 0), Ok(EpochCheck::Agrees));
    assert_eq!(bench.answers(), [""; 0], "the follower has not synced it");
    assert_eq!(bench.fetch(1, 1, 1), Ok(EpochCheck::Agrees));
    assert_eq!(bench.answers(), ["ack 0", "wake 10"]);
    bench.store(Acks::Leader);
    assert_eq!(bench.answers(), ["ack 1"]);
    assert_eq!(bench.partition.high_watermark(), Offset(1));
    assert_eq!(bench.fetch(3, 1, 1), Err(ErrorCode::NotLeaderOrFollower));
}

/// Consumers that read from a follower never wait at the leader.
#[test]
fn a_leader_with_followers_commits_records_that_nobody_waits_for() {
    let mut bench = Bench::with_replicas(LogConfig::default(), &[true]);
    for (end, acks) in [(1, Acks::Leader), (2, Acks::None)] {
        bench.store(acks);
        bench.fetch(1, end, end).unwrap();
        assert_eq!(bench.partition.high_watermark(), Offset(end));
    }
}

#[test]
fn requests_for_the_latest_offset_wait_only_for_the_own_disk() {
    // The ISR, what the follower has of two records, and the offset that the leader's sync commits.
    for (min_insync_replicas, is_in_sync, copied, expected) in [
        (1, true, 0, None),
        (1, true, 1, Some(1)),
        (1, true, 2, Some(2)),
        (1, false, 0, Some(2)),
        (2, false, 0, None),
    ] {
        let config = LogConfig {
            min_insync_replicas,
            ..LogConfig::default()
        };
        let mut bench = Bench::with_replicas(config, &[is_in_sync]);
        (0..2).for_each(|_| bench.append(Acks::Leader));
        bench.fetch(1, copied, copied).unwrap();
        let soon = bench.partition.readable_soon();
        assert_eq!(soon, expected.map(Offset), "{is_in_sync} {copied}");
    }
}

#[test]
fn a_fetch_that_diverges_does_not_count() {
    let mut bench = Bench::with_replicas(LogConfig::default(), &[true]);
    bench.store(Acks::All);
    let answer = bench.fetch(1, 2, 2);
    assert!(matches!(answer, Ok(EpochCheck::Diverges(end)) if end.end_offset == Offset(1)));
    assert_eq!(bench.partition.high_watermark(), Offset(0));
}

/// A follower without records names no epoch.
#[test]
fn a_fetch_outside_the_log_does_not_count() {
    let mut bench = Bench::with_replicas(LogConfig::default(), &[true]);
    bench.store(Acks::All);
    let fetch = FollowerFetch {
        node: NodeId(1),
        broker_epoch: 0,
        log_end: Offset(9),
        synced_end: None,
        log_start: Offset(0),
    };
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    let answer = partition.fetched(now(), &fetch, None, out);
    assert_eq!(answer, Err(ErrorCode::OffsetOutOfRange));
    assert_eq!(partition.high_watermark(), Offset(0));
}

#[test]
fn a_batch_behind_one_without_enough_replicas_is_not_out_of_order() {
    let config = LogConfig {
        min_insync_replicas: 2,
        ..LogConfig::default()
    };
    let mut bench = Bench::with_replicas(config, &[true]);
    bench.store(Acks::All);
    let [few, gap] = [
        ErrorCode::NotEnoughReplicas,
        ErrorCode::OutOfOrderSequenceNumber,
    ];
    let steps = [
        (false, 0, Some(few)),
        (false, 1, Some(few)),
        (false, 2, Some(few)),
        (true, 3, Some(few)),
        (true, 1, None),
        (true, 3, Some(gap)),
    ];
    for (epoch, (is_in_sync, sequence, expected)) in (1..).zip(steps) {
        let (partition, out) = (&mut bench.partition, &mut bench.out);
        partition.set_replicas(now(), others(epoch, &[is_in_sync]), out);
        let error = bench.append_again(sequence, Acks::All, 9).err();
        assert_eq!(error.map(|it| it.code()), expected, "step {epoch}");
    }
}

#[test]
fn the_second_batch_of_a_new_producer_waits_for_its_first() {
    let config = LogConfig {
        min_insync_replicas: 2,
        ..LogConfig::default()
    };
    let mut bench = Bench::with_replicas(config, &[true]);
    let few = Some(ErrorCode::NotEnoughReplicas);
    let steps = [
        (false, 0, few),
        (false, 1, few),
        (true, 1, few),
        (true, 2, few),
        (true, 0, None),
        (true, 1, None),
    ];
    for (epoch, (is_in_sync, sequence, expected)) in (1..).zip(steps) {
        let (partition, out) = (&mut bench.partition, &mut bench.out);
        partition.set_replicas(now(), others(epoch, &[is_in_sync]), out);
        let error = bench.append_again(sequence, Acks::All, 9).err();
        assert_eq!(error.map(|it| it.code()), expected, "step {epoch}");
    }
}

#[test]
fn acks_all_needs_enough_replicas() {
    let config = LogConfig {
        min_insync_replicas: 2,
        ..LogConfig::default()
    };
    let mut bench = Bench::with_replicas(config, &[true]);
    bench.store(Acks::All);
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.set_replicas(now(), others(1, &[false]), out);
    assert_eq!(
        bench.append_again(1, Acks::All, 9),
        Err(AppendError::NotEnoughReplicas)
    );
    assert!(bench.append_again(1, Acks::Leader, 9).is_ok());
    bench.fetch(1, 1, 1).unwrap();
    assert_eq!(bench.answers(), [""; 0], "nothing is committed meanwhile");
    let proposal = bench.partition.propose_isr(now());
    assert_eq!(proposal.map(|isr| isr.others), Some(vec![(NodeId(1), 0)]));
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.set_replicas(now(), others(2, &[true]), out);
    assert_eq!(bench.answers(), ["ack 0"]);
}

#[test]
fn records_do_not_wait_for_a_replica_that_the_controller_refuses() {
    let mut bench = Bench::with_replicas(LogConfig::default(), &[false]);
    bench.fetch(1, 0, 0).unwrap();
    assert!(bench.partition.propose_isr(now()).is_some());
    bench.store(Acks::All);
    let mut fenced = others(0, &[false]);
    fenced.others[0].broker_epoch = None;
    bench.partition.set_replicas(now(), fenced, &mut bench.out);
    assert_eq!(bench.answers(), [""; 0]);
    bench
        .partition
        .isr_refused(LeaderEpoch(4), 0, &mut bench.out);
    assert_eq!(bench.answers(), ["ack 0"]);
}

#[test]
fn the_end_of_leadership_answers_everyone_at_once() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::All);
    bench.append(Acks::Leader);
    assert!(bench.partition.watch(10, Offset(5)));
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    bench.partition.invariants();
    assert_eq!(
        bench.answers(),
        ["NotLeaderOrFollower 1", "NotLeaderOrFollower 0", "wake 10"]
    );
    let refused = bench.append_again(2, Acks::All, 9).map_err(|e| e.code());
    assert_eq!(refused, Err(ErrorCode::NotLeaderOrFollower));
    let read = |isolation| bench.partition.read(Offset(0), 100, isolation, true);
    let refused = Err(ErrorCode::NotLeaderOrFollower);
    assert_eq!(read(Isolation::Everything), refused, "another follower");
    assert_eq!(read(Isolation::ReadUncommitted), Ok(ReadStep::Empty));
    assert!(bench.partition.watch(11, Offset(5)), "consumers may stay");
    bench.partition.lead(now(), LeaderEpoch(3), &mut bench.out);
    assert!(!bench.partition.leads(), "an old epoch changes nothing");
}

#[test]
fn a_leader_recognizes_retries_for_the_former_one_after_many_new_batches() {
    let mut bench = Bench::new(LogConfig::default());
    (0..6).for_each(|_| bench.append(Acks::None));
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    bench.partition.lead(now(), LeaderEpoch(5), &mut bench.out);
    (6..20).for_each(|_| bench.append(Acks::None));
    for sequence in 0..20 {
        let offset = match bench.append_again(sequence, Acks::None, 99) {
            Ok(Appended::Duplicate(duplicate)) => Some(duplicate.base_offset.get()),
            other => other.map(|_| -1).ok(),
        };
        let is_known = matches!(sequence, 1..6 | 15..);
        assert_eq!(offset, is_known.then_some(i64::from(sequence)));
    }
}

#[test]
fn an_expired_producer_may_use_its_inherited_sequence_numbers_again() {
    let mut bench = Bench::new(LogConfig::default());
    (0..3).for_each(|_| bench.append(Acks::None));
    bench.partition.lead(now(), LeaderEpoch(5), &mut bench.out);
    bench.append(Acks::None);
    let mut later = now();
    later.wall.0 += 2 * LogConfig::default().producer_id_expiration_ms;
    later.mono = MonoMs(1 << 40);
    bench.partition.age_producers(now().mono);
    bench.partition.expire_producers(later);
    for sequence in 0..3 {
        let appended = bench.append_again(sequence, Acks::None, 99);
        assert!(
            matches!(appended, Ok(Appended::Stored { .. })),
            "{sequence}"
        );
    }
}

#[test]
fn a_former_leader_syncs_its_records_before_it_fetches() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::Leader);
    bench.reserved();
    bench.written();
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    assert!(!bench.partition.may_fetch());
    bench.synced();
    assert!(bench.partition.may_fetch());
}

#[test]
fn a_follower_takes_its_offsets_from_the_leader() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::None);
    bench.append(Acks::None);
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    bench.partition.flush(&mut bench.out);
    bench.reserved();
    bench.written();
    bench.synced();
    assert_eq!(bench.partition.high_watermark(), Offset(0));
    assert_eq!(bench.partition.last_epoch(), Some(LeaderEpoch(3)));
    for (high_watermark, log_start, expected) in [(1, 0, (1, 0)), (9, 1, (2, 1)), (0, 0, (2, 1))] {
        let (partition, out) = (&mut bench.partition, &mut bench.out);
        partition.take_over(Offset(high_watermark), Offset(log_start), out);
        partition.invariants();
        let offsets = partition.offsets();
        assert_eq!((offsets.high_watermark.0, offsets.log_start.0), expected);
    }
}

/// The leader may count the follower's next fetch, and the follower may then lead.
#[test]
fn a_follower_deletes_what_its_leader_has_deleted_before_it_fetches() {
    let mut bench = Bench::new(LogConfig::default());
    (0..2).for_each(|_| bench.append(Acks::None));
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.take_over(Offset(2), Offset(1), out);
    assert_eq!(partition.offsets().log_start, Offset(0), "not synced");
    partition.flush(out);
    bench.reserved();
    bench.written();
    bench.synced();
    assert!(bench.partition.may_fetch());
    assert_eq!(bench.partition.offsets().log_start, Offset(1));
}

#[test]
fn a_leader_notes_its_epoch_before_the_first_record() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(Acks::None);
    bench.answers();
    bench.partition.lead(now(), LeaderEpoch(4), &mut bench.out);
    assert!(bench.out.as_slice().contains(&Effect::WriteEpochs));
    assert_eq!(
        bench.partition.log().epochs().latest(),
        Some(LeaderEpoch(4))
    );
    bench.partition.follow(LeaderEpoch(5), &mut bench.out);
    assert_eq!(
        bench.partition.log().epochs().latest(),
        Some(LeaderEpoch(3))
    );
}

#[test]
fn a_replica_among_others_does_not_know_what_is_committed_at_its_start() {
    let mut bench = Bench::new(LogConfig::default());
    bench.store(Acks::All);
    assert_eq!(bench.partition.high_watermark(), Offset(1));
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.set_replicas(now(), others(0, &[false]), out);
    assert_eq!(partition.high_watermark(), Offset(1), "a new replica");
    partition.set_replicas(now(), Replicas::default(), out);
    partition.set_replicas(now(), others(1, &[true]), out);
    assert_eq!(partition.high_watermark(), Offset(0));

    let mut bench = Bench::new(LogConfig::default());
    bench.store(Acks::All);
    let nobody = Replicas {
        is_in_sync: false,
        ..others(0, &[false])
    };
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.set_replicas(now(), nobody, out);
    assert_eq!(partition.high_watermark(), Offset(0), "the ISR is empty");
}

/// Otherwise consumers could read records that the next leader does not have.
#[test]
fn a_start_commits_nothing_while_the_isr_is_too_small() {
    for (min_insync_replicas, high_watermark) in [(1, 3), (2, 2)] {
        let mut bench = Bench::new(LogConfig {
            min_insync_replicas,
            ..LogConfig::default()
        });
        (0..3).for_each(|_| bench.store(Acks::All));
        let (partition, out) = (&mut bench.partition, &mut bench.out);
        partition.set_earlier_high_watermark(Offset(2));
        partition.set_replicas(now(), others(0, &[false]), out);
        partition.lead(now(), LeaderEpoch(4), out);
        assert_eq!(partition.high_watermark(), Offset(high_watermark));
    }
}

/// An unclean election removes committed records. The next ones at their offsets are not committed yet.
#[test]
fn a_follower_forgets_the_high_watermark_of_removed_records() {
    let mut bench = Bench::new(LogConfig::default());
    (0..3).for_each(|_| bench.store(Acks::All));
    assert_eq!(bench.partition.high_watermark(), Offset(3));
    bench.partition.follow(LeaderEpoch(5), &mut bench.out);
    bench.partition.truncate(Offset(1), &mut bench.out);
    let mut active = ActiveSegment::empty(Offset(0), TimestampMs(0));
    active.segment.size_bytes = 100;
    let remains = Remains {
        active,
        end: Offset(1),
        producers: None,
    };
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.on_truncated(now(), Ok(remains), out);
    let (safe, leaders) = (Offset(3), Offset(1));
    partition.take_over(leaders, Offset(0), out);
    assert_eq!(partition.role.committed(safe), Some(leaders));
}

#[test]
fn a_follower_removes_what_its_leader_does_not_have() {
    let mut bench = Bench::new(LogConfig::default());
    (0..3).for_each(|_| bench.append(Acks::None));
    bench.reserved();
    bench.partition.follow(LeaderEpoch(5), &mut bench.out);
    let leader = EpochEnd {
        epoch: LeaderEpoch(3),
        end_offset: Offset(2),
    };
    bench.partition.diverged(leader, &mut bench.out);
    let truncation = |effect| match effect {
        Effect::Truncate(truncate) => Some(truncate.op.target),
        _ => None,
    };
    let begun = bench.out.drain().filter_map(truncation).next();
    assert_eq!(begun, None, "a write is in flight");
    bench.written();
    let begun = bench.out.drain().filter_map(truncation).next();
    assert_eq!(begun, Some(Offset(2)));
    bench.partition.lead(now(), LeaderEpoch(6), &mut bench.out);
    assert!(!bench.partition.leads() && !bench.partition.is_settled());

    let mut active = ActiveSegment::empty(Offset(0), TimestampMs(0));
    active.segment.size_bytes = 200;
    let remains = Remains {
        active,
        end: Offset(2),
        producers: None,
    };
    let (partition, out) = (&mut bench.partition, &mut bench.out);
    partition.on_truncated(now(), Ok(remains), out);
    partition.invariants();
    assert!(partition.leads());
    assert_eq!(partition.epoch_for(Offset(2)), Some(LeaderEpoch(6)));
    assert_eq!(partition.offsets().log_end, Offset(2));
}

#[test]
fn a_new_leader_knows_the_producers_of_copied_batches() {
    let mut bench = Bench::new(LogConfig::default());
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    let batch = BatchBuilder::new().leader_epoch(LeaderEpoch(4));
    let mut batch = batch.producer(ProducerId(1), ProducerEpoch(0), 0);
    batch.push(now().wall, None, None, &[]);
    let bytes = batch.build().unwrap();
    let (batch, out) = (BatchView::first(&bytes).unwrap(), &mut bench.out);
    bench.partition.replicate(now(), &batch, out).unwrap();
    bench.partition.lead(now(), LeaderEpoch(5), out);
    let retry = bench.append_again(0, Acks::All, 0);
    assert!(matches!(retry, Ok(Appended::Duplicate(_))));
}

#[test]
fn a_copied_marker_without_its_record_fences_its_producer() {
    let mut bench = Bench::new(LogConfig::default());
    bench.partition.follow(LeaderEpoch(4), &mut bench.out);
    let batch = BatchBuilder::new().leader_epoch(LeaderEpoch(4));
    let mut batch = batch.producer(ProducerId(1), ProducerEpoch(1), -1);
    batch.push(now().wall, None, None, &[]);
    let mut header = BatchHeader::parse(&batch.build().unwrap()).unwrap();
    header.attributes = header
        .attributes
        .with_transactional(true)
        .with_control(true);
    let bytes = emptied(&header).unwrap();
    let (marker, out) = (BatchView::first(&bytes).unwrap(), &mut bench.out);
    bench.partition.replicate(now(), &marker, out).unwrap();
    bench.partition.lead(now(), LeaderEpoch(5), out);
    let zombie = bench.append_again(0, Acks::All, 0).map_err(|it| it.code());
    assert_eq!(zombie, Err(ErrorCode::InvalidProducerEpoch));
}

/// The tests of `replication` find the other defects of clusters.
#[test]
#[cfg_attr(not(debug_assertions), ignore = "an optimised build has no defects")]
fn these_tests_find_the_defects_of_roles() {
    for defect in Defect::OF_CLUSTERS {
        let test: fn() = match defect {
            Defect::MinInsyncIsIgnored => acks_all_needs_enough_replicas,
            Defect::OldLeadersCount => leader_epochs_are_checked,
            Defect::EpochStartIsForgotten => a_leader_notes_its_epoch_before_the_first_record,
            Defect::LeaderCommitsAlone => records_are_committed_once_the_isr_has_them,
            Defect::FetchBeforeSync => a_former_leader_syncs_its_records_before_it_fetches,
            Defect::FollowersForgetProducers => a_new_leader_knows_the_producers_of_copied_batches,
            Defect::WaitersOutliveTheRole => the_end_of_leadership_answers_everyone_at_once,
            _ => continue,
        };
        assert!(is_found(*defect, test), "{defect:?}");
    }
}
