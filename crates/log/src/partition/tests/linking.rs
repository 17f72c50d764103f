//! Partitions that a cluster link copies, and their promotion.

use super::link_target::{FIRST_EPOCH, Target, header_of, open_transaction, records};
use super::rules::now;
use super::*;
use crate::base::defects::is_found;
use crate::base::{Now, TimestampMs};
use crate::linking::position::{Position, SourceLog};
use crate::linking::{Cut, Fault, Stage};
use crate::log::{BatchInfo, EpochEnd};
use crate::protocol::records::{BatchBuilder, BatchView};

/// A batch that a client sends to the target.
fn produced() -> BatchInfo {
    BatchInfo::from(&header_of(&records(0, -1)))
}

fn cut(offset: i64, epoch: i32) -> Cut {
    Cut {
        offset: Offset(offset),
        epoch: LeaderEpoch(epoch),
    }
}

/// Two open transactions at the offsets 0 and 2, and other records up to offset 6.
fn with_open_transactions() -> Target {
    let open = [open_transaction(8, 0, 3), open_transaction(9, 2, 3)];
    let mut target = Target::leader_with(&open);
    target.copy(&records(4, 3)).unwrap();
    target
}

#[test]
fn a_copy_has_the_offsets_and_the_epochs_of_its_source() {
    let mut target = Target::leader_with(&[records(0, 3), records(2, 5), records(9, 5)]);
    assert_eq!(target.epochs(), [(3, 0), (5, 2)]);
    assert_eq!(target.partition.epoch_for(Offset(9)), Some(LeaderEpoch(5)));
    assert_eq!(target.partition.high_watermark(), Offset(0));
    target.commit();
    assert_eq!(target.partition.high_watermark(), Offset(11));
}

#[test]
fn a_new_leader_continues_the_epochs_of_the_source() {
    let mut target = Target::leader_with(&[records(0, 3)]).follower();
    target.elect();
    assert_eq!(target.copy(&records(2, 3)), Ok(()));
    assert_eq!(target.epochs(), [(3, 0)]);
    // The former leader may have copied more, also in a later epoch of the source.
    let diverges = EpochCheck::Diverges(EpochEnd {
        epoch: LeaderEpoch(3),
        end_offset: Offset(4),
    });
    for (epoch, end, expected) in [
        (3, 4, EpochCheck::Agrees),
        (3, 6, diverges),
        (5, 6, diverges),
    ] {
        let found = (target.partition).check_last_fetched_epoch(LeaderEpoch(epoch), Offset(end));
        assert_eq!(found, Ok(expected), "{epoch} {end}");
    }
}

#[test]
fn only_the_link_writes_to_a_copy() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    let refused = target.partition.admit_own();
    assert_eq!(refused, Err(AppendError::ReadOnly));
    assert_eq!(AppendError::ReadOnly.code(), ErrorCode::PolicyViolation);
    assert_eq!(target.partition.next_promotion_batch(now()), None);
    let too_high = Fault::EpochTooHigh(LeaderEpoch(FIRST_EPOCH));
    assert_eq!(target.copy(&records(2, FIRST_EPOCH)), Err(too_high));
    assert!(!target.status().is_writable);
}

#[test]
fn a_late_response_of_the_source_is_not_copied() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    let mut follower = target.follower();
    let follows = Err(AppendError::Unavailable(ErrorCode::NotLeaderOrFollower));
    assert!(!follower.partition.may_copy_from_source());
    assert_eq!(follower.append_unchanged(&records(2, 3)), follows);
    let fenced = Err(AppendError::Unavailable(ErrorCode::FencedLeaderEpoch));
    for stage in [Stage::Promoting { gap: 0 }, Stage::Promoted] {
        target.set_stage(stage);
        assert!(!target.partition.may_copy_from_source());
        assert_eq!(target.append_unchanged(&records(2, 3)), fenced, "{stage:?}");
    }
    assert_eq!(target.end(), 2);
}

