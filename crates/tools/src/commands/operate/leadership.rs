//! Asks the controller for elections.

use ringlog_client::leaders::{Partition, Place};
use ringlog_client::routes::by_topic;
use ringlog_client::{ClientError, Cluster, check_with};

use crate::protocol::ErrorCode;
use crate::protocol::messages::elect_leaders::TopicPartitions;
use crate::protocol::messages::{ElectLeadersRequest, ElectLeadersResponse};

/// Kafka's controller refuses a request that needs more than 10,000 records.
pub(super) const PARTITIONS_PER_REQUEST: usize = 1000;

/// True if the preferred leader could lead, but does not.
pub(super) fn has_other_leader(partition: &Partition) -> bool {
    let preferred = partition.replicas.first();
    preferred.is_some_and(|it| {
        partition.leader >= 0 && *it != partition.leader && partition.isr.contains(it)
    })
}

/// Holds all elections, even if one fails.
pub fn elect(cluster: &mut Cluster, places: &[Place], is_unclean: bool) -> Result<(), ClientError> {
    let mut places = Vec::from_iter(places.iter().map(|it| (it.0.as_str(), it.1)));
    places.sort_unstable();
    let mut result = Ok(());
    for places in places.chunks(PARTITIONS_PER_REQUEST) {
        let request = ElectLeadersRequest {
            election_type: is_unclean.into(),
            topic_partitions: Some(
                by_topic(places)
                    .map(|(topic, partitions)| TopicPartitions { topic, partitions })
                    .collect(),
            ),
            timeout_ms: cluster.timeout_ms(),
        };
        let answer = cluster.ask(&request)?;
        let response: ElectLeadersResponse<'_> = answer.read()?;
        check_with(response.error_code, None, || "electing leaders".to_owned())?;
        for topic in &response.replica_election_results {
            for it in topic
                .partition_result
                .iter()
                .filter(|it| it.error_code != ErrorCode::ElectionNotNeeded.code())
            {
                let what = || format!("electing a leader for {}-{}", topic.topic, it.partition_id);
                result = result.and(check_with(it.error_code, it.error_message, what));
            }
        }
    }
    result
}
