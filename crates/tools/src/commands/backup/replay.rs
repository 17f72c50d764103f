//! Writes the batches of a backup's files, or of a bucket, to a topic.

use std::collections::{BTreeMap, VecDeque};

use ringlog_client::Cluster;
use ringlog_client::leaders::Topic;
use ringlog_client::writer::{Batch, Queues, Writer};

use crate::commands::CommandError;
use crate::commands::reader::ENDLESS;
use crate::commands::reader::Piece;
use crate::protocol::records::{BatchBuilder, BatchView, Codec, TimestampType};

/// The bytes that are read before they are written, from all partitions together.
const STEP_BYTES: usize = 16 << 20;

/// Batches below this size are joined, up to the second one. Each batch costs a round trip and a sync.
const SMALL_BYTES: usize = 64 << 10;
const JOINED_BYTES: usize = 512 << 10;

/// The batches of a partition, without markers and aborted transactions.
pub(super) trait Stream {
    fn next(&mut self) -> Result<Option<Vec<u8>>, CommandError>;

    /// Others are read before its next batch.
    fn rest(&mut self) {}
}

/// The partitions take turns, so that all brokers have work. Returns the number of records that each should have now.
pub(super) fn write<'a>(
    cluster: &mut Cluster,
    topic: &Topic,
    mut sources: impl Iterator<Item = Result<Source<'a>, CommandError>>,
    open_max: usize,
    on_read: &mut dyn FnMut(u64),
) -> Result<BTreeMap<i32, u64>, CommandError> {
    let mut open = sources
        .by_ref()
        .take(open_max)
        .collect::<Result<VecDeque<_>, _>>()?;
    let (mut writer, mut counts) = (Writer::default(), BTreeMap::new());
    while !open.is_empty() {
        let (mut queues, mut bytes) = (Queues::new(), 0);
        while bytes < STEP_BYTES
            && let Some(mut source) = open.pop_front()
        {
            let (read, has_more) = source.read(queues.entry(source.index).or_default())?;
            counts.insert(source.index, source.records);
            open.extend(if has_more {
                Some(source)
            } else {
                sources.next().transpose()?
            });
            bytes += read;
        }
        writer.write_all(cluster, topic, queues)?;
        on_read(bytes as u64);
    }
    Ok(counts)
}

/// The rest of a partition.
pub(super) struct Source<'a> {
    index: i32,
    scan: Box<dyn Stream + 'a>,
    /// The records at its beginning that are restored already.
    skipped: u64,
    /// Those that were read.
    records: u64,
}

impl<'a> Source<'a> {
    pub(super) fn new(index: i32, scan: Box<dyn Stream + 'a>, skipped: u64) -> Source<'a> {
        Source {
            index,
            scan,
            skipped,
            records: 0,
        }
    }

    /// Adds about one batch to the queue. Returns the bytes that it has read, and whether there may be more.
    fn read(&mut self, queue: &mut VecDeque<Batch>) -> Result<(usize, bool), CommandError> {
        let (mut joined, mut read, mut has_more) = (None::<BatchBuilder>, 0, true);
        let (mut unchanged, mut joined_codec) = (None, Codec::None);
        while unchanged.is_none()
            && read < STEP_BYTES
            && joined
                .as_ref()
                .is_none_or(|it| it.len_bytes() < JOINED_BYTES)
        {
            let Some(bytes) = self.scan.next()? else {
                has_more = false;
                break;
            };
            read += bytes.len();
            let (batch, header) = (view(&bytes)?, *view(&bytes)?.header());
            let count = u64::from(header.record_count.unsigned_abs());
            self.records += count;
            let is_plain = header.attributes.timestamp_type() == TimestampType::CreateTime
                && !header.attributes.has_delete_horizon()
                && header.last_offset_delta == header.record_count - 1;
            if self.skipped >= count {
                self.skipped -= count;
            } else if self.skipped == 0 && is_plain && bytes.len() >= SMALL_BYTES {
                unchanged = Some(Batch::of(bytes)?);
            } else {
                let codec = header.attributes.codec().unwrap_or(Codec::None);
                // Records that were compressed may be far too large without that.
                if std::mem::replace(&mut joined_codec, codec) != codec {
                    queue.extend(
                        joined
                            .take()
                            .as_ref()
                            .map(Batch::from_builder)
                            .transpose()?,
                    );
                }
                let joined = joined.get_or_insert_with(|| BatchBuilder::new().codec(codec, None));
                whole(self.index, &batch).each_record(&|_| true, |it| {
                    match self.skipped {
                        0 => drop(joined.push(
                            batch.timestamp_of(it),
                            it.key,
                            it.value,
                            &Vec::from_iter(it.headers.iter()),
                        )),
                        _ => self.skipped -= 1,
                    }
                    true
                })?;
            }
        }
        self.scan.rest();
        queue.extend(joined.as_ref().map(Batch::from_builder).transpose()?);
        queue.extend(unchanged);
        Ok((read, has_more))
    }
}

pub(super) fn view(bytes: &[u8]) -> Result<BatchView<'_>, CommandError> {
    BatchView::first(bytes).map_err(|why| CommandError::Usage(why.to_string()))
}

pub(super) fn whole<'a>(partition: i32, batch: &'a BatchView<'a>) -> Piece<'a> {
    Piece {
        partition,
        batch,
        wanted: 0..ENDLESS,
    }
}
