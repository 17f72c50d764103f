//! Converts the state of links to the messages of DescribeLinks and ProbeLink, and back.

use thiserror::Error;

use super::status::{
    AbortedByPromotion, Cut, FaultStatus, LinkStatus, PartitionStatus, Probe, ProbedTopic, Problem,
    SyncReport, TopicStatus, Verdict,
};
use crate::base::{LeaderEpoch, NodeId, Offset, PartitionIndex, ProducerId};
use crate::metadata::config::link::TopicState;
use crate::protocol::limits::STRING_BYTES_MAX;
use crate::protocol::messages::ringlog_describe_links::{
    AbortedTransaction, DescribedLink, DescribedSetting, LinkFault, LinkProblem, LinkSync,
    LinkedPartition, LinkedTopic,
};
use crate::protocol::messages::ringlog_probe_link::{
    RinglogProbeLinkResponse, SettingChange, SourceTopic,
};

/// An offset, a lag or an age that is not known.
const UNKNOWN: i64 = -1;

/// The codes of the verdicts.
const SKIP: i8 = 0;
const CREATE: i8 = 1;
const LINKED: i8 = 2;
const ADOPT: i8 = 3;

/// A broker of a later release has described a topic that this release could misjudge.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("the topic {topic:?} has the unknown link state {state:?}")]
pub struct UnknownState {
    topic: String,
    state: String,
}

impl LinkStatus {
    pub fn to_wire(&self) -> DescribedLink<'_> {
        let settings = self.settings.iter();
        let settings = settings.map(|(key, value)| DescribedSetting { key, value });
        DescribedLink {
            name: &self.name,
            settings: settings.collect(),
            topics: self.topics.iter().map(write_topic).collect(),
            sync: self.sync.as_ref().map(write_sync),
        }
    }

    pub fn from_wire(link: &DescribedLink<'_>) -> Result<LinkStatus, UnknownState> {
        let settings = link.settings.iter();
        let settings = settings.map(|it| (it.key.to_owned(), it.value.to_owned()));
        let topics = link.topics.iter().map(read_topic);
        Ok(LinkStatus {
            name: link.name.to_owned(),
            settings: settings.collect(),
            topics: topics.collect::<Result<_, _>>()?,
            sync: link.sync.as_ref().map(read_sync),
        })
    }
}

impl Probe {
    pub fn to_wire(&self) -> RinglogProbeLinkResponse<'_> {
        RinglogProbeLinkResponse {
            cluster_id: clipped(&self.cluster_id),
            topics: self.topics.iter().map(write_source_topic).collect(),
            ..Default::default()
        }
    }

    pub fn from_wire(response: &RinglogProbeLinkResponse<'_>) -> Probe {
        Probe {
            cluster_id: response.cluster_id.to_owned(),
            topics: response.topics.iter().map(read_source_topic).collect(),
        }
    }
}

fn write_topic(topic: &TopicStatus) -> LinkedTopic<'_> {
    let partitions = topic.partitions.iter();
    let partitions = partitions.map(|(index, it)| write_partition(*index, it));
    LinkedTopic {
        name: &topic.name,
        topic_id: topic.id,
        state: topic.state.name(),
        partition_count: i32::try_from(topic.partition_count).unwrap_or(i32::MAX),
        partitions: partitions.collect(),
    }
}

fn read_topic(topic: &LinkedTopic<'_>) -> Result<TopicStatus, UnknownState> {
    let state = TopicState::named(topic.state).ok_or_else(|| UnknownState {
        topic: topic.name.to_owned(),
        state: topic.state.to_owned(),
    })?;
    // A partition beyond the count would stand in for one that is missing.
    let exists = |it: &&LinkedPartition<'_>| (0..topic.partition_count).contains(&it.partition);
    let partitions = topic.partitions.iter().filter(exists);
    let partitions = partitions.map(|it| (PartitionIndex(it.partition), read_partition(it)));
    Ok(TopicStatus {
        name: topic.name.to_owned(),
        id: topic.topic_id,
        state,
        partition_count: usize::try_from(topic.partition_count).unwrap_or(0),
        partitions: partitions.collect(),
    })
}

