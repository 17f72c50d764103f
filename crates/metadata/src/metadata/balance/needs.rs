//! The moves that the operator has asked for by name: away from drained brokers, and up to a number of replicas.

use super::board::{Board, NOBODY};
use super::types::{Goal, Obstacle};

/// Replaces the replicas on drained brokers that are not in sync. Their partitions have fewer copies than they should.
pub(super) fn replace_lost(board: &mut Board<'_>) {
    let is_lost = |it: &Board<'_>, at, seat: usize| it.seats[seat].is_leaving && it.lags(at, seat);
    serve(board, is_lost, 0);
}

pub(super) fn drain_and_add(board: &mut Board<'_>) {
    let is_leaving = |it: &Board<'_>, _, seat: usize| it.seats[seat].is_leaving;
    serve(board, is_leaving, 0);
    serve(board, |_, _, _| false, board.wishes.replicas_min);
}

/// Moves the partitions that have a replica which must go, or too few replicas.
fn serve(
    board: &mut Board<'_>,
    must_go: impl Fn(&Board<'_>, usize, usize) -> bool,
    replicas_min: usize,
) {
    for at in 0..board.entries.len() {
        if board.is_full() {
            return;
        }
        let replicas = board.replicas(at);
        let goes = |seat: usize| must_go(board, at, seat);
        let goal = match replicas.iter().any(|it| goes(*it)) {
            _ if board.entries[at].is_decided => continue,
            true => Goal::Drain,
            false if replicas.len() < replicas_min => Goal::Replicas,
            false => continue,
        };
        match target(board, at, goes, replicas_min) {
            Ok(target) => admit(board, at, &target, goal),
            Err(obstacle) => board.give_up(at, obstacle),
        }
    }
}

/// Plans a move, or leaves it to a later round. The moves of a round share the throttle, so each makes the others' pauses longer.
fn admit(board: &mut Board<'_>, at: usize, target: &[usize], goal: Goal) {
    let before = board.replicas(at);
    let added = target.iter().filter(|it| !before.contains(it)).count();
    let budget = board.wishes.pausing_bytes_max;
    let mut pausing_bytes = None;
    if board.pauses(at, added) {
        // The leader sends the partition to each new replica.
        let size = board.entries[at].partition.bytes;
        let bytes = size.map(|it| it.saturating_mul(added as u64));
        let Some(bytes) = bytes.filter(|it| *it <= budget) else {
            return board.give_up(at, Obstacle::PausesWrites);
        };
        pausing_bytes = Some(bytes.saturating_add(board.pausing_bytes.unwrap_or(0)));
    }
    let is_alike =
        board.plan.moves.is_empty() || pausing_bytes.is_some() == board.pausing_bytes.is_some();
    if is_alike && pausing_bytes.is_none_or(|it| it <= budget) {
        board.pausing_bytes = pausing_bytes;
        board.assign(at, target, goal);
    } else {
        board.entries[at].is_decided = true;
    }
}

/// The seats of a partition after as much of its move as is possible.
fn target(
    board: &Board<'_>,
    at: usize,
    goes: impl Fn(usize) -> bool,
    replicas_min: usize,
) -> Result<Vec<usize>, Obstacle> {
    let (entry, before) = (&board.entries[at], board.replicas(at));
    if board.topics[entry.topic].is_fixed {
        return Err(Obstacle::Fixed);
    }
    if entry.partition.in_sync.is_empty() {
        return Err(Obstacle::NoLeader);
    }
    if board.open().all(|it| before.contains(&it)) {
        return Err(Obstacle::TooFewBrokers);
    }
    let mut target = before.to_vec();
    let mut staying = before.to_vec();
    staying.retain(|it| !board.seats[*it].is_leaving);
    let replaced = (0..before.len()).filter(|it| goes(before[*it]));
    for position in replaced.chain(before.len()..replicas_min) {
        let old = before.get(position).copied().unwrap_or(NOBODY);
        let crowding = |seat| [&staying, &target].map(|it| board.neighbours(it, old, seat));
        let Some(seat) = board.best_seat(at, &target, crowding) else {
            break;
        };
        staying.push(seat);
        match target.get_mut(position) {
            Some(replica) => *replica = seat,
            None => target.push(seat),
        }
    }
    let added = target.iter().filter(|it| !before.contains(it)).count();
    // Only the drain of a rack's last broker may cost a partition that rack.
    if added == 0 || board.racks_of(&target) < board.racks_of(before).min(board.racks) {
        return Err(Obstacle::NoRoom);
    }
    Ok(target)
}
