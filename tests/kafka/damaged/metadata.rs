//! Changes the metadata log as another release of Kafka or a crash would.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringlog::base::{LeaderEpoch, Offset, TimestampMs};
use ringlog::boot::recover::METADATA_DIRECTORY;
use ringlog::control::metadata_log::MetadataLog;
use ringlog::kraft::Record;
use ringlog::metadata::ClusterImage;
use ringlog::metadata::config::BrokerConfig;
use ringlog::protocol::messages::metadata_records::{ConfigRecord, FeatureLevelRecord};
use ringlog::protocol::records::{BatchBuilder, Batches};

use crate::common::codes::TOPIC_RESOURCE;
use crate::damaged::data::{append, matching};

/// The newest segment.
fn newest(data: &Path) -> PathBuf {
    let logs = matching(data, METADATA_DIRECTORY, ".log");
    logs.into_iter().next_back().expect("a segment")
}

/// Appends a record in the epoch of the last leader.
fn append_record(data: &Path, value: &[u8]) {
    let path = newest(data);
    let bytes = fs::read(&path).expect("the metadata log");
    let last = Batches::new(&bytes).map_while(Result::ok).last();
    let (next, epoch) = last.map_or((Offset(0), LeaderEpoch(1)), |batch| {
        (batch.header().next_offset(), batch.header().leader_epoch)
    });
    let mut batch = BatchBuilder::new().base_offset(next).leader_epoch(epoch);
    batch.push(TimestampMs(0), None, Some(value), &[]);
    append(&path, &batch.build().expect("a small batch"));
}

/// Appends an empty record of this type and version.
pub fn foreign_record(data: &Path, kind: u8, version: u8) {
    // Types up to 127 are a single byte.
    append_record(data, &[1, kind, version, 0]);
}

pub fn set_feature(data: &Path, name: &str, level: i16) {
    let record = Record::FeatureLevel(FeatureLevelRecord {
        name: name.to_owned(),
        feature_level: level,
    });
    append_record(data, &record.encode(i16::MAX).expect("a small record"));
}

pub fn set_config(data: &Path, topic: &str, name: &str) {
    let record = Record::Config(ConfigRecord {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.to_owned(),
        name: name.to_owned(),
        value: Some("3".to_owned()),
    });
    append_record(data, &record.encode(i16::MAX).expect("a small record"));
}

/// Writes a snapshot, and begins a new log after it.
pub fn take_snapshot(data: &Path) {
    let (config, _) = BrokerConfig::parse(&[]).expect("the defaults");
    let empty = ClusterImage::empty(Arc::new(config));
    let directory = data.join(METADATA_DIRECTORY);
    let loaded = MetadataLog::load(&directory, empty, TimestampMs(0)).expect("a sound log");
    let (mut log, image) = loaded.lead(TimestampMs(0)).expect("a writable log");
    log.snapshot(&image, TimestampMs(0))
        .expect("a writable directory");
}

/// Damages a batch that is not the last one.
pub fn damage_early(data: &Path) {
    let path = matching(data, METADATA_DIRECTORY, ".log").remove(0);
    let mut bytes = fs::read(&path).expect("the metadata log");
    // The last byte of a batch. The checksum does not cover all of a header, and the sizes of batches vary.
    let mut end = 0;
    while end < bytes.len() / 3 {
        let length = bytes[end + 8..end + 12].try_into().expect("four bytes");
        end += 12 + u32::from_be_bytes(length) as usize;
    }
    bytes[end - 1] ^= 1;
    fs::write(path, bytes).expect("a writable file");
}
