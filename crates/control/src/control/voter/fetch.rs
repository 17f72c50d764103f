//! Fetch and FetchSnapshot: how brokers, and voters that run Kafka, read the metadata log.
//!
//! They get only committed batches, and their fetches confirm nothing. But a voter of Kafka may have batches of its own, so its
//! position is compared with the whole log.

use super::apis::Api;
use super::error::CloseReason;
use super::limits::{BATCH_BYTES_MAX, CONTACTS_MAX, ELECTION_WAIT_MS_MAX, FETCH_WAIT_MS_MAX};
use super::machine::{Fetcher, Machine, Parked};
use super::shared::{Asked, Call, Frame};
use crate::base::{LeaderEpoch, NodeId, Offset};
use crate::kraft::{METADATA_TOPIC, SnapshotName};
use crate::metadata::topic_name::CLUSTER_METADATA;
use crate::protocol::messages::fetch::{
    EpochEndOffset, FetchPartition, FetchRequest, FetchResponse, FetchableTopicResponse,
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, SnapshotId,
};
use crate::protocol::messages::fetch_snapshot::{
    FetchSnapshotRequest, FetchSnapshotResponse, FetchedSnapshot, FetchedSnapshotId,
    FetchedSnapshotTopic, SnapshotLeader, SnapshotNodeEndpoint,
};
use crate::protocol::{ErrorCode, Records};
use crate::quorum::log::Fit;

impl Machine {
    pub(super) fn take_fetch(&mut self, call: Call) {
        match self.note_fetch(&call.asked) {
            Ok(None) => self.parked.push(Parked {
                call,
                arrived: self.now.mono,
                seen: None,
                deadline: self.now.mono,
            }),
            Ok(Some(error)) => {
                let frame = Api::Fetch.bare(&call.asked, error);
                call.answer(frame);
            }
            Err(why) => call.answer(Err(why)),
        }
    }

    /// Returns the error of a request that is not for this log.
    fn note_fetch(&mut self, asked: &Asked) -> Result<Option<ErrorCode>, CloseReason> {
        let request: FetchRequest<'_> = asked.decode()?;
        let Some(wanted) = metadata_partition(&request) else {
            return Ok(Some(ErrorCode::InvalidRequest));
        };
        if self.is_other_cluster(request.cluster_id) {
            return Ok(Some(ErrorCode::InconsistentClusterId));
        }
        let node = sender(&request);
        let epoch = LeaderEpoch(wanted.current_leader_epoch);
        if epoch > self.replica.epoch() && self.is_voter(node) {
            self.replica.hear_of(epoch, None);
        }
        let has_room = self.fetchers.len() < CONTACTS_MAX || self.fetchers.contains_key(&node);
        if self.check_leads(epoch).is_ok() && node.get() >= 0 && has_room {
            let (offset, earlier) = (
                Offset(wanted.fetch_offset),
                self.fetchers.get(&node).and_then(|it| it.caught_up),
            );
            let caught_up = (offset >= self.state.end())
                .then_some(self.now.wall)
                .or(earlier);
            self.fetchers.insert(
                node,
                Fetcher {
                    directory: wanted.replica_directory_id,
                    is_broker: is_ringlogs_broker(asked),
                    offset,
                    fetched: self.now,
                    caught_up,
                },
            );
        }
        Ok(None)
    }

    pub(super) fn serve_parked(&mut self) {
        let seen = Some((
            self.state.end(),
            self.replica.epoch(),
            self.replica.leader(),
            self.active.is_some(),
        ));
        for mut parked in std::mem::take(&mut self.parked) {
            let has_news = std::mem::replace(&mut parked.seen, seen) != seen
                || self.now.mono >= parked.deadline;
            match has_news
                .then(|| self.fetch(&mut parked).transpose())
                .flatten()
            {
                Some(frame) => parked.call.answer(frame),
                None => self.parked.push(parked),
            }
        }
    }

