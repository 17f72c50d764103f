use super::*;
use crate::base::defects::{Defect, is_found};
use crate::base::{LeaderEpoch, MonoMs, NodeId, Offset};
use crate::log::{EpochEnd, EpochEntry, LeaderEpochs};

mod cluster;

/// The time after which a follower that lags behind leaves the ISR.
const LAG_MS: i64 = 100;

fn replica(node: i32, in_sync: bool) -> Replica {
    Replica {
        node: NodeId(node),
        broker_epoch: Some(7),
        in_sync,
    }
}

fn replicas(partition_epoch: i32, in_sync: [bool; 2]) -> Replicas {
    Replicas {
        partition_epoch,
        is_in_sync: true,
        others: vec![replica(1, in_sync[0]), replica(2, in_sync[1])],
    }
}

fn leader(in_sync: [bool; 2], min_insync_replicas: usize) -> Leader {
    let limits = Limits {
        min_insync_replicas,
        lag_ms_max: LAG_MS,
    };
    Leader::new(MonoMs(0), Offset(10), &replicas(0, in_sync), limits)
}

fn fetched(node: i32, log_end: i64, synced_end: i64) -> FollowerFetch {
    FollowerFetch {
        node: NodeId(node),
        broker_epoch: 7,
        log_end: Offset(log_end),
        synced_end: Some(Offset(synced_end)),
        log_start: Offset(0),
    }
}

#[test]
fn a_record_is_committed_once_the_isr_has_synced_it() {
    let mut leader = leader([true, false], 2);
    assert_eq!(leader.committed(Offset(20)), Some(Offset(0)), "unheard of");
    let all = Offset(20);
    assert!(leader.fetched(MonoMs(1), &fetched(1, 20, 15), all));
    assert_eq!(leader.committed(all), Some(Offset(15)));
    assert_eq!(leader.committed(Offset(12)), Some(Offset(12)));
    assert!(!leader.fetched(MonoMs(1), &fetched(3, 20, 20), all));
}

/// In a stream, each report is several pushes behind the leader.
#[test]
fn a_follower_with_records_on_their_way_stays_in_sync_while_it_keeps_up() {
    for (records_per_report, stays) in [(10, true), (1, false)] {
        let mut leader = leader([true, false], 1);
        let shrinks = (1..=20 * LAG_MS).any(|ms| {
            let (now, end) = (MonoMs(ms as u64), Offset(50 + 10 * ms));
            let has = records_per_report * ms;
            leader.fetched(now, &fetched(1, has, has), end);
            leader.propose(now, Offset(has), end).is_some()
        });
        assert_eq!(shrinks, !stays, "{records_per_report} records");
    }
}

/// Otherwise a follower could bring deleted records back when it is elected.
#[test]
fn records_are_deleted_once_the_isr_has_deleted_them() {
    let mut leader = leader([true, false], 1);
    assert_eq!(leader.low_watermark(Offset(8)), Offset(0));
    let begins_at = |log_start| FollowerFetch {
        log_start: Offset(log_start),
        ..fetched(1, 20, 20)
    };
    for (log_start, expected) in [(5, 5), (9, 8)] {
        leader.fetched(MonoMs(1), &begins_at(log_start), Offset(20));
        assert_eq!(leader.low_watermark(Offset(8)), Offset(expected));
    }
}

#[test]
fn consumers_go_to_followers_that_have_the_record() {
    let mut leader = leader([true, false], 1);
    let follower = FollowerFetch {
        log_start: Offset(5),
        ..fetched(1, 20, 20)
    };
    leader.fetched(MonoMs(1), &follower, Offset(20));
    leader.fetched(MonoMs(1), &fetched(2, 20, 20), Offset(30));
    for (from, has_it) in [(4, false), (5, true), (20, true), (21, false)] {
        let readers: Vec<_> = leader.readers(Offset(from)).collect();
        let expected = has_it.then_some((NodeId(1), Offset(20)));
        assert_eq!(readers, Vec::from_iter(expected), "{from}");
    }
}

#[test]
fn an_offline_replica_neither_joins_nor_stays() {
    let mut leader = leader([true, false], 1);
    let mut offline = replicas(0, [true, false]);
    for replica in &mut offline.others {
        replica.broker_epoch = None;
    }
    leader.update(MonoMs(1), &offline);
    let all = Offset(20);
    for node in [1, 2] {
        assert!(leader.fetched(MonoMs(1), &fetched(node, 20, 20), all));
    }
    let proposal = leader.propose(MonoMs(1), all, all);
    assert_eq!(proposal.map(|isr| isr.others), Some(Vec::new()));
}

