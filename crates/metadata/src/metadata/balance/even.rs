//! The goals of balance. Each move makes a number smaller that no move for a later goal makes larger:
//!
//! | goal | number |
//! | --- | --- |
//! | racks | the pairs of a partition's replicas that share a rack |
//! | disks | the bytes above the line at which a disk is too full |
//! | counts | the sum of the squares of the brokers' replica counts |
//! | leaders | the same for their preferred leaders |

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::board::{Board, Seat};
use super::types::Goal;
use crate::limits::{
    COUNT_TOLERANCE_DIVISOR, DISK_MOVE_BYTES_MIN, DISK_SHARE_STEP, LEADERS_PER_MOVE,
};

pub(super) fn racks(board: &mut Board<'_>) {
    for at in 0..board.entries.len() {
        if board.is_full() {
            return;
        }
        if let Some((from, to)) = to_another_rack(board, at) {
            board.replace(at, from, to, Goal::Racks);
        }
    }
}

fn to_another_rack(board: &Board<'_>, at: usize) -> Option<(usize, usize)> {
    let replicas = board.replicas(at);
    if board.racks_of(replicas) >= replicas.len().min(board.racks) || !may_copy(board, at) {
        return None;
    }
    let crowding = |it: usize| board.neighbours(replicas, it, it);
    let open = replicas.iter().filter(|it| board.seats[**it].is_open);
    let from = *open.max_by_key(|it| (crowding(**it), board.seats[**it].held.len()))?;
    let to = board.best_seat(at, replicas, |it| board.neighbours(replicas, from, it))?;
    (board.neighbours(replicas, from, to) < crowding(from)).then_some((from, to))
}

/// A disk gives replicas away one step above the share up to which it takes any. So sizes may vary without a move back.
pub(super) fn disks(board: &mut Board<'_>) {
    let Some(mean) = board.mean_share else {
        return;
    };
    let too_full = board.welcome_share() + DISK_SHARE_STEP;
    level(board, Goal::Disks, Seat::share, |board, from| {
        let seat = &board.seats[from];
        if seat.bytes <= seat.bytes_at(too_full) {
            return None;
        }
        let surplus = seat.bytes.saturating_sub(seat.bytes_at(mean));
        let choose = |_, possible: Vec<usize>| {
            let bytes = |at: &usize| board.entries[*at].bytes;
            let large = possible
                .into_iter()
                .filter(|at| bytes(at) >= DISK_MOVE_BYTES_MIN);
            large.min_by_key(|at| bytes(at).abs_diff(surplus))
        };
        relieve(board, from, Seat::share, |_| true, choose)
    });
}

/// Prefers the topics of which the target has the fewest replicas, so that a new broker gets its part of each topic's load.
pub(super) fn counts(board: &mut Board<'_>) {
    let gap = gap(board, |it| it.held.len());
    let load = |it: &Seat| it.held.len() as f64;
    level(board, Goal::Counts, load, |board, from| {
        let is_lighter = |it: &Seat| it.held.len() + gap <= board.seats[from].held.len();
        let choose = |to: usize, possible: Vec<usize>| {
            let mut surplus = vec![0_i32; board.topics.len()];
            for (seat, step) in [(from, 1), (to, -1)] {
                for at in &board.seats[seat].held {
                    surplus[board.entries[*at].topic] += step;
                }
            }
            possible.into_iter().min_by_key(|at| {
                let entry = &board.entries[*at];
                (Reverse(surplus[entry.topic]), entry.bytes)
            })
        };
        relieve(board, from, load, is_lighter, choose)
    });
}

/// The smallest difference between two brokers that is worth a move.
fn gap(board: &Board<'_>, count: fn(&Seat) -> usize) -> usize {
    let all: usize = board.open().map(|it| count(&board.seats[it])).sum();
    2 + all / board.open().count().max(1) / COUNT_TOLERANCE_DIVISOR
}

