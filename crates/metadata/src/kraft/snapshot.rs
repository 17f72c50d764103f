//! Snapshots of the metadata log: the state at an offset as records, in a file of batches.

use std::fmt;

use super::batch::{Batch, ChangeError, Stamp};
use super::{ControlRecord, Quorum, Record};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::limits::SNAPSHOT_BATCH_RECORDS_MAX;
use crate::protocol::messages::quorum_records::{SnapshotFooterRecord, SnapshotHeaderRecord};

/// The suffix of snapshot files.
const SUFFIX: &str = ".checkpoint";

/// The name of a snapshot: `<end offset>-<epoch>.checkpoint`. Kafka does not start if a snapshot has another form of
/// name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SnapshotName {
    /// The offset after the last record that is in the snapshot.
    pub end: Offset,
    /// The epoch of that last record.
    pub epoch: LeaderEpoch,
}

impl SnapshotName {
    /// The snapshot that `kafka-storage format` writes. Only the first leader reads its records.
    pub const BOOTSTRAP: SnapshotName = SnapshotName {
        end: Offset::ZERO,
        epoch: LeaderEpoch(0),
    };

    /// Parses a file's name. `None` if it is not a snapshot's.
    pub fn parse(name: &str) -> Option<SnapshotName> {
        let (end, epoch) = name.strip_suffix(SUFFIX)?.split_once('-')?;
        let digits =
            |text: &str, len| text.len() == len && text.bytes().all(|b| b.is_ascii_digit());
        let is_name = digits(end, 20) && digits(epoch, 10);
        is_name.then_some(SnapshotName {
            end: Offset(end.parse().ok()?),
            epoch: LeaderEpoch(epoch.parse().ok()?),
        })
    }
}

impl fmt::Display for SnapshotName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:020}-{:010}{SUFFIX}", self.end.get(), self.epoch.get())
    }
}

/// The contents of a snapshot: the quorum's voters, and the records of the state.
pub fn encode_snapshot(
    quorum: &Quorum,
    records: Vec<Record>,
    metadata_version: i16,
    epoch: LeaderEpoch,
    time: TimestampMs,
) -> Result<Vec<u8>, ChangeError> {
    let header = SnapshotHeaderRecord {
        message_version: 0,
        last_contained_log_timestamp: time.0,
    };
    let mut first = vec![ControlRecord::SnapshotHeader(header)];
    first.extend(quorum.records());
    let footer = ControlRecord::SnapshotFooter(SnapshotFooterRecord::default());
    let mut batches = vec![Batch::Control(first)];
    let mut records = records.into_iter().peekable();
    while records.peek().is_some() {
        batches.push(Batch::Records(
            records.by_ref().take(SNAPSHOT_BATCH_RECORDS_MAX).collect(),
        ));
    }
    batches.push(Batch::Control(vec![footer]));
    let (mut bytes, mut base) = (Vec::new(), Offset::ZERO);
    for batch in batches {
        let stamp = Stamp { base, epoch, time };
        bytes.extend(batch.encode(stamp, metadata_version)?);
        base = base.plus(batch.len() as i64);
    }
    Ok(bytes)
}
