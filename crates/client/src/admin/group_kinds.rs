//! The requests that depend on the kind of a group: the offsets of share groups, and the lag.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::admin::groups::Group;
use crate::leaders::{Place, Topic};
use crate::metadata::topic_name::SHARE_GROUP_STATE;
use crate::offsets::places;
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

/// A broker waits at least twice as long for a share coordinator that is offline or loading, and then responds without its offsets.
const SHARE_ANSWER_HELD_MIN: Duration = Duration::from_secs(5);

/// After this many slow responses in a row that lack an offset, a share coordinator counts as offline.
const SHARE_ANSWERS_HELD_MAX: usize = 2;

pub(super) type SharePartitions = BTreeMap<Place, Option<Share>>;

/// The progress of a share group in a partition.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// The oldest record that is not done.
    pub start: i64,
    /// The records that are not done, if the broker counts them. Some after `start` may be done.
    pub lag: Option<i64>,
}

/// The offsets of a group, as far as they can be read now.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct KnownOffsets {
    pub offsets: BTreeMap<Place, i64>,
    /// The partitions for which the broker returns an error instead of a share group's start offset, usually for lack of a leader.
    pub withheld: BTreeSet<Place>,
}

impl KnownOffsets {
    /// The partitions in which the group has an offset, known or not.
    pub fn places(&self) -> impl Iterator<Item = &Place> {
        self.offsets.keys().chain(&self.withheld)
    }

    /// Fails if an offset in these topics is withheld.
    pub fn require(&self, topics: &[Topic]) -> Result<(), ClientError> {
        let mut all = topics.iter().flat_map(places);
        match all.find(|it| self.withheld.contains(it)) {
            Some((name, index)) => Err(ClientError::not_yet(
                format!("reading the group's offset in {name}-{index}"),
                "its leader does not respond to the group's coordinator",
            )),
            None => Ok(()),
        }
    }
}

/// A broker's response about a share group.
#[derive(Debug, Default)]
struct ShareResponse {
    partitions: SharePartitions,
    /// The partitions with an error.
    withheld: BTreeSet<Place>,
    took: Duration,
}

impl ShareResponse {
    /// True if a partition of a needed topic has neither a start offset nor an error.
    fn lacks_offset(&self, is_needed: &dyn Fn(&str) -> bool) -> bool {
        let mut all = self.partitions.iter();
        all.any(|(place, it)| it.is_none() && is_needed(&place.0) && !self.withheld.contains(place))
    }

    fn shares(&self) -> impl Iterator<Item = (Place, Share)> {
        let all = self.partitions.iter();
        all.filter_map(|(place, it)| Some((place.clone(), (*it)?)))
    }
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
    /// The progress of a share group. Other groups have none, and partitions without a start offset are missing. It fails if the
    /// broker reports an error for a partition, or if an offline share coordinator may be the reason for a missing start offset.
    pub fn shares(&mut self, group: &Group) -> Result<BTreeMap<Place, Share>, ClientError> {
        self.shares_in(group, &[])
    }

    /// The same for a caller that needs only the progress in `topics`. The result may have others, too. No topics means all.
    pub(super) fn shares_in(
        &mut self,
        group: &Group,
        topics: &[Topic],
    ) -> Result<BTreeMap<Place, Share>, ClientError> {
        let names = BTreeSet::from_iter(topics.iter().map(|it| it.name.as_str()));
        let is_needed = |name: &str| names.is_empty() || names.contains(name);
        let response = self.verified_shares(group, &is_needed, &is_needed)?;
        Ok(response.shares().collect())
    }

    /// The offsets of a group of any kind, for a plan. Unlike [`committed_by`](Self::committed_by), it does not wait for leaders.
    #[doc(hidden)]
    pub fn known_offsets(&mut self, group: &Group) -> Result<KnownOffsets, ClientError> {
        if !group.is_share() {
            return Ok(KnownOffsets {
                offsets: self.committed_by(group)?,
                withheld: BTreeSet::new(),
            });
        }
        let response = self.verified_shares(group, &|_| true, &|_| false)?;
        let starts = response.shares().map(|(place, it)| (place, it.start));
        let offsets = starts.collect();
        Ok(KnownOffsets {
            offsets,
            withheld: response.withheld,
        })
    }

    /// Fails if an offline share coordinator may hide an offset in a needed topic, or if a topic that must have leaders has an error.
    fn verified_shares(
        &mut self,
        group: &Group,
        is_needed: &dyn Fn(&str) -> bool,
        needs_leaders: &dyn Fn(&str) -> bool,
    ) -> Result<ShareResponse, ClientError> {
        let response = first_credible(is_needed, || {
            let response = self.read_shares(group, needs_leaders)?;
            match response.lacks_offset(is_needed) && self.lacks_share_coordinator()? {
                true => Err(offline_share_coordinator(group)),
                false => Ok(response),
            }
        })?;
        response.ok_or_else(|| offline_share_coordinator(group))
    }

    /// True if the user sees a partition of the share coordinators' topic that has no leader that answers.
    fn lacks_share_coordinator(&mut self) -> Result<bool, ClientError> {
        let topics = self.topics()?;
        let states = topics.iter().find(|it| it.name == SHARE_GROUP_STATE);
        Ok(states.is_some_and(|topic| topic.partitions.iter().any(|it| !self.is_up(it.leader))))
    }

    /// The progress of a share group, with `None` for a partition that has no start offset yet, or that cannot be read.
    pub(super) fn share_partitions(
        &mut self,
        group: &Group,
    ) -> Result<SharePartitions, ClientError> {
        Ok(self.read_shares(group, &|_| false)?.partitions)
    }

