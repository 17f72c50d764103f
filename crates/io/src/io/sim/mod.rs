//! The system of the simulation: time, tasks, disks and the network on one thread, all decided by a seed.

pub mod alarm;
pub mod blocking;
pub mod clock;
pub mod connect;
pub mod disk;
pub mod event;
pub mod executor;
pub mod fs;
pub mod listener;
mod medium;
pub mod random;
pub mod residency;
pub mod ring;
pub mod socket;
pub mod wire;
pub(super) mod worker;