#[test]
fn a_single_replica_commits_alone() {
    let limits = Limits {
        min_insync_replicas: 3,
        lag_ms_max: LAG_MS,
    };
    let leader = Leader::new(MonoMs(0), Offset(0), &Replicas::default(), limits);
    assert!(leader.accepts_all() && leader.has_enough());
    assert_eq!(leader.committed(Offset(5)), Some(Offset(5)));
}

#[test]
fn a_small_isr_refuses_acks_all_and_commits_nothing() {
    let mut leader = leader([true, false], 3);
    assert!(!leader.accepts_all() && !leader.has_enough());
    leader.fetched(MonoMs(1), &fetched(1, 20, 20), Offset(20));
    assert_eq!(leader.committed(Offset(20)), None);
    leader.update(MonoMs(2), &replicas(1, [true, true]));
    assert!(leader.accepts_all() && leader.has_enough());
}

#[test]
fn followers_leave_and_join_the_isr_by_what_they_have() {
    let mut leader = leader([true, false], 1);
    let (end, high_watermark) = (Offset(20), Offset(12));
    leader.fetched(MonoMs(10), &fetched(1, 20, 20), end);
    leader.fetched(MonoMs(10), &fetched(2, 15, 11), end);
    assert_eq!(leader.propose(MonoMs(50), high_watermark, end), None);
    leader.fetched(MonoMs(60), &fetched(2, 15, 12), end);
    let proposal = leader.propose(MonoMs(200), high_watermark, Offset(21));
    let expected = Proposal {
        partition_epoch: 0,
        others: vec![(NodeId(2), 7)],
    };
    assert_eq!(proposal, Some(expected), "1 has not come for long");
    assert_eq!(leader.propose(MonoMs(300), high_watermark, end), None);
    assert_eq!(leader.committed(end), Some(Offset(12)), "both count");
    leader.update(MonoMs(300), &replicas(1, [false, true]));
    leader.fetched(MonoMs(300), &fetched(2, 20, 19), end);
    leader.tick(MonoMs(300), Offset(22));
    assert_eq!(leader.committed(end), Some(Offset(19)));
}

/// A replica leaves while its disk is full. It then copies nothing, and nobody must wait for it.
#[test]
fn a_follower_that_has_left_joins_again_by_a_fetch() {
    let mut leader = leader([true, true], 1);
    for node in [1, 2] {
        leader.fetched(MonoMs(1), &fetched(node, 20, 20), Offset(20));
    }
    leader.update(MonoMs(2), &replicas(1, [true, false]));
    assert_eq!(leader.propose(MonoMs(3), Offset(20), Offset(20)), None);
    let end = Offset(25);
    leader.fetched(MonoMs(4), &fetched(1, 25, 25), end);
    assert_eq!(leader.committed(end), Some(end));
    leader.fetched(MonoMs(5), &fetched(2, 25, 25), end);
    assert!(leader.propose(MonoMs(6), end, end).is_some());
}

#[test]
fn nobody_waits_for_a_new_replica_that_is_far_behind() {
    let (mut leader, end) = (leader([true, false], 1), Offset(20));
    leader.fetched(MonoMs(1), &fetched(1, 20, 20), end);
    for offset in [0, 5] {
        leader.fetched(MonoMs(1), &fetched(2, offset, offset), end);
        assert_eq!(leader.committed(end), Some(end));
    }
}

#[test]
fn nobody_waits_for_a_replica_that_returns_until_it_is_near() {
    // With its records, and with a new disk.
    for first in [20, 0] {
        let (mut leader, end) = (leader([true, true], 1), Offset(90));
        leader.fetched(MonoMs(1), &fetched(2, 20, 20), Offset(20));
        leader.update(MonoMs(2), &replicas(1, [true, false]));
        leader.fetched(MonoMs(3), &fetched(1, 90, 90), end);
        for offset in [first, 50] {
            leader.fetched(MonoMs(4), &fetched(2, offset, offset), end);
            assert_eq!(leader.committed(end), Some(end));
        }
        let later = Offset(95);
        leader.fetched(MonoMs(5), &fetched(1, 95, 95), later);
        leader.fetched(MonoMs(5), &fetched(2, 90, 90), later);
        assert_eq!(leader.committed(later), Some(end));
    }
}

/// A broker that shuts down fetches a last time after it has left the ISR. Its next process may fetch while it is still fenced.
#[test]
fn nobody_waits_for_a_new_process_because_the_old_one_was_near() {
    let (mut leader, end) = (leader([true, false], 1), Offset(90));
    leader.fetched(MonoMs(1), &fetched(2, 20, 20), Offset(20));
    leader.fetched(MonoMs(2), &fetched(1, 90, 90), end);
    let new = FollowerFetch {
        broker_epoch: 8,
        ..fetched(2, 20, 20)
    };
    leader.fetched(MonoMs(2), &new, end);
    let mut registered = replicas(0, [true, false]);
    registered.others[1].broker_epoch = Some(8);
    leader.update(MonoMs(3), &registered);
    leader.fetched(MonoMs(4), &new, end);
    assert_eq!(leader.committed(end), Some(end));
}