#[test]
fn a_copy_stops_where_the_epochs_of_its_source_differ() {
    let mut target = Target::leader_with(&[records(0, 3), records(2, 3)]);
    let source = |epoch_end| SourceLog {
        start: Offset(0),
        end: Offset(9),
        epoch: Some(LeaderEpoch(5)),
        epoch_end: Some(EpochEnd {
            epoch: LeaderEpoch(3),
            end_offset: Offset(epoch_end),
        }),
    };
    let located = target.partition.locate_in_source(now(), &source(2));
    assert_eq!(located, Some(Err(Fault::Diverged(cut(2, 3)))));
    assert_eq!((target.end(), target.status().lag_records), (4, None));
    let located = target.partition.locate_in_source(now(), &source(4));
    assert_eq!(located, Some(Ok(Position::AfterSharedRecord)));
    assert_eq!(target.status().lag_records, Some(9));
}

#[test]
fn a_gap_is_filled_only_when_the_followers_have_the_same_log() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    let step = |target: &Target, next| target.partition.step_over_deleted(now(), Offset(next));
    assert_eq!(step(&target, 2), Ok(GapStep::Closed));
    assert_eq!(step(&target, 10), Ok(GapStep::Wait));
    target.commit();
    assert!(matches!(step(&target, 10), Ok(GapStep::Append(_))));
    // The whole log is committed, but the follower may have more batches from the former leader.
    target.elect();
    assert_eq!(step(&target, 10), Ok(GapStep::Wait));
    assert_eq!(target.step_to(10), 8);
    assert_eq!(target.batches_from(2), ["2 gap to 10"]);
    assert_eq!(target.epochs(), [(3, 0)]);
    assert_eq!(target.status().lost_offsets, 8);
}

#[test]
fn the_transactions_before_deleted_records_are_aborted() {
    let mut target = with_open_transactions();
    assert_eq!(target.step_to(20), 14);
    let expected = ["6 marker of 8", "7 marker of 9", "8 gap to 20"];
    assert_eq!(target.batches_from(6), expected);
    assert_eq!(target.aborted(), [0, 2]);
    assert_eq!(target.partition.last_stable_offset(), Offset(20));
    assert_eq!(target.copy(&records(20, 4)), Ok(()));
}

#[test]
fn markers_take_no_offset_that_the_source_still_has() {
    let mut target = with_open_transactions();
    target.step_to(7);
    assert_eq!(target.batches_from(6), ["6 marker of 8"]);
    assert_eq!(target.copy(&records(7, 3)), Ok(()));
}

#[test]
fn an_empty_copy_begins_at_the_start_of_its_source() {
    const START: i64 = 5_000_000_000;
    let mut target = Target::leader_with(&[]);
    assert_eq!(target.step_to(START), 0, "nothing is lost");
    target.copy(&records(START, 3)).unwrap();
    target.tick();
    assert_eq!(target.start(), START);
    // From the first record on, a link that keeps records does not move the start.
    assert_eq!(target.step_to(START + 10), 8);
    target.tick();
    assert_eq!(target.start(), START);
}

#[test]
fn a_gap_that_no_segment_spans_is_bridged() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    let step = |target: &Target, base| {
        let header = header_of(&records(base, 3));
        target.partition.step_to_batch(&header)
    };
    let (far, too_far) = (3_000_000_000, 1 << 50);
    assert_eq!(step(&target, 1000), Ok(GapStep::Closed));
    assert_eq!(step(&target, far), Ok(GapStep::Wait));
    let too_large = Fault::GapTooLarge(Offset(too_far));
    assert_eq!(step(&target, too_far), Err(too_large));
    target.commit();
    let Ok(GapStep::Append(bridge)) = step(&target, far) else {
        panic!("the follower has the whole log");
    };
    target.append_unchanged(&bridge).unwrap();
    assert_eq!(step(&target, far), Ok(GapStep::Closed));
    assert_eq!(target.copy(&records(far, 3)), Ok(()));
}

