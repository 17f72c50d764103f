//! Starts an epoch with this node as the leader, and formats the log of a new cluster.

use super::error::{apply_error, io_error};
use super::load::{Loaded, Segment, log_path};
use super::{MetadataLog, MetadataLogError, keep_private, open_segment};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::io::files::create_directory;
use crate::kraft::{
    Batch, Quorum, Record, SnapshotName, encode_snapshot, leader_change, new_cluster,
    new_cluster_at,
};
use crate::limits::METADATA_LOG_BYTES_MAX;
use crate::log::EpochEntry;
use crate::metadata::ClusterImage;
use crate::metadata::controller::first_settings;
use crate::protocol::messages::metadata_records::AbortTransactionRecord;

impl Loaded {
    /// The state, before this start changes it.
    pub fn image(&self) -> &ClusterImage {
        &self.image
    }

    /// The offset after the last record.
    pub fn end(&self) -> Offset {
        self.end
    }

    /// The state with the features that `kafka-storage format` has left for the first leader.
    pub(super) fn preview(self) -> Result<ClusterImage, MetadataLogError> {
        if !self.image.features().is_empty() {
            return Ok(self.image);
        }
        let image = self.image.apply(&self.first);
        image.map_err(apply_error(&self.directory))
    }

    /// Opens the log for appending. The directory is created if needed.
    pub fn lead(
        mut self,
        now: TimestampMs,
    ) -> Result<(MetadataLog, ClusterImage), MetadataLogError> {
        create_directory(&self.directory).map_err(io_error(&self.directory))?;
        keep_private(&self.directory);
        let is_new = self.image.features().is_empty();
        let mut log = self.open()?;
        if is_new && self.first.is_empty() {
            let version = self.image.settings().new_metadata_version();
            self.first = version.map_or_else(new_cluster, new_cluster_at);
            log.quorum = new_quorum(&self.image);
            self.format(&log, now)?;
        }
        // The epoch must be durable before it is used.
        log.write_quorum_state()?;
        let mut control = vec![leader_change(log.node)];
        if self.end == Offset::ZERO {
            control.extend(log.quorum.records());
        }
        let mut batches = vec![Batch::Control(control)];
        let records = self.first_changes(is_new);
        let image = self.image.apply(&records).map_err(apply_error(&log.path))?;
        log.metadata_version = image.metadata_version();
        if !records.is_empty() {
            batches.push(Batch::Records(records));
        }
        log.write(&batches, true, now)?;
        log.note_epoch(EpochEntry {
            epoch: log.epoch,
            start_offset: self.end,
        });
        log.remove_before(log.base)
            .map_err(io_error(&log.directory))?;
        keep_private(&log.directory);
        let image = image
            .at_version(log.next_offset.get())
            .led_in(log.epoch, log.quorum.directory());
        Ok((log, image))
    }

    fn open(&self) -> Result<MetadataLog, MetadataLogError> {
        // The log may end before the snapshot, after a crash between the snapshot and the new segment.
        let newest = self.newest.filter(|segment| segment.end == self.end);
        let segment = newest.unwrap_or(Segment {
            base: self.end,
            end: self.end,
            position: 0,
        });
        let path = log_path(&self.directory, segment.base);
        let file = open_segment(&path, segment.position).map_err(io_error(&path))?;
        Ok(MetadataLog {
            directory: self.directory.clone(),
            file,
            path,
            base: segment.base,
            position: segment.position,
            reserved: segment.position,
            next_offset: self.end,
            node: self.image.settings().node_id,
            epoch: LeaderEpoch(self.epoch.get().saturating_add(1)),
            quorum: self.replay.quorum.clone(),
            metadata_version: self.image.metadata_version(),
            partitions: self.image.partition_count() as u64,
            snapshot_at: METADATA_LOG_BYTES_MAX,
            poisoned: false,
            end_files: Vec::new(),
        })
    }

    /// Writes the snapshot that `kafka-storage format` would write.
    fn format(&self, log: &MetadataLog, now: TimestampMs) -> Result<(), MetadataLogError> {
        let records = self.first.clone();
        let (version, epoch) = (log.metadata_version, LeaderEpoch(0));
        let bytes = encode_snapshot(&log.quorum, records, version, epoch, now)?;
        log.replace_file(&SnapshotName::BOOTSTRAP.to_string(), bytes)
    }

    /// The records that the first batch of the epoch needs.
    fn first_changes(&mut self, is_new: bool) -> Vec<Record> {
        let mut records = Vec::new();
        if is_new {
            records.append(&mut self.first);
            records.extend(first_settings(self.image.settings(), &records));
        }
        if self.replay.in_transaction() {
            let reason = Some("Controller failover".to_owned());
            records.push(Record::AbortTransaction(AbortTransactionRecord { reason }));
        }
        records
    }
}

/// The quorum of a new cluster, with only this node. As with `kafka-storage format`, the log names it unless the
/// settings do.
pub(super) fn new_quorum(image: &ClusterImage) -> Quorum {
    let settings = image.settings();
    if settings.controllers == [settings.node_id] {
        return Quorum::default();
    }
    let address = &settings.controller_listener;
    let (name, host) = (&address.name, &address.host);
    Quorum::of_one(
        settings.node_id,
        image.directory(),
        name,
        host,
        address.port,
    )
}
