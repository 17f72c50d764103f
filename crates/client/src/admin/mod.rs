//! The reads and changes that the command line and the console share. Nothing here prints.

pub mod cluster_links;
mod coordinators;
pub mod group_kinds;
pub mod groups;
pub mod health;
pub mod lags;
pub mod letters;
pub mod members;
mod originals;
pub mod reassignments;
pub mod redrive;
pub mod redriven;
pub mod roster;
pub mod settings;
pub mod sizes;
pub mod tiers;
pub mod topic_changes;
