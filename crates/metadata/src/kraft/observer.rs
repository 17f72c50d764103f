//! Follows the metadata log of a cluster whose controllers are other nodes. Only committed records count, and a start reads the
//! log again.
//!
//! The observer remembers the newest committed batch that it has seen. It takes no record from a controller until that
//! controller has shown the same batch, because a controller that lacks it has lost a part of the cluster's history.

use thiserror::Error;

use super::{Batch, BatchPosition, Record, RecordError, Replay, SnapshotName, feature};
use crate::base::defects::{Defect, has};
use crate::base::{LeaderEpoch, NodeId, Offset, TopicId};
use crate::limits::MISSED_DELETIONS_MARGIN_RECORDS;
use crate::protocol::ErrorCode;
use crate::protocol::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, PartitionData, ReplicaState,
};
use crate::protocol::records::Batches;

/// The id of the topic `__cluster_metadata` in every cluster.
pub const METADATA_TOPIC: TopicId = TopicId([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]);

/// Records in one response.
const FETCH_BYTES_MAX: i32 = 8 << 20;

/// How long the leader waits for new records.
const FETCH_WAIT_MS: i32 = 500;

/// The reasons why a broker cannot follow the metadata log.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ObserveError {
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error("a damaged batch arrived")]
    Damaged,
    #[error("an incomplete snapshot arrived")]
    Incomplete,
    #[error(
        "the data directory belongs to cluster {0}, but the controller belongs to another cluster: check log.dirs, and the addresses \
         of the controllers"
    )]
    OtherCluster(String),
    /// The controllers have lost a part of their log. Topics that are missing there must not be deleted here.
    #[error("the controller's metadata log lacks records that this broker has applied")]
    Older,
    #[error("the controller responded with {}", .0.name())]
    Refused(ErrorCode),
}

/// The next step after a response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Heard {
    /// Another node leads the quorum. Its address is unknown during an election.
    Leader(Option<String>),
    /// Committed records that took effect.
    Records {
        records: Vec<Record>,
        /// The offset after them.
        end: Offset,
        /// True if these are all committed records.
        is_current: bool,
    },
    /// The log no longer has the next record. This snapshot has the whole state.
    Snapshot(SnapshotName),
}

/// The position in the metadata log.
#[derive(Debug)]
pub struct Observer {
    node: NodeId,
    cluster_id: String,
    next: Offset,
    last_epoch: LeaderEpoch,
    /// The epoch of the quorum's leader.
    epoch: LeaderEpoch,
    replay: Replay,
    /// The `kraft.version` of the records that were taken.
    kraft_version: i16,
    /// The newest committed batch that this broker has seen, in this process or an earlier one.
    newest: Option<BatchPosition>,
    /// True once the current controller has shown that batch.
    is_verified: bool,
}

impl Observer {
    /// A broker that has read nothing yet.
    pub fn new(node: NodeId, cluster_id: &str) -> Observer {
        Observer {
            node,
            cluster_id: cluster_id.to_owned(),
            next: Offset::ZERO,
            last_epoch: LeaderEpoch(0),
            epoch: LeaderEpoch(0),
            replay: Replay::default(),
            kraft_version: 0,
            newest: None,
            is_verified: false,
        }
    }

    /// Requires the log to have the batch that an earlier process of this broker has seen.
    #[doc(hidden)]
    pub fn resume(&mut self, position: BatchPosition) {
        self.newest = Some(position);
        self.epoch = position.epoch;
    }

    /// The newest committed batch that this broker has seen.
    #[doc(hidden)]
    pub fn position(&self) -> Option<BatchPosition> {
        self.newest
    }

    /// The offset after the last record that this process has read.
    #[doc(hidden)]
    pub fn end(&self) -> Offset {
        self.next
    }