    /// The whole response. It fails if a partition of a needed topic has an error.
    fn read_shares(
        &mut self,
        group: &Group,
        is_needed: &dyn Fn(&str) -> bool,
    ) -> Result<ShareResponse, ClientError> {
        if !group.is_share() {
            return Ok(ShareResponse::default());
        }
        let read = self.retry(|cluster| {
            let described = cluster.at_group(group, |client| {
                match describe_shares(client, group, is_needed) {
                    Err(slow @ ClientError::Slow { .. }) => Ok(Err(slow)),
                    described => described.map(Ok),
                }
            })?;
            // The broker that holds the request is not at fault then, and would hold another one just as long.
            let is_held = described.is_err()
                && matches!(cluster.lacks_share_coordinator(), Ok(true))
                && cluster.is_up(group.node);
            match is_held {
                true => Ok(None),
                false => described.map(Some),
            }
        })?;
        read.ok_or_else(|| offline_share_coordinator(group))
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
            let described = describe_shares(client, group, &|_| false);
            client.set_timeout(timeout);
            match described {
                Err(ClientError::Slow { .. }) => Ok(None),
                described => described.map(|it| Some(it.partitions)),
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

/// The first response that was not held for a share coordinator. The delay is the only sign of that for a user who may not describe
/// the share coordinators' topic. A stall or a failover delays one response, but an offline coordinator delays all of them.
fn first_credible(
    is_needed: &dyn Fn(&str) -> bool,
    mut read: impl FnMut() -> Result<ShareResponse, ClientError>,
) -> Result<Option<ShareResponse>, ClientError> {
    for _ in 0..SHARE_ANSWERS_HELD_MAX {
        let response = read()?;
        if response.took <= SHARE_ANSWER_HELD_MIN || !response.lacks_offset(is_needed) {
            return Ok(Some(response));
        }
    }
    Ok(None)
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

fn describe_shares(
    client: &mut Client,
    group: &Group,
    is_needed: &dyn Fn(&str) -> bool,
) -> Result<ShareResponse, ClientError> {
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: &group.name,
            topics: None,
        }],
    };
    let began = Instant::now();
    let answer = client.send(&request)?;
    let took = began.elapsed();
    let response: DescribeShareGroupOffsetsResponse<'_> = answer.read()?;
    let read = partitions_in(&response, is_needed)?;
    Ok(ShareResponse { took, ..read })
}

/// A broker withholds the start offset of a partition whose leader does not report its end, and returns that error instead.
fn partitions_in(
    response: &DescribeShareGroupOffsetsResponse<'_>,
    is_needed: &dyn Fn(&str) -> bool,
) -> Result<ShareResponse, ClientError> {
    let mut read = ShareResponse::default();
    for described in &response.groups {
        let what = || format!("reading the offsets of the group {}", described.group_id);
        check_with(described.error_code, described.error_message, what)?;
        for topic in &described.topics {
            for it in &topic.partitions {
                if is_needed(topic.topic_name) {
                    check_with(it.error_code, it.error_message, || {
                        format!("{} in {}-{}", what(), topic.topic_name, it.partition_index)
                    })?;
                }
                let (start, lag) = (it.start_offset, Some(it.lag).filter(|lag| *lag >= 0));
                let place = (topic.topic_name.to_owned(), it.partition_index);
                if it.error_code != 0 {
                    read.withheld.insert(place.clone());
                }
                read.partitions.insert(
                    place,
                    (it.error_code == 0 && start >= 0).then_some(Share { start, lag }),
                );
            }
        }
    }
    Ok(read)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::ErrorCode;
    use crate::protocol::messages::describe_share_group_offsets::{
        DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
        DescribeShareGroupOffsetsResponseTopic,
    };

    #[test]
    fn the_error_of_a_needed_partition_is_not_a_missing_offset() {
        let partition = DescribeShareGroupOffsetsResponsePartition {
            start_offset: -1,
            error_code: ErrorCode::LeaderNotAvailable.code(),
            ..Default::default()
        };
        let topic = DescribeShareGroupOffsetsResponseTopic {
            topic_name: "orders",
            partitions: vec![partition],
            ..Default::default()
        };
        let group = DescribeShareGroupOffsetsResponseGroup {
            group_id: "workers",
            topics: vec![topic],
            ..Default::default()
        };
        let response = DescribeShareGroupOffsetsResponse {
            groups: vec![group],
            ..Default::default()
        };
        let error = partitions_in(&response, &|it| it == "orders").unwrap_err();
        assert!(error.is(ErrorCode::LeaderNotAvailable), "{error}");
        let read = partitions_in(&response, &|it| it == "other").unwrap();
        let place = ("orders".to_owned(), 0);
        assert!(read.partitions[&place].is_none() && read.withheld.contains(&place));
        assert!(!read.lacks_offset(&|_| true));
    }

    #[test]
    fn one_slow_response_does_not_mean_that_a_share_coordinator_is_offline() {
        for (seconds, expected) in [([0, 10], Some(0)), ([6, 1], Some(1)), ([10, 10], None)] {
            let mut seconds = seconds.into_iter();
            let read = || {
                Ok(ShareResponse {
                    partitions: SharePartitions::from([(("idle".to_owned(), 0), None)]),
                    withheld: BTreeSet::new(),
                    took: Duration::from_secs(seconds.next().unwrap()),
                })
            };
            let response = first_credible(&|_| true, read).unwrap();
            assert_eq!(response.map(|it| it.took.as_secs()), expected);
        }
    }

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