#[test]
fn a_refused_proposal_is_forgotten() {
    let mut leader = leader([true, false], 1);
    leader.fetched(MonoMs(1), &fetched(1, 20, 20), Offset(20));
    leader.fetched(MonoMs(1), &fetched(2, 15, 15), Offset(20));
    assert!(leader.propose(MonoMs(2), Offset(15), Offset(20)).is_some());
    assert!(leader.has_enough());
    leader.refused(-1);
    assert!(leader.is_proposing(0), "this was an earlier one");
    leader.refused(0);
    assert!(leader.propose(MonoMs(2), Offset(15), Offset(20)).is_some());
}

#[test]
fn what_a_broker_sent_before_its_restart_does_not_count() {
    let mut leader = leader([true, true], 1);
    let old = FollowerFetch {
        broker_epoch: 6,
        ..fetched(1, 20, 20)
    };
    assert!(!leader.fetched(MonoMs(1), &old, Offset(20)));
    let unknown = FollowerFetch {
        broker_epoch: -1,
        ..old
    };
    assert!(leader.fetched(MonoMs(1), &unknown, Offset(20)));
}

#[test]
fn a_fetch_with_an_unregistered_epoch_does_not_keep_the_follower_out() {
    let mut leader = leader([true, false], 1);
    let (now, end) = (MonoMs(1), Offset(20));
    let stranger = FollowerFetch {
        broker_epoch: 1000,
        ..fetched(2, 20, 20)
    };
    leader.fetched(now, &stranger, end);
    assert_eq!(leader.propose(now, end, end), None);
    assert!(leader.fetched(now, &fetched(2, 20, 20), end));
    let proposal = leader.propose(now, end, end).expect("it joins");
    assert!(proposal.others.contains(&(NodeId(2), 7)));
}

#[test]
fn logs_part_where_their_histories_do() {
    let history = |entries: &[(i32, i64)]| {
        LeaderEpochs::from_entries(entries.iter().map(|&(epoch, start)| EpochEntry {
            epoch: LeaderEpoch(epoch),
            start_offset: Offset(start),
        }))
    };
    // The leader's history, the follower's, the end of the follower's log, and its cuts until both agree.
    for (leader, follower, end, cuts) in [
        (&[(1, 0), (3, 10)][..], &[(1, 0)][..], 8, &[][..]),
        (&[(1, 0), (3, 10)], &[(1, 0)], 12, &[10]),
        (&[(1, 0), (3, 10)], &[(1, 0), (2, 8)], 12, &[8]),
        (
            &[(1, 0), (2, 5), (5, 20)],
            &[(1, 0), (3, 8), (4, 12)],
            30,
            &[8, 5],
        ),
        (&[(5, 0)], &[(1, 0), (3, 8)], 12, &[0]),
    ] {
        let (leader, mut follower) = (history(leader), history(follower));
        let (mut end, mut found) = (Offset(end), Vec::new());
        while let Some(last) = last_epoch(&follower, end) {
            let known: EpochEnd = leader
                .end_offset_for(last, Offset(40))
                .expect("the leader is in a later epoch");
            let Some(known) = divergence(known, last, end) else {
                break;
            };
            end = common_end(&follower, end, known);
            follower.truncate_from_end(end);
            found.push(end.0);
        }
        assert_eq!(found, cuts, "{leader:?} {follower:?}");
    }
}

#[test]
fn nothing_committed_is_lost() {
    for seed in 1..=400 {
        cluster::run(seed);
    }
}

#[test]
#[cfg_attr(not(debug_assertions), ignore = "an optimised build has no defects")]
fn with_any_one_defect_something_is_lost() {
    // For each defect, a seed that finds it. After a change of the simulated cluster, search for another seed.
    for (defect, first) in [
        (Defect::ProposedDoNotCount, 260),
        (Defect::LeavingDoNotCount, 1),
        (Defect::FetchBeforeSync, 271),
        (Defect::JoinBeforeEpochStart, 1384),
        (Defect::JoinBeforeWatermark, 204),
        (Defect::WatermarkMovesAlone, 747),
        (Defect::OldBrokersCount, 4424),
        (Defect::CutByLeaderOnly, 48),
    ] {
        let found = (first..first + 20_000).find(|seed| is_found(defect, || cluster::run(*seed)));
        println!("{defect:?}: seed {found:?}");
        cluster::run(found.expect("the defect is found"));
    }
}