    /// The answer to a fetch. `None` while it should wait.
    fn fetch(&self, parked: &mut Parked) -> Result<Option<Vec<u8>>, CloseReason> {
        let (asked, log, committed) = (&parked.call.asked, self.replica.log(), self.state.end());
        let request: FetchRequest<'_> = asked.decode()?;
        let wanted = metadata_partition(&request).expect("it was checked on arrival");
        let theirs = SnapshotName {
            end: Offset(wanted.fetch_offset),
            epoch: LeaderEpoch(wanted.last_fetched_epoch),
        };
        let leader = self.leader_for(NodeId(-1), &asked.caller.listener);
        let mut data = PartitionData {
            high_watermark: -1,
            log_start_offset: log.start().get(),
            current_leader: LeaderIdAndEpoch {
                leader_id: leader.id,
                leader_epoch: leader.epoch,
            },
            ..PartitionData::default()
        };
        let (mut records, mut wait_ms) = (Vec::new(), 0);
        match self
            .check_leads(LeaderEpoch(wanted.current_leader_epoch))
            .map(|()| log.fit(theirs))
        {
            Err(error) => {
                data.error_code = error.code();
                // A recovery of the quorum must know which controller has the newest log, although none leads.
                if sender(&request).get() < 0 {
                    data.diverging_epoch = EpochEndOffset {
                        end_offset: log.end().get(),
                        epoch: log.last_epoch().get(),
                    };
                }
                // Whoever has lost the leader learns its successor as soon as there is one.
                wait_ms = if leader.id < 0 {
                    ELECTION_WAIT_MS_MAX
                } else {
                    0
                };
            }
            Ok(_) if self.active.is_none() => wait_ms = ELECTION_WAIT_MS_MAX,
            Ok(fit) => {
                data.high_watermark = committed.get();
                match fit {
                    Fit::Behind(it) => {
                        data.snapshot_id = SnapshotId {
                            end_offset: it.end.get(),
                            epoch: it.epoch.get(),
                        }
                    }
                    Fit::Diverges(it) => {
                        data.diverging_epoch = EpochEndOffset {
                            end_offset: it.end.get(),
                            epoch: it.epoch.get(),
                        }
                    }
                    Fit::Prefix => {
                        let batches = log.read(theirs.end, committed, bytes_max(request.max_bytes));
                        records = Vec::from_iter(batches.map(|it| &it.bytes[..])).concat();
                        let has_news =
                            !records.is_empty() || wanted.high_watermark < committed.get();
                        wait_ms = if has_news { 0 } else { FETCH_WAIT_MS_MAX };
                    }
                }
            }
        }
        parked.deadline = parked
            .arrived
            .plus_ms(wait_ms.min(request.max_wait_ms.max(0).into()));
        if self.now.mono < parked.deadline {
            return Ok(None);
        }
        data.records = Some(Records::Inline(&records));
        // Kafka ends if it is named as the leader. It may have led before its restart.
        let asker = sender(&request).get();
        let is_named =
            asker == leader.id && asker != self.shared.node().get() && !is_ringlogs_broker(asked);
        // A broker stops if a leader is behind the epoch that it knows. So a leader that may just be deposed makes no such claim.
        let is_doubtful = data.error_code == ErrorCode::UnknownLeaderEpoch.code()
            && self.replica.leads()
            && !self.hears_majority();
        let hides_leader = is_named || is_doubtful;
        if hides_leader {
            data.current_leader.leader_id = -1;
        }
        let endpoints = leader
            .endpoint
            .iter()
            .filter(|_| asked.version >= 16 && !hides_leader);
        let endpoints = endpoints.map(|it| NodeEndpoint {
            node_id: leader.id,
            host: &it.host,
            port: it.port.into(),
            rack: None,
        });
        let topic = FetchableTopicResponse {
            topic: CLUSTER_METADATA,
            topic_id: METADATA_TOPIC,
            partitions: vec![data],
        };
        let response = FetchResponse {
            responses: vec![topic],
            node_endpoints: endpoints.collect(),
            ..Default::default()
        };
        asked.frame(&response).map(Some)
    }

