//! Answers the requests of `ringlog bench` and of [`commits`](super::commits), each in one version.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::net::SocketAddr;

use ringlog::protocol::crc::crc32c;

use super::journal::{Journal, Span};
use super::wire::{Frame, Reader};

const PRODUCE: i16 = 0;
const FETCH: i16 = 1;
const LIST_OFFSETS: i16 = 2;
const METADATA: i16 = 3;
pub(super) const OFFSET_COMMIT: i16 = 8;
pub(super) const FIND_COORDINATOR: i16 = 10;
const API_VERSIONS: i16 = 18;
const INIT_PRODUCER_ID: i16 = 22;
/// Not Kafka's: the batches of a leader's round, for a follower.
const COPY: i16 = -1;

const VERSIONS: [(i16, i16); 5] = [
    (PRODUCE, 3),
    (FETCH, 7),
    (LIST_OFFSETS, 1),
    (METADATA, 4),
    (INIT_PRODUCER_ID, 0),
];

/// The positions of a batch's checksum, of the bytes that it covers, and of its number of records.
const CRC_AT: usize = 17;
const CHECKED_FROM: usize = 21;
const COUNT_AT: usize = 57;

/// A fetch takes no further batch of a partition beyond this.
const PARTITION_BYTES: usize = 1 << 20;

struct Topic {
    name: String,
    /// The index of its partition 0 among the partitions of all topics.
    first: usize,
    partitions: usize,
}

#[derive(Default)]
struct Partition {
    end: i64,
    high_watermark: i64,
    /// The batches in memory, with their first offsets.
    batches: VecDeque<(i64, Span)>,
}

/// What waits until the appends of a round are durable on all nodes.
#[derive(Default)]
pub(super) struct Round {
    /// By connection.
    pub(super) answers: Vec<(u64, Vec<u8>)>,
    /// Partitions with their new high watermarks.
    pub(super) ends: Vec<(usize, i64)>,
    /// The request for the followers.
    pub(super) copy: Option<Frame>,
}

/// The state of a connection.
#[derive(Default)]
pub(super) struct Session {
    /// True if a leader sends its batches here.
    pub(super) is_leader: bool,
    /// By partition, the offset to fetch from.
    offsets: Vec<Option<i64>>,
    /// The partitions with news.
    ready: BTreeSet<usize>,
    /// The beginning of the answer to a fetch that waits.
    parked: Option<Frame>,
    /// The ticks of the clock since that fetch arrived.
    pub(super) ticks: u32,
    /// Answers that wait for this node's disk at most.
    pub(super) answers: Vec<Vec<u8>>,
}

impl Session {
    pub(super) fn hear(&mut self, partition: usize) {
        if matches!(self.offsets.get(partition), Some(Some(_))) {
            self.ready.insert(partition);
        }
    }
}

pub(super) struct Node {
    nodes: Vec<SocketAddr>,
    topics: Vec<Topic>,
    /// The last one takes the offset commits.
    partitions: Vec<Partition>,
    pub(super) journal: Journal,
    pub(super) round: Round,
}

impl Node {
    pub(super) fn new(
        nodes: Vec<SocketAddr>,
        wanted: &[(String, usize)],
        directory: &std::path::Path,
    ) -> io::Result<Node> {
        let (mut topics, mut first) = (Vec::new(), 0);
        for (name, partitions) in wanted.iter().cloned() {
            topics.push(Topic {
                name,
                first,
                partitions,
            });
            first += partitions;
        }
        Ok(Node {
            nodes,
            topics,
            partitions: (0..=first).map(|_| Partition::default()).collect(),
            journal: Journal::create(directory, first + 1)?,
            round: Round::default(),
        })
    }

    pub(super) fn handle(
        &mut self,
        connection: u64,
        session: &mut Session,
        frame: &[u8],
    ) -> io::Result<()> {
        let (mut request, mut answer) = (Reader(frame), Frame::new());
        let (key, version) = (request.i16(), request.i16());
        answer.i32(request.i32());
        request.text();
        match key {
            PRODUCE => self.produce(request, &mut answer)?,
            OFFSET_COMMIT => self.commit_offset(request, &mut answer)?,
            FETCH => {
                self.subscribe(request, session)?;
                (session.parked, session.ticks) = (Some(answer), 0);
                return Ok(());
            }
            COPY => {
                session.is_leader = true;
                while !request.0.is_empty() {
                    let (partition, batch) = (request.count(), request.bytes());
                    self.journal.append(partition, checked(batch)?)?;
                }
            }
            LIST_OFFSETS => self.list_offsets(request, &mut answer)?,
            METADATA => self.metadata(request, &mut answer)?,
            FIND_COORDINATOR => self.address(0, answer.i16(0)),
            INIT_PRODUCER_ID => _ = answer.i32(0).i16(0).i64(connection as i64).i16(0),
            API_VERSIONS => api_versions(version, &mut answer),
            _ => return Err(io::Error::other(format!("the floor has no API {key}"))),
        }
        match key {
            PRODUCE | OFFSET_COMMIT => self.round.answers.push((connection, answer.finish())),
            _ => session.answers.push(answer.finish()),
        }
        Ok(())
    }

