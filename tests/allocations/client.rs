//! A producer and a consumer that send exactly one request at a time.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant, UNIX_EPOCH};

use ringlog::base::{ProducerEpoch, ProducerId, TimestampMs, TopicId};
use ringlog::protocol::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use ringlog::protocol::messages::fetch::{FetchPartition, FetchTopic};
use ringlog::protocol::messages::produce::{PartitionProduceData, TopicProduceData};
use ringlog::protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, FetchRequest, FetchResponse, ProduceRequest,
    ProduceResponse,
};
use ringlog::protocol::records::{BatchBuilder, Batches};
use ringlog::protocol::{Message, Reader, Records, decode_header_for, encode_request};

const PATIENCE: Duration = Duration::from_secs(120);

fn retry<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        match attempt() {
            Some(value) => return value,
            None => assert!(start.elapsed() < PATIENCE, "waited in vain for {what}"),
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

pub(crate) struct Client {
    stream: TcpStream,
    frame: Vec<u8>,
}

impl Client {
    pub(crate) fn connect(address: SocketAddr) -> Client {
        let stream = retry("a connection", || TcpStream::connect(address).ok());
        stream.set_nodelay(true).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let frame = Vec::new();
        Client { stream, frame }
    }

    fn send<'a>(&mut self, version: i16, request: &impl Message<'a>) {
        let encoded = encode_request(0, Some("test"), version, request).unwrap();
        self.stream.write_all(&encoded.buf).unwrap();
    }

    fn receive<'a, M: Message<'a>>(&'a mut self, version: i16) -> M {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length).unwrap();
        self.frame.resize(u32::from_be_bytes(length) as usize, 0);
        self.stream.read_exact(&mut self.frame).unwrap();
        let mut reader = Reader::new(&self.frame);
        decode_header_for::<M>(&mut reader, version).unwrap();
        M::decode(&mut reader, version).unwrap()
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    /// The leader comes first.
    pub replicas: &'static [i32],
    pub partitions: i32,
    pub durability: &'static str,
    pub acks: i16,
    pub value_bytes: usize,
}

pub(crate) struct Topic {
    name: String,
    id: TopicId,
    load: Load,
}

impl Topic {
    pub(crate) fn create(admin: &mut Client, name: &str, load: Load) -> Topic {
        let assignments = (0..load.partitions).map(|partition_index| CreatableReplicaAssignment {
            partition_index,
            broker_ids: load.replicas.to_vec(),
        });
        let topic = CreatableTopic {
            name,
            num_partitions: -1,
            replication_factor: -1,
            assignments: assignments.collect(),
            configs: vec![CreatableTopicConfig {
                name: "ringlog.durability",
                value: Some(load.durability),
            }],
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            ..Default::default()
        };
        let id = retry("the brokers to register", || {
            admin.send(7, &request);
            let response: CreateTopicsResponse<'_> = admin.receive(7);
            (response.topics[0].error_code == 0).then_some(response.topics[0].topic_id)
        });
        let name = name.to_owned();
        Topic { name, id, load }
    }
}

/// An idempotent producer.
pub(crate) struct Producer<'a> {
    client: Client,
    topic: &'a Topic,
    sequence: i32,
}

impl Producer<'_> {
    pub(crate) fn connect(leader: SocketAddr, topic: &Topic) -> Producer<'_> {
        let client = Client::connect(leader);
        let mut producer = Producer {
            client,
            topic,
            sequence: 0,
        };
        retry("the leader", || producer.try_produce().then_some(()));
        producer
    }

    /// Appends one record to each partition. They are not in order, as with the Java client.
    pub(crate) fn produce(&mut self) {
        assert!(self.try_produce());
    }

    fn try_produce(&mut self) -> bool {
        let (topic, sequence) = (self.topic, self.sequence);
        let Load {
            acks, value_bytes, ..
        } = topic.load;
        let now = TimestampMs(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64);
        let mut batch = BatchBuilder::new().producer(ProducerId(1), ProducerEpoch(0), sequence);
        batch.push(now, None, Some(&vec![7; value_bytes]), &[]);
        let batch = batch.build().unwrap();
        let records = Some(Records::Inline(&batch));
        let partitions = (0..topic.load.partitions).rev();
        let request = ProduceRequest {
            transactional_id: None,
            acks,
            timeout_ms: 60_000,
            topic_data: vec![TopicProduceData {
                name: &topic.name,
                topic_id: topic.id,
                partition_data: partitions
                    .map(|index| PartitionProduceData { index, records })
                    .collect(),
            }],
        };
        self.client.send(12, &request);
        let response: ProduceResponse<'_> = self.client.receive(12);
        let mut results = response.responses[0].partition_responses.iter();
        let is_appended = results.all(|it| (it.error_code, it.base_offset) == (0, sequence.into()));
        self.sequence += i32::from(is_appended);
        is_appended
    }
}

/// It begins after the records with which the producer has waited for the leader.
pub(crate) struct Consumer<'a> {
    client: Client,
    topic: &'a Topic,
    version: i16,
    /// The id and the next epoch.
    session: (i32, i32),
    offsets: Vec<i64>,
}

impl Consumer<'_> {
    pub(crate) fn connect(
        address: SocketAddr,
        topic: &Topic,
        version: i16,
        has_session: bool,
    ) -> Consumer<'_> {
        Consumer {
            client: Client::connect(address),
            topic,
            version,
            session: (0, if has_session { 0 } else { -1 }),
            offsets: vec![1; topic.load.partitions as usize],
        }
    }

    /// Sends a fetch, which waits for the next record.
    pub(crate) fn request(&mut self) {
        let partitions = (0..)
            .zip(&self.offsets)
            .map(|(partition, offset)| FetchPartition {
                partition,
                fetch_offset: *offset,
                partition_max_bytes: 1 << 20,
                ..Default::default()
            });
        let request = FetchRequest {
            max_wait_ms: 60_000,
            min_bytes: 1,
            session_id: self.session.0,
            session_epoch: self.session.1,
            topics: vec![FetchTopic {
                topic: &self.topic.name,
                topic_id: self.topic.id,
                partitions: partitions.collect(),
            }],
            ..Default::default()
        };
        self.client.send(self.version, &request);
    }

    /// Receives the response to that fetch, and fetches again if it lacks some partitions.
    pub(crate) fn receive_one_record_of_each_partition(&mut self) {
        let end = self.offsets[0] + 1;
        loop {
            let response: FetchResponse<'_> = self.client.receive(self.version);
            assert_eq!(response.error_code, 0);
            if self.session.1 >= 0 {
                assert_ne!(response.session_id, 0);
                self.session = (response.session_id, self.session.1 + 1);
            }
            for data in response.responses.iter().flat_map(|it| &it.partitions) {
                for batch in Batches::new(data.records.unwrap().inline()) {
                    let batch = batch.unwrap();
                    batch.verify_checksum().unwrap();
                    self.offsets[data.partition_index as usize] =
                        batch.header().next_offset().get();
                }
                assert_eq!(data.error_code, 0);
            }
            if self.offsets.iter().all(|offset| *offset == end) {
                return;
            }
            self.request();
        }
    }
}
