//! A raw connection, which sends typed requests or any bytes. It uses the `kafka-protocol` crate, to be independent of
//! Ringlog's own codec.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    ApiVersionsRequest, FetchRequest, IncrementalAlterConfigsRequest, ListOffsetsRequest,
    MetadataRequest, MetadataResponse, ProduceRequest, RequestHeader, TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use kafka_protocol::records::{
    Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};
use ringlog::protocol::{Message, Reader, decode_header_for, encode_request};

use super::history::now_ms;
use super::{topics, wait_for, wait_until};

/// The time limit for an answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);

/// ListOffsets: the earliest offset.
pub const EARLIEST: i64 = -2;
/// ListOffsets: the offset of the next record.
pub const LATEST: i64 = -1;

/// UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER.
const UNSETTLED: [i16; 3] = [3, 5, 6];

/// One connection to a broker.
pub struct Connection {
    stream: TcpStream,
    client_id: &'static str,
    correlation_id: i32,
    heard_bytes: u64,
}

/// The result of waiting for a frame.
#[derive(Debug, PartialEq, Eq)]
pub enum Heard {
    /// A frame, without its length prefix.
    Frame(Vec<u8>),
    /// The peer closed the connection.
    Closed,
    /// Nothing arrived within the time limit.
    Silence,
}

impl Connection {
    /// Connects.
    pub fn open(address: SocketAddr) -> Connection {
        let stream = TcpStream::connect(address).expect("the broker listens");
        stream.set_nodelay(true).expect("a TCP socket");
        Connection {
            stream,
            client_id: "ringlog-tests",
            correlation_id: 0,
            heard_bytes: 0,
        }
    }

    /// Sends requests with this client id from now on.
    pub fn with_client_id(mut self, client_id: &'static str) -> Connection {
        self.client_id = client_id;
        self
    }