#[test]
fn a_copy_that_ends_in_a_bridge_has_not_diverged() {
    const FAR: i64 = 5_000_000_000;
    let mut target = Target::leader_with(&[records(0, 3)]);
    target.commit();
    let step = target.partition.step_to_batch(&header_of(&records(FAR, 5)));
    let Ok(GapStep::Append(bridge)) = step else {
        panic!("the follower has the whole log");
    };
    target.append_unchanged(&bridge).unwrap();
    // The source has failed over at offset 2, and skipped offsets in its new epoch.
    let epoch = target.partition.last_epoch().unwrap();
    let end_offset = Offset(if epoch.get() < 5 { 2 } else { FAR + 2 });
    let source = SourceLog {
        start: Offset(0),
        end: Offset(FAR + 2),
        epoch: Some(LeaderEpoch(5)),
        epoch_end: Some(EpochEnd { epoch, end_offset }),
    };
    let located = target.partition.locate_in_source(now(), &source);
    assert_eq!(located, Some(Ok(Position::AfterSharedRecord)));
}

/// Copies a batch of a compacted source that ends at offset 6, more than `delete.retention.ms` after the other batches.
fn copy_after_absence(target: &mut Target, bytes: &[u8]) -> Result<(), Fault> {
    copy_at(target, bytes, 9000, Offset(6))
}

/// Copies a batch of a compacted source at this time. `delete.retention.ms` is 4000.
fn copy_at(target: &mut Target, bytes: &[u8], ms: i64, source_end: Offset) -> Result<(), Fault> {
    let (partition, out) = (&mut target.partition, &mut target.out);
    let config = LogConfig {
        cleanup_compact: true,
        ..LogConfig::default()
    };
    partition.set_config(config, out);
    let later = Now {
        wall: TimestampMs(ms),
        ..now()
    };
    let batch = BatchView::first(bytes).unwrap();
    let source_end = source_end.max(batch.header().next_offset());
    partition.check_from_source(later, bytes, (source_end, TimestampMs(ms - 4000)))?;
    partition.copy(later, batch.header(), &batch, out).unwrap();
    target.finish_io();
    Ok(())
}

#[test]
fn a_gap_stops_a_compacted_copy_until_it_has_caught_up_after_an_absence() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    let missed = Err(Fault::MissedDeletions(cut(0, 3)));
    for (base, expected) in [(2, Ok(())), (5, missed), (4, Ok(())), (9, Ok(()))] {
        let found = copy_after_absence(&mut target, &records(base, 3));
        assert_eq!(found, expected, "{base}");
    }
}

#[test]
fn a_second_absence_extends_the_search_for_missed_deletions() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    assert_eq!(copy_after_absence(&mut target, &records(2, 3)), Ok(()));
    let missed = Err(Fault::MissedDeletions(cut(0, 3)));
    for (base, expected) in [(4, Ok(())), (9, missed)] {
        let found = copy_at(&mut target, &records(base, 3), 20_000, Offset(20));
        assert_eq!(found, expected, "{base}");
    }
}

#[test]
fn a_compacted_copy_without_records_misses_no_deletion() {
    let emptied = BatchBuilder::new().leader_epoch(LeaderEpoch(3));
    let mut target = Target::leader_with(&[emptied.spanning_to(1).build().unwrap()]);
    assert_eq!(copy_after_absence(&mut target, &records(4, 3)), Ok(()));
}

#[test]
fn the_log_start_follows_the_source_over_committed_records() {
    for (follows_start, expected) in [(true, [0, 2, 4]), (false, [0; 3])] {
        let mut target = Target::leader_with(&[records(0, 3), records(2, 3), records(4, 3)]);
        target.hear_of_source((4, 6), follows_start);
        let starts = [0, 2, 6].map(|committed| {
            target.fetch(committed);
            target.tick();
            target.start()
        });
        assert_eq!(starts, expected);
    }
}

