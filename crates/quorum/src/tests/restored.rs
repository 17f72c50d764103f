//! Three voters, of which two are restored from an old copy of their logs.

use super::{batch, peer, voter};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::kraft::{Ballot, Quorum};
use crate::log::Log;
use crate::message::Peer;
use crate::replica::{Effect, Kept, Replica};

/// Starts a voter whose committed log has one batch for each pair of an epoch and a timestamp.
fn start(node: i32, batches: &[(i32, i64)]) -> Replica {
    let mut log = Log::empty(Quorum::of((1..=3).map(|it| voter(peer(it))).collect()));
    for (epoch, time) in batches {
        log.put(batch(log.end(), LeaderEpoch(*epoch), 1, *time));
    }
    let kept = Kept {
        ballot: Some(Ballot {
            epoch: log.last_epoch(),
            ..Ballot::EMPTY
        }),
        committed: log.end(),
        log,
        has_guest_mark: false,
    };
    let process = Peer {
        visit: 1,
        ..peer(node)
    };
    Replica::new(process, Vec::new(), kept, TimestampMs(0))
}

/// Lets the replicas talk for ten seconds. The first one is node 1.
fn run(replicas: &mut [Replica]) {
    for _ in 0..200 {
        replicas.iter_mut().for_each(|it| it.tick(TimestampMs(0)));
        for _ in 0..4 {
            let effects = Vec::from_iter(replicas.iter_mut().flat_map(Replica::take_effects));
            for effect in effects {
                if let Effect::Send(message) = effect
                    && let Some(replica) = replicas.get_mut(message.to.node.get() as usize - 1)
                {
                    replica.step(message);
                }
            }
        }
    }
}

#[test]
fn restored_voters_elect_the_survivor_if_they_reach_it() {
    let (old, new) = ([(1, 0)], [(1, 0), (1, 1), (1, 2)]);
    let mut replicas = [start(1, &old), start(2, &old), start(3, &new)];
    run(&mut replicas);
    assert!(replicas[2].is_in_office());
    assert!(replicas.iter().all(|it| it.committed() == Offset(4)));
}

#[test]
fn the_survivor_stops_if_restored_voters_have_gone_on_without_it() {
    for (restored, survivor) in [
        // The leader's log is shorter, or longer.
        (&[(1, 0)][..], &[(1, 0), (1, 1), (1, 2)][..]),
        (&[(1, 0), (2, 7), (2, 8), (2, 9)], &[(1, 0), (1, 1)]),
        // Both histories have used the same epoch at the same offset.
        (&[(1, 0), (2, 7), (2, 8), (3, 9)], &[(1, 0), (2, 1)]),
    ] {
        let mut replicas = vec![start(1, restored), start(2, restored)];
        run(&mut replicas);
        replicas.push(start(3, survivor));
        let before = Vec::from_iter(replicas[2].log().from(Offset::ZERO).cloned());
        run(&mut replicas);
        assert!(replicas[2].divergence().is_some(), "{restored:?}");
        assert!(replicas[2].log().from(Offset::ZERO).eq(&before));
    }
}

#[test]
fn voters_from_before_a_recovery_elect_no_leader() {
    let mut replicas = [start(1, &[(1, 0)]), start(2, &[(1, 0)])];
    assert!(replicas[0].hear_of_recovery(LeaderEpoch(1001)));
    run(&mut replicas);
    assert!(replicas.iter().all(|it| it.leader().is_none()));

    let mut recovered = start(3, &[(1, 0), (1001, 0)]);
    assert!(!recovered.hear_of_recovery(LeaderEpoch(1001)));
    assert!(recovered.is_voter());
}