    /// The socket, for what this type does not do.
    pub fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Sends a request and waits for its answer.
    pub fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        self.send(version, request);
        self.correlation_id += 1;
        self.answer::<R>(version, ANSWER_LIMIT)
    }

    /// Sends a request without waiting for its answer.
    pub fn send<R: Request>(&mut self, version: i16, request: &R) {
        self.send_raw(&self.frame(version, request));
    }

    /// Waits for the next frame, which must be the answer to an `R` of this version.
    #[track_caller]
    pub fn answer<R: Request>(&mut self, version: i16, limit: Duration) -> R::Response {
        match self.hear(limit) {
            Heard::Frame(frame) => decode_answer::<R>(version, &frame),
            other => panic!("no answer to key {} version {version}: {other:?}", R::KEY),
        }
    }

    /// Sends a request that only Ringlog's own codec knows. Returns the frame of the answer, for [`decode_own`].
    pub fn call_own<'a>(&mut self, version: i16, request: &impl Message<'a>) -> Vec<u8> {
        let frame = encode_request(self.correlation_id, Some(self.client_id), version, request);
        self.send_raw(&frame.expect("a request").buf);
        match self.hear(ANSWER_LIMIT) {
            Heard::Frame(frame) => frame,
            other => panic!("no answer: {other:?}"),
        }
    }

    /// The complete frame of this request, including its length.
    pub fn frame<R: Request>(&self, version: i16, request: &R) -> Vec<u8> {
        let mut body = BytesMut::new();
        RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation_id)
            .with_client_id(Some(StrBytes::from_static_str(self.client_id)))
            .encode(&mut body, R::header_version(version))
            .expect("a header");
        request.encode(&mut body, version).expect("a request");
        let mut frame = (body.len() as i32).to_be_bytes().to_vec();
        frame.extend_from_slice(&body);
        frame
    }

    /// Sends raw bytes. Ignores a closed connection, because the test will notice it when it waits for the answer.
    pub fn send_raw(&mut self, bytes: &[u8]) {
        let _ = self.stream.write_all(bytes);
    }

    /// Waits for one frame, the end of the connection, or neither.
    pub fn hear(&mut self, limit: Duration) -> Heard {
        self.stream
            .set_read_timeout(Some(limit))
            .expect("a TCP socket");
        let mut length = [0; 4];
        match self.stream.read_exact(&mut length) {
            Ok(()) => {}
            Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                return Heard::Silence;
            }
            Err(_) => return Heard::Closed,
        }
        let mut frame = vec![0; u32::from_be_bytes(length) as usize];
        match self.stream.read_exact(&mut frame) {
            Ok(()) => {
                self.heard_bytes += (length.len() + frame.len()) as u64;
                Heard::Frame(frame)
            }
            Err(_) => Heard::Closed,
        }
    }

    /// The total size of all received frames.
    pub fn heard_bytes(&self) -> u64 {
        self.heard_bytes
    }

    /// Creates a topic and waits until it has leaders.
    pub fn create_topic(&mut self, name: &str, partitions: i32, config: &[(&str, &str)]) {
        let topic = topics::creatable(name, partitions, 1).with_configs(topics::configs(config));
        let request = topics::creation(vec![topic]);
        let response = self.call(5, &request);
        assert_eq!(
            response.topics[0].error_code, 0,
            "creating {name}: {response:?}"
        );
        wait_until("leaders of a new topic", ANSWER_LIMIT, || {
            let topic = &self.metadata(name).topics[0];
            let led = topic
                .partitions
                .iter()
                .filter(|p| p.error_code == 0 && p.leader_id.0 >= 0);
            topic.error_code == 0 && led.count() == partitions as usize
        });
    }

    /// Changes a setting of a topic (resource type 2), a broker or, without a name, all brokers (4). `None` removes it.
    pub fn configure(&mut self, kind: i8, resource: &str, name: &str, value: Option<&str>) {
        let resource = config_change(kind, resource, name, value);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = self.call(1, &request);
        assert_eq!(response.responses[0].error_code, 0, "{response:?}");
    }

    /// Sends changes of settings in one request. Returns their error codes.
    pub fn alter_configs(&mut self, changes: &[AlterConfigsResource]) -> Vec<i16> {
        let request = IncrementalAlterConfigsRequest::default().with_resources(changes.to_vec());
        let responses = self.call(1, &request).responses;
        responses.iter().map(|it| it.error_code).collect()
    }

    /// Allows or denies an operation on the cluster, by its number in ACLs.
    pub fn add_cluster_rule(&mut self, principal: &str, operation: i8, allows: bool) {
        let rule = acl(4, "kafka-cluster", principal)
            .with_operation(operation)
            .with_permission_type(if allows { 3 } else { 2 });
        let response = self.call(2, &CreateAclsRequest::default().with_creations(vec![rule]));
        assert_eq!(response.results[0].error_code, 0, "{response:?}");
    }

    /// Requests the metadata of one topic, without creating it.
    pub fn metadata(&mut self, topic: &str) -> MetadataResponse {
        let request = metadata_request(topic).with_allow_auto_topic_creation(false);
        self.call(8, &request)
    }

    /// Appends one batch with acks=all. Returns the error code and the base offset.
    pub fn produce(&mut self, topic: &str, partition: i32, batch: Bytes) -> (i16, i64) {
        let request = produce_request(topic, partition, -1, batch);
        self.settled(|connection| {
            let response = connection.call(7, &request);
            let partition = &response.responses[0].partition_responses[0];
            (partition.error_code, partition.base_offset)
        })
    }

    /// Reads from `offset`. Returns the error code and the records.
    pub fn fetch(&mut self, topic: &str, partition: i32, offset: i64) -> (i16, Vec<Record>) {
        let request = fetch_request(topic, partition, offset, 1 << 20);
        let (error, records) = self.settled(|connection| {
            let response = connection.call(11, &request);
            let partition = &response.responses[0].partitions[0];
            (
                partition.error_code,
                partition.records.clone().unwrap_or_default(),
            )
        });
        (error, decode_records(records))
    }

    /// The offset that ListOffsets returns for a timestamp, [`EARLIEST`] or [`LATEST`].
    pub fn list_offset(&mut self, topic: &str, index: i32, timestamp: i64) -> i64 {
        let request = list_offsets_request(topic, index, timestamp);
        let (error, offset) = self.settled(|connection| {
            let response = connection.call(4, &request);
            let partition = &response.topics[0].partitions[0];
            (partition.error_code, partition.offset)
        });
        assert_eq!(error, 0, "ListOffsets of partition {index}");
        offset
    }

    /// Retries requests as a client does. Right after a start or the creation of a topic, Kafka's leaders may answer
    /// NOT_LEADER_OR_FOLLOWER for a short time.
    pub fn settled<T>(&mut self, mut ask: impl FnMut(&mut Connection) -> (i16, T)) -> (i16, T) {
        wait_for("a leader that answers", ANSWER_LIMIT, || {
            let (error, answer) = ask(self);
            (!UNSETTLED.contains(&error)).then_some((error, answer))
        })
    }
}

/// A produce request for one batch.
pub fn produce_request(topic: &str, partition: i32, acks: i16, batch: Bytes) -> ProduceRequest {
    let data = PartitionProduceData::default()
        .with_index(partition)
        .with_records(Some(batch));
    let topic = TopicProduceData::default()
        .with_name(TopicName(text(topic)))
        .with_partition_data(vec![data]);
    ProduceRequest::default()
        .with_acks(acks)
        .with_timeout_ms(10_000)
        .with_topic_data(vec![topic])
}

