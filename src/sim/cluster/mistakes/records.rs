//! Writes and reads records at every broker that accepts the request, and knows which were acknowledged.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::base::TopicId;
use crate::io::clock;
use crate::protocol::Message;
use crate::protocol::messages::{FetchRequest, FetchResponse, ProduceResponse};
use crate::protocol::records::{BatchBuilder, Batches};
use crate::sim::client::{Answer, Client, FETCH, PRODUCE, fetch_request, produce_request, within};
use crate::sim::cluster::port_of;

/// A value is this marker, its number, and padding that fills segments.
const MARKER: &[u8] = b"#record-";
const NUMBER_DIGITS: usize = 8;
const PADDING_BYTES: usize = 300;

/// A write with `acks=all` needs several syncs, which may be slow.
const ANSWER_WITHIN: Duration = Duration::from_secs(8);

/// A topic with one partition.
pub(super) struct Topic {
    pub name: &'static str,
    pub id: TopicId,
    pub replicas: Vec<u32>,
    /// The numbers of the acknowledged records, by their offsets.
    acknowledged: RefCell<BTreeMap<i64, u64>>,
}

thread_local! {
    static NEXT_NUMBER: Cell<u64> = const { Cell::new(0) };
}

impl Topic {
    pub(super) fn new(name: &'static str, id: TopicId, replicas: &[u32]) -> Topic {
        Topic {
            name,
            id,
            replicas: replicas.to_vec(),
            acknowledged: RefCell::default(),
        }
    }

    pub(super) fn numbers(&self) -> Vec<u64> {
        self.acknowledged.borrow().values().copied().collect()
    }

    /// Notes that the operator has accepted the loss of all records.
    pub(super) fn give_up(&self) {
        self.acknowledged.take();
    }

    /// Notes that the operator has accepted the loss of the records with these numbers.
    pub(super) fn give_up_some(&self, lost: &BTreeSet<u64>) {
        (self.acknowledged.borrow_mut()).retain(|_, number| !lost.contains(number));
    }

    /// Sends one record to a broker. Returns true if it is acknowledged. `is_judged` says whether the rules hold at that time.
    pub(super) async fn write(&self, host: u32, is_judged: impl Fn() -> bool) -> bool {
        let number = NEXT_NUMBER.replace(NEXT_NUMBER.get() + 1);
        let digits = format!("{number:0NUMBER_DIGITS$}");
        let value = [MARKER, digits.as_bytes(), &[b'.'; PADDING_BYTES]].concat();
        let Some(offset) = append(host, self.id, &[&value]).await else {
            return false;
        };
        if is_judged() {
            let earlier = self.acknowledged.borrow_mut().insert(offset, number);
            assert!(
                earlier.is_none(),
                "broker {host} acknowledges a second record at offset {offset} of {}",
                self.name
            );
        }
        true
    }

    /// Counts the records that a broker serves as acknowledged, because consumers may have acted on them.
    pub(super) async fn expect_served_records(&self, host: u32) {
        for (offset, value) in read_values(host, self.id).await {
            let number = number_at(&value).expect("a value has its number");
            self.acknowledged
                .borrow_mut()
                .entry(offset)
                .or_insert(number);
        }
    }

    /// Reads what a broker serves. Returns true if that includes all acknowledged records.
    pub(super) async fn read(&self, host: u32, is_judged: impl Fn() -> bool) -> bool {
        let values = read_values(host, self.id).await;
        let acknowledged = self.acknowledged.borrow();
        let mut found = 0;
        for (offset, value) in &values {
            let Some(expected) = acknowledged.get(offset) else {
                continue;
            };
            let is_equal = number_at(value) == Some(*expected);
            assert!(
                is_equal || !is_judged(),
                "broker {host} serves another record at offset {offset} of {} than was acknowledged",
                self.name
            );
            found += usize::from(is_equal);
        }
        found == acknowledged.len()
    }
}

/// Sends a request on a new connection.
pub(super) async fn call<'m>(
    port: u16,
    version: i16,
    request: &impl Message<'m>,
) -> Option<Answer> {
    let mut client = Client::connect_to(port).await?;
    within(ANSWER_WITHIN, client.call(version, request))
        .await?
        .ok()
}

/// Appends a batch with `acks=all`. Returns its offset if it is acknowledged.
pub(super) async fn append(host: u32, topic: TopicId, values: &[&[u8]]) -> Option<i64> {
    let mut builder = BatchBuilder::new();
    for value in values {
        builder.push(clock::now().wall, None, Some(value), &[]);
    }
    let batch = builder.build().expect("the batch is small");
    append_batch(host, topic, &batch).await
}

pub(super) async fn append_batch(host: u32, topic: TopicId, batch: &[u8]) -> Option<i64> {
    let request = produce_request((topic, 0), -1, batch);
    let answer = call(port_of(host), PRODUCE, &request).await?;
    let response: ProduceResponse<'_> = answer.read();
    let result = &response.responses[0].partition_responses[0];
    (result.error_code == 0).then_some(result.base_offset)
}

/// The values that a broker serves from offset 0 on, until its first error or the end.
pub(super) async fn read_values(host: u32, topic: TopicId) -> BTreeMap<i64, Vec<u8>> {
    let mut values = BTreeMap::<i64, Vec<u8>>::new();
    loop {
        let next = values.last_key_value().map_or(0, |(offset, _)| offset + 1);
        let request = fetch_request((topic, 0), next, 1 << 20);
        let request = FetchRequest {
            // Remote records need some time.
            max_wait_ms: 500,
            ..request
        };
        let Some(answer) = call(port_of(host), FETCH, &request).await else {
            return values;
        };
        let response: FetchResponse<'_> = answer.read();
        let partitions = response.responses.iter().flat_map(|it| &it.partitions);
        let records = partitions.filter_map(|it| it.records).map(|it| it.inline());
        for batch in records.flat_map(Batches::new).map_while(Result::ok) {
            for record in batch.records(batch.payload()) {
                let record = record.expect("records are intact");
                let value = record.value.unwrap_or_default().to_vec();
                values.insert(batch.offset_of(&record).get(), value);
            }
        }
        if values.range(next..).next().is_none() {
            return values;
        }
    }
}

/// Adds the numbers of all records in the files below a directory whose names end with `suffix`.
pub(super) fn find_in_files(directory: &Path, suffix: &str, numbers: &mut BTreeSet<u64>) {
    for entry in fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            find_in_files(&path, suffix, numbers);
        } else if path.to_string_lossy().ends_with(suffix) {
            find_in_bytes(&fs::read(path).expect("a file"), numbers);
        }
    }
}

pub(super) fn find_in_bytes(bytes: &[u8], numbers: &mut BTreeSet<u64>) {
    // Most of a segment or a journal is reserved space.
    const ZEROS: [u8; 4096] = [0; 4096];
    let unused = bytes
        .rchunks_exact(ZEROS.len())
        .take_while(|it| *it == ZEROS);
    let used = &bytes[..bytes.len() - unused.count() * ZEROS.len()];
    let markers = (0..used.len()).filter(|at| used[*at] == MARKER[0]);
    numbers.extend(markers.filter_map(|at| number_at(&used[at..])));
}

fn number_at(bytes: &[u8]) -> Option<u64> {
    let digits = bytes.strip_prefix(MARKER)?.get(..NUMBER_DIGITS)?;
    str::from_utf8(digits).ok()?.parse().ok()
}
