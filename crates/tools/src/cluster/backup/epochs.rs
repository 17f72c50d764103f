//! Asks leaders where their epochs end. That tells more than the high watermark does.

use std::collections::BTreeMap;

use crate::cluster::nodes::{Cluster, Topic};
use crate::cluster::routes::{Reach, Refusals, accepts};
use crate::net::client::ClientError;
use crate::protocol::ApiKey;
use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use crate::protocol::messages::{
    MetadataResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
};

/// For an epoch of each of these partitions, the offset after its last record. Those that the leader cannot tell are missing.
pub(super) fn ends(
    cluster: &mut Cluster,
    topic: &Topic,
    epochs: &BTreeMap<i32, i32>,
) -> Result<BTreeMap<i32, i64>, ClientError> {
    let (name, mut found) = (topic.name.as_str(), BTreeMap::new());
    let open = Vec::from_iter(epochs.keys().map(|index| (name, *index)));
    cluster.at_leaders(&[topic], open, Reach::All, &mut |leader, led| {
        let partitions = led.iter().map(|&(_, partition)| OffsetForLeaderPartition {
            partition,
            current_leader_epoch: -1,
            leader_epoch: epochs[&partition],
        });
        let request = OffsetForLeaderEpochRequest {
            replica_id: -1,
            topics: vec![OffsetForLeaderTopic {
                topic: name,
                partitions: partitions.collect(),
            }],
        };
        let answer = leader.call(ApiKey::OffsetForLeaderEpoch, &request)?;
        let response: OffsetForLeaderEpochResponse<'_> = answer.read()?;
        let mut refused = Refusals::new();
        for it in response.topics.iter().flat_map(|it| &it.partitions) {
            let (place, said) = ((name, it.partition), (it.error_code, None));
            if accepts(&mut refused, place, said, "asking for the epochs of") && it.end_offset >= 0
            {
                found.insert(it.partition, it.end_offset);
            }
        }
        Ok(refused)
    })?;
    Ok(found)
}

/// The ends of the leaders' logs, with the records that their followers still lack.
pub(super) fn log_ends(
    cluster: &mut Cluster,
    topic: &Topic,
) -> Result<BTreeMap<i32, i64>, ClientError> {
    let answer =
        cluster.patiently(|it| crate::net::leaders::ask(it.any()?, Some(&[&topic.name])))?;
    let response: MetadataResponse<'_> = answer.read()?;
    let partitions = response.topics.iter().flat_map(|it| &it.partitions);
    let epochs = partitions
        .map(|it| (it.partition_index, it.leader_epoch))
        .collect();
    ends(cluster, topic, &epochs)
}