/// A fetch request for one partition, without a session, that waits for at least one byte.
pub fn fetch_request(topic: &str, partition: i32, offset: i64, max_bytes: i32) -> FetchRequest {
    let partition = FetchPartition::default()
        .with_partition(partition)
        .with_current_leader_epoch(-1)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(max_bytes);
    let topic = FetchTopic::default()
        .with_topic(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    FetchRequest::default()
        .with_replica_id((-1).into())
        .with_max_wait_ms(500)
        .with_min_bytes(1)
        .with_max_bytes(max_bytes)
        .with_session_epoch(-1)
        .with_topics(vec![topic])
}

/// A produce request with the same batch for each of a topic's partitions.
pub fn produce_to_all(topic: &str, partitions: i32, acks: i16, batch: Bytes) -> ProduceRequest {
    let mut request = produce_request(topic, 0, acks, batch);
    let data = &mut request.topic_data[0].partition_data;
    let all = (0..partitions).map(|index| data[0].clone().with_index(index));
    *data = all.collect();
    request
}

/// A consumer's request for the offset of a timestamp, [`EARLIEST`] or [`LATEST`].
pub fn list_offsets_request(topic: &str, index: i32, timestamp: i64) -> ListOffsetsRequest {
    let partition = ListOffsetsPartition::default()
        .with_partition_index(index)
        .with_current_leader_epoch(-1)
        .with_timestamp(timestamp);
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(vec![partition]);
    ListOffsetsRequest::default()
        .with_replica_id((-1).into())
        .with_topics(vec![topic])
}

/// ApiVersions with the name and the version of a client's software, which it requires from version 3.
pub fn introduction(name: &str, version: &str) -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(text(name))
        .with_client_software_version(text(version))
}

/// A request for the metadata of one topic, which allows its creation.
pub fn metadata_request(topic: &str) -> MetadataRequest {
    let topic = MetadataRequestTopic::default().with_name(Some(TopicName(text(topic))));
    MetadataRequest::default()
        .with_topics(Some(vec![topic]))
        .with_allow_auto_topic_creation(true)
}

/// The change of one setting of a resource. `None` removes it.
pub fn config_change(
    kind: i8,
    resource: &str,
    name: &str,
    value: Option<&str>,
) -> AlterConfigsResource {
    let config = AlterableConfig::default()
        .with_name(text(name))
        .with_config_operation(i8::from(value.is_none()))
        .with_value(value.map(text));
    AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(text(resource))
        .with_configs(vec![config])
}

/// The part of DescribeConfigs that asks for all settings of a resource.
pub fn all_configs_of(kind: i8, resource: &str) -> DescribeConfigsResource {
    DescribeConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(text(resource))
        .with_configuration_keys(None)
}

/// An ACL for exactly this resource and all hosts. It still needs its operation and its permission.
pub fn acl(kind: i8, resource: &str, principal: &str) -> AclCreation {
    AclCreation::default()
        .with_resource_type(kind)
        .with_resource_name(text(resource))
        .with_resource_pattern_type(3)
        .with_principal(text(principal))
        .with_host(text("*"))
}

/// A batch of plain records with these values.
pub fn batch(values: &[&[u8]]) -> Bytes {
    compressed_batch(values, Compression::None)
}

/// A compressed batch of records with these values.
pub fn compressed_batch(values: &[&[u8]], compression: Compression) -> Bytes {
    let records: Vec<Record> = values
        .iter()
        .zip(0..)
        .map(|(value, at)| record(value, at))
        .collect();
    encode_records(&records, compression)
}

/// One batch of these records.
pub fn encode_records(records: &[Record], compression: Compression) -> Bytes {
    let options = RecordEncodeOptions {
        version: 2,
        compression,
    };
    let mut bytes = BytesMut::new();
    RecordBatchEncoder::encode(&mut bytes, records, &options).expect("a batch");
    bytes.freeze()
}

/// Decodes a frame as the response to an `R` of this version.
pub fn decode_answer<R: Request>(version: i16, frame: &[u8]) -> R::Response {
    let mut bytes = Bytes::copy_from_slice(frame);
    let header = R::Response::header_version(version);
    kafka_protocol::messages::ResponseHeader::decode(&mut bytes, header)
        .expect("a response header");
    R::Response::decode(&mut bytes, version).expect("a response body")
}

/// Decodes a response that only Ringlog's own codec knows.
pub fn decode_own<'a, M: Message<'a>>(version: i16, frame: &'a [u8]) -> M {
    let mut reader = Reader::new(frame);
    decode_header_for::<M>(&mut reader, version).expect("a response header");
    M::decode(&mut reader, version).expect("a response body")
}

/// Reads one frame, including its length.
pub fn read_frame(stream: &mut impl Read) -> std::io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame)?;
    Ok([&length[..], &frame].concat())
}

/// The records of a fetched partition. Like every client, this ignores an incomplete last batch.
pub fn decode_records(mut bytes: Bytes) -> Vec<Record> {
    let mut records = Vec::new();
    while bytes.len() > 12 {
        let length = 12 + u32::from_be_bytes([bytes[8], bytes[9], bytes[10], bytes[11]]) as usize;
        if length > bytes.len() {
            break;
        }
        let mut batch = bytes.split_to(length);
        records.extend(
            RecordBatchDecoder::decode(&mut batch)
                .expect("a whole batch")
                .records,
        );
    }
    records
}

/// A string of the protocol crate.
pub fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn record(value: &[u8], at: i64) -> Record {
    Record {
        transactional: false,
        control: false,
        delete_horizon: false,
        partition_leader_epoch: -1,
        producer_id: -1,
        producer_epoch: -1,
        timestamp_type: TimestampType::Creation,
        offset: at,
        sequence: at as i32 - 1,
        timestamp: now_ms(),
        key: None,
        value: Some(Bytes::copy_from_slice(value)),
        headers: Default::default(),
    }
}
