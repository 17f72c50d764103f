//! The requests that depend on the kind of a group: the offsets of share groups, and the lag.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::admin::groups::Group;
use crate::leaders::Place;
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::protocol::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use crate::protocol::messages::describe_share_group_offsets::DescribeShareGroupOffsetsRequestGroup;
use crate::protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use crate::{Client, ClientError, Cluster, check_with};

/// Faster responses do not count as a wait, so an overview reads any number of healthy share groups.
const SHARE_ANSWER_USUAL_MAX: Duration = Duration::from_secs(1);

/// With less time than this, a request would fail even if its share coordinators are up.
const SHARE_LIMIT_MIN: Duration = Duration::from_millis(100);

pub(super) type SharePartitions = BTreeMap<Place, Option<Share>>;

/// The progress of a share group in a partition.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// The oldest record that is not done.
    pub start: i64,
    /// The records that are not done, if the broker counts them. Some after `start` may be done.
    pub lag: Option<i64>,
}

impl Group {
    pub fn is_share(&self) -> bool {
        self.kind.eq_ignore_ascii_case("share")
    }

    /// Brokers before Kafka 3.8 have only classic groups, and name no kind.
    pub(super) fn is_classic(&self) -> bool {
        self.kind.is_empty() || self.kind.eq_ignore_ascii_case("classic")
    }
}

impl Cluster {
    /// The progress of a share group. Other groups have none, and partitions without a start offset are missing. It fails if an
    /// offline share coordinator may be the reason, because the broker's response is the same.
    pub fn shares(&mut self, group: &Group) -> Result<BTreeMap<Place, Share>, ClientError> {
        let all = self.share_partitions(group)?;
        if all.values().any(Option::is_none) && self.lacks_share_coordinator()? {
            return Err(offline_share_coordinator(group));
        }
        let known = all.into_iter().filter_map(|(place, it)| Some((place, it?)));
        Ok(known.collect())
    }

    /// True if the user sees a partition of the share coordinators' topic that has no leader that answers.
    fn lacks_share_coordinator(&mut self) -> Result<bool, ClientError> {
        let topics = self.topics()?;
        let states = topics.iter().find(|it| it.name == SHARE_GROUP_STATE);
        Ok(states.is_some_and(|topic| topic.partitions.iter().any(|it| !self.is_up(it.leader))))
    }

    /// The same with `None` for a partition that has no start offset yet, or whose share coordinator does not answer.
    pub(super) fn share_partitions(
        &mut self,
        group: &Group,
    ) -> Result<SharePartitions, ClientError> {
        if !group.is_share() {
            return Ok(SharePartitions::new());
        }
        let shares = self.at_group(group, |client| describe_shares(client, group));
        let is_slow = matches!(shares, Err(ClientError::Slow { .. }));
        // The broker that holds the request is not at fault then.
        if is_slow && self.is_up(group.node) && matches!(self.lacks_share_coordinator(), Ok(true)) {
            return Err(offline_share_coordinator(group));
        }
        shares
    }

    /// The same for an overview, or `None` if the offsets do not come in time. A broker holds each request for 10 seconds while a
    /// share coordinator is offline, so all groups of an overview share one timeout.
    pub(super) fn survey_shares(
        &mut self,
        group: &Group,
    ) -> Result<Option<SharePartitions>, ClientError> {
        let (timeout, began) = (self.timeout(), Instant::now());
        let Some(limit) = share_limit(timeout, self.share_wait) else {
            return Ok(None);
        };
        let shares = self.at_group(group, |client| {
            client.set_timeout(limit);
            let described = describe_shares(client, group);
            client.set_timeout(timeout);
            match described {
                Err(ClientError::Slow { .. }) => Ok(None),
                described => described.map(Some),
            }
        });
        let (is_late, waited) = (matches!(shares, Ok(None)), began.elapsed());
        if is_late || waited > SHARE_ANSWER_USUAL_MAX {
            self.share_wait += waited;
        }
        if is_late && self.is_cut_off() {
            self.replace_first(|_| None::<()>);
        }
        shares
    }