    pub(super) fn fetch_snapshot(&self, asked: &Asked) -> Frame {
        let request: FetchSnapshotRequest<'_> = asked.decode()?;
        let mut all = request
            .topics
            .iter()
            .filter(|it| it.name == CLUSTER_METADATA)
            .flat_map(|it| &it.partitions);
        let Some(wanted) = all.find(|it| it.partition == 0) else {
            return Api::FetchSnapshot.bare(asked, ErrorCode::InvalidRequest);
        };
        if self.is_other_cluster(request.cluster_id) {
            return Api::FetchSnapshot.bare(asked, ErrorCode::InconsistentClusterId);
        }
        let name = SnapshotName {
            end: Offset(wanted.snapshot_id.end_offset),
            epoch: LeaderEpoch(wanted.snapshot_id.epoch),
        };
        let read = self
            .check_leads(LeaderEpoch(wanted.current_leader_epoch))
            .and_then(|()| {
                let snapshot = self.replica.log().snapshot().filter(|it| it.name == name);
                let bytes = &snapshot.ok_or(ErrorCode::SnapshotNotFound)?.bytes;
                let rest = usize::try_from(wanted.position)
                    .ok()
                    .and_then(|it| bytes.get(it..))
                    .filter(|it| !it.is_empty());
                let rest = rest.ok_or(ErrorCode::PositionOutOfRange)?;
                Ok((
                    bytes.len() as i64,
                    &rest[..rest.len().min(bytes_max(request.max_bytes))],
                ))
            });
        let leader = self.leader_for(NodeId(request.replica_id), &asked.caller.listener);
        let (size, piece) = read.unwrap_or_default();
        let partition = FetchedSnapshot {
            index: 0,
            error_code: read.err().map_or(0, ErrorCode::code),
            snapshot_id: FetchedSnapshotId {
                end_offset: name.end.get(),
                epoch: name.epoch.get(),
            },
            current_leader: SnapshotLeader {
                leader_id: leader.id,
                leader_epoch: leader.epoch,
            },
            size,
            position: wanted.position,
            unaligned_records: Some(Records::Inline(piece)),
        };
        let endpoints = leader.endpoint.iter().filter(|_| asked.version >= 1);
        asked.frame(&FetchSnapshotResponse {
            topics: vec![FetchedSnapshotTopic {
                name: CLUSTER_METADATA,
                partitions: vec![partition],
            }],
            node_endpoints: endpoints
                .map(|it| SnapshotNodeEndpoint {
                    node_id: leader.id,
                    host: &it.host,
                    port: it.port,
                })
                .collect(),
            ..Default::default()
        })
    }
}

/// The node that fetches. Its id is negative if the request names none.
pub(super) fn sender(request: &FetchRequest<'_>) -> NodeId {
    NodeId(request.replica_id.max(request.replica_state.replica_id))
}

/// The broker of a node that leads has that node's id, and must learn of it.
pub(super) fn is_ringlogs_broker(asked: &Asked) -> bool {
    asked
        .client_id
        .as_ref()
        .is_some_and(|it| it.starts_with("broker-"))
}

fn bytes_max(asked: i32) -> usize {
    usize::try_from(asked)
        .unwrap_or(0)
        .clamp(1, BATCH_BYTES_MAX)
}

fn metadata_partition<'a>(request: &'a FetchRequest<'_>) -> Option<&'a FetchPartition> {
    let [topic] = &request.topics[..] else {
        return None;
    };
    let is_metadata = topic.topic == CLUSTER_METADATA || topic.topic_id == METADATA_TOPIC;
    match &topic.partitions[..] {
        [wanted] if is_metadata && wanted.partition == 0 && wanted.fetch_offset >= 0 => {
            Some(wanted)
        }
        _ => None,
    }
}