#[test]
fn the_log_start_stands_still_from_the_promotion_on() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    target.hear_of_source((50, 50), true);
    target.begin_promotion(100);
    target.promote();
    target.commit();
    target.tick();
    assert_eq!((target.start(), target.end()), (0, 102));
}

#[test]
fn a_new_leader_continues_a_promotion_after_each_step() {
    for steps in 0..=3 {
        let mut first = with_open_transactions();
        first.begin_promotion(100);
        for _ in 0..steps {
            assert!(first.promote_once());
        }
        let mut target = first.follower();
        target.begin_promotion(100);
        target.promote();
        let expected = ["6 marker of 8", "7 marker of 9", "8 gap to 106"];
        assert_eq!(target.batches_from(6), expected, "{steps}");
        assert_eq!(target.aborted(), [0, 2]);
        assert!(!target.status().is_writable);
        target.commit();
        assert_eq!(target.partition.last_stable_offset(), Offset(106));
        let status = target.status();
        assert!(status.is_writable);
        assert_eq!(status.copy_end, Some(Offset(6)));
        let reported = Vec::from_iter(status.aborted.iter().map(|it| it.producer.get()));
        assert_eq!(reported, Vec::from_iter([8, 9].into_iter().skip(steps)));
    }
}

#[test]
fn a_promotion_without_a_gap_has_only_markers() {
    let mut target = with_open_transactions();
    target.begin_promotion(0);
    target.promote();
    assert_eq!(target.batches_from(6), ["6 marker of 8", "7 marker of 9"]);
    assert_eq!(target.epochs(), [(3, 0), (FIRST_EPOCH + 2, 6)]);
}

#[test]
fn writes_wait_until_the_whole_promotion_is_committed() {
    let mut target = with_open_transactions();
    target.commit();
    target.begin_promotion(100);
    let admit = |target: &mut Target| target.partition.admit_own();
    assert_eq!(admit(&mut target), Err(AppendError::Promoting));
    target.promote();
    for committed in [6, 8] {
        target.fetch(committed);
        assert_eq!(admit(&mut target), Err(AppendError::Promoting));
    }
    target.commit();
    assert_eq!(admit(&mut target), Ok(()));
}

#[test]
fn the_log_start_does_not_pass_an_open_transaction() {
    let batches = [records(0, 3), open_transaction(8, 2, 3), records(4, 3)];
    let mut target = Target::leader_with(&batches);
    target.commit();
    target.hear_of_source((6, 6), true);
    assert_eq!(target.start(), 2);
}

#[test]
fn a_promotion_without_batches_waits_until_the_followers_are_compared() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    target.commit();
    target.begin_promotion(0);
    target.promote();
    assert!(!target.status().is_writable);
    assert!(!target.status().lagging_replicas.is_empty());
    target.commit();
    assert!(target.status().is_writable);
    assert!(target.status().lagging_replicas.is_empty());
}

#[test]
fn a_later_leader_aborts_the_transactions_that_the_promotion_has_missed() {
    let mut target = with_open_transactions();
    target.set_stage(Stage::Promoted);
    target.elect();
    target.promote();
    assert_eq!(target.batches_from(6), ["6 marker of 8", "7 marker of 9"]);
}

#[test]
fn records_that_the_source_deletes_before_the_first_copy_are_lost() {
    let mut target = Target::leader_with(&[]);
    target.hear_of_source((0, 0), false);
    assert_eq!(target.step_to(5), 5);
    // The source was empty at offset 50.
    let mut target = Target::leader_with(&[]);
    assert_eq!([target.step_to(50), target.step_to(60)], [0, 10]);
    target.tick();
    assert_eq!(target.start(), 50);
}

#[test]
fn a_producer_with_an_id_of_the_source_is_new_to_a_promoted_copy() {
    let mut target = Target::leader_with(&[records(0, 3)]);
    target.begin_promotion(0);
    target.promote();
    target.commit();
    let (partition, out) = (&mut target.partition, &mut target.out);
    assert_eq!(partition.admit_own(), Ok(()));
    let appended = partition.append(now(), &produced(), &Sender::BROKER, Acks::None, 0, out);
    assert!(matches!(appended, Ok(Appended::Stored { .. })));
}