    /// A second observer for the records that a restarting broker would skip by loading this snapshot, as far as the leader still
    /// has them. `response` is the one that named the snapshot.
    #[doc(hidden)]
    pub fn of_skipped_records(
        &self,
        snapshot: SnapshotName,
        response: &FetchResponse<'_>,
    ) -> Option<Observer> {
        let stored = self.newest.filter(|_| self.next == Offset::ZERO)?;
        let data = response.responses.first()?.partitions.first()?;
        // A fetch at the log start needs the exact epoch there. After it, any epoch that ends later is accepted.
        let earliest = Offset(data.log_start_offset.max(0).saturating_add(1));
        let next = earliest.max(stored.base.plus(-MISSED_DELETIONS_MARGIN_RECORDS));
        (next < snapshot.end).then(|| Observer {
            next,
            last_epoch: snapshot.epoch,
            epoch: self.epoch,
            ..Observer::new(self.node, &self.cluster_id)
        })
    }

    /// Makes the next request verify the log, because it goes to another process.
    #[doc(hidden)]
    pub fn reconnect(&mut self) {
        self.is_verified = false;
    }

    /// The batch that the current controller has yet to show.
    #[doc(hidden)]
    pub fn unverified(&self) -> Option<BatchPosition> {
        self.newest
            .filter(|_| !self.is_verified && !has(Defect::DivergedLogsFollow))
    }

    /// Takes the epoch from a response in which the leader names itself. Returns false if that epoch had ended before this broker's
    /// newest batch. It may be lower than an epoch that the broker has only heard of, because restored controllers forget elections.
    #[doc(hidden)]
    pub fn adopt_leader_epoch(&mut self, response: &FetchResponse<'_>) -> bool {
        let mut partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let named = partitions
            .next()
            .map(|it| LeaderEpoch(it.current_leader.leader_epoch));
        let usable = named.filter(|it| *it >= self.committed_epoch());
        self.epoch = usable.unwrap_or(self.epoch);
        usable.is_some()
    }

    /// The epoch of the newest batch or snapshot that this broker has seen.
    fn committed_epoch(&self) -> LeaderEpoch {
        let newest = self.newest.map_or(self.last_epoch, |it| it.epoch);
        newest.max(self.last_epoch)
    }