fn write_partition(index: PartitionIndex, status: &PartitionStatus) -> LinkedPartition<'_> {
    let aborted = status.aborted.iter().map(|it| AbortedTransaction {
        producer_id: it.producer.get(),
        first_offset: it.first_offset.get(),
    });
    LinkedPartition {
        partition: index.get(),
        leader_epoch: status.leader_epoch.get(),
        log_start: status.log_start.get(),
        last_stable: status.last_stable.get(),
        high_watermark: status.high_watermark.get(),
        log_end: status.log_end.get(),
        source_end: status.source_end.map_or(UNKNOWN, Offset::get),
        heard_ms_ago: status.heard_ms_ago.unwrap_or(UNKNOWN),
        lag_records: status.lag_records.unwrap_or(UNKNOWN),
        lag_ms: status.lag_ms.unwrap_or(UNKNOWN),
        lost_offsets: status.lost_offsets,
        fault: status.fault.as_ref().map(|it| LinkFault {
            name: &it.name,
            message: clipped(&it.message),
            is_lasting: it.is_lasting,
            cut_offset: it.cut.map_or(UNKNOWN, |cut| cut.offset.get()),
            cut_epoch: it.cut.map_or(-1, |cut| cut.epoch.get()),
        }),
        copy_end: status.copy_end.map_or(UNKNOWN, Offset::get),
        aborted: aborted.collect(),
        is_writable: status.is_writable,
        lagging_replicas: status.lagging_replicas.iter().map(|it| it.get()).collect(),
    }
}

fn read_partition(partition: &LinkedPartition<'_>) -> PartitionStatus {
    let aborted = partition.aborted.iter().map(|it| AbortedByPromotion {
        producer: ProducerId(it.producer_id),
        first_offset: Offset(it.first_offset),
    });
    PartitionStatus {
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        log_start: Offset(partition.log_start),
        last_stable: Offset(partition.last_stable),
        high_watermark: Offset(partition.high_watermark),
        log_end: Offset(partition.log_end),
        source_end: known(partition.source_end).map(Offset),
        heard_ms_ago: known(partition.heard_ms_ago),
        lag_records: known(partition.lag_records),
        lag_ms: known(partition.lag_ms),
        lost_offsets: partition.lost_offsets,
        fault: partition.fault.as_ref().map(|it| FaultStatus {
            name: it.name.to_owned(),
            message: it.message.to_owned(),
            is_lasting: it.is_lasting,
            cut: known(it.cut_offset).map(|offset| Cut {
                offset: Offset(offset),
                epoch: LeaderEpoch(it.cut_epoch),
            }),
        }),
        copy_end: known(partition.copy_end).map(Offset),
        aborted: aborted.collect(),
        is_writable: partition.is_writable,
        lagging_replicas: Vec::from_iter(partition.lagging_replicas.iter().copied().map(NodeId)),
    }
}

fn write_sync(report: &SyncReport) -> LinkSync<'_> {
    let problems = report.problems.iter().map(|it| LinkProblem {
        kind: &it.kind,
        subject: clipped(&it.subject),
        message: clipped(&it.message),
    });
    LinkSync {
        node_id: report.node.get(),
        topics_ms_ago: report.topics_ms_ago.unwrap_or(UNKNOWN),
        offsets_ms_ago: report.offsets_ms_ago.unwrap_or(UNKNOWN),
        offsets_changed_ms_ago: report.offsets_changed_ms_ago.unwrap_or(UNKNOWN),
        groups: i32::try_from(report.groups).unwrap_or(i32::MAX),
        problems: problems.collect(),
    }
}

fn read_sync(sync: &LinkSync<'_>) -> SyncReport {
    let problems = sync.problems.iter().map(|it| Problem {
        kind: it.kind.to_owned(),
        subject: it.subject.to_owned(),
        message: it.message.to_owned(),
    });
    SyncReport {
        node: NodeId(sync.node_id),
        topics_ms_ago: known(sync.topics_ms_ago),
        offsets_ms_ago: known(sync.offsets_ms_ago),
        offsets_changed_ms_ago: known(sync.offsets_changed_ms_ago),
        groups: usize::try_from(sync.groups).unwrap_or(0),
        problems: problems.collect(),
    }
}

fn write_source_topic(topic: &ProbedTopic) -> SourceTopic<'_> {
    let (verdict, reason, changes) = match &topic.verdict {
        Verdict::Skip(reason) => (SKIP, reason.as_str(), Vec::new()),
        Verdict::Create => (CREATE, "", Vec::new()),
        Verdict::Linked => (LINKED, "", Vec::new()),
        Verdict::Adopt(changes) => {
            let changes = changes.iter().map(|(name, value)| SettingChange {
                name,
                value: value.as_deref(),
            });
            (ADOPT, "", changes.collect())
        }
    };
    let ends = topic.ends.iter().map(|it| it.map_or(UNKNOWN, Offset::get));
    SourceTopic {
        name: clipped(&topic.name),
        ends: ends.collect(),
        verdict,
        reason: clipped(reason),
        changes,
    }
}

