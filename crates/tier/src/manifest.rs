//! The object `.rsm-manifest`: where the chunks of a segment are in `.log`, and its indexes in `.indexes`.
//!
//! Ringlog adds two checksums, for the manifest and for `.indexes`. They are inside `remoteLogSegmentMetadata`, which the plugin
//! skips when it reads. It would reject an unknown field anywhere else.

use std::ops::Range;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value, json};

use crate::base::{LeaderEpoch, NodeId, Offset, TimestampMs};
use crate::error::{Result, SegmentError};
use crate::limits::CHUNKS_MAX;
use crate::log::{EpochEntry, LeaderEpochs};
use crate::protocol::crc::crc32c;
use crate::segment::RemoteSegment;

pub use compat::describe;

/// The indexes in their order. Only the last may be missing.
const INDEXES: [&str; 5] = [
    "offset",
    "timestamp",
    "producerSnapshot",
    "leaderEpoch",
    "transaction",
];

const RECORD: &str = "remoteLogSegmentMetadata";
const INDEXES_CHECKSUM: &str = "indexesCrc32c";
const OWN_CHECKSUM: &str = "manifestCrc32c";

/// The manifest's checksum is computed with this text in place of its own hexadecimal digits.
const BLANK_CHECKSUM: &str = "00000000";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Manifest {
    /// The size of the segment, and that of its chunks but the last.
    pub size_bytes: u32,
    pub chunk_bytes: u32,
    /// The end of each chunk in the object, if each is a zstd frame.
    pub frame_ends: Option<Vec<u64>>,
    pub indexes: [Range<u32>; INDEXES.len()],
    /// The CRC-32C of the object `.indexes`. The plugin and earlier releases write none.
    pub indexes_checksum: Option<u32>,
}

impl Manifest {
    #[doc(hidden)]
    pub fn decode(text: &[u8]) -> Result<Manifest> {
        if with_own_checksum(text.to_vec()) != text {
            return Err(SegmentError::Checksum);
        }
        let json: Value = serde_json::from_slice(text)?;
        if json["version"] != "1" {
            return Err(SegmentError::ManifestVersion);
        }
        if !json["encryption"].is_null() {
            return Err(SegmentError::Encrypted);
        }
        let chunks = &json["chunkIndex"];
        let size_bytes = number(chunks, "originalFileSize")?;
        let chunk_bytes = number(chunks, "originalChunkSize")?.max(1);
        let count = size_bytes.div_ceil(chunk_bytes) as usize;
        let is_compressed = json["compression"].as_bool();
        let is_compressed = is_compressed.ok_or(SegmentError::MissingCompression)?;
        let frame_ends = is_compressed.then(|| frame_ends(chunks, count));
        let mut indexes = [const { 0..0 }; INDEXES.len()];
        for (name, range) in INDEXES.iter().zip(&mut indexes) {
            let index = &json["segmentIndexes"][name];
            if !(index.is_null() && *name == "transaction") {
                let position = number(index, "position")?;
                *range = position..position.saturating_add(number(index, "size")?);
            }
        }
        Ok(Manifest {
            size_bytes,
            chunk_bytes,
            frame_ends: frame_ends.transpose()?,
            indexes,
            indexes_checksum: (json[RECORD][INDEXES_CHECKSUM].as_u64())
                .and_then(|it| it.try_into().ok()),
        })
    }

