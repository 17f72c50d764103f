//! Asks leaders where their epochs end. That tells more than the high watermark does.

use std::collections::BTreeMap;

use ringlog_client::leaders::Topic;
use ringlog_client::routes::{Reach, Refusals, accepts};
use ringlog_client::{ClientError, Cluster};

use crate::protocol::messages::offset_for_leader_epoch::{
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use crate::protocol::messages::{
    MetadataResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
};

/// A leader epoch, and the offset after a record of it.
pub(super) type Mark = (i32, i64);

/// A partition whose leader lacks its marked record. After an unclean election, another record may have that offset.
pub(super) fn forked(
    cluster: &mut Cluster,
    topic: &Topic,
    marks: &BTreeMap<i32, Mark>,
    may_be_compacted: bool,
) -> Result<Option<i32>, ClientError> {
    let epochs = marks.iter().map(|(index, it)| (*index, it.0)).collect();
    let ends = ends(cluster, topic, &epochs)?;
    // A replica that has copied a compacted log may have no record of an epoch, and so not know it.
    let is_lost = |end: &Mark, mark: &Mark| end.1 < mark.1 || end.0 < mark.0 && !may_be_compacted;
    let mut marks = marks.iter();
    let forked = marks.find(|(index, mark)| ends.get(index).is_some_and(|end| is_lost(end, mark)));
    Ok(forked.map(|it| *it.0))
}

/// For an epoch of each of these partitions, the end of it or of the last one before it. Those that the leader cannot tell are missing.
pub(crate) fn ends(
    cluster: &mut Cluster,
    topic: &Topic,
    epochs: &BTreeMap<i32, i32>,
) -> Result<BTreeMap<i32, Mark>, ClientError> {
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
        let answer = leader.send(&request)?;
        let response: OffsetForLeaderEpochResponse<'_> = answer.read()?;
        let mut refused = Refusals::new();
        for it in response.topics.iter().flat_map(|it| &it.partitions) {
            let (place, said) = ((name, it.partition), (it.error_code, None));
            if accepts(&mut refused, place, said, "asking for the epochs of") && it.end_offset >= 0
            {
                found.insert(it.partition, (it.leader_epoch, it.end_offset));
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
        cluster.retry(|it| ringlog_client::leaders::ask(it.any()?, Some(&[&topic.name])))?;
    let response: MetadataResponse<'_> = answer.read()?;
    let partitions = response.topics.iter().flat_map(|it| &it.partitions);
    let epochs = partitions
        .map(|it| (it.partition_index, it.leader_epoch))
        .collect();
    let ends = ends(cluster, topic, &epochs)?.into_iter();
    Ok(ends.map(|(index, it)| (index, it.1)).collect())
}
