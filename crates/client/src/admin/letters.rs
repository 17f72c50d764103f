//! Finds, reads and deletes dead letters. Nothing here prints.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::admin::settings::{Resource, Setting, describe, describe_visible};
use crate::fetch::{each_batch, fetch_from};
use crate::leaders::{EARLIEST, LATEST, Topic};
use crate::limits::STORED_INFLATED_BYTES_MAX;
use crate::protocol::ApiKey;
use crate::protocol::dead_letter::{DELIVERY_COUNT, GROUP, MESSAGE, OFFSET, PARTITION, TOPIC};
use crate::protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use crate::protocol::records::{BatchView, Record};
use crate::routes::leaderless;
use crate::topics::delete_before;
use crate::total::Total;
use crate::{ClientError, Cluster, check};

/// The setting that makes a topic a dead-letter topic.
const ENABLE: &str = "errors.deadletterqueue.group.enable";
/// The setting with the dead-letter topic of a group.
const NAME: &str = "errors.deadletterqueue.topic.name";
/// Kafka's code for a group as the owner of settings.
const GROUP_RESOURCE: i8 = 32;
/// A read ends with the batch that reaches this size after decompression.
const READ_BYTES: usize = 1 << 20;
/// A read also ends before the record with which it would take more memory. An empty header takes 24 times its bytes.
pub const READ_MEMORY_BYTES: usize = 4 << 20;
/// A record with more headers is not read, because they alone would take more.
const HEADERS_MAX: usize = READ_MEMORY_BYTES / HEADER_BYTES;
/// The memory of a header, without its name and its value.
pub const HEADER_BYTES: usize = 2 * size_of::<Vec<u8>>();
/// A [`Page`] ends with the read after which its letters take this much memory.
const PAGE_MEMORY_BYTES: usize = 16 << 20;
/// The most reads for one [`Page`]. It bounds the time and the memory, whatever the selection finds.
const READS_PER_PAGE: usize = 16;

/// The dead letters that a command works on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// Select only the dead-letter records of this group.
    pub group: Option<String>,
    /// Select only the dead-letter records that came from this topic.
    pub origin: Option<String>,
}

impl Selection {
    pub fn has(&self, letter: &Letter) -> bool {
        self.group.as_ref().is_none_or(|it| *it == letter.group)
            && self.origin.as_ref().is_none_or(|it| *it == letter.topic)
    }
}

/// A record of any topic.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    pub partition: i32,
    pub offset: i64,
    pub time: i64,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl Stored {
    /// Copies a record out of its batch, with at most this many headers.
    pub fn of(
        partition: i32,
        batch: &BatchView<'_>,
        record: &Record<'_>,
        headers_max: usize,
    ) -> Stored {
        let headers = record.headers.iter().take(headers_max);
        let headers = headers.map(|it| (it.key.to_vec(), it.value.map(<[u8]>::to_vec)));
        Stored {
            partition,
            offset: batch.offset_of(record).get(),
            time: batch.timestamp_of(record).0,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            headers: headers.collect(),
        }
    }

    /// The bytes of memory that it takes.
    pub fn memory(&self) -> usize {
        let headers = self.headers.iter();
        let parts = headers.flat_map(|(key, value)| value.iter().chain([key]));
        let parts = parts.chain(&self.key).chain(&self.value);
        size_of::<Stored>() + self.headers.len() * HEADER_BYTES + parts.map(Vec::len).sum::<usize>()
    }

    /// The value of the last header with this name, if it is a text.
    pub fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self.headers.iter().rfind(|it| it.0 == name.as_bytes())?;
        str::from_utf8(value.as_deref()?).ok()
    }
}

/// A record of a dead-letter topic, and the origin that its headers name.
#[derive(Clone, Debug)]
pub struct Letter {
    pub record: Stored,
    pub group: String,
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    pub deliveries: Option<i64>,
    pub cause: Option<String>,
}

impl Letter {
    /// `None` if the record is no dead letter.
    pub fn of(record: Stored) -> Option<Letter> {
        Some(Letter {
            group: record.header(GROUP)?.to_owned(),
            topic: record.header(TOPIC)?.to_owned(),
            partition: record.header(PARTITION)?.parse().ok()?,
            offset: record.header(OFFSET)?.parse().ok()?,
            deliveries: record.header(DELIVERY_COUNT).and_then(|it| it.parse().ok()),
            cause: record.header(MESSAGE).map(str::to_owned),
            record,
        })
    }
}

/// The offsets in the partitions of a topic.
#[derive(Clone, Debug, Default)]
pub struct Extent {
    pub offsets: BTreeMap<i32, Range<i64>>,
    /// The partitions without a leader. Their offsets are unknown.
    pub offline: Vec<i32>,
}

