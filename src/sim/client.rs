//! A client's connection to the simulated broker. It speaks the real protocol.

use std::cell::Cell;
use std::time::Duration;

use ringlog_client::session::{self, Session};

use crate::base::{ProducerEpoch, ProducerId, TopicId};
use crate::io::alarm::sleep;
use crate::io::connect::connect as connect_within;
use crate::io::listener::{RawConnection, connect};
use crate::io::random;
use crate::io::recv_buffer::RecvBuffer;
use crate::io::send_queue::{Piece, SendQueue};
use crate::io::socket::Socket;
pub use crate::io::worker::within;
use crate::metadata::config::PeerSecurity;
use crate::protocol::frame::{FrameSplitter, LENGTH_BYTES, frame_len};
use crate::protocol::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse,
};
use crate::protocol::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use crate::protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use crate::protocol::messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use crate::protocol::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse,
};
use crate::protocol::messages::produce::{
    PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData,
};
use crate::protocol::{ErrorCode, Message, Records};
use crate::sim::broker::PORT;
use crate::sim::history::Place;

/// The longest time that a broker may take for an answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(180);
/// The version of Produce with topic ids.
pub const PRODUCE: i16 = 13;
/// A version of Fetch with topic ids.
pub(crate) const FETCH: i16 = 16;
/// The largest frame of a broker.
const FRAME_BYTES_MAX: usize = 1 << 30;

/// The connection was lost, with all requests and responses in transit.
#[derive(Clone, Copy, Debug)]
pub struct Lost;

/// An open connection.
pub struct Client {
    socket: Socket,
    received: RecvBuffer,
    session: Session,
}

/// The body of a response.
pub struct Answer(session::Answer);

impl Answer {
    /// The response in it.
    pub fn read<'a, R: Message<'a>>(&'a self) -> R {
        self.0.read().expect("the broker's answer can be read")
    }
}

/// The errors after which a client of a cluster tries again.
const MAY_COME_IN_CLUSTER: [ErrorCode; 4] = [
    ErrorCode::NotEnoughReplicasAfterAppend,
    ErrorCode::FencedLeaderEpoch,
    ErrorCode::UnknownLeaderEpoch,
    ErrorCode::OffsetNotAvailable,
];

thread_local! {
    /// True if the simulation is one of a cluster.
    pub static IN_CLUSTER: Cell<bool> = const { Cell::new(false) };
}

/// True if a request has succeeded, and false if it may be sent again.
///
/// # Panics
/// For every other error, because the simulated clients send only valid requests.
pub fn has_succeeded(code: i16) -> bool {
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => true,
        Some(
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::RequestTimedOut
            | ErrorCode::KafkaStorageError
            | ErrorCode::NotEnoughReplicas
            | ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::CoordinatorLoadInProgress,
        ) => false,
        Some(code) if IN_CLUSTER.get() && MAY_COME_IN_CLUSTER.contains(&code) => false,
        other => panic!("the broker refuses a valid request: {other:?}"),
    }
}

/// Waits for a random time, at most this number of milliseconds.
pub async fn pause(ms: u64) {
    sleep(Duration::from_micros(random::between(100, ms * 1000))).await;
}

impl Client {
    /// Connects as soon as a broker is running.
    pub async fn connect() -> Client {
        loop {
            if let Ok(connection) = connect(PORT) {
                return Client::on(connection);
            }
            pause(1000).await;
        }
    }

    /// Connects to a port, unless the network or the broker there fails.
    pub async fn connect_to(port: u16) -> Option<Client> {
        let connection = connect_within("broker", port, Duration::from_secs(2)).await;
        connection.ok().map(Client::on)
    }

    fn on(connection: RawConnection) -> Client {
        Client {
            socket: Socket::adopt(connection),
            received: RecvBuffer::new(),
            session: Session::new("sim", "broker", &PeerSecurity::default()),
        }
    }

    /// Sends a request. [`receive`](Self::receive) returns the answer.
    pub async fn send<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
        is_answered: bool,
    ) -> Result<(), Lost> {
        let frame = match is_answered {
            true => self.session.request(version, request),
            false => self.session.unanswered(version, request),
        };
        let mut queue = SendQueue::new();
        queue.push(Piece::Vec(frame.expect("the request is valid")));
        let sent = within(ANSWER_WITHIN, self.socket.send(&mut queue)).await;
        let sent = sent.expect("the broker reads requests");
        sent.map_err(|_| Lost)
    }

    /// Waits for the answer to the oldest request.
    pub async fn receive(&mut self) -> Result<Answer, Lost> {
        let splitter = FrameSplitter::new(FRAME_BYTES_MAX);
        loop {
            let frame = self.received.next_frame(|bytes| frame_len(splitter, bytes));
            if let Some(frame) = frame.expect("the broker sends frames") {
                let answer = self.session.answer(frame.slice(LENGTH_BYTES..));
                return Ok(Answer(answer.expect("answers come in order")));
            }
            match within(ANSWER_WITHIN, self.socket.recv(&mut self.received)).await {
                None => panic!(
                    "no answer to {} within {ANSWER_WITHIN:?}",
                    self.session.last_api()
                ),
                Some(Ok(0) | Err(_)) => return Err(Lost),
                Some(Ok(_)) => {}
            }
        }
    }

    /// Sends a request and waits for its answer.
    pub async fn call<'m, Q: Message<'m>>(
        &mut self,
        version: i16,
        request: &Q,
    ) -> Result<Answer, Lost> {
        self.send(version, request, true).await?;
        self.receive().await
    }
}

