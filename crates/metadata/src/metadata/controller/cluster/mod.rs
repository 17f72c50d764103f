//! The decisions that only a cluster needs. They are those of Kafka's controller, so that either can continue the other's log.
//!
//! | decision | file |
//! | --- | --- |
//! | the leader, the ISR and the eligible leaders after any change of a partition | [`change`] |
//! | registration, fencing, shutdown, failed directories | [`brokers`] |
//! | what leaders and brokers report of their replicas | [`reports`] |
//! | elections and reassignments | [`moves`] |
//! | elections that compare the logs of replicas | [`elections`] |
//! | the replicas of new partitions | [`stripes`] |
//! | the reassignments that the controller makes by itself, and their throttles | [`steering`], [`throttles`] |

mod brokers;
mod change;
mod elections;
mod moves;
mod reports;
pub mod steering;
pub(super) mod stripes;
pub mod throttles;

#[cfg(test)]
mod tests;

pub use brokers::{check_heartbeat, cordon, register_controller, unregister_controller};
#[doc(hidden)]
pub use elections::Elections;
pub use moves::{Election, Reassignment, ongoing_reassignment};
pub use reports::allocate_block;

use crate::base::NodeId;
use crate::kraft::Record;
use crate::metadata::image::ClusterImage;
use crate::metadata::resource;
use crate::protocol::ErrorCode;
use crate::protocol::messages::metadata_records::{ClearElrRecord, RegisterBrokerRecord};

/// What a decision about partitions depends on.
#[derive(Clone, Copy)]
pub struct Decider<'a> {
    pub image: &'a ClusterImage,
    /// False while a broker is fenced on mere suspicion. No topic then gets a leader that may lack records by its own setting.
    pub may_be_unclean: bool,
}

/// The registration of a broker that has sent a request with this epoch.
pub fn registered(
    image: &ClusterImage,
    broker: i32,
    epoch: i64,
) -> Result<&RegisterBrokerRecord, ErrorCode> {
    let known = image.registration(NodeId(broker));
    let current = known.filter(|it| it.broker_epoch == epoch);
    current.ok_or(ErrorCode::StaleBrokerEpoch)
}

/// The records that follow changed settings. Eligible leaders were chosen under the old `min.insync.replicas`.
pub(super) fn cleared_eligible(image: &ClusterImage, changes: &[Record]) -> Vec<Record> {
    let has_eligible = !image.is_alone() && image.has_eligible_leaders();
    let cleared = changes.iter().filter_map(|record| match record {
        Record::Config(it) if has_eligible && it.name == "min.insync.replicas" => {
            let topic_name = match it.resource_type {
                resource::TOPIC => it.resource_name.clone(),
                resource::BROKER => String::new(),
                _ => return None,
            };
            Some(Record::ClearElr(ClearElrRecord { topic_name }))
        }
        _ => None,
    });
    cleared.collect()
}
