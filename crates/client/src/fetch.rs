//! Fetch requests, and the batches in their answers.

use std::collections::BTreeMap;

use crate::base::TopicId;
use crate::leaders::{Isolation, Topic};
use crate::protocol::Records;
use crate::protocol::messages::fetch::{FetchPartition, FetchTopic};
use crate::protocol::messages::{FetchRequest, FetchResponse};
use crate::protocol::records::search::next_match;
use crate::protocol::records::{BatchView, Batches};
use crate::{Answer, Client, ClientError, Cluster, check};

/// The newest version that names topics, and the next one. With an id, no record comes from a later topic of the same name.
const FETCH_BY_NAME: i16 = 12;
const FETCH_BY_ID: i16 = 13;

/// The maximum number of bytes in an answer.
const ANSWER_BYTES: i32 = 4 << 20;

/// The wait of one fetch for records that the broker is loading.
const LOAD_WAIT_MS: i32 = 500;

/// The next offset and the end of each partition.
pub type Progress = BTreeMap<i32, (i64, i64)>;

/// How to fetch.
#[derive(Clone, Copy, Debug)]
pub struct Fetch {
    pub wait_ms: i32,
    /// The limits for the response and for each partition. The first batch of the response may exceed both.
    pub bytes_max: i32,
    pub partition_bytes_max: i32,
    pub isolation: Isolation,
}

/// Where to read in one partition.
#[derive(Clone, Copy, Debug)]
pub struct FetchPosition<'a> {
    pub topic: &'a str,
    pub topic_id: TopicId,
    pub partition: i32,
    pub offset: i64,
    /// The leader epoch of the last batch that was read, or -1. With it, the leader reports a truncation (KIP-595).
    pub last_epoch: i32,
}

impl<'a> FetchPosition<'a> {
    pub fn new(topic: &'a str, topic_id: TopicId, partition: i32, offset: i64) -> Self {
        FetchPosition {
            topic,
            topic_id,
            partition,
            offset,
            last_epoch: -1,
        }
    }
}

impl Fetch {
    pub const AT_ONCE: Fetch = Fetch {
        wait_ms: 0,
        bytes_max: ANSWER_BYTES,
        partition_bytes_max: ANSWER_BYTES,
        isolation: Isolation::Uncommitted,
    };

    /// Keeps the order of the positions, because the broker fills its response in that order.
    pub fn request<'a>(
        self,
        positions: impl IntoIterator<Item = FetchPosition<'a>>,
    ) -> FetchRequest<'a> {
        let mut topics: Vec<FetchTopic<'a>> = Vec::new();
        for position in positions {
            let partition = FetchPartition {
                partition: position.partition,
                fetch_offset: position.offset,
                last_fetched_epoch: position.last_epoch,
                partition_max_bytes: self.partition_bytes_max,
                ..FetchPartition::default()
            };
            match topics.last_mut() {
                Some(last) if last.topic == position.topic => last.partitions.push(partition),
                _ => topics.push(FetchTopic {
                    topic: position.topic,
                    topic_id: position.topic_id,
                    partitions: vec![partition],
                }),
            }
        }
        FetchRequest {
            max_wait_ms: self.wait_ms,
            min_bytes: 1,
            max_bytes: self.bytes_max,
            isolation_level: self.isolation as i8,
            topics,
            ..FetchRequest::default()
        }
    }

    /// Fetches from partitions of one topic. `from` has partitions of this leader, each with its offset.
    pub fn send(
        self,
        leader: &mut Client,
        topic: &Topic,
        from: &[(i32, i64)],
    ) -> Result<Answer, ClientError> {
        let position = |&(index, offset)| FetchPosition::new(&topic.name, topic.id, index, offset);
        leader.fetch(&self.request(from.iter().map(position)))
    }

    /// The same for a caller that takes an empty answer for the end. A broker gives one while it loads records from remote storage.
    fn send_for_records(
        mut self,
        leader: &mut Client,
        topic: &Topic,
        from: &[(i32, i64)],
        patience_ms: i32,
    ) -> Result<Answer, ClientError> {
        for _ in 0..=patience_ms / LOAD_WAIT_MS {
            let answer = self.send(leader, topic, from)?;
            let response: FetchResponse<'_> = answer.read()?;
            let parts = || response.responses.iter().flat_map(|it| &it.partitions);
            let is_empty = parts()
                .all(|it| it.error_code == 0 && it.records.is_none_or(|it| it.inline().is_empty()));
            let ends =
                BTreeMap::from_iter(parts().map(|it| (it.partition_index, it.high_watermark)));
            let has_more = from
                .iter()
                .any(|(index, offset)| ends.get(index) > Some(offset));
            if !(is_empty && has_more) || response.throttle_time_ms > 0 {
                return Ok(answer);
            }
            self.wait_ms = LOAD_WAIT_MS;
        }
        Err(ClientError::not_yet(
            format!("reading {}", topic.name),
            "its leader has more records, but returns none. Remote storage may be unavailable",
        ))
    }
}

#[doc(hidden)]
impl Client {
    /// Sends a fetch by topic id, unless the broker has not given ids.
    pub fn fetch(&mut self, request: &FetchRequest<'_>) -> Result<Answer, ClientError> {
        let has_ids = request.topics.iter().all(|it| !it.topic_id.is_zero());
        self.send_up_to(if has_ids { FETCH_BY_ID } else { FETCH_BY_NAME }, request)
    }
}