    pub(super) fn publish(&mut self, partition: usize, high_watermark: i64) {
        self.partitions[partition].high_watermark = high_watermark;
    }

    fn topic(&self, name: &[u8]) -> io::Result<&Topic> {
        let found = self.topics.iter().find(|it| it.name.as_bytes() == name);
        found.ok_or_else(|| {
            let name = String::from_utf8_lossy(name);
            io::Error::other(format!("--topics does not name the topic {name}"))
        })
    }

    /// Copies a topic's name and its number of partitions to the answer. Returns its first partition and that number.
    fn echo(&self, request: &mut Reader<'_>, answer: &mut Frame) -> io::Result<(usize, usize)> {
        let (name, partitions) = (request.text(), request.count());
        answer.text(name).count(partitions);
        Ok((self.topic(name)?.first, partitions))
    }

    fn produce(&mut self, mut request: Reader<'_>, answer: &mut Frame) -> io::Result<()> {
        let _transaction_acks_timeout = (request.text(), request.i16(), request.i32());
        let topics = request.count();
        answer.count(topics);
        for _ in 0..topics {
            let (first, partitions) = self.echo(&mut request, answer)?;
            for _ in 0..partitions {
                let (number, batch) = (request.count(), request.bytes());
                let offset = self.append(first + number, checked(batch)?)?;
                answer.count(number).i16(0).i64(offset).i64(-1);
            }
        }
        answer.i32(0);
        Ok(())
    }

    fn append(&mut self, index: usize, batch: &[u8]) -> io::Result<i64> {
        let partition = &mut self.partitions[index];
        let offset = partition.end;
        let (span, copy) = self.journal.append(index, batch)?;
        copy[..8].copy_from_slice(&offset.to_be_bytes());
        if self.nodes.len() > 1 {
            let new = || Frame::request(COPY, 0);
            let request = self.round.copy.get_or_insert_with(new);
            request.count(index).count(copy.len()).raw(copy);
        }
        partition.end += i64::from(Reader(&batch[COUNT_AT..]).i32());
        partition.batches.push_back((offset, span));
        while !self.journal.has(partition.batches[0].1) {
            partition.batches.pop_front();
        }
        self.round.ends.push((index, partition.end));
        Ok(offset)
    }

    /// Version 7, for one partition.
    fn commit_offset(&mut self, mut request: Reader<'_>, answer: &mut Frame) -> io::Result<()> {
        self.journal.append(self.partitions.len() - 1, request.0)?;
        let _group_generation = (request.text(), request.i32());
        let _member_instance_topics = (request.text(), request.text(), request.i32());
        self.echo(&mut request, answer.i32(0).count(1))?;
        answer.i32(request.i32()).i16(0);
        Ok(())
    }

    fn subscribe(&self, mut request: Reader<'_>, session: &mut Session) -> io::Result<()> {
        let _replica_limits_isolation_session = request.take(25);
        session.offsets.resize(self.partitions.len(), None);
        for _ in 0..request.count() {
            let first = self.topic(request.text())?.first;
            for _ in 0..request.count() {
                let (index, offset) = (first + request.count(), request.i64());
                let _log_start_limit = request.take(12);
                session.offsets[index] = Some(offset);
                if offset < self.partitions[index].high_watermark {
                    session.ready.insert(index);
                } else {
                    session.ready.remove(&index);
                }
            }
        }
        Ok(())
    }