impl Extent {
    /// The number of records, which is incomplete while a partition is offline.
    #[doc(hidden)]
    pub fn total(&self) -> Total {
        Total::new(self.count().unsigned_abs(), self.offline.is_empty())
    }

    #[doc(hidden)]
    pub fn read(cluster: &mut Cluster, topic: &Topic) -> Result<Extent, ClientError> {
        let starts = cluster.offsets([topic], EARLIEST)?;
        let ends = cluster.offsets([topic], LATEST)?;
        let mut extent = Extent::default();
        for partition in &topic.partitions {
            let place = (topic.name.clone(), partition.index);
            if let Some((start, end)) = starts.get(&place).zip(ends.get(&place)) {
                extent.offsets.insert(partition.index, *start..*end);
            } else {
                extent.offline.push(partition.index);
            }
        }
        Ok(extent)
    }

    /// The number of offsets.
    pub fn count(&self) -> i64 {
        self.offsets.values().map(|it| it.end - it.start).sum()
    }
}

/// A topic that takes dead letters, or that a group names for them.
#[derive(Clone, Debug)]
pub struct Queue {
    pub topic: String,
    /// `None` if the topic does not exist or does not take dead letters.
    pub letters: Option<Extent>,
    /// The groups of all kinds that name it. Empty for a user who may not read the settings of groups.
    pub groups: Vec<String>,
}

/// All dead-letter topics, by name.
pub fn list(cluster: &mut Cluster) -> Result<Vec<Queue>, ClientError> {
    let mut groups = match groups_by_topic(cluster) {
        Err(ClientError::Refused { .. } | ClientError::Unsupported { .. }) => BTreeMap::new(),
        found => found?,
    };
    let topics = cluster.topics()?;
    let resources: Vec<_> = topics.iter().map(|it| Resource::Topic(&it.name)).collect();
    let described = describe_visible(cluster, &resources, Some(&[ENABLE]))?;
    let mut queues = Vec::new();
    for (topic, settings) in topics.iter().zip(described) {
        // For a user who may not read its settings, the word of a group counts.
        let is_named = groups.contains_key(&topic.name);
        if !settings.as_deref().map_or(is_named, takes_letters) {
            continue;
        }
        queues.push(Queue {
            topic: topic.name.clone(),
            letters: Some(Extent::read(cluster, topic)?),
            groups: groups.remove(&topic.name).unwrap_or_default(),
        });
    }
    queues.extend(groups.into_iter().map(|(topic, groups)| Queue {
        topic,
        letters: None,
        groups,
    }));
    queues.sort_unstable_by(|a, b| a.topic.cmp(&b.topic));
    Ok(queues)
}

/// True for the setting [`ENABLE`] of a dead-letter topic.
fn takes_letters(settings: &[Setting]) -> bool {
    settings.first().and_then(|it| it.value.as_deref()) == Some("true")
}

/// The groups that name each dead-letter topic. A group may have settings before it has members.
fn groups_by_topic(cluster: &mut Cluster) -> Result<BTreeMap<String, Vec<String>>, ClientError> {
    let mut found: BTreeMap<String, Vec<String>> = BTreeMap::new();
    if cluster.any()?.newest_version(ApiKey::ListConfigResources)? == 0 {
        return Ok(found);
    }
    let request = ListConfigResourcesRequest {
        resource_types: vec![GROUP_RESOURCE],
    };
    let answer = cluster.ask(&request)?;
    let response: ListConfigResourcesResponse<'_> = answer.read()?;
    check(response.error_code, || "listing groups".to_owned())?;
    let names = response.config_resources.iter().map(|it| it.resource_name);
    let mut names: Vec<&str> = names.collect();
    names.sort_unstable();
    let resources: Vec<_> = names.iter().map(|name| Resource::Group(name)).collect();
    let described = describe_visible(cluster, &resources, Some(&[NAME]))?;
    for (group, settings) in names.into_iter().zip(described) {
        let topic = settings
            .into_iter()
            .flatten()
            .find_map(|setting| setting.value);
        if let Some(topic) = topic.filter(|it| !it.is_empty()) {
            found.entry(topic).or_default().push(group.to_owned());
        }
    }
    Ok(found)
}

/// A partition of a dead-letter topic, and an offset in it.
pub type Position = (i32, i64);

/// Some letters of a topic, in the order of their positions.
#[derive(Clone, Debug, Default)]
pub struct Page {
    pub letters: Vec<Letter>,
    /// The beginning of the next page. It may follow a page with few letters or none.
    pub next: Option<Position>,
    /// The partitions without a leader. Their letters are missing.
    pub offline: Vec<i32>,
}