/// The id of a topic. If it is missing, this may create it.
pub async fn topic_id(
    client: &mut Client,
    name: &str,
    may_create: bool,
) -> Result<Option<TopicId>, Lost> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some(name),
            ..MetadataRequestTopic::default()
        }]),
        allow_auto_topic_creation: may_create,
        ..MetadataRequest::default()
    };
    let answer = client.call(12, &request).await?;
    let response: MetadataResponse<'_> = answer.read();
    let topic = &response.topics[0];
    Ok(has_succeeded(topic.error_code).then_some(topic.topic_id))
}

/// The settings of a topic.
pub type Settings = &'static [(&'static str, &'static str)];

/// Creates a topic with one partition, unless it exists, and returns its id.
pub async fn create_topic(
    client: &mut Client,
    name: &str,
    settings: Settings,
) -> Result<Option<TopicId>, Lost> {
    let config = |(name, value)| CreatableTopicConfig {
        name,
        value: Some(value),
    };
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name,
            num_partitions: 1,
            replication_factor: 1,
            configs: settings.iter().copied().map(config).collect(),
            ..CreatableTopic::default()
        }],
        timeout_ms: 30_000,
        ..CreateTopicsRequest::default()
    };
    let answer = client.call(7, &request).await?;
    let response: CreateTopicsResponse<'_> = answer.read();
    match ErrorCode::from_code(response.topics[0].error_code) {
        Some(ErrorCode::None) => Ok(Some(response.topics[0].topic_id)),
        Some(ErrorCode::TopicAlreadyExists) => topic_id(client, name, false).await,
        Some(ErrorCode::KafkaStorageError) => Ok(None),
        other => panic!("creating {name}: {other:?}"),
    }
}

/// The host of the broker that leads a partition, if one does, and the leader epoch.
pub async fn leader_of(
    client: &mut Client,
    topic_id: TopicId,
    partition: i32,
) -> Result<Option<(u32, i32)>, Lost> {
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            topic_id,
            name: None,
        }]),
        ..MetadataRequest::default()
    };
    let answer = client.call(12, &request).await?;
    let response: MetadataResponse<'_> = answer.read();
    let mut partitions = response.topics.iter().flat_map(|it| &it.partitions);
    let found = partitions.find(|it| it.partition_index == partition);
    Ok(found.and_then(|it| Some((u32::try_from(it.leader_id).ok()?, it.leader_epoch))))
}

/// The id of a new idempotent producer, if the broker assigns one.
pub async fn producer_id(client: &mut Client) -> Result<Option<(ProducerId, ProducerEpoch)>, Lost> {
    let request = InitProducerIdRequest {
        transactional_id: None,
        ..InitProducerIdRequest::default()
    };
    let answer = client.call(4, &request).await?;
    let response: InitProducerIdResponse = answer.read();
    let id = ProducerId(response.producer_id);
    let epoch = ProducerEpoch(response.producer_epoch);
    Ok(has_succeeded(response.error_code).then_some((id, epoch)))
}

/// A request to append a batch.
pub fn produce_request(place: Place, acks: i16, batch: &[u8]) -> ProduceRequest<'_> {
    ProduceRequest {
        acks,
        timeout_ms: 30_000,
        topic_data: vec![TopicProduceData {
            topic_id: place.0,
            partition_data: vec![PartitionProduceData {
                index: place.1,
                records: Some(Records::Inline(batch)),
            }],
            ..TopicProduceData::default()
        }],
        ..ProduceRequest::default()
    }
}

/// A request to read a partition without waiting.
pub(crate) fn fetch_request(place: Place, from: i64, max_bytes: i32) -> FetchRequest<'static> {
    FetchRequest {
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics: vec![FetchTopic {
            topic_id: place.0,
            partitions: vec![FetchPartition {
                partition: place.1,
                fetch_offset: from,
                partition_max_bytes: max_bytes,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    }
}

/// A request to delete the records below an offset, in the first partition of a topic.
pub(crate) fn delete_records_request(name: &str, offset: i64) -> DeleteRecordsRequest<'_> {
    DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic {
            name,
            partitions: vec![DeleteRecordsPartition {
                partition_index: 0,
                offset,
            }],
        }],
        timeout_ms: 30_000,
    }
}

/// Appends a batch with `acks=all`. Returns its first offset, unless it must be sent again.
pub async fn produce(client: &mut Client, place: Place, batch: &[u8]) -> Result<Option<i64>, Lost> {
    let request = produce_request(place, -1, batch);
    let answer = client.call(PRODUCE, &request).await?;
    let response: ProduceResponse<'_> = answer.read();
    let result = &response.responses[0].partition_responses[0];
    Ok(has_succeeded(result.error_code).then_some(result.base_offset))
}