    /// The epoch of the quorum's leader.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// The next request to the leader.
    pub fn request(&self) -> FetchRequest<'_> {
        let (offset, last_epoch) = match self.unverified() {
            Some(batch) => (batch.base, batch.previous_epoch),
            None => (self.next, self.last_epoch),
        };
        let partition = FetchPartition {
            partition: 0,
            current_leader_epoch: self.epoch.get(),
            fetch_offset: offset.get(),
            last_fetched_epoch: last_epoch.get(),
            partition_max_bytes: FETCH_BYTES_MAX,
            ..FetchPartition::default()
        };
        FetchRequest {
            cluster_id: Some(&self.cluster_id),
            replica_state: ReplicaState {
                replica_id: self.node.get(),
                replica_epoch: -1,
            },
            max_wait_ms: FETCH_WAIT_MS,
            max_bytes: FETCH_BYTES_MAX,
            topics: vec![FetchTopic {
                topic_id: METADATA_TOPIC,
                partitions: vec![partition],
                ..FetchTopic::default()
            }],
            ..FetchRequest::default()
        }
    }

    /// Takes the response to the last request.
    pub fn take(&mut self, response: &FetchResponse<'_>) -> Result<Heard, ObserveError> {
        let code = |code| ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
        let refused = code(response.error_code);
        if refused == ErrorCode::InconsistentClusterId {
            return Err(ObserveError::OtherCluster(self.cluster_id.clone()));
        }
        let mut partitions = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions);
        let data = partitions.next().ok_or(ObserveError::Refused(refused))?;
        let error = code(data.error_code);
        let leader = &data.current_leader;
        if leader.leader_epoch > self.epoch.get() {
            self.epoch = LeaderEpoch(leader.leader_epoch);
        }
        match error {
            ErrorCode::None => {}
            ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::NotLeaderOrFollower => {
                let mut endpoints = response.node_endpoints.iter();
                let endpoint = endpoints.find(|it| it.node_id == leader.leader_id);
                let address = endpoint.map(|it| match it.host.contains(':') {
                    true => format!("[{}]:{}", it.host, it.port),
                    false => format!("{}:{}", it.host, it.port),
                });
                return Ok(Heard::Leader(address));
            }
            other => return Err(ObserveError::Refused(other)),
        }
        if let Some(batch) = self.unverified() {
            return self.verify(batch, data);
        }
        let diverges = data.diverging_epoch.end_offset >= 0 && !has(Defect::DivergedLogsFollow);
        if diverges || (0..self.next.get()).contains(&data.snapshot_id.end_offset) {
            return Err(self.reject_log());
        }
        if data.snapshot_id.end_offset >= 0 {
            return Ok(Heard::Snapshot(SnapshotName {
                end: Offset(data.snapshot_id.end_offset),
                epoch: LeaderEpoch(data.snapshot_id.epoch),
            }));
        }
        self.read(data)
    }

    /// Takes the leader's response to a fetch of the newest batch. It has that batch unless it has lost committed records.
    fn verify(
        &mut self,
        expected: BatchPosition,
        data: &PartitionData<'_>,
    ) -> Result<Heard, ObserveError> {
        let bytes = data.records.map_or(&[][..], |records| records.inline());
        let first = Batches::new(bytes).flatten().next();
        let snapshot = &data.snapshot_id;
        let has_batch = if data.diverging_epoch.end_offset >= 0 {
            Some(false)
        } else if snapshot.end_offset >= 0 {
            // A snapshot has replaced the batch, so only its position can be compared.
            Some(
                snapshot.end_offset >= expected.end.get() && snapshot.epoch >= expected.epoch.get(),
            )
        } else if let Some(batch) = first {
            batch.verify_checksum().map_err(|_| ObserveError::Damaged)?;
            Some(BatchPosition::of(batch.header(), expected.previous_epoch) == expected)
        } else {
            // A new leader does not know at first what is committed.
            (1..expected.end.get())
                .contains(&data.high_watermark)
                .then_some(false)
        };
        if has_batch == Some(false) {
            return Err(self.reject_log());
        }
        self.is_verified = has_batch == Some(true);
        Ok(Heard::Records {
            records: Vec::new(),
            end: self.next,
            is_current: false,
        })
    }

    /// Forgets the epoch of a leader with another history. It may be higher than the epoch of the cluster's real leader.
    fn reject_log(&mut self) -> ObserveError {
        self.epoch = self.committed_epoch();
        self.is_verified = false;
        ObserveError::Older
    }

    /// Reads the committed batches. The leader also sends later ones, which come again.
    fn read(&mut self, data: &PartitionData<'_>) -> Result<Heard, ObserveError> {
        let committed = Offset(data.high_watermark);
        let bytes = data.records.map_or(&[][..], |records| records.inline());
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|_| ObserveError::Damaged)?;
            let header = batch.header();
            // This comes first: with a wrong last offset, a new batch would be skipped as a known one.
            if batch.verify_checksum().is_err() || header.last_offset_delta < 0 {
                return Err(ObserveError::Damaged);
            }
            if header.next_offset() <= self.next {
                continue;
            }
            if header.next_offset() > committed {
                break;
            }
            self.replay.push(Batch::decode(&batch)?);
            if self.newest.is_none_or(|it| it.end < header.next_offset()) {
                self.newest = Some(BatchPosition::of(header, self.last_epoch));
                self.is_verified = true;
            }
            (self.next, self.last_epoch) = (header.next_offset(), header.leader_epoch);
        }
        Ok(Heard::Records {
            records: self.take_records(),
            end: self.next,
            // A new leader does not know at first what is committed, and says -1.
            is_current: committed > Offset::ZERO && self.next >= committed,
        })
    }

    /// Takes a whole snapshot. Its records replace the state.
    pub fn take_snapshot(
        &mut self,
        name: SnapshotName,
        bytes: &[u8],
    ) -> Result<Vec<Record>, ObserveError> {
        let mut replay = Replay::default();
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|_| ObserveError::Damaged)?;
            batch.verify_checksum().map_err(|_| ObserveError::Damaged)?;
            replay.push(Batch::decode(&batch)?);
        }
        if !replay.footer {
            return Err(ObserveError::Incomplete);
        }
        (self.next, self.last_epoch) = (name.end, name.epoch);
        self.replay = replay;
        self.kraft_version = 0;
        Ok(self.take_records())
    }

    /// The new records. The quorum keeps its own version apart, but clients see it as a feature.
    fn take_records(&mut self) -> Vec<Record> {
        let (mut records, feature_level) = (self.replay.take(), self.replay.quorum.version);
        if std::mem::replace(&mut self.kraft_version, feature_level) != feature_level {
            records.push(feature(super::KRAFT_VERSION, feature_level));
        }
        records
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::kraft::{Stamp, encode_snapshot};
    use crate::protocol::Records;
    use crate::protocol::messages::fetch::{EpochEndOffset, FetchableTopicResponse, SnapshotId};
    use crate::protocol::messages::metadata_records::NoOpRecord;

    /// A batch with one record, in epoch 3.
    fn batch(base: i64, record: Record) -> Vec<u8> {
        let stamp = Stamp {
            base: Offset(base),
            epoch: LeaderEpoch(3),
            time: TimestampMs(0),
        };
        Batch::Records(vec![record]).encode(stamp, 30).unwrap()
    }

    fn take(observer: &mut Observer, data: PartitionData<'_>) -> Result<Heard, ObserveError> {
        observer.take(&response(data))
    }

    fn response(data: PartitionData<'_>) -> FetchResponse<'_> {
        FetchResponse {
            responses: vec![FetchableTopicResponse {
                partitions: vec![data],
                ..FetchableTopicResponse::default()
            }],
            ..FetchResponse::default()
        }
    }

    fn offer(end_offset: i64) -> PartitionData<'static> {
        PartitionData {
            snapshot_id: SnapshotId {
                end_offset,
                epoch: 3,
            },
            ..PartitionData::default()
        }
    }

    #[test]
    fn only_committed_records_count() {
        let mut observer = Observer::new(NodeId(1), "cluster");
        let bytes = [batch(0, feature("a", 1)), batch(1, feature("b", 1))].concat();
        let mut read = |high_watermark| {
            let data = PartitionData {
                high_watermark,
                records: Some(Records::Inline(&bytes)),
                ..PartitionData::default()
            };
            take(&mut observer, data).unwrap()
        };
        let heard = |records, end, is_current| Heard::Records {
            records,
            end: Offset(end),
            is_current,
        };
        assert_eq!(read(-1), heard(vec![], 0, false));
        assert_eq!(read(1), heard(vec![feature("a", 1)], 1, true));
        assert_eq!(read(2), heard(vec![feature("b", 1)], 2, true));
        let request = observer.request();
        let partition = &request.topics[0].partitions[0];
        assert_eq!(
            (partition.fetch_offset, partition.last_fetched_epoch),
            (2, 3)
        );
    }

    #[test]
    fn a_batch_with_a_negative_last_offset_is_not_skipped() {
        let mut bytes = [batch(0, feature("a", 1)), batch(1, feature("b", 1))].concat();
        bytes[23] = 0x80;
        for bytes in [crate::protocol::records::with_checksums(&bytes), bytes] {
            let data = PartitionData {
                high_watermark: 2,
                records: Some(Records::Inline(&bytes)),
                ..PartitionData::default()
            };
            let heard = take(&mut Observer::new(NodeId(1), "cluster"), data);
            assert_eq!(heard, Err(ObserveError::Damaged));
        }
    }

    #[test]
    fn a_log_counts_only_if_it_has_the_newest_batch() {
        fn records(bytes: &[u8], high_watermark: i64) -> PartitionData<'_> {
            PartitionData {
                high_watermark,
                records: Some(Records::Inline(bytes)),
                ..PartitionData::default()
            }
        }
        let (own, other) = (batch(1, feature("b", 1)), batch(1, feature("c", 1)));
        let whole = [batch(0, feature("a", 1)), own.clone()].concat();
        let mut earlier = Observer::new(NodeId(1), "cluster");
        take(&mut earlier, records(&whole, 2)).unwrap();
        let diverging = PartitionData {
            diverging_epoch: EpochEndOffset {
                epoch: 2,
                end_offset: 1,
            },
            ..PartitionData::default()
        };
        let (verified, undecided, rejected) = (Ok(0), Ok(1), Err(ObserveError::Older));
        for (data, expected) in [
            (records(&own, 2), &verified),
            (offer(2), &verified),
            (records(&[], -1), &undecided),
            (records(&other, 2), &rejected),
            (records(&[], 1), &rejected),
            (offer(1), &rejected),
            (diverging, &rejected),
        ] {
            let mut observer = Observer::new(NodeId(1), "cluster");
            observer.resume(earlier.position().unwrap());
            let next_offset = take(&mut observer, data)
                .map(|_| observer.request().topics[0].partitions[0].fetch_offset);
            assert_eq!(&next_offset, expected);
        }
        earlier.reconnect();
        let heard = take(&mut earlier, records(&other, 9));
        assert_eq!(heard, Err(ObserveError::Older));
    }

    #[test]
    fn a_leader_may_have_forgotten_an_epoch_without_records() {
        let bytes = batch(0, feature("a", 1));
        let in_epoch = |epoch| {
            let mut data = PartitionData {
                high_watermark: 1,
                records: Some(Records::Inline(&bytes)),
                ..PartitionData::default()
            };
            data.current_leader.leader_epoch = epoch;
            response(data)
        };
        let mut observer = Observer::new(NodeId(1), "cluster");
        observer.take(&in_epoch(5)).unwrap();
        for (named, expected) in [(2, (false, 5)), (3, (true, 3))] {
            let is_adopted = observer.adopt_leader_epoch(&in_epoch(named));
            assert_eq!((is_adopted, observer.epoch().get()), expected);
        }
    }

    #[test]
    fn a_broker_of_another_cluster_ends() {
        let mut observer = Observer::new(NodeId(1), "mine");
        let response = FetchResponse {
            error_code: ErrorCode::InconsistentClusterId.code(),
            ..FetchResponse::default()
        };
        let other = Err(ObserveError::OtherCluster("mine".to_owned()));
        assert_eq!(observer.take(&response), other);
    }

    #[test]
    fn an_older_snapshot_is_refused() {
        let mut observer = Observer::new(NodeId(1), "cluster");
        let name = SnapshotName {
            end: Offset(7),
            epoch: LeaderEpoch(3),
        };
        assert_eq!(take(&mut observer, offer(7)), Ok(Heard::Snapshot(name)));
        let records = vec![feature("a", 1), Record::NoOp(NoOpRecord {})];
        let bytes = encode_snapshot(
            &Default::default(),
            records.clone(),
            30,
            name.epoch,
            TimestampMs(0),
        );
        let bytes = bytes.unwrap();
        let cut = observer.take_snapshot(name, &bytes[..bytes.len() - 1]);
        assert_eq!(cut, Err(ObserveError::Incomplete));
        assert_eq!(observer.take_snapshot(name, &bytes), Ok(records));
        assert_eq!(take(&mut observer, offer(6)), Err(ObserveError::Older));
        assert!(matches!(
            take(&mut observer, offer(8)),
            Ok(Heard::Snapshot(_))
        ));
    }
}