    /// Answers the session's fetch if there are news, or if it has waited for a whole tick.
    pub(super) fn answer_fetch(&self, session: &mut Session, mut send: impl FnMut(&[u8])) {
        let is_due = !session.ready.is_empty() || session.ticks > 1;
        let Some(mut answer) = session.parked.take_if(|_| is_due) else {
            return;
        };
        let (throttle_ms, error, session_id) = (0, 0, 1);
        answer.i32(throttle_ms).i16(error).i32(session_id);
        let ready = |topic: &Topic| {
            let all = topic.first..topic.first + topic.partitions;
            session.ready.range(all).copied()
        };
        let with_news = self.topics.iter().filter(|it| ready(it).next().is_some());
        answer.count(with_news.clone().count());
        // The batches, each with its position in the answer.
        let mut pieces = Vec::new();
        for topic in with_news {
            let partitions = ready(topic).count();
            answer.text(topic.name.as_bytes()).count(partitions);
            for index in ready(topic) {
                let end = self.partitions[index].high_watermark;
                let batches = self.batches(index, session.offsets[index].unwrap_or(end));
                let (log_start, aborted) = (0, 0);
                answer.count(index - topic.first).i16(0).i64(end).i64(end);
                answer.i64(log_start).count(aborted);
                answer.count(batches.clone().map(|span| span.len).sum());
                pieces.extend(batches.map(|span| (answer.len(), span)));
            }
        }
        session.ready.clear();
        let answer = answer.finish_with(pieces.iter().map(|(_, span)| span.len).sum());
        let mut sent = 0;
        for (at, span) in pieces {
            send(&answer[sent..at]);
            send(self.journal.read(span));
            sent = at;
        }
        send(&answer[sent..]);
    }

    fn batches(&self, index: usize, from: i64) -> impl Iterator<Item = Span> + Clone {
        let partition = &self.partitions[index];
        let first = partition.batches.partition_point(|(at, _)| *at < from);
        let mut bytes = 0;
        (partition.batches.range(first..))
            .filter(|(_, span)| self.journal.has(*span))
            .map_while(move |(offset, span)| {
                let fits = bytes == 0 || bytes + span.len <= PARTITION_BYTES;
                bytes += span.len;
                (fits && *offset < partition.high_watermark).then_some(*span)
            })
    }

    fn list_offsets(&self, mut request: Reader<'_>, answer: &mut Frame) -> io::Result<()> {
        const LATEST: i64 = -1;
        let (_replica, topics) = (request.i32(), request.count());
        answer.count(topics);
        for _ in 0..topics {
            let (first, partitions) = self.echo(&mut request, answer)?;
            for _ in 0..partitions {
                let number = request.count();
                let offset = match request.i64() {
                    LATEST => self.partitions[first + number].high_watermark,
                    _ => 0,
                };
                answer.count(number).i16(0).i64(-1).i64(offset);
            }
        }
        Ok(())
    }

    /// The nodes lead the partitions in turn.
    fn metadata(&self, mut request: Reader<'_>, answer: &mut Frame) -> io::Result<()> {
        let (throttle_ms, no_rack, no_cluster_id) = (0, -1, -1);
        let (controller, is_internal) = (0, [0]);
        answer.i32(throttle_ms).count(self.nodes.len());
        for node in 0..self.nodes.len() {
            self.address(node, answer);
            answer.i16(no_rack);
        }
        let topics = request.count();
        answer.i16(no_cluster_id).i32(controller).count(topics);
        for _ in 0..topics {
            let topic = self.topic(request.text())?;
            answer.i16(0).text(topic.name.as_bytes()).raw(&is_internal);
            answer.count(topic.partitions);
            for number in 0..topic.partitions {
                let leader = number % self.nodes.len();
                answer.i16(0).count(number).count(leader);
                for _replicas_and_isr in 0..2 {
                    answer.count(1).count(leader);
                }
            }
        }
        Ok(())
    }

    fn address(&self, node: usize, answer: &mut Frame) {
        let (host, port) = (self.nodes[node].ip().to_string(), self.nodes[node].port());
        answer.count(node).text(host.as_bytes()).i32(port.into());
    }
}

fn checked(batch: &[u8]) -> io::Result<&[u8]> {
    match crc32c(&batch[CHECKED_FROM..]) == Reader(&batch[CRC_AT..]).i32() as u32 {
        true => Ok(batch),
        false => Err(io::Error::other("a batch has a wrong checksum")),
    }
}

fn api_versions(version: i16, answer: &mut Frame) {
    let is_flexible = version >= 3;
    let no_tags: &[u8] = if is_flexible { &[0] } else { &[] };
    match is_flexible {
        true => answer.i16(0).raw(&[VERSIONS.len() as u8 + 1]),
        false => answer.i16(0).count(VERSIONS.len()),
    };
    for (key, only) in VERSIONS {
        answer.i16(key).i16(only).i16(only).raw(no_tags);
    }
    if version >= 1 {
        answer.i32(0).raw(no_tags);
    }
}