/// Fetches from one partition, at whichever broker leads it.
pub fn fetch_from(
    cluster: &mut Cluster,
    topic: &Topic,
    index: i32,
    offset: i64,
) -> Result<Answer, ClientError> {
    let patience_ms = cluster.timeout_ms();
    cluster.at_leader(topic, index, |leader| {
        let answer =
            Fetch::AT_ONCE.send_for_records(leader, topic, &[(index, offset)], patience_ms)?;
        let response: FetchResponse<'_> = answer.read()?;
        let mut parts = response.responses.iter().flat_map(|it| &it.partitions);
        parts.try_for_each(|it| check(it.error_code, || format!("reading partition {index}")))?;
        Ok(answer)
    })
}

/// The high watermark in the answer to a fetch. A new leader gives it even while it cannot tell whether more is committed.
pub fn known_high_watermark(
    cluster: &mut Cluster,
    topic: &Topic,
    index: i32,
    offset: i64,
) -> Result<i64, ClientError> {
    let answer = fetch_from(cluster, topic, index, offset)?;
    let response: FetchResponse<'_> = answer.read()?;
    let parts = response.responses.iter().flat_map(|it| &it.partitions);
    Ok(parts.map(|it| it.high_watermark).fold(offset, i64::max))
}

/// Fetches once from the partitions of one leader, with a limit for each. The first batch of the answer may be larger.
pub fn fetch_up_to(
    cluster: &mut Cluster,
    topic: &Topic,
    leader: i32,
    progress: &Progress,
    partition_bytes_max: i32,
) -> Result<Answer, ClientError> {
    let led = topic.partitions.iter().filter(|it| it.leader == leader);
    let from = Vec::from_iter(led.filter_map(|it| Some((it.index, progress.get(&it.index)?.0))));
    let fetch = Fetch {
        partition_bytes_max,
        ..Fetch::AT_ONCE
    };
    let patience_ms = cluster.timeout_ms();
    fetch.send_for_records(cluster.owner(leader, false)?, topic, &from, patience_ms)
}

/// Calls `on_batch` for each batch of an answer, with its partition.
pub fn each_batch<E: From<ClientError>>(
    answer: &Answer,
    mut on_batch: impl FnMut(i32, &BatchView<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let response: FetchResponse<'_> = answer.read()?;
    check(response.error_code, || "reading records".to_owned())?;
    for part in response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions)
    {
        let index = part.partition_index;
        check(part.error_code, || format!("reading partition {index}"))?;
        for batch in intact_batches(index, part.records.as_ref())? {
            on_batch(index, &batch)?;
        }
    }
    Ok(())
}

/// The batches of a partition up to the first that is incomplete or damaged. Whoever wants more asks again from there.
pub fn intact_batches<'a>(
    index: i32,
    records: Option<&Records<'a>>,
) -> Result<Vec<BatchView<'a>>, ClientError> {
    let Some(Records::Inline(bytes)) = records else {
        return Ok(Vec::new());
    };
    let mut intact = Vec::new();
    for batch in Batches::new(bytes).map_while(Result::ok) {
        // A broker sends old records without reading them. A copy of damaged ones would get a valid checksum.
        match batch.verify_checksum() {
            Ok(()) => intact.push(batch),
            Err(_) if !intact.is_empty() => break,
            Err(why) => {
                let at = batch.header().base_offset;
                let message = format!("the batch {index}/{at} is damaged: {why}");
                return Err(ClientError::Invalid(message));
            }
        }
    }
    Ok(intact)
}

/// The timestamp of the first record at an offset or after it.
pub fn time_of_record(
    cluster: &mut Cluster,
    topic: &Topic,
    partition: i32,
    offset: i64,
) -> Result<Option<i64>, ClientError> {
    let partition = topic.partition(partition);
    let Some(partition) = partition.filter(|it| cluster.is_up(it.leader)) else {
        return Ok(None);
    };
    let fetch = Fetch {
        partition_bytes_max: 1,
        ..Fetch::AT_ONCE
    };
    // The time is an extra, so it is not worth a wait for remote storage.
    let leader = cluster.owner(partition.leader, false);
    let answer = match leader.and_then(|it| fetch.send(it, topic, &[(partition.index, offset)])) {
        Err(error) if cluster.is_retriable(&error) => return Ok(None),
        answer => answer?,
    };
    let mut time = None;
    // The oldest records may be deleted, so an error is no reason to fail.
    let _ = each_batch::<ClientError>(&answer, |_, batch| {
        time.get_or_insert_with(|| {
            time_in(batch, offset).unwrap_or(batch.header().max_timestamp.0)
        });
        Ok(())
    });
    Ok(time)
}

/// The timestamp of the first record of a batch at an offset or after it, unless the batch is very large.
fn time_in(batch: &BatchView<'_>, offset: i64) -> Option<i64> {
    let inflated = batch.inflate(ANSWER_BYTES as usize).ok()?;
    let (mut records, wanted) = (batch.records(&inflated), offset..i64::MAX);
    let record = next_match(batch, &mut records, &wanted, &|_| true, &mut 0).ok()??;
    Some(batch.timestamp_of(&record).0)
}
