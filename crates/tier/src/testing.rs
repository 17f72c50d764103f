//! Segments, records and objects for tests and for the fuzzer.

use std::ops::Range;
use std::sync::Arc;

use crate::base::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};
use crate::error::Result;
use crate::event::{State, encode};
use crate::log::transactions::AbortedTxn;
use crate::log::{EpochEntry, LeaderEpochs, Producers};
use crate::packer::{Packer, Sources};
use crate::protocol::records::BatchBuilder;
use crate::segment::{RemoteSegment, SegmentId};
use crate::settings::{Compression, Location, MetadataTopic, RemoteSettings};

pub(crate) const PARTITION: TopicPartition = TopicPartition {
    topic: TopicId([9; 16]),
    partition: PartitionIndex(3),
};

pub(crate) fn history(entries: &[(i32, i64)]) -> LeaderEpochs {
    LeaderEpochs::from_entries(entries.iter().map(|(epoch, start)| EpochEntry {
        epoch: LeaderEpoch(*epoch),
        start_offset: Offset(*start),
    }))
}

/// It has a byte for each offset, and its end as its time. One with a higher id is newer.
pub(crate) fn segment(id: u8, offsets: Range<i64>, epochs: &[(i32, i64)]) -> RemoteSegment {
    RemoteSegment {
        id: SegmentId(TopicId([id; 16])),
        topic: "t".into(),
        partition: PARTITION,
        start: Offset(offsets.start),
        end: Offset(offsets.end),
        max_timestamp: TimestampMs(offsets.end),
        broker: NodeId(1),
        begun: TimestampMs(id.into()),
        epochs: history(epochs),
        size_bytes: (offsets.end - offsets.start) as u32,
        has_no_aborts: true,
        custom: None,
    }
}

#[cfg(test)]
pub(crate) fn copies<const N: usize>(all: [RemoteSegment; N]) -> crate::remote_log::RemoteLog {
    let mut remote = crate::remote_log::RemoteLog::default();
    for segment in all {
        let id = segment.id;
        remote.begin(segment);
        remote.change(id, State::Copied, None);
    }
    remote
}

pub(crate) fn value(segment: &RemoteSegment, state: State) -> Vec<u8> {
    encode(segment, state, (segment.broker, segment.begun)).expect("short fields")
}

/// A batch of `__remote_log_metadata`.
#[cfg(test)]
pub(crate) fn records(offset: i64, segment: &RemoteSegment, states: &[State]) -> Vec<u8> {
    let mut batch = BatchBuilder::new().base_offset(Offset(offset));
    for state in states {
        batch.push(segment.begun, None, Some(&value(segment, *state)), &[]);
    }
    batch.build().expect("a small batch")
}

pub(crate) fn settings(compression: Compression) -> RemoteSettings {
    RemoteSettings {
        location: Location::Directory(String::new()),
        is_default: false,
        prefix: "old/".to_owned(),
        chunk_bytes: 3000,
        compression,
        recorded: [false; 3],
        topic: MetadataTopic {
            partitions: 1,
            replicas: 1,
            min_insync_replicas: 1,
            retention_ms: -1,
        },
    }
}

const BATCH_BYTES: usize = 155;

/// A segment from offset 100 on. Each batch has two records, with their offsets as their times.
pub(crate) fn file(batches: i64) -> Vec<u8> {
    let batch = |base: i64| {
        let mut batch = BatchBuilder::new().base_offset(Offset(base));
        for offset in [base, base + 1] {
            batch.push(TimestampMs(offset), None, Some(&[offset as u8; 40]), &[]);
        }
        batch.build().expect("a small batch")
    };
    (0..batches).flat_map(|it| batch(100 + 2 * it)).collect()
}

pub(crate) struct Packed {
    pub segment: Arc<RemoteSegment>,
    pub log: Vec<u8>,
    pub indexes: Vec<u8>,
    pub manifest: Vec<u8>,
}

/// The objects of such a [`file`].
pub(crate) fn pack(
    file: &[u8],
    compression: Compression,
    aborted: Vec<AbortedTxn>,
) -> Result<Packed> {
    let end = 100 + 2 * (file.len() / BATCH_BYTES) as i64;
    let segment = Arc::new(RemoteSegment {
        size_bytes: file.len() as u32,
        ..segment(1, 100..end, &[(4, 100)])
    });
    let sources = Sources {
        segment: segment.clone(),
        producers: Producers::default().encode_snapshot(),
        history: history(&[(1, 0), (4, 50)]),
        aborted,
    };
    let (mut packer, mut log) = (
        Packer::new(file, sources, &settings(compression)),
        Vec::new(),
    );
    while !packer.is_done() {
        assert!(
            log.len().is_multiple_of(1000),
            "only the last part is short"
        );
        log.extend(packer.pack_part(1000)?);
    }
    let described = packer.finish()?;
    assert_eq!(described.log_bytes, log.len() as u64);
    Ok(Packed {
        segment,
        log,
        indexes: described.indexes,
        manifest: described.manifest,
    })
}