    /// As in the plugin, it repeats the segment's record. So the store describes itself.
    #[doc(hidden)]
    pub fn encode(&self, segment: &RemoteSegment) -> Result<Vec<u8>> {
        let mut chunks = json!({
            "originalChunkSize": self.chunk_bytes,
            "originalFileSize": self.size_bytes,
        });
        match &self.frame_ends {
            Some(ends) => {
                chunks["type"] = "variable".into();
                chunks["transformedChunks"] = pack(ends)?.into();
            }
            None => {
                let last = self.size_bytes.saturating_sub(1) % self.chunk_bytes + 1;
                chunks["type"] = "fixed".into();
                chunks["transformedChunkSize"] = self.chunk_bytes.into();
                chunks["finalTransformedChunkSize"] = last.into();
            }
        }
        let index = |(name, range): (&str, &Range<u32>)| {
            let is_there = name != "transaction" || !range.is_empty();
            let place = is_there.then(|| json!({"position": range.start, "size": range.len()}));
            (name.to_owned(), place.into())
        };
        let epochs = segment.epochs.entries().iter();
        let epochs = epochs.map(|it| (it.epoch.to_string(), it.start_offset.get().into()));
        let partition = segment.partition.partition.get();
        let json = json!({
            "version": "1",
            "chunkIndex": chunks,
            "segmentIndexes": Map::from_iter(INDEXES.into_iter().zip(&self.indexes).map(index)),
            "compression": self.frame_ends.is_some(),
            RECORD: {
                INDEXES_CHECKSUM: self.indexes_checksum,
                OWN_CHECKSUM: BLANK_CHECKSUM,
                "remoteLogSegmentId": {
                    "topicIdPartition": {
                        "topicId": segment.partition.topic.to_string(),
                        "topicPartition": {"topic": &*segment.topic, "partition": partition},
                    },
                    "id": segment.id.0.to_string(),
                },
                "startOffset": segment.start.get(),
                "endOffset": segment.end.get() - 1,
                "maxTimestampMs": segment.max_timestamp.0,
                "brokerId": segment.broker.get(),
                "eventTimestampMs": segment.begun.0,
                "segmentLeaderEpochs": Map::from_iter(epochs),
            },
        });
        Ok(with_own_checksum(json.to_string().into_bytes()))
    }

    /// The size of the object `.log`.
    pub fn log_bytes(&self) -> u64 {
        let compressed = self.frame_ends.as_ref().and_then(|ends| ends.last());
        compressed.copied().unwrap_or(self.size_bytes.into())
    }

    /// The size of the object `.indexes`.
    pub fn indexes_bytes(&self) -> u64 {
        let ends = self.indexes.iter().map(|it| it.end.into());
        ends.max().unwrap_or(0)
    }
}