fn read_source_topic(topic: &SourceTopic<'_>) -> ProbedTopic {
    let changes = topic.changes.iter();
    let changes = changes.map(|it| (it.name.to_owned(), it.value.map(str::to_owned)));
    ProbedTopic {
        name: topic.name.to_owned(),
        ends: topic.ends.iter().map(|it| known(*it).map(Offset)).collect(),
        verdict: match topic.verdict {
            SKIP => Verdict::Skip(topic.reason.to_owned()),
            CREATE => Verdict::Create,
            LINKED => Verdict::Linked,
            ADOPT => Verdict::Adopt(changes.collect()),
            _ => Verdict::Skip(
                "this release does not know the action that the broker plans for this topic"
                    .to_owned(),
            ),
        },
    }
}

fn known(figure: i64) -> Option<i64> {
    (figure >= 0).then_some(figure)
}

/// A message may repeat a long name from the source. That must not make the whole response fail.
fn clipped(text: &str) -> &str {
    &text[..text.floor_char_boundary(STRING_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::samples::{link, partition, report, topic};
    use crate::protocol::Message;
    use crate::protocol::messages::RinglogDescribeLinksResponse;

    fn transmitted(link: &LinkStatus) -> LinkStatus {
        let sent = RinglogDescribeLinksResponse {
            links: vec![link.to_wire()],
            ..Default::default()
        };
        let bytes = sent.to_bytes(0).unwrap();
        let received = RinglogDescribeLinksResponse::from_bytes(&bytes, 0).unwrap();
        LinkStatus::from_wire(&received.links[0]).unwrap()
    }

    #[test]
    fn a_status_survives_the_wire() {
        let fault = |cut| FaultStatus {
            name: "diverged".to_owned(),
            message: "why".to_owned(),
            is_lasting: true,
            cut,
        };
        let full = PartitionStatus {
            source_end: Some(Offset(5)),
            heard_ms_ago: Some(6),
            lost_offsets: 9,
            fault: Some(fault(Some(Cut {
                offset: Offset(0),
                epoch: LeaderEpoch(-1),
            }))),
            copy_end: Some(Offset(10)),
            aborted: vec![AbortedByPromotion {
                producer: ProducerId(11),
                first_offset: Offset(12),
            }],
            is_writable: true,
            lagging_replicas: vec![NodeId(14)],
            ..partition(13, Some((7, 8)))
        };
        let without_cut = PartitionStatus {
            fault: Some(fault(None)),
            ..partition(0, Some((0, 0)))
        };
        let partitions = [
            Some(full),
            None,
            Some(without_cut),
            Some(partition(1, None)),
        ];
        let topics = TopicState::ALL.map(|state| topic(state.name(), state, &partitions));
        let mut link = link(&topics);
        assert_eq!(transmitted(&link), link);
        link.sync = Some(report(3));
        assert_eq!(transmitted(&link), link);
    }

    #[test]
    fn a_message_that_is_too_long_is_clipped() {
        let (mut link, mut report) = (link(&[]), report(1));
        report.problems[0].message = "é".repeat(STRING_BYTES_MAX);
        link.sync = Some(report);
        let report = transmitted(&link).sync.unwrap();
        assert_eq!(report.problems[0].message.len(), STRING_BYTES_MAX - 1);
    }

    #[test]
    fn an_unknown_state_is_not_guessed() {
        let link = link(&[topic("t", TopicState::Copying, &[])]);
        let mut described = link.to_wire();
        described.topics[0].state = "reversed";
        assert!(LinkStatus::from_wire(&described).is_err());
    }

    #[test]
    fn a_probe_survives_the_wire() {
        let changes = vec![
            ("a".to_owned(), Some(String::new())),
            ("b".to_owned(), None),
        ];
        let verdicts = [
            Verdict::Create,
            Verdict::Linked,
            Verdict::Adopt(changes),
            Verdict::Skip("why".to_owned()),
        ];
        let topics = verdicts.map(|verdict| ProbedTopic {
            name: "t".to_owned(),
            ends: vec![Some(Offset(0)), None, Some(Offset(1 << 40))],
            verdict,
        });
        let probe = Probe {
            cluster_id: "source".to_owned(),
            topics: topics.into(),
        };
        let bytes = probe.to_wire().to_bytes(0).unwrap();
        let received = RinglogProbeLinkResponse::from_bytes(&bytes, 0).unwrap();
        assert_eq!(Probe::from_wire(&received), probe);
    }
}
