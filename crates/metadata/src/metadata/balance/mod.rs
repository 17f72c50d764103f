//! Chooses the next few reassignments of a cluster. The input is plain data, so it may describe any Kafka cluster.
//!
//! The caller carries out the moves of a [`Plan`], and asks again when they have ended. A move improves its [`Goal`] and
//! worsens no earlier one. So the plans end, and none undoes another.

mod board;
mod even;
mod needs;
#[cfg(test)]
mod tests;
mod types;

use board::Board;
pub use ringlog_config::reassign::Wishes;
pub use types::{Broker, Goal, Move, Obstacle, Partition, Place, Plan, Rest, Topic, pauses_writes};

/// The next moves. A replica on a broker that is not in `brokers` counts as one on a cordoned broker that is down.
pub fn plan(brokers: &[Broker], topics: &[Topic<'_>], wishes: Wishes) -> Plan {
    let mut board = Board::new(brokers, topics, wishes);
    if matches!(board.plan.rest, Some((Rest::Reassigning, _))) {
        return board.plan;
    }
    // Only the replacement of a lost replica is worth more load on a cluster that is not healthy.
    needs::replace_lost(&mut board);
    if board.plan.rest.is_some() {
        return board.plan;
    }
    needs::drain_and_add(&mut board);
    for improve in [even::racks, even::disks, even::counts, even::leaders] {
        if wishes.balances && board.plan.moves.is_empty() {
            improve(&mut board);
        }
    }
    board.plan
}