#[test]
fn a_cut_that_is_applied_again_keeps_the_new_records() {
    let mut target = Target::leader_with(&[records(0, 3), records(2, 3)]);
    target.commit();
    target.elect_with_cut(cut(2, 3));
    assert_eq!(target.partition.high_watermark(), Offset(2));
    target.elect_with_cut(cut(2, 3));
    assert_eq!(target.end(), 2);
    target.copy(&records(2, 5)).unwrap();
    target.elect_with_cut(cut(2, 3));
    assert_eq!((target.end(), target.epochs()), (4, vec![(3, 0), (5, 2)]));
}

#[test]
fn a_follower_applies_a_cut_by_itself() {
    let mut target = with_open_transactions().follower();
    let epoch = target.next_epoch();
    target.partition.follow(epoch, &mut target.out);
    (target.partition).apply_cut(cut(2, 3), epoch, &mut target.out);
    target.finish_io();
    assert_eq!(target.end(), 2);
    assert!(target.partition.may_fetch());
}

#[test]
fn a_follower_that_ends_inside_a_batch_of_its_leader_copies_the_log_again() {
    let mut target = Target::leader_with(&[records(0, 3), records(2, 3)]).follower();
    (target.partition).take_over(Offset(4), Offset(0), &mut target.out);
    // The offset of the leader's next batch, and its high watermark.
    for (base, committed, expected) in [
        (3, 5, Some(Offset(0))),
        (4, 6, None),
        (3, 3, None), // This follower may be elected.
    ] {
        let next = header_of(&records(base, 3));
        let found = (target.partition).unconfirmed_from(Some(&next), Offset(committed));
        assert_eq!(found, expected, "{base} {committed}");
    }
}

#[test]
fn a_copy_that_is_cut_at_its_start_begins_again_at_offset_zero() {
    let mut target = Target::leader_with(&[records(0, 3), records(2, 3)]);
    target.commit();
    target.hear_of_source((2, 4), true);
    target.elect_with_cut(cut(2, 3));
    assert_eq!((target.start(), target.end()), (0, 0));
    // The source's earlier start must not delete what is copied now.
    target.copy(&records(0, 5)).unwrap();
    target.commit();
    target.tick();
    assert_eq!((target.start(), target.epochs()), (0, vec![(5, 0)]));
}

#[test]
fn a_cut_removes_nothing_once_the_promotion_has_begun() {
    for stage in [Stage::Promoting { gap: 0 }, Stage::Promoted] {
        let mut target = Target::leader_with(&[records(0, 3), records(2, 3)]);
        target.set_stage(stage);
        target.elect_with_cut(cut(2, 3));
        assert_eq!(target.end(), 4, "{stage:?}");
    }
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "an optimised build has no defects")]
fn these_tests_find_the_defects_of_links() {
    let check = |defect: Defect, test: fn()| assert!(is_found(defect, test), "{defect:?}");
    check(
        Defect::LinkedLeaderNotesItsEpoch,
        a_new_leader_continues_the_epochs_of_the_source,
    );
    check(
        Defect::LinkIgnoresDivergence,
        a_copy_stops_where_the_epochs_of_its_source_differ,
    );
    check(
        Defect::LinkFillsGapsAtOnce,
        a_gap_is_filled_only_when_the_followers_have_the_same_log,
    );
    check(
        Defect::LinkKeepsProducerIds,
        a_producer_with_an_id_of_the_source_is_new_to_a_promoted_copy,
    );
    check(
        Defect::PromotionLeavesOpen,
        a_new_leader_continues_a_promotion_after_each_step,
    );
    check(
        Defect::WritesPassPromotion,
        writes_wait_until_the_whole_promotion_is_committed,
    );
}
