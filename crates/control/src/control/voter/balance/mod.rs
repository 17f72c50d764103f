//! The reassignments that the active controller makes by itself: drains, missing replicas and balance.
//!
//! Moves run in rounds, and the next round is planned when one has ended. The metadata log has all that must outlast this
//! controller: the settings, the cordons, the reassignments and their throttles.
//!
//! | to see | look at |
//! | --- | --- |
//! | when a round is planned and begun, and the removal of drained brokers | [`balancer`] |
//! | the moves that run: their throttles, and their cancellation | [`round`] |
//! | the work that looks at all partitions; its thread and its connections | [`survey`], [`scout`] |
//! | the log lines | [`story`] |

mod balancer;
mod limits;
mod round;
mod scout;
mod story;
mod survey;
#[cfg(test)]
mod tests;

pub(super) use balancer::Balancer;