    /// The records that a group has not finished, in each partition whose end is known.
    pub fn lags(
        &mut self,
        group: &Group,
        offsets: &BTreeMap<Place, i64>,
        ends: &BTreeMap<Place, i64>,
    ) -> Result<BTreeMap<Place, i64>, ClientError> {
        let shares = self.shares(group)?;
        let lag = |(place, offset): (&Place, &i64)| {
            let distance = (ends.get(place)? - offset).max(0);
            let counted = shares.get(place).and_then(|share| share.lag);
            Some((place.clone(), counted.unwrap_or(distance)))
        };
        Ok(offsets.iter().filter_map(lag).collect())
    }

    /// Moves the start offsets of a share group.
    pub fn move_shares(
        &mut self,
        group: &Group,
        offsets: &BTreeMap<Place, i64>,
    ) -> Result<(), ClientError> {
        let mut topics: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for ((topic, partition), offset) in offsets {
            topics
                .entry(topic)
                .or_default()
                .push(AlterShareGroupOffsetsRequestPartition {
                    partition_index: *partition,
                    start_offset: *offset,
                });
        }
        let topic = |(topic_name, partitions)| AlterShareGroupOffsetsRequestTopic {
            topic_name,
            partitions,
        };
        let request = AlterShareGroupOffsetsRequest {
            group_id: &group.name,
            topics: topics.into_iter().map(topic).collect(),
        };
        self.at_group(group, |client| {
            let answer = client.send(&request)?;
            let response: AlterShareGroupOffsetsResponse<'_> = answer.read()?;
            let what = || format!("moving the offsets of the group {}", group.name);
            check_with(response.error_code, response.error_message, what)?;
            let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
            partitions.try_for_each(|it| check_with(it.error_code, it.error_message, what))
        })
    }
}

/// The time limit for the next share group of an overview. It gets a third of the rest, which leaves time for the groups after it.
fn share_limit(timeout: Duration, waited: Duration) -> Option<Duration> {
    let limit = timeout.saturating_sub(waited) / 3;
    (waited.is_zero() || limit >= SHARE_LIMIT_MIN).then_some(limit.max(SHARE_LIMIT_MIN))
}

fn offline_share_coordinator(group: &Group) -> ClientError {
    let what = format!("reading the offsets of the group {}", group.name);
    ClientError::not_yet(what, "a share coordinator is offline")
}

fn describe_shares(client: &mut Client, group: &Group) -> Result<SharePartitions, ClientError> {
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: &group.name,
            topics: None,
        }],
    };
    let what = || format!("reading the offsets of the group {}", group.name);
    let answer = client.send(&request)?;
    let response: DescribeShareGroupOffsetsResponse<'_> = answer.read()?;
    let mut shares = SharePartitions::new();
    for described in &response.groups {
        check_with(described.error_code, described.error_message, what)?;
        for topic in &described.topics {
            for it in &topic.partitions {
                let (start, lag) = (it.start_offset, Some(it.lag).filter(|lag| *lag >= 0));
                shares.insert(
                    (topic.topic_name.to_owned(), it.partition_index),
                    (it.error_code == 0 && start >= 0).then_some(Share { start, lag }),
                );
            }
        }
    }
    Ok(shares)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_share_groups_waits_for_one_timeout() {
        for (timeout_ms, expected) in [(150, 1), (3_000, 6), (10_000, 9)] {
            let timeout = Duration::from_millis(timeout_ms);
            let (mut waited, mut requests) = (Duration::ZERO, 0);
            while let Some(limit) = share_limit(timeout, waited) {
                waited += limit;
                requests += 1;
            }
            assert_eq!((waited <= timeout, requests), (true, expected));
        }
    }
}