/// Up to `count` letters from a position on. The first page begins at `(0, 0)`.
pub fn show(
    cluster: &mut Cluster,
    name: &str,
    selection: &Selection,
    from: Position,
    count: usize,
) -> Result<Page, ClientError> {
    let topic = cluster.topic(name)?;
    let Extent { offsets, offline } = Extent::read(cluster, &topic)?;
    let mut page = Page {
        offline,
        ..Page::default()
    };
    let mut reads = 0;
    for (&partition, offsets) in offsets.range(from.0..) {
        let (_, mut next) = from.max((partition, offsets.start));
        while next < offsets.end {
            let memory: usize = page.letters.iter().map(|it| it.record.memory()).sum();
            let is_full = page.letters.len() == count || memory >= PAGE_MEMORY_BYTES;
            if reads == READS_PER_PAGE || is_full {
                page.next = Some((partition, next));
                return Ok(page);
            }
            reads += 1;
            let Some((records, end)) = read(cluster, &topic, partition, next)? else {
                break;
            };
            let letters = records.into_iter().filter_map(Letter::of);
            let mut letters = letters.filter(|letter| selection.has(letter));
            let room = count - page.letters.len();
            page.letters.extend(letters.by_ref().take(room));
            next = letters.next().map_or(end, |letter| letter.record.offset);
        }
    }
    Ok(page)
}

/// The letters that a topic has now, for [`purge`]. Fails unless it is a dead-letter topic.
pub fn plan_purge(cluster: &mut Cluster, name: &str) -> Result<Extent, ClientError> {
    let topic = dead_letter_topic(cluster, name)?;
    Extent::read(cluster, &topic)
}

/// Deletes the letters of a plan, and none that have arrived since.
pub fn purge(cluster: &mut Cluster, name: &str, plan: &Extent) -> Result<(), ClientError> {
    let topic = dead_letter_topic(cluster, name)?;
    for (&partition, offsets) in &plan.offsets {
        leader_of(&topic, partition)?;
        delete_before(cluster, &topic, partition, offsets.end)?;
    }
    Ok(())
}

fn dead_letter_topic(cluster: &mut Cluster, name: &str) -> Result<Topic, ClientError> {
    let topic = cluster.topic(name)?;
    let settings = describe(cluster, &[Resource::Topic(name)], Some(&[ENABLE]))?.concat();
    match takes_letters(&settings) {
        true => Ok(topic),
        false => Err(ClientError::Invalid(format!(
            "{name} is not a dead-letter topic: `ringlog topic trim` deletes the records of any topic"
        ))),
    }
}

pub fn leader_of(topic: &Topic, partition: i32) -> Result<i32, ClientError> {
    let leader = topic.leader(partition);
    leader.ok_or_else(|| leaderless(&topic.name, partition))
}

/// Some records of a partition from an offset on, and the offset after them. `None` at the end of the partition.
pub fn read(
    cluster: &mut Cluster,
    topic: &Topic,
    partition: i32,
    from: i64,
) -> Result<Option<(Vec<Stored>, i64)>, ClientError> {
    leader_of(topic, partition)?;
    let answer = fetch_from(cluster, topic, partition, from)?;
    let (mut records, mut end, mut bytes) = (Vec::new(), from, 0);
    let mut memory = 0;
    each_batch::<ClientError>(&answer, |_, batch| {
        if bytes >= READ_BYTES || memory > READ_MEMORY_BYTES {
            return Ok(());
        }
        let header = batch.header();
        end = header.next_offset().get();
        if header.attributes.is_control() {
            return Ok(());
        }
        let unreadable = |why: &dyn ToString| {
            let (name, at, why) = (&topic.name, header.base_offset, why.to_string());
            ClientError::Invalid(format!("cannot read {name}-{partition} at {at}: {why}"))
        };
        let inflated = batch.inflate(STORED_INFLATED_BYTES_MAX);
        let inflated = inflated.map_err(|why| unreadable(&why))?;
        bytes += inflated.len();
        for record in batch.records(&inflated) {
            let record = record.map_err(|why| unreadable(&why))?;
            let offset = batch.offset_of(&record).get();
            if offset < from {
                continue;
            }
            if record.headers.len() > HEADERS_MAX && records.is_empty() {
                let why = format!("the record {offset} has more than {HEADERS_MAX} headers");
                return Err(unreadable(&why));
            }
            let stored = Stored::of(partition, batch, &record, HEADERS_MAX);
            memory += stored.memory();
            if memory > READ_MEMORY_BYTES && !records.is_empty() {
                end = offset;
                break;
            }
            records.push(stored);
        }
        Ok(())
    })?;
    Ok((end > from).then_some((records, end)))
}
