//! The positions of a consumer, and the committed offsets of its group.
//!
//! An automatic commit covers the answers that the client's host has acknowledged, and is made only for the client's next request.

use std::collections::{BTreeMap, BTreeSet};

use ringlog_client::Answer;
use ringlog_client::leaders::{Place, Topic};

use super::instance::Instance;
use crate::codes::{ILLEGAL_STATE, KAFKA_PASSING, of_client};
use crate::fault::{Fault, Result};
use crate::protocol::messages::offset_commit::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use crate::protocol::messages::offset_fetch::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use crate::protocol::messages::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse,
};
use crate::protocol::{ApiKey, ErrorCode};

/// The newest version of both requests that names topics.
const BY_NAME: i16 = 9;

/// Offsets, each with the text that a client keeps beside it.
pub(super) type Commits = BTreeMap<Place, (i64, String)>;

impl Instance<'_> {
    pub(super) fn commit_if_automatic(&mut self) -> Result<()> {
        if !self.settings.commits_itself || self.uncommitted.is_empty() {
            return Ok(());
        }
        unless_outsider(self.commit_as_member(&|it| it.positions_of(&mut it.uncommitted.iter())))
    }

    /// Commits positions that a seek or a reset has chosen. A rebalance would drop them, and they cover no record that the
    /// client still works on.
    pub(super) fn commit_choice(&mut self, places: &BTreeSet<Place>) -> Result<()> {
        if !self.settings.commits_itself {
            return Ok(());
        }
        let commits = self.positions_of(&mut places.intersection(&self.uncommitted));
        unless_outsider(self.commit(&commits))
    }

    pub(super) fn positions_of(&self, places: &mut dyn Iterator<Item = &Place>) -> Commits {
        let position = |place: &Place| {
            Some((
                place.clone(),
                ((*self.positions.get(place)?)?, String::new()),
            ))
        };
        places.filter_map(position).collect()
    }

    /// Commits in its present generation, in which it still has its partitions. Only if that is over, it joins again first.
    pub(super) fn commit_as_member(
        &mut self,
        commits: &dyn Fn(&Instance<'_>) -> Commits,
    ) -> Result<()> {
        if self.member.generation.is_none() {
            self.keep_up()?;
        }
        self.refresh_topics()?;
        match self.commit(&commits(self)) {
            Err(_) if self.is_subscribed() && self.member.must_join => {
                self.keep_up()?;
                self.commit(&commits(self))
            }
            committed => committed,
        }
    }

    fn commit(&mut self, commits: &Commits) -> Result<()> {
        let (group, id, all) = (
            self.group.clone(),
            self.member.id.clone(),
            Vec::from_iter(commits),
        );
        let topics = all.chunk_by(|a, b| a.0.0 == b.0.0).map(|of_topic| {
            let partitions =
                of_topic.iter().map(
                    |((_, index), (offset, text))| OffsetCommitRequestPartition {
                        partition_index: *index,
                        committed_offset: *offset,
                        committed_leader_epoch: -1,
                        committed_metadata: Some(text),
                    },
                );
            OffsetCommitRequestTopic {
                name: &of_topic[0].0.0,
                partitions: partitions.collect(),
                ..Default::default()
            }
        });
        let generation_id_or_member_epoch = self.member.generation.unwrap_or(-1);
        let request = OffsetCommitRequest {
            group_id: &group,
            generation_id_or_member_epoch,
            member_id: &id,
            retention_time_ms: -1,
            topics: topics.collect(),
            ..Default::default()
        };
        let first_error = |answer: &Answer| {
            let topics = answer.read::<OffsetCommitResponse<'_>>()?.topics;
            Ok(topics
                .iter()
                .flat_map(|it| &it.partitions)
                .map(|it| it.error_code)
                .find(|it| *it != 0)
                .unwrap_or(0))
        };
        if all.is_empty() {
            return Ok(());
        }
        match self.at_group((ApiKey::OffsetCommit, BY_NAME), &request, first_error) {
            Err(error) if error.is(ErrorCode::UnknownMemberId) && !self.is_subscribed() => {
                Err(Fault::new(
                    ILLEGAL_STATE,
                    format_args!(
                        "Illegal state: the group {group} has members, so only a consumer with a subscription can commit in it"
                    ),
                ))
            }
            answer => answer.map(drop).map_err(of_client),
        }?;
        for (place, (offset, _)) in commits {
            if self.positions.get(place) == Some(&Some(*offset)) {
                self.uncommitted.remove(place);
            }
        }
        Ok(())
    }

    /// Those of these partitions that have a committed offset.
    pub(super) fn committed(&mut self, places: &BTreeSet<Place>) -> Result<Commits> {
        let (group, all) = (self.group.clone(), Vec::from_iter(places));
        let topics = all.chunk_by(|a, b| a.0 == b.0);
        let topics = topics.map(|it| OffsetFetchRequestTopics {
            name: &it[0].0,
            partition_indexes: it.iter().map(|it| it.1).collect(),
            ..Default::default()
        });
        let groups = vec![OffsetFetchRequestGroup {
            group_id: &group,
            member_id: None,
            member_epoch: -1,
            topics: Some(topics.collect()),
        }];
        let first_error = |answer: &Answer| {
            let groups = answer.read::<OffsetFetchResponse<'_>>()?.groups;
            let of_partitions = groups
                .iter()
                .flat_map(|it| &it.topics)
                .flat_map(|it| &it.partitions)
                .map(|it| it.error_code);
            let is_error =
                |code: &i16| ![0, ErrorCode::UnknownTopicOrPartition.code()].contains(code);
            Ok(groups
                .iter()
                .map(|it| it.error_code)
                .chain(of_partitions)
                .find(is_error)
                .unwrap_or(0))
        };
        let request = OffsetFetchRequest {
            groups,
            require_stable: true,
            ..Default::default()
        };
        let answer = self
            .at_group((ApiKey::OffsetFetch, BY_NAME), &request, first_error)
            .map_err(of_client)?;
        let mut commits = Commits::new();
        for topic in answer
            .read::<OffsetFetchResponse<'_>>()
            .map_err(of_client)?
            .groups
            .iter()
            .flat_map(|it| &it.topics)
        {
            let known = topic
                .partitions
                .iter()
                .filter(|it| it.committed_offset >= 0);
            commits.extend(known.map(|it| {
                (
                    (topic.name.to_owned(), it.partition_index),
                    (
                        it.committed_offset,
                        it.metadata.unwrap_or_default().to_owned(),
                    ),
                )
            }));
        }
        Ok(commits)
    }

    /// Gives a position to each partition that exists and has a leader.
    pub(super) fn find_positions(&mut self) -> Result<()> {
        let exists = |place: &Place| {
            self.topics
                .get(&place.0)
                .is_some_and(|it| it.partition(place.1).is_some())
        };
        let mut open = BTreeSet::from_iter(
            self.positions
                .iter()
                .filter(|it| it.1.is_none() && exists(it.0))
                .map(|it| it.0.clone()),
        );
        if open.is_empty() {
            return Ok(());
        }
        for (place, (offset, _)) in self.committed(&open)? {
            if open.remove(&place) {
                self.positions.insert(place, Some(offset));
            }
        }
        self.reset(&open)
    }

    /// For partitions whose offset is missing, or outside the log.
    pub(super) fn reset(&mut self, places: &BTreeSet<Place>) -> Result<()> {
        let Some((topic, index)) = places.first() else {
            return Ok(());
        };
        let refused = || {
            Fault::new(
                ILLEGAL_STATE,
                format_args!(
                    "{topic}-{index} has no valid offset, and auto.offset.reset is none: set its position"
                ),
            )
        };
        self.move_to(places, self.settings.reset.ok_or_else(refused)?)?;
        // The next round repeats it, and reports a fault that lasts.
        let _ = self.briefly(|it| it.commit_choice(places));
        Ok(())
    }

    /// Moves to the start or to the end. Returns false if a partition has no leader.
    pub(super) fn move_to(&mut self, places: &BTreeSet<Place>, time: i64) -> Result<bool> {
        let narrowed = self.topics.values().map(|topic| {
            let partitions = topic
                .partitions
                .iter()
                .filter(|it| places.contains(&(topic.name.clone(), it.index)));
            Topic {
                partitions: partitions.cloned().collect(),
                name: topic.name.clone(),
                ..*topic
            }
        });
        let narrowed = Vec::from_iter(narrowed.filter(|it| !it.partitions.is_empty()));
        let offsets = self
            .ask(|it, cluster| cluster.readable_offsets(&narrowed, time, it.settings.isolation))
            .map_err(of_client)?;
        let is_complete = offsets.len() == places.len();
        if !is_complete {
            self.doubt_topics();
        }
        offsets
            .into_iter()
            .for_each(|(place, offset)| self.set_position(place, offset));
        Ok(is_complete)
    }

    pub(super) fn set_position(&mut self, place: Place, offset: i64) {
        if let Some(sending) = &mut self.sending {
            sending.positions.remove(&place);
        }
        if self
            .positions
            .get_mut(&place)
            .is_some_and(|it| it.replace(offset) != Some(offset))
        {
            self.uncommitted.insert(place);
        }
    }

    /// The client has set these positions itself.
    pub(super) fn keep_choice(&mut self, places: &BTreeSet<Place>) -> Result<()> {
        self.lost.retain(|it| !places.contains(it));
        self.commit_choice(places)
    }

    pub(super) fn seek(&mut self, places: &BTreeSet<Place>, time: i64) -> Result<()> {
        if self.move_to(places, time)? {
            self.keep_choice(places)
        } else {
            Err(Fault::new(
                KAFKA_PASSING,
                "A partition has no leader, so its position was not changed",
            ))
        }
    }
}

/// As in Kafka's client, a consumer with partitions of its own choice reads on while its group has members.
fn unless_outsider(committed: Result<()>) -> Result<()> {
    match committed {
        Err(fault) if fault.code == ILLEGAL_STATE => Ok(()),
        committed => committed,
    }
}