/// Takes replicas from the brokers with the most load, as long as `find` has a partition and a seat for it.
fn level(
    board: &mut Board<'_>,
    goal: Goal,
    load: fn(&Seat) -> f64,
    find: impl Fn(&Board<'_>, usize) -> Option<(usize, usize)>,
) {
    let mut sources = Vec::from_iter(board.open());
    while !board.is_full() {
        sources.sort_by(|a, b| load(&board.seats[*a]).total_cmp(&load(&board.seats[*b])));
        let Some(&from) = sources.last() else {
            return;
        };
        match find(board, from) {
            Some((at, to)) => board.replace(at, from, to, goal),
            None => drop(sources.pop()),
        }
    }
}

/// A partition of a broker, and the seat with the least load that can take it. `choose` gets a seat and the partitions that fit.
fn relieve(
    board: &Board<'_>,
    from: usize,
    load: fn(&Seat) -> f64,
    is_lighter: impl Fn(&Seat) -> bool,
    choose: impl Fn(usize, Vec<usize>) -> Option<usize>,
) -> Option<(usize, usize)> {
    let welcome = board.welcome_share();
    let is_target = |it: &Seat| is_lighter(it) && it.fits(0, welcome);
    let mut targets = Vec::from_iter(board.open().filter(|it| is_target(&board.seats[*it])));
    targets.sort_by(|a, b| load(&board.seats[*a]).total_cmp(&load(&board.seats[*b])));
    // Racks of different sizes stay uneven for ever. That must not cost a search for each pair of brokers.
    let mut closed_racks = BTreeSet::new();
    targets.into_iter().find_map(|to| {
        let seat = &board.seats[to];
        if closed_racks.contains(&seat.rack) {
            return None;
        }
        let keeps_racks = |at: &usize| {
            let neighbours = |it| board.neighbours(board.replicas(*at), from, it);
            neighbours(to) <= neighbours(from) && may_copy(board, *at)
        };
        let held = board.seats[from].held.iter().copied();
        let mut possible = Vec::from_iter(held.filter(keeps_racks));
        if possible.is_empty() {
            closed_racks.insert(seat.rack);
        }
        possible.retain(|at| {
            !board.replicas(*at).contains(&to) && seat.fits(board.entries[*at].bytes, welcome)
        });
        let possible = Some(possible).filter(|it| !it.is_empty())?;
        Some((choose(to, possible)?, to))
    })
}

/// Balance is never worth a pause of writes.
fn may_copy(board: &Board<'_>, at: usize) -> bool {
    board.entries[at].is_free() && !board.pauses(at, 1)
}

/// Changes only the order of replicas. Moves that also spread a topic come first, or a busy topic could stay on one broker.
pub(super) fn leaders(board: &mut Board<'_>) {
    let gap = gap(board, |it| it.leaders);
    let moves_max = board.wishes.moves_max.saturating_mul(LEADERS_PER_MOVE);
    for spreads_topic in [true, false] {
        let (mut first, mut of_topic) = (0, vec![0_usize; board.seats.len()]);
        for topic in board.topics {
            let entries = first..first + topic.partitions.len();
            first = entries.end;
            of_topic.fill(0);
            for leader in entries.clone().filter_map(|at| board.replicas(at).first()) {
                of_topic[*leader] += 1;
            }
            for at in entries {
                if board.plan.moves.len() >= moves_max {
                    return;
                }
                let to = next_leader(board, at, gap, &of_topic);
                let from = || board.replicas(at)[0];
                if let Some(to) =
                    to.filter(|to| !spreads_topic || of_topic[*to] + 2 <= of_topic[from()])
                {
                    of_topic[from()] -= 1;
                    of_topic[to] += 1;
                    let mut target = board.replicas(at).to_vec();
                    target.sort_by_key(|it| *it != to);
                    board.assign(at, &target, Goal::Leaders);
                }
            }
        }
        if !board.plan.moves.is_empty() {
            return;
        }
    }
}

fn next_leader(board: &Board<'_>, at: usize, gap: usize, of_topic: &[usize]) -> Option<usize> {
    let (from, others) = board.replicas(at).split_first()?;
    let leaders = |it: usize| board.seats[it].leaders;
    let is_lighter = |it: &usize| board.seats[*it].is_open && leaders(*it) + gap <= leaders(*from);
    let lighter = others.iter().copied().filter(is_lighter);
    let best = lighter.min_by_key(|it| (of_topic[*it], leaders(*it)));
    best.filter(|_| board.entries[at].is_free())
}
