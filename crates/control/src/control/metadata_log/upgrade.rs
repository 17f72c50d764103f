//! Replaces the metadata log of the first releases of Ringlog, once.
//!
//! It writes the state as a snapshot in Kafka's format, and removes the earlier files only when that is durable. So
//! one complete log always exists, even after a crash.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::MetadataLogError;
use super::error::{apply_error, io_error};
use super::load::{Names, check_synced, damaged, is_torn, log_path, read_batches};
use crate::base::{LeaderEpoch, Offset, TimestampMs};
use crate::io::files::{remove_file, replace};
use crate::kraft::{Quorum, SnapshotName, encode_snapshot};
use crate::metadata::ClusterImage;
use crate::metadata::upgrade::{EarlierState, UpgradeError};
use crate::protocol::records::{BatchHeader, BatchView, HEADER_BYTES};

/// The first epoch of the new log. The earlier log had only epoch 0, which Kafka never uses.
const FIRST_EPOCH: LeaderEpoch = LeaderEpoch(1);

/// Replaces the log if an earlier release has written it. Returns true if it has.
pub(super) fn upgrade(
    directory: &Path,
    names: &Names,
    empty: &ClusterImage,
    quorum: &Quorum,
    now: TimestampMs,
) -> Result<bool, MetadataLogError> {
    let logs = earlier_logs(directory, names)?;
    if logs.is_empty() && names.earlier_snapshots.is_empty() {
        return Ok(false);
    }
    if names.snapshot().is_none() {
        let (image, end) = convert(directory, names, &logs, empty)?;
        let version = image.metadata_version();
        let bytes = encode_snapshot(quorum, image.snapshot(), version, FIRST_EPOCH, now)?;
        let name = SnapshotName {
            end: end.next(),
            epoch: FIRST_EPOCH,
        };
        let path = directory.join(name.to_string());
        replace(&path, &bytes).map_err(io_error(&path))?;
        tracing::info!(
            target: "ringlog::control::metadata_log::upgrade",
            topics = image.topics().len(),
            "converted the metadata log to the format of Apache Kafka"
        );
    }
    let logs = logs.iter().map(|(_, path)| path);
    for path in logs.chain(&names.earlier_snapshots) {
        remove_file(path).map_err(io_error(path))?;
    }
    Ok(true)
}

/// True if an earlier release has written the log.
pub(super) fn is_due(directory: &Path, names: &Names) -> Result<bool, MetadataLogError> {
    Ok(!names.earlier_snapshots.is_empty() || !earlier_logs(directory, names)?.is_empty())
}

/// The state of a log that [`upgrade`] would replace, if such a log exists.
pub(super) fn preview(
    directory: &Path,
    names: &Names,
    empty: &ClusterImage,
) -> Result<Option<ClusterImage>, MetadataLogError> {
    let logs = earlier_logs(directory, names)?;
    if names.snapshot().is_some() || logs.is_empty() && names.earlier_snapshots.is_empty() {
        return Ok(None);
    }
    let (image, _) = convert(directory, names, &logs, empty)?;
    Ok(Some(image))
}

/// The segments that an earlier release has written.
fn earlier_logs(
    directory: &Path,
    names: &Names,
) -> Result<Vec<(Offset, PathBuf)>, MetadataLogError> {
    let mut logs = Vec::new();
    for base in &names.logs {
        let path = log_path(directory, *base);
        if is_earlier(&path).map_err(io_error(&path))? {
            logs.push((*base, path));
        }
    }
    Ok(logs)
}

/// The cluster's state from the earlier log, and the offset after its last record.
fn convert(
    directory: &Path,
    names: &Names,
    logs: &[(Offset, PathBuf)],
    empty: &ClusterImage,
) -> Result<(ClusterImage, Offset), MetadataLogError> {
    let (state, end) = read(names.earlier_snapshots.last(), logs)?;
    check_synced(directory, end)?;
    let image = state.image(empty).map_err(apply_error(directory))?;
    Ok((image, end))
}

/// The state of the earlier log, and the offset after its last record.
fn read(
    snapshot: Option<&PathBuf>,
    logs: &[(Offset, PathBuf)],
) -> Result<(EarlierState, Offset), MetadataLogError> {
    let mut state = EarlierState::default();
    let mut end = Offset::ZERO;
    if let Some(path) = snapshot {
        let (_, cut) = read_batches(path, Offset::ZERO, |batch| apply(&mut state, batch))?;
        if let Some(cut) = cut {
            return Err(damaged(path, &cut));
        }
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        end = name.parse().map_or(end, Offset);
    }
    for (place, (base, path)) in logs.iter().enumerate() {
        let (_, cut) = read_batches(path, *base, |batch| {
            if batch.header().next_offset() <= end {
                return Ok(());
            }
            end = batch.header().next_offset();
            apply(&mut state, batch)
        })?;
        if let Some(cut) = cut
            && (place + 1 < logs.len() || !is_torn(path, &cut)?)
        {
            return Err(damaged(path, &cut));
        }
    }
    Ok((state, end))
}

fn apply(state: &mut EarlierState, batch: &BatchView<'_>) -> Result<(), UpgradeError> {
    for record in batch.records(batch.payload()) {
        let value = record.ok().and_then(|record| record.value);
        state.apply(value.ok_or(UpgradeError)?)?;
    }
    Ok(())
}

/// True if the first batch of a segment has an epoch that Kafka never uses. An empty segment has none.
fn is_earlier(path: &Path) -> io::Result<bool> {
    let mut head = [0; HEADER_BYTES];
    match File::open(path)?.read_exact(&mut head) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(false),
        read => read?,
    }
    let header = BatchHeader::parse(&head);
    Ok(header.is_ok_and(|header| header.leader_epoch == LeaderEpoch(0)))
}
