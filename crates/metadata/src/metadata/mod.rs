//! Cluster metadata: the image that the records of the metadata log build, and the decisions that create new records.
//!
//! A change begins as a request to the [`controller`]. It answers as Kafka's controller would, and returns [`Record`](crate::kraft::Record)s.
//! The control thread writes them to the metadata log, applies them to the [`ClusterImage`] and sends the new image to
//! every shard. This module uses no clock, no files and no random numbers.

mod apply;
#[doc(hidden)]
pub mod balance;
mod carried;
pub mod controller;
mod decoys;
mod deleted_topics;
mod directories;
mod directory_users;
#[cfg(any(test, fuzzing))]
#[doc(hidden)]
pub mod fuzz;
mod handovers;
mod image;
mod links;
mod log_end;
mod membership;
mod nodes;
mod partition_record;
mod reconcile;
pub mod registry;
mod resource;
mod route;
mod snapshot;
mod spread;
mod tokens;
mod topic;
mod topics;
mod update;
#[doc(hidden)]
pub mod upgrade;

#[cfg(any(test, feature = "testing"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;

/// The settings of topics, groups and the broker.
pub mod config {
    pub use ringlog_config::*;
}

pub use apply::ApplyError;
pub use config::{ConsumerGroupSettings, StreamsGroupSettings};
pub use decoys::DECOY_KEY;
pub use directories::{INCOMPLETE, LOST, Places, is_named, relocate, relocated};
#[doc(hidden)]
pub use directory_users::DirectoryUser;
pub use image::{ApiRanges, Broker, ClusterImage, Endpoint, FEATURES, Feature, PLAINTEXT};
#[doc(hidden)]
pub use log_end::{LogEnd, most_complete};
pub use membership::own_incarnation;
#[doc(hidden)]
pub use membership::{
    compares_logs, is_own_incarnation, is_quick, is_ringlog, quick_incarnation, records_starts,
};
pub use nodes::{Node, Place};
pub use reconcile::{Change, Step, plan};
#[doc(hidden)]
pub use ringlog_config::topic_name;
pub use route::{Elsewhere, Route};
pub use tokens::{Token, Tokens, split_principal};
pub use topic::{PartitionInfo, Standing, Topic};
pub use update::{Changes, ImageUpdate};