/// The text of a manifest with the correct digits in its checksum field, if it has that field.
fn with_own_checksum(mut text: Vec<u8>) -> Vec<u8> {
    let label = format!(r#""{OWN_CHECKSUM}":""#);
    let mut fields = text.windows(label.len() + BLANK_CHECKSUM.len());
    if let Some(at) = fields.position(|it| it.starts_with(label.as_bytes())) {
        let digits = at + label.len()..at + label.len() + BLANK_CHECKSUM.len();
        text[digits.clone()].copy_from_slice(BLANK_CHECKSUM.as_bytes());
        let checksum = format!("{:08x}", crc32c(&text));
        text[digits].copy_from_slice(checksum.as_bytes());
    }
    text
}

/// Completes a segment that is known only by its name, from the text of its manifest.
#[doc(hidden)]
pub fn complete_segment(listed: &RemoteSegment, text: &[u8]) -> Result<RemoteSegment> {
    let manifest = Manifest::decode(text)?;
    let [.., aborted] = &manifest.indexes;
    let json: Value = serde_json::from_slice(text)?;
    let record = &json[RECORD];
    let described = || {
        let epoch = |(epoch, start): (&String, &Value)| {
            Some(EpochEntry {
                epoch: LeaderEpoch(epoch.parse().ok()?),
                start_offset: Offset(start.as_i64()?),
            })
        };
        let epochs = record["segmentLeaderEpochs"].as_object()?.iter().map(epoch);
        let mut epochs: Vec<EpochEntry> = epochs.collect::<Option<_>>()?;
        epochs.sort_unstable_by_key(|it| it.epoch);
        let segment = RemoteSegment {
            end: Offset(record["endOffset"].as_i64()?.checked_add(1)?),
            max_timestamp: TimestampMs(record["maxTimestampMs"].as_i64()?),
            begun: TimestampMs(record["eventTimestampMs"].as_i64()?),
            epochs: LeaderEpochs::from_entries(epochs),
            broker: NodeId(record["brokerId"].as_i64()?.try_into().ok()?),
            size_bytes: manifest.size_bytes,
            has_no_aborts: aborted.is_empty(),
            ..listed.clone()
        };
        let is_possible =
            record["startOffset"] == listed.start.get() && segment.start < segment.end;
        is_possible.then_some(segment)
    };
    described().ok_or(SegmentError::Undescribed)
}

fn number(object: &Value, field: &'static str) -> Result<u32> {
    let number = object[field].as_i64().and_then(|it| i32::try_from(it).ok());
    let number = number.and_then(|it| u32::try_from(it).ok());
    number.ok_or(SegmentError::MissingSize { field })
}

fn frame_ends(chunks: &Value, count: usize) -> Result<Vec<u64>> {
    let sizes = match chunks["transformedChunks"].as_str() {
        _ if count > CHUNKS_MAX => None,
        Some(packed) => unpack(packed, count),
        // The plugin takes a segment that is not cut into chunks for one of a fixed size.
        None => {
            let mut sizes = vec![number(chunks, "transformedChunkSize")?; count.saturating_sub(1)];
            sizes.push(number(chunks, "finalTransformedChunkSize")?);
            Some(sizes)
        }
    };
    let sizes = sizes.filter(|it| it.len() == count);
    let sizes = sizes.ok_or(SegmentError::ChunkSizes)?;
    let ends = sizes.into_iter().scan(0, |end, size| {
        *end += u64::from(size);
        Some(*end)
    });
    Ok(ends.collect())
}

/// The count, a base, the width of the differences, those of all sizes but the last, and the last. That is compressed, in base64.
fn pack(ends: &[u64]) -> Result<String> {
    let starts = [0].iter().chain(ends);
    let sizes = Vec::from_iter(starts.zip(ends).map(|(start, end)| (end - start) as u32));
    let mut bytes = (sizes.len() as u32).to_be_bytes().to_vec();
    if let Some((last, others)) = sizes.split_last() {
        if let Some((base, max)) = others.iter().min().zip(others.iter().max()) {
            let skipped = ((max - base).leading_zeros() as usize / 8).min(3);
            bytes.extend(base.to_be_bytes());
            bytes.push(4 - skipped as u8);
            for size in others {
                bytes.extend(&(size - base).to_be_bytes()[skipped..]);
            }
        }
        bytes.extend(last.to_be_bytes());
    }
    let compressed = zstd::bulk::compress(&bytes, 0).map_err(SegmentError::Compress)?;
    Ok(BASE64_STANDARD.encode(compressed))
}

fn unpack(packed: &str, count: usize) -> Option<Vec<u32>> {
    let compressed = BASE64_STANDARD.decode(packed).ok()?;
    let bytes = zstd::bulk::decompress(&compressed, 9 + 4 * count).ok()?;
    let (_, rest) = bytes.split_first_chunk::<4>()?;
    let (others, last) = rest.split_last_chunk()?;
    let mut sizes = Vec::new();
    if let Some((base, [width @ 1..=4, differences @ ..])) = others.split_first_chunk() {
        for difference in differences.chunks(usize::from(*width)) {
            let difference = (difference.iter()).fold(0, |sum, it| sum << 8 | u32::from(*it));
            sizes.push(u32::from_be_bytes(*base).checked_add(difference)?);
        }
    }
    sizes.push(u32::from_be_bytes(*last));
    Some(sizes)
}

mod compat {
    use crate::segment::RemoteSegment;

    /// [`complete_segment`](super::complete_segment), with the error as text.
    pub fn describe(listed: &RemoteSegment, text: &[u8]) -> crate::Result<RemoteSegment> {
        super::complete_segment(listed, text).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests;
